"""Records what each validator did over time, for the dashboard.

A *lane* is a validator's timeline on the screen, with one cell for each interval of time. A cell
shows a *mark*, which comes from an *act* (an instant, such as a vote) or from a *stretch* (a
lasting state, such as being down).

The handlers are on the simulation's hot path, so they only append times. A cell is then found by
bisection, and a frame costs the same however long the run is.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import pairwise
from operator import attrgetter
from typing import Final

from chainsim.dashboard.model.marks import NO_MARK, LaneState, Mark, Stretch
from chainsim.dashboard.model.open_requests import OpenRequests, times
from chainsim.results.values.spans import NEVER_US
from chainsim.runs.build import Simulation
from chainsim.trace import records
from chainsim.trace.link_graph import groups
from consensus.declaration import LEADER_ELECTED
from consensus.types import NodeId

MAX_LAG: Final = 2
"""The number of blocks by which a validator can trail in normal operation."""


class LaneLog:
    """A trace subscriber with the lanes' history. Subscribe it after the measurement, which it
    reads."""

    def __init__(self, simulation: Simulation) -> None:
        self._world: Final = simulation.world
        self.requests: Final = OpenRequests(simulation)
        self.history: Final = simulation.measurement.log.history
        self.cluster: Final = simulation.suite.cluster
        self._voting: Final = simulation.measurement.service.voting
        self._acts: Final[dict[tuple[NodeId, LaneState], array[int]]] = defaultdict(times)
        """The times at which each node did something that takes only an instant."""
        self._conditions: Final[dict[NodeId, list[tuple[int, Mark]]]] = defaultdict(list)
        """Node -> (time, new mark) for each time that it stopped, was cut off or recovered."""
        self._reached_us: Final[dict[NodeId, array[int]]] = defaultdict(times)
        """When each node first reached each height, from 1."""
        self._height = 0
        self._voted: Final[set[tuple[NodeId, int]]] = set()
        """Each node with the blocks that it has voted for and not executed yet."""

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

    def height_of(self, node: NodeId) -> int:
        """The highest block that a node has executed or installed."""
        return len(self._reached_us[node])

    def reached_us(self, node: NodeId, height: int) -> int:
        """When a node first had a block of this height; ``NEVER_US`` if it has had none."""
        times_us = self._reached_us[node]
        return times_us[height - 1] if height <= len(times_us) else NEVER_US

    # Handlers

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
        self.requests.note_busy(record.at_us)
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
