"""Formats a run's settlement totals as amounts and phrases, for every kind of output.

A *row* is one settlement, and a ``Sum`` has the count and value of some rows. The totals have a
``Line`` for each asset, with one ``Sum`` for each *part*: on time, late, failed or open. A
``Setback`` groups the failed, late or delayed rows that share a reason.

An *order* of an authority, such as a freeze, *blocks* settlements. Value *escapes* if a fault lets
it settle despite the order. A run may be *compared* with the same run without faults; harm that
occurs in both happens *anyway*. A run is *cut short* if it stopped before its planned end.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from functools import partial
from typing import Final, NamedTuple, get_args

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.settlements.changes import difference, gains_phrase
from chainsim.report.wording.settlements.extension import describe
from chainsim.report.wording.settlements.obligations import subject
from chainsim.results.values.changes import Cause, Changes
from chainsim.results.values.money.obligations import FAILURES, Total
from chainsim.results.values.money.setbacks import Setback
from chainsim.results.values.money.totals import (
    COLUMN_OF,
    COLUMNS,
    Breach,
    Column,
    HoldUp,
    Impact,
    Line,
    Part,
    Settlements,
    Sum,
)
from chainsim.results.wording.changes import brief_cause
from chainsim.results.wording.settlements import format_amount, format_rounded_amount, on_time
from chainsim.support.text.exchange_rates import rate_text
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.scales import Scale, scale_of
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import USD

HEADINGS: Final[dict[Column, str]] = {column: column.replace("_", " ") for column in COLUMNS}

SOURCES: Final = {
    "plan": "",
    "chain": "a deployment has no plan, so only requests that reached the chain are counted",
    "obligations": "the version that recorded this run counted only obligations on the ledger",
}
"""The caveat for each source from which the totals can be counted."""

MAX_ASSETS: Final = 2
"""The maximum number of assets whose amounts a phrase gives."""


def money(summary: Settlements, minor: int, asset: str) -> str:
    """Formats an amount, in minor units, of a currency or security that occurs in ``summary``."""
    return format_amount(summary, minor, asset)


def amount_scale(summary: Settlements, amounts: Iterable[int], asset: str) -> Scale:
    """Returns the scale, such as millions, in which a table shows these amounts."""
    return scale_of(amounts, asset, summary.units.get(asset, ""), summary.details.decimals)


def scaled(part: Sum, unit: Scale) -> str:
    """Format the value of some rows for a table that states its scale."""
    if part.unknown == part.count:
        return "unknown" if part else "none"
    return ("at least " if part.unknown else "") + unit.number(part.value)


def value(summary: Settlements, part: Sum, asset: str, *, is_exact: bool = True) -> str:
    """Format the value of some rows, which may be partly unknown."""
    if part and part.unknown == part.count:
        return f"an unknown amount of {asset}"
    text = (
        money(summary, part.value, asset)
        if is_exact
        else format_rounded_amount(summary, part.value, asset)
    )
    return f"at least {text}" if part.unknown else text


def values(summary: Settlements, part: Part, limit: int | None = None) -> str:
    """The value of one part in each asset, or in the first ``limit`` ones; empty without rows."""
    return in_assets(summary, {line.asset: line.shown(part) for line in summary.totals}, limit)


def is_commodity(summary: Settlements, asset: str) -> bool:
    """Whether an asset is counted in a unit such as "oz". Currency codes are in upper case."""
    return not summary.units.get(asset, "").isupper() and asset in summary.units


def in_assets(summary: Settlements, sums: Mapping[str, Sum], limit: int | None = MAX_ASSETS) -> str:
    """Lists rounded values by asset, money first. Assets beyond ``limit`` get no amount."""
    assets = sorted(filter(sums.get, sums), key=lambda asset: is_commodity(summary, asset))
    words = [value(summary, sums[asset], asset, is_exact=False) for asset in assets]
    if limit is not None and words[limit:]:
        last, *others = assets[limit:]
        words[limit:] = [plural(len(words) - limit, "other asset") if others else f"some {last}"]
    return join_with_and(words)


def column_heading(summary: Settlements, column: Column, is_cut_short: bool = False) -> str:
    """Returns a column's heading. In a run that is cut short, overdue rows might still have
    settled, so they aren't simply called failed."""
    if column == "on_time":
        return on_time(summary.details)
    return "overdue or failed" if is_cut_short and column == "failed" else HEADINGS[column]


def outcomes(
    summary: Settlements, line: Line, *, is_cut_short: bool = False
) -> Iterator[tuple[Column, str]]:
    """Yield a phrase for each outcome of a line that has rows: ``2 late (5.00 EUR)``."""
    for column in COLUMNS[1:]:
        if part := line.shown(column):
            worth = value(summary, part, line.asset)
            yield (
                column,
                f"{part.count:,} {column_heading(summary, column, is_cut_short)} ({worth})",
            )


def failed(summary: Settlements, *, is_cut_short: bool = False) -> str:
    """A phrase on all that is unpaid, failed or unsold; empty if there is none. If the run
    ``is_cut_short``, overdue rows could still have settled."""
    if summary.blocked:
        summary = _without_blocked(summary)
    if is_cut_short and summary.details.count("unpaid", "unsold"):
        verb = "had failed or was overdue" if summary.details.count("failed") else "was overdue"
        return _harm_phrase(summary, "failed", verb)
    unsold = summary.details.count("unsold")
    if unsold and unsold == summary.count("failed"):
        totals = summary.details.totals
        series = first_few(total.series for total in totals if total.outcome == "unsold")
        words = f"{values(summary, 'failed', MAX_ASSETS)} of {join_with_and(series)}"
        return attributed(summary, f"{words} (face value) stayed unsold", "failed")
    verb = "failed to settle or stayed unsold" if unsold else "failed to settle"
    failures = [setback for setback in summary.setbacks or () if setback.result in FAILURES]
    if failures and all(setback.order for setback in failures):
        verb = "was blocked by an order only with the faults"
    # ``is_foreseen`` marks rows that will never be paid, but whose deadline is after the run's end.
    elif not_due := [
        failure for failure in failures if failure.is_foreseen and not failure.defaults
    ]:
        verb += " or was still unpaid"
        if not_due == failures:
            verb = "was still unpaid at the end, before its deadline"
    return _harm_phrase(summary, "failed", verb)


def failed_or_blocked_phrase(summary: Settlements) -> str:
    """Returns a phrase on all failures, including those that an order blocked as intended."""
    if summary.blocked:
        return _harm_phrase(summary, "failed", "failed to settle or was blocked")
    return failed(summary)


def totals_by_asset(setbacks: Iterable[Setback]) -> dict[str, Sum]:
    """The totals of some setbacks in each asset."""
    sums: dict[str, Sum] = {}
    for setback in setbacks:
        part = Sum(setback.count, setback.value, setback.unknown)
        sums[setback.asset] = sums.get(setback.asset, Sum()) + part
    return sums


def _without_blocked(summary: Settlements) -> Settlements:
    """Returns a copy whose totals of failures leave out what orders blocked as intended."""
    failures = [setback for setback in summary.setbacks or () if setback.result in FAILURES]
    failures = [setback for setback in failures if not setback.is_rightly_blocked]
    total = totals_by_asset(failures)
    anyway = totals_by_asset(setback for setback in failures if setback.origin == "anyway")
    totals = (
        replace(
            line, failed=total.get(line.asset, Sum()), failed_anyway=anyway.get(line.asset, Sum())
        )
        for line in summary.totals
    )
    return replace(summary, totals=tuple(totals), exchanges={**summary.exchanges, "failed": 0})


def blocked(summary: Settlements) -> str:
    """Returns a phrase on all that orders blocked as intended; empty if there is none."""
    worth = in_assets(summary, totals_by_asset(summary.blocked))
    types = (setback.order.type for setback in summary.blocked if setback.order)
    orders = first_few(f"a {tx.NOUNS[type_]}" for type_ in types)
    return worth and f"{worth} was blocked by {' or '.join(orders)}"


def defaulted_phrase(summary: Settlements) -> str:
    """Returns a phrase on the payments on which issuers defaulted for lack of cash, or else ""."""
    worth, series = _payouts(summary, [s for s in summary.setbacks or () if s.defaults])
    if not series:
        return ""
    if is_only_default(summary):
        return f"{failed(summary)}: the issuer defaulted"
    return f"the issuer of {series} defaulted on {worth}"


def refused_payouts_phrase(summary: Settlements) -> str:
    """Returns a phrase on the coupons and redemptions that stayed unpaid after a refusal that is no
    default, such as a freeze of the issuer's cash; empty if there are none."""
    unpaid = (s for s in summary.setbacks or () if s.result == "unpaid" and s.code)
    worth, series = _payouts(summary, [s for s in unpaid if not s.defaults])
    return series and f"{worth} due on {series} stayed unpaid"


def _payouts(summary: Settlements, setbacks: list[Setback]) -> tuple[str, str]:
    """The value and the series of the coupons and redemptions among ``setbacks``, in words."""
    sums: dict[str, Sum] = {}
    series = []
    for setback in setbacks:
        for debt in setback.payouts:
            sums[setback.asset] = sums.get(setback.asset, Sum()) + Sum(debt.count, debt.value)
            series.append(debt.series)
    return (in_assets(summary, sums, None), join_with_and(first_few(series))) if sums else ("", "")


def is_only_default(summary: Settlements) -> bool:
    """Whether every failure is an issuer's default."""
    failures = (setback for setback in summary.setbacks or () if setback.result in FAILURES)
    return all(setback.defaults == setback.business for setback in failures)


def queue_overflow_phrase(summary: Settlements) -> str:
    """Returns a phrase on the rows that were refused because the ledger's queue was full, or ""."""
    if not summary.queue_overflow:
        return ""
    return f"the ledger's queue was full and refused {plural(summary.queue_overflow, 'settlement')}"


def late(summary: Settlements) -> str:
    """A phrase on all that settled after it was due; empty if there is none."""
    verb = "missed the close and settled late" if summary.missed_close else "settled late"
    return _harm_phrase(summary, "late", verb)


def _totals_by_subject(summary: Settlements, part: Breach) -> list[Total]:
    """Breaks the failed or late rows down by subject, such as one coupon or one auction. Returns []
    if the summary's list of subjects was truncated, and so doesn't cover all those rows."""
    totals = [total for total in summary.details.totals if COLUMN_OF.get(total.outcome) == part]
    return totals if sum(total.count for total in totals) == summary.count(part) else []


def _subject_name(total: Total) -> str:
    """Names a total's subject for a reader who doesn't know the id of an auction or offer."""
    if total.kind == "allotment":
        return f"{plural(total.count, total.kind)} of {total.series}"
    return subject(total)


def _harm_phrase(summary: Settlements, part: Breach, verb: str) -> str:
    """Returns a phrase such as "5.00 EUR settled late (2 of 9 settlements)"; empty without rows."""
    if not (count := summary.count(part)):
        return ""
    totals = _totals_by_subject(summary, part)
    what = f"{count:,} of {plural(summary.count('due'), 'settlement')}"
    if len(totals) == 1:
        what = _subject_name(totals[0])
    return attributed(summary, f"{values(summary, part, MAX_ASSETS)} {verb} ({what})", part)


def attributed(summary: Settlements, words: str, part: Breach, if_all: str = "") -> str:
    """Appends a clause to ``words`` on how much of the failed or late value the faults caused. If
    they caused all of it, ``if_all`` is appended instead."""
    # If the faults harmed some rows and helped others, only their net effect is known. A clause
    # such as "5.00 EUR of it" would then be misleading.
    if summary.has_offsets(part):
        return words
    caused = {line.asset: line.caused(part) for line in summary.totals}
    if part == "late" and _is_later_with_faults(summary):
        if any(caused.values()):
            return f"{words}, {in_assets(summary, caused)} of it only with the faults"
        return f"{words}, and later than without the faults"
    if not any(caused.values()):
        return f"{words}, but not because of the faults"
    if any(caused[line.asset] != line.part(part) for line in summary.totals):
        return f"{words}, only {in_assets(summary, caused)} of it because of the faults"
    return words + if_all


def _is_later_with_faults(summary: Settlements) -> bool:
    """Whether some row is late even without the faults, but later with them."""
    if summary.setbacks is not UNSET:
        return any(setback.result == "later" for setback in summary.setbacks)
    # Older summaries have only the worst rows, each with its result in the run without faults.
    baselines = (row.baseline for row in summary.details.worst if row.baseline)
    return any((other.outcome, other.effect) == ("late", "delayed") for other in baselines)


def extension(summary: Settlements) -> str:
    """Returns a clause on how long the business day was, or would have had to be, kept open after
    its regular close; empty if it needed no extension."""
    failed = sum(line.caused("failed").count for line in summary.totals)
    return describe(summary.extension, failed) if summary.extension else ""


def still_open(summary: Settlements) -> str:
    """A phrase on all that is neither settled nor past due; empty if there is none."""
    if not (count := summary.count("open")):
        return ""
    state = "open or blocked by an order" if summary.waits_only_for_orders else "open"
    return f"{values(summary, 'open', MAX_ASSETS)} remained {state} ({plural(count, 'settlement')})"


class Delays(NamedTuple):
    """The rows that settled noticeably later than planned, but missed no deadline."""

    sums: Mapping[str, Sum]
    longest_us: int
    """0 if an older release did not record it."""

    @property
    def settlements(self) -> int:
        return sum(part.count for part in self.sums.values())

    @property
    def predicate(self) -> str:
        """Words such as "delayed by up to 55 s"."""
        length = "up to " * (self.settlements > 1) + long_duration(self.longest_us)
        return f"delayed by {length}" if self.longest_us else "delayed"


def all_delays(summary: Settlements) -> Delays:
    """The delays against the plan, whatever their cause."""
    longest_us = max((line.longest_delay_us for line in summary.totals), default=0)
    return Delays({line.asset: line.delayed for line in summary.totals}, longest_us)


def delays_by_faults(summary: Settlements) -> Delays:
    """The delays that the faults added; all delays if the run was not compared."""
    if not summary.is_compared:
        return all_delays(summary)
    caused = (setback for setback in summary.setbacks or () if setback.origin == "faults")
    lengths_us = (setback.longest_us for setback in caused if setback.result == "delayed")
    sums = {line.asset: line.caused("delayed") for line in summary.totals}
    return Delays(sums, max(lengths_us, default=0))


def delayed(summary: Settlements) -> str:
    """A phrase on the value of ``delays_by_faults``; empty if there are none."""
    delays = delays_by_faults(summary)
    if not delays.settlements:
        return ""
    bound = "at least " if summary.has_waiting_rows else ""
    words = f"{bound}{in_assets(summary, delays.sums)} was {delays.predicate}"
    if summary.is_compared:
        words += " because of the faults"
    return f"{words}, but met its deadline" if summary.details.had_deadlines else words


def escaped_value(summary: Settlements) -> str:
    """The value that escaped orders of authorities; empty if there is none."""
    sums: dict[str, Sum] = {}
    for escape in summary.escapes or ():
        sums[escape.asset] = sums.get(escape.asset, Sum()) + Sum(escape.count, escape.value)
    return in_assets(summary, sums)


def escaped_phrase(summary: Settlements) -> str:
    """A phrase on the value that escaped orders of authorities; empty if there is none."""
    return f"{escaped_value(summary)} escaped an authority's order" if summary.escapes else ""


def extra(summary: Settlements) -> str:
    """Returns a phrase on the rows that settled with the faults, but not without them. It is empty
    if all of them escaped an order, which ``escaped_phrase`` reports."""
    if summary.count("extra") == sum(escape.count for escape in summary.escapes or ()):
        return ""
    sums = values(summary, "extra", MAX_ASSETS)
    if summary.escapes:
        sums = f"in all, {sums}"
    return f"{sums} settled only because of the faults"


def missed_bids(summary: Settlements) -> str:
    """Returns a phrase on the bids and purchase orders that missed their sale, or else ""."""
    orders = summary.missed_orders or 0
    bids = summary.missed_bids - orders
    phrases = [f"{plural(bids, 'bid')} that would have won missed the auction"] if bids else []
    if orders:
        phrases.append(f"{plural(orders, 'order')} missed an offer that others filled")
    return " and ".join(phrases)


def changed(changes: Changes, *, with_party: bool = True) -> str:
    """Returns a phrase on the final balances that the faults changed. ``with_party`` also names the
    party that lost the most cash, preferring one that got nothing in return."""
    if not changes.balance_count:
        return ""
    if gains := gains_phrase(changes):
        return gains
    count = f"the faults changed {plural(changes.balance_count, 'balance')}"
    costs = [cost for cost in changes.costs if cost.difference]
    if not costs or not with_party:
        return count
    gainers = {cost.party for cost in costs if cost.difference > 0}
    # False sorts first: parties without any gain, then cash before other assets, then losses.
    costs.sort(
        key=lambda cost: (cost.party in gainers, cost.asset in changes.units, cost.difference > 0)
    )
    words = [difference(changes, cost) for cost in costs if cost.party == costs[0].party]
    if len(words) > MAX_ASSETS:
        words[MAX_ASSETS:] = ["other differences"]
    return f"{costs[0].party} ends with {' and '.join(words)} ({count})"


def main_cause(causes: Sequence[Cause]) -> str:
    """A phrase on the first of some causes, without the description of its outage."""
    label = "main cause" if len({cause.root for cause in causes}) > 1 else "cause"
    return f"{label}: {brief_cause(causes[0])}" if causes else ""


def impact_figure(summary: Settlements, effect: Impact, name: str) -> str:
    """Formats one figure of the faults' impact, with "at least" if it is a lower bound."""
    return "at least " * effect.is_lower_bound(name) + money(
        summary, effect.figure(name), effect.asset
    )


def impact(summary: Settlements) -> Iterator[str]:
    """Yields a phrase on any value that escaped, and then one for each asset in which the faults
    made settlements fail, be late or stay open."""
    if summary.escapes:
        yield escaped_phrase(summary)
    for effect in summary.shown.impacts:
        if not (effect.count or effect.at_least):
            continue
        figure = partial(impact_figure, summary, effect)
        harm = f"{figure('value_failed_or_late')} failed or late"
        if effect.value_failed is not UNSET:
            harm = " and ".join(f"{figure(f'value_{part}')} {part}" for part in get_args(Breach))
        words = [harm]
        if effect.still_open:
            words.append(f"{money(summary, effect.still_open, effect.asset)} still open")
        if effect.extra_liquidity:
            words.append(f"{figure('extra_liquidity')} of extra liquidity")
        yield "; ".join(filter(None, (*words, exchange_rate_phrase(effect.per_usd_e4))))


def urgent(summary: Settlements) -> Iterator[str]:
    """A phrase on the urgent payments in each asset that has any."""
    for total in summary.shown.total_harm:
        if not (harm := total.urgent):
            continue
        unsettled = format_rounded_amount(summary, harm.value_unsettled, harm.asset)
        words = (
            f"{unsettled} of {format_rounded_amount(summary, harm.value_due, harm.asset)} unsettled"
        )
        if harm.value_settled_late:
            words += f", {format_rounded_amount(summary, harm.value_settled_late, harm.asset)} late"
        if harm.at_least:
            words += ", and some still waited at the end"
        if harm.mean_delay_us is not None:
            bound = "at least " if harm.delay_at_least else ""
            words += f"; mean delay {bound}{long_duration(harm.mean_delay_us)}"
        yield words


def exchange_rate_phrase(per_usd_e4: Mapping[str, float]) -> str:
    """Returns a phrase on the exchange rates at which currencies were added, or else "".
    ``per_usd_e4`` has each currency's units per US dollar, times 10,000."""
    return f"currencies are added at {usd_rates(per_usd_e4)}" if per_usd_e4 else ""


def usd_rates(per_usd_e4: Mapping[str, float]) -> str:
    """Formats the rates of ``exchange_rate_phrase`` alone: ``157.1 PKR per USD``."""
    rates = {code: Fraction(str(rate_e4)) / 10_000 for code, rate_e4 in per_usd_e4.items()}
    return " and ".join(rate_text(rate, code, USD) for code, rate in rates.items())


def waits(held: HoldUp) -> str:
    """Says how long the faults made payments wait, at most and on average (weighted by value)."""
    longest, mean = map(long_duration, (held.duration_us, held.mean_wait_us))
    return (
        f"up to {longest}" if mean == longest else f"up to {longest} ({mean} on average, by value)"
    )
