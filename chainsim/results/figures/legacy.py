"""Reconstructs, from the summary of a run by an older release, values that newer summaries store.

This lets reports show old runs, though some values can only be marked as unknown. A *row* is one
settlement, and its *twin* the same settlement in the run without faults. A ``Setback`` is a group
of failed or late rows, and a ``Completion`` says whether settlement completed despite an outage.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast, get_args

from msgspec.structs import replace

from chainsim.results.figures.money.loss_attribution import COLLECTIVE, plain_cause
from chainsim.results.values.changes import joint
from chainsim.results.values.highlights import Completion
from chainsim.results.values.money.obligations import MINUTES_PER_DAY
from chainsim.results.values.money.setbacks import Business, Ground, Origin, Setback
from chainsim.results.values.money.totals import COLUMN_OF, Breach, Line, Settlements, TotalHarm
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.service.voters import ValidatorSet, Voters
from chainsim.results.values.summary import RunSummary
from consensus.declaring.lookup import known
from consensus.types import max_byzantine, quorum_size


def recorded_completion(summary: RunSummary) -> Completion:
    """Judges the completion from a summary up to release 0.7.0, which lists only the largest
    rows."""
    money = summary.money
    stopped = summary.service.spans(*OUTAGE_STATES)
    for row in money.details.worst:
        is_caused = row.baseline and not row.baseline.shares(row.outcome)
        if is_caused and row.due_us and row.due_us - 1 in stopped:
            return "missed"
    if money.has_harm_by_faults or money.count("open"):
        return "unknown"
    return "apart" if money.count("failed") or money.count("late") else "complete"


def recorded_harm(money: Settlements) -> tuple[TotalHarm, ...]:
    """The harm of a run up to release 0.7.0, which recorded values, but no delay and no rates."""
    return tuple(
        TotalHarm(
            asset=line.asset,
            value_due=line.due.value,
            value_unsettled=line.failed.value,
            value_settled_late=line.late.value,
            at_least=bool(line.open or line.failed.unknown or line.late.unknown),
        )
        for line in money.totals
    )


def recorded_setbacks(summary: RunSummary) -> Iterator[Setback]:
    """Yields a ``Setback`` for each failed or late total in a summary up to release 0.7.0, split
    into what the faults caused and what went wrong anyway."""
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
    """Adds the kinds of settlement and their common reason to a setback, if the summary's truncated
    lists cover all of its rows."""
    details = money.details
    key = line.asset, part
    totals = [
        total
        for total in details.totals
        if (total.currency or total.series, COLUMN_OF.get(total.outcome)) == key
    ]
    if sum(total.count for total in totals) != setback.count:
        return setback
    business = (
        Business(
            total.kind,
            total.series,
            1 if total.kind in COLLECTIVE else total.count,
            total.amount or 0,
        )
        for total in totals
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


def recorded_voters(summary: RunSummary) -> Voters:
    """The voters of a run up to release 0.10.0, whose summary has only the validator sets."""
    first = (node for node in summary.nodes if not node.terms or node.terms[0].from_height == 1)
    ids = tuple(node.id for node in first)
    members = {0: ids}
    for change in summary.highlights.reconfigurations if summary.highlights else ():
        ids = members[change.at_us] = (
            *(id_ for id_ in ids if id_ not in change.left),
            *change.joined,
        )
    bound = known(summary.protocol).fault_bound
    sets = (
        ValidatorSet(at_us, ids, quorum_size(len(ids), bound), max_byzantine(len(ids), bound))
        for at_us, ids in members.items()
    )
    return Voters(tuple(sets))
