"""The curve of the value settled during the day, and its chart."""

from itertools import pairwise

import msgspec
import pytest

import chainsim
from chainsim.report.drawing.curve import curve_figure
from chainsim.results.values.money.totals import Settlements
from tests.points import WITH_BASELINE
from tests.unit.cli.stress_market import MARKET, RATE

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

MINUTE_US = 60_000_000
HALT = "faults[0].node=city:north"
TWO_DAYS = (
    "duration=2027-03-12T20:00:00",
    "workload[1].steps[4].at=2027-03-12T15:30:00",
    "workload[1].steps[4].body.amount=3600.00 EUR",
)


def summary_of(*settings):
    return chainsim.run(MARKET, [WITH_BASELINE, *settings]).summary


def test_the_gap_at_the_peak_is_the_value_held_up_in_each_unit():
    for settings, assets in [((HALT,), ["EUR", "USD"]), ((HALT, RATE), ["EUR"])]:
        money = summary_of(*settings).money
        assert [curve.asset for curve in money.curves] == assets
        for curve, hold_up in zip(money.curves, money.hold_ups, strict=True):
            gaps = {point.at_us: point.baseline - point.settled for point in curve.points}
            assert gaps[hold_up.peak_us] == max(gaps.values()) == hold_up.value_held_up
            assert curve.points[-1].baseline == hold_up.day_value
        stored = msgspec.json.decode(msgspec.json.encode(money), type=Settlements)
        assert stored.curves == money.curves


def test_a_late_settlement_is_a_sharp_jump_after_the_close():
    curve = summary_of("faults[0].for=150m").money.curve()
    assert (curve.close_us, 500_00, 7000_00) in curve.points
    assert curve.points[-1] == (17 * 60 * MINUTE_US, 7000_00, 7000_00)
    for before, after in pairwise(curve.points):
        assert before[1:] == after[1:] or after.at_us - before.at_us < MINUTE_US


def test_what_never_settles_is_only_in_the_baseline():
    curve = summary_of("faults[0].for=30h").money.curve()
    assert curve.points[-1] == (curve.close_us, 500_00, 7000_00)


def test_the_curve_of_a_run_that_ends_early_does_not_reach_the_close():
    summary = summary_of("duration=945m")
    assert summary.money.curve().points[-1].at_us < 950 * MINUTE_US
    assert ">close<" not in curve_figure(summary.money, "EUR", summary.clock, "down")


def test_the_number_of_points_is_bounded(monkeypatch):
    monkeypatch.setattr("chainsim.results.figures.money.curve.MAX_POINTS", 6)
    assert len(summary_of().money.curve().points) == 6


def test_the_chart_escapes_its_label_and_is_empty_without_a_curve():
    summary = summary_of()
    chart = curve_figure(summary.money, "EUR", summary.clock, '"A" <b>')
    assert "<h2>Value settled during the day, in EUR</h2>" in chart
    assert "6,500.00 EUR held up" in chart
    assert ">close<" in chart
    assert "<b>" not in chart
    assert '"A"' not in chart
    assert curve_figure(summary.money, "GBP", summary.clock, "") == ""
    assert curve_figure(Settlements(), "EUR", summary.clock, "") == ""


def test_without_a_hold_up_the_curve_shows_the_busiest_day():
    summary = summary_of(*TWO_DAYS, "faults[0].node=v3")
    last = summary.money.curve().points[-1]
    assert (summary.clock.at(last.at_us), last.settled) == ("2027-03-12 16:00", 3600_00)


def test_the_chart_says_when_the_hold_up_began_on_an_earlier_day():
    summary = summary_of(*TWO_DAYS, "faults[0].for=40h")
    assert summary.money.curve().points[-1][1:] == (0, 3600_00)
    chart = curve_figure(summary.money, "EUR", summary.clock, "down")
    assert "6,600.00 EUR held up at the peak, counting earlier days" in chart


def test_without_opening_hours_the_curve_spans_the_hours_in_which_value_settles():
    curve = summary_of('calendar={start=2027-03-11, day="24h"}').money.curve()
    hours = [curve.points[end].at_us / (60 * MINUTE_US) for end in (0, -1)]
    assert (hours, curve.close_us) == ([10, 17], None)
