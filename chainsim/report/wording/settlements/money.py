"""Describes the totals of the table of settlements, in the words that all outputs share."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Final, get_args

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.settlements.changes import difference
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
from chainsim.results.wording.settlements import on_time, rounded
from chainsim.support.text.amounts import amount
from chainsim.support.text.prose import first_few, listed
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.scales import Scale, scale_of
from nodes.ledger import transactions as tx

HEADINGS: Final[dict[Column, str]] = {column: column.replace("_", " ") for column in COLUMNS}

SOURCES: Final = {
    "plan": "",
    "chain": "a deployment has no plan, so only requests that reached the chain are counted",
    "obligations": "the version that recorded this run counted only obligations on the ledger",
}
"""What the totals of each source leave out."""

MAX_ASSETS: Final = 2
"""The number of assets whose amounts a phrase gives."""


def money(summary: Settlements, minor: int, asset: str) -> str:
    """Format an amount of a currency, or of a series that occurs in ``summary``."""
    return amount(minor, asset, summary.units.get(asset, ""), summary.details.decimals)


def scale(summary: Settlements, amounts: Iterable[int], asset: str) -> Scale:
    """The scale for a table of these amounts."""
    return scale_of(amounts, asset, summary.units.get(asset, ""), summary.details.decimals)


def scaled(part: Sum, unit: Scale) -> str:
    """Format the value of some rows for a table that states its scale."""
    if part.unknown == part.count:
        return "unknown" if part else "none"
    return "at least " * bool(part.unknown) + unit.number(part.value)


def value(summary: Settlements, part: Sum, asset: str, *, is_exact: bool = True) -> str:
    """Format the value of some rows, which may be partly unknown."""
    if part and part.unknown == part.count:
        return f"an unknown amount of {asset}"
    text = (money if is_exact else rounded)(summary, part.value, asset)
    return "at least " * bool(part.unknown) + text


def values(summary: Settlements, part: Part, limit: int | None = None) -> str:
    """The value of one part in each asset, or in the first ``limit`` ones; empty without rows."""
    return in_assets(summary, {it.asset: it.part(part) for it in summary.totals}, limit)


def is_commodity(summary: Settlements, asset: str) -> bool:
    """Whether an asset is counted in a unit such as ounces, and not in the code of a currency."""
    return not summary.units.get(asset, "").isupper() and asset in summary.units


def in_assets(summary: Settlements, sums: Mapping[str, Sum], limit: int | None = MAX_ASSETS) -> str:
    """List rounded values by asset, money first; those after ``limit`` have no amount."""
    assets = sorted((it for it in sums if sums[it]), key=lambda it: is_commodity(summary, it))
    words = [value(summary, sums[asset], asset, is_exact=False) for asset in assets]
    if limit is not None and words[limit:]:
        last, *others = assets[limit:]
        words[limit:] = [plural(len(words) - limit, "other asset") if others else f"some {last}"]
    return listed(words)


def heading(summary: Settlements, column: Column, is_cut_short: bool = False) -> str:
    """The heading of a column. In a run that is cut short, what is overdue has not failed yet."""
    if column == "on_time":
        return on_time(summary.details)
    return "overdue or failed" if is_cut_short and column == "failed" else HEADINGS[column]


def outcomes(
    summary: Settlements, line: Line, *, is_cut_short: bool = False
) -> Iterator[tuple[Column, str]]:
    """Yield a phrase for each outcome of a line that has rows: ``2 late (5.00 EUR)``."""
    for column in COLUMNS[1:]:
        if part := line.part(column):
            worth = value(summary, part, line.asset)
            yield column, f"{part.count:,} {heading(summary, column, is_cut_short)} ({worth})"


def failed(summary: Settlements, *, is_cut_short: bool = False) -> str:
    """A phrase on all that is unpaid, failed or unsold; empty if there is none. If the run
    ``is_cut_short``, overdue rows could still have settled."""
    if summary.blocked:
        summary = _without_blocked(summary)
    if is_cut_short and summary.details.count("unpaid", "unsold"):
        verb = "had failed or was overdue" if summary.details.count("failed") else "was overdue"
        return _harm(summary, "failed", verb)
    unsold = summary.details.count("unsold")
    if unsold and unsold == summary.count("failed"):
        series = first_few(it.series for it in summary.details.totals if it.outcome == "unsold")
        words = f"{values(summary, 'failed', MAX_ASSETS)} of {listed(series)}"
        return attributed(summary, f"{words} (face value) stayed unsold", "failed")
    verb = "failed to settle" + " or stayed unsold" * bool(unsold)
    failures = [setback for setback in summary.setbacks or () if setback.result in FAILURES]
    if failures and all(setback.order for setback in failures):
        verb = "was blocked by an order only with the faults"
    elif not_due := [each for each in failures if each.is_foreseen and not each.defaults]:
        verb += " or was still unpaid"
        if not_due == failures:
            verb = "was still unpaid at the end, before its deadline"
    return _harm(summary, "failed", verb)


def failed_or_blocked(summary: Settlements) -> str:
    """A phrase on the whole column of failures, which includes what orders rightly blocked."""
    if summary.blocked:
        return _harm(summary, "failed", "failed to settle or was blocked")
    return failed(summary)


def by_asset(setbacks: Iterable[Setback]) -> dict[str, Sum]:
    """The totals of some setbacks in each asset."""
    sums: dict[str, Sum] = {}
    for setback in setbacks:
        part = Sum(setback.count, setback.value, setback.unknown)
        sums[setback.asset] = sums.get(setback.asset, Sum()) + part
    return sums


def _without_blocked(summary: Settlements) -> Settlements:
    """The summary whose totals of failures leave out what orders rightly blocked."""
    failures = [each for each in summary.setbacks or () if each.result in FAILURES]
    failures = [each for each in failures if not each.is_rightly_blocked]
    whole = by_asset(failures)
    anyway = by_asset(each for each in failures if each.origin == "anyway")
    totals = (
        replace(
            line, failed=whole.get(line.asset, Sum()), failed_anyway=anyway.get(line.asset, Sum())
        )
        for line in summary.totals
    )
    return replace(summary, totals=tuple(totals), exchanges={**summary.exchanges, "failed": 0})


def blocked(summary: Settlements) -> str:
    """A phrase on all that orders rightly blocked; empty if there is none."""
    worth = in_assets(summary, by_asset(summary.blocked))
    orders = first_few(f"a {tx.NOUNS[it.order.type]}" for it in summary.blocked if it.order)
    return worth and f"{worth} was blocked by {' or '.join(orders)}"


def defaulted(summary: Settlements) -> str:
    """A phrase on all that issuers lacked the cash to pay; empty if there is none. If nothing else
    failed, it includes the phrase of ``failed``."""
    sums: dict[str, Sum] = {}
    series = []
    for setback in summary.setbacks or ():
        for debt in setback.defaults:
            sums[setback.asset] = sums.get(setback.asset, Sum()) + Sum(debt.count, debt.value)
            series.append(debt.series)
    if not sums:
        return ""
    if is_only_default(summary):
        return f"{failed(summary)}: the issuer defaulted"
    return (
        f"the issuer of {listed(first_few(series))} defaulted on {in_assets(summary, sums, None)}"
    )


def is_only_default(summary: Settlements) -> bool:
    """Whether every failure is an issuer's default."""
    failures = (each for each in summary.setbacks or () if each.result in FAILURES)
    return all(each.defaults == each.business for each in failures)


def queue_overflow(summary: Settlements) -> str:
    """A phrase on the rows that found the ledger's queue full; empty if there are none."""
    if not summary.queue_overflow:
        return ""
    return f"the ledger's queue was full and refused {plural(summary.queue_overflow, 'settlement')}"


def late(summary: Settlements) -> str:
    """A phrase on all that settled after it was due; empty if there is none."""
    verb = "missed the close and settled late" if summary.missed_close else "settled late"
    return _harm(summary, "late", verb)


def _subjects(summary: Settlements, part: Breach) -> list[Total]:
    """The totals by subject that make up a part; none if the summary had no room for all."""
    totals = [total for total in summary.details.totals if COLUMN_OF.get(total.outcome) == part]
    return totals if sum(total.count for total in totals) == summary.count(part) else []


def _described(total: Total) -> str:
    """A subject for a sentence, whose reader doesn't know the id of an auction or offer."""
    if total.kind == "allotment":
        return f"{plural(total.count, total.kind)} in the sale of {total.series}"
    return subject(total)


def _harm(summary: Settlements, part: Breach, verb: str) -> str:
    if not (count := summary.count(part)):
        return ""
    totals = _subjects(summary, part)
    what = f"{count:,} of {plural(summary.count('due'), 'settlement')}"
    if len(totals) == 1:
        what = _described(totals[0])
    return attributed(summary, f"{values(summary, part, MAX_ASSETS)} {verb} ({what})", part)


def attributed(summary: Settlements, words: str, part: Breach, if_all: str = "") -> str:
    """Complete a phrase on ``part`` with the faults' share in it, or with ``if_all``."""
    if summary.has_offsets(part):  # The share is a net amount, which describes no set of rows.
        return words
    caused = {line.asset: line.caused(part) for line in summary.totals}
    if part == "late" and _is_later_still(summary):
        if any(caused.values()):
            return f"{words}, {in_assets(summary, caused)} of it only with the faults"
        return f"{words}, and later than without the faults"
    if not any(caused.values()):
        return f"{words}, but not because of the faults"
    if any(caused[line.asset] != line.part(part) for line in summary.totals):
        return f"{words}, only {in_assets(summary, caused)} of it because of the faults"
    return words + if_all


def _is_later_still(summary: Settlements) -> bool:
    """Whether the faults further delayed a row that is late without them too."""
    if summary.setbacks is not UNSET:
        return any(setback.result == "later" for setback in summary.setbacks)
    twins = (row.baseline for row in summary.details.worst)
    return any(twin and (twin.outcome, twin.effect) == ("late", "delayed") for twin in twins)


def extension(summary: Settlements) -> str:
    """A clause on the extension of the day that was used or needed; empty if there is none."""
    failed = sum(line.caused("failed").count for line in summary.totals)
    return describe(summary.extension, failed) if summary.extension else ""


def still_open(summary: Settlements) -> str:
    """A phrase on all that is neither settled nor past due; empty if there is none."""
    if not (count := summary.count("open")):
        return ""
    state = "open or blocked by an order" if summary.waits_only_for_orders else "open"
    return f"{values(summary, 'open', MAX_ASSETS)} remained {state} ({plural(count, 'settlement')})"


def delayed(summary: Settlements) -> str:
    """A phrase on all that settled in time, but later than planned or, if the runs were compared,
    later than without the faults; empty if there is none."""
    if summary.is_compared:
        return _delayed_by_faults(summary)
    if not (count := summary.count("delayed")):
        return ""
    longest = long_duration(max(it.longest_delay_us for it in summary.totals))
    delay = f"up to {longest}" if count > 1 else longest
    sums = values(summary, "delayed", MAX_ASSETS)
    if summary.details.had_deadlines:
        return f"{sums} was delayed by {delay}, but met its deadline"
    return f"{sums} settled {delay} later than planned"


def _settled_but(summary: Settlements) -> str:
    return "settled on time, but" if summary.details.had_deadlines else "settled"


def _delayed_by_faults(summary: Settlements) -> str:
    delay = ""
    if summary.setbacks is UNSET:  # older summaries don't have the length that the faults added
        sums = {line.asset: line.caused("delayed") for line in summary.totals}
    else:
        caused = [it for it in summary.setbacks if (it.result, it.origin) == ("delayed", "faults")]
        sums = by_asset(caused)
        delay = f"up to {long_duration(max((it.longest_us for it in caused), default=0))} "
    worth = in_assets(summary, sums)
    return worth and f"{worth} {_settled_but(summary)} {delay}later than without the faults"


def escaped_value(summary: Settlements) -> str:
    """The value that escaped orders of authorities; empty if there is none."""
    sums: dict[str, Sum] = {}
    for escape in summary.escapes or ():
        sums[escape.asset] = sums.get(escape.asset, Sum()) + Sum(escape.count, escape.value)
    return in_assets(summary, sums)


def escaped(summary: Settlements) -> str:
    """A phrase on the value that escaped orders of authorities; empty if there is none."""
    return f"{escaped_value(summary)} escaped an authority's order" if summary.escapes else ""


def extra(summary: Settlements) -> str:
    """A phrase on all that would not have settled without the faults; empty if ``escaped`` tells
    all of it."""
    if summary.count("extra") == sum(escape.count for escape in summary.escapes or ()):
        return ""
    sums = values(summary, "extra", MAX_ASSETS)
    if summary.escapes:
        sums = f"in all, {sums}"
    return f"{sums} settled only because of the faults"


def missed_bids(summary: Settlements) -> str:
    """A phrase on the bids and orders that their sales went ahead without; empty without any."""
    orders = summary.missed_orders or 0
    bids = summary.missed_bids - orders
    phrases = [f"{plural(bids, 'bid')} that would have won missed the auction"] * bool(bids)
    phrases += [f"{plural(orders, 'order')} missed an offer that others filled"] * bool(orders)
    return " and ".join(phrases)


def changed(changes: Changes, *, with_party: bool = True) -> str:
    """A phrase on the final balances that the faults changed, and on the party that has lost the
    most cash; a party that holds something else in return comes second."""
    if not changes.balance_count:
        return ""
    count = f"the faults changed {plural(changes.balance_count, 'balance')}"
    costs = [it for it in changes.costs if it.difference]
    if not costs or not with_party:
        return count
    gainers = {it.party for it in costs if it.difference > 0}
    costs.sort(key=lambda it: (it.party in gainers, it.asset in changes.units, it.difference > 0))
    words = [difference(changes, it) for it in costs if it.party == costs[0].party]
    words[MAX_ASSETS:] = ["other differences"] * bool(words[MAX_ASSETS:])
    return f"{costs[0].party} ends with {' and '.join(words)} ({count})"


def main_cause(causes: Sequence[Cause]) -> str:
    """A phrase on the first of some causes, without the description of its outage."""
    label = "main cause" if len({cause.root for cause in causes}) > 1 else "cause"
    return f"{label}: {brief_cause(causes[0])}" if causes else ""


def impact_figure(summary: Settlements, it: Impact, name: str) -> str:
    """Format one amount of an impact, marked if it is a lower bound."""
    return "at least " * it.is_lower_bound(name) + money(summary, it.figure(name), it.asset)


def impact(summary: Settlements) -> Iterator[str]:
    """A phrase for each asset in which the faults made settlements fail, be late or stay open,
    after one on any value that escaped."""
    if summary.escapes:
        yield escaped(summary)
    for it in (it for it in summary.shown.impacts if it.count or it.at_least):
        value = impact_figure(summary, it, "value_failed_or_late")
        liquidity = impact_figure(summary, it, "extra_liquidity")
        harm = f"{value} failed or late"
        if it.value_failed is not UNSET:
            parts = (
                (impact_figure(summary, it, f"value_{part}"), part) for part in get_args(Breach)
            )
            harm = " and ".join(map(" ".join, parts))
        words = [harm]
        words += [f"{money(summary, it.still_open, it.asset)} still open"] * bool(it.still_open)
        words += [f"{liquidity} of extra liquidity"] * bool(it.extra_liquidity)
        yield "; ".join(filter(None, (*words, conversion(it.per_usd_e4))))


def urgent(summary: Settlements) -> Iterator[str]:
    """A phrase on the urgent payments in each asset that has any."""
    for total in summary.shown.total_harm:
        if not (harm := total.urgent):
            continue
        unsettled = rounded(summary, harm.value_unsettled, harm.asset)
        words = f"{unsettled} of {rounded(summary, harm.value_due, harm.asset)} unsettled"
        if harm.value_settled_late:
            words += f", {rounded(summary, harm.value_settled_late, harm.asset)} late"
        if harm.at_least:
            words += ", and some still waited at the end"
        if harm.mean_delay_us is not None:
            bound = "at least " if harm.delay_at_least else ""
            words += f"; mean delay {bound}{long_duration(harm.mean_delay_us)}"
        yield words


def conversion(per_usd_e4: Mapping[str, int]) -> str:
    """A phrase on the rates at which currencies were added; empty if there are none."""
    rates = (f"{Decimal(it).scaleb(-4).normalize():,f} {code}" for code, it in per_usd_e4.items())
    return f"currencies are added at 1 USD = {' = '.join(rates)}" if per_usd_e4 else ""


def waits(held: HoldUp) -> str:
    """For how long value was held up before it settled; the average is weighted by value."""
    longest, mean = map(long_duration, (held.duration_us, held.mean_wait_us))
    return (
        f"up to {longest}" if mean == longest else f"up to {longest} ({mean} on average, by value)"
    )
