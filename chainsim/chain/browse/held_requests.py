"""Explains why a request was held back before its client could send it.

A scenario's *step* (one planned action) may wait for the result of an earlier step, or for a party
that is absent. A *candidate* is a node that waits to become a validator. Only the run's trace, its
stored log of events, says what a step waited for.
"""

from typing import Final

from msgspec import UNSET

from chainsim.chain.browse import traced
from chainsim.chain.browse.source import Source
from chainsim.chain.lookup import RequestRow
from chainsim.trace.records import AccessChanged, Awaited, Deferred, Offered
from scenarios.values.client_ids import party_of

_TRACED: Final = rb'"record":"(?:offered|awaited|deferred|access)"'
"""Matches the lines of the trace that ``holds`` needs, so that no others are decoded."""


def holds(source: Source, until_us: int) -> dict[RequestRow, str]:
    """Maps each request that reached its client by ``until_us`` to a phrase on what it had waited
    for, such as ``for the step bob#3 (TRANSFER)``; "" if it had waited for nothing."""
    # A ticket identifies a request at its client, even before the request has a number.
    requests = {(row.client, row.ticket): row for row in source.request_of.values()}
    request_of_step: dict[object, RequestRow] = {}
    absentee_of_step: dict[object, str] = {}
    is_candidate: dict[str, bool] = {}
    phrases = {}
    for record in traced.records(source.trace, _TRACED, [(0, until_us)]):
        if isinstance(record, AccessChanged):
            is_candidate[record.node] = record.granted
        elif isinstance(record, Awaited | Deferred):
            # The step had to wait for this node.
            role = "candidate" if is_candidate.get(record.node) else "absent party"
            absentee_of_step[record.step] = f"{role} {party_of(record.node)}"
        elif isinstance(record, Offered) and record.step is not UNSET:
            # The step's request was handed to its client.
            if not (request := requests.get((record.node, record.ticket))):
                continue
            awaited = []
            # An absent node holds up a step directly, or through the step that it waited for.
            party = absentee_of_step.get(record.step) or absentee_of_step.get(record.waited_for)
            if party:
                awaited.append(f"for the {party}")
            if earlier := request_of_step.get(record.waited_for):
                awaited.append(f"for the step {earlier.party}#{earlier.number} ({earlier.type})")
            request_of_step[record.step] = request
            phrases[request] = " and ".join(awaited)
    return phrases
