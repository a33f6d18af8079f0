"""After the last fault, every honest validator in office takes part again.

While others decide blocks, each member that runs and reaches them votes for some of them within a
bound. Otherwise one validator may be out for good while the others have a quorum, and the next
crash halts the network. A validator that left for a view to which nobody followed it may vote in no
lower one (rule 12): it need not vote until others reach its view. docs/reference/properties.md,
"When a vote is owed", defines the bound.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from chainsim.checks.base import Check, seconds
from chainsim.checks.context import CheckContext, NodeStatus, RunEnd
from chainsim.checks.liveness.circumstances import Circumstances
from chainsim.trace.records import Executed, Reached, Record, Signed
from consensus.types import NodeId, Sequence, View

FETCHES: Final = "state-transfer-started"
CHANCES: Final = 4
"""A member is absent only if so many blocks in a row were decided without its vote. One vote may
come after the decision, or be overtaken by it, however long the network was idle before."""
_Place = tuple[int, View]
"""(epoch, view)"""


class _Absence(NamedTuple):
    """How long a member doesn't take part though it could."""

    begun_us: int
    bound_us: int

    @property
    def due_us(self) -> int:
        return self.begun_us + self.bound_us

    def __str__(self) -> str:
        return (
            f"no fault has held it since {seconds(self.begun_us)}, longer than the bound of "
            f"{seconds(self.bound_us)}"
        )


class Participation(Check):
    """Follows who votes for what is decided, and compares views once nothing more is."""

    name = "participation"
    kind = "liveness"
    subscribes = (*Circumstances.FOLLOWS, Signed)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        deciding = context.protocol.votes[-1].TYPE
        self.names = (deciding, "halted", FETCHES, *Circumstances.EVENTS)
        self._circumstances = Circumstances(context)
        self._voted: dict[NodeId, tuple[Sequence, int]] = {}
        """The highest block for which each sent the vote that decides, and when."""
        self._missed: dict[NodeId, tuple[Sequence, int]] = {}
        """The first block since then that was decided without its vote, and when."""
        self._chances: deque[int] = deque([-1] * CHANCES, CHANCES)
        """When the last blocks were decided that every member could vote for."""
        self._proposer: NodeId = ""
        """The proposer that the last block names."""
        self._places: dict[NodeId, _Place] = {}
        """Where each is, or on its way to."""
        self._newest: tuple[_Place, int] = (0, 0), 0
        """The newest view that an honest validator entered, and when the first one did."""
        self._halted: dict[NodeId, str] = {}
        """Why it never votes again (rules 11, 25 and 33)."""
        self._fetches: dict[NodeId, int] = {}
        """When each last began to fetch a state: it votes on nothing until it has it."""
        self._absent: dict[NodeId, _Absence] = {}
        """Whom others had to do without for longer than the bound."""
        self._first_missed: dict[NodeId, Sequence] = {}
        """The first block of each one's last wait beyond the bound, however few it missed."""

    # -- while the run goes on ---------------------------------------------------------

    def on_record(self, record: Record) -> None:
        if type(record) is Signed:
            self._on_vote(record)
        elif self._circumstances.follow(record):
            assert isinstance(record, Executed)
            self._on_block(record)
        elif type(record) is Reached and record.node in self.context.honest:
            self._on_reached(record)

    def _on_vote(self, record: Signed) -> None:
        if record.node not in self.context.honest:
            return
        height, _ = self._voted.get(record.node, (0, 0))
        if record.sequence > height:
            self._voted[record.node] = record.sequence, record.at_us
        missed = self._missed.get(record.node)
        if missed is not None and record.sequence >= missed[0]:
            del self._missed[record.node]

    def _on_block(self, record: Executed) -> None:
        """A block was decided: who voted neither for it nor for a later one?"""
        height, now_us = record.sequence, record.at_us
        committee = self._circumstances.committee
        for node in [node for node in self._missed if node not in committee]:
            if node not in self._absent:
                del self._missed[node]  # it left office before its vote was overdue
        is_chance = self._is_chance(record)
        self._proposer = record.block.batch.proposer if record.block else ""
        if not is_chance:
            return
        self._chances.append(now_us)
        for node in self._members():
            if self._voted.get(node, (0, 0))[0] < height:
                self._missed.setdefault(node, (height, now_us))
        soonest_us = now_us - self._circumstances.patience.return_us
        for node, (first, since_us) in self._missed.items():
            if since_us < soonest_us and node not in self._absent:
                absence = self._absence(node, since_us, led=True)
                if absence is None or absence.due_us >= now_us:
                    continue
                self._first_missed[node] = first
                if absence.begun_us <= self._chances[0]:
                    self._absent[node] = absence

    def _is_chance(self, record: Executed) -> bool:
        """Whether all were asked to vote for this block. Where each block has another leader, a
        hostile one may pass members over. (``_held_until_us`` excuses them under a primary.)"""
        protocol, block = self.context.protocol, record.block
        if not protocol.rounds or block is None:
            return True
        committee = self._circumstances.epochs.at(record.sequence)
        leader = protocol.leader(committee, block.certificate.view, self._proposer)
        return leader in self.context.honest

    def _on_reached(self, record: Reached) -> None:
        node = record.node
        if record.event == FETCHES:
            self._fetches[node] = record.at_us
            return
        epoch, _ = self._places.get(node, (0, 0))
        if record.event == "halted":
            self._halted[node] = record.cause
            if not self._is_lost():
                what = f"halted for good, and at most f are hostile: {record.cause}"
                self.fail(record.at_us, node, self._circumstances.heights[node], what, "mute")
            return
        if record.event == "epoch-entered":
            epoch = self._circumstances.epochs.at(record.sequence + 1).epoch
        view = 0 if self.context.protocol.rounds else record.view
        place = self._places[node] = epoch, view
        if record.event != "view-change-started" and place > self._newest[0]:
            self._newest = place, record.at_us

    # -- who owes a vote ---------------------------------------------------------------

    def _members(self) -> Iterator[NodeId]:
        """Honest validators in office that can vote at all."""
        for node in self._circumstances.committee.ids:
            if node in self.context.honest and node not in self._halted:
                yield node

    def _is_lost(self) -> bool:
        """Whether more than f were hostile in any epoch: then an honest one may have to stop."""
        return any(
            sum(id_ not in self.context.honest for id_ in committee.ids) > committee.f
            for committee in self._circumstances.epochs.all()
        )

    def _is_ahead(self, node: NodeId) -> bool:
        """Whether it left for a view that nobody is in: it may vote in no lower one."""
        return self._places.get(node, (0, 0)) > self._newest[0]

    def _held_until_us(self, node: NodeId, *, led: bool) -> int | None:
        """When a fault last held it, or the quorum that it is to take part in; None: one does now.
        ``led``: or the primary that decides, who sends proposals to whom it likes if hostile."""
        steadiness = self._circumstances.steadiness
        if led and not self.context.protocol.rounds:  # else another leads with each block
            quorums = self._circumstances.led(node, *self._newest[0])
            return min((quorum.since_us for quorum in quorums), default=None)
        times = []
        for quorum in steadiness.quorums():
            reached_us = steadiness.reached_since(node, quorum)
            if reached_us is not None:
                times.append(max(quorum.since_us, reached_us))
        return min(times, default=None)

    def _absence(self, node: NodeId, since_us: int, *, led: bool) -> _Absence | None:
        """What a member owes that has been away since then; None: it is excused."""
        held_us = self._held_until_us(node, led=led)
        if held_us is None or self._is_ahead(node):
            return None
        begun_us = max(since_us, held_us, self._newest[1])
        return _Absence(begun_us, self._circumstances.patience.returned_us(begun_us))

    def _behind(self, nodes: Mapping[NodeId, NodeStatus]) -> Iterator[tuple[NodeId, _Absence]]:
        """Members that fetch a state or aren't in the newest view: they get either without any
        traffic."""
        members = [node for node in self._members() if node in nodes and nodes[node].up]
        for node in members:
            if nodes[node].fetching:
                absence = self._absence(node, self._fetches.get(node, 0), led=False)
                if absence is not None:
                    yield node, absence
        if self.context.protocol.rounds:
            return
        places = {node: (nodes[node].epoch, nodes[node].view) for node in members}
        newest = max((places[node] for node in members if nodes[node].active), default=(0, 0))
        for node in members:
            if nodes[node].fetching:
                continue
            if places[node] < newest or (places[node] == newest and not nodes[node].active):
                absence = self._absence(node, 0, led=False)
                if absence is not None:
                    yield node, absence

    # -- once it is over ---------------------------------------------------------------

    def wants_more(self, now_us: int, nodes: Mapping[NodeId, NodeStatus]) -> bool:
        return any(absence.due_us >= now_us for _, absence in self._behind(nodes))

    def at_end(self, end: RunEnd) -> None:
        for node, absence in self._absent.items():
            first, top = self._first_missed[node], self._circumstances.top
            if node in self._missed:
                what = f"votes for nothing since block {first}, and others decide up to {top}"
                self._report(node, absence, what, end, "mute")
            else:
                what = f"voted for nothing from block {first} on: {absence}; it is back by now"
                self._fail(node, absence, what, "mute")
        for node, absence in self._behind(end.nodes):
            if absence.due_us < end.at_us and node not in self._absent:
                fetching = end.nodes[node].fetching
                what = "still fetches a state" if fetching else "isn't in the view of the others"
                self._report(node, absence, what, end, "mute" if fetching else "old-view")
        self.findings.sort(key=lambda finding: finding.at_us)

    def _report(
        self, node: NodeId, absence: _Absence, what: str, end: RunEnd, category: str
    ) -> None:
        status = end.nodes.get(node)
        if status is not None and status.up:
            cause = f"waits for {status.waits_for}. So it " if status.waits_for else ""
            what = f"{cause}{what}: {absence}; {_place(node, end.nodes)}"
        else:
            what = f"{what}: {absence}; it is down by now"
        self._fail(node, absence, what, category)

    def _fail(self, node: NodeId, absence: _Absence, what: str, category: str) -> None:
        self.fail(absence.due_us, node, self._circumstances.heights[node], what, category)

    # -- what is known of whom ---------------------------------------------------------

    def _excuses(self) -> Iterator[str]:
        """Why members owe nothing now, each with its reason."""
        for node, cause in self._halted.items():
            yield f"{node} never votes again: {cause}"
        for node in self._members():
            if self._held_until_us(node, led=True) is None:
                yield f"a fault holds {node} or its primary"
            elif self._is_ahead(node):
                yield f"{node} waits alone for view {self._places[node][1]} (PBFT rule 12)"

    def _owing(self) -> Iterator[tuple[NodeId, int, bool]]:
        """(member, when a fault last held it, whether it has voted since): only a vote shows that
        it takes part."""
        for node in self._members():
            held_us = self._held_until_us(node, led=True)
            if held_us is not None and not self._is_ahead(node):
                yield node, held_us, self._voted.get(node, (0, -1))[1] >= held_us

    def empty(self) -> str:
        for node, (first, _) in self._missed.items():
            if self._first_missed.get(node) == first:
                return f"{node} hasn't voted since block {first}, but too few followed to tell why"
        owing = list(self._owing())
        silent = [(node, held_us) for node, held_us, has_voted in owing if not has_voted]
        if silent:
            node, held_us = silent[0]
            more = f", nor had {len(silent) - 1} others" if len(silent) > 1 else ""
            return f"{node} had nothing to vote for since {seconds(held_us)}{more}"
        return "" if owing else "faults hold every quorum, or its primary"

    def held(self) -> str:
        count = sum(1 for _ in self._owing())
        return "; ".join([f"{count} validators took part to the end", *self._excuses()])


def _place(node: NodeId, nodes: Mapping[NodeId, NodeStatus]) -> str:
    """Where a validator stands at the end, and which rules should have brought it back."""
    status = nodes[node]
    others = [other for name, other in nodes.items() if name != node and other.up]
    newest = max(((o.epoch, o.view) for o in others if o.active), default=(0, 0))
    where = f"view {status.view}" if status.active else f"on its way to view {status.view}"
    words = f"it is at height {status.executed}, {where}"
    if (status.epoch, status.view, status.active) < (*newest, True):
        return f"{words}, others in view {newest[1]} (PBFT rules 15 to 17 bring it the NEW-VIEW)"
    if status.executed < max((other.executed for other in others), default=0):
        return f"{words}, behind the others (PBFT rules 17 and 22 bring it blocks or the state)"
    return f"{words}, level with the others (PBFT rules 3 to 5, 22 and 24 say when it votes)"
