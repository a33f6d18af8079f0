"""After its duration, a run continues only as long as open requests need."""

import gc

import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.simulation.scheduler import gc_disabled
from chainsim.support.exit_codes import ExitCode
from consensus.common.core import Core
from nodes.validator import Validator
from scenarios.loader import load_text
from tests.simulation.runs import Run

pytestmark = pytest.mark.slow


def half_down(lasts: str) -> str:
    return f'\n[[faults]]\nkind = "crash"\nnodes = ["v1", "v2"]\nat = "1s"\nfor = "{lasts}"\n'


def ends(faults: str) -> tuple[int, int]:
    """The exit code, and how long the run went on after its time."""
    result = Run(faults, settings=("duration=5s",)).result
    return result.exit_code, result.settling_us


def test_a_fault_that_ends_soon_after_the_duration_is_awaited() -> None:
    code, settling_us = ends(half_down("9s"))
    assert code == ExitCode.OK
    assert 5_000_000 <= settling_us < 10_000_000


@pytest.mark.parametrize("lasts", ["3h", "900000h"])
def test_a_fault_that_ends_hours_after_the_duration_counts_as_permanent(lasts: str) -> None:
    """Hours of a network that stands still would take minutes to play, and say nothing new."""
    code, settling_us = ends(half_down(lasts))
    assert code == ExitCode.LIVENESS
    assert settling_us < 10_000_000


def test_the_return_of_a_validator_that_the_quorum_does_not_need_is_not_awaited() -> None:
    code, settling_us = ends(half_down("3h").replace(', "v2"', ""))
    assert code == ExitCode.OK
    assert settling_us < 1_000_000


ISOLATED = '{ kind = "isolate", node = "v2", at = "3s" }'


def run_with(protocol: str, faults: str, n: int = 4, light: bool = False) -> tuple[RunResult, str]:
    """A run of 20 s with the observer ``o``, and the detail of its liveness check."""
    besu = ", besu = { blockperiodseconds = 2, requesttimeoutseconds = 4 }" * (protocol == "besu")
    text = f"""
    schema = 6
    name = "cut-off"
    calendar.day = "20s"
    duration = "20s"
    ends_with_work = true
    validators = {n}
    observers = [{{ id = "o", light = {str(light).lower()} }}]
    consensus = {{ protocol = "{protocol}", signatures = "fast"{besu} }}
    network = {{ transport = "tcp", latency = {{ kind = "constant", value = "5ms" }} }}
    workload = [
      {{ kind = "transfers", arrivals = "even", rate = "1/s", start = "1s", stop = "14s" }},
    ]
    faults = [{faults}]
    """
    result = build(load_text(text, "cut-off")).run()
    return result, next(check.detail for check in result.checks if check.name == "liveness")


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "besu"])
@pytest.mark.parametrize(
    ("faults", "n", "light"),
    [
        (ISOLATED, 4, False),
        ('{ kind = "partition", groups = [["v1", "v2"]], at = "3s" }', 7, False),
        (ISOLATED.replace("v2", "o"), 4, False),
        (ISOLATED.replace("v2", "o"), 4, True),
    ],
)
def test_nodes_that_stay_cut_off_neither_prolong_a_run_nor_cause_a_timer_warning(
    protocol: str, faults: str, n: int, light: bool
) -> None:
    result, detail = run_with(protocol, faults, n, light)
    assert result.exit_code == ExitCode.OK
    assert result.settling_us < 12_000_000  # the two failed rounds of one of Besu's blocks
    assert "time-outs" not in detail


def test_timers_of_an_isolated_validator_do_not_prolong_the_wait_for_an_open_request() -> None:
    client = '{ kind = "isolate", node = "dealer-a", at = "3s" }'
    alone, _ = run_with("besu", f"{client}, {ISOLATED.replace('isolate', 'crash')}")
    result, _ = run_with("besu", f"{client}, {ISOLATED}")
    assert result.measures.transactions.open
    assert abs(result.settling_us - alone.settling_us) < 1_000_000


def test_a_reconfiguration_is_awaited_although_a_validator_stays_cut_off() -> None:
    """The new member is down, so the next epoch has no quorum."""
    added = '{ kind = "add-validator", node = "o", at = "19.7s" }'
    _, detail = run_with(
        "besu", f'{ISOLATED}, {{ kind = "crash", node = "o", at = "3s" }}, {added}'
    )
    assert "which left 3 of the 4 validators that a quorum needs" in detail


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_reachable_laggard_is_awaited_although_a_validator_stays_cut_off(protocol: str) -> None:
    returns = '{ kind = "crash", node = "v4", at = "3s", for = "18s" }'
    result, _ = run_with(protocol, f"{ISOLATED}, {returns}", 7)
    assert result.exit_code == ExitCode.OK
    assert 1_100_000 < result.settling_us < 10_000_000


def test_a_discarded_run_leaves_no_validator_to_the_garbage_collector() -> None:
    crash = '[[faults]]\nkind = "crash"\nnode = "v1"\nat = "1s"\nfor = "1s"'
    with gc_disabled():
        run = Run(crash)
        run.simulation.discard()
        assert not [it for it in gc.get_objects() if isinstance(it, (Validator, Core))]
    assert run.result.height == len(run.result.chain) > 0
