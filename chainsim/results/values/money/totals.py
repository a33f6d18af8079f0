"""The data classes in which a run's summary stores its totals of money, in minor units.

The totals are over *rows*: single movements of value, such as a payment, a trade or a coupon.

- A run can be *compared* with its *baseline*, the same run without faults. A field that ends in
  ``_anyway`` counts what also goes wrong in the baseline.
- A *hold-up* is value that has settled by some time in the baseline, but not yet with the faults.
- An *order* is an authority's instruction, such as a freeze. Value *escapes* an order if it is
  blocked in the baseline, but settles with the faults.
- Amounts are converted to the ledger's *home currency* for adding up, where a rate is known.

A field that is ``UNSET`` is left out of the JSON. The docstrings in ``Settlements`` are also the
manual of that JSON, which is why they list the fields of nested objects.
"""

import datetime
from collections.abc import Sequence
from typing import Final, Literal, NamedTuple, cast, get_args

import msgspec

from chainsim.results.values.changes import Cause
from chainsim.results.values.money.credit import Credit
from chainsim.results.values.money.extension import Extension
from chainsim.results.values.money.obligations import BREACHES, FAILURES, Obligations, Outcome
from chainsim.results.values.money.orders import Escape
from chainsim.results.values.money.setbacks import Setback

Column = Literal["due", "on_time", "late", "failed", "open"]
COLUMNS: Final[tuple[Column, ...]] = get_args(Column)
COLUMN_OF: Final[dict[Outcome, Column]] = {
    "on-time": "on_time",
    "late": "late",
    **dict.fromkeys(FAILURES, "failed"),
    "open": "open",
}
"""The column in which each outcome counts. Rows with other outcomes were not due."""

Breach = Literal["failed", "late"]
Part = Literal[
    Column, "delayed", "late_anyway", "failed_anyway", "delayed_anyway", "extra", "late_refunds",
    "cash_supply", "late_cash_supply",
]  # fmt: skip


class Sum(msgspec.Struct, frozen=True, gc=False):
    """The number and the gross value of some rows in one asset."""

    count: int = 0
    value: int = 0
    unknown: int = 0
    """The number of rows whose value is unknown; ``value`` is then a lower bound."""

    @classmethod
    def of(cls, values: Sequence[int | None]) -> Sum:
        return cls(len(values), sum(filter(None, values)), values.count(None))

    def __bool__(self) -> bool:
        return self.count > 0

    def __add__(self, other: Sum) -> Sum:
        return Sum(self.count + other.count, self.value + other.value, self.unknown + other.unknown)

    def __sub__(self, other: Sum) -> Sum:
        return Sum(self.count - other.count, self.value - other.value, self.unknown - other.unknown)


class Line(msgspec.Struct, frozen=True, kw_only=True):
    """What was due in one asset, and what became of it. The four outcomes add up to ``due``."""

    asset: str
    """A currency, or a series that moves without cash."""
    party: str = ""
    """Empty in the total of all parties, and in the line that sums up all unlisted parties."""
    due: Sum = Sum()
    on_time: Sum = Sum()
    late: Sum = Sum()
    failed: Sum = Sum()
    """The rows that are unpaid, failed or unsold."""
    open: Sum = Sum()
    delayed: Sum = Sum()
    """The part of ``on_time`` that settled noticeably later than planned."""
    longest_delay_us: int = 0
    late_anyway: Sum = Sum()
    """The part of ``late`` that is also late without faults."""
    failed_anyway: Sum = Sum()
    """The part of ``failed`` that also fails without faults."""
    delayed_anyway: Sum = Sum()
    """The part of ``delayed`` that settles no sooner without faults."""
    extra: Sum = Sum()
    """The part of ``on_time`` and ``late`` that settles only with the faults."""
    is_unsold: bool | msgspec.UnsetType = msgspec.UNSET
    """Set in the one line of ``Settlements.payers`` that counts unsold securities."""
    late_refunds: Sum | msgspec.UnsetType = msgspec.UNSET
    """The refunds in ``late``; set if there are any."""
    cash_supply: Sum | msgspec.UnsetType = msgspec.UNSET
    """The issues and withdrawals of cash in ``on_time``; set if there are any."""
    late_cash_supply: Sum | msgspec.UnsetType = msgspec.UNSET
    """The same in ``late``."""

    @property
    def settled(self) -> Sum:
        """The rows that settled, on time or late. Refunds, and cash that is issued or withdrawn,
        are no settled value."""
        late = self.late - self.part("late_refunds") - self.part("late_cash_supply")
        return self.on_time - self.part("cash_supply") + late

    def shown(self, name: Part) -> Sum:
        """A part as tables show it. Cash that was issued or withdrawn on time is counted, but adds
        no value."""
        if name not in ("due", "on_time"):
            return self.part(name)
        return self.part(name) - Sum(value=self.part("cash_supply").value)

    def part(self, name: Part) -> Sum:
        part = getattr(self, name)
        return Sum() if part is msgspec.UNSET else cast(Sum, part)

    def caused(self, name: Literal[Breach, "delayed"]) -> Sum:
        """The failed, late or delayed total, less what also occurs in the baseline."""
        rest = self.part(name) - self.part(cast(Part, f"{name}_anyway"))
        # If only part of a row's value also fails in the baseline, the counts cancel out but some
        # value remains. Count that as one row.
        return Sum(rest.count or int(rest.value > 0), rest.value, rest.unknown)


class Usage(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The liquidity that a party used on one day: its largest net debit in one currency."""

    date: datetime.date | None
    party: str
    currency: str
    used: int
    baseline_used: int | None = None
    """The same without faults; None if the runs were not compared."""

    @property
    def extra(self) -> int:
        """The liquidity that the party needed only because of the faults."""
        return 0 if self.baseline_used is None else max(0, self.used - self.baseline_used)


class Impact(msgspec.Struct, frozen=True, kw_only=True):
    """What the faults cost, in the home currency or in another asset that has no rate to it."""

    asset: str
    count: int = 0
    """The number of rows in ``value_failed_or_late``."""
    value_failed_or_late: int = 0
    """The value that failed or settled late, and would not have without the faults."""
    value_on_others: int = 0
    """The part of that value that is "harm on others" in docs/reference/figures.md."""
    extra_liquidity: int = 0
    """The parties' additional liquidity needs (see ``Usage``), summed, on the worst day."""
    still_open: int = 0
    """The value that the faults held up until the end of the run, and that was not yet past due."""
    at_least: bool = False
    """Whether the first two values are lower bounds, because of open rows or unknown amounts."""
    is_unsettled: bool = False
    """Whether the faults held up rows that can still settle, and will need liquidity then."""
    per_usd_e4: dict[str, int | float] = {}
    """The rates at which other currencies were converted, in 10^-4 units for a US dollar."""
    value_failed: int | msgspec.UnsetType = msgspec.UNSET
    value_late: int | msgspec.UnsetType = msgspec.UNSET
    """The two parts of ``value_failed_or_late``; release 0.6.0 did not record them."""
    value_escaped: int | msgspec.UnsetType = msgspec.UNSET
    """The value that escaped an order; unset up to release 0.10.0."""
    escaped_at_least: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if ``value_escaped`` may be too low, because the simulator held a transaction back until
    the delayed order had taken effect."""

    def figure(self, name: str) -> int:
        """The amount in the field with this name."""
        return getattr(self, name) or 0

    def is_lower_bound(self, name: str) -> bool:
        """Whether the amount with this name may be higher than its value."""
        if name == "value_escaped":  # it counts only what has settled, so open rows don't matter
            return bool(self.escaped_at_least)
        return self.is_unsettled if name == "extra_liquidity" else self.at_least


class LongerWaits(msgspec.Struct, frozen=True):
    """Held-up value that was not part of the peak but waited far longer, and its longest wait."""

    value: int
    duration_us: int
    is_converted: bool | msgspec.UnsetType = msgspec.UNSET


class HoldUp(msgspec.Struct, frozen=True, kw_only=True):
    """The largest hold-up, in the home currency or in another asset that has no rate to it."""

    asset: str
    value_held_up: int = 0
    """The largest value, at one moment, that had settled without the faults but not with them."""
    peak_us: int | None = None
    """The first such moment; None if nothing was held up."""
    duration_us: int = 0
    """The longest that any of this value was held up before it settled; 0 if none of it settled."""
    mean_wait_us: int = 0
    """The mean of those waits, weighted by value. The longest may be that of a tiny payment."""
    never_settled: int = 0
    """The part of this value that had not settled when the run ended."""
    day_value: int = 0
    """The value that is due without the faults on the day of the peak. Issued or withdrawn cash
    counts only if it is held up."""
    carried_over: int | msgspec.UnsetType = msgspec.UNSET
    """The part of the value held up that is from earlier days, and so no part of ``day_value``."""
    converted_from: dict[str, int] | msgspec.UnsetType = msgspec.UNSET
    """The amounts held up in their own currencies; set if any of them is not ``asset``."""
    longer: LongerWaits | msgspec.UnsetType = msgspec.UNSET
    is_brief: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if value was held up, but every wait, at the peak or not, lasted under a minute."""


class CurvePoint(NamedTuple):
    """The value that had settled on a day by some time, with the faults and without them."""

    at_us: int
    settled: int
    baseline: int


class Curve(msgspec.Struct, frozen=True, kw_only=True):
    """The value settled during the day of a hold-up's peak, or else during the busiest day."""

    asset: str
    points: tuple[CurvePoint, ...]
    """At least two exact points, in order of time; straight lines approximate the rest."""
    close_us: int | None = None
    """The regular close; None if the day has no opening hours."""
    has_backlog: bool = False
    """Whether less had settled before this day than without the faults."""


class TotalHarm(msgspec.Struct, frozen=True, kw_only=True):
    """A run's harm from any cause, in the home currency or in an asset that has no rate to it."""

    asset: str
    value_due: int = 0
    value_unsettled: int = 0
    """The value that failed, stayed unsold, or was overdue and unpaid at the end."""
    value_settled_late: int = 0
    """All value that settled late; ``Impact.value_late`` is the faults' part of it."""
    mean_delay_us: int | None = None
    """The time from planned to settled, weighted by value; None if nothing was planned."""
    at_least: bool = False
    """Whether the unsettled and late values are lower bounds, because rows still wait that are
    not yet overdue, or because amounts are unknown."""
    delay_at_least: bool = False
    """Whether the delay is a lower bound, because what never settled counts until the end."""
    urgent: TotalHarm | msgspec.UnsetType = msgspec.UNSET
    """The same figures for the urgent payments alone; set if any were due."""
    overnight_credit: int = 0
    """The credit that banks had not repaid, in the night when it is highest."""
    value_escaped: int | msgspec.UnsetType = msgspec.UNSET
    """As in ``Impact``; set if any value is known to have escaped."""
    has_credit: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if a bank had intraday credit, or missed a draw."""
    credit_at_least: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the overnight credit is a lower bound: a day has not ended, or a draw was missed."""
    unblocked: TotalHarm | msgspec.UnsetType = msgspec.UNSET
    """These figures without the rows that an order rightly blocked or that escaped one, except in
    ``value_due``. Settings are compared by them. Set only if there are such rows."""


class Valued(msgspec.Struct, frozen=True, kw_only=True):
    """The fields of ``Settlements`` that depend on the currency in which amounts are added up."""

    total_harm: tuple[TotalHarm, ...]
    baseline_harm: tuple[TotalHarm, ...] = ()
    impacts: tuple[Impact, ...] = ()
    hold_ups: tuple[HoldUp, ...] = ()
    curves: tuple[Curve, ...] = ()


class Settlements(msgspec.Struct, frozen=True, kw_only=True):
    """The summary of a run's settlements; its size doesn't grow with their number."""

    source: Literal["plan", "chain", "obligations"] = "plan"
    """Where the rows begin: ``plan``, or ``chain`` for a deployment. Up to release 0.5.0, it is
    ``obligations``, because nothing else was recorded."""
    is_compared: bool = False
    """Whether the run without faults is known. If not, no money is attributed to a fault."""
    totals: tuple[Line, ...] = ()
    """Currencies come first. For each ``asset``: ``due``, ``on_time``, ``late``, ``failed`` and
    ``open``; ``delayed``, a part of ``on_time``, with ``longest_delay_us``; ``late_anyway``,
    ``failed_anyway`` and ``delayed_anyway``, which also occur without the faults or are no net
    loss; ``extra``; any ``late_refunds``, a part of ``late``; and any ``cash_supply`` and
    ``late_cash_supply``, the parts of ``on_time`` and ``late`` that issue or withdraw cash. Each
    total has a ``count``, a ``value``, and the number of rows whose value is ``unknown``."""
    payers: tuple[Line, ...] = ()
    """The same totals by the party that was to pay, for the 30 worst-hit parties of each asset. An
    entry with an empty ``party`` sums the others, and one marked ``is_unsold`` the unsold
    securities."""
    payees: tuple[Line, ...] = ()
    """Like ``payers``, by the party that was to be paid."""
    details: Obligations = Obligations()
    """The totals for each subject, such as one coupon, and the largest rows that failed, were late
    or were delayed, in the form of ``settlement.obligations``."""
    missed_close: bool = False
    """Whether there are late rows, and all of them settled after the market's close."""
    causes: tuple[Cause, ...] = ()
    """The main causes of what the faults did to rows, the largest by value first."""
    liquidity: tuple[Usage, ...] = ()
    """For each currency, the 30 needs of liquidity that the faults raised most, and then the
    largest needs."""
    units: dict[str, str] = {}
    """For each series in the totals: the currency of its face value, or a commodity's unit."""
    exchanges: dict[Part, int] = {}
    """For each total, such as ``late``, the number of trades that count in two currencies."""
    missed_bids: int = 0
    """The number of planned winners that missed an auction, and of ``missed_orders``."""
    missed_orders: int | msgspec.UnsetType = msgspec.UNSET
    """The number of orders that did not get into an offer which other orders filled."""
    impacts: tuple[Impact, ...] = ()
    """The harm that the faults caused in each ``asset``, with the ``count`` of failed or late
    settlements and the value ``still_open``. If ``is_unsettled`` is true, ``extra_liquidity`` is a
    lower bound. ``per_usd_e4`` has the units per US dollar, times 10,000. The home currency comes
    first; the list is empty without ``expect.beside``."""
    extension: Extension | msgspec.UnsetType = msgspec.UNSET
    """The extension of the day that was used or needed; set if rows were outstanding at a close. It
    has the ``kind``, and the longest ``allowed_us``, ``used_us`` and ``needed_us`` of any day,
    scaled to 24 hours. On so many ``days``, rows were ``outstanding`` at the close, of which some
    ``settled`` within ``settled_within_us``; ``date`` is the worst day."""
    queue_overflow: int | msgspec.UnsetType = msgspec.UNSET
    """The number of payments and trades that the ledger refused because its queue was full."""
    total_harm: tuple[TotalHarm, ...] = ()
    """The run's harm from any cause, the home currency first. Each ``asset`` has ``value_due``,
    ``value_unsettled``, ``value_settled_late``, ``overnight_credit``, ``has_credit``,
    ``mean_delay_us`` and ``value_escaped``. ``urgent`` has the same for urgent payments, and
    ``unblocked`` without blocked and escaped settlements. Up to release 0.7.0, it is unknown."""
    baseline_harm: tuple[TotalHarm, ...] = ()
    """The same for the run without faults; empty if that is unknown."""
    hold_ups: tuple[HoldUp, ...] = ()
    """For each ``asset``: ``value_held_up`` at ``peak_us``, its longest wait ``duration_us`` and
    ``mean_wait_us``, its parts ``never_settled``, ``carried_over`` from earlier days and
    ``converted_from`` other currencies, and that day's ``day_value``. ``longer`` is other value
    that waited far longer, and ``is_brief`` means that every wait was under a minute. The home
    currency comes first; the list is empty if the hold-ups are unknown."""
    setbacks: tuple[Setback, ...] | msgspec.UnsetType = msgspec.UNSET
    """Groups of failed, late and delayed rows, with ``result``, ``origin`` (``faults``, ``anyway``
    or ``unknown``), the reason ``ground``, ``code``, any blocking ``order``, ``value``, ``payers``
    and ``payees``. ``is_foreseen`` marks unpaid rows that are due after the run, and ``is_extra``
    late ones that settle only with the faults. ``is_offset`` marks rows that only the faults hit,
    but that are no net loss. Without a comparison, rows that came too late have ``window_us``, from
    their first planned time to their last deadline. Up to release 0.7.0, it is unset."""
    curves: tuple[Curve, ...] | msgspec.UnsetType = msgspec.UNSET
    """With real days: up to 80 ``points`` of the value settled with and without faults, on the day
    of the largest hold-up. ``close_us`` is the close, and ``has_backlog`` says whether the day
    began with a backlog. Set only if anything settles without faults."""
    credit: tuple[Credit, ...] | msgspec.UnsetType = msgspec.UNSET
    """Set if a bank had intraday credit. For each ``currency``: the highest daily sums of ``line``,
    ``peak_use`` and ``overnight``; the numbers of ``days`` with credit and ``nights`` with debt;
    whether a bank in debt overnight ``lacked_cash`` or ``had_cash``; the banks with
    ``missed_draws``; and whether the last day ``is_open``. ``banks`` has up to 200 rows of the
    table ``credit``, with ``missed_draw`` and the ``shortfall`` of cash for the debt."""
    short_borrowers: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The banks whose payments lacked cash on a day when they had credit; set if there are any."""
    escapes: tuple[Escape, ...] | msgspec.UnsetType = msgspec.UNSET
    """The rows of ``value_escaped`` by order and asset, the largest first; set if there are any.
    Each has the ``order`` (``type``, ``authority``, ``reference``), ``asset``, ``count`` and
    ``value``, and for a ``restrict`` its ``buyers``."""
    unconverted: Valued | msgspec.UnsetType = msgspec.UNSET
    """Set if all business is in one currency other than the home currency: ``total_harm``,
    ``baseline_harm``, ``impacts``, ``hold_ups`` and ``curves`` in that currency."""

    @property
    def shown(self) -> Settlements:
        """These totals in the currency of the run's business, for sentences and charts."""
        if not self.unconverted:
            return self
        return msgspec.structs.replace(self, **msgspec.structs.asdict(self.unconverted))

    def count(self, part: Part) -> int:
        """The number of rows of one part, in all assets."""
        return sum(line.part(part).count for line in self.totals) - self.exchanges.get(part, 0)

    def impact(self, asset: str) -> Impact:
        """What the faults cost in one asset; nothing if ``impacts`` lacks it."""
        return next(
            (impact for impact in self.impacts if impact.asset == asset), Impact(asset=asset)
        )

    def hold_up(self, asset: str = "") -> HoldUp | None:
        """The largest hold-up in one asset, by default the home currency; None if unknown."""
        for hold_up in self.hold_ups:
            if asset in ("", hold_up.asset):
                return hold_up
        return HoldUp(asset=asset) if self.hold_ups else None

    def curve(self, asset: str = "") -> Curve | None:
        """The curve of one asset, by default the first; None if none was recorded."""
        return next((curve for curve in self.curves or () if asset in ("", curve.asset)), None)

    def harm(self, asset: str = "", *, without_faults: bool = False) -> TotalHarm | None:
        """The total harm in one asset, by default the home currency; None if it is unknown."""
        harms = self.baseline_harm if without_faults else self.total_harm
        for harm in harms:
            if asset in ("", harm.asset):
                return harm
        return TotalHarm(asset=asset) if harms else None

    @property
    def blocked(self) -> list[Setback]:
        """The groups of rows that an order rightly blocked. They failed, but count as no harm."""
        return [setback for setback in self.setbacks or () if setback.is_rightly_blocked]

    def has_offsets(self, column: Breach) -> bool:
        """Whether the faults made rows fail (or be late) without a net loss, for example because
        another buyer took the place of one. Such rows are counted under ``_anyway``."""
        offset = (setback for setback in self.setbacks or () if setback.is_offset)
        return any((setback.result in FAILURES) == (column == "failed") for setback in offset)

    def has_failures(self, *outcomes: Outcome) -> bool:
        """Whether rows other than the ``blocked`` ones have one of these outcomes."""
        blocked = sum(setback.count for setback in self.blocked if setback.result in outcomes)
        return self.details.count(*outcomes) > blocked or any(
            setback.result in outcomes and setback.origin == "faults"
            for setback in self.setbacks or ()
        )

    @property
    def has_waiting_rows(self) -> bool:
        """Whether open rows have begun to wait, so that a count of delays may be too low."""
        return bool(self.count("open")) and any(harm.at_least for harm in self.total_harm)

    @property
    def waits_only_for_orders(self) -> bool:
        """Whether rows still wait at the end, and orders rightly block all of them."""
        waiting = [harm for harm in self.total_harm if harm.at_least]
        return bool(waiting) and not any((harm.unblocked or harm).at_least for harm in waiting)

    @property
    def is_only_unsold(self) -> bool:
        """Whether securities stayed unsold, and nothing else failed or was late."""
        return self.details.count("unsold") == self.details.count(*BREACHES) > 0

    @property
    def has_harm_by_faults(self) -> bool:
        """Whether anything failed or was late that does not also do so in the baseline."""
        return any(
            (line.failed, line.late) != (line.failed_anyway, line.late_anyway)
            for line in self.totals
        )


def totals_from_obligations(owed: Obligations) -> Settlements:
    """The totals of a run up to release 0.5.0, from the obligations that its summary recorded."""
    sums: dict[str, dict[str, Sum]] = {}
    unlisted = dict(owed.counts)

    def add(currency: str, outcome: Outcome, part: Sum) -> None:
        columns = sums.setdefault(currency, {})
        for column in ("due", COLUMN_OF[outcome]):
            columns[column] = columns.get(column, Sum()) + part

    for total in owed.totals:
        unlisted[total.outcome] = unlisted.get(total.outcome, 0) - total.count
        add(
            total.currency,
            total.outcome,
            Sum(total.count, total.amount or 0, total.count if total.amount is None else 0),
        )
    for outcome, count in unlisted.items():  # the summary kept only so many totals
        if count > 0 and sums:
            add(next(iter(sums)), outcome, Sum(count, 0, count))
    lines = (msgspec.structs.replace(Line(asset=asset), **cols) for asset, cols in sums.items())
    return Settlements(source="obligations", totals=tuple(lines), details=owed)
