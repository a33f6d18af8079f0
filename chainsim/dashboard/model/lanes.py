"""Records what each validator did over time, and how long requests waited, for the dashboard.

A *lane* is a validator's timeline on the screen, with one cell for each interval of time. A cell
shows a *mark*, which comes from an *act* (an instant, such as a vote) or from a *stretch* (a
lasting state, such as being down). A request is *open* from when its client offers it until its
result.

The handlers are on the simulation's hot path, so they only append times. A cell is then found by
bisection, and a frame costs the same however long the run is.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections import defaultdict, deque
from collections.abc import Collection, Iterator, Sequence
from enum import IntEnum, auto
from functools import lru_cache, partial
from itertools import pairwise
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.dashboard.model.load import LoadLog
from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.spans import NEVER_US
from chainsim.runs.build import Simulation
from chainsim.trace import records
from chainsim.trace.entry_access import Obstacle
from chainsim.trace.inability import Inability
from chainsim.trace.link_graph import groups
from consensus.declaration import LEADER_ELECTED
from consensus.types import NodeId
from scenarios.values.units import HOUR_US

MAX_LAG: Final = 2
"""The number of blocks by which a validator can trail in normal operation."""
MIN_IDLE_US: Final = 4 * HOUR_US
"""A time of this length without a request or a change of a fault counts as idle. The axis folds it
into one cell."""


class LaneState(IntEnum):
    """A validator's state in one cell of its lane. If several apply, the highest value is shown."""

    IDLE = auto()
    EXECUTES = auto()
    VOTES = auto()
    OBSERVES = auto()
    ALL_IMPAIRED = auto()
    """A fault affects all validators alike. This ranks below ``LEADS``, to keep the leader
    visible."""
    LEADS = auto()
    IMPAIRED = auto()
    """A fault affects it, such as a slow disk, but it keeps running."""
    CATCHES_UP = auto()
    WANTS_LEADER = auto()
    WAITS_ALONE = auto()
    """It has asked for a new leader, but too few others have."""
    UNLINKED = auto()
    """Its links keep it from voting, although it reaches some validators."""
    SIDE = auto()
    """It is on a side of a network partition that is too small for a quorum."""
    CUT_OFF = auto()
    BRANCH = auto()
    """It is on one branch of a fork."""
    CHEATS = auto()
    """A Byzantine fault is active, whether or not the validator has attacked."""
    FROZEN = auto()
    DOWN = auto()
    CANNOT_VOTE = auto()
    """This ranks above ``DOWN``: if a full disk or a halt ends the process, it is the real
    cause."""
    REMOVED = auto()


_UNTROUBLED: Final = frozenset((
    LaneState.IDLE, LaneState.EXECUTES, LaneState.VOTES, LaneState.OBSERVES, LaneState.LEADS,
    LaneState.WANTS_LEADER, LaneState.BRANCH, LaneState.REMOVED,
))  # fmt: skip


class Mark(NamedTuple):
    """The content of a lane's cell: a state, and the details that its label needs."""

    state: LaneState
    why: Inability | None = None
    fault: int | None = None
    """The index of the fault that impairs the validator or makes it Byzantine."""
    side: int = 0
    """The index of the validator's side of a partition, or of its branch of a fork."""
    size: int = 0
    """The number of validators on its side."""
    has_lost_lead: bool = False
    """Whether this is the time in which a censor led, and that time is over."""

    @property
    def is_trouble(self) -> bool:
        return self.state not in _UNTROUBLED

    @property
    def is_apart(self) -> bool:
        """Whether the trouble is one of dead links."""
        return LaneState.UNLINKED <= self.state <= LaneState.CUT_OFF


class Stretch(NamedTuple):
    """A mark that lasts from one time until just before another."""

    from_us: int
    until_us: int
    mark: Mark


class Waiter(NamedTuple):
    """A client with an open request."""

    since_us: int
    client: NodeId
    excused_until_us: int
    """Until then, a problem of its own may keep the request from the network."""
    obstacle: Obstacle | None


NO_MARK: Final = Mark(LaneState.IDLE)
_times = partial(array, "q")
"""Creates a compact array of 64-bit times."""


class LaneLog:
    """A trace subscriber with the history of the lanes and charts. Subscribe it after the run's
    measurement, which it reads."""

    def __init__(self, simulation: Simulation) -> None:
        self._world: Final = simulation.world
        self._requests: Final = simulation.measurement.log
        self.history: Final = self._requests.history
        self.cluster: Final = simulation.suite.cluster
        self._voting: Final = simulation.measurement.service.voting
        self._absences: Final = simulation.measurement.service.absences
        self._acts: Final[dict[tuple[NodeId, LaneState], array[int]]] = defaultdict(_times)
        """The times at which each node did something that takes only an instant."""
        self._conditions: Final[dict[NodeId, list[tuple[int, Mark]]]] = defaultdict(list)
        """Node -> (time, new mark) for each time that it stopped, was cut off or recovered."""
        self._reached_us: Final[dict[NodeId, array[int]]] = defaultdict(_times)
        """When each node first reached each height, from 1."""
        self._height = 0
        self._voted: Final[set[tuple[NodeId, int]]] = set()
        """Each node with the blocks that it has voted for and not executed yet."""
        self._open: Final[deque[RequestRow]] = deque()
        """The requests from the oldest open one on."""
        self._open_by_client: Final[dict[NodeId, deque[RequestRow]]] = defaultdict(deque)
        self._oldest_changed_us: Final = _times([-1])
        """The times at which another request became the oldest open one."""
        self._oldest_us: Final = _times([NEVER_US])
        """After each of those changes: when the oldest open request was offered."""
        self.load: Final = LoadLog()
        self._held: Final[set[object]] = set()
        """The plan's steps that are due, but wait for earlier ones before they are offered."""
        self._final_us: Final = self.load.final_us
        self._waits_us: Final = _times()
        """The wait of each final request, in the order of ``_final_us``."""
        self._longest_us: Final = lru_cache(1024)(self._longest_wait_us)
        self._busy_us = 0
        """The time of the latest activity of a request, node or fault."""
        self._idle: Final[list[tuple[int, int]]] = []
        """The past idle periods, as (from, until)."""

        subscribe, protocol = simulation.recorder.subscribe, self.history.protocol
        if protocol.shows_votes:
            proposal, *votes = protocol.agreement
            # Where the leader rotates with each block (``rounds``), a proposal shows who leads.
            # Elsewhere it may come from a deposed leader, so ``_leader_terms`` marks the leader
            # instead.
            proposes = LaneState.LEADS if protocol.rounds else LaneState.VOTES
            subscribe(records.Signed, partial(self._note_activity, proposes), [proposal])
            subscribe(records.Signed, self._on_vote, votes)
        subscribe(records.Reached, partial(self._note_activity, LaneState.LEADS), [LEADER_ELECTED])
        # This uses the event, not the signed message, which is sent again for a peer that reboots.
        wants_leader = partial(self._note_activity, LaneState.WANTS_LEADER)
        subscribe(records.Reached, wants_leader, ["view-change-started"])
        subscribe(records.Executed, self._on_height)
        subscribe(records.Installed, self._on_height)
        for kind in (records.NodeChanged, records.FaultChanged, records.Hindered, records.Moved):
            subscribe(kind, self._on_change)
        subscribe(records.Offered, self._on_offered)
        subscribe(records.Final, self._on_final)
        subscribe(records.Refused, self._on_refused)
        subscribe(records.Held, self._on_held)
        subscribe(records.Dropped, self._release)

    # Queries. A column lasts from one of the ``edges_us`` until just before the next.

    def lane(
        self, node: NodeId, edges_us: Sequence[int], stretches: Sequence[Stretch]
    ) -> list[Mark]:
        """The mark of each column, from a node's acts and its ``stretches``."""
        marks = [NO_MARK] * (len(edges_us) - 1)
        # The states ascend, so a higher one overwrites a lower one in the same column.
        for state in LaneState:
            if times_us := self._acts.get((node, state)):
                mark = Mark(state)
                indices = [bisect_left(times_us, edge_us) for edge_us in edges_us]
                for column, (first, last) in enumerate(pairwise(indices)):
                    if first < last:
                        marks[column] = mark
        for from_us, until_us, mark in (*self._leader_terms(node, edges_us[0]), *stretches):
            # A stretch marks each column that it overlaps, unless that has a higher state.
            first = max(0, bisect_left(edges_us, from_us + 1) - 1)
            for column in range(first, min(len(marks), bisect_left(edges_us, until_us))):
                if mark.state >= marks[column].state:
                    marks[column] = mark
        return marks

    def _leader_terms(self, node: NodeId, from_us: int) -> Iterator[Stretch]:
        """Yields a node's terms as leader. A protocol with rounds, such as QBFT, has none: its
        leader changes with each block, and is marked when it proposes."""
        leads = self.history.leads
        if not self.history.protocol.rounds:
            first = max(0, bisect_right(leads, from_us, key=attrgetter("at_us")) - 1)
            for lead, successor in pairwise((*leads[first:], None)):
                if lead and lead.node == node:
                    until_us = successor.at_us if successor else NEVER_US
                    yield Stretch(lead.at_us, until_us, Mark(LaneState.LEADS))

    def conditions(self, node: NodeId) -> Iterator[Stretch]:
        """Yields the times in which a node was stopped, or apart from the others."""
        changes = [*self._conditions[node], (NEVER_US, NO_MARK)]
        for (from_us, mark), (until_us, _) in pairwise(changes):
            if from_us < until_us and mark != NO_MARK:
                yield Stretch(from_us, until_us, mark)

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

    def height_of(self, node: NodeId) -> int:
        """The highest block that a node has executed or installed."""
        return len(self._reached_us[node])

    def reached_us(self, node: NodeId, height: int) -> int:
        """When a node first had a block of this height; ``NEVER_US`` if it has had none."""
        times_us = self._reached_us[node]
        return times_us[height - 1] if height <= len(times_us) else NEVER_US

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

    # Validators

    def _note_activity(self, state: LaneState, record: records.Record) -> None:
        self._acts[record.node, state].append(record.at_us)

    def _on_vote(self, record: records.Signed) -> None:
        self._note_activity(LaneState.VOTES, record)
        self._voted.add((record.node, record.sequence))

    def _on_height(self, record: records.Executed | records.Installed) -> None:
        """Notes that a node has reached a height, by executing a block or installing a snapshot."""
        if record.replayed:
            return
        reached_us = self._reached_us[record.node]
        reached_us.extend([record.at_us] * (record.sequence - len(reached_us)))
        self._height = max(self._height, record.sequence)
        history = self.history
        # Trailing alone is no sign of catching up: under load, a validator may execute late the
        # blocks that it has voted for.
        has_voted = (record.node, record.sequence) in self._voted
        self._voted.discard((record.node, record.sequence))
        has_missed = self._height - record.sequence > MAX_LAG and not has_voted
        if has_missed or isinstance(record, records.Installed):
            self._note_activity(LaneState.CATCHES_UP, record)
        # chainsim can't read the proposals and votes of an opaque protocol, so it shows executions.
        elif history.protocol.opaque and record.node == history.elected:
            self._note_activity(LaneState.LEADS, record)
        elif history.protocol.opaque or record.node not in history.epochs.at(record.sequence):
            self._note_activity(LaneState.EXECUTES, record)  # it has no votes to show

    def _on_change(self, record: records.Record) -> None:
        """Updates which nodes are down, frozen or cut off, after a change of a node or a fault."""
        self._note_busy(record.at_us)
        apart = self._disconnected_marks()
        for node in (host.id for host in self._world.validators):
            mark = apart.get(node, NO_MARK)
            # A process that has yet to boot for the first time has not failed.
            if node in self.history.stops and (stop := self.history.stopped(node)):
                mark = Mark(LaneState.DOWN if stop == "down" else LaneState.FROZEN)
            changes = self._conditions[node]
            if not changes or changes[-1][1] != mark:
                changes.append((record.at_us, mark))

    def _disconnected_marks(self) -> dict[NodeId, Mark]:
        """The marks of the nodes that dead links separate from the main part of the network."""
        committee, dead = self._voting.committee, self._voting.links.dead()
        marks: dict[NodeId, Mark] = {}
        if not dead:
            return marks
        sides = groups(committee.ids, dead, committee)
        is_split = sum(len(side) > 1 for side in sides) > 1
        for number, side in enumerate(sides):
            if is_split and 1 < len(side) < committee.quorum:
                marks |= dict.fromkeys(side, Mark(LaneState.SIDE, side=number, size=len(side)))
        for node in (host.id for host in self._world.validators):
            peers = set(committee.ids) - {node}
            if peers and all((node, peer) in dead or (peer, node) in dead for peer in peers):
                marks[node] = Mark(LaneState.CUT_OFF)
        return marks

    # Requests. Probes (empty transactions that test the network) have no rows, and don't count.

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
        self._note_busy(record.at_us)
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

    def _note_busy(self, at_us: int) -> None:
        if self._is_idle(at_us):
            self._idle.append((self._busy_us, at_us))
        self._busy_us = at_us
