"""Reconstructs, from the summary of a run by an older release, values that newer summaries store.

This lets reports show old runs, though some values can only be marked as unknown. A *row* is one
settlement. Its ``baseline`` is the same settlement in the run without faults, and a loss that
happens *anyway* occurs in that run too. A ``Setback`` is a group of failed or late rows.
"""

from collections.abc import Iterator
from typing import cast, get_args

from msgspec.structs import replace

from chainsim.results.figures.money.loss_attribution import COLLECTIVE, simplify_cause
from chainsim.results.values.changes import merge_causes
from chainsim.results.values.highlights import Completion
from chainsim.results.values.money.obligations import MINUTES_PER_DAY
from chainsim.results.values.money.setbacks import Business, Ground, Origin, Setback
from chainsim.results.values.money.totals import COLUMN_OF, Breach, Line, Settlements, TotalHarm
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.service.voters import ValidatorSet, Voters
from chainsim.results.values.summary import RunSummary
from consensus.declaring.lookup import known
from consensus.types import max_byzantine, quorum_size


def legacy_completion(summary: RunSummary) -> Completion:
    """Judges whether all business settled despite the outages, for a summary up to release 0.7.0.

    Such a summary lists only the largest rows, so the result may be "unknown". It is "missed" if
    the faults made a row miss a deadline that fell into an outage. It is "apart" if all business
    settled, apart from rows that fail or are late anyway.
    """
    money = summary.money
    outages = summary.service.spans(*OUTAGE_STATES)
    for row in money.details.worst:
        is_caused = row.baseline and not row.baseline.shares(row.outcome)
        if is_caused and row.due_us and row.due_us - 1 in outages:
            return "missed"
    if money.has_harm_by_faults or money.count("open"):
        return "unknown"
    return "apart" if money.count("failed") or money.count("late") else "complete"


def legacy_harm(money: Settlements) -> tuple[TotalHarm, ...]:
    """Returns the harm per asset for a summary up to release 0.7.0, which has the failed and late
    value, but no delays or rates."""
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


def legacy_setbacks(summary: RunSummary) -> Iterator[Setback]:
    """Yields a ``Setback`` for each failed or late total in a summary up to release 0.7.0, split
    into what the faults caused and what went wrong anyway."""
    money = summary.money
    causes = [simplify_cause(cause) for cause in money.causes]
    is_one_kind = len({cause and (cause.kind, bool(cause.outage)) for cause in causes}) == 1
    # Name a cause only if there is a single fault. With several, the one that made a row miss its
    # deadline may explain only a part of the delay.
    has_one_cause = is_one_kind and len(summary.effective_faults) == 1
    yield from _worsened_late_setbacks(money)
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
                        cause=merge_causes(causes)
                        if has_one_cause and origin == "faults"
                        else None,
                        asset=line.asset,
                        count=share.count,
                        value=share.value,
                        unknown=share.unknown,
                    )
                    # The details mix rows that the faults caused with the others, so they can
                    # only be used if all rows have the same origin.
                    yield setback if caused and anyway else _add_details(setback, money, line, part)
                origin = "anyway"


def _worsened_late_setbacks(money: Settlements) -> Iterator[Setback]:
    """Yields a setback for each listed row that is late anyway, but later still with the faults."""
    for row in money.details.worst:
        baseline = row.baseline
        if baseline and (baseline.outcome, baseline.effect) == ("late", "delayed"):
            yield Setback(
                result="later",
                origin="faults",
                ground="unknown",
                asset=row.currency or row.series,
                count=1,
                value=row.amount or row.quantity,
                longest_us=row.late_us,
                baseline_us=max(0, (baseline.settled_us or 0) - (row.due_us or 0)),
            )


def _add_details(setback: Setback, money: Settlements, line: Line, part: Breach) -> Setback:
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


def legacy_voters(summary: RunSummary) -> Voters:
    """Returns the validator sets and their quorums for a summary up to release 0.10.0, which
    records only who joined and left."""
    first = (node for node in summary.nodes if not node.terms or node.terms[0].from_height == 1)
    ids = tuple(node.id for node in first)
    members = {0: ids}
    if summary.highlights:
        for change in summary.highlights.reconfigurations:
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
