"""Counts the requests that a censoring fault kept out of the ledger."""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from chainsim.results.changes.censorship import Censorship
from chainsim.results.spans import NEVER_US
from chainsim.results.summary_parts.node_values import Censored, FaultLine
from chainsim.results.transactions.request_log import RequestRow
from chainsim.results.transactions.requests import Requests
from scenarios.faults.byzantine import ByzantineFault

MOMENT_US: Final = 1_000_000


def censored_in(
    period: FaultLine, fault: ByzantineFault, requests: Requests, censorship: Censorship
) -> tuple[Censored, ...]:
    """The targeted requests that were sent during one period of a fault, and that still waited for
    a proposal while its validators could keep them out; by party and type, the earliest first."""
    groups = defaultdict[tuple[str, str], list[RequestRow]](list)
    for row in requests.rows:
        if row.plan is None or row.sent_us is None or row.sent_us < period.from_us:
            continue
        until_us = min(period.until_us or NEVER_US, _proposed_us(row))
        if until_us <= row.sent_us:
            continue
        censors = censorship.of(row, 0, until_us, period.index)
        # A double spend holds each payment for a moment, which is not worth telling beside it.
        is_brief = fault.traits.CONFLICTS and censors.total() < MOMENT_US
        if censors.keys() & period.nodes and not is_brief:
            groups[row.plan.party, row.type].append(row)
    return tuple(_totals(*key, rows, requests.end_us) for key, rows in groups.items())


def _totals(party: str, type_: str, rows: list[RequestRow], end_us: int) -> Censored:
    unexecuted = [row for row in rows if row.executed_us is None]
    return Censored(
        party,
        type_,
        count=len(rows),
        accepted=sum(row.succeeded for row in rows),
        unexecuted=len(unexecuted),
        faked=sum(row.is_faked for row in rows),
        longest_us=max(min(_proposed_us(row), end_us) - (row.sent_us or 0) for row in rows),
    )


def _proposed_us(row: RequestRow) -> int:
    """When a request ceased to wait for a proposal, because it got one or was given up."""
    return (row.batch and row.batch.proposed_us) or row.refused_us or NEVER_US
