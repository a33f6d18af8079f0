"""The draws and repayments that ``intraday-credit`` plans around the other workloads."""

import pytest

from scenarios import loader
from scenarios.loading.warning.collateral import collateral_warnings
from scenarios.plan.order import body_of
from scenarios.plan.submissions import plan_of
from tests.simulation.markets.market_day import HOUR, pay, scenario, script, step

CREDIT = '{ kind = "intraday-credit", haircut = 20 }'


def planned(type_, *business, duration="47h", settings=()):
    """The hour and the body of each step of bank ``a`` with this type."""
    workloads = ", ".join([CREDIT, *business])
    plan = plan_of(scenario(workloads, duration=duration, settings=settings))
    return [(s.at_us // HOUR, body_of(s)) for s in plan if (s.party, s.type) == ("a", type_)]


TENDER = 'offer = "o", amount = "300.00 EUR B", cash_account = "a/main"'
SALE = 'time = "10:00", from = "a", to = "c", quantity = "300.00 EUR B", amount = "1.00 EUR"'


@pytest.mark.parametrize(
    "business",
    [
        script(pay("30h", "a", "b", "100.00 EUR B"), pay("31h", "a", "c", "200.00 EUR B")),
        script(step("30h", "a", "TENDER", f'{TENDER}, securities_account = "a/main"')),
        f'{{ kind = "log", rows = [{{ {SALE}, date = 2027-03-23 }}] }}',
        f'{{ kind = "log", rows = [{{ {SALE}, settlement_date = 2027-03-23 }}] }}',
    ],
    ids=["transfers", "tender", "trade", "next-day trade"],
)
def test_second_days_deliveries_are_released_first_and_then_kept_free(business):
    assert [body.keep for _, body in planned("CREDIT_DRAW", business)] == [0, 300_00]
    (_, monday), (_, tuesday) = planned("CREDIT_REPAY", business)
    assert ([release.amount.amount for release in monday.first], tuesday.first) == ([300_00], ())


def test_holidays_and_weekends_have_no_credit():
    draws = planned("CREDIT_DRAW", duration="190h", settings=["genesis.calendar=[2027-03-23]"])
    assert [hour // 24 for hour, _ in draws] == [0, 2, 3, 4, 7]


def test_series_is_not_pledged_from_its_redemption_day_on():
    settings = ["genesis.series[0].maturity_date=2027-03-24"]
    draws = planned("CREDIT_DRAW", duration="95h", settings=settings)
    assert [hour for hour, _ in draws] == [0, 24]


def test_without_opening_hours_repayment_follows_the_days_last_step():
    business = script(pay("11h", "c", "b"), pay("43h", "c", "b"))
    assert [hour for hour, _ in planned("CREDIT_REPAY", business)] == [11, 43]


@pytest.mark.parametrize("setting", ['parties=["b"]', "prices={ B = 0 }"])
def test_excluded_bank_or_series_gets_no_credit(setting):
    assert planned("CREDIT_DRAW", settings=[f"workload[1].{setting}"]) == []


# Old version: rules 12 have no market prices, so the plan differs under them.
def test_before_rules_13_an_auctioned_bill_needs_a_stated_price():
    two_days = ["duration=44h", "genesis.rules_version=12"]
    [warning] = collateral_warnings(loader.load("bonds-as-collateral", overrides=two_days))
    assert "add BILL to prices" in warning
    settings = [*two_days, "workload[1].prices={ BILL = 99 }"]
    priced = loader.load("bonds-as-collateral", overrides=settings)
    assert not list(collateral_warnings(priced))
    tuesday = [body_of(s) for s in plan_of(priced) if s.at_us >= 24 * HOUR]
    terms, draw = (body for body in tuesday if getattr(body, "series", "") == "BILL")
    assert (terms.value_e4, terms.haircut_e4) == (99_0000, 10_0000)
    assert (draw.cash_account, draw.securities_account) == ("bank-b/cash", "bank-b/bonds")


def announced(series, *settings):
    """The hour and the value of each COLLATERAL_SET of a series, from Monday to Thursday."""
    plan = plan_of(loader.load("bonds-as-collateral", overrides=["duration=92h", *settings]))
    terms = [(s.at_us // HOUR, body_of(s)) for s in plan if s.type == "COLLATERAL_SET"]
    return [(hour, body.value_e4) for hour, body in terms if body.series == series]


def test_auctioned_bill_rises_to_par_as_collateral():
    # The bill was sold at 99 on Monday, 91 days before its maturity.
    values = [(24 * day, round(1e6 / (1 + (91 - day) / 91 / 99))) for day in (1, 2, 3)]
    assert announced("BILL") == values
    assert announced("BILL", "genesis.rules_version=12") == [(24, 100_0000)]


@pytest.mark.parametrize(("at", "hour"), [("12h", 24), ("24h", 24), ("25h", 48)])
def test_fixed_price_is_announced_once_at_the_next_opening_unless_prices_lists_it(at, hour):
    shock = f'steps=[{{ at = "{at}", fix = "BOND-2031", price = "-20%" }}]'
    assert announced("BOND-2031", shock) == [(0, 100_0000), (hour, 80_0000)]
    assert announced("BOND-2031", shock, "workload[1].prices={ BOND-2031 = 95 }") == [(0, 95_0000)]


def test_only_a_bill_that_neither_a_price_nor_an_issue_values_gets_a_warning():
    def count(*settings):
        loaded = loader.load("bonds-as-collateral", overrides=["duration=44h", *settings])
        return len(list(collateral_warnings(loaded)))

    held = 'genesis.accounts[1].balance=["1m EUR BILL"]'
    assert (count(), count(held), count(held, "genesis.series[1].price=99")) == (0, 1, 0)
