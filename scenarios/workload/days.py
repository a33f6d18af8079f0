"""``days``: the central bank opens each business day and fixes its exchange rate."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from itertools import islice
from typing import Annotated

import msgspec

from nodes.ledger.transactions import DayOpen, FxFixing
from scenarios.errors import ScenarioError
from scenarios.units import Duration, UnitError, ten_thousandths
from scenarios.workload.base import Context, Submission, Workload


class Days(Workload, frozen=True, kw_only=True, tag="days"):
    """Opens business days: day k (from 0) at ``start + k * calendar.day``.

    Dates begin at ``calendar.start`` and follow the genesis calendar. FX_FIX is sent ``fx_after``
    later, so that it doesn't overtake DAY_OPEN.
    """

    start: Duration = 500_000
    """When the first day opens."""
    count: Annotated[int, msgspec.Meta(ge=1, le=10_000)] | None = None
    """The number of days to open. Left out: all that begin before the end of the run."""
    pkr_per_usd: Decimal | None = None
    """The exchange rate that the central bank fixes every day. Left out: it fixes none."""
    fx_after: Duration = 500_000
    """The time from opening a day to fixing its exchange rate."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        sbp = context.sender("sbp")
        for at_us, date in islice(context.days(self.start), self.count):
            yield Submission.of(at_us, sbp, DayOpen(date=date))
            if self.pkr_per_usd is not None:
                fix = FxFixing(date=date, rate_e4=ten_thousandths(self.pkr_per_usd))
                yield Submission.of(at_us + self.fx_after, sbp, fix)

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from context.role_problems("sbp")
        if self.fx_after >= context.day_us:
            yield ScenarioError("fx_after", "wanted less than calendar.day")
        if self.start >= context.duration_us:
            yield ScenarioError("start", "later than the end of the run (duration)")
        if self.pkr_per_usd is not None:
            try:
                if not 0 < ten_thousandths(self.pkr_per_usd) <= 10**9:
                    raise UnitError("wanted a rate above zero")
            except UnitError as error:
                yield ScenarioError("pkr_per_usd", str(error))
