"""Records which requests are open, and how long they waited, for the dashboard.

A request is *open* from when its client gets it until its result. Its wait counts from its *start*,
as in the summary: the time at which it was due, or later if it merely follows earlier verbs. The
handlers only append times, in which a frame finds the *columns* of its charts by bisection.
"""

from array import array
from bisect import bisect_left, insort
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from functools import lru_cache, partial
from heapq import heappop, heappush
from itertools import pairwise
from typing import Final, NamedTuple

from chainsim.dashboard.model.load import MIN_WINDOW_US, Load, LoadLog
from chainsim.dashboard.model.request_starts import RequestStarts
from chainsim.results.history.request_log import RequestRow, Ticket
from chainsim.results.tables.requests.backlog_spells import SLICE_US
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
    """When the client got its oldest open request."""
    start_us: int
    """The time from which the wait of that request counts."""
    client: NodeId
    excused_until_us: int
    """Until then, a problem of its own may keep the request from the network."""
    obstacle: Obstacle | None


class OpenRequests:
    """A trace subscriber. Subscribe it after the run's measurement, which it reads."""

    def __init__(self, simulation: Simulation) -> None:
        self._requests: Final = simulation.measurement.log
        self._service: Final = simulation.measurement.service
        self._absences: Final = self._service.absences
        self._starts: Final = RequestStarts(simulation)
        self._start_us: Final[dict[Ticket, int]] = {}
        """The start of each open request."""
        self._open: Final[list[tuple[int, Ticket]]] = []
        """A heap of requests by their start. The first one is open."""
        self._open_by_client: Final[dict[NodeId, deque[RequestRow]]] = defaultdict(deque)
        self._oldest_changed_us: Final = times([-1])
        """The times at which another request became the oldest open one."""
        self._oldest_us: Final = times([NEVER_US])
        """After each of those changes: the start of the oldest open request."""
        self.load: Final = LoadLog()
        self._held: Final[dict[object, int]] = {}
        """The arrival of each step that is due, but waits for earlier ones before it is offered."""
        self._plan: Final = simulation.plan
        self._held_in_verbs: Final[set[object]] = set()
        """Those of them that belong to *verbs*, such as ``pay``, which run one after the other."""
        self._ended_us: Final = times()
        self._waits_us: Final = times()
        """The wait of each request that is final or given up, in the order of ``_ended_us``."""
        self._next_test_us = 0
        """The earliest time at which to test again whether an overload has begun."""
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
        """The start of the oldest open request; ``NEVER_US`` if none is open."""
        return self._oldest_us[-1]

    def waiters(self) -> Iterator[Waiter]:
        """Yields each client that has an open request, with the time of its oldest."""
        absences = self._absences
        for client, requests in self._open_by_client.items():
            yield Waiter(
                requests[0].offered_us or 0,
                self._start_us[client, requests[0].ticket],
                client,
                absences.excused_until_us(client),
                absences.now.get(client),
            )

    def load_at(self, now_us: int, outage_end_us: int) -> Load:
        """The present load. A backlog is no overload if the last outage caused it."""
        interval_us = self._requests.history.settings.now.block_interval_us
        return self.load.load(
            now_us, interval_us, from_us=outage_end_us, excused=self._excused(now_us)
        )

    def _excused(self, now_us: int) -> int:
        """The part of the backlog that is no overload: the requests of clients that are absent or
        censored, the steps that may wait for them, and verbs that wait for their turn."""
        # A client that has just returned still has its backlog.
        recent_us = max(0, now_us - MIN_WINDOW_US)
        count = sum(1 for _ in self._service.censors.kept_out())
        for client, requests in self._open_by_client.items():
            if self._absences.excused_until_us(client) > recent_us:
                count += len(requests)
        return count + len(self._held if count else self._held_in_verbs)

    @property
    def last_final_us(self) -> int:
        return self.load.final_us[-1] if self.load.final_us else 0

    def waits_us(self, edges_us: Sequence[int]) -> list[int]:
        """The longest wait of the requests that ended in each column, or outlasted it."""
        indices = [bisect_left(self._ended_us, edge_us) for edge_us in edges_us]
        waits_us = []
        for (first, last), end_us in zip(pairwise(indices), edges_us[1:], strict=True):
            # The request that was the oldest open one at the column's end has waited until then.
            oldest_us = self._oldest_us[bisect_left(self._oldest_changed_us, end_us) - 1]
            waits_us.append(max(self._longest_us(first, last), end_us - 1 - oldest_us))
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
                self._unhold(record.step)
            else:
                self.load.arrived_us.append(record.at_us)
            ticket = record.node, record.ticket
            self._start_us[ticket] = self._starts.begin(request)
            heappush(self._open, (self._start_us[ticket], ticket))
            self._open_by_client[record.node].append(request)
            self._note_oldest(record)
        else:
            self._release(record)

    def _on_held(self, record: records.Held) -> None:
        if record.step not in self._held:
            self._held[record.step] = record.at_us
            if record.step < len(self._plan) and self._plan[record.step].verb:
                self._held_in_verbs.add(record.step)
            self.load.arrived_us.append(record.at_us)

    def _release(self, record: records.Offered | records.Dropped) -> None:
        """Takes a held step off the backlog, because it won't become a request."""
        if record.step in self._held:
            insort(self.load.withdrawn_us, self._held[record.step])
            self._unhold(record.step)
            self.load.leave(record.at_us)

    def _unhold(self, step: object) -> None:
        del self._held[step]
        self._held_in_verbs.discard(step)

    def _on_refused(self, record: records.Refused) -> None:
        request = self._requests.rows.get((record.node, record.ticket))
        if self._end(record, request or self._requests.sent(record.node, record.number)):
            self.load.given_up_us.append(record.at_us)
        self._note_oldest(record)

    def _on_final(self, record: records.Final) -> None:
        if self._end(record, self._requests.sent(record.node, record.number)):
            self.load.final_us.append(record.at_us)
            self._note_oldest(record)
            self._follow_spell(record.at_us)

    def _end(self, record: records.Record, request: RequestRow | None) -> bool:
        """Notes the end of a request's wait; False for a probe, or if it had ended before."""
        if request is None or request.open:
            return False
        start_us = self._start_us.pop((request.client, request.ticket), None)
        if start_us is None:
            return False
        self._starts.end(request)
        self.load.leave(record.at_us)
        self._waits_us.append(record.at_us - start_us)
        self._ended_us.append(record.at_us)
        return True

    def _follow_spell(self, at_us: int) -> None:
        """Begins or ends an overload's *spell*: the time for which its backlog lasts. This is not
        left to the frames, because a jump through the run draws none."""
        load, interval_us = self.load, self._requests.history.settings.now.block_interval_us
        if load.is_in_spell:
            wait_us = max(self._waits_us[-1], at_us - self.oldest_open_us)
            load.end_spell_if_cleared(interval_us, excused=self._excused(at_us), wait_us=wait_us)
        elif at_us >= self._next_test_us and load.has_risen(interval_us):
            self._next_test_us = at_us + SLICE_US
            # Reading the outages is slow, and they can only rule a growth out.
            if self.load_at(at_us, 0).growing_since_us is None:
                return
            outages = self._service.read(at_us).outages()
            from_us = self.load_at(at_us, outages[-1].until_us if outages else 0).growing_since_us
            if from_us is not None:
                load.begin_spell(from_us)

    def _note_oldest(self, record: records.Record) -> None:
        self.note_busy(record.at_us)
        own = self._open_by_client[record.node]
        while own and not own[0].open:
            own.popleft()
        if not own:
            del self._open_by_client[record.node]
        while self._open and self._open[0][1] not in self._start_us:
            heappop(self._open)
        oldest_us = self._open[0][0] if self._open else NEVER_US
        if oldest_us != self._oldest_us[-1]:
            self._oldest_changed_us.append(record.at_us)
            self._oldest_us.append(oldest_us)

    def note_busy(self, at_us: int) -> None:
        """Ends any idle period, because a request, node or fault was active."""
        if self._is_idle(at_us):
            self._idle.append((self._busy_us, at_us))
        self._busy_us = at_us
