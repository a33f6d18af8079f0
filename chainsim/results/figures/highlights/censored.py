"""Counts the requests that Byzantine validators kept out of the ledger, for the run's summary.

A censor either leaves a request out of its proposals, or *deceives* the client with a reply that
reports success before the request was executed. A ``FaultLine`` is one period in which a fault was
active. ``fault.traits`` has the flags of the fault's Byzantine behaviour.
"""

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
"""The shortest delay that counts as censorship if the attacker's real aim is a double spend."""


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
    """Whether the fault's validators censored this request during ``period``: they delayed its
    proposal, or gave its client a false result."""
    until_us = min(period.until_us or NEVER_US, _proposed_us(row))
    if row.plan is None or row.sent_us is None or until_us <= max(row.sent_us, period.from_us):
        return False
    # Deceiving a client works even for validators that don't lead.
    if _was_deceived(row, fault):
        return period.from_us <= (row.final_us or 0) and fault.selects(row.plan.party, row.type)
    # A censoring leader drops requests as they arrive. A request that was sent before the fault
    # began, and was proposed after all, may have been in its pool already.
    if row.sent_us < period.from_us and row.batch and not fault.traits.TAKES_LEAD:
        return False
    # Validator -> the time for which it censored the request.
    censors = censorship.of(row, period.from_us, until_us, period.index)
    # A double-spend attack (``CONFLICTS``) briefly delays every payment as a side effect.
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
    """The time at which a request was proposed, or else given up; ``NEVER_US`` if neither."""
    return (row.batch and row.batch.proposed_us) or row.refused_us or NEVER_US
