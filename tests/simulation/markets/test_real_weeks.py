"""The clock of real days runs through weekends and holidays."""

from datetime import date, datetime, time, timedelta

import hypothesis
import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

import chainsim
from chainsim.report.pages.outages import days_with_outages
from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.report.wording.settlements import obligations as wording
from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.loader import ScenarioErrors, load_text
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.plan.submissions import submissions
from scenarios.plan.timetable import timetable_of
from tests.cases import sized
from tests.simulation.markets.euro_market import AUCTION, MARKET

HOUR_US = 3_600_000_000
FRIDAY = date(2027, 3, 12)
WEEK = ("duration=2027-03-16T23:00:00", "calendar={start=2027-03-12,day='24h'}")
PATIENT = [
    f"consensus.{it}=10m" for it in ("request_timeout", "view_change_timeout", "status_interval")
]
FUNDED = "genesis.accounts[0].balance=['90.00 EUR']"
HOURS = "calendar.hours='09:00-16:00'"
COUPONS = """
[[workload]]
kind = "coupons"
start = "0s"
declare_after = "10h"
pay_after = "11h"
redeem_after = "12h"
"""
TRANSFERS = """
[[workload]]
kind = "transfers"
rate = "1/h"
start = "30m"
stop = 2027-03-15T23:00:00
"""


def week(text="", *settings, report=None):
    return load_text(MARKET + text, "week", [*WEEK, *PATIENT, FUNDED, *settings], report=report)


def outage(at, length, nodes=("v0", "v1")):
    return f"faults=[{{kind='crash',nodes={list(nodes)},at={at},for='{length}'}}]"


def payment(at):
    body = "{ source = 'alder/a', target = 'birch/a', amount = '1.00 EUR' }"
    step = f"{{ at = {at}, from = 'alder', tx = 'TRANSFER', body = {body} }}"
    return f"[[workload]]\nkind = 'script'\nsteps = [{step}]"


def warnings_of(text="", *settings):
    found = []
    week(text, *settings, report=found.append)
    return [it for it in found if "clock runs through" in it]


@pytest.mark.slow
@hypothesis.settings(max_examples=sized(30, 100))
@given(
    st.sets(st.sampled_from((0, 3, 5, 6))),
    st.sets(st.integers(1, 30)),
    st.integers(0, 800),
    st.integers(0, 200),
    st.integers(0, 9),
)
def test_the_timetable_agrees_with_counting_hours_on_a_wall_clock(
    weekend, holidays, start, length, offset
):
    closed = {FRIDAY + timedelta(it) for it in holidays}
    days = RealWeeks(
        FRIDAY, ClosedDays(frozenset(closed), tuple(sorted(weekend))), 24 * HOUR_US, [offset]
    )
    moments = [datetime.combine(FRIDAY, time()) + timedelta(hours=it) for it in range(1001)]
    is_open = [it.weekday() not in weekend and it.date() not in closed for it in moments]
    at_us = offset + start * HOUR_US
    assert days.moment_at(at_us) == moments[start]
    assert days.time_of(moments[start]) == at_us
    assert (at_us in days) == is_open[start]
    assert days.within(at_us, at_us + length * HOUR_US) == HOUR_US * sum(is_open[start:][:length])
    assert days.end_after(at_us) == offset + (is_open.index(True, start) // 24 + 1) * 24 * HOUR_US


@pytest.mark.parametrize(("monday", "friday_hours"), [(72, 24), (30, 24), (10, 10)])
def test_friday_lasts_at_most_24_hours_if_a_script_opens_monday(monday, friday_hours):
    days = RealWeeks(FRIDAY, (), 24 * HOUR_US, [0, monday * HOUR_US])
    assert days.span_us(0) == (0, friday_hours * HOUR_US)
    assert days.moment_at(monday * HOUR_US) == datetime.fromisoformat("2027-03-15")


@pytest.mark.parametrize("settings", [(), (HOURS,), ("genesis.calendar=[2027-03-16]",)])
def test_workloads_plan_the_same_dates_and_times_as_under_schema_2(settings):
    def plan(schema):
        longer = "duration=2027-03-18T00:00:00"
        scenario = week(COUPONS + TRANSFERS, f"schema={schema}", longer, *settings)
        keys, days = cheap_keys(scenario), timetable_of(scenario)
        steps = submissions(scenario, make_genesis(scenario, keys), keys)
        return [(days.moment_at(it.at_us), it.type) for it in steps]

    assert plan(3) == plan(2)
    assert (datetime.fromisoformat("2027-03-15 11:00"), "COUPON_PAY") in plan(3)


@pytest.mark.slow
@pytest.mark.parametrize(("schema", "outcome", "down"), [(3, "on-time", 0), (2, "late", 7)])
def test_a_repair_from_friday_evening_ends_on_saturday_only_under_schema_3(schema, outcome, down):
    scenario = week(COUPONS, f"schema={schema}", HOURS, outage("2027-03-12T18:00:00", "24h"))
    summary = chainsim.run(scenario).summary
    assert summary.obligations.counts == {outcome: 1}
    stored = msgspec.json.decode(msgspec.json.encode(summary), type=type(summary))
    assert stored.service.time_us("serving") == (21 - down) * HOUR_US
    assert stored.clock.at(stored.service.length_us) == "2027-03-16 23:00"


@pytest.mark.slow
def test_a_coupon_paid_after_the_weekend_is_66_hours_but_one_business_day_late():
    dates = (
        "genesis.series[0].issue_date=2026-03-12",
        "genesis.series[0].maturity_date=2031-03-12",
    )
    absence = outage("2027-03-12T09:00:00", "73h", ["cb"])
    result = chainsim.run(week(COUPONS, HOURS, "calendar.start=2027-03-11", *dates, absence))
    [total] = result.summary.obligations.totals
    assert wording.result(total, 24 * HOUR_US) == "66 h late"
    assert total.late_minutes == 66 * 60
    assert result.summary.figures["late_coupon_days"] == 1


@pytest.mark.slow
def test_a_payment_of_friday_that_settles_on_saturday_is_late():
    scenario = week(payment("2027-03-12T20:00:00"), outage("2027-03-12T19:00:00", "8h", ["alder"]))
    totals = chainsim.run(scenario).summary.money.details.totals
    [total] = (it for it in totals if it.kind == "transfer")
    assert wording.result(total, 24 * HOUR_US) == "3 h late"


@pytest.mark.slow
def test_an_outage_on_saturday_belongs_to_that_day_and_the_weekend_lowers_no_rate():
    summary = chainsim.run(week(TRANSFERS, outage("2027-03-13T06:00:00", "6h"))).summary
    [(uptime_ppm, day, _)] = days_with_outages(summary)
    # Six hours without a quorum, and two time-outs of ten minutes to replace the leader.
    assert (day, round(uptime_ppm, -3)) == (date(2027, 3, 13), 736_000)
    assert summary.figures["offered_rate"] == 1


@pytest.mark.slow
def test_an_auction_settled_on_saturday_has_that_date_and_needs_fridays_liquidity():
    absence = outage("2027-03-12T12:00:00", "24h", ["cb"])
    summary = chainsim.run(week(AUCTION, "calendar.start=2027-03-11", absence)).summary
    assert summary.settlement.auctions[0].title == "weekly, settled 2027-03-13 (due 2027-03-12)"
    assert [it.date for it in summary.money.liquidity] == [FRIDAY]


@pytest.mark.slow
def test_maintenance_on_the_weekend_is_named_as_such_and_hides_no_shorter_outage():
    maintenance = outage("2027-03-13T06:00:00", "6h")
    alone = chainsim.run(week(COUPONS, HOURS, maintenance)).summary
    assert "from 2027-03-13 06:00, while the market was closed" in full_verdict(alone)
    second = outage("2027-03-16T10:00:00", "1h").removeprefix("faults=[")
    both = chainsim.run(week(COUPONS, HOURS, f"{maintenance[:-1]},{second}")).summary
    worst = "no service for 1 h from 2027-03-16 10:00"
    assert f"{worst}, the longest in opening hours of 2 outages (" in full_verdict(both)


def test_a_step_on_saturday_is_refused_by_its_date_and_reported_by_its_time():
    with pytest.raises(ScenarioErrors, match="2027-03-13 is on a weekend"):
        week(payment("2027-03-13T10:00:00"))
    [warning] = warnings_of(payment("'34h'"))
    assert warning.startswith("workload[1].steps[0].at falls on 2027-03-13")


# Old version: up to schema 2, closed days took no time.
@pytest.mark.parametrize("setting", ["schema=2", "calendar.skip_closed_days=true"])
def test_a_skipped_weekend_takes_no_time_so_no_fault_can_begin_in_it(setting):
    on_monday = outage("2027-03-15T06:00:00", "6h")
    assert week("", on_monday).faults[0].at == 78 * HOUR_US
    assert week("", setting, on_monday).faults[0].at == 30 * HOUR_US
    on_saturday = outage("2027-03-13T06:00:00", "6h")
    with pytest.raises(ScenarioErrors, match=r"unless you set calendar\.skip_closed_days = false"):
        week("", setting, on_saturday)
    remedied = week("", setting, on_saturday, "calendar.skip_closed_days=false")
    assert remedied.faults[0].at == 30 * HOUR_US


def test_a_load_until_a_mistyped_year_is_refused_without_visiting_its_days():
    with pytest.raises(ScenarioErrors, match="expected a time up to the year"):
        week(TRANSFERS, "duration=2527-03-15T00:00:00", "workload[1].stop=2527-03-15T00:00:00")
