"""``days``: the central bank opens each business day and fixes its exchange rate."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from itertools import islice
from typing import Annotated

import msgspec

from nodes.ledger.currencies import USD
from nodes.ledger.transactions import DayOpen, FxFixing
from scenarios.errors import ScenarioError, unknown
from scenarios.genesis_spec import foreign, rates_per_usd
from scenarios.units import Duration, Time, UnitError, ten_thousandths
from scenarios.workload.base import Context, Submission, Workload


class Days(Workload, frozen=True, kw_only=True, tag="days"):
    """Opens business days: the first at ``start``, and each later one at its midnight.

    Dates begin at ``calendar.start`` and follow the genesis calendar. FX_FIX is sent ``fx_after``
    later.
    """

    start: Time = 500_000
    """When the first day opens."""
    count: Annotated[int, msgspec.Meta(ge=1, le=10_000)] | None = None
    """The number of days to open. Left out: all that begin before the end of the run."""
    pkr_per_usd: Decimal | None = None
    """The exchange rate that the central bank fixes every day. Left out: it fixes none."""
    fx_after: Duration = 500_000
    """The time from opening a day to fixing its exchange rate."""
    per_usd: dict[str, Decimal] | None = None
    """The daily rates of any currencies, in units for a US dollar, like ``{ EUR = 0.92 }``."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        sbp = context.sender("sbp")
        for at_us, date in islice(context.days(self.start), self.count):
            yield Submission.of(at_us, sbp, DayOpen(date=date))
            for code, rate in rates_per_usd(self.pkr_per_usd, self.per_usd):
                currency = foreign(code, context.genesis.currency)
                fix = FxFixing(date=date, rate_e4=ten_thousandths(rate), currency=currency)
                yield Submission.of(at_us + self.fx_after, sbp, fix)

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from context.role_problems("sbp")
        if self.fx_after >= context.day_us:
            yield ScenarioError("fx_after", "expected a time shorter than calendar.day")
        if self.start >= context.duration_us:
            yield ScenarioError("start", "this time is after the end of the run; raise duration")
        rates = {} if self.pkr_per_usd is None else {"pkr_per_usd": self.pkr_per_usd}
        for code, rate in (self.per_usd or {}).items():
            yield from unknown("per_usd", "currency", code, context.genesis.currencies)
            if code == USD:
                yield ScenarioError("per_usd", f"{USD} needs no rate against itself")
            rates[f"per_usd.{code}"] = rate
        for field, rate in rates.items():
            try:
                if not 0 < ten_thousandths(rate) <= 10**9:
                    raise UnitError("expected a rate above zero")
            except UnitError as error:
                yield ScenarioError(field, str(error))
