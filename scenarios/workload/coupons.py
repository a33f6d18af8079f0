"""The workload ``coupons``: the central bank declares and pays coupons, and repays maturing debt.

A payment to many holders can be split into *pages*, one transaction each. A *series* is one bond or
bill.
"""

from collections.abc import Iterator
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.due import Servicing, servicing
from nodes.ledger.values.records import CENTRAL_BANK, MINISTRY, Series
from scenarios.errors import ScenarioError
from scenarios.values.units import Duration, Time, show_duration
from scenarios.workload.base import Context, Definition, Submission, Workload

ROLES = (CENTRAL_BANK, MINISTRY)
"""The ledger roles needed: the paying agent (central bank) and the issuer (ministry)."""

_Step = tuple[int, Servicing]
"""A time, and the transaction to send then: COUPON_DECLARE, COUPON_PAY or REDEEM."""

MAX_DAYS: Final = 10_000
"""The limit on business days in a run (forty years), because planning visits each one."""


class Coupons(Workload, frozen=True, kw_only=True, tag="coupons"):
    """Pays coupons and redemptions when due. The first business day begins at ``start``.

    On each payment day, the central bank sends COUPON_DECLARE, then COUPON_PAY, and then REDEEM if
    the series matures. The issuer's account must hold the money. A refused payment fails the run,
    and blocks the later coupons and the redemption of that series. Only ``attempts`` retries it.

    With ``calendar.hours``, default times count from the opening, stated ones from midnight.
    Omitted times follow stated ones.
    """

    NEEDS_DAYS = True

    start: Time = 0
    """When the first business day begins. Use the same ``start`` as in the ``days`` workload."""
    series: tuple[str, ...] = ()
    """The series whose coupons and redemptions are paid. Left out: all series in the genesis. From
    rules version 3 on, this default includes a series that a script defines, unless a script also
    declares, pays or redeems it."""
    declare_after: Duration = 2_000_000
    """The time from the beginning of a payment day to COUPON_DECLARE."""
    pay_after: Duration = 4_000_000
    """The time from the beginning of a payment day to the first COUPON_PAY."""
    redeem_after: Duration = 8_000_000
    """The time from the beginning of a payment day to REDEEM, if the series matures."""
    page: Annotated[int, msgspec.Meta(ge=1, le=10**6)] | None = None
    """The number of accounts paid by one COUPON_PAY. Left out: all."""
    pages: Annotated[int, msgspec.Meta(ge=1, le=10**5)] | None = None
    """The number of COUPON_PAY transactions per coupon. Surplus transactions are refused (E_DUP);
    too few leave holders unpaid. Left out: the number is computed from ``page``, and the last
    transaction pays all remaining holders."""
    page_interval: Duration = 200_000
    """The time from one COUPON_PAY to the next."""
    attempts: Annotated[int, msgspec.Meta(ge=1, le=100)] = 1
    """The number of consecutive business days on which each payment is sent; with 1, a refused
    payment is not retried. Once a payment has succeeded, its repeats are refused as duplicates
    (E_DUP)."""
    redeem_pages: Annotated[int, msgspec.Meta(ge=1, le=10**5)] | None = None
    """The number of REDEEM transactions, each for ``page`` accounts. Left out: one transaction
    redeems all accounts. A number below that of the holders divided by ``page`` leaves some holders
    unpaid."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        sbp = context.sender(CENTRAL_BANK)
        for at_us, body in sorted(self._steps(context), key=lambda step: step[0]):
            if at_us < context.duration_us:
                task = f"{tx.TYPES[type(body)]} {body.series} {getattr(body, 'number', '')}"
                yield Submission.of(at_us, sbp, body, task=task)

    def _steps(self, context: Context) -> list[_Step]:
        """The steps that fall due in the run, each with its retries; ordered by day and series."""
        days, closed = list(context.days(self.start)), context.closed()
        numbers = {day: number for number, (_, day) in enumerate(days)}
        by_day: list[list[_Step]] = [[] for _ in days]
        for definition in self._served(context):
            limits = self._page_sizes(context, definition.series)
            for due, body in servicing(definition.series, closed):
                first = numbers.get(due)
                # A series that is defined during the run owes nothing on or before that day.
                if first is not None and definition.at_us < days[first][0]:
                    for number in range(len(days))[first : first + self.attempts]:
                        by_day[number] += self._schedule(body, limits, days[number][0])
        return [step for steps in by_day for step in steps]

    def _served(self, context: Context) -> list[Definition]:
        """The definitions of the series that this workload pays. Those from the genesis have a
        negative ``at_us``."""
        known = context.definitions().values()
        if self.series:
            return [defined for defined in known if defined.series.id in self.series]
        scripted = [id_ for workload in context.workloads for id_ in workload.serviced()]
        pays_new = context.genesis.rules.coupons_of_new_series
        return [
            defined
            for defined in known
            if defined.at_us < 0 or (pays_new and defined.series.id not in scripted)
        ]

    def _page_sizes(self, context: Context, series: Series) -> list[int | None]:
        """Return the page size of each COUPON_PAY of one coupon; None means all other holders."""
        if self.pages is not None or self.page is None:
            return [self.page] * (self.pages or 1)
        holders = {
            balance.account for balance in context.genesis.balances if balance.asset == series.id
        }
        holders.update(*(load.buyers(context, series.id) for load in context.workloads))
        # Trades, auctions and scripts can add holders, so the last page has no limit.
        return [*[self.page] * ((len(holders) - 1) // self.page), None]

    def _schedule(self, body: Servicing, limits: list[int | None], day_us: int) -> Iterator[_Step]:
        """Yield a step, or its pages, with their times on the day that begins at ``day_us``."""
        if isinstance(body, tx.CouponDeclare):
            yield day_us + self.declare_after, body
            return
        first_us = day_us + self.pay_after
        if isinstance(body, tx.Redeem):
            first_us = day_us + self.redeem_after
            # Without ``redeem_pages``, this is [None]: one transaction for all accounts.
            limits = [self.redeem_pages and self.page] * (self.redeem_pages or 1)
        for page, limit in enumerate(limits):
            yield first_us + page * self.page_interval, replace(body, limit=limit)

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from context.role_problems(*ROLES)
        known = context.definitions()
        for index, name in enumerate(self.series):
            if name not in known:
                yield from context.series_problems(f"series[{index}]", name)
        if self.declare_after >= self.pay_after:
            yield ScenarioError("pay_after", "expected a time later than declare_after")
        needed = (len(self._page_sizes(context, served.series)) for served in self._served(context))
        pages = self.pages or max(needed, default=1)
        last_page = self.pay_after + (pages - 1) * self.page_interval
        if self.redeem_after <= last_page:
            message = "expected a time after the last page of payments"
            if self.pages is None and pages > 1:
                message += f": the holders need {pages:,} pages, until {show_duration(last_page)}"
                message += "; or raise `page`, or lower `page_interval`"
            yield ScenarioError("redeem_after", message)
        if self.redeem_after >= context.day_us:
            yield ScenarioError("redeem_after", "expected a time shorter than calendar.day")
            return
        if not context.has_duration:
            return
        if context.timetable(0).number_at(context.duration_us) > MAX_DAYS:
            message = f"the run would have more than {MAX_DAYS} business days"
            yield ScenarioError("", f"{message}: make calendar.day longer or duration shorter")
            return
        if not self._steps(context):
            yield ScenarioError("", "no coupon or redemption falls due before the end of the run")
