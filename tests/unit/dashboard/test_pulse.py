"""The dashboard's throughput figure early in a run."""

from __future__ import annotations

import pytest

from chainsim.dashboard.pulse import RECENT, TimeSeries

SECOND = 1_000_000


@pytest.mark.parametrize("seconds", [1, 3, RECENT, 40])
def test_constant_throughput_is_correct_before_the_window_has_filled(seconds: int) -> None:
    pulse = TimeSeries()
    for quarter in range(seconds * 4):
        pulse.block(quarter * SECOND // 4, 1)
    assert pulse.recent(seconds * SECOND - 1)[2] // 10 == 400
    assert TimeSeries().recent(0) == (None, None, 0)
