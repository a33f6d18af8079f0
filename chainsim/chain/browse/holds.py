"""Finds in a stored trace the step or the absent party for which a request was held."""

from __future__ import annotations

from typing import Final

from msgspec import UNSET

from chainsim.chain.browse import traced
from chainsim.chain.browse.source import Source
from chainsim.chain.lookup import RequestRow
from chainsim.trace.records import AccessChanged, Awaited, Deferred, Offered
from scenarios.values.client_ids import party_of

_TRACED: Final = rb'"record":"(?:offered|awaited|deferred|access)"'


def holds(source: Source, until_us: int) -> dict[RequestRow, str]:
    """For the requests that were released by a time, a phrase such as ``for bob#3 (TRANSFER)``."""
    requests = {(row.client, row.ticket): row for row in source.request_of.values()}
    steps: dict[object, RequestRow] = {}
    absent: dict[object, str] = {}
    is_candidate: dict[str, bool] = {}
    phrases = {}
    for record in traced.records(source.trace, _TRACED, [(0, until_us)]):
        if isinstance(record, AccessChanged):
            is_candidate[record.node] = record.granted
        elif isinstance(record, Awaited | Deferred):
            role = "candidate" if is_candidate.get(record.node) else "absent party"
            absent[record.step] = f"{role} {party_of(record.node)}"
        elif isinstance(record, Offered) and record.step is not UNSET:
            if not (request := requests.get((record.node, record.ticket))):
                continue
            awaited = []
            if party := absent.get(record.step) or absent.get(record.waited_for):
                awaited.append(f"for the {party}")
            if earlier := steps.get(record.waited_for):
                awaited.append(f"for the step {earlier.party}#{earlier.number} ({earlier.type})")
            steps[record.step], phrases[request] = request, " and ".join(awaited)
    return phrases
