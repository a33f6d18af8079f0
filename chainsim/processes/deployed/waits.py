"""Finds the outages that a deployment's clients did not record from beginning to end.

The service periods follow the requests of running clients. That leaves out two kinds of wait:

- ``submit`` ended before its request was executed. The request is recorded, so a wait that the
  network caused is an outage.
- The request is in the chain but in no trace, as after a restore. Clients take request numbers from
  the clock, so the number is the earliest time at which it was sent. If that leaves room for an
  outage, the service is unknown.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping
from typing import Final

from chainsim.checks.context import CheckContext
from chainsim.results.history.run_history import History
from chainsim.results.history.service.tracker import ServiceTracker
from chainsim.results.values.service.periods import (
    OUTAGE_STATES,
    Period,
    append_uncovered,
    overlay,
    uncovered,
)
from chainsim.results.values.service.reasons import Reason
from chainsim.results.values.spans import Spans
from chainsim.trace import records
from chainsim.trace.records import Executed, NodeChanged, Record, Refused, Submitted
from consensus.messages import Batch
from consensus.types import NodeId
from scenarios.values.client_ids import client_id


class Waits:
    """Follows the merged trace of a deployment, and collects the waits that no client saw end."""

    def __init__(
        self,
        context: CheckContext,
        validators: Iterable[NodeId],
        unrecorded: Mapping[NodeId, Container[int]],
        origin_us: int,
    ) -> None:
        """``unrecorded`` has each client's request numbers that are only in the chain.
        ``origin_us`` is the start of the merged trace, counted from the deployment."""
        self._context: Final = context
        self._validators: Final = frozenset(validators)
        self._unrecorded: Final = unrecorded
        self._origin_us: Final = origin_us
        self._interval_us: Final = context.parameters.block_interval_us
        self._sent_us: Final[defaultdict[NodeId, dict[int, int]]] = defaultdict(dict)
        """By client and number: when each request was sent that no block contains yet."""
        self._left_us: Final[dict[tuple[NodeId, int], int]] = {}
        """The same times for the requests that have outlasted a call, and are not given up."""
        self._away: Final[set[NodeId]] = set()
        self._height = 0
        self._served_us = 0
        """When a block last had requests, and room for more."""
        self._suspected: Final[list[Period]] = []
        """The waits that ended with an execution that no client watched."""
        self._left: Final[list[Period]] = []
        """The finished waits of ``_left_us``, in which no validator may have held the request."""

    def take(self, record: Record) -> None:
        """Applies the next record of the merged trace."""
        node = record.node
        match record:
            case Submitted():
                self._sent_us[node][record.number] = record.at_us
            case records.Final():
                self._sent_us[node].pop(record.number, None)
                self._close(node, record.number, record.at_us)
            case Refused():
                self._close(node, record.number, record.at_us)
            case NodeChanged(state="down" | "paused"):
                self._away.add(node)
            case NodeChanged():
                self._away.discard(node)
            case Executed(block=block) if block is not None and record.sequence > self._height:
                self._height = record.sequence
                self._on_batch(block.batch, record.at_us)

    def leave(self, client: NodeId, numbers: Iterable[int]) -> None:
        """Notes that a call of ``client`` has ended without results for these requests."""
        sent_us = self._sent_us[client]
        self._left_us.update({(client, it): sent_us[it] for it in numbers if it in sent_us})

    def periods(self, service: ServiceTracker, history: History, end_us: int) -> list[Period]:
        """The sorted periods of outage or unknown service, once all records were taken."""
        for client, number in list(self._left_us):
            self._close(client, number, end_us)
        leaderless = list(_leaderless(history, service.untraced, end_us))
        faults = (
            Spans((it.from_us, it.until_us) for it in leaderless),
            service.read(end_us).spans(*OUTAGE_STATES),
        )
        slow = [
            it
            for it in self._suspected
            if it.length_us + self._interval_us > service.late_us
            or any(spans.within(it.from_us, it.until_us) > 0 for spans in faults)
        ]
        idle = list(uncovered([Period("serving", 0, end_us)], _union(self._left)))
        stalled = _union(it for it in slow if it.state == "stalled")
        outages = overlay(stalled, list(uncovered(leaderless, idle)))
        return overlay(_union(it for it in slow if it.state == "unknown"), outages)

    def _close(self, client: NodeId, number: int, at_us: int) -> None:
        if (sent_us := self._left_us.pop((client, number), None)) is not None:
            self._left.append(Period("stalled", sent_us + self._interval_us, at_us))

    def _on_batch(self, batch: Batch, at_us: int) -> None:
        for request in batch.requests:
            client, number = client_id(request.sender, self._validators), request.number
            sent_us = self._sent_us[client].pop(number, None)
            self._close(client, number, at_us)
            if number in self._unrecorded.get(client, ()):
                due_us = self._due_us(number - self._origin_us)
                reason = Reason("unrecorded", subject=request.sender)
                self._suspected.append(Period("unknown", due_us, at_us, reason=reason))
            elif sent_us is not None and client in self._away:
                span = self._due_us(sent_us), at_us
                self._suspected.append(Period("stalled", *span, reason=Reason("unanswered")))
        if batch.requests and not self._context.block_limit(batch):
            self._served_us = at_us

    def _due_us(self, sent_us: int) -> int:
        """When the next block was due for a request that was sent at ``sent_us``."""
        return max(sent_us, self._served_us) + self._interval_us


def _leaderless(history: History, untraced: Container[NodeId], end_us: int) -> Iterator[Period]:
    """Yields the periods in which the leader's own trace shows that it was down or paused."""
    ends_us = [*(lead.at_us for lead in history.leads[1:]), end_us]
    for lead, until_us in zip(history.leads, ends_us, strict=True):
        for stop in () if lead.node in untraced else history.stops.get(lead.node, ()):
            span = max(stop.from_us, lead.at_us), min(stop.until_us, until_us)
            if span[0] < span[1]:
                reason = Reason("leader-out", (lead.node,), states=(stop.state,))
                yield Period("changing-leader", *span, reason=reason)


def _union(periods: Iterable[Period]) -> list[Period]:
    """Sorts the periods and makes them disjoint; the earlier one wins where two overlap."""
    return append_uncovered([], sorted(periods, key=lambda period: period.from_us))
