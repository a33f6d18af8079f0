"""Idle time is no evidence: with a request now and then, only real bugs raise an alarm."""

import pytest

from chainsim.explore.mutants import Planted, planted
from tests.simulation.runs import Run

pytestmark = pytest.mark.slow

SPARSE = ("duration=200s", "workload[0].rate=4/m", "workload[0].stop=170s")
SLOW = ("network.latency.low=300ms", "network.latency.high=400ms", "consensus.status_interval=2s")
JITTERY = (*SLOW, "network.latency.low=1ms", "network.latency.high=280ms")


def alarms(run: Run) -> dict[str, str]:
    return {check.name: check.detail for check in run.result.checks if not check.ok}


@pytest.mark.parametrize("network", [SLOW, JITTERY], ids=["slow", "jittery"])
def test_view_changes_while_timeouts_adapt_to_a_slow_network_are_not_a_livelock(
    network: tuple[str, ...],
) -> None:
    runs = [Run("", n=6, seed=seed, settings=(*SPARSE, *network)) for seed in range(3)]
    assert max(r.at_us for run in runs for r in run.reached("view-change-started")) > 30_000_000
    assert [alarms(run) for run in runs] == [{}] * 3


def test_liveness_check_reports_time_outs_that_fail_to_grow_on_a_slow_network() -> None:
    with planted(Planted("tests.mutants.further", 308)):
        detail = alarms(Run("", settings=(*SPARSE, *SLOW)))["liveness"]
    assert "its time-outs expired often enough to double" in detail


@pytest.mark.parametrize("slow", ["disk.fsync=600ms", "cpu.verify=100ms"])
def test_liveness_bounds_allow_for_slow_machines(slow: str) -> None:
    settings = (*SPARSE, "workload[0].stop=50s", "consensus.status_interval=2s", slow)
    assert alarms(Run("", n=5, seed=2, settings=settings)) == {}


def test_a_primary_that_failed_while_the_network_was_idle_is_replaced_at_the_next_request() -> None:
    """It left its view alone while it heard nothing from the others."""
    fault = """
    [[faults]]
    kind = "mangle"
    to = ["v0"]
    from = ["v1", "v2", "v3"]
    drop = true
    at = "100ms"
    for = "2s"
    """
    run = Run(fault, settings=(*SPARSE, "workload[0].stop=20s"))
    assert run.reached("view-change-started", "v1")[0].at_us > 15_000_000
    assert alarms(run) == {}
