"""Counts the requests that Byzantine validators kept out of the ledger, for the run's summary.

A censor either leaves a request out of its proposals, or *deceives* the client with a reply that
reports success before the request was executed. A ``FaultLine`` is one period of a fault.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.censorship import Censorship
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.nodes import Censored, FaultLine
from chainsim.results.values.spans import NEVER_US
from nodes.ledger.values.codes import OK
from scenarios.faults.byzantine import ByzantineFault

MOMENT_US: Final = 1_000_000
"""A validator that attempts a double spend counts as a censor only if it delays a request this
long."""


def censored_in(
    period: FaultLine, fault: ByzantineFault, requests: Requests, censorship: Censorship
) -> tuple[Censored, ...]:
    """The requests that one period of a fault kept out, by party and type, the earliest first."""
    groups = defaultdict[tuple[str, str], list[RequestRow]](list)
    for row in requests.rows:
        if row.plan and _was_kept_out(row, period, fault, censorship):
            groups[row.plan.party, row.type].append(row)
    return tuple(_totals(*key, rows, fault, requests.end_us) for key, rows in groups.items())


def _was_kept_out(
    row: RequestRow, period: FaultLine, fault: ByzantineFault, censorship: Censorship
) -> bool:
    """Whether a targeted request waited for a proposal while the fault's validators could deny it
    one, or got a false result from them."""
    until_us = min(period.until_us or NEVER_US, _proposed_us(row))
    if row.plan is None or row.sent_us is None or until_us <= max(row.sent_us, period.from_us):
        return False
    if _was_deceived(row, fault):  # that needs neither lead nor quorum
        return period.from_us <= (row.final_us or 0) and fault.selects(row.plan.party, row.type)
    if row.sent_us < period.from_us and row.batch and not fault.traits.TAKES_LEAD:
        return False  # a leader drops requests on arrival, so it may have had this one already
    censors = censorship.of(row, period.from_us, until_us, period.index)
    # An attempt to spend twice delays each payment briefly, which is not worth reporting as well.
    is_brief = fault.traits.CONFLICTS and censors.total() < MOMENT_US
    return bool(censors.keys() & period.nodes) and not is_brief


def _was_deceived(row: RequestRow, fault: ByzantineFault) -> bool:
    """Whether the client accepted a success before any validator had executed its request."""
    is_early = (row.final_us or NEVER_US) < (row.executed_us or NEVER_US)
    return fault.traits.ONLY_DECEIVES_CLIENTS and row.code == OK and is_early


def _totals(
    party: str, type_: str, rows: list[RequestRow], fault: ByzantineFault, end_us: int
) -> Censored:
    unexecuted = [row for row in rows if row.executed_us is None]
    return Censored(
        party,
        type_,
        count=len(rows),
        accepted=sum(row.succeeded for row in rows),
        unexecuted=len(unexecuted),
        faked=sum(row.is_faked for row in rows),
        deceived=sum(_was_deceived(row, fault) for row in rows),
        longest_us=max(min(_proposed_us(row), end_us) - (row.sent_us or 0) for row in rows),
        wait_us=max(
            (row.executed_us or row.refused_us or end_us) - (row.sent_us or 0) for row in rows
        ),
    )


def _proposed_us(row: RequestRow) -> int:
    """When a request ceased to wait for a proposal, because it got one or was given up."""
    return (row.batch and row.batch.proposed_us) or row.refused_us or NEVER_US
