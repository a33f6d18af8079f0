"""HOLIDAYS_ADD: adds bank holidays to the calendar of a running chain.

The payment days and record dates of coupons move with the new calendar. Trades and auctions that
are already agreed keep their dates, amounts and claims to coupons (``entitlement.is_cum_coupon``).
One that is due on a new holiday settles on the next business day.
"""

from datetime import date
from typing import Annotated

import msgspec

from nodes.ledger.context import TxContext
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.instruments.registry import LATEST_YEAR
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import DAY, HOLIDAYS, SERIES, UPCOMING
from nodes.ledger.values.bodies import Body
from nodes.ledger.values.codes import E_DATE, E_DUP, E_LATE, Refused
from nodes.ledger.values.market_records import Upcoming
from nodes.ledger.values.records import Holidays

__all__ = ["HolidaysAdd"]


class HolidaysAdd(Body, frozen=True, kw_only=True, tag="HOLIDAYS_ADD"):
    """Adds future bank holidays to the calendar, so that days of those years can be opened."""

    # These constants describe the type to planners and reports; ``Body`` explains each of them.
    DEAL = None
    LINE = "add {dates:holiday} to the calendar"
    SINCE = RuleSet.added_holidays.since
    TRAITS = ("operator", "ruling")
    NOUN = "holiday announcement"
    RESTRAINT = None

    dates: Annotated[tuple[date, ...], msgspec.Meta(min_length=1, max_length=1000)]


def add(ctx: TxContext, body: HolidaysAdd) -> None:
    """HOLIDAYS_ADD: add the dates that the calendar lacks; E_DUP if it has them all."""
    before = ctx.closed
    new = sorted(set(body.dates) - before.holidays)
    if not new:
        raise Refused(E_DUP, "the calendar lists these holidays")
    day = ctx.get(DAY)
    today = ctx.genesis.first_business_day if day is None else day.date
    if new[0] <= today:
        raise Refused(E_LATE, f"{new[0]} is not after the business day {today}")
    if new[-1].year > LATEST_YEAR:
        raise Refused(E_DATE, f"the calendar ends with {LATEST_YEAR}")
    added = ctx.get(HOLIDAYS) or Holidays(())
    ctx.put(HOLIDAYS, Holidays(tuple(sorted((*added.dates, *new)))))
    # The index "paying" lists the series that still have a coupon to pay.
    for id_ in list(ctx.group("paying")):
        _update_record_date(ctx, id_, before, today)
    ctx.note("added", len(new))


def _update_record_date(ctx: TxContext, id_: str, before: ClosedDays, today: date) -> None:
    """Update a series' next record date after holidays were added. Refuses with E_LATE if a record
    date would move to or from a past day, because the ledger doesn't keep past holdings."""
    series, upcoming = ctx.existing((SERIES, id_)), ctx.existing((UPCOMING, id_))
    coupons = schedule(series, ctx.closed)
    for old, new in zip(schedule(series, before), coupons, strict=True):
        if old.record_date != new.record_date and min(old.record_date, new.record_date) < today:
            raise Refused(E_LATE, f"too late to move the record date {old.record_date} of {id_}")
    record_date = coupons[upcoming.number - 1].record_date
    if record_date != upcoming.record_date:
        ctx.put((UPCOMING, id_), Upcoming(upcoming.number, record_date))
