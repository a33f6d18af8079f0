"""Fixtures for the tests of the search's time and memory limits."""

import pytest

from chainsim.explore.exhaust import search


@pytest.fixture
def early_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the search check its limits every 64 states."""
    monkeypatch.setattr(search, "LOOK_EVERY", 64)
