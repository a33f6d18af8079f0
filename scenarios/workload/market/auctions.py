"""Generates random auctions for the ``market`` workload, a fuzzer for the ledger.

An auction goes through open or sealed bids, cut-off, allotment and settlement. The workload's plan
is divided into *rounds*, and ``cycle`` is a cursor in them. Its ``add`` plans a transaction,
``put`` may add a faulty variant of it, and ``send`` also moves on to a later round. ``wrong`` plans
some of the given invalid transactions, and ``misses()`` decides at random to make a mistake.

``sbp`` is the central bank. Prices and rates with ``_e4`` are in ten-thousandths, so 985_000 is
98.5. A value that ``pick`` lists twice is twice as likely.
"""

from typing import Final

import msgspec
from msgspec.structs import asdict, replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.bonds import MAX_COUPON_E4
from nodes.ledger.instruments.registry import INSTRUMENTS, auction_rules
from nodes.ledger.issuance.allotment import (
    RankedBid,
    allot,
    clearing,
    fine_step,
    non_competitive_ceiling,
    pro_rata_step,
)
from nodes.ledger.issuance.sealed_bids import commitment_to
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.bodies import MIN_YIELD_E4
from nodes.ledger.values.records import MAX_RATE_E4, Series
from scenarios.support.rng import Stream
from scenarios.workload.market.cycle import ISSUER, Cycle, Feature
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.payments import trade, transfer
from scenarios.workload.market.servicing import service
from scenarios.workload.market.terms import TERMS, define_random_series

PRICES_E4: Final = (985_000, 990_000, 990_000, 997_531)
RATES_E4: Final = (95_000, 100_000, 100_000, 103_217)
"""The prices and rates that random bids use; they are few, so that bids tie."""
YIELD_CUTS_E4: Final = (0, 0, 100_000, 103_767)
"""An auction lowers all its yields by one of these amounts, to test zero and negative yields."""
WIDE_TARGET: Final = 800
"""A large auction size, in units. Non-competitive bids are limited to a fraction of the size, so a
sukuk's auction must be this large to admit any."""
SEALED_ROUNDS: Final = 4
"""The number of planning rounds from opening a sealed auction to its deadline for bids."""


def auctions(cycle: Cycle) -> None:
    """Plan an auction of a new or existing series, then perhaps trades and its next payment."""
    plan = cycle.plan
    reopened = [
        series
        for series in plan.genesis.series
        if INSTRUMENTS[series.instrument].AUCTION
        and series.issue_date <= cycle.today
        and series.maturity_date > plan.date_of(cycle.day + 2)
    ]
    if reopened and plan.one_in(3):
        series = plan.stream.pick(reopened)
    else:
        series = define_random_series(
            cycle,
            plan.stream.pick(
                ["bond", "bond", *(name for name in TERMS if INSTRUMENTS[name].AUCTION)]
            ),
        )
    # A rival auction may first use up the series' backing asset and limits, or set its coupon.
    if plan.one_in(4):
        rival = _Auction(cycle.branch(), series)
        rival.take_bids()
        rival.allot()
        rival.settle()
    auction = _Auction(cycle, series)
    auction.take_bids()
    auction.allot()
    if plan.one_in(4):  # settled late, perhaps after a record date
        service(cycle.branch(), series, [])
        cycle.wait_for_day(cycle.day + 2)
    auction.settle()
    if auction.lots and plan.one_in(2):
        plan.pick(trade, transfer)(cycle.branch(), auction.lots.pop())
    service(cycle, series, auction.lots)


class _Auction:
    """The bids of one auction, and the steps that follow from them."""

    def __init__(self, cycle: Cycle, series: Series) -> None:
        plan = cycle.plan
        self._cycle: Final = cycle
        self._series: Final = series
        self._sbp: Final = plan.participants.sbp
        self._id: Final = plan.name("auction")
        rules = auction_rules(series)
        self._by_rate: Final = rules.by_yield or (rules.sets_coupon and not series.coupon_e4)
        """Whether bids quote a yield or a coupon rate, rather than a price."""
        self._cut_e4 = 0
        if rules.by_yield and plan.genesis.rules.negative_yields:
            # Use a separate random stream, so that existing seeds keep the rest of their plans.
            self._cut_e4 = Stream(0, f"market/yields/{series.isin}/{self._id}").pick(YIELD_CUTS_E4)
        step = pro_rata_step(plan.genesis, series)
        self._unit: Final = (
            series.denomination if series.underlying else plan.pick(series.denomination, step)
        )
        # The target is a few units, so that bids compete, or else wide. Auctions by rate get the
        # wide target more often.
        self._target: Final = self._unit * plan.pick(
            3, 7, 10, *[WIDE_TARGET] * (3 if self._by_rate else 1)
        )
        self._bids: Final[list[tuple[str, Trader, tx.Bid]]] = []
        """(dealer, bidder, bid) of the valid bids."""
        self._hurried: Final = cycle.misses()
        """Whether the close, the allotment and a premature settlement are sent at one instant."""
        self._settlement_day = 0
        """The business day of settlement."""
        self.lots: Final[list[Lot]] = []
        """The allotments that the auction's winning bids get."""

    def take_bids(self) -> None:
        """Plan the auction's opening and its bids."""
        cycle, plan, series = self._cycle, self._cycle.plan, self._series
        cycle.keep_day(2)
        states_days = plan.allows(RuleSet.settlement_days) and plan.one_in(3)
        days = plan.pick(0, 1, 2, 3) if states_days else None
        self._settlement_day = cycle.day + (1 if days is None else days)
        window_end = cycle.round + SEALED_ROUNDS
        timed = series.sealed or plan.one_in(4)
        opening = tx.AuctionOpen(
            id=self._id,
            series=series.id,
            target=self._target,
            closes_at_us=plan.time_us(window_end) if timed else None,
            settlement_days=msgspec.UNSET if days is None else days,
        )
        self._draw_bids()
        cycle.put(self._sbp, opening)
        other = replace(opening, id=plan.name("auction"), closes_at_us=None)
        others = [replace(other, series=item.id) for item in plan.genesis.series]
        cycle.wrong(self._sbp, [other, *plan.stream.sample(others, 1)])
        # Sometimes open another auction in a random later round. That tests openings before the
        # series' issue date, and settlements at or after its maturity.
        if cycle.misses():
            late = Cycle(
                plan, plan.stream.between(cycle.round, len(plan.rounds) + cycle.round // 2)
            )
            late.add(self._sbp, replace(other, id=plan.name("auction"), closes_at_us=0))
        cycle.wait()
        if series.sealed:
            self._take_sealed_bids(window_end)
        else:
            for dealer, _, bid in self._bids:
                cycle.put(dealer, bid)
            self._plan_invalid_bids()
        cycle.wait()

    def _draw_bids(self) -> None:
        """Draw the dealers' competitive bids and their clients' non-competitive ones."""
        cycle, plan, participants = self._cycle, self._cycle.plan, self._cycle.plan.participants
        dealers, unfunded = participants.trading("dealer"), []
        for _ in range(plan.stream.between(2, 5)):
            dealer = plan.trader(among=dealers)
            quote = plan.stream.pick(RATES_E4 if self._by_rate else PRICES_E4) - self._cut_e4
            if cycle.misses() and plan.one_in(3):  # this account is unlikely to have the cash
                dealer = replace(dealer, cash=dealer.securities)
                unfunded.append(dealer)
            self._add_bid(dealer.id, dealer, self._unit * plan.stream.between(1, 6), quote)
        unit = self._series.denomination
        ceiling = self._ceiling() // unit * unit
        for client in participants.trading("investor"):
            if ceiling and client.custodian in [d.id for d in dealers] and plan.one_in(2):
                for _ in range(plan.pick(1, 1, 1, 2)):  # a second bid voids both
                    self._add_bid(client.custodian, client, plan.pick(unit, ceiling), None)
        # Give each bidder cash for 120 % of the face value.
        for _, bidder, bid in self._bids:
            if bidder not in unfunded:
                cycle.fund(bidder.cash, bid.amount * 12 // 10, self._series.currency)

    def _ceiling(self) -> int:
        """The largest amount of a non-competitive bid, that is, a bid without a price."""
        return non_competitive_ceiling(self._cycle.plan.genesis, self._series).of(self._target)

    def _add_bid(self, dealer: str, bidder: Trader, amount: int, quote_e4: int | None) -> None:
        """Add a bid with a unique reference, so that arrival order can't affect the allotment."""
        bid = tx.Bid(
            auction=self._id,
            reference=self._cycle.plan.stream.below(9) * 100 + len(self._bids),
            amount=amount,
            cash_account=bidder.cash,
            securities_account=bidder.securities,
            price_e4=None if self._by_rate else quote_e4,
            rate_e4=quote_e4 if self._by_rate else None,
        )
        self._bids.append((dealer, bidder, bid))

    def _plan_invalid_bids(self) -> None:
        """Plan invalid bids. References from 1,000 are not used by the valid ones."""
        dealer, bidder, bid = self._bids[0]
        other, extra = self._cycle.plan.trader(bidder), replace(bid, reference=1_000)
        quote = "rate_e4" if self._by_rate else "price_e4"
        wrong: list[tx.AnyBody] = [
            bid,
            replace(extra, price_e4=bid.rate_e4, rate_e4=bid.price_e4),
            replace(extra, **{quote: self._cycle.plan.pick(0, MAX_COUPON_E4 + 1, MAX_RATE_E4)}),
            replace(extra, amount=bid.amount + 1),
            replace(extra, price_e4=None, rate_e4=None),
            replace(extra, cash_account=other.cash, securities_account=other.securities),
            tx.BidCommit(auction=self._id, reference=1_000, commitment=bytes(32)),
        ]
        self._cycle.wrong(dealer, wrong)
        # Auctions by rate are rare, so always test a rate at or beyond a limit in them.
        if self._by_rate:
            lowest_e4 = MIN_YIELD_E4 if self._cut_e4 else 0
            rate_e4 = self._cycle.plan.pick(lowest_e4, MAX_COUPON_E4, MAX_COUPON_E4 + 1)
            self._cycle.add(dealer, replace(extra, reference=1_003, rate_e4=rate_e4))
        # If the last bid is a client's, also try one above the ceiling for such bids.
        dealer, bidder, bid = self._bids[-1]
        if bidder.id != dealer:
            unit = self._series.denomination
            above = replace(bid, reference=1_001, amount=(self._ceiling() // unit + 1) * unit)
            self._cycle.wrong(dealer, [above])

    def _take_sealed_bids(self, window_end: int) -> None:
        """Plan each bid's commitment (a hash), and its disclosure after round ``window_end``."""
        cycle = self._cycle
        reveals = [
            (dealer, tx.BidReveal(**asdict(bid), salt=cycle.plan.stream.bits(128).to_bytes(16)))
            for dealer, _, bid in self._bids
        ]
        for dealer, reveal in reveals:
            sealed = commitment_to(dealer, reveal)
            commit = tx.BidCommit(auction=self._id, reference=reveal.reference, commitment=sealed)
            cycle.put(dealer, commit)
            cycle.wrong(dealer, [commit, reveal])
        cycle.wait(window_end + 1 - cycle.round)
        late = tx.BidCommit(auction=self._id, reference=1_000, commitment=bytes(32))
        cycle.wrong(reveals[0][0], [late])
        if len(reveals) > 2 and cycle.misses():  # revealed only after the cut-off
            self._bids.pop()
            Cycle(cycle.plan, cycle.round + 2).add(*reveals.pop())
        for dealer, reveal in reveals:
            cycle.wrong(dealer, [replace(reveal, amount=2 * reveal.amount)])
            cycle.put(dealer, reveal)

    def allot(self) -> None:
        """Plan the close at the clearing price, and the allotment that follows from it."""
        # A lower rate is a better bid, so rates are negated to rank like prices.
        cycle, plan, sign = self._cycle, self._cycle.plan, -1 if self._by_rate else 1
        offers = [
            RankedBid(bid.reference, bid.reference, bid.amount, sign * quote)
            for _, _, bid in self._bids
            if (quote := bid.price_e4 or bid.rate_e4) is not None
        ]
        cutoff, amount = clearing(offers, self._target)
        closing = tx.AuctionClose(auction=self._id, cutoff_e4=sign * cutoff, amount=amount)
        # Invalid closes: the amount is too large or odd, or the cut-off is off by 5 or is absurd.
        wrong = [
            replace(closing, amount=self._target + self._series.denomination),
            replace(closing, amount=max(0, amount - 1)),
            replace(closing, cutoff_e4=sign * (cutoff + 50_000)),
            replace(closing, cutoff_e4=10**9 if self._by_rate else 0),
            replace(closing, cutoff_e4=sign * (cutoff - 50_000), amount=self._series.denomination),
        ]
        cycle.wrong_first(self._sbp, wrong)
        if plan.one_in(12):
            closing = replace(closing, amount=0)
        elif plan.one_in(4):  # the bids at the cut-off get little or nothing
            better = sum(offer.amount for offer in offers if offer.price_e4 > cutoff)
            amount = min(amount, better + plan.pick(0, self._series.denomination))
            closing = replace(closing, amount=amount)
        if self._hurried:
            cycle.add(self._sbp, closing)
        else:
            cycle.send(self._sbp, closing)
        dealer, _, bid = self._bids[0]
        cycle.wrong(dealer, [replace(bid, reference=1_002)])
        step = pro_rata_step(plan.genesis, self._series)
        unit = fine_step(self._series, plan.genesis.rules)
        self._send_allotment(allot(offers, cutoff, amount, step, unit) if closing.amount else {})

    def _send_allotment(self, shares: dict[int, int]) -> None:
        """Plan the allotment. ``shares`` maps the competitive bids' references to amounts."""
        clients = [bidder for dealer, bidder, _ in self._bids if bidder.id != dealer]
        rows = []
        for dealer, bidder, bid in self._bids:
            # A client's bid is filled completely, unless the client has bid twice.
            is_filled = shares and clients.count(bidder) == 1
            if share := bid.amount if is_filled else shares.get(bid.reference, 0):
                rows.append(tx.Allotment(dealer, bid.reference, share))
                self.lots.append(Lot(bidder, self._series, share))
        body = tx.AuctionAllot(auction=self._id, allotments=tuple(rows))
        if self._hurried:
            self._cycle.add(self._sbp, body)
            self._cycle.add(self._sbp, tx.AuctionSettle(auction=self._id))
            self._cycle.wait()
        elif rows:
            more = replace(rows[0], amount=rows[0].amount + self._series.denomination)
            wrong = ((more, *rows[1:]), tuple(rows[1:]), (*rows, rows[0]))
            self._cycle.wrong_first(self._sbp, [replace(body, allotments=w) for w in wrong])
        self._cycle.send(self._sbp, body)

    def settle(self) -> None:
        cycle, body = self._cycle, tx.AuctionSettle(auction=self._id)
        if cycle.day < self._settlement_day:
            cycle.wrong(self._sbp, [body])
        cycle.wait_for_day(self._settlement_day)
        cycle.send(self._sbp, body, affects=[lot.holder for lot in self.lots])


FEATURES: Final = {
    "auctions": Feature(
        auctions,
        kinds="ASSET_REGISTER SERIES_DEFINE AUCTION_OPEN BID BID_COMMIT BID_REVEAL AUCTION_CLOSE "
        "AUCTION_ALLOT AUCTION_SETTLE RATE_FIX TAX_RATE_SET",
        rounds=22,
        needs=(*ISSUER, "a dealer"),
        weight=4,
    )
}
