"""The workload ``coupons``: the central bank declares and pays coupons, and repays maturing debt.

A payment to many holders can be split into *pages*, one transaction each. A *series* is one bond or
bill. A *governed* series names a contract, which may declare further payments during the run.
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
from scenarios.workload.verbs import surroundings_of

ROLES = (CENTRAL_BANK, MINISTRY)
"""The ledger roles needed: the paying agent (central bank) and the issuer (ministry)."""

_Step = tuple[int, Servicing | tx.PayDue]
"""A time, and the transaction to send then: COUPON_DECLARE, COUPON_PAY, PAY_DUE or REDEEM."""

MAX_DAYS: Final = 10_000
"""The limit on business days in a run (forty years), because planning visits each one."""


class Coupons(Workload, frozen=True, kw_only=True, tag="coupons"):
    """Pays coupons and redemptions when due. The first business day begins at ``start``.

    On each payment day, the central bank sends COUPON_DECLARE, then COUPON_PAY, and then REDEEM if
    the series matures. The issuer's account must hold the money. A refused payment fails the run,
    and blocks the later coupons and the redemption of that series. Only ``attempts`` retries it.

    A series with a ``contract`` implies this workload. On every business day, it gets a PAY_DUE
    before any REDEEM, in the same pages as a coupon. That pays what its contract has declared.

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
        steps = [*self._steps(context), *self._daily_steps(context)]
        for at_us, body in sorted(steps, key=lambda step: step[0]):
            if at_us < context.duration_us:
                yield Submission.of(at_us, sbp, body, task=_task(body))

    def _daily_steps(self, context: Context) -> Iterator[_Step]:
        """Yield the PAY_DUE of each governed series, for each day that the scenario opens."""
        governed = [series for series in context.genesis.series if series.contract]
        paid_here = [series for series in governed if _payer_of(series, context) == context.index]
        if not paid_here:
            return
        surroundings = surroundings_of(context)
        for series in paid_here:
            limits = self._page_sizes(context, series)
            # The pages follow those of a coupon, and are closer together if a REDEEM would be next.
            coupon_end_us = self.pay_after + (len(limits) - 1) * self.page_interval
            room_us = (self.redeem_after - coupon_end_us) // (len(limits) + 1)
            interval_us = max(1, min(self.page_interval, room_us))
            for day in range(surroundings.open_days):
                from_us = surroundings.days.span_us(day)[0] + coupon_end_us
                for page, limit in enumerate(limits, 1):
                    yield from_us + page * interval_us, tx.PayDue(series=series.id, limit=limit)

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
        # With a governed series, this workload may be implied, and must not compete with a script.
        pays_all = not _has_governed_series(context)
        return [
            defined
            for defined in known
            if (pays_all and defined.at_us < 0) or (pays_new and defined.series.id not in scripted)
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
        is_governed = _has_governed_series(context)  # Such a series may have a private issuer.
        yield from context.role_problems(*((CENTRAL_BANK,) if is_governed else ROLES))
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
        if not (is_governed or self._steps(context)):
            yield ScenarioError("", "no coupon or redemption falls due before the end of the run")


def _has_governed_series(context: Context) -> bool:
    return any(series.contract for series in context.genesis.series)


def _payer_of(series: Series, context: Context) -> int:
    """The index of the workload that sends a governed series' PAY_DUE: the first that covers the
    series, or else the first ``coupons``."""
    loads = {n: load for n, load in enumerate(context.workloads) if isinstance(load, Coupons)}
    covering = (n for n, load in loads.items() if not load.series or series.id in load.series)
    return next(covering, min(loads))


def _task(body: Servicing | tx.PayDue) -> str:
    """The label of all attempts at one payment. A PAY_DUE has none, since its success on one day
    says nothing about the payments of another."""
    if isinstance(body, tx.PayDue):
        return ""
    return f"{tx.TYPES[type(body)]} {body.series} {getattr(body, 'number', '')}"
