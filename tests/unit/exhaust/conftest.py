"""What the tests of limits share."""

from __future__ import annotations

import pytest

from chainsim.exhaust import search


@pytest.fixture
def early_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    """The search looks at clock and memory every 64 states."""
    monkeypatch.setattr(search, "LOOK_EVERY", 64)
