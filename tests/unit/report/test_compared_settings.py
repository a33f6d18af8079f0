"""``compare`` tells removed and added entries of a scenario from changed ones."""

import pytest

from chainsim.report.comparison.compared_settings import (
    ABSENT,
    BY_HAND,
    align_documents,
    describe,
    edits_of,
    without_origins,
)
from chainsim.report.comparison.differences import _flatten
from chainsim.report.wording.variants.settings import Settings
from chainsim.support.text.moments import clock_of
from scenarios.loader import load_text
from tests.unit.cli.stress_market import MARKET


def crash(node, at, length="2s"):
    return {"kind": "crash", "node": node, "at": at, "for": length}


def told(*lists, array="faults", clock=None):
    documents = align_documents([{array: entries} for entries in lists])
    runs = [dict(_flatten(document)) for document in documents]
    paths = dict.fromkeys(path for run in runs for path in run)
    settings = [(path, *(run.get(path, ABSENT) for run in runs)) for path in paths]
    edits = edits_of([setting for setting in settings if len(set(setting[1:])) > 1])
    wordings = [Settings(document, clock) for document in documents]
    return ". ".join(describe(edits, "abc"[: len(runs)], wordings, is_change=len(runs) == 2))


ASH, CEDAR = crash("ash", "6s"), crash("cedar", "5s", "3s")
REMOVED = "Removed: fault 1 (crash of ash at 6 s for 2 s)"


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ([ASH, CEDAR], [CEDAR], REMOVED),
        ([ASH], [], REMOVED),
        (
            [{"kind": "clog", "from": "a", "to": ["b"]}, {"kind": "clog", "to": "c", "at": "1s"}],
            [{"kind": "clog", "to": "c", "at": "1s"}],
            "Removed: fault 1 (clog from a to b)",
        ),
        ([CEDAR], [ASH, CEDAR], "Added: fault 2 (crash of ash at 6 s for 2 s)"),
        ([ASH], [CEDAR], f"{REMOVED}. Added: fault 2 (crash of cedar at 5 s for 3 s)"),
        ([ASH], [crash("ash", "9s")], "Changed: the start of fault 1 (crash) from 6 s to 9 s"),
        ([ASH, crash("ash", "20s")], [crash("ash", "20s")], REMOVED),
        (
            [ASH, crash("ash", "20s", "4s")],
            [crash("ash", "20s")],
            f"{REMOVED}. Changed: the length of fault 2 (crash) from 4 s to 2 s",
        ),
        ([ASH, CEDAR], [CEDAR, ASH], "Changed: the order of faults from 1, 2 to 2, 1"),
    ],
)
def test_faults_are_matched_by_kind_and_target_and_then_by_time(before, after, expected):
    assert told(before, after) == expected


def test_a_removed_workload_or_validator_does_not_change_the_later_ones():
    days = {"kind": "days"}
    assert told([{"kind": "log"}, days], [days], array="workload") == "Removed: workload 1 (log)"
    validators = [{"id": "v0", "city": "north"}, {"id": "v1", "city": "south"}]
    assert told(validators, validators[1:], array="validators") == "Removed: v0's validator"


def test_three_runs_name_those_that_have_a_fault():
    assert told([CEDAR], [ASH, CEDAR], [CEDAR, ASH]).startswith("Only in b and c: fault 2 (crash")


def test_another_notation_of_a_clock_time_is_mentioned_only_if_nothing_else_changed():
    clock = clock_of(load_text(MARKET, "market"))
    before, after = crash("cedar", "54000400ms"), crash("cedar", "15h")
    assert "Changed" not in told([ASH, before], [after], clock=clock)
    assert "from 54000400ms to 15h" in told([before], [after], clock=clock)


def test_expectations_that_an_option_dropped_are_no_edits():
    dropped, seed = ("expect.min_height", "20", ABSENT), ("seed", "1", "2")
    assert edits_of([dropped, seed]).settings == [dropped, seed]
    assert edits_of([dropped, seed, (BY_HAND, ABSENT, "True")]).settings == [seed]


def test_the_place_of_a_step_in_its_file_is_no_setting():
    contracts = {"goods": {"origin": "Chile"}}
    steps = [{"at": "1s", "origin": "a.toml, line 7"}]
    document = {"workload": [{"steps": steps}, {"origin": "prices.csv"}], "contracts": contracts}
    expected = {"workload": [{"steps": [{"at": "1s"}]}, {}], "contracts": contracts}
    assert without_origins(document) == expected
