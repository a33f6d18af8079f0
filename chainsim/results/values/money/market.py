"""The ``settlement`` part of a run's summary: auctions, queues and the delays of a payment log.

A scenario can replay a central bank's real records. For an auction, the ledger's figures are then
compared with the *published* ones. For a log of payments, each row's settlement is compared with
the time in the log. A field that is rarely needed is ``UNSET`` otherwise, which omits it from JSON.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from chainsim.results.values.money.obligations import Obligations, ValueDate
from chainsim.support.text.names import names
from chainsim.support.text.quantities import grouped, long_duration, plural

MAX_DETAILED_AUCTIONS: Final = 3
"""With more auctions than this, outputs give an overview before any table of bids."""


class Figure(msgspec.Struct, frozen=True, kw_only=True):
    """An auction figure as the ledger computed it, and as the central bank published it, if so."""

    ours: str
    published: str | None = None

    @property
    def equal(self) -> bool | None:
        """Whether the computed and published figures agree in every digit; None if unpublished."""
        return None if self.published is None else self.ours == self.published


class AuctionRow(msgspec.Struct, frozen=True, kw_only=True):
    """One bid, with its allotment and computed figures."""

    bid: str
    bidder: str
    price: str
    amount: str
    allotted: str
    figures: dict[str, Figure]
    outcome: str = ""
    """bid, rejected, allotted, settled or lapsed."""
    reason: str = ""
    """The code for which the bid lapsed, such as E_FUNDS."""


class LateBid(msgspec.Struct, frozen=True, kw_only=True):
    """A bid that was planned before the close, but came too late to count."""

    bid: str
    bidder: str
    accepted: bool
    """Whether the ledger took it after the central bank had decided, and before the close."""


class Auction(msgspec.Struct, frozen=True, kw_only=True):
    """One auction's result; amounts in millions of the currency, as they are published."""

    series: str
    title: str
    state: str
    source: str
    """The source of the published figures; empty if there are none."""
    rows: tuple[AuctionRow, ...]
    totals: dict[str, str] = {}
    unsold: int = 0
    """Accepted face value that pro-rata rounding left unallotted, in minor units."""
    currency: str = ""
    extended_us: int | msgspec.UnsetType = msgspec.UNSET
    """How long the auction stayed open after its planned close, if it was extended."""
    late_bids: tuple[LateBid, ...] | msgspec.UnsetType = msgspec.UNSET
    close_delay_us: int | msgspec.UnsetType = msgspec.UNSET
    """The delay of the close, if ``closes_at`` had ended the bidding before it."""

    @property
    def standing(self) -> str:
        """The state for display. The ledger also marks an auction that sold nothing as settled."""
        is_unsold = all(row.outcome in ("rejected", "lapsed") for row in self.rows)
        return "unsold" if self.state == "SETTLED" and is_unsold else self.state.lower()

    @property
    def unit(self) -> str:
        """The unit of the amounts, for display. Early releases recorded no currency."""
        return f"millions of {self.currency}" if self.currency else "millions"

    @property
    def is_routine(self) -> bool:
        """Whether the auction settled as planned, and has no published figures to compare."""
        has_lapsed = any(row.outcome == "lapsed" for row in self.rows)
        is_notable = has_lapsed or self.unsold or self.compared or any(self.remarks())
        return self.standing == "settled" and not is_notable

    @property
    def extension(self) -> str:
        """A clause on the auction's extension; empty if it had none."""
        if not self.extended_us:
            return ""
        return f"the auction of {self.series} was extended by {long_duration(self.extended_us)}"

    def remarks(self) -> Iterator[str]:
        """Clauses on the auction's delay and its late bids; none if it went as planned."""
        subject = f"the auction of {self.series}"
        if self.extension:
            yield self.extension
        if self.close_delay_us:
            yield f"the close of {subject} was {long_duration(self.close_delay_us)} late"
        for accepted in (False, True):
            if bids := [bid for bid in self.late_bids or () if bid.accepted is accepted]:
                bidders = names(dict.fromkeys(bid.bidder for bid in bids))
                what = "reached the ledger too late to count in" if accepted else "missed"
                yield f"{plural(len(bids), 'bid')} of {bidders} {what} {subject}"

    @property
    def compared(self) -> int:
        """The number of figures that have a published counterpart."""
        return sum(f.equal is not None for row in self.rows for f in row.figures.values())

    @property
    def differing(self) -> int:
        """The number of figures that differ from the published ones."""
        return sum(f.equal is False for row in self.rows for f in row.figures.values())


class ExtendedOffer(msgspec.Struct, frozen=True):
    """An offer that stayed open after its planned close, and for how long."""

    id: str
    series: str
    extended_us: int

    def __str__(self) -> str:
        return f"the offer of {self.series} was extended by {long_duration(self.extended_us)}"


def auction_overview(auctions: Sequence[Auction]) -> list[list[str]]:
    """A row of headings and a row for each auction; empty if the auctions are few. Amounts are in
    millions, and all columns after the third are numbers."""
    if len(auctions) <= MAX_DETAILED_AUCTIONS:
        return []
    totals = dict.fromkeys(
        name for auction in auctions for name in auction.totals if name != "target"
    )
    rows = (
        [
            auction.series,
            auction.standing,
            auction.currency,
            *(grouped(auction.totals.get(name, "")) for name in totals),
        ]
        for auction in auctions
    )
    return [["series", "state", "millions of", *totals], *rows]


class QueueLine(msgspec.Struct, frozen=True, kw_only=True):
    """Outcome counts of the payment or trade queue, and the waits of the items that left it."""

    entered: int
    settled: int
    cancelled: int
    expired: int
    waiting: int
    queued_mean_us: int | None
    queued_p50_us: int | None
    queued_max_us: int | None
    refused: int | msgspec.UnsetType = msgspec.UNSET
    """The items that the ledger refused on arrival, and that never entered; set if it did."""


class Liquidity(msgspec.Struct, frozen=True, kw_only=True):
    """The value of the settled queued payments in one currency, and the cash that they needed."""

    settled: int
    used: int
    """The sum of each account's largest cumulative net debit. Both are in minor units."""
    offsets: int | None = None
    """The number of nettings whose payments could not have settled one by one; None up to release
    0.10.0."""


class Queues(msgspec.Struct, frozen=True, kw_only=True):
    """Statistics of the ledger's queues of payments and of matched trades."""

    payments: QueueLine
    """How many payments ``entered`` the queue, ``settled``, were ``cancelled``, ``expired``, or are
    ``waiting`` at the end. Any that were ``refused`` on arrival never entered. ``queued_mean_us``,
    ``queued_p50_us`` and ``queued_max_us`` give the time queued, in block time, of those that left
    the queue."""
    trades: QueueLine
    """The figures of ``payments``, for the queue of matched trades."""
    liquidity: dict[str, Liquidity]
    """For each currency, the value of the queued payments that ``settled``, and the cash that they
    ``used``: the sum of each account's largest cumulative net debit. Both are in minor units.
    ``offsets`` is the number of nettings whose payments could not have settled one by one."""


class LogDelay(msgspec.Struct, frozen=True, kw_only=True):
    """A delayed or unsettled row of a replayed payment log, with the ``log`` table's fields."""

    reference: str
    date: str
    time: str
    source: str
    target: str
    outcome: str
    clock_delay_us: int | None
    """The delay on the log's clock, where a day has 24 hours; None unless the row settled."""


class LogDelays(msgspec.Struct, frozen=True, kw_only=True):
    """Statistics of how much later a replayed log's rows settled than the log says."""

    rows: int
    settled: int
    delayed: int
    """The rows that settled over a minute after their time, on the log's clock."""
    longest: tuple[LogDelay, ...]
    unsettled: tuple[LogDelay, ...]
    """The first rows that were refused, failed or still wait."""
    days: int = 0
    """The number of dates on which the log has rows; 0 up to release 0.10.0."""
    waiting: int | msgspec.UnsetType = msgspec.UNSET
    """The number of rows that still wait, and so are not in ``delayed``. Unset if there is none,
    and up to release 0.20.0."""


class Settlement(msgspec.Struct, frozen=True, kw_only=True):
    """Settlement results: DvP instructions by state, auctions, measures and obligations."""

    dvp: dict[str, int] = {}
    """The number of trades in each state."""
    auctions: tuple[Auction, ...] = ()
    """Each bid's result, and any result that the bid log publishes for it. ``extended_us`` is how
    long an extended auction stayed open after its planned close. ``close_delay_us`` is how late the
    auction was closed, if its deadline ``closes_at`` had already ended the bidding. ``late_bids``
    has any bids that came too late to count: ``bid``, ``bidder``, and whether the ledger still
    ``accepted`` the bid. Fields such as ``realised_pkr_m`` are in millions of the auction's
    ``currency``, even if that is not PKR."""
    market: dict[str, int] = {}
    """The figures of a market infrastructure, after the CPMI-IOSCO principles. Those of speed are
    ``submit_to_final_p50``, ``submit_to_final_p99``, ``final_by_value_date_ppm`` and
    ``late_coupon_days``. Those of outages are ``availability_ppm``, ``longest_recovery`` and
    ``recovery_target``. The counts of errors must be 0: ``reverted_blocks``, ``half_settled_dvps``,
    ``stranded_reservations`` and ``unlicensed_acts``. The names of times end in ``_us``. If an
    outage never ends, there is also the key ``unrecovered``."""
    obligations: Obligations = Obligations()
    """The payments and deliveries that one party owed another, in minor units. Up to release 0.2.0,
    it is empty, and so is ``value_date``."""
    value_date: ValueDate = ValueDate()
    """The figures on how many settlements were complete by their due date."""
    queues: Queues | msgspec.UnsetType = msgspec.UNSET
    """The figures of the ledger's queues, if there were any."""
    log: LogDelays | msgspec.UnsetType = msgspec.UNSET
    """The delays of a replayed log, if there was one."""
    extended_offers: tuple[ExtendedOffer, ...] | msgspec.UnsetType = msgspec.UNSET
    """Any offers that stayed open after their planned close: ``id``, ``series`` and
    ``extended_us``."""
