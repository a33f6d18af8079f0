"""What counts as settled or failed in a market with offers and limits on holders."""

import warnings

import pytest

import chainsim
from chainsim.report.wording.summary.figure_texts import settlement_counts_text
from chainsim.results.values.money.totals import Sum
from tests.simulation.settlements.offer_market import DAYS, HOURS, OFFER, market


def run(rules=None, **tables):
    return chainsim.run(chainsim.load(market(rules, **tables)))


def test_refunds_keep_their_rows_but_are_neither_due_nor_settled():
    done = run(workload=[DAYS, OFFER])
    money = done.summary.money
    assert done.settlements["kind"].count("refund") == 2
    assert money.totals[0].due == money.totals[0].settled == Sum(2, 100_00)
    assert money.total_harm[0].value_due == 100_00
    assert {line.party for line in money.payers} == {"ann", "bob"}


CASH_STEPS = [
    {"at": "11h", "issue": "260 USD", "to": "north"},
    {"at": "11h", "pay": "7 USD", "from": "south", "to": "ann"},
    {"at": "12h", "redeem": "60 USD", "from": "north"},
]


def test_issued_and_withdrawn_cash_is_counted_but_is_no_settled_value():
    expect = {"beside": "undisturbed"}
    crash = {"kind": "crash", "node": "central-bank", "at": "630m", "for": "1h"}
    money = run(steps=CASH_STEPS, workload=[DAYS], faults=[crash], expect=expect).summary.money
    [line] = money.totals
    assert (line.settled, line.shown("on_time")) == (Sum(1, 7_00), Sum(3, 7_00))
    assert money.harm().value_due == money.curve().points[-1].settled == 7_00
    # The delayed issue is still held up, so it is part of the day's value for that purpose.
    assert (money.hold_up().value_held_up, money.hold_up().day_value) == (260_00, 267_00)


def test_issued_cash_that_comes_late_is_late_but_is_no_settled_value():
    crash = {"kind": "crash", "node": "central-bank", "at": "630m", "for": "10h"}
    summary = run(steps=CASH_STEPS[:2], workload=[DAYS], calendar=HOURS, faults=[crash]).summary
    assert settlement_counts_text(summary).endswith("together 7.00 USD without issues of cash")
    money = summary.money
    assert (money.totals[0].late, money.totals[0].settled) == (Sum(1, 260_00), Sum(1, 7_00))


@pytest.fixture(scope="module")
def late_offer():
    """The central bank misses Tuesday's settlement, and service stops only on Wednesday."""
    crash = {"kind": "crash", "node": "central-bank", "at": "32h", "until": "59h"}
    expect = {"beside": "undisturbed", "obligations": "on-time"}
    return run(workload=[DAYS, OFFER], calendar=HOURS, faults=[crash], expect=expect)


def test_late_refunds_count_as_late_but_not_as_settled_value(late_offer):
    money = late_offer.summary.money
    assert money.totals[0].late == Sum(4, 200_00)
    assert money.totals[0].settled == Sum(2, 100_00)
    assert money.impacts[0].value_late == 200_00
    assert late_offer.failures


def test_outage_misses_the_objective_on_the_day_before_service_stops(late_offer):
    assert late_offer.summary.highlights.completion == "missed"


@pytest.mark.parametrize(
    "verb", [{"issue": "90 USD BOND"}, {"sell": "90 USD BOND", "from": "north"}]
)
def test_step_that_a_limit_refuses_as_expected_is_void(verb):
    step = verb | {"at": "1h", "to": "ann", "expect_code": "E_ABROAD"}
    expect = {"obligations": "on-time"}
    done = run({"max_abroad": "10%"}, steps=[step], workload=[DAYS], expect=expect)
    assert (done.settlements["outcome"], done.failures) == (["void"], ())


@pytest.mark.parametrize("expected", [None, "E_FUNDS", "E_DEADLINE"])
def test_sale_that_a_move_overtakes_reports_the_refusal_and_meets_either_code(expected):
    sale = {"at": "10h", "sell": "10 USD BOND", "from": "south", "to": "ann", "for": "10 USD"}
    if expected:
        sale["expect_code"] = expected
    steps = [sale, {"at": "11h", "move": "ann", "to": "west"}]
    done = run(steps=steps, faults=[{"kind": "crash", "node": "south", "at": "9h", "for": "3h"}])
    line = next(it for it in done.summary.expectations if it.subject == "verb")
    assert (line.got.split()[0], line.ok) == ("E_FUNDS", bool(expected))


def test_random_trades_that_limits_stop_are_void_with_those_that_needed_their_proceeds():
    workload = [DAYS, {"kind": "trades", "rate": "5/s", "arrivals": "even"}]
    expect = {"obligations": "on-time"}
    done = run({"max_abroad": "3%"}, duration="30s", workload=workload, expect=expect)
    codes = {reason.rpartition(" ")[2] for reason in done.settlements["reason"]}
    assert codes == {"", "E_ABROAD", "E_FREE_BAL", "E_FUNDS"}
    assert (set(done.settlements["outcome"]), done.failures) == ({"on-time", "void"}, ())


def test_max_balance_refuses_an_oversize_order_on_entry():
    done = run(
        {"max_balance": "100 USD"},
        workload=[DAYS, OFFER | {"min_order": "101 USD", "amount": "300 USD"}],
    )
    rows = done.transactions
    assert {
        code for type_, code in zip(rows["type"], rows["code"], strict=True) if type_ == "SUBSCRIBE"
    } == {"E_MAXBAL"}


def test_pages_and_tables_give_the_country_of_each_holder():
    done = run(steps=[{"at": "1h", "pay": "5 USD BOND", "from": "north", "to": "ann"}])
    holders = done.chain.holders("BOND").holders
    assert {it.owner: it.country for it in holders} == {"north": "GH", "south": "GH", "ann": "AE"}
    countries = dict(zip(done.balances["account"], done.balances["country"], strict=True))
    assert (countries["ann/cash"], countries["north/cash"]) == ("AE", "GH")


def idle_limits(rules, **tables):
    """The fields of the limits of which loading says that they bind no party."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        chainsim.load(market(rules, investors=(), **tables))
    texts = [str(it.message) for it in caught if "binds no party" in str(it.message)]
    return [name for name in ("max_abroad", "max_share") if any(name in it for it in texts)]


def test_limits_warn_until_a_party_that_they_bind_is_onboarded():
    rules = {"max_share": "10%"}
    restrict = {"at": "1h", "restrict": "BOND", "max_abroad": "30%"}
    onboard = {"at": "2h", "onboard": "eve", "by": "north"}
    assert idle_limits(rules, steps=[restrict]) == ["max_abroad", "max_share"]
    assert idle_limits(rules, steps=[restrict, onboard]) == ["max_abroad"]
    assert idle_limits(rules, steps=[restrict, onboard | {"country": "AE"}]) == []
    assert idle_limits(None, steps=[restrict | {"max_abroad": "none"}]) == []
