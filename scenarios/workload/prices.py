"""The workload ``prices``: the central bank *fixes* (publishes) the values of a published series.

The workload only decides which value applies on which business day. Each change becomes the *verb*
(scenario action) ``fix``, so the planner of verbs builds its transaction, and all other workloads
see the new value. The loader has already replaced the workload's ``file`` by its ``values``.
"""

import datetime
from bisect import bisect_right
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from functools import cached_property
from itertools import pairwise
from typing import Final, Literal

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.closed_days import Weekend
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.instruments.pricing import UNIT_E4, decimal_of
from nodes.ledger.instruments.quotes import price_on, yield_on
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.exchange_rates import rate_decimal
from nodes.ledger.values.records import CENTRAL_BANK, Series
from scenarios.errors import ScenarioError, quoted, unknown
from scenarios.syntax.conversion import is_fully_converted
from scenarios.values.quotes import has_fine_rate, rounded_e4, rounded_rate
from scenarios.values.units import UnitError
from scenarios.verbs.names import Names
from scenarios.verbs.spec import Verb, VerbError
from scenarios.verbs.surroundings import Surroundings
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.replayed_dates import WeekStart, published_weekend, replayed_date
from scenarios.workload.verbs import planned_fixings, surroundings_of

_SHORTEST_MONTH: Final = 28


class Prices(
    Workload,
    frozen=True,
    kw_only=True,
    dict=True,
    tag="prices",
    rename={"as_": "as", "from_": "from"},
):
    """Replays a published series of prices, yields or exchange rates.

    The central bank sends a ``fix`` early on each business day on which the value changes, so a
    value for one of the run's holidays is skipped. A day without a value keeps the last one, and a
    month, quarter or year counts from its first day. The values must begin by the run's first day.
    Debt is fixed only until it matures.
    """

    NEEDS_DAYS = True

    series: str
    """The id of the series, or the code of the currency, whose value is fixed."""
    file: str | None = None
    """The CSV file or workbook with the dates and values. Its options, such as ``decimal`` or
    ``sheet``, go beside it."""
    column: str | int | None = None
    """The header of the values' column, or its number from 1. Left out: the only one with numbers,
    or that called Value, Close or Price."""
    as_: Literal["price", "yield", "per_usd", "inverse"] | None = None
    """The meaning of the values. A currency needs ``per_usd``, its units for a US dollar, or
    ``inverse``, dollars for its unit. If the file also has a column for USD, the values are divided
    by it, which gives the cross rate. Left out: as the file says, or else ``price``."""
    unit: str | None = None
    """For a commodity, the home currency or USD, and in a file also a weight: ``"USD per gram"``.
    A file of debt may have ``"bp"``, ``"fraction"`` or ``"per 1000"``, and one of rates
    ``"per 100"``. Left out: as the file says, or else the series' own."""
    from_: datetime.date | None = None
    """The file's date that is replayed on the run's first day. Later dates keep their distance in
    weeks and working days: the file's Monday to Friday (Sunday to Thursday if it has only those)
    fill the run's working week. Left out: the run's own dates."""
    relative: bool = False
    """With ``true``, only the changes apply, starting from the value that the scenario gives the
    series on the first day. Prices and rates change in proportion, and yields by points."""
    values: dict[str, Decimal] = msgspec.field(default_factory=dict)
    """In place of a file, the values by date, like ``{ 2027-01-04 = 99.5 }``."""
    conflicts: dict[str, Decimal] = msgspec.field(default_factory=dict)
    """The file's second values of dates, which can't be replayed. The loader fills it in."""
    origin: str | None = None
    """The file's name, for messages. The loader fills it in."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        return iter(planned_fixings(context, self).submissions)

    def standing_rates(self, context: Context) -> Iterator[Submission]:
        if self.series in context.genesis.currencies:
            yield from self.submissions(context)

    def rules_needed(self) -> int:
        return (RuleSet.exact_rates if self._has_fine_rates else RuleSet.market_prices).since

    def fixings(self, context: Context) -> Iterator[Verb]:
        if not is_fully_converted(self):
            return iter(())
        if not any(self._field_problems(context)):
            with suppress(VerbError):  # ``problems`` reports it.
                return iter(list(self._verbs(context)))
        return self._stand_in(context)

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        if problems := [*context.role_problems(CENTRAL_BANK), *self._field_problems(context)]:
            yield from problems
            return
        try:
            list(self._verbs(context))
        except VerbError as error:
            yield ScenarioError(error.field, str(error))
            return
        # One cause tends to affect many days, so only the first error is reported.
        for verb, refusal in planned_fixings(context, self).refusals[:1]:
            assert verb.at is not None
            day = self._source_date(context, surroundings_of(context).date_at(verb.at))
            yield ScenarioError("", f"{self._name} gives `{verb}` for {day}: {refusal}")

    def end_warning(self, context: Context) -> str:
        """A warning if the values end before the run does; otherwise empty."""
        surroundings, last = surroundings_of(context), self._dated[-1][0]
        needed = self._source_date(context, surroundings.date_at(context.duration_us - 1))
        series = context.series(self.series)
        if series and not series.metal:
            needed = min(needed, self._source_date(context, series.maturity_date))
        if needed - last <= self._last_period:
            return ""
        problem = f"{self._name} ends on {last}, but the run reaches {needed}"
        return f"{problem}, so {self.series} keeps its last value from then on"

    @property
    def _is_of_rates(self) -> bool:
        return self.as_ in ("per_usd", "inverse")

    @cached_property
    def _has_fine_rates(self) -> bool:
        """Whether a rate may have more than four decimals."""
        is_computed = self.relative or self.as_ == "inverse"
        return self._is_of_rates and (is_computed or has_fine_rate([self.values]))

    @property
    def _name(self) -> str:
        return self.origin or "the table of values"

    @cached_property
    def _dated(self) -> list[tuple[datetime.date, Decimal]]:
        """The values in order of date. Raises ``ValueError`` for a key that is no date."""
        days = map(datetime.date.fromisoformat, self.values)
        return sorted(zip(days, map(Decimal, self.values.values()), strict=True))

    def _source_date(self, context: Context, day: datetime.date) -> datetime.date:
        """The date in the values that is replayed on a day of the run."""
        if self.from_ is None:
            return day
        run = WeekStart(context.genesis.first_business_day, context.genesis.weekend)
        return replayed_date(day, run, WeekStart(self.from_, self._weekend))

    @cached_property
    def _weekend(self) -> Weekend:
        return published_weekend([day for day, _ in self._dated])

    def _stand_in(self, context: Context) -> Iterator[Verb]:
        """A ``fix`` in place of values that are refused, so that the steps that need a price or
        a rate get no errors of their own."""
        definition = context.definitions().get(self.series)
        if definition and definition.series.metal:
            yield Verb(at=definition.at_us + 1, fix=self.series, price=Decimal(1))
        elif self.series in context.genesis.currencies and self.series != USD:
            yield Verb(at=0, fix=self.series, per_usd=Decimal(1))

    def _field_problems(self, context: Context) -> Iterator[ScenarioError]:
        genesis, series = context.genesis, context.series(self.series)
        is_currency = self.series in genesis.currencies
        if series is None and not is_currency:
            known = [*context.definitions(), *genesis.currencies]
            yield from unknown("series", "series", self.series, known)
            return
        if self.series == USD:
            yield ScenarioError(
                "series", f"{USD} has no rate against itself; name the other currency"
            )
        if not self.values:
            yield ScenarioError("file", 'missing; name the data file, like file = "gold.csv"')
            return
        is_commodity = bool(series and series.metal)
        kinds = ("per_usd", "inverse") if is_currency else ("price", "yield")[: 2 - is_commodity]
        if (self.as_ or "price") not in kinds:
            yield ScenarioError(
                "as", f"expected {' or '.join(map(quoted, kinds))} for {self.series}"
            )
        if self.unit is not None and not (is_commodity and self.unit in (genesis.currency, USD)):
            yield ScenarioError(
                "unit",
                f"without a file, this is a commodity's currency: {genesis.currency} or {USD}",
            )
        if self.column is not None:
            yield ScenarioError("column", "this has no effect without a file")
        try:
            first, last = self._dated[0][0], self._dated[-1][0]
        except ValueError:
            yield ScenarioError("values", "expected dates as keys, like { 2027-01-04 = 99.5 }")
            return
        start = self.from_ or genesis.first_business_day
        if start < first or start - last > self._last_period:
            problem = f"{self._name} covers {first} to {last}, but not {start}"
            if self.from_:
                yield ScenarioError("from", f"{problem}; choose a date that it covers")
            else:
                remedy = f"add from = {first} to replay it from there, or change calendar.start"
                yield ScenarioError("", f"{problem}, the run's first day; {remedy}")

    @property
    def _last_period(self) -> datetime.timedelta:
        """The time for which the last value counts as current. That is its own day, unless the
        values are monthly or rarer."""
        dates = [day for day, _ in self._dated[-3:]]
        gaps = [later - earlier for earlier, later in pairwise(dates)]
        days = min(gaps).days if gaps else 0
        return datetime.timedelta(days - 1 if days >= _SHORTEST_MONTH else 0)

    def _verbs(self, context: Context) -> Iterator[Verb]:
        """Yield a ``fix`` for each day on which the value changes. Raises ``VerbError``."""
        surroundings, series = surroundings_of(context), context.series(self.series)
        first = self._value_on(self.from_ or context.genesis.first_business_day)
        own, currency = None, self.unit
        if self.relative:
            own, currency = self._own_value(surroundings, series)
        is_in_dollars = currency == USD != context.genesis.currency
        previous = None
        for at_us, day in self._days(context, surroundings):
            value = self._value_on(day)
            if own is not None:
                value = own + value - first if self.as_ == "yield" else own * value / first
            value = self._as_stored(value, day)
            if value == previous:
                continue
            previous = value
            if series is None:
                yield Verb(at=at_us, fix=self.series, per_usd=value)
            elif self.as_ == "yield":
                yield Verb(at=at_us, fix=self.series, yield_=value)
            else:
                # A price follows the rates of its day, since one in dollars is converted by them.
                price = f"{value} {USD}" if is_in_dollars else value
                yield Verb(at=at_us + 1, fix=self.series, price=price)

    def _days(
        self, context: Context, surroundings: Surroundings
    ) -> Iterator[tuple[int, datetime.date]]:
        """Yield the start and the replayed date of each day on which the value may be fixed."""
        definition, days = context.definitions().get(self.series), surroundings.days
        for number in range(surroundings.open_days):
            at_us, day = days.span_us(number)[0], days.date_of(number)
            sent_us = surroundings.after_fixings_us(at_us)
            if definition and sent_us <= definition.at_us:
                continue
            is_debt = definition is not None and not definition.series.metal
            if sent_us >= context.end_us or (
                definition and is_debt and day >= definition.series.maturity_date
            ):
                return
            replayed = self._source_date(context, day)
            yield at_us, replayed
            if replayed >= self._dated[-1][0]:
                return

    def _value_on(self, day: datetime.date) -> Decimal:
        """The latest value up to a date, with a rate as units per dollar. Raises ``VerbError``."""
        index = bisect_right(self._dated, day, key=lambda pair: pair[0]) - 1
        dated, value = self._dated[index]
        # The loader turns an index in the file into its line, and says how to skip that.
        field = f"file[{index}]" if self.origin else "values"
        if (second := self.conflicts.get(dated.isoformat())) is not None:
            raise VerbError(field, f"{dated} has the value {second}, but {value} in an earlier row")
        if not value.is_finite() or (value <= 0 and self.as_ != "yield"):
            problem = f"the series has {value} on {dated}, but the ledger needs a value above 0"
            raise VerbError(field, problem)
        return 1 / value if self.as_ == "inverse" else value

    def _as_stored(self, value: Decimal, day: datetime.date) -> Decimal:
        """A value as the ledger rounds it. One that would vanish is left for ``fix`` to refuse."""
        try:
            if self._is_of_rates:
                return Decimal(f"{rate_decimal(rounded_rate(value)):f}")
            rounded = Decimal(rounded_e4(value)) / UNIT_E4
        except UnitError as error:
            raise VerbError("", f"{self._name} has {value} for {day}: {error}") from None
        return rounded if rounded or self.as_ == "yield" else value

    def _own_value(self, surroundings: Surroundings, series: Series | None) -> tuple[Decimal, str]:
        """The value that the scenario gives the series or the currency on the first day, apart
        from verbs, and the currency of a commodity's price. Raises ``VerbError``."""
        from scenarios.verbs.planned_terms import PlannedTerms

        genesis, day = surroundings.genesis, surroundings.date_at(0)
        if series is None:
            return _own_rate(surroundings, self.series), ""
        terms = PlannedTerms(surroundings, Names(genesis, surroundings.series))
        quote = terms.quote(series, terms.moment_of_verb(0))
        if quote is None:
            problem = f"{series.id} has no price to start from"
            raise VerbError(
                "relative", f"{problem}; give the series a `price`, or remove this field"
            )
        if quote.usd_price_e4:
            return Decimal(quote.usd_price_e4) / UNIT_E4, USD
        closed = surroundings.days.closed
        if self.as_ != "yield":
            return decimal_of(Fraction(price_on(series, quote, day, closed)) / UNIT_E4), ""
        if (own := yield_on(series, quote, day, closed)) is None:
            raise VerbError("relative", f"{series.id} has no yield on {day}; remove this field")
        return own, ""


def _own_rate(surroundings: Surroundings, currency: str) -> Decimal:
    """A currency's rate on the first day, from the genesis or another workload."""
    genesis = surroundings.genesis
    steps = (step for step in surroundings.rate_fixings() if surroundings.today(step.at_us) <= 0)
    fixings = [*sorted(genesis.fx_fixes, key=lambda fixing: fixing.date)]
    rates = {fixing.currency or genesis.currency: fixing.per_usd for fixing in fixings}
    for step in sorted(steps, key=lambda step: step.at_us):
        if isinstance(step.body, tx.FxFixing):
            rates[step.body.currency or genesis.currency] = step.body.per_usd
    if currency not in rates:
        remedy = f"give the workload `days` per_usd = {{ {currency} = RATE }}, or remove this field"
        raise VerbError("relative", f"{currency} has no rate to start from; {remedy}")
    return decimal_of(rates[currency])
