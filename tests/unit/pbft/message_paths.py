"""A fixture that runs a test once for each path by which a message reaches a replica.

The simulator offers each message to the fast path, ``count``, and calls ``handle`` only for those
that it leaves. Every rule must hold that way, and also with ``handle`` alone.
"""

import pytest

from tests.unit.pbft.bench import Bench

PATHS = ("handle-alone", "count-first")


@pytest.fixture(autouse=True, params=PATHS)
def message_path(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Selects the path for every bench that the test creates, including those of subclasses."""
    monkeypatch.setattr(Bench, "uses_fast_path", request.param == "count-first")
