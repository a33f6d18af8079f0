"""A pytest plugin: tests share the auxiliary runs that the product would repeat for each of them.

These are the run without faults, with which ``expect.beside`` compares, and the probes of
screening. Both depend only on their arguments, unless a test patches the simulator.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.runs import build
from chainsim.simulation.swaps import code_is_unpatched
from chainsim.stress_testing.screening.probe import Probe

Results = deque[tuple[object, Any]]
"""Pairs of arguments and result. Scenarios can be compared, but not all can be hashed."""
_BASELINES: Results = deque(maxlen=32)
_PROBES: Results = deque(maxlen=128)


def _shared(latest: Results, arguments: object, run: Callable[[], Any]) -> Any:
    if not code_is_unpatched():  # a mutant changes the result
        return run()
    for index, (known, result) in enumerate(latest):
        if known == arguments:
            del latest[index]  # it moves to the front, so that results in use stay
            latest.appendleft((known, result))
            return result
    result = run()
    latest.appendleft((arguments, result))
    return result


def forget_shared_runs() -> None:
    """Makes the next baselines and probes run, whichever tests came before."""
    _BASELINES.clear()
    _PROBES.clear()


@pytest.fixture
def shared_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Reuses equal baselines and probes. Not for tests that count, interrupt or patch these."""
    run_undisturbed, run_probe = build.run_undisturbed, Probe._run

    def baseline(scenario, progress, *, memoise=True):
        return _shared(
            _BASELINES, scenario, lambda: run_undisturbed(scenario, progress, memoise=memoise)
        )

    def probe(self, faults, times_us, duration_us):
        # A probe sends requests of its own, so markets with different business share it.
        market = self._market
        network = replace(market.scenario, workload=()), market.genesis, [*market.clients.items()]
        arguments = faults, tuple(times_us), duration_us
        return _shared(_PROBES, (arguments, network), lambda: run_probe(self, *arguments))

    monkeypatch.setattr(build, "run_undisturbed", baseline)
    monkeypatch.setattr(Probe, "_run", probe)
