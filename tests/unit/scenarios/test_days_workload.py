"""The ``days`` workload: opening business days, and fixing exchange rates that may change."""

import datetime

import pytest

from nodes.ledger.transactions import DayOpen, FxFixing
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.plan.order import body_of
from scenarios.plan.submissions import submissions
from scenarios.support.keys import Keys
from tests.unit.scenarios.bare_market import bodies, plan

TEXT = """schema = 6
name = "rates"
duration = 2027-02-08T18:00:00
validators = 4
calendar = { start = 2027-02-03, day = "24h" }
[genesis]
include = "none"
currencies = ["EGP"]
parties = [{ id = "central", role = "central-bank" }, { id = "east", role = "bank" }]
[[workload]]
kind = "days"
start = "0s"
per_usd = { EGP = 50 }
rate_changes = [{ date = 2027-02-06, per_usd = { EGP = 60 } }]
"""
SCRIPT = """[[workload]]
kind = "script"
[[workload.steps]]
at = 2027-02-04T09:00:00
from = "central"
tx = "FX_FIX"
body = { date = 2027-02-04, rate = 70 }
"""


def fixings(text, *settings):
    """The planned (day of the month, rate) pairs."""
    keys = Keys(1, "fast")
    scenario = load_text(resolved_toml(load_text(text, overrides=settings)))
    plan = submissions(scenario, make_genesis(scenario, keys), keys)
    bodies = [body_of(it) for it in plan if it.type == "FX_FIX"]
    return [(it.date.day, it.rate_e4 // 10_000) for it in bodies]


def test_change_on_a_closed_day_applies_from_the_next_business_day():
    assert fixings(TEXT) == [(3, 50), (4, 50), (5, 50), (8, 60)]


# Old version: schema 2 skips closed days, which must not move a fixing.
@pytest.mark.parametrize("setting", ["calendar.day=24h", "calendar.day=10s", "schema=2"])
def test_scripted_rate_replaces_the_daily_one_until_the_next_change(setting):
    assert fixings(TEXT + SCRIPT, setting) == [(3, 50), (4, 70), (5, 70), (8, 60)]


@pytest.mark.parametrize(
    "setting",
    [
        "workload[1].steps[0].expect_code=E_DUP",
        "workload[1].steps[0].from=east",
        "workload[1].steps[0].at=2027-02-05T00:00:00",
    ],
)
def test_daily_rate_stays_if_the_step_will_be_refused(setting):
    planned = [(3, 50), (4, 50), (4, 70), (5, 50), (8, 60)]
    assert fixings(TEXT + SCRIPT, setting) == planned


def test_wrong_order_currency_and_rate_of_changes_are_all_reported():
    changes = "[{date=2027-02-05, per_usd={EGP=0}}, {date=2027-02-04, per_usd={EPG=1}}]"
    with pytest.raises(ScenarioErrors) as caught:
        fixings(TEXT, f"workload[0].rate_changes={changes}")
    paths = {it.path.removeprefix("workload[0].rate_changes") for it in caught.value.errors}
    assert paths == {"[0].per_usd.EGP", "[1].date", "[1].per_usd"}


@pytest.mark.parametrize("rate", ["0", "0.000009", "100000.0001"])
def test_rate_out_of_range_is_reported_with_the_limits(rate):
    with pytest.raises(ScenarioErrors) as caught:
        fixings(TEXT, f"workload[0].per_usd.EGP={rate}")
    [error] = caught.value.errors
    assert "expected a rate from 0.00001 to 100,000" in str(error)


def test_highest_rate_is_accepted():
    planned = fixings(TEXT, "workload[0].per_usd.EGP=100000")
    assert planned[0] == (3, 100_000)


class TestDays:
    TEXT = """
name = "d"
duration = "100s"
validators = 4
[calendar]
start = 2021-03-22
day = "20s"
[genesis]
calendar = "pakistan-2021"
[[workload]]
kind = "days"
pkr_per_usd = 157.1
"""

    def test_days_workload_skips_holidays_and_fixes_the_rate_after_each_opening(self) -> None:
        scenario = load_text(self.TEXT)
        opened = bodies(scenario, "DAY_OPEN")
        # 23 March is Pakistan Day; 27 and 28 are a weekend.
        expected = [22, 24, 25, 26, 29]
        assert opened == [DayOpen(date=datetime.date(2021, 3, day)) for day in expected]
        fixed = bodies(scenario, "FX_FIX")
        assert fixed[1] == FxFixing(date=datetime.date(2021, 3, 24), rate_e4=1_571_000)
        times = [s.at_us for s in plan(scenario) if s.type == "DAY_OPEN"]
        assert times == [k * 20_000_000 for k in range(5)]

    def test_count_limits_the_number_of_opened_days(self) -> None:
        scenario = load_text(self.TEXT, overrides=["workload[0].count=2"])
        assert len(bodies(scenario, "DAY_OPEN")) == 2


def test_rupee_rate_is_refused_in_a_market_without_rupees_unless_the_run_is_stored() -> None:
    overrides = ["workload[0].pkr_per_usd=280"]
    with pytest.raises(ScenarioErrors, match=r"workload\[0\]\.pkr_per_usd.*PKR is not in genesis"):
        load_text(TEXT, overrides=overrides)
    assert load_text(TEXT, overrides=overrides, stored=True).workload[0].pkr_per_usd == 280
