"""The history of a run: processes, faults, validator sets, views, leaders and proven misbehaviour.

``History`` subscribes to the run's trace and records what happened when. The figures, the service
periods, the report and the dashboard read it. The checks keep a model of their own, so that a
mistake here can't hide a violation.

It covers three kinds of protocol: with views (PBFT), with rounds that restart at each height
(QBFT), and with elections and terms (Raft). An *epoch* is a period with one validator set
and one choice of consensus settings.
"""

from collections.abc import Collection, Iterator
from itertools import takewhile
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.history.fork.divergences import Divergences
from chainsim.results.history.settings_log import SettingsLog
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.results.values.summary import FaultLine
from chainsim.trace.epochs import Epochs
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    VIEW_CHANGE_REQUESTED,
    Accused,
    Executed,
    FaultChanged,
    FaultTouched,
    Moved,
    NodeChanged,
    Reached,
    Routed,
    Signed,
)
from chainsim.trace.requested_rounds import RequestedRounds
from consensus.causes import Cause, parse_cause
from consensus.declaration import LEADER_ELECTED, Declaration
from consensus.misbehaviour import Misbehaviour
from consensus.parameters import Parameters
from consensus.types import Committee, NodeId, Sequence, View

REPAIRS: Final = ("disk-repaired", "state-piece-refused", "state-transferred")
"""The events by which a node repairs its state, or refuses a bad piece of one."""

Place = tuple[int, Sequence, View]
"""Identifies a view within the whole run, as (epoch, height, view). The height is that of the last
decided block if the protocol has rounds, which restart at each height, and otherwise 0."""


class Stop(msgspec.Struct):
    """A period in which a process was ``down`` or ``paused``."""

    state: str
    from_us: int
    until_us: int = NEVER_US


class Lead(msgspec.Struct, frozen=True):
    """``node`` leads from ``at_us`` until the next change; it is empty if the leader is unknown."""

    at_us: int
    epoch: int
    view: View
    node: NodeId


class ViewChange(msgspec.Struct, kw_only=True):
    """The cause and progress of one view change or election."""

    committee: Committee
    view: View
    started_us: int
    node: NodeId
    """The first node to request the change."""
    cause: str
    """The reason that this node gave."""
    before: NodeId
    """The leader of the previous view."""
    primary: NodeId
    """The leader of the new view."""
    callers: set[NodeId] = set()
    """The validators that asked for the change."""
    entered: set[NodeId] = set()
    entered_us: int | None = None


class History:
    """Builds a run's history from its trace. Subscribe it before the subscribers that read it."""

    def __init__(
        self,
        committee: Committee,
        protocol: Declaration,
        honest: Collection[NodeId] | None = None,
        parameters: Parameters | None = None,
    ) -> None:
        """Blocks, leaders and accusations count only from ``honest`` nodes (None: from all).
        ``parameters`` are those with which the chain began."""
        self.protocol: Final = protocol
        self._honest: Final = honest
        self.epochs: Final = Epochs(committee)
        self.committee = committee
        """The validators that decide the next block."""
        self.settings: Final = SettingsLog(committee, parameters or Parameters())
        self.height: Sequence = 0
        self.stops: Final[dict[NodeId, list[Stop]]] = {}
        """The periods in which each node was down or paused, including before its first boot."""
        self.divergences: Final = Divergences()
        self.halts: Final[dict[NodeId, Reached]] = {}
        """Each validator's latest record of halting itself."""
        self.failed_boots: Final[dict[NodeId, list[int]]] = {}
        """The times at which each validator booted, found its vote log gone, and ended at once."""
        self.faults: Final[list[FaultLine]] = []
        """The periods in which faults were active, in order of time."""
        self.views: Final[dict[NodeId, list[tuple[int, View, bool]]]] = {}
        """Each validator's changes of view: (time, view, whether it has entered that view)."""
        self._requested_rounds: Final = RequestedRounds()
        self.view_changes: Final[dict[Place, ViewChange]] = {}
        self.leads: Final = [
            Lead(0, 0, 0, "" if protocol.elects else protocol.leader_of(committee, 0))
        ]
        self.elected: NodeId = ""
        """The winner of the highest term, in protocols that report elections."""
        self.decided_us: Final[dict[NodeId, int]] = {}
        """When each validator last decided a block, in protocols that report elections."""
        self.terms: Final[dict[View, int]] = {}
        """Term -> the time of its first message, for the terms after the first, won or not."""
        self.evidence: Final[dict[tuple[NodeId, str], Misbehaviour | None]] = {}
        """The first proof of each (culprit, kind of misbehaviour), in order of time."""
        self.entered: Final[dict[int, int]] = {committee.epoch: 0}
        """When an honest validator first entered each epoch."""
        self.repairs: Final[dict[str, list[NodeId]]] = {}
        """For each event in ``REPAIRS``, the nodes that reported it."""
        self.moves: Final[list[Moved]] = []
        """The switches of nodes between their two sites, in order of time."""
        self._routes: Final[dict[NodeId, list[Routed]]] = {}
        self._first: Final = committee
        self._committee_of: Final[dict[NodeId, Committee]] = {}
        """The committee that each node follows; absent while the node is in the first epoch."""
        self._entries: Final[set[tuple[NodeId, int]]] = set()
        """A pair (node, epoch) for each epoch after the first that a node has entered."""
        self._place: Place = (committee.epoch, 0, 0)
        """The latest view whose leader was recorded."""
        self._first_term: Place | None = None
        self._proposer: NodeId | None = ""
        """The last block's proposer; None when reading a trace file, which has no blocks."""
        self._periods: Final[dict[int, list[int]]] = {}
        """For each fault of the scenario, the indices of its periods in ``faults``."""

    def listen(self, recorder: Recorder) -> None:
        subscribe = recorder.subscribe
        subscribe(Executed, self._on_executed)
        subscribe(NodeChanged, self._on_process)
        subscribe(FaultChanged, self._on_fault)
        subscribe(FaultTouched, self._on_effects)
        subscribe(Moved, self.moves.append)
        subscribe(Routed, self._on_route)
        subscribe(Accused, self._on_accused)
        subscribe(Reached, self._on_halt, ("halted",))
        self.divergences.listen(recorder)
        subscribe(Reached, self._on_repair, REPAIRS)
        view_events = "view-change-started", "new-view-entered"
        subscribe(Reached, self._on_view, view_events)
        if self.protocol.rounds:
            subscribe(Reached, self._on_round, (*view_events, VIEW_CHANGE_REQUESTED))
        subscribe(Reached, self._on_epoch, ("epoch-entered",))
        subscribe(Reached, self._on_election, (LEADER_ELECTED,))
        if self.protocol.elects:  # followers report no election: their decisions show the term
            subscribe(Reached, self._on_term, ("committed", LEADER_ELECTED))
        if self.protocol.opaque:  # as in Raft, a lost election shows only in its messages' term
            subscribe(Signed, self._on_message)

    # Queries

    def has_caught_up(self, node: NodeId, admitted: int) -> bool:
        """Whether a node that joined the validator set in the epoch ``admitted`` has caught up,
        that is, has itself entered that epoch or a later one before leaving the set again."""
        later = (committee for committee in self.epochs.all() if committee.epoch >= admitted)
        tenure = takewhile(lambda committee: node in committee, later)
        return any((node, committee.epoch) in self._entries for committee in tenure)

    def is_honest(self, node: NodeId) -> bool:
        return self._honest is None or node in self._honest

    def stopped(self, node: NodeId) -> str:
        """``down`` or ``paused``; empty while the node runs."""
        stops = self.stops.get(node, [Stop("down", 0)])
        return stops[-1].state if stops and stops[-1].until_us == NEVER_US else ""

    def downtime(self, node: NodeId) -> Spans:
        """The times at which a node was down or paused."""
        return Spans(
            (stop.from_us, stop.until_us) for stop in self.stops.get(node, [Stop("down", 0)])
        )

    def sent_through(self, client: NodeId, node: NodeId) -> Spans:
        """The times at which a client sent its requests through ``node``."""
        routes = self._routes.get(client, [])
        ends_us = [*(route.at_us for route in routes[1:]), NEVER_US]
        periods = zip(routes, ends_us, strict=False)
        return Spans.merged(
            (route.at_us, until_us) for route, until_us in periods if route.via == node
        )

    def at_site(self, fault: FaultLine, node: NodeId, *, hits_both: bool) -> Spans:
        """The part of a fault's period in which ``node`` was at the site that the fault hit.

        A node can move between its main and its standby site. ``hits_both`` says that the fault
        affects the node at either site.
        """
        until_us = fault.until_us or NEVER_US
        if hits_both:
            return Spans([(fault.from_us, until_us)])
        moves = [
            move
            for move in self.moves
            if move.node == node and fault.from_us < move.at_us < until_us
        ]
        edges_us = [fault.from_us, *(move.at_us for move in moves), until_us]
        # Each move alternates between the sites, so every second interval is at the site that was
        # hit.
        return Spans(zip(edges_us[::2], edges_us[1::2], strict=False))

    def leader(self, committee: Committee, view: View) -> NodeId:
        """The leader of a view at the next height."""
        return self.elected or self.protocol.leader_of(committee, view, self._proposer or "")

    def leader_before(self, at_us: int) -> NodeId:
        """The validator that was the leader just before ``at_us``."""
        return next(
            (lead for lead in reversed(self.leads) if lead.at_us < at_us), self.leads[0]
        ).node

    def abandoned(self, leader: NodeId) -> NodeId:
        """Returns the leader that an ongoing view change is meant to replace.

        Usually that is ``leader``. But if ``leader``'s own view is only just being entered, and no
        validator has asked for the next one, it is the leader of the view before.
        """
        if called := self.called_round(self.committee.f + 1):
            return called.before
        epoch, height, view = self._place
        change = self.view_changes.get(self._place)
        if (
            change
            and change.primary == leader
            and (epoch, height, view + 1) not in self.view_changes
        ):
            return change.before
        return leader

    def called_round(self, callers: int) -> ViewChange | None:
        """The latest round for the next block that at least ``callers`` validators have requested.
        None if there is no such round, or if the protocol has views instead of rounds."""
        if self.protocol.rounds:
            for (_, decided, _), change in reversed(self.view_changes.items()):
                if decided < self.height:
                    break
                if len(change.callers) >= callers:
                    return change
        return None

    def change_of(self, record: Reached) -> ViewChange | None:
        """The view change that a record of requesting or entering a view belongs to, if any."""
        return self.view_changes.get(self._place_of(record))

    def replaces_leader(self, record: Reached) -> bool:
        """Whether the view in ``record`` replaces a leader for which the validators have waited.

        That is not so for round 0, which simply follows a block, nor for a round with which QBFT
        skips a proposer that is known to be absent.
        """
        if change := self.change_of(record):
            return parse_cause(change.cause) is not Cause.ABSENT_PROPOSER
        return not self.protocol.rounds

    def view_spans(self, node: NodeId, end_us: int) -> Iterator[tuple[int, int, View, bool]]:
        """Yields (start, end, view, whether it was entered) for each view of a validator."""
        views = [(0, 0, True), *self.views.get(node, ())]
        ends = [*(at_us for at_us, _, _ in views[1:]), end_us]
        for (from_us, view, is_entered), until_us in zip(views, ends, strict=True):
            yield from_us, until_us, view, is_entered

    @property
    def culprits(self) -> tuple[NodeId, ...]:
        """The validators that were proven to cheat during the run."""
        return tuple(dict.fromkeys(culprit for culprit, _ in self.evidence))

    @property
    def views_entered(self) -> int:
        """The number of new views that at least one validator entered."""
        return sum(bool(change.entered) for change in self.view_changes.values())

    @property
    def views_with_same_leader(self) -> int:
        """The number of view changes that kept the leader, as when it restarts and is
        re-elected."""
        return sum(
            change.primary
            == (change.before if self.protocol.rounds else self.leader_before(change.entered_us))
            for change in self.view_changes.values()
            if change.entered_us is not None
        )

    @property
    def views_attempted(self) -> int:
        """The number of new views that were entered, or that an honest validator asked for."""
        asked = {
            place
            for place, change in self.view_changes.items()
            if change.entered or any(map(self.is_honest, change.callers))
        }
        return len(asked) + len(self.terms.keys() - {view for _, _, view in asked})

    def failed_elections(self, from_us: int, until_us: int) -> int:
        """The number of terms in a period that ended without electing a leader."""
        begun = takewhile(lambda term: term[1] >= from_us, reversed(self.terms.items()))
        terms = sorted(term for term, at_us in begun if at_us <= until_us)
        won = takewhile(lambda lead: lead.at_us >= from_us, reversed(self.leads))
        # The last term is left out, because it hasn't ended.
        return len(set(terms[:-1]) - {lead.view for lead in won})

    # Blocks, views and leaders

    def _on_executed(self, record: Executed) -> None:
        block = record.block
        if block is not None and block.system_receipts and self.is_honest(record.node):
            self.epochs.learn(block)
        if record.sequence > self.height and self.is_honest(record.node):
            if block is not None:
                self.settings.on_block(record.at_us, self.epochs.at(record.sequence), block)
            self.height, self.committee = record.sequence, self.epochs.at(record.sequence + 1)
            self._proposer = block.batch.proposer if block else None
            self.settings.follow(record.at_us, self.committee)
            self._lead(record.at_us, self.committee, record.sequence, 0)

    def _lead(self, at_us: int, committee: Committee, decided: Sequence, view: View) -> None:
        """Record the leader of a view that follows the block ``decided``, unless a later view has
        been entered."""
        place = committee.epoch, decided if self.protocol.rounds else 0, view
        if place > self._place and not self.elected:
            self._place = place
            is_known = self._proposer is not None or not self.protocol.rounds
            node = self.leader(committee, view) if is_known else ""
            if node != self.leads[-1].node or not self.protocol.rounds:
                self.leads.append(Lead(at_us, committee.epoch, view, node))

    def _place_of(self, record: Reached) -> Place:
        epoch = self._committee_of.get(record.node, self._first).epoch
        return epoch, record.sequence if self.protocol.rounds else 0, record.view

    def _view_change_for(self, record: Reached) -> ViewChange:
        """Returns the view change that a record belongs to, and creates it if it is new."""
        committee, place = self._committee_of.get(record.node, self._first), self._place_of(record)
        if place not in self.view_changes:
            self.view_changes[place] = ViewChange(
                committee=committee,
                view=record.view,
                started_us=record.at_us,
                node=record.node,
                cause=record.cause,
                before=self.leader(committee, record.view - 1),
                primary=self.leader(committee, record.view),
            )
        return self.view_changes[place]

    def _on_view(self, record: Reached) -> None:
        """Record that a validator has asked for a view or entered it, and any new leader."""
        node, is_entered = record.node, record.event == "new-view-entered"
        self.views.setdefault(node, []).append((record.at_us, record.view, is_entered))
        if record.view <= 0:
            return
        change = self._view_change_for(record)
        (change.entered if is_entered else change.callers).add(node)
        if is_entered and change.entered_us is None:
            change.entered_us = record.at_us
        # Validators enter a round only on its proposal, which a censoring leader withholds. So a
        # leader is recorded as soon as it may propose: when a quorum has asked for its round.
        is_called = self.protocol.rounds and len(change.callers) >= change.committee.quorum
        if is_called or (is_entered and self.is_honest(node)):
            self._lead(record.at_us, change.committee, record.sequence, record.view)

    def _on_round(self, record: Reached) -> None:
        """Counts a requested round as entered once a quorum has called for it."""
        for node in self._requested_rounds.follow(record, self.committee.quorum):
            if node not in self._view_change_for(record).entered:
                self._on_view(msgspec.structs.replace(record, node=node, event="new-view-entered"))

    def _on_election(self, record: Reached) -> None:
        """Records an election; each term after the first counts once as a view change."""
        term = self._place_of(record)
        self._first_term = self._first_term or term
        if term != self._first_term and not self.protocol.rounds:
            change = self._view_change_for(record)
            change.entered.add(record.node)
            change.primary = record.node
            change.cause = "it won the election"
            change.entered_us = change.entered_us or record.at_us
        if self.is_honest(record.node) and not (self.elected and record.view < self.leads[-1].view):
            self.elected = record.node
            self.leads.append(Lead(record.at_us, term[0], record.view, record.node))

    def _on_term(self, record: Reached) -> None:
        if record.event == "committed":
            self.decided_us[record.node] = record.at_us
        views = self.views.setdefault(record.node, [])
        if record.view > (views[-1][1] if views else 0):
            views.append((record.at_us, record.view, True))

    def _on_message(self, record: Signed) -> None:
        if self.protocol.is_hosted and not self.elected:
            return  # a user's protocol may have no leaders, and then its rounds are not terms
        if record.view > 1 and self.is_honest(record.node):
            self.terms.setdefault(record.view, record.at_us)

    def _on_epoch(self, record: Reached) -> None:
        committee = self._committee_of[record.node] = self.epochs.at(record.sequence + 1)
        self._entries.add((record.node, committee.epoch))
        if self.is_honest(record.node):
            self.entered.setdefault(committee.epoch, record.at_us)
        views = self.views.get(record.node)
        if views and views[-1][1:] != (0, True):
            views.append((record.at_us, 0, True))
        # A trace file has no blocks, and so doesn't show the new committee. Mark the leader as
        # unknown, and set a place so high that no later view records one.
        if self._proposer is None and self.leads[-1].node:
            self._place = NEVER_US, 0, 0
            self.leads.append(Lead(record.at_us, self.leads[-1].epoch + 1, 0, ""))

    # Processes and faults

    def _on_process(self, record: NodeChanged) -> None:
        stops = self.stops.setdefault(record.node, [Stop("down", 0)] if record.at_us else [])
        if stops and stops[-1].until_us == NEVER_US:
            stops[-1].until_us = record.at_us
        if record.state in ("down", "paused"):
            stops.append(Stop(record.state, record.at_us))

    def _on_route(self, record: Routed) -> None:
        self._routes.setdefault(record.node, []).append(record)

    def _on_halt(self, record: Reached) -> None:
        self.halts[record.node] = record
        if parse_cause(record.cause) is Cause.AMNESIA:
            self.failed_boots.setdefault(record.node, []).append(record.at_us)

    def _on_repair(self, record: Reached) -> None:
        nodes = self.repairs.setdefault(record.event, [])
        if record.node not in nodes:
            nodes.append(record.node)

    def _on_fault(self, record: FaultChanged) -> None:
        indices = self._periods.setdefault(record.index, [])
        if record.active:
            line = FaultLine(
                kind=record.kind, nodes=record.nodes, from_us=record.at_us, index=record.index
            )
            self._add_period(line)
        elif indices and (last := self.faults[indices[-1]]).until_us is None:
            self.faults[indices[-1]] = replace(last, until_us=record.at_us)

    def _on_effects(self, record: FaultTouched) -> None:
        """Attaches a fault's counted effects to its period. A fault that never began gets an empty
        period, so that reports can say so."""
        from_us = record.at_us if record.since_us is None else record.since_us
        if record.since_us is None:
            never = FaultLine(kind=record.kind, nodes=(), from_us=from_us, index=record.index)
            self._add_period(replace(never, until_us=from_us, began=False))
        for index in reversed(self._periods.get(record.index, ())):
            if (line := self.faults[index]).from_us == from_us:
                line = replace(line, touched=record.touched, nothing=record.nothing)
                self.faults[index] = replace(line, deeds=record.deeds or msgspec.UNSET)
            elif line.from_us < from_us:
                break

    def _add_period(self, line: FaultLine) -> None:
        """Add a period in which a fault was active, replacing any note that it had not begun."""
        indices = self._periods.setdefault(line.index, [])
        if indices and not self.faults[indices[-1]].began:
            self.faults[indices[-1]] = line
        else:
            indices.append(len(self.faults))
            self.faults.append(line)

    def _on_accused(self, record: Accused) -> None:
        if self.is_honest(record.node):
            self.evidence.setdefault((record.culprit, record.kind), record.evidence)

    def fault_periods(self) -> tuple[FaultLine, ...]:
        """The faults' periods by start time, then in the order in which the faults first began."""
        lines = (self.faults[index] for indices in self._periods.values() for index in indices)
        return tuple(sorted(lines, key=lambda line: line.from_us))
