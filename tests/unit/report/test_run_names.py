"""The page of a comparison names its runs by what differs."""

from types import SimpleNamespace

import pytest

from chainsim.report.comparison.compared_settings import ABSENT, edits_of
from chainsim.report.comparison.run_names import names_by_difference
from chainsim.report.wording.variants.settings import Settings

CRASH = {"faults": [{"kind": "crash"}]}


@pytest.mark.parametrize(
    ("settings", "seeds", "names"),
    [
        ([("faults[0].kind", ABSENT, "crash")], (1, 1), ("without crash", "with crash")),
        ([("faults[0].for", "2s", "5s")], (1, 2), ("crash for 2 s", "crash for 5 s")),
        (
            [("consensus.protocol", "pbft", "raft", "raft")],
            (1, 1, 2),
            ("protocol pbft, seed 1", "protocol raft, seed 1", "protocol raft, seed 2"),
        ),
        ([("steps[0].call", "x" * 50, "y" * 50)], (1, 1), ()),
        ([], (1, 1), ()),
    ],
)
def test_runs_get_the_fewest_short_differences_that_tell_them_apart(settings, seeds, names):
    runs = [SimpleNamespace(scenario="day", seed=seed, version="1", world="") for seed in seeds]
    documents, wordings = [CRASH] * len(runs), [Settings(CRASH)] * len(runs)
    assert names_by_difference(runs, documents, wordings, edits_of(settings)) == names
