"""Incomes and redemptions that a contract declares, and that PAY_DUE pays."""

from datetime import date
from decimal import Decimal
from fractions import Fraction
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.contracts import Hold, Table, call
from chainsim.support.text.deals import deal_line
from chainsim.support.text.subjects import Subjects
from nodes.ledger.audit import audit_state
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.due import steps_due
from nodes.ledger.outcomes.settled_deals import settled_deals
from nodes.ledger.store import kinds
from nodes.ledger.values.contract_records import (
    DECLARED_NOTE,
    PAID_NOTE,
    Declared,
    DeclaredPage,
    data_by_name,
    notes_in,
)
from nodes.ledger.values.receipts import Receipt
from tests.unit.ledger.contracts.market import (
    BOND,
    LAST_WEEK,
    REDEMPTION_DAY,
    Keeper,
    Market,
    bonds,
    market_genesis,
)
from tests.unit.ledger.support import MILLION, money

TUESDAY, WEDNESDAY, THURSDAY, FRIDAY = (date(2021, 3, day) for day in (2, 3, 4, 5))
"""The market opens on the Wednesday."""
TAXED = Terms(tax=Tax(rate_e4=100_000, account="sbp/main"))
OWNERS = ("ali", "dealer-1", "dealer-2", "exchange-a", "exchange-b", "sbp")


class Governor(Keeper):
    """Declares whatever it is told to, in a call or as the next day opens."""

    planned = Table(Decimal)
    to_release = Table(Hold)

    @call
    def income(self, per_unit: Decimal, due: date, record: date | None = None) -> None:
        self.declare_income(BOND, per_unit, due=due, record=record)

    @call
    def redemption(self, fraction: str, price: Decimal, interest: Decimal, due: date) -> None:
        self.declare_redemption(BOND, Fraction(fraction), price, interest, due=due)

    @call
    def plan(self, per_unit: Decimal, hold: Hold | None = None) -> None:
        self.planned["income"] = per_unit
        if hold:
            self.to_release["hold"] = hold

    def on_day(self) -> None:
        if per_unit := self.planned.get("income"):
            self.declare_income(BOND, per_unit, due=self.today)
            self.planned["income"] = Decimal(0)
        if hold := self.to_release.get("hold"):
            self.release(hold)


class Governed(Market):
    """A market whose bond is governed. dealer-1 and exchange-a hold 100 million each."""

    def __init__(self, first_day: date = WEDNESDAY, **terms: Any) -> None:
        genesis = market_genesis(**terms)
        series = (replace(genesis.series[0], contract="keeper"),)
        genesis = replace(genesis, series=series, first_business_day=first_day)
        programs = (ContractProgram(Governor, id_, {}) for id_ in ("keeper", "other"))
        super().__init__(*programs, genesis=genesis)

    def declare(self, method: str, **given: Any) -> Receipt:
        return self.call("mof", f"keeper.{method}", cosigners=["sbp"], **given)

    def income(self, per_unit: str, due: date = WEDNESDAY, **more: Any) -> None:
        assert self.declare("income", per_unit=per_unit, due=due, **more).code == "OK"

    def redemption(
        self, fraction: str, price: str = "1", interest: str = "0", due: date = WEDNESDAY
    ) -> None:
        terms = {"fraction": fraction, "price": price, "interest": interest}
        assert self.declare("redemption", due=due, **terms).code == "OK"

    def pay_due(self, limit: int | None = None) -> list[DeclaredPage]:
        receipt = self.ok("sbp", "PAY_DUE", series=BOND, limit=limit)
        assert not audit_state(self.ledger.genesis, self.ledger._state)
        return notes_in(receipt.data, PAID_NOTE, DeclaredPage)

    def gains(self) -> dict[str, float]:
        """Pay all that is due. Return the millions that each owner has got by that."""
        before = {owner: sum(self.parts(owner, "PKR")) for owner in OWNERS}
        self.pay_due()
        gains = {owner: round(sum(self.parts(owner, "PKR")) - before[owner], 6) for owner in OWNERS}
        return {owner: gain for owner, gain in gains.items() if gain}

    def give(self, giver: str, taker: str, millions: int) -> None:
        leg = {"source": f"{giver}/main", "target": f"{taker}/main"}
        self.ok(giver, "TRANSFER", **leg, amount=money(millions * MILLION, BOND))

    def sell(self, millions: int, price: int, **more: Any) -> None:
        """Agree on the trade ``t``, in which dealer-1 sells to dealer-2."""
        seller, buyer = "dealer-1/main", "dealer-2/main"
        delivery = {"source": seller, "target": buyer, "amount": money(millions * MILLION, BOND)}
        payment = {"source": buyer, "target": seller, "amount": money(price * MILLION)}
        terms = {"delivery": delivery, "payment": payment, "deadline_us": 10**12, **more}
        self.ok("dealer-1", "DVP_PROPOSE", id="t", counterparty="dealer-2", **terms)
        self.ok("dealer-2", "DVP_ACCEPT", id="t")


def test_on_day_declares_an_income_that_is_paid_after_tax() -> None:
    market = Governed(terms=TAXED)
    market.result("ali", "keeper.plan", per_unit="0.02")
    receipt = market.ok("sbp", "DAY_OPEN", date=THURSDAY)
    declared = Declared(BOND, 1, "income", THURSDAY, WEDNESDAY, "1/50")
    assert notes_in(receipt.data, DECLARED_NOTE, Declared) == [declared]
    assert "PAY_DUE" in [step.type for step in steps_due(market.ledger, THURSDAY)]
    assert market.gains() == {"dealer-1": 1.8, "exchange-a": 1.8, "sbp": 0.4}
    assert market.pay_due() == []


def test_on_day_can_release_a_hold() -> None:
    market = Governed()
    market.result("ali", "keeper.plan", per_unit="0", hold=market.keep("dealer-1", bonds(1)))
    market.open_day(THURSDAY)
    assert (market.parts("dealer-1"), market.alarms()) == ((100, 0, 0), {})


def test_only_the_governing_contract_declares_with_both_signatures() -> None:
    market, terms = Governed(), {"per_unit": "1", "due": FRIDAY}
    for sender, name, cosigners, code in (
        ("mof", "keeper", [], "E_ROLE"),
        ("sbp", "keeper", [], "E_ROLE"),
        ("mof", "other", ["sbp"], "E_ROLE"),
        ("sbp", "keeper", ["mof"], "OK"),
    ):
        assert market.call(sender, f"{name}.income", cosigners=cosigners, **terms).code == code


def test_impossible_declarations_are_refused() -> None:
    market = Governed()
    for given, code in (
        ({"due": TUESDAY}, "E_DATE"),
        ({"due": date.max}, "E_DATE"),
        ({"record": date(2021, 3, 1)}, "E_DATE"),
        ({"record": FRIDAY}, "E_DATE"),
        ({"per_unit": "-1"}, "E_AMOUNT"),
        ({"per_unit": "NaN"}, "E_AMOUNT"),
        ({"per_unit": "1e-999999"}, "E_AMOUNT"),
    ):
        assert market.declare("income", **{"per_unit": "1", "due": FRIDAY} | given).code == code
    too_much = market.declare("redemption", fraction="3/2", price=1, interest=0, due=FRIDAY)
    assert too_much.code == "E_AMOUNT"


def test_income_goes_to_the_holders_of_its_record_date() -> None:
    market = Governed()
    market.give("dealer-1", "dealer-2", 40)
    market.income("0.01")
    market.income("0.1", FRIDAY, record=WEDNESDAY)
    market.give("exchange-a", "dealer-2", 100)
    assert market.gains() == {"dealer-1": 1, "exchange-a": 1}
    market.open_day(THURSDAY)
    market.give("dealer-2", "ali", 140)
    assert market.gains() == {}
    market.open_day(FRIDAY)
    assert market.gains() == {"dealer-1": 6, "dealer-2": 14}
    assert not market.ledger.values(kinds.RECORDED)


@pytest.mark.parametrize(("is_lifted", "frozen"), [(False, 4), (True, 0)])
def test_income_of_frozen_units_is_frozen_while_the_order_stands(
    *, is_lifted: bool, frozen: int
) -> None:
    market = Governed()
    market.freeze("dealer-1", 40)
    market.open_day(THURSDAY)
    if is_lifted:
        market.ok("pvara", "UNFREEZE", account="dealer-1/main", order="writ")
    market.income("0.1", THURSDAY)
    assert market.gains() == {"dealer-1": 10, "exchange-a": 10}
    assert market.parts("dealer-1", "PKR")[2] == frozen


@pytest.mark.parametrize("in_call", [False, True])
@pytest.mark.parametrize("is_paid_first", [False, True])
def test_buyer_of_a_late_trade_gets_the_income(*, in_call: bool, is_paid_first: bool) -> None:
    market = Governed()
    before = market.parts("dealer-2", "PKR")[0]
    market.sell(40, 40, settlement_date=WEDNESDAY)
    market.result("ali", "keeper.plan", per_unit="0" if in_call else "0.1")
    market.open_day(THURSDAY)
    if in_call:
        market.income("0.1", THURSDAY)
    if is_paid_first:
        market.pay_due()
    market.ok("dealer-2", "DVP_SETTLE", id="t")
    market.pay_due()
    assert market.parts("dealer-2", "PKR")[0] == before - 40 + 4


def test_pages_run_through_the_payments_in_order() -> None:
    market = Governed()
    market.redemption("1/2", due=THURSDAY)
    market.income("0.01")
    market.open_day(THURSDAY)
    pages = [
        [(page.declared.number, page.holders, page.is_last) for page in market.pay_due(limit)]
        for limit in (1, 2, 2, 2)
    ]
    assert pages == [[(2, 1, False)], [(2, 1, True), (1, 1, False)], [(1, 1, True)], []]


def test_payment_that_the_issuer_cannot_make_leaves_earlier_ones_paid() -> None:
    market = Governed()
    market.income("0.01")
    market.income("1000")
    receipt = market.ok("sbp", "PAY_DUE", series=BOND)
    assert [page.paid for page in notes_in(receipt.data, PAID_NOTE, DeclaredPage)] == [2 * MILLION]
    assert dict(receipt.data)["stopped"] == "E_FUNDS"
    assert market.do("sbp", "PAY_DUE", series=BOND).code == "E_FUNDS"


def test_pause_stops_only_a_payment_that_is_due() -> None:
    market = Governed()
    market.income("0.01", THURSDAY)
    market.ok("sbp", "PAUSE", "mof")
    assert market.pay_due() == []
    market.open_day(THURSDAY)
    assert market.do("sbp", "PAY_DUE", series=BOND).code == "E_PAUSED"


def test_redemption_rounds_down_taxes_only_interest_and_frees_the_cap() -> None:
    market = Governed(terms=TAXED)
    used = market.ledger.get(*kinds.PROGRAMME).locked_cents
    market.redemption("1/3", price="1.1", interest="0.1")
    assert market.gains() == {"dealer-1": 39.627, "exchange-a": 39.627, "sbp": 0.666}
    assert market.parts("dealer-1") == (66.7, 0, 0)
    assert market.ledger.get(*kinds.PROGRAMME).locked_cents == used * 667 // 1000


def test_redemption_takes_free_then_reserved_then_frozen_units() -> None:
    market = Governed()
    market.freeze("dealer-1", 60)
    hold = market.keep("dealer-1", bonds(10))
    market.redemption("1/5")
    market.pay_due()
    assert market.parts("dealer-1") == (10, 10, 60)
    market.redemption("1/2", price="2")
    market.pay_due()
    assert market.parts("dealer-1") == (0, 0, 40)
    assert market.parts("dealer-1", "PKR")[2] == 40
    assert market.contract("keeper").ended[hold.number] == bonds(10)


@pytest.mark.parametrize(
    ("fraction", "units", "cash"), [("1/5", 80, -70), ("1/2", 50, -40), ("1", 0, 10)]
)
def test_pending_trade_survives_a_redemption(fraction: str, units: int, cash: int) -> None:
    market = Governed()
    before = market.parts("dealer-2", "PKR")[0]
    market.sell(80, 70)
    market.redemption(fraction)
    market.pay_due()
    market.ok("dealer-2", "DVP_SETTLE", id="t")
    assert market.parts("dealer-2") == (units, 0, 0)
    assert market.parts("dealer-2", "PKR") == (before + cash, 0, 0)


def test_trade_that_delivers_proceeds_gets_no_later_income() -> None:
    market = Governed()
    before = market.parts("dealer-2", "PKR")[0]
    market.sell(80, 70, settlement_date=WEDNESDAY)
    market.redemption("1")
    market.pay_due()
    market.result("ali", "keeper.plan", per_unit="0.1")
    market.open_day(THURSDAY)
    market.ok("dealer-2", "DVP_SETTLE", id="t")
    assert market.gains() == {}
    assert market.parts("dealer-2", "PKR")[0] == before + 10


def test_trade_is_cancelled_if_its_price_cannot_be_lowered() -> None:
    market = Governed()
    market.sell(80, 10)
    market.redemption("1/2")
    market.pay_due()
    assert market.ledger.get(kinds.DVP, "t").status == "CANCELLED"
    assert market.parts("dealer-1") == (50, 0, 0)


@pytest.mark.parametrize(
    ("giver", "taker", "left"),
    [
        ("dealer-1", "exchange-b", {"dealer-1": 10, "exchange-a": 50, "exchange-b": 40}),
        ("dealer-1", "exchange-a", {"dealer-1": 10, "exchange-a": 90}),
        ("exchange-a", "dealer-1", {"dealer-1": 70, "exchange-a": 30}),
        ("exchange-a", "ali", {"ali": 20, "dealer-1": 50, "exchange-a": 30}),
    ],
)
def test_units_that_move_between_pages_are_counted_once(
    giver: str, taker: str, left: dict[str, int]
) -> None:
    market = Governed()
    market.redemption("1/2")
    market.pay_due(1)
    market.give(giver, taker, 40)
    for _ in range(3):
        market.pay_due(1)
    assert {owner: units for owner in OWNERS if (units := market.parts(owner)[0])} == left
    assert not market.ledger.get(kinds.PAYABLE, BOND).unpaid


def test_receipt_of_several_payments_splits_into_deals() -> None:
    market = Governed(terms=TAXED)
    market.sell(80, 70)
    market.income("0.01")
    market.redemption("1/2", interest="0.1")
    receipt, series = market.ok("sbp", "PAY_DUE", series=BOND), market.ledger.genesis.series[0]
    deals = settled_deals("PAY_DUE", data_by_name(receipt.data), receipt.postings, series)
    paid = [(it.kind, it.giver, it.quantity, it.cash, it.tax) for it in deals if it.kind != "tax"]
    holders = ("dealer-1/main", "exchange-a/main")
    assert paid == [
        *(("coupon", holder, None, MILLION, MILLION // 10) for holder in holders),
        *(("redemption", holder, 50 * MILLION, 55 * MILLION, MILLION // 2) for holder in holders),
    ]


def test_statement_calls_a_declared_income_an_income() -> None:
    market = Governed()
    market.income("0.01")
    receipt, genesis = market.ok("sbp", "PAY_DUE", series=BOND), market.ledger.genesis
    data = data_by_name(receipt.data)
    deal, *_ = settled_deals("PAY_DUE", data, receipt.postings, genesis.series[0])
    assert deal.is_income
    assert " an income of " in deal_line(deal, None, "sbp", Subjects.of(genesis))


def test_redemption_for_no_cash_is_a_deal_of_the_issuer_and_no_burn() -> None:
    market = Governed()
    market.redemption("1/2", price="0")
    receipt, series = market.ok("sbp", "PAY_DUE", series=BOND), market.ledger.genesis.series[0]
    deals = settled_deals("PAY_DUE", data_by_name(receipt.data), receipt.postings, series)
    assert {(it.kind, it.taker, it.cash) for it in deals} == {
        ("redemption", series.issuer_account, 0)
    }


def test_final_redemption_waits_for_the_declared_payments_that_are_due() -> None:
    market = Governed(LAST_WEEK)
    market.income("0.01", REDEMPTION_DAY)
    for day in (date(2023, 8, 17), date(2023, 8, 18), REDEMPTION_DAY):
        market.open_day(day)
    market.pay_coupon(6)
    assert market.do("sbp", "REDEEM", series=BOND).code == "E_NOT_DUE"
    market.pay_due()
    market.ok("sbp", "REDEEM", series=BOND)


def test_lifting_a_whole_order_frees_the_income_of_a_bond_without_further_coupons():
    market = Governed(first_day=LAST_WEEK)
    market.freeze("exchange-a", 40)
    market.skip_to(REDEMPTION_DAY)
    market.pay_coupon(6)
    market.income("0.01", due=REDEMPTION_DAY)
    market.ok("pvara", "UNFREEZE", account="exchange-a/main", order="writ")
    market.pay_due()
    assert market.parts("exchange-a", "PKR")[2] == 0
    assert market.violations() == {}


@pytest.mark.parametrize("fraction", ["1/2", "1"])
def test_late_buyer_gets_the_income_that_redeemed_units_had_earned(fraction: str) -> None:
    market = Governed()
    before = market.parts("dealer-2", "PKR")[0]
    market.sell(80, 80, settlement_date=TUESDAY)
    market.income("0.1")
    market.redemption(fraction)
    market.pay_due()
    market.ok("dealer-2", "DVP_SETTLE", id="t")
    unredeemed = market.parts("dealer-2")[0]
    assert market.parts("dealer-2", "PKR")[0] + unredeemed == before + 8
    assert market.violations() == {}


def test_buyer_of_redeemed_units_gets_an_income_that_is_paid_after_the_trade() -> None:
    market = Governed()
    market.sell(80, 80, settlement_date=WEDNESDAY)
    market.income("0.1", due=FRIDAY, record=WEDNESDAY)
    market.redemption("1", due=THURSDAY)
    market.open_day(THURSDAY)
    market.pay_due()
    market.ok("dealer-2", "DVP_SETTLE", id="t")
    market.open_day(FRIDAY)
    assert market.gains() == {"dealer-1": 2, "dealer-2": 8, "exchange-a": 10}
    assert market.violations() == {}
