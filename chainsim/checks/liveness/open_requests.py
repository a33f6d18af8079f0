"""What the users of honest clients wait for."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from chainsim.trace.records import Final as Finality
from chainsim.trace.records import Offered, Refused, Submitted
from consensus.types import NodeId


class OpenRequests:
    """Follows each request from the moment that it is wanted to its result."""

    def __init__(self, clients: Collection[NodeId]) -> None:
        self._clients: Final = clients
        self._sent: dict[NodeId, dict[int, int]] = {}
        """By client: when each request without a result was submitted, the oldest first."""
        self._unsent: dict[NodeId, int] = {}
        """By client: how much its user wants done that it hasn't sent yet."""
        self._oldest_since: dict[NodeId, int] = {}
        self.finals = 0
        """How many became final."""
        self.final_us = 0
        """When the last one did."""

    def offered(self, record: Offered) -> None:
        """A user wants something done."""
        self._unsent[record.node] = self._unsent.get(record.node, 0) + 1

    def submitted(self, record: Submitted) -> None:
        """A client sends what its user wants."""
        if record.node in self._clients:
            self._sends(record.node)
            requests = self._sent.setdefault(record.node, {})
            if not requests:
                self._oldest_since[record.node] = record.at_us
            requests[record.number] = record.at_us

    def closed(self, record: Finality | Refused) -> int | None:
        """A user has its result, or will have none; when the request was submitted, if it was."""
        if isinstance(record, Refused) and not record.number:
            self._sends(record.node)
            return None
        requests = self._sent.get(record.node, {})
        if requests and next(iter(requests)) == record.number:
            self._oldest_since[record.node] = record.at_us
        submitted_us = requests.pop(record.number, None)
        if submitted_us is not None and isinstance(record, Finality):
            self.finals += 1
            self.final_us = record.at_us
        return submitted_us

    def is_open(self, client: NodeId, number: int) -> bool:
        """Whether a request was submitted and has no result yet."""
        return number in self._sent.get(client, ())

    def _sends(self, client: NodeId) -> None:
        self._unsent[client] = max(0, self._unsent.get(client, 0) - 1)

    @property
    def count(self) -> int:
        """How many have no result yet."""
        unsent = sum(self._unsent.get(client, 0) for client in self._clients)
        return unsent + sum(map(len, self._sent.values()))

    def oldest(self, client: NodeId) -> tuple[int, int] | None:
        """A client's oldest request, and since when it is that; None: nothing is sent."""
        requests = self._sent.get(client)
        return (next(iter(requests)), self._oldest_since[client]) if requests else None

    def senders(self) -> Iterator[NodeId]:
        """The clients that wait for the network."""
        return (client for client, requests in self._sent.items() if requests)

    def all(self) -> Iterator[tuple[NodeId, int]]:
        """(client, request number) of all that have no result; 0: not sent yet."""
        for client, requests in self._sent.items():
            yield from ((client, number) for number in requests)
        for client in self._clients:
            yield from [(client, 0)] * self._unsent.get(client, 0)
