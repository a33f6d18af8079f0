"""Prepares a run's setbacks for its story, also from the summaries of older releases."""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast, get_args

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.changes.values import joint
from chainsim.results.money.summary.obligations import MINUTES_PER_DAY
from chainsim.results.money.summary.setback_values import Business, Ground, Origin, Parties, Setback
from chainsim.results.money.summary.setbacks import COLLECTIVE, plain_cause
from chainsim.results.money.summary.values import COLUMN_OF, Breach, Line, Settlements
from chainsim.results.story.names import Names
from chainsim.results.summary import RunSummary


def named_setbacks(summary: RunSummary, names: Names) -> Iterator[Setback]:
    """Yield the setbacks of a fresh or stored run, with names in place of the parties' ids."""

    def named(parties: Parties) -> Parties:
        return replace(parties, largest=tuple(map(names.party, parties.largest)))

    stored = summary.money.setbacks
    for setback in _recorded(summary) if stored is UNSET else stored:
        yield replace(
            setback,
            order=setback.order and names.in_order(setback.order),
            payers=named(setback.payers),
            payees=named(setback.payees),
            cause=setback.cause and names.in_cause(setback.cause),
        )


def _recorded(summary: RunSummary) -> Iterator[Setback]:
    """The failed and late totals of a summary up to release 0.7.0, with what is certain of them."""
    money = summary.money
    causes = [plain_cause(cause) for cause in money.causes]
    is_one_kind = len({cause and (cause.kind, bool(cause.outage)) for cause in causes}) == 1
    # With several faults, the cause of a missed deadline need not explain the whole delay.
    is_clear = is_one_kind and len(summary.effective_faults) == 1
    yield from _later_still(money)
    for part in get_args(Breach):
        for line in money.totals:
            caused = line.caused(part)
            anyway = line.failed_anyway if part == "failed" else line.late_anyway
            origin: Origin = "faults" if money.is_compared else "unknown"
            for share in (caused, anyway):
                if share:
                    setback = Setback(
                        result=part,
                        origin=origin,
                        ground="unknown",
                        cause=joint(causes) if is_clear and origin == "faults" else None,
                        asset=line.asset,
                        count=share.count,
                        value=share.value,
                        unknown=share.unknown,
                    )
                    # The details don't say which of their rows the faults caused.
                    yield setback if caused and anyway else _detailed(setback, money, line, part)
                origin = "anyway"


def _later_still(money: Settlements) -> Iterator[Setback]:
    """The listed rows that are late in both runs, but later with the faults."""
    for row in money.details.worst:
        twin = row.baseline
        if twin and (twin.outcome, twin.effect) == ("late", "delayed"):
            yield Setback(
                result="later",
                origin="faults",
                ground="unknown",
                asset=row.currency or row.series,
                count=1,
                value=row.amount or row.quantity,
                longest_us=row.late_us,
                baseline_us=max(0, (twin.settled_us or 0) - (row.due_us or 0)),
            )


def _detailed(setback: Setback, money: Settlements, line: Line, part: Breach) -> Setback:
    """Add the business and the reason, if the summary's limited lists have all of the rows."""
    details = money.details
    key = line.asset, part
    totals = [
        t for t in details.totals if (t.currency or t.series, COLUMN_OF.get(t.outcome)) == key
    ]
    if sum(total.count for total in totals) != setback.count:
        return setback
    business = (
        Business(t.kind, t.series, 1 if t.kind in COLLECTIVE else t.count, t.amount or 0)
        for t in totals
    )
    minutes = max(total.late_minutes for total in totals)
    longest_us = minutes * details.day_us // MINUTES_PER_DAY
    setback = replace(setback, business=tuple(business), longest_us=longest_us)
    for result in ("unpaid", "unsold"):
        if all(total.outcome == result for total in totals):
            setback = replace(setback, result=result)
    rows = [r for r in details.worst if (r.currency or r.series, COLUMN_OF.get(r.outcome)) == key]
    failures = {row.failure for row in rows}
    if len(rows) == setback.count and len(failures) == 1 and (failure := failures.pop()):
        return replace(setback, ground=cast(Ground, failure.kind), code=failure.code)
    return setback
