"""Fixtures for the samples that earlier releases wrote."""

from pathlib import Path

import pytest

from tests.unit.cli.conftest import chainsim

__all__ = ["chainsim"]


@pytest.fixture(params=["6f8ddc4", "f4a4dff"])
def release(request) -> Path:
    """The folder with the samples of one release."""
    return Path(__file__).parent / request.param
