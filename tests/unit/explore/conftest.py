"""Fixtures for the explore tests, including those of the command line."""

import pytest

from chainsim.explore.sweep.outcome import Outcome
from chainsim.explore.sweep.strategies import run_seed
from tests.unit.cli.conftest import chainsim, process
from tests.unit.explore.support import a_job

__all__ = ["chainsim", "process"]


@pytest.fixture(scope="session")
def clean() -> Outcome:
    """Seed 1 of ``a_job`` before any bug is planted."""
    job = a_job()
    return run_seed(job.base, job.strategy, job.model, 1)
