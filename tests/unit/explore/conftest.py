"""Fixtures for the explore tests, including those of the command line."""

from functools import partial

import pytest
from msgspec.structs import replace

from chainsim.explore.sweep.outcome import Outcome
from chainsim.explore.sweep.strategies import STRATEGIES
from tests.unit.cli.conftest import chainsim, process
from tests.unit.explore.support import a_job, run_seed

__all__ = ["chainsim", "process"]

_OUTCOMES: dict[str, Outcome] = {}


@pytest.fixture(scope="session")
def clean() -> Outcome:
    """Seed 1 of ``a_job`` before any bug is planted."""
    job = a_job()
    return run_seed(job.base, job.strategy, job.model, 1)


@pytest.fixture
def shared_seeds(monkeypatch: pytest.MonkeyPatch) -> None:
    """Runs equal seeds of equal jobs once, for tests of how a sweep divides, saves and merges them.
    Tests of determinism can't use it, nor can those that patch the code of a run."""

    def shared(run, job, seed, scenario) -> Outcome:
        key = repr((job, seed, scenario))  # not all scenarios can be hashed
        if key not in _OUTCOMES:
            _OUTCOMES[key] = run(job, seed, scenario)
        return _OUTCOMES[key]

    for name, strategy in STRATEGIES.items():
        monkeypatch.setitem(STRATEGIES, name, replace(strategy, run=partial(shared, strategy.run)))
