"""Ties the coupons of a trade to the day for which it is priced.

The buyer of a bond gets a coupon only if the trade is made by the coupon's *record date*, and the
price reflects that. For a trade without a date, the ledger goes by the day on which the buyer
accepts. A fault can put that day on the other side of a record date, while the cash stays as it was
planned. A trade at that risk therefore states its day as ``settlement_date``, and the ledger passes
the coupon on to the party that paid for it (a *market claim*). Every other trade stays undated, so
that it doesn't depend on the opening of its day.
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
    # A failure that a search saved under these releases must replay with the same bytes.
    omits_date = surroundings.as_release in ("0.13.0", "0.14.0")
    if series is None or not surroundings.knows_date(at_us) or omits_date:
        return proposal, None
    days, day = surroundings.days, surroundings.date_at(at_us)
    # An ordered trade waits until its day is open. One with `wait = false` may find the ledger on
    # any earlier day.
    earliest = surroundings.date_at(at_us - lead_us) if is_ordered else days.first
    latest = days.date_of(days.number_at(proposal.deadline_us))
    # A pause of the ledger then extends the deadline, by any length of time.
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
