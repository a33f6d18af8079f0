"""An interrupted run is judged only by what more time could not repair."""

import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import outcome_of
from chainsim.runs.build import build
from chainsim.support.exit_codes import ExitCode
from scenarios import loader

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "interrupted"
calendar.day = "20s"
duration = "100s"
ends_with_work = true
validators = 4
consensus = {{ protocol = "{protocol}", signatures = "fast" }}
workload = [{{ kind = "requests", arrivals = "even", rate = "12/m", start = "1s", stop = "12s" }}]
faults = [{faults}]
expect = {{ {expect} }}
"""
OUTAGE = '{ kind = "crash", nodes = ["v0", "v1"], at = "2s", for = "60s" }'
SPLIT = '{ kind = "partition", groups = [["v0", "v1"], ["v2", "v3"]], at = "2s", for = "60s" }'


def interrupted(at_s: int, faults: str, expect: str = "", protocol: str = "pbft") -> RunResult:
    text = SCENARIO.format(protocol=protocol, faults=faults, expect=expect)
    simulation = build(loader.load_text(text))
    simulation.world.run(at_s * 1_000_000)
    return simulation.finish("interrupted")


@pytest.mark.parametrize(
    ("protocol", "fault"), [("pbft", OUTAGE), ("qbft", SPLIT), ("raft", OUTAGE)]
)
def test_interruption_during_a_planned_outage_leaves_liveness_unjudged(
    protocol: str, fault: str
) -> None:
    result = interrupted(30, fault, 'sometimes = ["restart"], min_height = 3', protocol)
    checks = {check.name: check for check in result.checks}
    assert [name for name, check in checks.items() if not check.ok] == []
    assert (checks["liveness"].judged, checks["sometimes"].judged) == (False, False)
    assert [line.name for line in result.expectations if line.asked] == []
    assert (result.exit_code, outcome_of(result).tone) == (ExitCode.INTERRUPTED, "warning")


def test_interruption_before_the_last_fault_does_not_judge_the_deadline_after_it() -> None:
    first = '{ kind = "crash", node = "v0", at = "5s" }'
    last = '{ kind = "restart", node = "v0", at = "50s" }'
    assert outcome_of(interrupted(20, f"{first}, {last}", 'within = "500ms"')).violated == ()


def test_interruption_keeps_a_violation_that_has_already_happened() -> None:
    simulation = build(loader.load("colluders-fork", ["consensus.signatures=fast"]))
    result = simulation.run(until_failed="agreement")
    assert (result.ended, outcome_of(result).violated) == ("interrupted", ("safety",))
    assert [line.name for line in result.expectations if line.asked] == ["safety"]
