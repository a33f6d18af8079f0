"""The weekend follows the calendar or ``genesis.weekend``."""

from datetime import date, timedelta

import holidays
import pytest

from chainsim.runs.build import build
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.due import steps_due
from scenarios.calendar.weekdays import show_week
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.unit.ledger.support import Desk
from tests.unit.scenarios.own_market import MARKET, genesis_of, reported

BARE = 'schema = 6\nname = "week"\nvalidators = 4\nduration = "9s"\ncalendar.start = 2027-02-01\n'
EGYPT = "genesis.calendar=country:EG"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("calendar", "week"),
    [
        ("market:XSAU", "Sunday to Thursday"),
        ("country:MY-02", "Sunday to Thursday"),
        ("country:IR", "Saturday to Thursday"),
        ("country:BN", "Monday, Tuesday, Wednesday, Thursday and Saturday"),
        ('["country:EG", "market:ECB"]', "Monday to Thursday"),
    ],
)
def test_a_named_calendar_sets_the_weekend(calendar, week):
    assert show_week(genesis_of(f"genesis.calendar={calendar}", text=BARE).weekend) == week


@pytest.mark.slow
def test_a_weekend_that_changes_is_right_before_and_after_the_change():
    closed = genesis_of(
        "genesis.calendar=country:AE", "calendar.start=2021-12-26", text=BARE
    ).closed
    country = holidays.country_holidays("AE")
    for day in (date(2021, 12, 1) + timedelta(n) for n in range(90)):
        assert (day not in closed) == country.is_working_day(day), day


# Old version: schema 2 and rules 4 have a fixed weekend, and must keep it.
@pytest.mark.slow
def test_calendars_that_disagree_warn_unless_the_weekend_is_stated():
    both, stated = 'genesis.calendar=["country:EG", "market:ECB"]', 'genesis.weekend=["friday"]'
    assert "closes on Friday, Saturday and Sunday" in reported(both, text=BARE)
    assert "weekend" not in reported(both, stated, text=BARE)
    assert genesis_of(both, stated, "schema=2", text=BARE).weekend == (4,)


@pytest.mark.slow
def test_schema_2_keeps_its_weekend_and_rules_and_names_the_remedy():
    genesis = genesis_of(EGYPT, "schema=2", text=BARE)
    assert (genesis.weekend, genesis.rules_version) == ((5, 6), 4)
    assert "set schema = 3 or genesis.weekend" in reported(EGYPT, "schema=2", text=BARE)


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("genesis.rules_version=4", "needs rules version 5"),
        ("calendar.start=2027-02-05", "is a weekend"),
        ('genesis.weekend=["fri"]', "friday"),
        ("genesis.weekend=5", "genesis.weekend"),
        (f"genesis.weekend={[f'{date(2027, 2, n):%A}'.lower() for n in range(1, 8)]}", "six days"),
    ],
)
def test_an_impossible_weekend_is_refused(setting, message):
    with pytest.raises(ScenarioErrors, match=message):
        genesis_of('genesis.weekend=["friday"]', setting)


@pytest.mark.slow
def test_a_redemption_that_is_due_on_friday_is_paid_on_sunday():
    text = MARKET.partition('[[workload]]\nkind = "auction"')[0]
    dates = "genesis.series[0].issue_date=2026-11-05", "genesis.series[0].maturity_date=2027-02-05"
    scenario = load_text(text, overrides=[EGYPT, "duration=2027-02-07T18:00:00", *dates])
    assert load_text(resolved_toml(scenario)) == scenario
    outcome = build(scenario).run()
    assert all(it.ok for it in outcome.checks)
    assert "settlements" in {it.name for it in outcome.checks if it.judged}
    due = steps_due(Desk(make_genesis(scenario, Keys(1, "fast"))).ledger, date(2027, 2, 7))
    opened = [(day, "DAY_OPEN") for day in (1, 2, 3, 4, 7)]
    assert [(it.due.day, it.type) for it in due] == [*opened, (7, "REDEEM")]


@pytest.mark.slow
def test_a_log_moves_its_rows_off_the_calendars_weekend(tmp_path):
    rows = "".join(f"2027-02-0{day} 09:00,dealer-a,dealer-b,5\n" for day in (5, 7))
    (tmp_path / "log.csv").write_text(f"Time,From,To,Amount\n{rows}")
    log = 'workload = [{ kind = "log", rows = { file = "log.csv", weekends = "monday" } }]'
    scenario = load_text(BARE + log, overrides=[EGYPT, "duration=168h"], folder=tmp_path)
    sent = [f"{it.date} {it.time}" for it in scenario.workload[0].rows]
    assert sent == ["2027-02-07 00:00:00", "2027-02-07 09:00:00"]


def test_no_union_drops_the_weekend():
    closed = ClosedDays(weekend=(4,))
    assert date(2027, 2, 5) in closed.union([date(2027, 2, 1)])
    with pytest.raises(TypeError):
        frozenset().union(closed)


@pytest.mark.slow
def test_the_warning_of_a_one_day_weekend_names_the_market_of_the_country():
    text = reported("genesis.calendar=country:HK", text=BARE)
    assert "set genesis.weekend, or name a market (market:XHKG" in text
    assert genesis_of("genesis.calendar=market:XHKG", text=BARE).weekend == (5, 6)
