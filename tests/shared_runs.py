"""A pytest plugin: tests share equal baselines, and leave out follow-up runs that they don't read.

A baseline is the run without faults, with which ``expect.beside`` compares. It depends only on its
scenario, unless a test patches the simulator.
"""

from collections import deque
from typing import Any

import pytest

from chainsim.runs.follow_ups import baseline as baselines
from chainsim.runs.follow_ups.needs import for_scenario
from chainsim.simulation.patching import code_is_unpatched
from scenarios.schema import Scenario

_BASELINES: deque[tuple[Scenario, Any]] = deque(maxlen=32)
"""The latest scenarios with their baselines. Scenarios can be compared, but not all be hashed."""


def forget_shared_runs() -> None:
    """Makes the next baselines run, whichever tests came before."""
    _BASELINES.clear()


@pytest.fixture
def shared_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Reuses equal baselines. Not for tests that count, interrupt or patch them."""
    run_undisturbed = baselines.run_undisturbed

    def baseline(scenario, progress, *, memoise=True):
        if not code_is_unpatched():  # a mutant changes the result
            return run_undisturbed(scenario, progress, memoise=memoise)
        for index, (known, result) in enumerate(_BASELINES):
            if known == scenario:
                del _BASELINES[index]  # it moves to the front, so that baselines in use stay
                _BASELINES.appendleft((known, result))
                return result
        result = run_undisturbed(scenario, progress, memoise=memoise)
        _BASELINES.appendleft((scenario, result))
        return result

    monkeypatch.setattr(baselines, "run_undisturbed", baseline)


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
