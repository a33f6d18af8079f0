"""Coupon entitlement when a trade, issue or order falls around the record date.

The bond pays 3.5 per 100. Each case is also verified by the trace-based entitlements check.
"""

from collections.abc import Callable
from datetime import date
from typing import Any

import pytest
from msgspec.structs import replace

from consensus.encoding import encode
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.store.kinds import DAY, decode_entry
from nodes.ledger.values.records import Account, FederalAsset, FxFix, Series
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.samples import bid_body
from tests.unit.ledger.support import COUPON_DAY, GENESIS, MILLION, PIB, RECORD_DAY, money

EVE = date(2021, 8, 18)
BOND = PIB.id
PERIOD = (COUPON_DAY - date(2021, 2, 20)).days
"""Days of the coupon period that ends on the payment day."""
GIS = Series(
    id="gis",
    instrument="sukuk",
    issue_date=date(2021, 2, 20),
    maturity_date=date(2024, 2, 20),
    denomination=10_000_000,
    issuer_account="mof/proceeds",
    coupon_e4=91_234,
    underlying="m-2",
)
"""Rental on one unit: 100,000 x 9.1234 % x 181/365 = 4,524.2066 rupees."""
WORLD = replace(
    GENESIS,
    first_business_day=EVE,
    series=(*GENESIS.series, GIS),
    assets=(FederalAsset(id="m-2", title="deed 9", value=500 * MILLION),),
    accounts=(*GENESIS.accounts, Account(id="mof/own", owner="mof")),
    balances=(
        *GENESIS.balances,
        OpeningBalance(account="mof/proceeds", asset="PKR", amount=5_000 * MILLION),
        OpeningBalance(account="exchange-a/main", asset="gis", amount=3 * GIS.denomination),
        OpeningBalance(account="mof/own", asset=BOND, amount=20 * MILLION),
        OpeningBalance(account="exchange-b/main", asset=BOND, amount=5 * MILLION),
    ),
    fx_fixes=(FxFix(date=date(2021, 8, 17), rate_e4=1_570_000),),
)
Balances = dict[tuple[str, str, str], int]


class Story(TracedDesk):
    """A ledger on the day before the record date; ``balances`` also runs the trace checks."""

    def __init__(self) -> None:
        super().__init__(WORLD)
        self.until(EVE)

    def until(self, day: date) -> None:
        """Open business days up to ``day``."""
        today = self.ledger.get(*DAY)
        while today is None or today.date < day:
            opened = EVE if today is None else next_business_day(today.date, WORLD.closed)
            self.open_day(opened)
            self.ok("sbp", "FX_FIX", date=opened, rate_e4=1_570_000)
            today = self.ledger.get(*DAY)

    def agree(self, series: str = BOND, face: int = 10 * MILLION, id_: str = "d") -> None:
        """exchange-a sells to exchange-b, and both legs are reserved."""
        self._agree("exchange-a", "exchange-b", money(face, series), id_)

    def agree_on_the_reverse(self) -> None:
        """exchange-b, whose page comes later, sells to exchange-a."""
        self._agree("exchange-b", "exchange-a", money(4 * MILLION, BOND), "d")

    def _agree(self, seller: str, buyer: str, face: dict[str, Any], id_: str, **more: Any) -> None:
        delivery = {"source": f"{seller}/main", "target": f"{buyer}/main", "amount": face}
        payment = {"source": f"{buyer}/main", "target": f"{seller}/main", "amount": money(MILLION)}
        terms = {"delivery": delivery, "payment": payment, "deadline_us": 10**12} | more
        self.ok(seller, "DVP_PROPOSE", id=id_, counterparty=buyer, **terms)
        self.ok(buyer, "DVP_ACCEPT", id=id_)

    def settle(self, id_: str = "d") -> None:
        self.ok("exchange-b", "DVP_SETTLE", id=id_)

    def auction(self) -> None:
        """dealer-2 gets 10 million at par, to settle on the record date."""
        self.ok("sbp", "AUCTION_OPEN", id="a", series=BOND, target=10 * MILLION)
        self.send("dealer-2", bid_body("dealer-2", 1, 10 * MILLION, 1_000_000))
        self.ok("sbp", "AUCTION_CLOSE", auction="a", cutoff_e4=1_000_000, amount=10 * MILLION)
        allotment = {"dealer": "dealer-2", "reference": 1, "amount": 10 * MILLION}
        self.ok("sbp", "AUCTION_ALLOT", auction="a", allotments=[allotment])

    def issue(self) -> None:
        self.ok("sbp", "AUCTION_SETTLE", auction="a")

    def declare(self, series: str = BOND, number: int = 2) -> None:
        self.ok("sbp", "COUPON_DECLARE", series=series, number=number)

    def pay(self, series: str = BOND, number: int = 2, limit: int | None = None) -> None:
        self.ok("sbp", "COUPON_PAY", series=series, number=number, limit=limit)

    def order(self, kind: str, amount: int, asset: str = BOND, **more: Any) -> None:
        fields = {"account": "exchange-a/main", "order": "o", "amount": money(amount, asset)}
        self.ok("pvara", kind, **(fields | more))

    def seize(self, amount: int, target: str = "dealer-2/main", **more: Any) -> str:
        fields = {"source": "exchange-a/main", "target": target, "amount": money(amount, BOND)}
        return self.do("pvara", "FORCED_TRANSFER", "sbp", order="o", **fields, **more).code

    def balances(self) -> Balances:
        result = self.verdict("entitlements")
        assert result.ok, result.detail
        assert self.verdict("delivery-versus-payment").ok
        assert not self.ledger.values("income")
        return {
            (account, asset, part): amount
            for account, asset, held in self.ledger.holdings()
            for part in ("free", "reserved", "frozen")
            if (amount := getattr(held, part))
        }

    def got(self, account: str, partition: str = "free") -> int:
        """An account's cash change since genesis, in thousands of rupees."""
        opening = 0 if partition == "frozen" else self.opening.get((account, "PKR", "free"), 0)
        change = self.balances().get((account, "PKR", partition), 0) - opening
        assert change % (MILLION // 1000) == 0
        return change // (MILLION // 1000)


def balances_after(*steps: tuple[date, Callable[[Story], None]]) -> Balances:
    """Run each step on its day and return the final balances."""
    story = Story()
    for day, step in steps:
        story.until(day)
        step(story)
    return story.balances()


PAYING: tuple[Callable[[Story], None], ...] = (
    Story.declare,
    lambda story: story.pay(limit=2),  # dealer-1 and exchange-a
    Story.pay,
)


@pytest.mark.slow
@pytest.mark.parametrize("place", range(4), ids=["undeclared", "unpaid", "half paid", "paid"])
@pytest.mark.parametrize(
    ("agree", "settle"),
    [
        (Story.agree, Story.settle),
        (Story.agree_on_the_reverse, Story.settle),
        (Story.auction, Story.issue),
    ],
)
def test_late_settlement_gives_the_same_balances_as_timely_settlement(
    agree: Callable[[Story], None], settle: Callable[[Story], None], place: int
) -> None:
    """A trade, and an issue, due by the record date; settled at each point of the payment day."""
    paying = [(COUPON_DAY, step) for step in PAYING]
    late = [*paying[:place], (COUPON_DAY, settle), *paying[place:]]
    assert balances_after((EVE, agree), *late) == balances_after(
        (EVE, agree), (RECORD_DAY, settle), *paying
    )


def test_buyer_of_a_late_issue_pays_accrued_interest_and_gets_the_coupon() -> None:
    """dealer-2 pays 10 million and 180 of 181 days of 350,000, and gets 350,000."""
    story = Story()
    story.auction()
    story.until(COUPON_DAY)
    story.issue()
    story.declare()
    story.pay()
    accrued = (2 * 35 * MILLION // 100 * (PERIOD - 1) + PERIOD) // (2 * PERIOD)
    cash = story.balances()["dealer-2/main", "PKR", "free"]
    assert cash == 20_000 * MILLION - 10 * MILLION - accrued + 35 * MILLION // 100


def test_issue_due_after_the_record_date_gets_no_coupon() -> None:
    """Auctioned on the record date, it settles on the payment day: nothing accrued, no coupon."""
    story = Story()
    story.until(RECORD_DAY)
    story.auction()
    story.until(COUPON_DAY)
    story.issue()
    story.declare()
    story.pay()
    assert story.got("dealer-2/main") == -10_000


@pytest.mark.parametrize("end", ["cancelled", "expired", "agreed later", "sent later"])
def test_seller_keeps_the_coupon_unless_a_due_trade_settles(end: str) -> None:
    story = Story()
    if end in ("cancelled", "expired"):
        story.agree()
    story.until(COUPON_DAY)
    if end == "cancelled":
        story.ok("exchange-a", "DVP_CANCEL", id="d")
    elif end == "expired":
        story.time_us = 10**12
        story.block(after_us=1)
        story.do("vault", "PAUSE")
    elif end == "agreed later":
        story.agree()
        story.settle()
    else:
        story.ok("exchange-a", "TRANSFER", source="exchange-a/main", target="exchange-b/main",
                 amount=money(10 * MILLION, BOND))  # fmt: skip
    story.declare()
    story.pay()
    price = 1_000 if end == "agreed later" else 0
    assert story.got("exchange-a/main") == 3_500 + price
    assert story.got("exchange-b/main") == 175 - price
    assert not story.ledger.values("market-claims")


@pytest.mark.parametrize(("due", "claim"), [(RECORD_DAY, 350), (COUPON_DAY, 0)])
def test_buyer_gets_the_coupon_only_if_the_trade_was_due_by_the_record_date(
    due: date, claim: int
) -> None:
    """Accepted before the record date in any case."""
    story = Story()
    face = money(10 * MILLION, BOND)
    story._agree("exchange-a", "exchange-b", face, "d", settlement_date=due)
    assert story.do("exchange-b", "DVP_SETTLE", id="d").code == "E_DATE"
    story.until(COUPON_DAY)
    story.settle()
    story.declare()
    story.pay()
    assert story.got("exchange-a/main") == 3_500 - claim + 1_000
    assert story.got("exchange-b/main") == 175 + claim - 1_000


def test_trade_cannot_settle_until_the_seller_has_the_cash_to_pass_on_the_coupon() -> None:
    """The price is one paisa and the seller has already spent the coupon."""
    story = Story()
    price = {"source": "exchange-b/main", "target": "exchange-a/main", "amount": money(1)}
    story._agree("exchange-a", "exchange-b", money(10 * MILLION, BOND), "d", payment=price)
    story.until(COUPON_DAY)
    story.declare()
    story.pay()
    away = {"source": "exchange-a/main", "target": "vault/main"}
    everything = story.ledger.balance("exchange-a/main", "PKR")
    story.ok("exchange-a", "TRANSFER", **away, amount=money(everything))
    before = story.ledger.state_root
    assert story.do("exchange-b", "DVP_SETTLE", id="d").code == "E_FUNDS"
    assert story.ledger.state_root == before
    story.ok("sbp", "CASH_MINT", account="exchange-a/main", amount=money(35 * MILLION // 100 - 1))
    story.settle()
    held = story.balances()
    assert ("exchange-a/main", "PKR", "free") not in held
    assert held["exchange-b/main", BOND, "free"] == 15 * MILLION


@pytest.mark.slow
def test_forced_transfer_with_coupons_moves_the_entitlement() -> None:
    """60 of 100 are seized with their coupon; of the other 40 the buyer of 10 claims its part.

    30 of 100 were frozen: they earn frozen cash as far as what is left goes.
    """
    story = Story()
    story.agree()
    story.order("FREEZE", 30 * MILLION)
    story.until(COUPON_DAY)
    assert story.seize(60 * MILLION, with_coupons=True) == "OK"
    story.ok("dealer-1", "TRANSFER", source="dealer-1/main", target="exchange-a/main",
             amount=money(100 * MILLION, BOND))  # fmt: skip
    assert story.seize(100 * MILLION, with_coupons=True) == "OK", "no more than is owed there"
    story.declare()
    story.pay(limit=2)
    story.settle()
    story.pay()
    assert story.got("dealer-2/main") == 9 * 350
    assert story.got("exchange-a/main") == 1_000
    assert story.got("exchange-a/main", "frozen") == 0
    assert story.got("exchange-b/main") == 350 + 175 - 1_000


def test_forced_transfer_of_coupons_to_an_already_paid_account_is_refused() -> None:
    story = Story()
    story.until(COUPON_DAY)
    story.declare()
    story.pay(limit=1)
    assert story.seize(MILLION, "dealer-1/main", with_coupons=True) == "E_STATE"
    assert story.seize(MILLION, "exchange-b/main", with_coupons=True) == "OK"
    story.pay()
    assert story.got("exchange-b/main") == 175 + 35


@pytest.mark.slow
def test_trade_pending_over_two_record_dates_gives_the_buyer_both_coupons() -> None:
    story = Story()
    story.agree()
    for number, day in ((2, COUPON_DAY), (3, date(2022, 2, 21))):
        story.until(day)
        story.declare(number=number)
        story.pay(number=number)
    story.settle()
    story.ok("exchange-b", "TRANSFER", source="exchange-b/main", target="dealer-2/main",
             amount=money(10 * MILLION, BOND))  # fmt: skip
    assert story.got("exchange-a/main") == 2 * 3_150 + 1_000
    assert story.got("exchange-b/main") == 2 * (350 + 175) - 1_000
    assert story.got("dealer-2/main") == 0


@pytest.mark.parametrize("late", [False, True])
def test_rentals_are_rounded_once_for_each_holder(late: bool) -> None:
    """Three units earn 1,357,262 paisa and one earns 452,421; the buyer gets the difference."""
    story = Story()
    story.agree("gis", GIS.denomination, "x")
    story.agree("gis", GIS.denomination, "y")
    story.until(COUPON_DAY)
    for step in [story.settle, None] if late else [None, story.settle]:
        if step:
            step("y")
            step("x")
        else:
            story.declare("gis", 1)
            story.pay("gis", 1)
    held = story.balances()
    price = 2 * MILLION
    assert held["exchange-a/main", "PKR", "free"] - price - 20_000 * MILLION == 452_421
    assert held["exchange-b/main", "PKR", "free"] + price - 20_000 * MILLION == 904_841


@pytest.mark.slow
def test_frozen_share_of_a_coupon_is_fixed_at_the_record_date() -> None:
    """40 of 100 are frozen at the record date; only releasing all 40 would change that share."""
    after: dict[str, Callable[[Story], None]] = {
        "nothing": lambda story: None,
        "seized": lambda story: story.seize(100 * MILLION) and None,
        "eased": lambda story: story.order("UNFREEZE", 39 * MILLION),
        "more": lambda story: story.order("FREEZE", 60 * MILLION),
        "another": lambda story: story.order("FREEZE", 60 * MILLION, order="late"),
    }
    for name, act in after.items():
        story = Story()
        story.order("FREEZE", 40 * MILLION)
        story.until(COUPON_DAY)
        act(story)
        story.declare()
        story.pay()
        assert story.got("exchange-a/main", "frozen") == 1_400, name
        assert story.got("exchange-a/main") == 2_100, name
        [order] = story.ledger.get("freeze", "exchange-a/main", "PKR").orders
        assert (order.by, order.order) == ("pvara", "o")


def test_rounding_remainder_of_a_frozen_coupon_goes_to_the_oldest_order() -> None:
    """Three orders of one unit each on a rental of 1,357,262 paisa."""
    story = Story()
    for name in ("x", "y", "z"):
        story.order("FREEZE", GIS.denomination, "gis", order=name)
    story.until(COUPON_DAY)
    story.declare("gis", 1)
    story.pay("gis", 1)
    assert story.balances()["exchange-a/main", "PKR", "frozen"] == 1_357_262
    orders = story.ledger.get("freeze", "exchange-a/main", "PKR").orders
    assert [order.amount for order in orders] == [452_422, 452_420, 452_420]


def test_issuers_own_holdings_earn_no_coupon() -> None:
    """20 million came back to the ministry: it pays 3.5 on the other 205, and nothing to itself."""
    story = Story()
    story.until(COUPON_DAY)
    story.declare()
    story.pay()
    assert story.got("mof/proceeds") == -205 * 35
    assert story.got("mof/own") == 0
    assert dict(story.receipts[-1].data)["holders"] == "3"


def test_entitlement_entries_round_trip_through_their_encoding() -> None:
    story = Story()
    story.agree()
    story.agree("gis", GIS.denomination, "x")
    story.order("FREEZE", 40 * MILLION)
    story.until(COUPON_DAY)
    story.settle("x")
    story.order("UNFREEZE", 40 * MILLION)
    values = story.ledger._state.values
    assert {"market-claims", "income", "recorded"} <= {key[0] for key in values}
    for key, value in values.items():
        assert decode_entry(encode(key), encode(value)) == (key, value)
