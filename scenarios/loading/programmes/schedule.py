"""Computes the ids, dates and terms of the later auctions of a *programme*, an auction that
repeats.

Each auction issues a new *series* (one bond or bill), which is a copy of the first with later
dates.

The settlement days are a fixed number of weeks apart. One that is closed moves to the next business
day, as a redemption does, and its auction is held the usual number of business days before it. So a
bill that matures on a day of issue still does so after a holiday has moved both.
"""

from __future__ import annotations

from datetime import date, datetime, timedelta
from typing import Final, TypeVar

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

S = TypeVar("S", bound=msgspec.Struct)


def numbered(name: str, number: int) -> str:
    """The id of a programme's auction or series with this number, from 1."""
    return name if number == 1 else f"{name}-{number:02d}"


def copy_of(first: SeriesSpec, id_: str) -> SeriesSpec:
    """A series with the terms and dates of ``first``, but without its name and ISIN."""

    def in_own_units(table: S, *fields: str) -> S:
        for field in fields:
            if (text := getattr(table, field)) and (old := parse_amount(text)).asset == first.id:
                table = replace(table, **{field: show_amount(Amount(old.minor, id_))})
        return table

    rules = first.rules and in_own_units(first.rules, *RULE_AMOUNTS)
    return replace(in_own_units(first, "denomination"), id=id_, name=None, isin=None, rules=rules)


def settlement_day(auction: Auction, timetable: Timetable) -> date:
    """The day T+n on which an auction is due to settle."""
    day = timetable.date_at(auction.opens)
    for _ in range(_lag(auction)):
        day = next_business_day(day, timetable.closed)
    return day


def _lag(auction: Auction) -> int:
    """The business days from an auction to its settlement."""
    return 1 if auction.settlement_days is None else auction.settlement_days


class AuctionSchedule(msgspec.Struct, frozen=True):
    """Derives the auctions of a programme, numbered from 1, from the first."""

    first: Auction
    repeat: Repeat
    timetable: Timetable

    def auction(self, number: int) -> Auction:
        """The auction with this number. Each step keeps its clock time, and its distance in
        business days from the opening."""
        first, timetable, closed = self.first, self.timetable, self.timetable.closed
        opens = business_days_before(self._settlement(number), _lag(first), closed)
        times_us = {}
        for name in TIMES:
            moment = timetable.moment_at(getattr(first, name))
            old, new = timetable.date_at(first.opens), opens
            while old < moment.date():
                old, new = next_business_day(old, closed), next_business_day(new, closed)
            times_us[name] = timetable.time_of(datetime.combine(new, moment.time()))
        id_, series = numbered(first.id, number), numbered(first.series, number)
        return replace(first, id=id_, series=series, repeat=None, copy_of=first.id, **times_us)

    def dated(self, series: SeriesSpec, number: int) -> SeriesSpec:
        """Move a copy of the first series to the dates of the auction with this number.

        A bill is priced by its actual days, so its dates move off closed days. Other instruments
        keep regular dates, on which their coupons and tenors depend; only their payments move.
        """
        if series.issue_date is None or series.maturity_date is None:
            return series  # a metal, which the ledger doesn't auction
        start, end, closed = series.issue_date, series.maturity_date, self.timetable.closed
        issue, maturity = start + self._shift(number), end + self._shift(number)
        months = 12 * (end.year - start.year) + end.month - start.month
        if series.instrument == "bill":
            rule = (series.terms.business_day if series.terms else None) or "following"
            issue, maturity = payment_day(issue, closed), payment_day(maturity, closed, rule)
        # A term of whole months stays so, except for "mtb" (Market Treasury Bills).
        elif series.instrument != "mtb" and add_months(start, months) == end:
            maturity = add_months(issue, months)
        if (terms := series.all_terms()) and (first := terms.first_coupon_date):
            lead = 12 * (first.year - end.year) + first.month - end.month
            # A first coupon that is whole months before maturity stays so, or else the last coupon
            # period would be irregular.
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
