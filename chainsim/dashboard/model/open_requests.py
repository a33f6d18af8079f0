"""Records which requests are open, and how long they waited, for the dashboard.

A request is *open* from when its client offers it until its result. The handlers only append times,
in which a frame finds the *columns* of its charts by bisection.
"""

from array import array
from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Collection, Iterator, Sequence
from functools import lru_cache, partial
from itertools import pairwise
from typing import Final, NamedTuple

from chainsim.dashboard.model.load import LoadLog
from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.spans import NEVER_US
from chainsim.runs.build import Simulation
from chainsim.trace import records
from chainsim.trace.entry_access import Obstacle
from consensus.types import NodeId
from scenarios.values.units import HOUR_US

MIN_IDLE_US: Final = 4 * HOUR_US
"""A time of this length without a request or a change of a fault counts as idle. The axis folds it
into one cell."""
times = partial(array, "q")
"""Creates a compact array of 64-bit times."""


class Waiter(NamedTuple):
    """A client with an open request."""

    since_us: int
    client: NodeId
    excused_until_us: int
    """Until then, a problem of its own may keep the request from the network."""
    obstacle: Obstacle | None


class OpenRequests:
    """A trace subscriber. Subscribe it after the run's measurement, which it reads."""

    def __init__(self, simulation: Simulation) -> None:
        self._requests: Final = simulation.measurement.log
        self._absences: Final = simulation.measurement.service.absences
        self._open: Final[deque[RequestRow]] = deque()
        """The requests from the oldest open one on."""
        self._open_by_client: Final[dict[NodeId, deque[RequestRow]]] = defaultdict(deque)
        self._oldest_changed_us: Final = times([-1])
        """The times at which another request became the oldest open one."""
        self._oldest_us: Final = times([NEVER_US])
        """After each of those changes: when the oldest open request was offered."""
        self.load: Final = LoadLog()
        self._held: Final[set[object]] = set()
        """The plan's steps that are due, but wait for earlier ones before they are offered."""
        self._final_us: Final = self.load.final_us
        self._waits_us: Final = times()
        """The wait of each final request, in the order of ``_final_us``."""
        self._longest_us: Final = lru_cache(1024)(self._longest_wait_us)
        self._busy_us = 0
        """The time of the latest activity of a request, node or fault."""
        self._idle: Final[list[tuple[int, int]]] = []
        """The past idle periods, as (from, until)."""
        subscribe = simulation.recorder.subscribe
        subscribe(records.Offered, self._on_offered)
        subscribe(records.Final, self._on_final)
        subscribe(records.Refused, self._on_refused)
        subscribe(records.Held, self._on_held)
        subscribe(records.Dropped, self._release)

    @property
    def oldest_open_us(self) -> int:
        """When the oldest open request was offered; ``NEVER_US`` if none is open."""
        return self._oldest_us[-1]

    def waiters(self) -> Iterator[Waiter]:
        """Yields each client that has an open request, with the time of its oldest."""
        absences = self._absences
        for client, requests in self._open_by_client.items():
            since_us, obstacle = requests[0].offered_us or 0, absences.now.get(client)
            yield Waiter(since_us, client, absences.excused_until_us(client), obstacle)

    def held_up_by(self, clients: Collection[NodeId]) -> int:
        """The number of these clients' open requests, and of the steps that may wait for them."""
        return sum(len(self._open_by_client[client]) for client in clients) + len(self._held)

    @property
    def last_final_us(self) -> int:
        return self._final_us[-1] if self._final_us else 0

    def waits_us(self, edges_us: Sequence[int]) -> list[int]:
        """The longest wait of the requests that became final in each column, or outlasted it."""
        indices = [bisect_left(self._final_us, edge_us) for edge_us in edges_us]
        waits_us = []
        for (first, last), end_us in zip(pairwise(indices), edges_us[1:], strict=True):
            # The request that was the oldest open one at the column's end has waited until then.
            oldest_us = self._oldest_us[bisect_left(self._oldest_changed_us, end_us) - 1]
            waits_us.append(max(self._longest_us(first, last), end_us - oldest_us))
        return waits_us

    def _longest_wait_us(self, first: int, last: int) -> int:
        return max(self._waits_us[first:last], default=0)

    def idle(self, now_us: int) -> list[tuple[int, int]]:
        """The long times in which no request waited, and no fault began or ended."""
        if self._is_idle(now_us):
            return [*self._idle, (self._busy_us, now_us)]
        return self._idle

    def _is_idle(self, now_us: int) -> bool:
        return now_us - self._busy_us >= MIN_IDLE_US and self._oldest_us[-1] == NEVER_US

    # Handlers. Probes (empty transactions that test the network) have no rows, and don't count.

    def _on_offered(self, record: records.Offered) -> None:
        if request := self._requests.rows.get((record.node, record.ticket)):
            if record.step in self._held:
                self._held.remove(record.step)
            else:
                self.load.arrived_us.append(record.at_us)
            self._open.append(request)
            self._open_by_client[record.node].append(request)
            self._note_oldest(record)
        else:
            self._release(record)

    def _on_held(self, record: records.Held) -> None:
        if record.step not in self._held:
            self._held.add(record.step)
            self.load.arrived_us.append(record.at_us)

    def _release(self, record: records.Offered | records.Dropped) -> None:
        """Takes a held step off the backlog, because it won't become a request."""
        if record.step in self._held:
            self._held.remove(record.step)
            self.load.leave(record.at_us)

    def _on_refused(self, record: records.Refused) -> None:
        request = self._requests.rows.get((record.node, record.ticket))
        request = request or self._requests.sent(record.node, record.number)
        if request and (request.client, request.ticket) in self._requests.rows:
            self.load.leave(record.at_us)
        self._note_oldest(record)

    def _on_final(self, record: records.Final) -> None:
        request = self._requests.sent(record.node, record.number)
        if request and (request.client, request.ticket) in self._requests.rows:
            self._final_us.append(record.at_us)
            self.load.leave(record.at_us)
            self._waits_us.append(record.at_us - (request.offered_us or 0))
            self._note_oldest(record)

    def _note_oldest(self, record: records.Record) -> None:
        self.note_busy(record.at_us)
        own = self._open_by_client[record.node]
        for requests in (self._open, own):
            while requests and not requests[0].open:
                requests.popleft()
        if not own:
            del self._open_by_client[record.node]
        oldest_us = (self._open[0].offered_us or 0) if self._open else NEVER_US
        if oldest_us != self._oldest_us[-1]:
            self._oldest_changed_us.append(record.at_us)
            self._oldest_us.append(oldest_us)

    def note_busy(self, at_us: int) -> None:
        """Ends any idle period, because a request, node or fault was active."""
        if self._is_idle(at_us):
            self._idle.append((self._busy_us, at_us))
        self._busy_us = at_us
