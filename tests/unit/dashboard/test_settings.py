"""The dashboard marks a change of settings, and doesn't take it for a change of validators."""

import pytest

from scenarios.loader import load
from tests.unit.dashboard.support import FAST, paused, screen

pytestmark = pytest.mark.slow


def test_the_time_axis_and_the_history_show_the_change_once_it_is_in_force():
    scenario = load("take-back-the-lead", FAST)
    assert "▲" not in screen(paused(scenario, 11_000_000), 80, 24)
    app = paused(scenario, 25_000_000)
    for size in ((80, 24), (200, 60)):
        text = screen(app, *size)
        assert "▲ leaders from all to [ministry," in text
        assert any("▲" in line and "┴" in line for line in text.splitlines())
        assert "new keys" not in text
