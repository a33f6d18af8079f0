"""The workload ``auction``: plans the transactions of a government's auction of debt, from its
opening to its settlement. The bids come from the scenario, or from a published log.

The central bank (role ``sbp``) takes the bids on the ledger from the highest price down, until the
target is reached. The price of the last bid taken is the cut-off. A bid that quotes a rate is
ranked by the negated rate, so that higher is always better. Names that end in ``_e4`` are in
ten-thousandths. The ``_problems`` methods validate the workload while the scenario is loaded;
there, ``is_fully_converted(x)`` tells whether ``x`` was parsed without errors.
"""

import csv
from collections.abc import Iterator
from decimal import Decimal
from functools import cache
from itertools import cycle, pairwise
from typing import Annotated, Final

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import PKR, amount
from nodes.ledger.instruments.bonds import MAX_COUPON_E4
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.issuance.allotment import RankedBid, non_competitive_ceiling
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.bodies import MIN_YIELD_E4
from nodes.ledger.values.records import CENTRAL_BANK, Series
from scenarios.errors import ScenarioError, unknown
from scenarios.support.data_files import data_names, data_text
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.tables.genesis_spec import AccountId, PartyId
from scenarios.values.derived_ids import MAX_ID_LENGTH, account_id
from scenarios.values.money import Decimals, parse_amount
from scenarios.values.quotes import rounded_e4, rounded_price_e4
from scenarios.values.units import (
    Duration,
    Money,
    Percent,
    Price,
    Time,
    UnitError,
    takes_file,
)
from scenarios.verbs.surroundings import PricingStep
from scenarios.workload.auction_book import Book, cutoff_and_amount_sold
from scenarios.workload.base import (
    Context,
    Ordering,
    Submission,
    Workload,
    missing_role_message,
    size_problems,
)
from scenarios.workload.days import Days

MAX_ID: Final = MAX_ID_LENGTH
"""The maximum length of an id on the ledger."""
MAX_REPEATS: Final = 520
"""The maximum number of auctions that ``repeat`` makes: ten years of weekly ones."""

_MILLION_PAISA = 100_000_000  # A million rupees, in minor units (paisa).
_HIGHEST_PRICE_E4 = 10_000_000
"""Ten times par; a higher price is probably an amount in the wrong column."""


class LoggedBid(RankedBid, frozen=True):
    """A row of a published bid log, whose number is also the dealer's reference."""

    dealer: str = ""
    """The bidding dealer; empty: assigned round-robin."""
    account: str = ""
    """The client's account of a non-competitive bid, which has no price."""


class BidSpec(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A bid at a price or rate, or a non-competitive bid for a client."""

    amount: Money
    """The face value that is bid for."""
    price: Price | None = None
    """The clean price per 100 of face value."""
    number: Annotated[int, msgspec.Meta(ge=0, lt=2**31)] | None = None
    """The bid's reference number. Left out: its position in the list."""
    dealer: PartyId | None = None
    """The bidding dealer. Left out: assigned round-robin."""
    rate: Percent | None = None
    """In place of a price: the yield or coupon rate in percent, if the series is auctioned by rate
    (``terms.bids``)."""
    account: AccountId | None = None
    """For a non-competitive bid, which has no price: the account of the dealer's customer."""


class Repeat(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The repetition of an auction, with the same target and bids and a new series each time."""

    count: Annotated[int, msgspec.Meta(ge=1, le=MAX_REPEATS)]
    """The number of auctions, including the first."""
    every_weeks: Annotated[int, msgspec.Meta(ge=1, le=52)] = 1
    """The weeks from one settlement day to the next."""


def bid_logs() -> tuple[str, ...]:
    """The shipped bid logs: ``scenarios/data/NAME-bids.csv``."""
    return data_names("", "-bids.csv")


@cache
def bid_log(name: str) -> tuple[LoggedBid, ...]:
    """The bids of a shipped log, in its order."""
    rows = csv.DictReader(data_text(f"{name}-bids.csv").splitlines())
    return tuple(
        LoggedBid(
            number=int(row["bid_no"]),
            reference=int(row["bid_no"]),
            amount=int(Decimal(row["bid_amount_pkr_m"]) * _MILLION_PAISA),
            price_e4=rounded_e4(row["bid_price_per_100"]),
        )
        for row in rows
    )


def log_of(bids: str | tuple[BidSpec, ...]) -> tuple[LoggedBid, ...]:
    """Return the bids of an inline list, or of the shipped log that ``bids`` names. If a bid quotes
    a rate, its ``price_e4`` is the negated rate."""
    if isinstance(bids, str):
        return bid_log(bids)
    log = []
    for index, bid in enumerate(bids, start=1):
        number = index if bid.number is None else bid.number
        quote = -bid.rate if bid.rate is not None else bid.price or 0
        amount, price_e4 = parse_amount(bid.amount).minor, rounded_e4(quote)
        log.append(LoggedBid(number, number, amount, price_e4, bid.dealer or "", bid.account or ""))
    return tuple(log)


class Auction(Workload, frozen=True, kw_only=True, tag="auction"):
    """A primary auction from opening to settlement.

    Bids are assigned to dealers round-robin; each dealer pays from ``DEALER/cash`` and receives
    securities in ``DEALER/bonds``.
    """

    NEEDS_DAYS = True

    id: Annotated[str, msgspec.Meta(max_length=MAX_ID)]
    """The auction's id on the ledger."""
    series: str
    """The security on offer."""
    target: Money
    """The face value on offer."""
    bids: Annotated[str | tuple[BidSpec, ...], takes_file("bids")]
    """The bids: a list, a file, or the name of a bid log that comes with chainsim."""
    dealers: tuple[PartyId, ...] = ()
    """The dealers that bid in turn. Left out: all dealers in genesis."""
    cash: str = "cash"
    """The account from which a dealer pays: ``"cash"`` means ``DEALER/cash``."""
    securities: str = "bonds"
    """The account that receives the securities: ``"bonds"`` means ``DEALER/bonds``."""
    cut_off: Percent | None = None
    """The lowest clean price per 100, or highest rate, that is accepted. Left out: the best bids
    are taken up to the target."""
    accept: Money | None = None
    """The maximum face value that is accepted. Left out: the total of the bids that meet the
    cut-off, but at most ``target``."""
    opens: Time
    """When the auction opens."""
    first_bid: Time
    """When the first bid is sent."""
    bid_interval: Duration = 200_000
    """The time from one bid to the next."""
    closes: Time
    """When the central bank closes the auction."""
    allots: Time
    """When the central bank allots the securities to the winning bids."""
    settles: Time
    """When the auction is settled; its settlement day must have opened by then."""
    settlement_days: Annotated[int, msgspec.Meta(ge=0, le=30)] | None = None
    """The business days from the auction to its settlement (2 means T+2). Left out: 1."""
    repeat: Repeat | None = None
    """Repeats the auction, as in ``{ count = 13 }``. The later auctions and their series are
    numbered copies, such as ``BILL-02``. Define the first series in ``genesis.series``; the copies
    have its terms. All auctions settle on the weekday of the first settlement, or on the next
    business day if that is a holiday. So begin in a week without a holiday."""
    copy_of: str | None = None
    """In a copy that ``repeat`` made: the id of the original auction. chainsim sets this field
    itself, for use in messages."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        sbp, book = context.sender(CENTRAL_BANK), self._planned_book(context)
        yield Submission.of(self.opens, sbp, book.opening)
        for index, (dealer, bid) in enumerate(self.placed_bids(context)):
            yield Submission.of(self.first_bid + index * self.bid_interval, dealer, bid)
        # The close and the allotment are planned as if all bids arrive. A fault may lose bids, so
        # the run calls `revised` to compute both again from the bids that are on the ledger.
        for at_us, decide in ((self.closes, self._closing), (self.allots, Book.allotment)):
            yield msgspec.structs.replace(Submission.of(at_us, sbp, decide(book)), revised=decide)
        yield Submission.of(self.settles, sbp, tx.AuctionSettle(auction=self.id))

    def pricing_steps(self, context: Context, series: Series) -> Iterator[PricingStep]:
        if self.series != series.id or not is_fully_converted(self):
            return
        if not any(self._field_problems(context)):
            sbp, book = context.sender(CENTRAL_BANK), self._planned_book(context)
            yield PricingStep(self.opens, sbp, book.opening)
            yield PricingStep(self.closes, sbp, self._closing(book))

    def decision(self) -> tuple[int, int]:
        """Return the auction's cut-off (a price or negated rate, in 10^-4) and accepted face value,
        if all bids arrive."""
        target, (ceiling, limit_e4) = parse_amount(self.target).minor, self._limits()
        limit_e4 = -limit_e4 if limit_e4 and self._by_rate() else limit_e4
        return cutoff_and_amount_sold(self._competitive_bids(), target, ceiling, limit_e4)

    def _limits(self) -> tuple[int | None, int | None]:
        """Return ``accept`` in minor units and ``cut_off`` in 10^-4; each is None if left out."""
        ceiling = parse_amount(self.accept).minor if self.accept else None
        return ceiling, None if self.cut_off is None else rounded_e4(self.cut_off)

    def _closing(self, book: Book) -> tx.AuctionClose:
        return book.closing(*self._limits())

    def _planned_book(self, context: Context) -> Book:
        """The auction's book after its close, if all bids arrive."""
        target, genesis = parse_amount(self.target).minor, context.genesis
        lag = msgspec.UNSET if self.settlement_days is None else self.settlement_days
        opening = tx.AuctionOpen(id=self.id, series=self.series, target=target, settlement_days=lag)
        book = Book(opening, context.definitions()[self.series].series, genesis, genesis.rules)
        book.bids = {(dealer, bid.reference): bid for dealer, bid in self.placed_bids(context)}
        book.close = self._closing(book)
        return book

    def _competitive_bids(self) -> list[LoggedBid]:
        return [bid for bid in log_of(self.bids) if not bid.account]

    def _by_rate(self) -> bool:
        return any(bid.rate is not None for _, bid in entries("bids", self.bids, BidSpec))

    def _has_negative_rates(self) -> bool:
        rates = (bid.rate for _, bid in entries("bids", self.bids, BidSpec))
        return any(isinstance(rate, int | Decimal) and rate < 0 for rate in rates)

    def rules_needed(self) -> int:
        if self._has_negative_rates():
            return RuleSet.negative_yields.since
        return super().rules_needed()

    def _dealers(self, context: Context) -> tuple[str, ...]:
        signers = (party for party in context.genesis.parties if not party.contract)
        dealers = tuple(party.id for party in signers if party.role == "dealer")
        return self.dealers or dealers

    def placed_bids(self, context: Context) -> Iterator[tuple[str, tx.Bid]]:
        """Each bid's dealer and transaction."""
        dealers, by_rate = self._dealers(context), self._by_rate()
        for index, bid in enumerate(log_of(self.bids)):
            dealer = bid.dealer or dealers[index % len(dealers)]
            body = tx.Bid(
                auction=self.id,
                reference=bid.reference,
                amount=bid.amount,
                cash_account=bid.account or account_id(dealer, self.cash),
                securities_account=bid.account or account_id(dealer, self.securities),
                price_e4=None if by_rate or bid.account else bid.price_e4,
                rate_e4=-bid.price_e4 if by_rate and not bid.account else None,
            )
            yield dealer, body

    def ordering(self, context: Context) -> Ordering:
        return "overlapping"

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        remedy = "about 1,700 bids can win: merge bids, or hold several auctions"
        errors = list(self._field_problems(context))
        yield from errors
        if not errors and is_fully_converted(self):
            yield from size_problems("bids", self._planned_book(context).allotment(), remedy)

    def _field_problems(self, context: Context) -> Iterator[ScenarioError]:
        series = context.series(self.series)
        currency = series.currency if series else context.genesis.currency
        bid_problems = [*self._bid_problems(currency), *self._format_problems(context)]
        yield from bid_problems
        yield from context.series_problems("series", self.series, self.opens)
        yield from context.version_problems(
            RuleSet.settlement_days, settlement_days=self.settlement_days
        )
        yield from context.role_problems(CENTRAL_BANK)
        yield from self._dealer_problems(context)
        amount_problems = list(self._amount_problems(currency))
        yield from amount_problems
        are_bids_valid = is_fully_converted(self.bids) and not bid_problems
        yield from self._time_problems(context, len(log_of(self.bids)) if are_bids_valid else 1)
        if are_bids_valid and not amount_problems:
            yield from self._decision_problems(currency, dict(context.genesis.decimals))
            yield from self._client_problems(context)

    def _client_problems(self, context: Context) -> Iterator[ScenarioError]:
        """Report non-competitive bids that the ledger would refuse or void."""
        genesis, log = context.genesis, log_of(self.bids)
        series = context.series(self.series)
        if series is None or not self._dealers(context) or not any(bid.account for bid in log):
            return
        ceiling = non_competitive_ceiling(genesis, series).of(parse_amount(self.target).minor)
        accounts, owners = {account.id: account for account in genesis.accounts}, set()
        for index, (logged, (dealer, _)) in enumerate(
            zip(log, self.placed_bids(context), strict=True)
        ):
            if not logged.account:
                continue
            account = accounts.get(logged.account)
            if account is None or account.custodian != dealer or account.owner in owners:
                message = f"expected the account of a client of {dealer} that has no other bid"
                yield ScenarioError(f"bids[{index}].account", message)
            elif logged.amount > ceiling:
                limit = amount(ceiling, series.currency, decimals=dict(genesis.decimals))
                message = (
                    f"a non-competitive bid is at most {limit}; see genesis.policies.ncb_floor"
                )
                yield ScenarioError(f"bids[{index}].amount", f"{message} and ncb_limit")
            owners.add(account.owner if account else "")

    def _decision_problems(self, currency: str, decimals: Decimals) -> Iterator[ScenarioError]:
        """Report an accepted amount that cannot fill the bids above the cut-off price."""
        cut_off_e4, accepted = self.decision()
        above = sum(bid.amount for bid in self._competitive_bids() if bid.price_e4 > cut_off_e4)
        if 0 < accepted < above:
            total = amount(above, currency, decimals=decimals)
            side, change = ("below", "lower") if self._by_rate() else ("above", "raise")
            message = f"bids {side} the cut-off total {total}, more than is accepted"
            message += f"; {change} cut_off"
            yield ScenarioError("accept" if self.accept else "cut_off", message)

    def _bid_problems(self, currency: str) -> Iterator[ScenarioError]:
        """Report an unknown or empty bid log, duplicate numbers, and invalid amounts or prices."""
        if isinstance(self.bids, str):
            yield from unknown("bids", "bid log", self.bids, bid_logs())
            if currency != PKR:
                yield ScenarioError(
                    "bids", f"the shipped bid logs are in {PKR}, but the series is in {currency}"
                )
            return
        if not self.bids:
            yield ScenarioError("bids", "expected at least one bid")
        seen: dict[int, int] = {}
        by_rate = self._by_rate()
        for index, bid in enumerate(self.bids):
            if not is_fully_converted(bid):
                continue  # reported already
            place = f"bids[{index}]"
            number = index + 1 if bid.number is None else bid.number
            if number in seen:
                yield ScenarioError(
                    f"{place}.number",
                    f"duplicate bid number {number}; bids[{seen[number]}] also has it",
                )
            seen.setdefault(number, index)
            amount = parse_amount(bid.amount)
            if amount.asset != currency or not amount.minor:
                yield ScenarioError(
                    f"{place}.amount", f"expected an amount above zero in {currency}"
                )
            yield from _quote_problems(bid, place, by_rate=by_rate)

    def _format_problems(self, context: Context) -> Iterator[ScenarioError]:
        """Report prices for a series that is always bid in yields, or the reverse, and negative
        rates that the series or the chain can't take."""
        series = context.series(self.series)
        if series is None or series.metal or not is_fully_converted(self.bids):
            return
        rules = auction_rules(series)
        if rules.by_yield and not self._by_rate():
            yield ScenarioError("bids", f"{series.id} is auctioned by yield: give each bid a rate")
        elif self._by_rate() and not rules.by_yield and (series.coupon_e4 or not rules.sets_coupon):
            yield ScenarioError(
                "bids", f'{series.id} is auctioned by price: for rates, set terms.bids = "yield"'
            )
        elif self._has_negative_rates() and not rules.by_yield:
            cause = f"the bids set the coupon of {series.id}, which can't be negative"
            remedy = 'for yields, give the series a coupon and set terms.bids = "yield"'
            yield ScenarioError("bids", f"{cause}; {remedy}")
        elif self._has_negative_rates() and not context.genesis.rules.negative_yields:
            needed = f"genesis.rules_version = {self.rules_needed()}"
            yield ScenarioError("bids", f"negative yields need {needed}")

    def _dealer_problems(self, context: Context) -> Iterator[ScenarioError]:
        known = {p.id: p.role for p in context.genesis.parties}
        for path, bid in entries("bids", self.bids, BidSpec):
            yield from unknown(f"{path}.dealer", "party", bid.dealer, known)
        if not self._dealers(context):
            yield ScenarioError("dealers", missing_role_message("dealer"))
        bidders = self._own_bidders(self._dealers(context))
        for index, dealer in enumerate(self._dealers(context)):
            path = f"dealers[{index}]" if self.dealers else "bids"
            if dealer not in known:
                yield from unknown(path, "party", dealer, known)
            elif known[dealer] != "dealer":
                role = context.role_word(dealer, known[dealer])
                yield ScenarioError(path, bidder_role_message(dealer, role))
            elif self.dealers or dealer in bidders:
                yield from context.account_problems(
                    path, dealer, cash=self.cash, securities=self.securities
                )

    def _own_bidders(self, dealers: tuple[str, ...]) -> set[str]:
        """Return the dealers that place a valid bid for themselves, rather than for a client."""
        bids: tuple[BidSpec | LoggedBid, ...] = self.bids if isinstance(self.bids, tuple) else ()
        if isinstance(self.bids, str) and self.bids in bid_logs():
            bids = bid_log(self.bids)
        turns = zip(bids, cycle(dealers))
        return {
            bid.dealer or in_turn
            for bid, in_turn in turns
            if is_fully_converted(bid) and not bid.account
        }

    def _amount_problems(self, currency: str) -> Iterator[ScenarioError]:
        for field, money in (("target", self.target), ("accept", self.accept)):
            if money is not None and parse_amount(money).asset != currency:
                yield ScenarioError(field, f"expected an amount in {currency}")
        if not parse_amount(self.target).minor:
            yield ScenarioError("target", "expected an amount above zero")
        if self.cut_off is not None:
            try:
                if rounded_e4(self.cut_off) < MIN_YIELD_E4 and self._has_negative_rates():
                    raise UnitError(f"expected a percentage of at least -99, got {self.cut_off}")
            except UnitError as error:
                yield ScenarioError("cut_off", str(error))

    def _time_problems(self, context: Context, bid_count: int) -> Iterator[ScenarioError]:
        last_bid = self.first_bid + (bid_count - 1) * self.bid_interval
        order = (
            ("opens", self.opens),
            ("first_bid", self.first_bid),
            ("closes", self.closes),
            ("allots", self.allots),
            ("settles", self.settles),
        )
        for (earlier, first), (later, second) in pairwise(order):
            if second <= first:
                yield ScenarioError(later, f"expected a time later than {earlier}")
        if self.first_bid < self.closes <= last_bid:
            seconds = f"{last_bid // 1_000_000}.{last_bid % 1_000_000 // 1000:03d} s"
            yield ScenarioError("closes", f"expected a time later than the last bid, {seconds}")
        if self.settles > context.duration_us:
            yield ScenarioError("settles", "this time is after the end of the run; raise duration")
        # With T+n settlement, ``settles`` must come after the opening of the n-th business day.
        days = next((load for load in context.workloads if isinstance(load, Days)), None)
        if self.settlement_days and days and is_fully_converted(days) and context.day_us:
            timetable = context.timetable(days.start)
            number = timetable.count_before(self.opens + 1) - 1 + self.settlement_days
            if self.settles <= (begins_us := timetable.span_us(number)[0]):
                day = f"day T+{self.settlement_days} opens"
                message = f"expected a time later than {context.show_time(begins_us)}, when {day}"
                yield ScenarioError("settles", message)


def _quote_problems(bid: BidSpec, place: str, *, by_rate: bool) -> Iterator[ScenarioError]:
    """Report a bid's price or rate if it is missing, out of range or of the wrong kind."""
    field, quote = ("rate", bid.rate) if by_rate else ("price", bid.price)
    try:
        if bid.account is not None:
            if bid.price is not None or bid.rate is not None:
                raise UnitError("a non-competitive bid can't have a price or a rate")
        elif quote is None:
            yield ScenarioError(f"{place}.{field}", "missing")
        elif not by_rate:
            if not 0 < rounded_price_e4(quote) <= _HIGHEST_PRICE_E4:
                raise UnitError("expected a price per 100 of face value")
        elif bid.price is not None:
            yield ScenarioError(f"{place}.price", "all bids must give prices, or all rates")
        elif not MIN_YIELD_E4 <= rounded_e4(quote) <= MAX_COUPON_E4:
            raise UnitError("expected a percentage from -99 to 100")
    except UnitError as error:
        yield ScenarioError(f"{place}.{field}", f"{error}, got {quote}")


def bidder_role_message(party: str, role: str) -> str:
    """The message for a party that bids, although its role does not allow that."""
    return (
        f'"{party}" has the role {role}, and only the role "bank" (or "dealer") may bid; let a '
        f'bank bid, and then sell to "{party}" in a workload of kind = "log"'
    )
