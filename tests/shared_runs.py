"""A pytest plugin: tests share equal runs, and leave out follow-up runs that they don't read.

A baseline is the run without faults, with which ``expect.beside`` compares. It depends only on its
scenario, unless a test patches the simulator. A probe is the short run in which a stress test
measures an outage. It has no business, so markets that differ only in their payments share it.
"""

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from chainsim.runs.follow_ups import baseline as baselines
from chainsim.runs.follow_ups.needs import for_scenario
from chainsim.simulation.patching import code_is_unpatched
from chainsim.studies.stress.screening.probe import FaultProbe
from scenarios.plan.newcomers import without_business

type Results = deque[tuple[object, Any]]
"""The latest inputs with their results. Scenarios can be compared, but not all be hashed."""

_BASELINES: Results = deque(maxlen=32)
_PROBES: Results = deque(maxlen=64)


def forget_shared_runs() -> None:
    """Makes the next baselines and probes run, whichever tests came before."""
    _BASELINES.clear()
    _PROBES.clear()


def _recall_or_run[T](results: Results, inputs: object, run: Callable[[], T]) -> T:
    if not code_is_unpatched():  # a mutant changes the result
        return run()
    for index, (known, result) in enumerate(results):
        if known == inputs:
            del results[index]  # it moves to the front, so that results in use stay
            results.appendleft((known, result))
            return result
    result = run()
    results.appendleft((inputs, result))
    return result


@pytest.fixture
def shared_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Reuses equal baselines and probes. Not for tests that count, interrupt or patch them."""
    run_undisturbed, run_probe = baselines.run_undisturbed, FaultProbe._run

    def baseline(scenario, progress, *, memoise=True):
        run = partial(run_undisturbed, scenario, progress, memoise=memoise)
        return _recall_or_run(_BASELINES, scenario, run)

    def probe(self, faults, times_us, duration_us):
        market, arguments = self._market, (faults, tuple(times_us), duration_us)
        network = without_business(market.scenario), market.genesis, list(market.clients.items())
        return _recall_or_run(_PROBES, (arguments, network), partial(run_probe, self, *arguments))

    monkeypatch.setattr(baselines, "run_undisturbed", baseline)
    monkeypatch.setattr(FaultProbe, "_run", probe)


@pytest.fixture
def without_summary_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leaves out the further runs that measure uptime and overload for a summary, unless the
    scenario's expectations need them. They can take many times as long as the run itself."""
    for module in ("chainsim.dashboard.model.live_run", "chainsim.runs.folder_writing.recorded"):
        monkeypatch.setattr(f"{module}.for_summary", for_scenario)


@pytest.fixture
def without_trials(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leaves out the runs that test which setting limits an overloaded network, as chainsim does
    for a very large load. The verdict stays the same, and the bottleneck lists only candidates."""
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.relief.MAX_REQUESTS", 0)


@pytest.fixture
def short_trials(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shortens the runs that test a bottleneck. This suffices if a network has one clear limit."""
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.relief.PROBE_US", 6_000_000)
