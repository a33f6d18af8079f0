"""Computes the ids, dates and terms of the auctions in a *programme*: an auction that repeats.

Each later auction issues a new *series* (a bond or bill): a copy of the first, with later dates.

Settlement days are a fixed number of weeks apart. If one falls on a holiday, it moves to the next
business day, and the auction is held the usual number of business days before that. Redemptions
move in the same way. So if an old bill matures on the day on which a new one is issued, a holiday
doesn't separate the two.
"""

from datetime import date, datetime, timedelta
from typing import Final

import msgspec
from msgspec.structs import replace

from nodes.ledger.conventions.calendar import add_months, business_days_before, next_business_day
from nodes.ledger.instruments.periods import shift_months
from nodes.ledger.instruments.schedule import payment_day
from scenarios.calendar.business_days import Timetable
from scenarios.market.genesis_series import RULE_AMOUNTS
from scenarios.tables.genesis_spec import SeriesSpec
from scenarios.values.money import Amount, parse_amount, show_amount
from scenarios.workload.auction import Auction, Repeat

TIMES: Final = ("opens", "first_bid", "closes", "allots", "settles")
"""The fields of an auction that move with its date."""


def numbered_id(name: str, number: int) -> str:
    """The id of a programme's auction or series with this number, from 1."""
    return name if number == 1 else f"{name}-{number:02d}"


def copy_of(first: SeriesSpec, id_: str) -> SeriesSpec:
    """A series with the terms and dates of ``first``, but without its name and ISIN."""

    def in_own_units[S: msgspec.Struct](table: S, *fields: str) -> S:
        """Rewrite amounts such as "100 FIRST-ID" in the given fields to name the copy."""
        for field in fields:
            if (text := getattr(table, field)) and (old := parse_amount(text)).asset == first.id:
                table = replace(table, **{field: show_amount(Amount(old.minor, id_))})
        return table

    rules = first.rules and in_own_units(first.rules, *RULE_AMOUNTS)
    return replace(in_own_units(first, "denomination"), id=id_, name=None, isin=None, rules=rules)


def settlement_day(auction: Auction, timetable: Timetable) -> date:
    """The day T+n on which an auction is due to settle."""
    day = timetable.date_at(auction.opens)
    for _ in range(_settlement_lag_days(auction)):
        day = next_business_day(day, timetable.closed)
    return day


def _settlement_lag_days(auction: Auction) -> int:
    """The business days from an auction to its settlement."""
    return 1 if auction.settlement_days is None else auction.settlement_days


class AuctionSchedule(msgspec.Struct, frozen=True):
    """Derives the auctions of a programme, numbered from 1, from the first."""

    first: Auction
    repeat: Repeat
    timetable: Timetable

    def auction(self, number: int) -> Auction:
        """The auction with this number. Each of its ``TIMES`` has the same time of day as in the
        first auction, and lies the same number of business days after the opening."""
        first, timetable, closed = self.first, self.timetable, self.timetable.closed
        opens = business_days_before(self._settlement(number), _settlement_lag_days(first), closed)
        times_us = {}
        for name in TIMES:
            moment = timetable.moment_at(getattr(first, name))
            old, new = timetable.date_at(first.opens), opens
            while old < moment.date():
                old, new = next_business_day(old, closed), next_business_day(new, closed)
            times_us[name] = timetable.time_of(datetime.combine(new, moment.time()))
        id_, series = numbered_id(first.id, number), numbered_id(first.series, number)
        return replace(first, id=id_, series=series, repeat=None, copy_of=first.id, **times_us)

    def dated(self, series: SeriesSpec, number: int) -> SeriesSpec:
        """Give ``series``, a copy of the first, the dates that belong to the auction ``number``.

        A bill is priced by its actual number of days, so its dates are moved to business days.
        Other instruments keep unadjusted dates, from which their coupons are computed.
        """
        if series.issue_date is None or series.maturity_date is None:
            return series  # a metal, which the ledger doesn't auction
        start, end, closed = series.issue_date, series.maturity_date, self.timetable.closed
        issue, maturity = start + self._shift(number), end + self._shift(number)
        months = 12 * (end.year - start.year) + end.month - start.month
        if series.instrument == "bill":
            rule = (series.terms.business_day if series.terms else None) or "following"
            issue, maturity = payment_day(issue, closed), payment_day(maturity, closed, rule)
        # Keep a term of whole months, except for Market Treasury Bills ("mtb").
        elif series.instrument != "mtb" and add_months(start, months) == end:
            maturity = add_months(issue, months)
        if (terms := series.all_terms()) and (first := terms.first_coupon_date):
            lead = 12 * (first.year - end.year) + first.month - end.month
            # If the first coupon is a whole number of months before maturity, keep that distance.
            # Otherwise the last coupon period would become irregular.
            if shift_months(end, lead, bool(terms.month_end)) == first:
                first = shift_months(maturity, lead, bool(terms.month_end))
            else:
                first += self._shift(number)
            terms = replace(terms, first_coupon_date=first)
            series = replace(series, terms=terms, first_coupon_date=None)
        return replace(series, issue_date=issue, maturity_date=maturity)

    def _shift(self, number: int) -> timedelta:
        return timedelta(weeks=(number - 1) * self.repeat.every_weeks)

    def _settlement(self, number: int) -> date:
        first = settlement_day(self.first, self.timetable)
        return payment_day(first + self._shift(number), self.timetable.closed)
