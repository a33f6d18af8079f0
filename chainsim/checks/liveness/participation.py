"""After the last fault, every honest member of the validator set votes again.

While others decide blocks, each member that is running and connected votes for some of them within
a time limit. Otherwise a validator could drop out unnoticed, and the next crash would halt the
network. A validator that moved to a later view alone is exempt until others follow, because it may
not vote in earlier views (rule 12). A leader that signs two conflicting NEW-VIEWs can also keep a
validator from voting in that view. No vote is required of a validator while a fault delays only the
votes of an earlier phase to it, such as PREPAREs, because the decision may reach it first.
"""

# A member that misses that time limit is *absent*. One that lags behind the chain, but within the
# limit, is *trailing*, which only causes a warning. A *chance* is a block for which every member
# could have voted. The *status interval* is the period of the STATUS heartbeat, which makes peers
# resend lost messages. Rule numbers refer to consensus/pbft/README.md.

from collections import deque
from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import Awaited, CheckResult, Pending, format_exact_time
from chainsim.checks.context import CheckContext, NodeStatus, RunEnd
from chainsim.checks.liveness.bounds import REJOIN_INTERVALS
from chainsim.checks.liveness.causes import Wait
from chainsim.checks.liveness.cluster import ClusterCheck, ClusterState
from chainsim.checks.liveness.diagnosis import TRANSFER, Failure, Observation
from chainsim.checks.liveness.profiles import liveness_profile_of
from chainsim.checks.liveness.progress import Deadline
from chainsim.support.text.quantities import seconds
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Agreed, Executed, Hindered, Reached, Record, Signed
from consensus.messages import NewView
from consensus.types import NodeId, Sequence, View

NEW_VIEW: Final = NewView.TYPE
MISSED_BLOCKS: Final = 4
"""How many blocks in a row a member must miss to count as absent. One vote may simply be late."""


class Participation(ClusterCheck):
    """Checks that members vote for decided blocks, and that they end in the same view."""

    name = "participation"
    needs = "votes"
    subscribes = (Reached, Signed)

    def __init__(self, context: CheckContext, cluster: ClusterState | None = None) -> None:
        super().__init__(context, cluster)
        deciding = context.protocol.votes[-1].TYPE
        self.names = (deciding, "halted", TRANSFER, "new-view-entered", "epoch-entered", NEW_VIEW)
        if not context.conduct.adapts_timeout:
            # With a fixed time-out, a distant member may never vote in time. Its requests to change
            # the round then count as taking part.
            self.names += context.protocol.moves
        self._voted: dict[NodeId, tuple[Sequence, int]] = {}
        """Height and time of each member's highest vote of the final phase, such as COMMIT."""
        self._missed: dict[NodeId, tuple[Sequence, int]] = {}
        """Height and time of the first block that was decided after each member's last vote."""
        self._chances: deque[int] = deque([-1] * MISSED_BLOCKS, MISSED_BLOCKS)
        """The times of the last blocks for which every member had the chance to vote."""
        self._proposer: NodeId = ""
        self._newest, self._newest_us = (0, 0), 0
        """The newest (epoch, view) that an honest validator has entered, and when."""
        self._halted: dict[NodeId, str] = {}
        """Validators that never vote again, with the cause (rules 11, 25 and 33)."""
        self._opened: dict[tuple[int, View, NodeId], set[bytes]] = {}
        """(epoch, view, Byzantine sender) -> the digests of the NEW-VIEWs that it sent."""
        self._transfer_us: dict[NodeId, int] = {}
        self._in_order_us: dict[NodeId, int | None] = {}
        """Since when votes reach a member in the order of their phases again; None while a fault
        delays those of an early phase."""
        profile = liveness_profile_of(context.protocol)
        self._diagnosis: Final = profile.diagnosis(self.cluster, profile.causes)
        self._absent: dict[NodeId, tuple[Deadline, Sequence, Observation]] = {}
        """Each member's first absence, with the height of its last vote and the diagnosis."""
        self._first_missed: dict[NodeId, Sequence] = {}
        """For each member that has missed its time limit, the first block that it didn't vote
        for."""
        self._trailing: dict[NodeId, str] = {}
        """The members that lag behind the chain, each with a remark on the cause. This is no
        violation, because slow links or hardware extend their time limit."""
        self.cluster.before_block.append(self._on_block)
        context.roster.on_turn.append(self._on_turned_byzantine)

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        recorder.subscribe(Agreed, self._on_agreed)
        recorder.subscribe(Hindered, self._on_impairments)
        self._diagnosis.listen(recorder)

    def _on_impairments(self, record: Hindered) -> None:
        """Note the members whose PREPAREs a fault delays. The COMMITs of the others may then decide
        each block first, and a correct member has no reason to send its own."""
        early_votes = {vote.TYPE for vote in self.context.protocol.votes[:-1]}
        for node, since_us in self._in_order_us.items():
            if since_us is None:
                self._in_order_us[node] = record.at_us
        for types, links in record.delayed:
            if not early_votes.isdisjoint(types):
                self._in_order_us.update((receiver, None) for _, receiver in links)

    def _on_turned_byzantine(self, node: NodeId) -> None:
        """Excuse a validator that has turned Byzantine, unless it was absent before then."""
        self._trailing.pop(node, None)
        if node not in self._absent:
            self._missed.pop(node, None)

    def _on_agreed(self, record: Agreed) -> None:
        """Count an empty block, whose votes the simulator skips, as a vote of every member."""
        self._voted |= dict.fromkeys(self._members(), (record.sequence, record.at_us))
        self._missed.clear()

    def on_record(self, record: Record) -> None:
        node = record.node
        if type(record) is Signed and record.type == NEW_VIEW:
            if node not in self.context.honest:
                self._opened.setdefault((record.epoch, record.view, node), set()).add(record.digest)
            return
        if node not in self.context.honest:
            return
        if type(record) is Signed:
            if record.sequence > self._voted.get(node, (0, 0))[0]:
                self._voted[node] = record.sequence, record.at_us
            if node in self._missed and record.sequence >= self._missed[node][0]:
                del self._missed[node]
            return
        assert isinstance(record, Reached)
        if record.event == TRANSFER:
            self._transfer_us[node] = record.at_us
        elif record.event == "halted":
            self._halted[node] = record.cause
            if node in self.cluster.connectivity.diverged:
                self._missed.pop(node, None)  # it must not vote any more
            elif not self._exceeds_fault_model():
                what = f"halted for good, and at most f are Byzantine: {record.cause}"
                self.fail(
                    record.at_us, node, self.cluster.validators[node].height, what, Failure.MUTE
                )
        elif self._view_of(node) > self._newest:
            self._newest, self._newest_us = self._view_of(node), record.at_us

    def _on_block(self, record: Executed) -> None:
        """Note who has not voted for a newly decided block, and who is thereby absent."""
        height, now_us = record.sequence, record.at_us
        committee = self.cluster.connectivity.committee
        for node in list(self._missed):
            if node not in committee and node not in self._absent:
                del self._missed[node]
        if committee.n == 1:  # a sole member decides by its own vote, and sends it to no one
            self._voted[record.node] = height, now_us
        is_chance = self._was_offered_to_all(record)
        self._proposer = record.block.batch.proposer if record.block else ""
        if not is_chance:
            return
        # Lost messages are resent only after a STATUS, so a burst of blocks is a single chance.
        interval_us = self.context.parameters.status_interval_us
        if self._chances[-1] < 0 or now_us >= self._chances[-1] + interval_us // 2:
            self._chances.append(now_us)
        for node in self._members():
            if self._voted.get(node, (0, 0))[0] < height:
                self._missed.setdefault(node, (height, now_us))
        latest_us = now_us - REJOIN_INTERVALS * self.context.parameters.status_interval_us
        self._note_trailing(now_us, latest_us)
        for node, (first, since_us) in self._missed.items():
            in_order_us = self._in_order_us.get(node, 0)
            if since_us < latest_us and node not in self._absent and in_order_us is not None:
                absence = self._absence(node, max(since_us, in_order_us), with_leader=True)
                if absence is not None and absence.due_us < now_us:
                    self._first_missed[node] = first
                    if absence.since_us <= self._chances[0]:
                        observation = self._diagnosis.observe(
                            Wait(node, 0, absence.since_us, now_us)
                        )
                        self._absent[node] = absence, self._voted.get(node, (0, 0))[0], observation

    def _note_trailing(self, now_us: int, latest_us: int) -> None:
        """Record as trailing the members that still lack a block, although the block existed and
        they were connected before ``latest_us``."""
        cluster, before, self._trailing = self.cluster, self._trailing, {}
        for node in self._missed:
            since_us = cluster.block_us.get(cluster.validators[node].height + 1, now_us)
            able_us = (
                self._connected_since(node, with_leader=False) if since_us < latest_us else None
            )
            if able_us is not None and able_us < latest_us:
                wait = Wait(node, 0, max(since_us, able_us), now_us)
                known = before.get(node)
                self._trailing[node] = known or self._diagnosis.observe(wait).cause.remark

    def _doubt(self) -> str:
        """A warning that names a validator that didn't keep up with the last blocks, if any."""
        for node, remark in self._trailing.items():
            return f"{node} could reach a quorum, but did not keep up with the chain{remark}"
        return ""

    def result(self) -> CheckResult:
        result = super().result()
        return replace(result, doubt=self._doubt()) if result.ok else result

    def _was_offered_to_all(self, record: Executed) -> bool:
        """Whether all validators were offered the block; a Byzantine proposer may skip some."""
        protocol, block = self.context.protocol, record.block
        if not protocol.rounds or block is None:
            return True
        committee = self.cluster.epochs.at(record.sequence)
        leader = protocol.leader_of(committee, block.certificate.view, self._proposer)
        return leader in self.context.honest

    def _members(self) -> list[NodeId]:
        ids = self.cluster.connectivity.committee.ids
        return [node for node in ids if node in self.context.honest and node not in self._halted]

    def _exceeds_fault_model(self) -> bool:
        return any(
            sum(id_ not in self.context.honest for id_ in committee.ids) > committee.max_byzantine
            for committee in self.cluster.epochs.all()
        )

    def _view_of(self, node: NodeId) -> tuple[int, View]:
        state = self.cluster.validators[node]
        return state.epoch, 0 if self.context.protocol.rounds else state.view

    def _connected_since(self, node: NodeId, *, with_leader: bool) -> int | None:
        """The time since which a member has been connected to a live (honest and unimpaired)
        quorum, or None. If ``with_leader``, the quorum must contain the current primary."""
        connectivity = self.cluster.connectivity
        if with_leader and not self.context.protocol.rounds:
            quorum = self.cluster.shared_quorum(node, *self._newest)
            return None if quorum is None else quorum.since_us
        times = (connectivity.connected_since(node, quorum) for quorum in connectivity.quorums())
        return min((at_us for at_us in times if at_us is not None), default=None)

    def _able_to_vote_since(self, node: NodeId) -> int | None:
        """The time since which no fault keeps a member from sending its final votes, or None."""
        connected_us = self._connected_since(node, with_leader=True)
        in_order_us = self._in_order_us.get(node, 0)
        if connected_us is None or in_order_us is None:
            return None
        return max(connected_us, in_order_us)

    def _absence(self, node: NodeId, since_us: int, *, with_leader: bool) -> Deadline | None:
        """Returns the period within which a silent validator must take part again. Returns None if
        it is excused: it is cut off, or in a later view than the others."""
        able_us = self._connected_since(node, with_leader=with_leader)
        if able_us is None or self._view_of(node) > self._newest:
            return None
        cluster, start_us = self.cluster, max(since_us, able_us, self._newest_us)
        start_us = max(start_us, cluster.validators[node].catching_up.step_us)
        nodes = cluster.connectivity.quorums()[-1].members | {node}
        # Losses and delays on the links of clients keep no validator from voting.
        conditions = cluster.bounds.conditions(nodes, start_us, shared=True)
        return Deadline(start_us, start_us + cluster.bounds.rejoin_us(conditions))

    def _behind(self, nodes: Mapping[NodeId, NodeStatus]) -> Iterator[tuple[NodeId, Deadline]]:
        """Validators in a state transfer or an old view, each with its deadline to catch up."""
        members = {id_: nodes[id_] for id_ in self._members() if id_ in nodes and nodes[id_].up}
        views = ((status.epoch, status.view) for status in members.values() if status.active)
        newest = max(views, default=(0, 0))
        primary = self.context.protocol.turn_of(self.cluster.connectivity.committee, newest[1])
        # A view with two conflicting NEW-VIEWs may be impossible to enter.
        is_open = len(self._opened.get((*newest, primary), ())) < 2
        for node, status in members.items():
            is_old = is_open and (status.epoch, status.view, status.active) < (*newest, True)
            if status.fetching or (is_old and not self.context.protocol.rounds):
                since_us = self._transfer_us.get(node, 0) if status.fetching else 0
                if absence := self._absence(node, since_us, with_leader=False):
                    yield node, absence

    def wants_more(self, now_us: int, nodes: Mapping[NodeId, NodeStatus]) -> bool:
        return any(absence.due_us >= now_us for _, absence in self._behind(nodes))

    def pending(self, end: RunEnd) -> Iterator[Pending]:
        for node, absence in self._behind(end.nodes):
            if end.at_us <= absence.due_us:
                awaited = Awaited.BLOCK if end.nodes[node].fetching else Awaited.VIEW
                yield Pending(awaited, node)

    def at_end(self, end: RunEnd) -> None:
        with self._diagnosis.as_of(end):
            self._judge_end(end)

    def _judge_end(self, end: RunEnd) -> None:
        for node, (absence, voted, observation) in self._absent.items():
            what = f"voted for no block above height {voted}"
            if node not in self._missed:
                what += "; it voted again later"
            elif observation.height < self.cluster.validators[node].height == self.cluster.top:
                what += "; it caught up later"
            self._report(node, what, absence, observation, Failure.MUTE)
        for node, absence in self._behind(end.nodes):
            if absence.due_us < end.at_us and node not in self._absent:
                observation = self._diagnosis.observe(Wait(node, 0, absence.since_us, end.at_us))
                what, category = "did not finish its state transfer", Failure.MUTE
                if not end.nodes[node].fetching:
                    what = self.say("did not enter view {}", self._newest[1])
                    category = Failure.OLD_VIEW
                self._report(node, what, absence, observation, category)
        self.findings.sort(key=lambda finding: finding.at_us)

    def _report(
        self, node: NodeId, what: str, absence: Deadline, seen: Observation, category: str
    ) -> None:
        since_us, due_us = absence
        since, bound = self.context.clock.at(since_us), seconds(due_us - since_us)
        stuck = f"From {since} on, {node} could reach a quorum, but within {bound} it {what}"
        self.fail(due_us, node, seen.height, self._diagnosis.stall(stuck, since_us, seen), category)

    def _exemptions(self) -> Iterator[str]:
        for node, cause in self._halted.items():
            yield f"{node} never votes again: {cause}"
        for node in self._members():
            if self._able_to_vote_since(node) is None:
                yield self.say("a fault affects {} or its primary", node)
            elif self._view_of(node) > self._newest:
                _, view = self._view_of(node)
                yield self.say("{} waits alone for view {} (PBFT rule 12)", node, view)

    def _expected_voters(self) -> dict[NodeId, int]:
        """The validators that are expected to vote, each with the time since which it could."""
        return {
            node: able_us
            for node in self._members()
            if (able_us := self._able_to_vote_since(node)) is not None
            and self._view_of(node) <= self._newest
        }

    def empty(self) -> str:
        """Says why the run allows no verdict; empty if it allows one."""
        for node, (first, _) in self._missed.items():
            if self._first_missed.get(node) == first:
                return f"{node} hasn't voted since block {first}, but too few followed to tell why"
        voters = self._expected_voters()
        silent = [node for node in voters if self._voted.get(node, (0, -1))[1] < voters[node]]
        if not self._trailing.keys().isdisjoint(silent):
            return self._doubt()
        if silent:
            more = f", nor had {len(silent) - 1} others" if len(silent) > 1 else ""
            since = format_exact_time(self.context.clock, voters[silent[0]])
            return f"{silent[0]} had nothing to vote for since {since}{more}"
        return "" if voters else self.say("faults affect every quorum, or its primary")

    def held(self) -> str:
        """Says what was checked, for the report of a run without a violation."""
        count = len(self._expected_voters())
        return "; ".join([f"{count} validators took part to the end", *self._exemptions()])
