"""The rule on steady loads, applied to queues whose latency is a known function of time."""

import pytest

from chainsim.results.tables.requests.latency_trend import (
    LONG_US,
    RequestWait,
    long_load_us,
    trend_of,
)
from chainsim.results.values.spans import NEVER_US

SECOND = 1_000_000
NEVER = NEVER_US / SECOND


def trend(latency, seconds, *, changes=(), end=None, block_interval=0.1):
    """Judges ten arrivals a second, whose ``latency`` is a function of their time in seconds."""
    times = (tenth / 10 for tenth in range(10 * seconds))
    waits = [
        RequestWait(round(at * SECOND), min(NEVER_US, round(latency(at) * SECOND))) for at in times
    ]
    return trend_of(
        waits,
        (0, seconds * SECOND),
        changes_us=[at * SECOND for at in changes],
        end_us=(end or seconds + 50) * SECOND,
        long_us=LONG_US,
        block_interval_us=round(block_interval * SECOND),
    )


@pytest.mark.parametrize(
    ("latency", "seconds", "keeps_up"),
    [
        (lambda at: 0.2, 2, True),
        (lambda at: 0.2, 1, None),
        (lambda at: 1.0, 7, None),
        (lambda at: 1.0, 8, True),
        (lambda at: 0.2 + 0.6 * at, 2, False),
        (lambda at: 0.2 + 0.1 * at, 30, None),
        (lambda at: 0.2 + 0.03 * at, 60, False),
        (lambda at: min(0.2 + 0.1 * at, 2.5), 60, None),  # It rose, but then stayed flat.
        (lambda at: 0.01 + 0.002 * at, 20, True),  # It tripled, but only by milliseconds.
    ],
)
def test_verdict_needs_a_flat_short_latency_or_a_steady_growth(latency, seconds, keeps_up):
    found = trend(latency, seconds)
    assert found.keeps_up is keeps_up
    assert (found.needs_us or 0) >= 2 * seconds * SECOND if keeps_up is None else not found.needs_us


def test_growth_is_the_slope_of_the_latency():
    assert trend(lambda at: 0.2 + 0.25 * at, 60).growth == pytest.approx(0.25, rel=0.01)


@pytest.mark.parametrize(("seconds", "keeps_up"), [(10, None), (31, None), (32, True)])
def test_load_must_last_eight_block_intervals_to_pass(seconds, keeps_up):
    assert trend(lambda at: 0.2, seconds, block_interval=4).keeps_up is keeps_up


@pytest.mark.parametrize(("block_interval", "keeps_up"), [(1, False), (15, None)])
def test_rise_within_a_block_interval_is_no_overload(block_interval, keeps_up):
    found = trend(lambda at: 4 + 0.06 * at, 120, block_interval=block_interval)
    assert found.keeps_up is keeps_up


def test_minute_of_steady_growth_is_an_overload_also_with_rare_blocks():
    waits = [RequestWait(at * SECOND, (3 + at // 4) * SECOND) for at in range(100)]
    times = {"long_us": long_load_us(3600, 5 * SECOND), "block_interval_us": 5 * SECOND}
    found = trend_of(waits, (0, 100 * SECOND), changes_us=(), end_us=150 * SECOND, **times)
    assert found.keeps_up is False


def test_only_the_time_since_the_last_change_of_a_fault_counts():
    def stepped(at):
        return 0.2 if at < 15 else 0.9

    assert trend(stepped, 24).keeps_up is None
    assert trend(stepped, 24, changes=[15]).keeps_up is True
    assert trend(lambda at: 0.2, 10, changes=[9]).keeps_up is None
    assert trend(lambda at: 0.2, 10, changes=[11]).keeps_up is True


def test_missing_results_are_an_overload_only_after_a_minute():
    def stalled(at):
        return 0.2 if at < 8 else 2 * NEVER

    assert trend(stalled, 10, end=69).keeps_up is None
    assert trend(stalled, 10, end=70).keeps_up is False


def test_overload_that_ends_with_open_requests_falls_behind_by_its_answered_ones():
    def overloaded(at):
        return 0.2 + 1.5 * at if at < 12 else 2 * NEVER

    def stopped(at):
        return 0.2 if at < 12 else 2 * NEVER

    found = trend(overloaded, 30, end=31)
    assert (found.keeps_up, found.growth) == (False, pytest.approx(1.5, rel=0.02))
    assert trend(stopped, 30, end=31).keeps_up is None


def test_backlog_has_cleared_only_if_latency_has_stopped_falling():
    def drained_at(time):
        return lambda at: 0.2 if at < 5 else max(0.2, 8 * (time - at) / (time - 5))

    assert trend(drained_at(20), 40, changes=[5, 10]).cleared_us == pytest.approx(20e6, rel=0.02)
    still_draining = trend(drained_at(50), 50, changes=[5, 10])
    assert (still_draining.keeps_up, still_draining.cleared_us) == (True, None)
