"""Every step of every honest validator is one that the rules of PBFT allow.

The check passes the trace and all arriving messages to ``chainsim.specification``, which shares no
code with the replicas. Only this file knows both the records of a run and the terms of the
specification.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final, NamedTuple, cast

from chainsim.checks.base import Check
from chainsim.checks.conformance import block_translation
from chainsim.checks.conformance.arrival_order import ArrivalOrder
from chainsim.checks.conformance.message_translation import (
    Translation,
    checkpoint_statement,
    statement,
    votes_of,
)
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.specification import Facts, Specification
from chainsim.specification.bounds import may_keep
from chainsim.specification.duties import (
    owes_execution,
    owes_forwarding,
    owes_joining,
    owes_new_view,
    owes_opening,
    owes_view_change,
)
from chainsim.specification.facts import (
    CHECKPOINT,
    COMMIT,
    NEW_VIEW,
    PREPARE,
    PROPOSAL,
    VIEW_CHANGE,
    Validator,
)
from chainsim.specification.signatures import Signatures
from chainsim.specification.steps import GUARDED
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    Accused,
    Arrived,
    Executed,
    Installed,
    NodeChanged,
    Reached,
    Record,
    Sent,
    Signed,
    Submitted,
    TimerExpired,
    Withheld,
)
from chainsim.trace.records import Final as Confirmed
from consensus.messages import NULL_DIGEST

_VOTES: Final = frozenset((PROPOSAL, PREPARE, COMMIT))
_NAMES: Final[dict[type[Record], Iterable[str]]] = {
    Signed: GUARDED,
    # Types of messages whose sending means more than their ``Signed`` record says.
    Sent: (COMMIT, "certified-batch", VIEW_CHANGE, NEW_VIEW, "request"),
}
AT_ONCE: Final = 500
"""Records that are read together. One by one, between the steps of the run, each takes longer."""


def _rule(fault: str) -> str:
    """Which one forbids the step: the class of the failure."""
    return fault.partition(":")[0]


class _Seat(NamedTuple):
    """An honest validator, and what its records wait for."""

    node: Validator
    order: ArrivalOrder


class FollowsSpecification(Check):
    """The first step that no rule allows, if there is one; the run is not judged beyond it."""

    name = "specification"
    subscribes = ()
    """See ``listen``."""

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._signatures: Final = Signatures(context.chain, context.verifier.verify)
        self._signatures.begins(0, {m.id: m.public_key for m in context.committee.members})
        self._facts: Final = Facts(
            context.committee.ids,
            context.honest,
            context.parameters.checkpoint_interval,
            context.parameters.window,
            NULL_DIGEST,
            self._signatures.hold,
            context.parameters.status_interval_us,
        )
        self._specification: Final = Specification(self._facts)
        self._validators: Final = self._facts.validators
        self._seats: Final = {
            name: _Seat(node, ArrivalOrder()) for name, node in self._validators.items()
        }
        """Empty once a step was refused: of whom nothing is known, nothing is judged."""
        self._clients: Final = set(context.clients)
        """Likewise."""
        self._parties: Final = frozenset(context.clients.values())
        self._steps = 0
        self._unread: Final[list[Record]] = []
        self._read: Final[dict[type[Record], Callable[[Any], None]]] = {
            Arrived: self._arrived,
            Signed: self._signed,
            Sent: self._sent,
            Withheld: self._withheld,
            Reached: self._reached,
            Executed: self._executed,
            Installed: self._installed,
            TimerExpired: self._timer,
            Accused: self._accused,
            NodeChanged: self._changed,
            Submitted: self._submitted,
            Confirmed: self._confirmed,
        }
        self._hear: Final[dict[str, Callable[[Validator, Any, int], str]]] = {
            CHECKPOINT: self._hears_checkpoint,
            VIEW_CHANGE: self._hears_view_change,
            NEW_VIEW: self._hears_new_view,
            "state-proof": self._hears_states,
            "certified-batch": self._hears_certificate,
            "status": self._hears_status,
            "request": self._hears_request,
        }
        """By type of message, besides votes: makes a fact of its arrival at a validator, and says
        whether a step that it calls for is overdue."""
        self._translated: Final = Translation()

    def listen(self, recorder: Recorder) -> None:
        for kind in self._read:
            recorder.subscribe(kind, self._unread.append, _NAMES.get(kind, ()))
        recorder.subscribe(Executed, self._read_if_due)

    def _read_if_due(self, _record: Executed) -> None:
        if len(self._unread) >= AT_ONCE:
            self.catch_up()

    def catch_up(self) -> None:
        unread = self._unread.copy()
        self._unread.clear()
        for record in unread:
            self._read[type(record)](record)

    def _judge(self, record: Record, sequence: int, fault: str) -> None:
        self._steps += 1
        if fault:
            self._seats.clear()
            self._clients.clear()
            self.fail(record.at_us, record.node, sequence, fault, _rule(fault))

    # -- the order of records -----------------------------------------------------------------

    def _withheld(self, record: Withheld) -> None:
        seat = self._seats.get(record.node)
        if seat is not None:
            seat.order.withheld()

    def _published(self, seat: _Seat, now_us: int) -> None:
        """A record that may have been withheld is read: what arrived after it is due."""
        if seat.order.waiting:
            self._read_late(seat.node, seat.order.published(), now_us)

    def _read_late(self, node: Validator, arrivals: Iterable[Arrived], now_us: int) -> None:
        """What is read late reminds from now on, as what it is owed waits too."""
        for arrival in arrivals:
            if self._seats:
                self._hears(node, arrival, now_us)

    def _arrived(self, record: Arrived) -> None:
        seat = self._seats.get(record.node)
        if seat is None:
            if record.node in self._clients and record.message.TYPE == "reply":
                reply: Any = record.message
                self._facts.replies[record.node, reply.number, reply.result].add(reply.sender)
        elif seat.order.waiting:
            seat.order.waiting.append(record)
        else:
            self._hears(seat.node, record, record.at_us)

    # -- what validators reach ----------------------------------------------------------------

    def _reached(self, record: Reached) -> None:
        seat = self._seats.get(record.node)
        if seat is not None:
            self._reaches(seat.node, record)
            self._published(seat, record.at_us)

    def _reaches(self, node: Validator, record: Reached) -> None:
        rules, event, sequence = self._specification, record.event, record.sequence
        if event == "pre-prepare-accepted":
            fault = rules.accepts(node, record.view, sequence, record.digest)
            self._judge(record, sequence, fault)
        elif event == "prepared":
            fault = rules.prepares(node, record.view, sequence, record.digest)
            self._judge(record, sequence, fault)
        elif event == "committed":
            fault = rules.commits(node, record.view, sequence, record.digest)
            self._judge(record, sequence, fault)
        elif event == "view-change-started":
            self._judge(record, sequence, rules.leaves(node, record.view))
        elif event == "new-view-entered":
            self._judge(record, sequence, rules.enters(node, record.view))
        elif event == "checkpoint-stable":
            self._judge(record, sequence, rules.stabilises(node, sequence, record.digest))
        elif event == "epoch-entered":
            self._judge(record, sequence, rules.changes_epoch(node, sequence))
        elif event == "halted":
            self._judge(record, sequence, rules.halts(node, record.cause))
        elif event in ("state-transfer-started", "state-transferred"):
            node.stopped = event == "state-transfer-started"

    def _executed(self, record: Executed) -> None:
        seat, block = self._seats.get(record.node), record.block
        if seat is None or block is None:
            return
        translation = block_translation.block_of(record, block, self._facts, self._parties)
        fault = self._specification.executes(seat.node, translation, record.replayed)
        if translation.successors and not fault:
            epoch = self._facts.era_at(translation.sequence + 1).epoch
            self._signatures.begins(epoch, block_translation.successors(block))
        self._judge(record, translation.sequence, fault)
        self._published(seat, record.at_us)

    def _installed(self, record: Installed) -> None:
        seat = self._seats.get(record.node)
        if seat is not None:
            roots = (record.state_root, record.reply_root)
            state = (record.sequence, record.header_hash, roots)
            self._judge(record, record.sequence, self._specification.takes_over(seat.node, *state))
            self._published(seat, record.at_us)

    def _changed(self, record: NodeChanged) -> None:
        seat = self._seats.get(record.node)
        if seat is None:
            return
        node = seat.node
        if record.state == "down":
            self._read_late(node, seat.order.ended(), record.at_us)
        node.owes.clear()  # it may have stood still
        if record.state == "up":
            node.restarted()
            node.stopped = False

    def _timer(self, record: TimerExpired) -> None:
        seat = self._seats.get(record.node)
        if seat is not None:
            self._specification.timer(seat.node, record.key)
            self._published(seat, record.at_us)

    def _accused(self, record: Accused) -> None:
        seat = self._seats.get(record.node)
        if seat is not None:
            self._judge(record, 0, self._specification.accuses(record.culprit))
            self._published(seat, record.at_us)

    # -- clients ------------------------------------------------------------------------------

    def _submitted(self, record: Submitted) -> None:
        self._facts.submitted.add(record.digest)

    def _confirmed(self, record: Confirmed) -> None:
        if record.node in self._clients:
            fault = self._specification.believes(record.node, record.number, record.result)
            self._judge(record, 0, fault)

    # -- what is said and heard -----------------------------------------------------------------

    def _signed(self, record: Signed) -> None:
        seat = self._seats.get(record.node)
        if seat is not None:
            fault = self._specification.says(
                seat.node, record.type, record.epoch, record.view, record.sequence, record.digest
            )
            self._judge(record, record.sequence, fault)

    def _sent(self, record: Sent) -> None:
        """What leaves waits for nothing."""
        seat = self._seats.get(record.node)
        if seat is None:
            return
        node, message = seat.node, cast("Any", record.message)
        kind = message.TYPE
        if node.owes:
            for peer in record.to:
                self._done(node, kind, peer, message)
        if message.sender != record.node:
            return
        if kind == COMMIT:
            self._facts.sent[node.name, statement(message)].add(message.signature)
        elif kind == "certified-batch":
            for signer, vote_statement, signature in votes_of(message.certificate):
                if signer == node.name:
                    self._facts.sent[signer, vote_statement].add(signature)
        elif kind == VIEW_CHANGE:
            translation = self._translated.view_change(message)
            self._judge(record, 0, self._specification.sends_view_change(node, translation))
        elif kind == NEW_VIEW:
            order = self._translated.new_view(message)
            self._judge(record, 0, self._specification.sends_new_view(node, order))

    def _done(self, node: Validator, kind: str, peer: str, message: Any) -> None:
        """What was owed leaves."""
        if kind == VIEW_CHANGE:
            node.owes.pop((kind, peer, message.view), None)
        elif kind == NEW_VIEW:
            for duty in [d for d in node.owes if isinstance(d, tuple) and d[:2] == (kind, peer)]:
                del node.owes[duty]
        elif kind == "request":
            for duty in [d for d in node.owes if isinstance(d, tuple) and d[0] == "forward"]:
                del node.owes[duty]

    def _hears(self, node: Validator, record: Arrived, now_us: int) -> None:
        message: Any = record.message
        kind = message.TYPE
        if kind in _VOTES:
            self._specification.hears(node, message.sender, statement(message))
        elif kind in self._hear:
            fault = self._hear[kind](node, message, now_us)
            if fault:
                self._judge(record, 0, fault)

    def _hears_checkpoint(self, node: Validator, vote: Any, _now_us: int) -> str:
        self._specification.hears(node, vote.sender, checkpoint_statement(vote))
        return ""

    def _hears_states(self, node: Validator, message: Any, now_us: int) -> str:
        for certified in message.states:
            for vote in certified.proof:
                self._hears_checkpoint(node, vote, now_us)
        return ""

    def _hears_new_view(self, node: Validator, message: Any, _now_us: int) -> str:
        self._specification.hears_new_view(node, self._translated.new_view(message))
        return ""

    def _hears_view_change(self, node: Validator, message: Any, now_us: int) -> str:
        translation = self._translated.view_change(message)
        self._specification.hears_view_change(node, translation)
        reminded = (self._facts, node, translation, now_us)
        return owes_joining(*reminded) or owes_opening(*reminded)

    def _hears_certificate(self, node: Validator, message: Any, now_us: int) -> str:
        shown = message.certificate
        where = (message.sequence, shown.view, shown.digest)
        return owes_execution(self._facts, node, *where, votes_of(shown), now_us)

    def _hears_request(self, node: Validator, message: Any, now_us: int) -> str:
        if message.digest not in self._facts.submitted:
            return ""
        return owes_forwarding(self._facts, node, message.sender, message.number, now_us)

    def _hears_status(self, node: Validator, message: Any, now_us: int) -> str:
        facts, place = self._facts, node.place
        era = facts.era(message.epoch)
        if era is None or place is None or place[0] != message.epoch or not message.signature:
            return ""
        if message.active or node.name not in era.members:
            return ""
        sender = facts.validators.get(message.sender)
        if sender is not None and sender.has_passed(message.epoch, message.view):
            return ""  # an old one, which anybody can replay
        mask = int.from_bytes(message.view_changes, "little")
        lacks = not mask >> era.members.index(node.name) & 1
        asker, view = message.sender, message.view
        return owes_view_change(facts, node, asker, view, lacks, now_us) or owes_new_view(
            facts, node, asker, view, now_us
        )

    def at_end(self, end: RunEnd) -> None:
        self.catch_up()
        for name, status in sorted(end.nodes.items()):
            if name not in self._validators:
                continue
            for table, most in sorted(status.held.items()):
                fault = may_keep(self._facts, table, most)
                if fault and not self.findings:
                    self.fail(end.at_us, name, status.executed, fault, _rule(fault))

    def empty(self) -> str:
        return "" if self._steps else "no step was taken"

    def held(self) -> str:
        return f"{self._steps} steps of {len(self._validators)} honest validators are allowed"
