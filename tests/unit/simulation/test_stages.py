"""The fault ``stage``: its sequence, cues, steps, and the fate of stopped messages."""

from pathlib import Path

import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged, MessageMoved, Reached, Record
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text
from tests.docs.pages import ROOT
from tests.mutants.published import BUGS
from tests.mutants.published_bugs import planted

CLUSTER = """
schema = 6
name = "staged"
duration = "30s"
validators = [{ id = "n1" }, { id = "n2" }, { id = "n3" }, { id = "n4" }]
consensus = { signatures = "fast", request_timeout = "300ms", view_change_timeout = "300ms" }
cpu = { sign = "0s", verify = "0s", execute = "0s" }
network = { jitter = 0.0, latency = { kind = "constant", value = "5ms" } }
workload = [{ kind = "requests", rate = "5/s", start = "1ms", stop = "1s" }]
"""


class Staged:
    def __init__(self, *faults: str, protocol: str = "raft", transport: str = "") -> None:
        text = CLUSTER + f"faults = [{', '.join('{' + fault + '}' for fault in faults)}]"
        settings = [f"consensus.protocol={protocol}"]
        settings += [f"network.transport={transport}"] if transport else []
        recorder = Recorder()
        self.records: list[Record] = []
        for kind in (Reached, FaultChanged, MessageMoved):
            recorder.subscribe(kind, self.records.append)
        self.result: RunResult = build(load_text(text, overrides=settings), recorder).run()
        assert all(check.ok for check in self.result.checks)

    def period(self, index: int) -> list[int]:
        return [it.at_us for it in self.records if type(it) is FaultChanged and it.index == index]

    def reached(self, event: str) -> list[Reached]:
        return [it for it in self.records if type(it) is Reached and it.event == event]

    def delivered(self, node: str, since_us: int, until_us: int) -> list[MessageMoved]:
        moved = (it for it in self.records if type(it) is MessageMoved and it.what == "delivered")
        inside = (it for it in moved if it.node == node and since_us <= it.at_us < until_us)
        return [it for it in inside if it.peer.startswith("n")]


@pytest.mark.slow
def test_each_stage_and_its_triggered_faults_begin_when_the_previous_stage_ends() -> None:
    run = Staged(
        'kind = "stage", for = "2s", cue = "decision", count = 3, linger = "7ms"',
        'kind = "crash", node = "n4", when = { event = "stage-ended" }, for = "1ms"',
        'kind = "stage", for = "2s", cue = "election", isolated = ["primary"]',
        'kind = "stage", for = "50ms", cue = "election"',
    )
    first_us = min(it.at_us for it in run.reached("committed") if it.sequence == 3) + 7_000
    elected_us = run.reached("leader-elected")[1].at_us
    assert run.period(0) == [0, first_us]
    assert run.period(1) == [first_us, first_us + 1_000]
    assert run.period(2) == [first_us, elected_us]
    assert run.period(3) == [elected_us, elected_us + 50_000]


@pytest.mark.slow
def test_decision_reached_by_catching_up_does_not_end_a_stage() -> None:
    run = Staged(
        'kind = "stage", for = "1500ms", isolated = ["n4"]',
        'kind = "stage", for = "1s", cue = "decision"',
    )
    assert any(it.node == "n4" and it.at_us < 2_500_000 for it in run.reached("committed"))
    assert run.period(1) == [1_500_000, 2_500_000]


@pytest.mark.slow
@pytest.mark.parametrize(("steps", "committed"), [(0, 0), (1, 1), (2, 2)])
def test_each_step_allowed_to_the_followers_lets_the_leader_commit_one_entry(
    steps: int, committed: int
) -> None:
    cut = f'cue = "election", steps = {steps}, spared = ["primary"], linger = "100ms"'
    run = Staged(f'kind = "stage", for = "2s", {cut}')
    _, end_us = run.period(0)
    assert len({it.sequence for it in run.reached("committed") if it.at_us < end_us}) == committed


@pytest.mark.slow
@pytest.mark.parametrize("hold", [True, False])
@pytest.mark.parametrize(("protocol", "transport"), [("pbft", ""), ("raft", ""), ("qbft", "tcp")])
def test_messages_blocked_by_a_stage_arrive_afterwards_only_with_the_hold_option(
    protocol: str, transport: str, hold: bool
) -> None:
    stage = f'kind = "stage", for = "450ms", isolated = ["n4"], hold = {str(hold).lower()}'
    run = Staged(stage, protocol=protocol, transport=transport)
    assert run.delivered("n4", 0, 450_000) == []
    assert bool(run.delivered("n4", 450_000, 450_001)) == hold
    assert bool(run.result.messages.dropped) != hold
    assert {status.executed for status in run.result.end.nodes.values()} == {run.result.height}


@pytest.mark.slow
@pytest.mark.parametrize(("direction", "hears"), [("in", False), ("out", True)])
def test_one_way_isolation_stops_only_that_direction(direction: str, hears: bool) -> None:
    stage = f'kind = "stage", for = "1s", isolated = ["n4"], direction = "{direction}"'
    run = Staged(stage)
    assert bool(run.delivered("n4", 0, 1_000_000)) == hears
    assert any(it.peer == "n4" for it in run.delivered("n1", 0, 1_000_000)) != hears


@pytest.mark.slow
def test_stage_without_requests_decides_nothing() -> None:
    run = Staged('kind = "stage", for = "500ms", requests = false', protocol="pbft")
    assert min(it.at_us for it in run.reached("committed")) > 500_000


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ('for = "1s", at = "1s"', "remove `at`"),
        ('cue = "election"', "expected the field `for`"),
        ('for = "1s", cue = "election", steps = 1', "requires `linger`"),
        ('for = "1s", spared = ["n1"]', "requires the field `steps`"),
        ('for = "1s", isolated = ["n9"]', "n9"),
    ],
)
def test_contradictory_stage_is_refused(fields: str, message: str) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        load_text(CLUSTER + f'faults = [{{ kind = "stage", {fields} }}]')


@pytest.mark.slow
def test_raft_figure_8_example_forks_only_with_the_mutant(tmp_path: Path) -> None:
    scenario = load(str(ROOT / "docs/examples/figure-8.toml"))
    assert all(check.ok for check in build(scenario).run().checks)
    with planted(BUGS[0], tmp_path):
        assert "agreement" in [it.name for it in build(scenario).run().checks if not it.ok]
