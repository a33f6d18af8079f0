"""The example contracts, on a ledger without consensus."""

from datetime import timedelta
from decimal import Decimal

import pytest
from msgspec.structs import replace

from chainsim.contracts import Money
from chainsim.examples.contracts.order_book import OrderBook
from chainsim.examples.contracts.repo import Repo
from chainsim.examples.contracts.transfer_fee import TransferFee
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.values.contract_records import DEBT, DebtChange, notes_in
from nodes.ledger.values.records import Account
from tests.unit.ledger.contracts.market import (
    BOND,
    REDEMPTION_DAY,
    Market,
    before_maturity,
    bonds,
    cash,
    market_genesis,
)
from tests.unit.ledger.support import MILLION, money

BOOK = ContractProgram(OrderBook, "book", {"lot": bonds(1), "currency": "PKR"})
BATCHES = ContractProgram(OrderBook, "book", {**BOOK.settings, "operator": "sbp"})
REPO = ContractProgram(Repo, "repo", {})
FEE = ContractProgram(TransferFee, "fee", {"collector": "exchange-b", "minimum": Money(5, "PKR")})
BORROWER, LENDER = "dealer-1", "dealer-2"
TERM_US = 10_000_000


def redeem(market: Market) -> None:
    market.skip_to(REDEMPTION_DAY)
    market.pay_coupon(6)
    market.ok("sbp", "REDEEM", series=BOND)


class TestOrderBook:
    @staticmethod
    def with_offers(market: Market) -> Market:
        market.result("dealer-1", "book.sell", face=bonds(10), price=99)
        market.result("exchange-a", "book.sell", face=bonds(10), price=100)
        return market

    @staticmethod
    def resting(market: Market) -> list[int]:
        assert market.alarms() == {}
        return [order.hold.number for order in market.contract("book").orders]

    def test_a_party_that_meets_its_own_order_loses_that_order(self):
        market = self.with_offers(Market(BOOK))
        market.result("dealer-1", "book.buy", face=bonds(15), price=100)
        assert (self.resting(market), market.parts("dealer-1")) == ([3], (110, 0, 0))
        assert market.contract("book").volume() == bonds(10)

    def test_a_frozen_seller_loses_its_offer_to_the_next(self):
        market = self.with_offers(Market(BOOK))
        market.freeze("dealer-1")
        market.result("ann", "book.buy", face=bonds(4), price=101)
        assert (self.resting(market), market.parts("ann", "PKR")) == ([2], (996, 0, 0))

    def test_a_buyer_that_may_not_hold_the_bond_loses_its_bid(self):
        market = self.with_offers(Market(BOOK, genesis=market_genesis(countries=("PK",))))
        market.result("ann", "book.buy", face=bonds(4), price=101)
        assert (self.resting(market), market.parts("ann", "PKR")) == ([1, 2], (1_000, 0, 0))

    def test_a_halt_refuses_a_crossing_order_and_keeps_the_book(self):
        market = self.with_offers(Market(BOOK))
        market.halt()
        assert market.call("ann", "book.buy", face=bonds(4), price=101).code == "E_HALTED"
        assert self.resting(market) == [1, 2]

    def test_a_seizure_and_the_redemption_remove_offers(self):
        market = self.with_offers(before_maturity(BOOK))
        market.result("ann", "book.buy", face=bonds(4), price=90)
        market.seize("dealer-1", 91)
        assert self.resting(market) == [2, 3]
        redeem(market)
        assert self.resting(market) == [3]

    def test_a_cancellation_without_a_number_ends_the_senders_latest_order(self):
        market = self.with_offers(Market(BOOK))
        market.result("dealer-1", "book.sell", face=bonds(1), price=102)
        market.result("exchange-a", "book.sell", face=bonds(1), price=102)
        market.result("dealer-1", "book.cancel")
        refused = {market.call(sender, "book.cancel").code for sender in ("dealer-1", "ann")}
        assert (self.resting(market), refused) == ([1, 2, 4], {"E_CONTRACT"})

    @pytest.mark.parametrize(
        ("lot", "face"), [(bonds(1) / 100, bonds(1) / 100), (Money("0.01", BOND), bonds(1))]
    )
    def test_an_order_is_refused_if_the_ledger_could_not_move_a_fill(self, lot, face):
        market = Market(ContractProgram(OrderBook, "book", {"lot": lot, "currency": "PKR"}))
        assert market.call("ann", "book.buy", face=face, price=99).code == "E_CONTRACT"

    @pytest.mark.parametrize(
        ("genesis", "sender", "side", "frozen"),
        [
            (market_genesis(), "ann", "buy", True),
            (market_genesis(), "exchange-a", "sell", True),
            (market_genesis(countries=("PK",)), "ann", "buy", False),
            (market_genesis(), "exchange-a", "buy", False),
        ],
        ids=["frozen buyer", "frozen seller", "foreigner", "self-trade"],
    )
    def test_an_order_that_cannot_trade_does_not_move_the_batch_price(
        self, genesis, sender, side, frozen
    ):
        market = Market(BATCHES, genesis=genesis)
        seller = "dealer-1" if side == "sell" else "exchange-a"
        market.result(sender, f"book.{side}", face=bonds(10), price=110 if side == "buy" else 90)
        market.result(seller, "book.sell", face=bonds(10), price=100)
        market.result("dealer-2", "book.buy", face=bonds(10), price=101)
        if frozen:
            market.freeze(sender)
        market.result("sbp", "book.clear")
        assert (self.resting(market), market.parts("dealer-2", "PKR")) == ([], (19_989.95, 0, 0))

    @pytest.mark.parametrize(
        ("face", "price"),
        [
            *((face, 99) for face in (cash(1), bonds(1) / 2, bonds(0), bonds(-1))),
            (bonds(1), 0),
            (bonds(1), Decimal("99.00001")),
        ],
    )
    def test_an_order_off_the_lots_or_ticks_is_refused(self, face, price):
        assert Market(BOOK).call("ann", "book.buy", face=face, price=price).code == "E_CONTRACT"


def offer(market: Market, **changes) -> str:
    terms = {"name": "r", "to": LENDER, "bonds": bonds(50), "loan": cash(45), "repay": cash(46)}
    terms["term"] = timedelta(microseconds=TERM_US)
    return market.call(BORROWER, "repo.offer", **terms | changes).code


def with_loan(market: Market) -> Market:
    assert offer(market) == "OK"
    market.result(LENDER, "repo.lend", name="r")
    return market


def debt_changes(market: Market) -> list[str]:
    data = [entry for receipt in market.receipts for entry in receipt.data]
    return [change.kind for change in notes_in(data, DEBT, DebtChange)]


REPAID = (100, 0, 0), (20_001, 0, 0)
"""The borrower's bonds and the lender's cash after a repayment."""
OBSTACLES = {
    "halt": (Market.halt, "E_HALTED"),
    "frozen lender": (lambda market: market.freeze(LENDER), "E_FROZEN"),
    "frozen borrower": (lambda market: market.freeze(BORROWER), "E_FROZEN"),
    "barred borrower": (lambda market: market.bar(BORROWER), "E_UNVERIFIED"),
}


class TestRepo:
    @pytest.mark.parametrize("after_us", [1, 2 * TERM_US])
    def test_a_repayment_brings_the_bonds_back_even_if_it_is_late(self, after_us):
        market = with_loan(Market(REPO))
        assert (market.parts(BORROWER), market.parts(LENDER)) == ((50, 0, 0), (0, 50, 0))
        assert (market.parts(BORROWER, "PKR"), market.alarms()) == ((20_045, 0, 0), {})
        market.time_us += after_us
        market.result(BORROWER, "repo.repay", name="r")
        assert (market.parts(BORROWER), market.parts(LENDER)) == ((100, 0, 0), (0, 0, 0))
        assert (market.parts(LENDER, "PKR"), market.alarms()) == ((20_001, 0, 0), {})
        assert (market.contract("repo").loans(), debt_changes(market)) == (0, ["opens"])

    def test_the_lender_keeps_the_bonds_only_after_the_deadline(self):
        market = with_loan(Market(REPO))
        assert market.call(LENDER, "repo.close_out", name="r").code == "E_CONTRACT"
        market.time_us += TERM_US
        market.result(LENDER, "repo.close_out", name="r")
        assert market.call(BORROWER, "repo.repay", name="r").code == "E_CONTRACT"
        assert (market.parts(LENDER), market.contract("repo").defaults()) == ((50, 0, 0), 1)
        assert (debt_changes(market), market.alarms()) == (["opens", "defaulted"], {})

    def test_only_the_borrower_withdraws_an_offer_and_only_the_lender_takes_it(self):
        market = Market(REPO)
        assert (offer(market), offer(market)) == ("OK", "E_CONTRACT")
        for sender, method in [("ali", "lend"), (LENDER, "withdraw"), (BORROWER, "repay")]:
            assert market.call(sender, f"repo.{method}", name="r").code == "E_CONTRACT"
        market.result(BORROWER, "repo.withdraw", name="r")
        assert (market.parts(BORROWER), market.alarms()) == ((100, 0, 0), {})

    def test_a_loan_is_neither_withdrawn_nor_made_again(self):
        market = with_loan(Market(REPO))
        assert market.call(BORROWER, "repo.withdraw", name="r").code == "E_CONTRACT"
        assert market.call(LENDER, "repo.lend", name="r").code == "E_CONTRACT"

    @pytest.mark.parametrize(
        "changes",
        [
            {"to": BORROWER},
            {"repay": bonds(46)},
            {"bonds": cash(50)},
            {"bonds": bonds(0)},
            {"repay": cash(0)},
            {"repay": Money("0.015", "PKR")},
            {"term": timedelta()},
            {"term": timedelta.max},
        ],
    )
    def test_a_senseless_offer_is_refused(self, changes):
        assert offer(Market(REPO), **changes) == "E_CONTRACT"

    @pytest.mark.parametrize("how", ["withdrawn", "seized", "repaid"])
    def test_a_name_never_stands_for_other_terms(self, how):
        market = Market(REPO)
        assert offer(market) == "OK"
        if how == "withdrawn":
            market.result(BORROWER, "repo.withdraw", name="r")
        elif how == "seized":
            market.seize(BORROWER, 51)
        else:
            market.result(LENDER, "repo.lend", name="r")
            market.result(BORROWER, "repo.repay", name="r")
        assert (offer(market, bonds=bonds(1)), market.alarms()) == ("E_CONTRACT", {})

    @pytest.mark.parametrize("obstacle", OBSTACLES)
    def test_nobody_closes_out_while_the_ledger_prevents_the_repayment(self, obstacle):
        block, code = OBSTACLES[obstacle]
        market = with_loan(Market(REPO))
        block(market)
        market.time_us += TERM_US
        assert market.call(LENDER, "repo.close_out", name="r").code == code
        assert (market.contract("repo").loans(), market.alarms()) == (1, {})

    def test_nobody_closes_out_while_only_the_borrowers_cash_account_is_frozen(self):
        genesis, account = market_genesis(), Account(id=f"{BORROWER}/cash", owner=BORROWER)
        genesis = replace(genesis, accounts=(*genesis.accounts, account))
        market = with_loan(Market(REPO, genesis=genesis))
        rest = money(20_000 * MILLION)
        market.ok(BORROWER, "TRANSFER", source=f"{BORROWER}/main", target=account.id, amount=rest)
        market.ok("pvara", "FREEZE", account=account.id, order="writ")
        market.time_us += TERM_US
        assert market.call(LENDER, "repo.close_out", name="r").code == "E_FROZEN"

    def test_a_repayment_waits_out_a_halt_although_the_lender_calls_first_after_it(self):
        market = with_loan(Market(REPO))
        market.halt()
        assert market.result(BORROWER, "repo.repay", name="r") == "waiting"
        market.time_us += TERM_US
        market.ok("sbp", "SERIES_RESUME", "mof", series=BOND)
        market.result(LENDER, "repo.close_out", name="r")
        assert (market.parts(BORROWER), market.parts(LENDER, "PKR")) == REPAID
        assert (debt_changes(market), market.alarms()) == (["opens"], {})

    def test_the_borrower_may_take_back_a_repayment_that_waits(self):
        market = with_loan(Market(REPO))
        market.halt()
        for method in ("repay", "repay", "withdraw"):
            market.result(BORROWER, f"repo.{method}", name="r")
        assert market.parts(BORROWER, "PKR") == (20_045, 0, 0)
        assert (market.contract("repo").loans(), market.alarms()) == (1, {})

    def test_the_lender_owes_the_bonds_after_a_small_freeze_until_it_returns_them(self):
        market = with_loan(Market(REPO))
        market.freeze(LENDER, 1)
        assert market.result(BORROWER, "repo.repay", name="r") == "waiting"
        market.time_us += TERM_US
        assert market.call(LENDER, "repo.close_out", name="r").code == "E_FROZEN"
        assert (debt_changes(market), market.alarms()) == (["opens", "opens"], {})
        market.ok("pvara", "UNFREEZE", account=f"{LENDER}/main", order="writ")
        market.result(LENDER, "repo.close_out", name="r")
        assert (market.parts(BORROWER), market.parts(LENDER, "PKR")) == REPAID
        assert (market.contract("repo").defaults(), market.alarms()) == (0, {})

    @pytest.mark.parametrize("end", [lambda market: market.seize(LENDER, 50), redeem])
    def test_bonds_that_are_gone_are_paid_for_at_the_amount_that_both_name(self, end):
        market = with_loan(before_maturity(REPO))
        end(market)
        market.time_us += TERM_US
        assert market.call(LENDER, "repo.close_out", name="r").code == "E_FREE_BAL"
        before = market.ledger.balance(f"{BORROWER}/main", "PKR")
        market.result(BORROWER, "repo.repay", name="r")
        market.result(BORROWER, "repo.ask_proceeds", name="r", proceeds=cash(50))
        codes = [
            market.call(LENDER, "repo.pay_proceeds", name="r", proceeds=cash(millions)).code
            for millions in (49, 50)
        ]
        assert codes == ["E_CONTRACT", "OK"]
        assert market.ledger.balance(f"{BORROWER}/main", "PKR") - before == 4 * MILLION
        assert (market.contract("repo").loans(), market.alarms()) == (0, {})


class TestTransferFee:
    @pytest.mark.parametrize(("amount", "fee"), [("100", "5"), ("12345.67", "12.34")])
    def test_the_payer_pays_the_share_rounded_down_or_the_minimum(self, amount, fee):
        market = Market(FEE)
        sent, charged = Money(Decimal(amount), "PKR"), Money(Decimal(fee), "PKR")
        receipt = market.call("ali", "fee.send", amount=sent, to="sara")
        received = {it.account: it.delta for it in receipt.postings if it.account != "ali/main"}
        assert received == {"sara/main": sent.amount * 100, "exchange-b/main": charged.amount * 100}
        assert market.ledger.balance("ali/main", "PKR", "reserved") == 0
        assert (market.contract("fee").income(), market.alarms()) == (charged, {})

    @pytest.mark.parametrize(
        ("amount", "code"),
        [(cash(1_000), "E_FREE_BAL"), (bonds(1), "E_CONTRACT"), (cash(0), "E_CONTRACT")],
    )
    def test_a_wrong_amount_costs_no_fee(self, amount, code):
        assert Market(FEE).call("ali", "fee.send", amount=amount, to="sara").code == code

    def test_the_collector_pays_no_fee_to_itself(self):
        market = Market(FEE)
        market.result("exchange-b", "fee.send", amount=cash(1), to="sara")
        assert (market.contract("fee").income(), market.alarms()) == (cash(0), {})

    def test_the_payee_gets_nothing_if_the_collector_is_blocked(self):
        market = Market(FEE)
        market.suspend("exchange-b")
        assert market.call("ali", "fee.send", amount=cash(1), to="sara").code == "E_LICENCE"
        assert market.parts("sara", "PKR") == (1_000, 0, 0)
