"""A base that runs in a few milliseconds, and models without Byzantine validators."""

from concurrent.futures import Future
from functools import cache
from typing import Any

from chainsim.explore.generate.model import FaultModel, model_of
from chainsim.explore.mutants import Planted
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Outcome, run_scenario
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.strategies import STRATEGIES
from scenarios.loader import load, load_text
from scenarios.schema import Scenario

NETWORK_KINDS = ("crash", "restart", "partition", "isolate", "link")

QUICK = """
schema = 6
name = "quick-base"
seed = 1
duration = "20s"
ends_with_work = true
calendar.day = "20s"
validators = 4
[consensus]
block_max_txs = 2
block_interval = "20ms"
checkpoint_interval = 2
window = 4
request_timeout = "300ms"
view_change_timeout = "300ms"
status_interval = "150ms"
signatures = "fast"
[network]
latency = { kind = "uniform", low = "1ms", high = "15ms" }
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "20/s"
start = "10ms"
stop = "260ms"
"""
COMMIT_BUG = 3
"""Votes counted per message: found within a few seeds."""


@cache
def quick_base() -> Scenario:
    return load_text(QUICK)


@cache
def shipped_base() -> Scenario:
    return load("explore-base")


@cache
def shipped_draw(strategy: str, seed: int) -> Scenario:
    """The scenario of a seed of ``explore-base``. Don't call it while code is patched."""
    return STRATEGIES[strategy].draw(shipped_base(), model_of(shipped_base()), seed)


def a_job(strategy: str = "swarm", mutant: int | None = None, **changes: object) -> Job:
    fields: dict[str, object] = {
        "base": quick_base(),
        "strategy": strategy,
        "model": FaultModel(kinds=NETWORK_KINDS),
        "mutant": None if mutant is None else Planted("tests.mutants", mutant),
    }
    return Job(**{**fields, **changes})  # type: ignore[arg-type]


@cache
def job(protocol, name="explore-protocol", strategy="aimed", **model):
    base = load(name, overrides=[f"consensus.protocol={protocol}"])
    return Job(base=base, strategy=strategy, model=FaultModel(**model) if model else model_of(base))


def facts(found: Sweep) -> tuple[object, ...]:
    return found.runs, found.failures, found.digest, found.coverage, found.findings.groups


class Backwards(InProcessExecutor):
    """An executor that completes tasks in reverse order."""

    WAITS = 3

    def __init__(self) -> None:
        self.waiting: list[tuple[Future[Any], Any, Any]] = []

    def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
        future: Future[Any] = Future()
        self.waiting.append((future, fn, args))
        if len(self.waiting) == self.WAITS:
            for each, call, given in reversed(self.waiting):
                each.set_result(call(*given))
            self.waiting.clear()
        return future


def run_seed(
    base: Scenario,
    strategy: str,
    model: FaultModel,
    seed: int,
    *,
    memoise: bool = False,
    further: tuple[str, ...] = (),
) -> Outcome:
    """Generate and run a seed's scenario, without a strategy's additional runs. Deterministic."""
    scenario = STRATEGIES[strategy].draw(base, model, seed)
    return run_scenario(scenario, memoise=memoise, further=further)
