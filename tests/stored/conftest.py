"""Fixtures for the samples that earlier releases wrote."""

from pathlib import Path

import pytest

from tests.stored.releases import RELEASES, STORED
from tests.unit.cli.conftest import chainsim

__all__ = ["chainsim"]


@pytest.fixture(params=RELEASES)
def release(request) -> Path:
    """The folder with the samples of one release."""
    return STORED / request.param
