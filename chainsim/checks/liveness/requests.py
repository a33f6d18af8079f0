"""Tracks the requests of honest clients from submission to their result, for the liveness checks.

A request is first *offered* to its client by the scenario. The client then *submits* it under a
number, a block *orders* it, and it is *closed* when the client has a result or gives up. Each
client acts for one party (a bank, say), and may send through *entry nodes* that relay for it.
"""

from collections import ChainMap, Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from chainsim.trace.records import Final as Finality
from chainsim.trace.records import Offered, Refused, Submitted
from consensus.messages import Batch
from consensus.types import NodeId


class OpenRequests:
    """The requests that have no result yet, and those that no block contains yet."""

    def __init__(
        self, parties: Mapping[NodeId, str], entry_nodes: dict[NodeId, tuple[NodeId, ...]]
    ) -> None:
        self._parties: Final = parties
        self.entry_nodes: Final = ChainMap({}, entry_nodes)
        """Client -> the entry nodes that its oldest open request depends on. The checks time only
        that request. The first map overrides the usual nodes if the request names its own."""
        self.via: Final[dict[tuple[NodeId, int], NodeId]] = {}
        """(client, request number) -> entry node, for the open requests that name one."""
        self.sent: Final[dict[NodeId, dict[int, int]]] = {}
        """For each waiting client: request number -> time of submission, the oldest first."""
        self._unsent: Counter[NodeId] = Counter()
        """How many requests each client has been offered and has not submitted yet."""
        self._oldest_since: dict[NodeId, int] = {}
        """Client -> the time at which its oldest open request became the oldest."""
        self._unordered: dict[tuple[str, int], Submitted] = {}
        """(party, request number) -> a submitted request that no block contains yet."""
        self._served_us: dict[str, int] = {}
        """Party -> the last time at which a block contained one of its requests."""
        self.ordered_us = 0
        """When a block last contained a request of an honest client."""
        self.changed_us = 0
        """When a client last began to wait, or a request was last executed or answered."""
        self.finals = 0
        """The number of requests that have become final."""
        self.excess_copies = 0
        """The number of requests in blocks that no client was waiting for, minus the number that
        one was. It is positive if blocks mostly repeat earlier requests."""

    def offered(self, record: Offered) -> None:
        if record.node in self._parties:
            self._unsent[record.node] += 1
            if record.node not in self.sent:
                self.changed_us = record.at_us

    def submitted(self, record: Submitted) -> None:
        client = record.node
        if client in self._parties:
            self._unsent[client] = max(0, self._unsent[client] - 1)
            if client not in self.sent:
                self._oldest_since[client] = self.changed_us = record.at_us
            self.sent.setdefault(client, {})[record.number] = record.at_us
            self._unordered[self._parties[client], record.number] = record
            if record.via:
                self.via[client, record.number] = record.via
                self._update_entry_nodes(client)

    def _update_entry_nodes(self, client: NodeId) -> None:
        """Set the client's entry nodes to those of its oldest open request."""
        if via := self.via.get((client, next(iter(self.sent.get(client, ())), 0))):
            self.entry_nodes[client] = (via,)
        else:
            self.entry_nodes.pop(client, None)  # the ChainMap falls back to the party's usual ones

    def ordered(self, at_us: int, batch: Batch) -> None:
        for request in batch.requests:
            self._served_us[request.sender] = at_us
            awaited = self._unordered.get((request.sender, request.number))
            self.excess_copies += 1 if awaited is None else -1
            if awaited is not None and awaited.digest == request.digest:  # not a forgery
                del self._unordered[request.sender, request.number]
                self.ordered_us = self.changed_us = at_us

    def closed(self, record: Finality | Refused) -> None:
        client, requests = record.node, self.sent.get(record.node, {})
        if not record.number:  # the request was refused before it was sent
            self._unsent[client] = max(0, self._unsent[client] - 1)
        if record.number not in requests:
            return
        if next(iter(requests)) == record.number:
            self._oldest_since[client] = record.at_us
        del requests[record.number]
        if self.via:
            self.via.pop((client, record.number), None)
            self._update_entry_nodes(client)
        self.changed_us = record.at_us
        if not requests:
            del self.sent[client]
        if isinstance(record, Finality):
            self.finals += 1
        elif record.reason in ("window-passed", "key-replaced"):  # it can never be executed
            self._unordered.pop((self._parties[client], record.number), None)

    @property
    def count(self) -> int:
        return self._unsent.total() + sum(map(len, self.sent.values()))

    def served_since(self, since_us: int) -> int:
        """The number of senders that have had a request ordered since ``since_us``."""
        return sum(at_us >= since_us for at_us in self._served_us.values())

    def waiting_clients(self) -> set[NodeId]:
        return {*self.sent, *+self._unsent}  # the unary plus drops counts of zero

    def unordered_since(self, skip: Callable[[NodeId, int], bool] | None = None) -> int | None:
        """The submission time of the oldest request that no block contains. ``skip`` leaves
        requests out by client and number."""
        for request in self._unordered.values():
            if skip is None or not skip(request.node, request.number):
                return request.at_us
        return None

    def is_ordered(self, client: NodeId, number: int) -> bool:
        return (self._parties[client], number) not in self._unordered

    def oldest(self) -> Iterator[tuple[NodeId, int, int]]:
        """Yield (client, its oldest open request, since when that has been the oldest)."""
        for client, requests in self.sent.items():
            yield client, next(iter(requests)), self._oldest_since[client]

    def oldest_since(self, client: NodeId, number: int) -> int | None:
        """Since when the request has been its client's oldest open one; None if it is not."""
        is_oldest = next(iter(self.sent.get(client, ())), None) == number
        return self._oldest_since[client] if is_oldest else None

    def all(self) -> Iterator[tuple[NodeId, int]]:
        """Yield (client, request number) of every open request; the number is 0 if unsent."""
        for client, requests in self.sent.items():
            yield from ((client, number) for number in requests)
        yield from ((client, 0) for client in self._unsent.elements())
