"""The contract of a series may refuse its transfers."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chainsim.contracts import Money, Table, call
from nodes.ledger.compliance import limits
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.genesis import Policies
from tests.mutants.edits import table
from tests.unit.ledger import samples
from tests.unit.ledger.contracts.market import BOND, Keeper, Market, bonds, cash, market_genesis
from tests.unit.ledger.support import AUCTION_DAY, MILLION, PIB, SETTLEMENT_DAY, money

SELLER, BUYER = "exchange-a", "exchange-b"
"""The sides of the sample trade, which is for 10 million."""


class Gate(Keeper):
    """Refuses deliveries to the parties on its list, and says what it was asked."""

    listed = Table(bool)

    @call
    def shut(self, party: str) -> None:
        self.listed[party] = True

    @call
    def admit(self, party: str) -> None:
        del self.listed[party]

    @call
    def issue(self, to: str) -> None:
        self.mint(bonds(1), to=to)

    def on_transfer(self, giver, taker, amount):
        self.require(taker not in self.listed, f"{giver} {taker} {amount}")


def governed(*shut: str, hook=None) -> Market:
    """A market whose bond is governed by a ``Gate``, or by one with another ``on_transfer``."""
    kind = type("Gate", (Gate,), {"on_transfer": hook}) if hook else Gate
    policies = Policies(forced_transfer_exceeds=())  # A seizure then meets the limits on holders.
    genesis = replace(market_genesis(policies), series=(replace(PIB, contract="keeper"),))
    market = Market(ContractProgram(kind, "keeper", {}), genesis=genesis)
    for party in shut:
        market.result("sbp", "keeper.shut", party=party)
    return market


def transfer(market, to, millions=1, giver=SELLER):
    leg = {"source": f"{giver}/main", "target": f"{to}/main"}
    return market.do(giver, "TRANSFER", **leg, amount=money(millions * MILLION, BOND))


def propose(market, then):
    assert market.send(SELLER, samples.dvp_body()).code == "OK"
    return market.do(BUYER, then, id="d")


def test_a_refused_transfer_has_the_contracts_reason():
    market = governed("ann")
    receipt = transfer(market, "ann")
    assert (receipt.code, receipt.detail) == ("E_CONTRACT", f"{SELLER} ann 1,000,000.00 {BOND}")
    assert transfer(market, "ali").code == "OK"
    assert market.alarms() == {}


def test_a_trade_is_asked_about_at_its_acceptance_and_at_its_settlement():
    market = governed(BUYER)
    assert propose(market, "DVP_ACCEPT").code == "E_CONTRACT"
    market.result("sbp", "keeper.admit", party=BUYER)
    market.ok(BUYER, "DVP_ACCEPT", id="d")
    market.result("sbp", "keeper.shut", party=BUYER)
    assert market.do(BUYER, "DVP_SETTLE", id="d").code == "E_CONTRACT"
    assert market.alarms() == {}


def test_a_contracts_own_payment_and_trade_are_blocked():
    market = governed("ann")
    hold, funds = market.keep(SELLER, bonds(10)), market.keep("ann", cash(9))
    assert market.pay(hold, bonds(1), "ann") == ("E_CONTRACT", "ann")
    assert market.trade(hold, bonds(10), funds, cash(9)) == ("E_CONTRACT", "ann")
    assert market.alarms() == {}


def test_a_contracts_own_mint_has_no_giver():
    market = governed("ann")
    receipt = market.call("mof", "keeper.issue", cosigners=["sbp"], to="ann")
    assert (receipt.code, receipt.detail) == ("E_CONTRACT", f"None ann 1,000,000.00 {BOND}")
    assert market.call("mof", "keeper.issue", cosigners=["sbp"], to="ali").code == "OK"
    assert market.alarms() == {}


def test_a_seizure_does_not_ask_and_the_audit_catches_a_ledger_that_does():
    market = governed("sbp")
    assert market.seize(SELLER, 10).code == "OK"
    edit = (limits, "check_holder_limits", "series.contract and not is_forced", "series.contract")
    with table(1, [("bug", "", (edit,))])[1].apply():
        assert market.seize(SELLER, 10).code == "E_CONTRACT"
    assert set(market.alarms()) == {"no-wrongful-refusal"}


def settle_sale(market, type_name, **name):
    market.open_day(SETTLEMENT_DAY)
    market.ok("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=1_570_000)
    (lapse,) = limits.limit_lapses(market.ok("sbp", type_name, **name).data).values()
    return lapse


def test_a_refused_order_lapses_and_the_rest_of_the_offer_settles():
    market = governed("ali")
    terms = {"amount": money(2 * MILLION, BOND), "settlement_date": SETTLEMENT_DAY}
    market.ok("mof", "OFFER_OPEN", "sbp", id="o", price_e4=990_000, **terms)
    for buyer in ("ali", "ann"):
        accounts = {"cash_account": f"{buyer}/main", "securities_account": f"{buyer}/main"}
        market.ok(buyer, "SUBSCRIBE", offer="o", amount=money(MILLION, BOND), **accounts)
    market.ok("sbp", "OFFER_CLOSE", offer="o")
    lapse = settle_sale(market, "OFFER_SETTLE", offer="o")
    assert lapse == ("E_CONTRACT", "ali/main", f"None ali 1,000,000.00 {BOND}")
    assert (market.parts("ali"), market.parts("ann")) == ((0, 0, 0), (1, 0, 0))
    assert market.parts("ali", "PKR") == (1_000, 0, 0)
    assert market.alarms() == {}


def test_a_refused_bid_lapses_and_the_rest_of_the_auction_settles():
    market = governed("dealer-1")
    market.ok("sbp", "AUCTION_OPEN", id="a", series=BOND, target=1_000 * MILLION)
    dealers = ("dealer-1", "dealer-2")
    for dealer in dealers:
        market.send(dealer, samples.bid_body(dealer, 1, 100 * MILLION, 950_000))
    market.ok("sbp", "AUCTION_CLOSE", auction="a", cutoff_e4=950_000, amount=200 * MILLION)
    shares = [{"dealer": id_, "reference": 1, "amount": 100 * MILLION} for id_ in dealers]
    market.ok("sbp", "AUCTION_ALLOT", auction="a", allotments=shares)
    assert settle_sale(market, "AUCTION_SETTLE", auction="a")[:2] == ("E_CONTRACT", "dealer-1/main")
    assert market.parts("dealer-1") == market.parts("dealer-2") == (100, 0, 0)
    assert market.alarms() == {}


def admit(market):
    market.result("sbp", "keeper.admit", party="ann")


WAKE_UPS = {
    "a row": (lambda self: "ann" not in self.listed, admit),
    "the length of a table": (lambda self: len(self.listed) == 0, admit),
    "a loop over a table": (lambda self: not list(iter(self.listed)), admit),
    "a new first row": (
        lambda self: self.ended.first(),
        lambda market: (market.keep("ali", cash(1_000)), market.seize("ali", 1, "PKR")),
    ),
    "a new holder": (
        lambda self: "sara" in self.holders(BOND),
        lambda market: transfer(market, "sara", giver="dealer-1"),
    ),
    "a balance": (
        lambda self: self.balance("vault", BOND),
        lambda market: transfer(market, "vault", giver="dealer-1"),
    ),
    "a fixing": (
        lambda self: self.fixing(BOND),
        lambda market: market.ok("sbp", "PRICE_FIX", series=BOND, date=AUCTION_DAY, price_e4=1),
    ),
    "the day": (
        lambda self: self.today == SETTLEMENT_DAY,
        lambda market: market.open_day(SETTLEMENT_DAY),
    ),
    "the time": (
        lambda self: self.now > timedelta(milliseconds=100),
        lambda market: market.block(
            market.request("vault", samples.noop(market)[1]), after_us=100_000
        ),
    ),
}


@pytest.mark.parametrize(("allows", "change"), WAKE_UPS.values(), ids=WAKE_UPS)
def test_a_queued_trade_settles_in_the_block_that_changes_what_the_contract_read(allows, change):
    def hook(self, _giver, taker, _amount):
        self.require(taker != BUYER or allows(self), "not yet")

    market = governed("ann", hook=hook)
    assert propose(market, "DVP_MATCH").code == "OK"
    for _ in range(2):  # After these blocks, the match's own writes can't wake the trade.
        market.do("vault", "NOOP")
    assert market.parts(BUYER) == (0, 0, 0)
    change(market)
    assert market.parts(BUYER) == (10, 0, 0)
    assert market.alarms() == {}


@pytest.mark.parametrize(
    ("deed", "error"),
    [
        (lambda self: self.listed.__setitem__("ali", True), "may only read"),
        (lambda self: self.owe("ali", "ann", cash(1), due=self.now), "may only read"),
        (lambda self: self.reserve(cash(1)), "only in a method with @call"),
        (lambda self: self.supply("pib"), "pib is no currency or series"),
        (lambda self: self.supply(BOND) < Money(0, BOND), "refuse with self.require instead"),
    ],
)
def test_anything_but_reading_and_refusing_is_the_authors_bug(deed, error):
    market = governed(hook=lambda self, *_: deed(self))
    with pytest.raises(Exception, match=error):
        transfer(market, "ann")
