"""Counts the requests that a ``censor`` fault kept out of its blocks."""

from __future__ import annotations

from collections import Counter

from chainsim.results.changes.censorship import Censorship
from chainsim.results.spans import NEVER_US
from chainsim.results.summary_parts.node_values import Censored, FaultLine
from chainsim.results.transactions.request_log import RequestRow
from chainsim.results.transactions.requests import Requests
from scenarios.faults.byzantine import ByzantineFault


def censored_in(
    period: FaultLine, fault: ByzantineFault, requests: Requests, censorship: Censorship
) -> tuple[Censored, ...]:
    """The targeted requests that were sent during one period of a fault, and that still waited for
    a proposal while one of its validators led; by party and type, in order of first occurrence."""
    is_aimed = fault.clients or fault.transactions
    counts = Counter[tuple[str, str]]()
    accepted = Counter[tuple[str, str]]()
    for row in requests.rows:
        if row.plan is None or row.sent_us is None or row.sent_us < period.from_us:
            continue
        if is_aimed and row.plan.party not in fault.clients and row.type not in fault.transactions:
            continue
        until_us = min(period.until_us or NEVER_US, _proposed_us(row))
        if row.sent_us < until_us and censorship.of(row, 0, until_us).keys() & period.nodes:
            counts[row.plan.party, row.type] += 1
            accepted[row.plan.party, row.type] += row.succeeded
    return tuple(Censored(*key, count, accepted[key]) for key, count in counts.items())


def _proposed_us(row: RequestRow) -> int:
    """When a request ceased to wait for a proposal, because it got one or was given up."""
    return (row.batch and row.batch.proposed_us) or row.refused_us or NEVER_US
