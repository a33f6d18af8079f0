"""Finds the outages of a deployed network that no client watched from beginning to end.

``chainsim collect`` merges the traces of the nodes, and divides the time into periods with and
without service, by how long running clients waited for results. That misses two cases:

- The client, ``chainsim submit``, exited before its request was executed. The trace shows when the
  request was sent, so a long wait for its block is still reported as an outage.
- The request is in the chain but in no trace, as after restoring a backup. Clients use the clock as
  the request number, so the number tells the earliest time at which it can have been sent. If its
  block came much later, there may have been an outage, and the period is reported as "unknown".
"""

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
from chainsim.trace.epochs import Epochs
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
        self._epochs: Final = Epochs(context.committee)
        self._interval_us = context.parameters.block_interval_us
        """The block interval in force after the last block."""
        self._sent_us: Final[defaultdict[NodeId, dict[int, int]]] = defaultdict(dict)
        """By client and request number: the time of sending, while no block has the request."""
        self._orphaned_us: Final[dict[tuple[NodeId, int], int]] = {}
        """(client, number) -> the time of sending, for requests pending when ``submit`` exited."""
        self._away: Final[set[NodeId]] = set()  # the nodes that are down or paused
        self._height = 0
        self._served_us = 0
        """The time of the last block that had requests and was not full, so left no backlog."""
        self._suspected: Final[list[tuple[Period, int]]] = []
        """The waits for requests that were executed while no client was watching, each with the
        block interval of its time."""
        self._orphaned: Final[list[Period]] = []
        """The waits of those orphaned requests. A request may never have reached a validator, so
        its wait counts as an outage only while the leader was down or paused."""

    def take(self, record: Record) -> None:
        """Applies the next record of the merged trace."""
        node = record.node
        match record:
            case Submitted():
                self._sent_us[node][record.number] = record.at_us
            case records.Final():
                self._sent_us[node].pop(record.number, None)
                self._end_wait(node, record.number, record.at_us)
            case Refused():
                self._end_wait(node, record.number, record.at_us)
            case NodeChanged(state="down" | "paused"):
                self._away.add(node)
            case NodeChanged():
                self._away.discard(node)
            case Executed(block=block) if block is not None and record.sequence > self._height:
                self._height = record.sequence
                self._on_batch(block.batch, record.at_us)
                self._epochs.learn(block)
                settings = self._epochs.all()[-1].settings
                self._interval_us = settings.over(self._context.parameters).block_interval_us

    def leave(self, client: NodeId, numbers: Iterable[int]) -> None:
        """Notes that a call of ``client`` has ended without results for these requests."""
        sent_us = self._sent_us[client]
        self._orphaned_us.update({(client, n): sent_us[n] for n in numbers if n in sent_us})

    def periods(self, service: ServiceTracker, history: History, end_us: int) -> list[Period]:
        """Returns the sorted periods of outage or unknown service. Call it after the last ``take``.
        ``history`` says who led when, and when each node was stopped."""
        for client, number in list(self._orphaned_us):
            self._end_wait(client, number, end_us)
        leaderless = list(_leaderless(history, service.untraced, end_us))
        faults = (
            Spans((period.from_us, period.until_us) for period in leaderless),
            service.read(end_us).spans(*OUTAGE_STATES),
        )
        # Keep a wait if it exceeds the limit for a late answer, or overlaps a known fault.
        slow = [
            wait
            for wait, interval_us in self._suspected
            if service.normal_wait.is_exceeded(wait.from_us - interval_us, wait.until_us)
            or any(spans.within(wait.from_us, wait.until_us) > 0 for spans in faults)
        ]
        # A missing leader is an outage only while an orphaned request waits, so find the rest.
        idle = list(uncovered([Period("serving", 0, end_us)], _disjoint_periods(self._orphaned)))
        stalled = _disjoint_periods(wait for wait in slow if wait.state == "stalled")
        outages = overlay(stalled, list(uncovered(leaderless, idle)))
        return overlay(_disjoint_periods(wait for wait in slow if wait.state == "unknown"), outages)

    def _end_wait(self, client: NodeId, number: int, at_us: int) -> None:
        """Ends the wait of a request, if it was orphaned by the exit of its client."""
        if (sent_us := self._orphaned_us.pop((client, number), None)) is not None:
            self._orphaned.append(Period("stalled", sent_us + self._interval_us, at_us))

    def _on_batch(self, batch: Batch, at_us: int) -> None:
        """Ends the waits of a new block's requests, and notes those that no client watched."""
        for request in batch.requests:
            client, number = client_id(request.sender, self._validators), request.number
            sent_us = self._sent_us[client].pop(number, None)
            self._end_wait(client, number, at_us)
            if number in self._unrecorded.get(client, ()):
                due_us = self._due_us(number - self._origin_us)
                reason = Reason("unrecorded", subject=request.sender)
                wait = Period("unknown", due_us, at_us, reason=reason)
                self._suspected.append((wait, self._interval_us))
            elif sent_us is not None and client in self._away:
                wait = Period("stalled", self._due_us(sent_us), at_us, reason=Reason("unanswered"))
                self._suspected.append((wait, self._interval_us))
        if batch.requests and not self._context.block_limit(batch, self._height):
            self._served_us = at_us

    def _due_us(self, sent_us: int) -> int:
        """Returns the time at which the next block was due for a request sent at ``sent_us``."""
        return max(sent_us, self._served_us) + self._interval_us


def _leaderless(history: History, untraced: Container[NodeId], end_us: int) -> Iterator[Period]:
    """Yields the periods in which the leader's own trace shows that it was down or paused."""
    ends_us = [*(lead.at_us for lead in history.leads[1:]), end_us]
    for lead, until_us in zip(history.leads, ends_us, strict=True):
        if lead.node in untraced:
            continue
        for stop in history.stops.get(lead.node, ()):
            span = max(stop.from_us, lead.at_us), min(stop.until_us, until_us)
            if span[0] < span[1]:
                reason = Reason("leader-out", (lead.node,), states=(stop.state,))
                yield Period("changing-leader", *span, reason=reason)


def _disjoint_periods(periods: Iterable[Period]) -> list[Period]:
    """Sorts the periods and makes them disjoint; the earlier one wins where two overlap."""
    return append_uncovered([], sorted(periods, key=lambda period: period.from_us))
