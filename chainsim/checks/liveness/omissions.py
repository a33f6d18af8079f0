"""Decides whether a run shows harm from the messages that a protocol variant has omitted.

A *variant* is a user's subclass of the PBFT or QBFT replica. It has an *omission* if its ``handle``
method discards a received message or withholds one of its own; ``overrides.py`` detects that. A
correct variant may hold a message for as long as it can't change anything, such as a lone
VIEW-CHANGE. So an omission is a violation only if its validator

- missed several blocks, checkpoints or view changes that the others completed,
- stayed silent as a leader, until a later view decided a block,
- stays outside a view in which the others decide blocks, or
- left several requests of lagging validators unanswered.

The other checks tolerate these, because resends, view changes and the other validators make up for
them. A fault or lost messages could do the same to a correct variant. So harm counts only if it
arose while the validator had lossless links to a quorum of honest, unimpaired validators.
"""

from dataclasses import dataclass, field
from typing import Final, NamedTuple

from chainsim.checks.base import Finding
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.trace.records import Executed
from consensus.common.core import Core
from consensus.messages import Checkpoint, Message, NewView, Proposal, Vote
from consensus.types import NodeId, Sequence
from scenarios.support.rng import PPM

GRACE_INTERVALS: Final = 4
"""For how many status intervals (periods of the STATUS heartbeat) a variant may hold messages back,
for example to batch them."""
REPEATED: Final = 2
"""The number of missed blocks, checkpoints or view changes (*steps*) that counts as harm. Missing
just one is like losing a message, which is harmless."""


class Omitted(NamedTuple):
    """A message that a validator discarded or withheld, and when."""

    message: Message
    at_us: int


@dataclass
class Omission:
    """The messages of one type that a validator has omitted since the last one got through."""

    finding: Finding
    """The violation to report, which describes the first omitted message."""
    first: Message
    is_withheld: bool
    """True if the validator withheld its own messages, False if it discarded received ones."""
    steps: dict[Sequence, int] = field(default_factory=dict)
    """The steps that the validator missed: height of the block or checkpoint -> time of the first
    omitted message. A view change has the height of the block that followed it."""
    unanswered: dict[tuple[NodeId, Sequence], int] = field(default_factory=dict)
    """(lagging peer, its height) -> when the validator first failed to help that peer."""
    unsent_call: Omitted | None = None
    """The last withheld call for a new view (VIEW-CHANGE or ROUND-CHANGE), until a block is decided
    in that view or a later one."""
    as_leader: Omitted | None = None
    """The last omitted message that the validator needed in order to lead its view."""
    lost_view_us: int | None = None
    """The time of ``as_leader``, once a later view has decided a block instead."""
    harm_done: str = ""
    """The harm that the run has shown so far, as a clause. It stands even if a fault follows."""


class Harm:
    """Records the consequences of each omission, and judges whether they amount to harm."""

    def __init__(self, cluster: ClusterState) -> None:
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self.grace_us: Final = GRACE_INTERVALS * self._context.parameters.status_interval_us

    def on_omitted(self, omission: Omission, core: Core, message: Message, now_us: int) -> None:
        """Note the step and the view that an omitted message was for."""
        view, sequence = message.slot()
        is_step = isinstance(message, Proposal | Vote | Checkpoint)
        finished = core.stable if isinstance(message, Checkpoint) else core.executed
        # Count only under an honest leader. A Byzantine one could make a correct validator miss the
        # step too, by leaving it with too few votes.
        if is_step and sequence > finished and core.leader in self._context.honest:
            omission.steps.setdefault(sequence, now_us)
        is_call = isinstance(message, self._context.protocol.changes)
        if is_call and omission.is_withheld:
            omission.unsent_call = Omitted(message, now_us)
        # To lead, a validator must receive the others' calls for its view, and send its own
        # NEW-VIEW and proposals.
        is_for_leading = (
            isinstance(message, Proposal | NewView) if omission.is_withheld else is_call
        )
        if is_for_leading and core.leader == core.id and view == core.view:
            omission.as_leader = Omitted(message, now_us)

    def on_unanswered(self, omission: Omission, core: Core, peer: NodeId, now_us: int) -> None:
        """Note that a validator ignored a peer's STATUS, or withheld an answer.

        This counts only if the validator has the peer's next block, and that block was decided more
        than the grace period ago.
        """
        if peer not in self._context.honest:
            return
        height = self._cluster.validators[peer].height
        decided_us = self._cluster.block_us.get(height + 1, now_us)
        if height < core.executed and decided_us + self.grace_us < now_us:
            omission.unanswered.setdefault((peer, height), now_us)

    def on_block(self, omission: Omission, record: Executed) -> None:
        """Note whether a new block shows that the others changed the view without the validator's
        vote, or replaced the validator as leader."""
        call = omission.unsent_call
        if call is not None and self._views_beyond(call.message, record) >= 0:
            omission.steps[record.sequence] = call.at_us
            omission.unsent_call = None
        led = omission.as_leader
        if led is not None and self._views_beyond(led.message, record) > 0:
            # Don't blame the leader if an operator has asked for a view change since then.
            states = self._cluster.validators.values()
            if all(state.asked_us <= led.at_us for state in states):
                omission.lost_view_us = led.at_us

    def _views_beyond(self, message: Message, record: Executed) -> int:
        """The view of the block in ``record`` minus the view of ``message``; -1 if the two can't be
        compared."""
        view, sequence = message.slot()
        # Under QBFT, each height counts its rounds from 0.
        if record.block is None or (self._context.protocol.rounds and sequence != record.sequence):
            return -1
        return record.block.certificate.view - view

    def on_handled(self, omission: Omission) -> None:
        """Note the harm done so far, before a later fault can make its cause doubtful."""
        if not omission.harm_done:
            omission.harm_done = self._harm_done(omission, before_count="at least ")

    def describe(self, omission: Omission, now_us: int) -> str:
        """The harm that the run shows by ``now_us``, as a clause; empty if it shows none."""
        # The noted harm has the count of the moment when it first showed, so prefer a new count.
        if harm := self._harm_done(omission) or omission.harm_done:
            return harm
        # This harm is never noted, because the validator may still enter the view.
        since_us = self._undisturbed_since(omission.finding.node)
        if since_us is not None and self._stays_outside_view(omission, since_us, now_us):
            return "the others decide blocks in a view that it hasn't entered"
        return ""

    def _harm_done(self, omission: Omission, before_count: str = "") -> str:
        """The harm done since the last fault that affected the validator, as a clause, or ""."""
        since_us = self._undisturbed_since(omission.finding.node)
        if since_us is None:
            return ""
        last = self._last_completed_sequence(omission.first)
        missed = sum(step <= last and at_us >= since_us for step, at_us in omission.steps.items())
        if missed >= REPEATED:
            steps = self._progress_noun(omission.first)
            return f"the others completed {before_count}{missed:,} {steps} without it"
        if omission.lost_view_us is not None and omission.lost_view_us >= since_us:
            return "the others replaced it as their leader"
        unanswered = sum(at_us >= since_us for at_us in omission.unanswered.values())
        if unanswered >= REPEATED:
            return f"it left {before_count}{unanswered:,} requests of lagging validators unanswered"
        return ""

    def _progress_noun(self, message: Message) -> str:
        if isinstance(message, self._context.protocol.changes):
            return "changes of leader"
        return "checkpoints" if isinstance(message, Checkpoint) else "blocks"

    def _last_completed_sequence(self, message: Message) -> Sequence:
        """The highest checkpoint that is stable anywhere, or for other messages the top block."""
        if isinstance(message, Checkpoint):
            return max(self._cluster.validators[node].stable for node in self._context.honest)
        return self._cluster.top

    def _stays_outside_view(self, omission: Omission, since_us: int, now_us: int) -> bool:
        """Whether the validator discarded a view-change message and never entered that view,
        although others entered it more than the grace period ago and have decided blocks since."""
        cluster, message, protocol = self._cluster, omission.first, self._context.protocol
        if omission.is_withheld or protocol.rounds or not isinstance(message, protocol.changes):
            return False
        view, _ = message.slot()
        entered_us = {}
        for node in self._context.honest:
            state = cluster.validators[node]
            if state.entered_us is not None and (state.epoch, state.view) >= (message.epoch, view):
                entered_us[node] = state.entered_us
        if not entered_us or omission.finding.node in entered_us:
            return False
        start_us = min(entered_us.values())
        is_at_work = cluster.block_us[cluster.top] > start_us
        return is_at_work and since_us <= start_us and start_us + self.grace_us < now_us

    def _undisturbed_since(self, node: NodeId) -> int | None:
        """The time since which a validator has had lossless links to a live quorum, or None."""
        connectivity = self._cluster.connectivity
        for quorum in connectivity.quorums():
            since_us = connectivity.connected_since(node, quorum)
            if since_us is not None:
                # Losses on the links of clients keep no validator from taking part.
                nodes = quorum.members | {node}
                conditions = self._cluster.bounds.conditions(nodes, since_us, shared=True)
                if conditions.delivery_ppm == PPM:
                    return since_us
        return None
