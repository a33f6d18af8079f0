"""Ties the coupons of a trade to the day for which it is priced.

The ledger gives the buyer of an undated trade the coupons of the day on which it accepts. A fault
can put that day on the other side of a record date, while the cash stays as it was planned. Such a
trade therefore states its day as ``settlement_date``, and the ledger passes the coupon on as a
market claim. Every other trade stays undated, so that it doesn't depend on the opening of its day.
"""

from __future__ import annotations

import datetime

from msgspec.structs import replace

from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.transactions import DvpPropose
from nodes.ledger.values.records import Series
from scenarios.verbs.surroundings import Surroundings


def with_price_day(
    surroundings: Surroundings,
    proposal: DvpPropose,
    at_us: int,
    *,
    is_ordered: bool = True,
    lead_us: int = 0,
) -> tuple[DvpPropose, datetime.date | None]:
    """The proposal of a trade that is priced for the time ``at_us``, and its business day.

    The day is None if the trade has no coupons, or if the plan doesn't know the ledger's date.
    ``lead_us`` is how long before ``at_us`` the buyer is to accept.
    """
    series = _coupon_series(surroundings, proposal)
    # A saved find must send the same bytes as its release did.
    omits_date = surroundings.as_release in ("0.13.0", "0.14.0")
    if series is None or not surroundings.knows_date(at_us) or omits_date:
        return proposal, None
    days, day = surroundings.days, surroundings.date_at(at_us)
    # An ordered trade waits until its day is open. Another may find the ledger on any earlier day.
    earliest = surroundings.date_at(at_us - lead_us) if is_ordered else days.first
    latest = days.date_of(days.number_at(proposal.deadline_us))
    if surroundings.genesis.policies.deadlines_while_paused == "stop":
        latest = datetime.date.max
    if spans_record_date(series, days.closed, earliest, latest):
        proposal = replace(proposal, settlement_date=day)
    return proposal, day


def spans_record_date(
    series: Series, closed: ClosedDays, earlier: datetime.date, later: datetime.date
) -> bool:
    """Whether a buyer on the ``earlier`` business day gets a coupon that a ``later`` one misses."""
    return any(earlier <= coupon.record_date < later for coupon in schedule(series, closed))


def _coupon_series(surroundings: Surroundings, proposal: DvpPropose) -> Series | None:
    """The series that a trade delivers, if it pays coupons."""
    for series in surroundings.series:
        if series.id == proposal.delivery.amount.asset:
            return series if schedule(series, surroundings.days.closed) else None
    return None
