"""The effects of wrong clocks on block times and timers (PBFT rule 8)."""

import pytest

import chainsim
from chainsim.simulation.patching import swapped
from chainsim.support.exit_codes import ExitCode
from consensus.pbft.normal_case import NormalCase
from consensus.protocol import CLOCK_DRIFT_US
from consensus.support.elapsed import Elapsed
from tests.simulation.runs import Run
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow


def fault(kind: str, fields: str) -> str:
    return f'\n[[faults]]\nkind = "{kind}"\n{fields}\n'


def ahead_us(run: Run) -> int:
    """The largest lead of a block time over the block's first execution."""
    first: dict[int, int] = {}
    for record in run.executions():
        first.setdefault(record.sequence, record.at_us)
    return max(b.header.time_us - first[b.header.height] for b in run.result.chain)


AHEAD = fault("skew", 'node = "v0"\nby = "20s"\nat = "1s"')


def test_a_primary_whose_clock_is_ahead_has_its_proposals_postponed_and_is_replaced() -> None:
    run = Run(AHEAD)
    assert run.result.exit_code == ExitCode.OK, run.why()
    causes = {record.cause for record in run.reached("view-change-started", "v1")}
    assert any("not executed in time" in cause for cause in causes)
    assert {block.certificate.view for block in run.result.chain} == {0, 1}
    assert ahead_us(run) < CLOCK_DRIFT_US
    assert run.result.metrics["transactions_final"] == 40


def test_without_rule_8_a_fast_primary_clock_sets_the_block_time() -> None:
    with swapped((NormalCase, "_is_ahead_of_clock", lambda self, batch: False)):
        run = Run(AHEAD)
    assert ahead_us(run) > 19_000_000
    assert run.result.metrics["view_changes"] == 0


def test_clock_skew_within_the_drift_bound_causes_no_view_change() -> None:
    run = Run(
        fault("skew", 'node = "v0"\nby = "400ms"') + fault("skew", 'node = "v3"\nby = "-99ms"')
    )
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert run.result.metrics["view_changes"] == 0
    assert 300_000 < ahead_us(run) < CLOCK_DRIFT_US
    assert run.simulation.context.honest == {"v0", "v1", "v2", "v3"}


@pytest.mark.parametrize("by", ["-20s", "-400ms"])
def test_block_times_never_fall_when_the_primary_clock_is_behind(by: str) -> None:
    run = Run(fault("skew", f'node = "v0"\nby = "{by}"\nat = "1s"'))
    assert run.result.exit_code == ExitCode.OK, run.why()
    times = [block.header.time_us for block in run.result.chain]
    assert times == sorted(times)


def test_timers_run_out_early_on_a_fast_clock() -> None:
    run = Run(fault("drift", 'node = "v0"\nrate = 20.0\nat = "1s"'))
    assert run.result.exit_code == ExitCode.OK, run.why()
    left = [(record.node, record.at_us) for record in run.reached("view-change-started")]
    assert left[0][0] == "v0"
    assert left[0][1] < 1_100_000
    assert min(at_us for node, at_us in left if node != "v0") > 1_500_000
    assert run.result.metrics["transactions_final"] == 40


SET_BACK = fault("jump", 'node = "v0"\nby = "300ms"\nat = "1s"\nfor = "70ms"')


def test_primary_keeps_proposing_when_its_clock_is_set_back() -> None:
    run = Run(SET_BACK)
    assert run.result.metrics["finality_max"] < 200_000, run.why()


def test_without_monotonic_time_a_clock_set_back_delays_finality() -> None:
    def reading(self: Elapsed, reading_us: int) -> int:
        self.now_us = reading_us
        return reading_us

    with swapped((Elapsed, "at", reading)):
        run = Run(SET_BACK)
    assert run.result.metrics["finality_max"] > 300_000


def test_summary_does_not_round_a_small_drift_away() -> None:
    scenario = chainsim.load(
        {
            "schema": 6,
            "name": "drift",
            "duration": "5s",
            "validators": [{"id": f"v{index}"} for index in range(4)],
            "workload": [{"kind": "transfers", "arrivals": "even", "rate": "2/s", "stop": "3s"}],
            "faults": [{"kind": "drift", "node": "v0", "rate": 1.000001}],
        }
    )
    assert "running at 100.0001 % speed" in told(chainsim.run(scenario).summary, scenario)
