"""PBFT rule 28 in complete runs: no leader times out for lack of a newcomer's vote."""

import pytest

from tests.simulation.runs import Run

pytestmark = pytest.mark.slow

ADMISSION = """
[[observers]]
id = "east"
role = "exchange"

[[faults]]
kind = "crash"
node = "v3"
at = "0s"

[[faults]]
kind = "add-validator"
node = "east"
at = "2100ms"

[[faults]]
"""
SETTINGS = (
    "consensus.checkpoint_interval=10",
    "consensus.window=20",
    "consensus.status_interval=1s",
    "consensus.request_timeout=1s",
    "workload[0].rate=5/s",
    "workload[0].stop=4s",
)


@pytest.mark.parametrize(
    "link",
    [
        'kind = "link"\nto = ["east"]\nat = "0s"\nlatency = "50ms"',
        'kind = "link"\nfrom = ["v0", "v1"]\nto = ["east"]\nat = "0s"\nlatency = "150ms"',
    ],
    ids=["equal links", "some links are slower"],
)
def test_no_view_changes_although_the_new_quorum_needs_the_newcomer(link):
    run = Run(ADMISSION + link, settings=SETTINGS)
    assert run.result.exit_code == 0, run.why()
    first = run.reached("epoch-entered", "east")[0].sequence + 1
    assert any(it.type == "prepare" and it.sequence == first for it in run.signed("east"))
    assert not run.reached("view-change-started")


def first_vote_us(run):
    return next(it.at_us for it in run.signed("east") if it.type == "prepare")


def test_newcomer_that_fetches_the_state_votes_at_once_on_the_proposal_that_came_meanwhile():
    fault = 'kind = "isolate"\nnode = "east"\nat = "0s"\nfor = "2400ms"'
    run = Run(ADMISSION + fault, settings=SETTINGS)
    (installed,) = run.reached("state-transferred", "east")
    assert 0 <= first_vote_us(run) - installed.at_us < 20_000


def test_newcomer_votes_at_once_if_the_last_blocks_overtake_its_state_transfer():
    faults = """kind = "link"
from = ["v0", "v1"]
to = ["east"]
at = "2s"
latency = "300ms"

[[faults]]
kind = "link"
from = ["east"]
at = "2s"
latency = "400ms"
"""
    run = Run(ADMISSION + faults, settings=(*SETTINGS, "workload[0].start=2020ms"))
    assert run.reached("state-transfer-started", "east")
    assert not run.reached("state-transferred", "east")
    assert first_vote_us(run) - run.reached("epoch-entered", "east")[0].at_us < 100_000
