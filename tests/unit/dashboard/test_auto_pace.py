"""The automatic pace, on a wall clock that the tests advance."""

import re
from collections import Counter

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.playback.pacing import AUTOMATIC
from chainsim.support import wall_clock
from scenarios.loader import load
from tests.unit.dashboard.support import EVER_NS, in_view, live, screen, unwatched

pytestmark = pytest.mark.slow

TICKS_PER_S = 10


def test_week_passes_in_three_minutes_with_the_same_digest(monkeypatch: pytest.MonkeyPatch) -> None:
    ticks = Counter[str]()
    monkeypatch.setattr(wall_clock, "now_ns", lambda: ticks.total() * 10**9 // TICKS_PER_S)
    app = in_view(App(live(load("sovereign-week")), AUTOMATIC), "market")
    while not app.run.over and ticks.total() < 180 * TICKS_PER_S:
        app.tick(EVER_NS)
        ticks[app.player.stretch] += 1
        if ticks.total() == 3 * TICKS_PER_S:
            assert re.search("✓ .* Bank A to Exchange ", screen(app, 80, 24))
    for event in ("an auction settles", "a coupon is paid", "a large settlement", "a fault begins"):
        assert ticks[f"slow: {event}"] >= 3 * TICKS_PER_S
    assert app.run.result is not None
    assert app.run.result.digest == unwatched(app.run.scenario).digest


def test_clock_waits_for_an_overlay_until_the_user_sets_a_speed() -> None:
    app = in_view(App(live(load("sovereign-week")), AUTOMATIC), "consensus")
    app.press("enter")
    app.tick(EVER_NS)
    assert "Mon 00:00:00.000   ▶ waiting for you" in screen(app, 80, 24)
    for key in ("escape", "+", "enter"):
        app.press(key)
    assert "running x2" in screen(app, 80, 24)


def test_compressed_days_run_at_normal_speed() -> None:
    assert "running x1" in screen(App(live(), AUTOMATIC), 80, 24)
