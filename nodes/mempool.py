"""The pool of waiting requests: fair among clients, and bounded.

One queue per client, in order of request number; ``select`` goes round the clients in the order
of their names, taking the lowest number of each, and resumes where it stopped. Every bound has a
name, and a full queue refuses what comes later: nothing that waits is ever pushed out, so a flood
from one client can't evict another's request (rule 32).

A (client, number) holds one request, the first that came. A Byzantine client may sign two
operations under one number and send one to each validator, so a proposal may carry the other
one: ``mark_selected`` and ``remove`` therefore go by the number, not by the digest.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import Final

from consensus.limits import BATCH_BYTES
from consensus.messages import Request
from consensus.parameters import DEFAULT_LIMITS
from consensus.protocol import Parameters
from consensus.types import NodeId

PER_CLIENT_LIMIT: Final = DEFAULT_LIMITS.pool_per_client
TOTAL_LIMIT: Final = DEFAULT_LIMITS.pool_total
PROPOSED_LIMIT: Final = DEFAULT_LIMITS.pool_proposed


def _anything(_request: Request) -> bool:
    return True


def _content_bytes(request: Request) -> int:
    return len(request.operation) + len(request.padding or b"")


def _wire_bytes(request: Request) -> int:
    return request.wire_size


def _byte_limit(parameters: Parameters) -> tuple[int, Callable[[Request], int]]:
    """The limit on a block's size in bytes, and the function that measures a request for it."""
    max_bytes = parameters.block_max_bytes
    return (BATCH_BYTES, _content_bytes) if max_bytes is None else (max_bytes, _wire_bytes)


def block_room(parameters: Parameters, request: Request) -> int:
    """The number of requests of this size that fit into a block's bytes."""
    limit, size_of = _byte_limit(parameters)
    return max(1, limit // max(1, size_of(request)))


def limit_reached(parameters: Parameters, requests: Sequence[Request]) -> str:
    """The name of the size limit that a block of ``requests`` has reached; "" if it has room."""
    if len(requests) >= parameters.block_max_txs:
        return "block_max_txs"
    limit, size_of = _byte_limit(parameters)
    is_full = sum(map(size_of, requests)) * (len(requests) + 1) > limit * len(requests)
    return "block_max_bytes" if is_full else ""


# Sorted plain lists suffice: they are bounded, and most have one or two numbers.


def _contains(ordered: list[int], number: int) -> bool:
    place = bisect_left(ordered, number)
    return place < len(ordered) and ordered[place] == number


class _Queue:
    __slots__ = ("fresh", "numbers", "waiting")

    def __init__(self) -> None:
        self.waiting: dict[int, Request] = {}
        self.numbers: list[int] = []
        """The numbers of all waiting requests, ascending."""
        self.fresh: list[int] = []
        """The numbers of the waiting requests that are in no proposal, ascending."""


class Mempool:
    """A validator's waiting requests; implements ``consensus.protocol.RequestPool``.

    ``acceptable`` checks that the ledger could execute a request: the key is the sender's and the
    number is free. This keeps forged and already executed requests out of the pool.
    ``is_used`` checks only a client's number. The two limits override those of ``parameters``.
    """

    def __init__(
        self,
        acceptable: Callable[[Request], bool] = _anything,
        per_client_limit: int | None = None,
        total_limit: int | None = None,
        parameters: Parameters = Parameters(),  # noqa: B008 - it is frozen
        is_used: Callable[[NodeId, int], bool] = lambda _client, _number: False,
    ) -> None:
        self._is_used = is_used
        self._max_bytes, self._size_of = _byte_limit(parameters)
        self._counts_bytes = parameters.block_max_bytes is not None
        self._fresh_bytes = 0
        """The wire size of the unproposed requests; 0 without ``block_max_bytes``."""
        self._acceptable = acceptable
        self._per_client_limit = per_client_limit or parameters.limits.pool_per_client
        self._total_limit = total_limit or parameters.limits.pool_total
        self._proposed_limit = parameters.limits.pool_proposed
        self._queues: dict[NodeId, _Queue] = {}
        self._ready: list[NodeId] = []
        """The clients with unproposed requests, sorted by name."""
        self._cursor: NodeId = ""
        """The client served last."""
        self._digests: set[bytes] = set()
        self._proposed: set[tuple[NodeId, int]] = set()
        """(client, number) of proposed requests not in the pool; they arrive already selected."""
        self._fresh = 0
        self._oldest: dict[NodeId, int] = {}

    def __len__(self) -> int:
        return self._fresh

    def __contains__(self, request: Request) -> bool:
        return request.digest in self._digests

    @property
    def waiting(self) -> int:
        """The number of requests in the pool, selected or not."""
        return len(self._digests)

    def requests(self) -> list[Request]:
        """The requests in the pool, selected or not, by client and number."""
        requests: list[Request] = []
        for client in sorted(self._queues):
            queue = self._queues[client]
            requests += (queue.waiting[number] for number in queue.numbers)
        return requests

    def add(self, request: Request) -> bool:
        """Add ``request``; False if its number is taken, it is stale, or the pool is full."""
        client, number = request.sender, request.number
        queue = self._queues.get(client)
        if queue is not None and (
            number in queue.waiting or len(queue.waiting) >= self._per_client_limit
        ):
            return False
        if len(self._digests) >= self._total_limit or not self._acceptable(request):
            return False
        if queue is None:
            queue = self._queues[client] = _Queue()
        queue.waiting[number] = request
        insort(queue.numbers, number)
        self._digests.add(request.digest)
        if (client, number) not in self._proposed:
            self._make_selectable(client, queue, number)
        self._oldest[client] = queue.numbers[0]
        return True

    def fills_block(self, limit: int) -> bool:
        """Whether the unproposed requests fill a block: ``limit`` of them, or its byte limit."""
        return self._fresh >= limit or self._fresh_bytes >= self._max_bytes

    def select(self, limit: int) -> tuple[Request, ...]:
        """Select up to ``limit`` unproposed requests, round-robin by client. Together they fit
        a block's bytes, unless there is only one."""
        chosen: list[Request] = []
        size = 0
        while self._ready and len(chosen) < limit:
            position = bisect_right(self._ready, self._cursor)
            client = self._ready[position if position < len(self._ready) else 0]
            queue = self._queues[client]
            number = queue.fresh[0]
            request = queue.waiting[number]
            size += self._size_of(request)
            if size > self._max_bytes and chosen:
                break
            self._make_unselectable(client, queue, number)
            chosen.append(request)
            self._cursor = client
        return tuple(chosen)

    def pass_turn(self, client: NodeId) -> None:
        """Go on after a client whose request was executed without entering the pool."""
        self._cursor = client

    def unproposed(self, limit: int) -> tuple[Request, ...]:
        """Return each client's oldest unproposed request, and more while the total fits ``limit``
        requests and the size of one block. None is marked as selected."""
        queues = [self._queues[client] for client in self._ready]
        chosen = [queue.waiting[queue.fresh[0]] for queue in queues]
        size = sum(map(self._size_of, chosen))
        turn = 1
        while queues := [queue for queue in queues if len(queue.fresh) > turn]:
            for queue in queues:
                request = queue.waiting[queue.fresh[turn]]
                size += self._size_of(request)
                if len(chosen) >= limit or size > self._max_bytes:
                    return tuple(chosen)
                chosen.append(request)
            turn += 1
        return tuple(chosen)

    def mark_selected(self, requests: tuple[Request, ...]) -> None:
        """Mark ``requests`` as proposed, so that they aren't selected even if they arrive later."""
        for request in requests:
            client, number = request.sender, request.number
            queue = self._queues.get(client)
            if queue is None or number not in queue.waiting:
                if len(self._proposed) < self._proposed_limit and not self._is_used(client, number):
                    self._proposed.add((client, number))
            elif _contains(queue.fresh, number):
                self._make_unselectable(client, queue, number)

    def release_selected(self) -> None:
        """Make all waiting requests selectable again, at the start of a view (rule 18)."""
        self._proposed.clear()
        for client, queue in self._queues.items():
            if len(queue.fresh) < len(queue.numbers):
                self._fresh += len(queue.numbers) - len(queue.fresh)
                if not queue.fresh:
                    insort(self._ready, client)
                queue.fresh = queue.numbers.copy()
        if self._counts_bytes:
            queues = self._queues.values()
            self._fresh_bytes = sum(it.wire_size for q in queues for it in q.waiting.values())

    def remove(self, requests: tuple[Request, ...]) -> None:
        """Remove executed requests, and others whose numbers they used up. A failed forgery in a
        client's name leaves the client's own request waiting."""
        for request in requests:
            client, number = request.sender, request.number
            self._proposed.discard((client, number))
            queue = self._queues.get(client)
            held = None if queue is None else queue.waiting.get(number)
            if queue is None or held is None:
                continue
            if held.digest == request.digest or not self._usable(held):
                self._drop(client, queue, held)
            elif not _contains(queue.fresh, number):
                self._make_selectable(client, queue, number)
        if self._queues:
            for client in {request.sender: None for request in requests}:
                self._drop_unusable(client)

    def drop_stale(self) -> None:
        """Drop the requests that the ledger can no longer execute."""
        self._proposed = {it for it in self._proposed if not self._is_used(*it)}
        for queue in list(self._queues.values()):
            for held in list(queue.waiting.values()):
                if not self._acceptable(held):
                    self._drop(held.sender, queue, held)

    def _drop_unusable(self, client: NodeId) -> None:
        """Drop a client's oldest requests that fell below its window or use a replaced key."""
        queue = self._queues.get(client)
        while queue and queue.numbers and not self._acceptable(queue.waiting[queue.numbers[0]]):
            self._drop(client, queue, queue.waiting[queue.numbers[0]])

    def oldest(self) -> Mapping[NodeId, int]:
        """Each client's lowest waiting request number (rule 18), as a live, read-only view."""
        return MappingProxyType(self._oldest)

    def newest(self) -> dict[NodeId, int]:
        """Each client's highest waiting request number (rule 20)."""
        return {client: queue.numbers[-1] for client, queue in self._queues.items()}

    def _usable(self, held: Request) -> bool:
        return self._acceptable is not _anything and self._acceptable(held)

    def _make_selectable(self, client: NodeId, queue: _Queue, number: int) -> None:
        insort(queue.fresh, number)
        self._fresh += 1
        if self._counts_bytes:
            self._fresh_bytes += queue.waiting[number].wire_size
        if len(queue.fresh) == 1:
            insort(self._ready, client)

    def _make_unselectable(self, client: NodeId, queue: _Queue, number: int) -> None:
        del queue.fresh[bisect_left(queue.fresh, number)]
        self._fresh -= 1
        if self._counts_bytes:
            self._fresh_bytes -= queue.waiting[number].wire_size
        if not queue.fresh:
            del self._ready[bisect_left(self._ready, client)]

    def _drop(self, client: NodeId, queue: _Queue, held: Request) -> None:
        if _contains(queue.fresh, held.number):
            self._make_unselectable(client, queue, held.number)
        del queue.waiting[held.number]
        del queue.numbers[bisect_left(queue.numbers, held.number)]
        self._digests.discard(held.digest)
        if queue.numbers:
            self._oldest[client] = queue.numbers[0]
        else:
            del self._queues[client], self._oldest[client]
