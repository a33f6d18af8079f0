"""Checks every step of every honest validator against an executable specification of PBFT.

This module is the adapter: it translates each record of the run's trace into a call of
``chainsim.checks.pbft_specification``. Such a call returns a ``fault``: the text of the rule that
the step breaks, or "" if the step is allowed. Omitted answers are found by ``Reminders``.

A validator's step appears in the trace only once its disk write is durable, so a later incoming
message may be traced before it. ``ArrivalOrder`` holds such messages back until the step appears.
"""

from collections.abc import Callable, Iterable
from typing import Any, Final

import msgspec

from chainsim.checks.base import Check, CheckResult
from chainsim.checks.conformance.arrival_order import ArrivalOrder
from chainsim.checks.conformance.reminders import SENT_TYPES, Reminders
from chainsim.checks.conformance.translation import (
    Translation,
    checkpoint_statement,
    next_epoch,
    statement,
    to_spec_block,
    to_spec_votes,
)
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.pbft_specification import Facts, Specification
from chainsim.checks.pbft_specification.facts import (
    CHECKPOINT,
    COMMIT,
    NEW_VIEW,
    PREPARE,
    PROPOSAL,
    VIEW_CHANGE,
    Validator,
)
from chainsim.checks.pbft_specification.signatures import Signatures
from chainsim.checks.pbft_specification.steps import GUARDED
from chainsim.checks.pbft_specification.votes import buffer_size_violation
from chainsim.checks.pbft_specification.waivers import rule_name, rule_numbers, unless_waived
from chainsim.trace.epochs import later_committee
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    VIEW_CHANGE_REQUESTED,
    Accused,
    Arrived,
    Diverged,
    Executed,
    Inserted,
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
from consensus.causes import Cause, parse_cause
from consensus.certificates import signed_by_member
from consensus.declaring.lookup import has_own_leader_rule
from consensus.messages import NULL_DIGEST

_VOTES: Final = frozenset((PROPOSAL, PREPARE, COMMIT))
_TYPE_FILTERS: Final[dict[type[Record], Iterable[str]]] = {
    Signed: GUARDED,
    # For other types of message, the ``Signed`` record says all that the specification needs.
    Sent: (COMMIT, *SENT_TYPES),
}


class _Tracked(msgspec.Struct, frozen=True):
    """An honest validator's specification state and buffered messages."""

    node: Validator
    order: ArrivalOrder


class FollowsSpecification(Check):
    """Reports the first required action that a validator omits, and its first forbidden step."""

    name = "specification"
    phrase = "a validator did not follow the protocol"
    runs = "on-request"
    subscribes = ()

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._signatures: Final = Signatures(context.chain, context.verifier.verify)
        self._signatures.add_epoch(0, {m.id: m.public_key for m in context.committee.members})
        self._committees: Final = {0: context.committee}
        self._facts: Final = Facts(
            context.committee.ids,
            context.honest,
            context.parameters.checkpoint_interval,
            context.parameters.window,
            NULL_DIGEST,
            self._signatures.verifies,
            context.parameters.status_interval_us,
            context.listed_leaders,
            self._declared_primary if has_own_leader_rule(context.protocol) else None,
            context.protocol.waives,
        )
        self._specification: Final = Specification(self._facts)
        self._validators: Final = self._facts.validators
        self._tracked: Final = {
            name: _Tracked(node, ArrivalOrder()) for name, node in self._validators.items()
        }
        """The validators being checked; emptied at the first forbidden step."""
        self._parties: Final = context.roster.parties
        self._steps = 0
        # Verifying every proof again is costly, so that is done only for a user's variant.
        self._translated: Final = Translation(
            self._is_genuine if context.is_users_protocol else None
        )
        self._reminders: Final = Reminders(self._facts, context.genesis, self._translated)
        self._rejected = False
        """Whether a safety rule is broken; that finding is always the last one."""
        self._rejected_vote: Signed | None = None
        """The signed message that broke a safety rule, if one did."""
        # Validators that join are checked too; those that become Byzantine no longer are.
        context.roster.on_join.append(self._track_validator)
        context.roster.on_turn.append(self._release)

    def _declared_primary(self, epoch: int, view: int) -> str:
        """Returns the primary of ``view`` in a user's protocol that has its own rule for that."""
        return self.context.protocol.leader_of(self._committees[epoch], view)

    def _track_validator(self, name: str) -> None:
        if not self._rejected:
            self._tracked[name] = _Tracked(self._facts.add(name), ArrivalOrder())

    def _release(self, name: str) -> None:
        self._tracked.pop(name, None)
        self._facts.drop(name)

    def listen(self, recorder: Recorder) -> None:
        readers: dict[type[Record], Callable[[Any], None]] = {
            Arrived: self._arrived,
            Signed: self._signed,
            Sent: self._sent,
            Withheld: self._withheld,
            Reached: self._reached,
            Executed: self._executed,
            Installed: self._installed,
            TimerExpired: self._timer,
            Accused: self._accused,
            Diverged: self._diverged,
            NodeChanged: self._changed,
            Submitted: self._submitted,
            Inserted: self._submitted,
            Confirmed: self._confirmed,
        }
        for kind, read in readers.items():
            recorder.subscribe(kind, read, _TYPE_FILTERS.get(kind, ()))

    def _judge(self, record: Record, sequence: int, fault: str) -> None:
        """Count a step. ``fault`` is the specification's objection, or empty if it allows it."""
        self._steps += 1
        if fault:
            self._reject(record.at_us, record.node, sequence, fault)

    def _reject(self, at_us: int, node: str, sequence: int, fault: str) -> None:
        self._rejected = True
        self._tracked.clear()
        self._report(at_us, node, sequence, fault)

    def _report(self, at_us: int, node: str, sequence: int, fault: str) -> None:
        """Record a broken rule. A variant's author also learns how to waive it."""
        what = fault
        if self.context.is_users_protocol:
            waives = tuple(sorted({*self._facts.waived, rule_numbers(fault)[0]}))
            what += f"; if your variant leaves this rule on purpose, declare waives={waives}"
            what += " in its DECLARATION"
        self.fail(at_us, node, sequence, what, rule_name(fault))

    def result(self) -> CheckResult:
        """A forbidden step is a safety failure; an omitted action alone, a liveness failure."""
        if not self.findings:
            return super().result()
        last = self.findings[-1]
        return CheckResult(
            self.name, "safety" if self._rejected else "liveness", False, str(last), (last,)
        )

    # Record order

    def _withheld(self, record: Withheld) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is not None:
            tracked.order.withheld()

    def _on_step_traced(self, tracked: _Tracked) -> None:
        """Note that a step was traced, and process the messages that were held back for it."""
        if tracked.order.waiting:
            self._process_late_arrivals(tracked.node, tracked.order.published())

    def _process_late_arrivals(self, node: Validator, arrivals: Iterable[Arrived]) -> None:
        for arrival in arrivals:
            # Processing a message may end the check, which empties `_tracked`.
            if self._tracked:
                self._process_arrival(node, arrival)

    def _arrived(self, record: Arrived) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is None:
            if self._is_checked_client(record.node) and record.message.TYPE == "reply":
                reply: Any = record.message
                self._facts.replies[record.node, reply.number, reply.result].add(reply.sender)
        elif tracked.order.waiting:
            tracked.order.waiting.append(record)
        else:
            self._process_arrival(tracked.node, record)

    # State transitions

    def _reached(self, record: Reached) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is not None:
            self._reaches(tracked.node, record)
            self._on_step_traced(tracked)
        elif self._rejected_vote is not None:
            self._explain_early_vote(self._rejected_vote, record)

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
        elif event == VIEW_CHANGE_REQUESTED and not record.cause:  # a timer has its own record
            rules.timer(node, "request")  # to the rules, this is an early time-out
        elif event == "view-change-started":
            self._judge(record, sequence, rules.leaves(node, record.view))
        elif event == "new-view-entered":
            self._judge(record, sequence, rules.enters(node, record.view))
        elif event == "checkpoint-stable":
            self._judge(record, sequence, rules.stabilises(node, sequence, record.digest))
        elif event == "epoch-entered":
            self._judge(record, sequence, rules.changes_epoch(node, sequence))
        elif event == "halted":
            amnesia = parse_cause(record.cause) is Cause.AMNESIA
            self._judge(record, sequence, rules.halts(node, record.cause, amnesia=amnesia))
        elif event in ("state-transfer-started", "state-transferred"):
            node.stopped = event == "state-transfer-started"

    def _executed(self, record: Executed) -> None:
        tracked, block = self._tracked.get(record.node), record.block
        if tracked is None or block is None:
            return
        translation = to_spec_block(record, block, self._facts, self._parties)
        fault = self._specification.executes(tracked.node, translation, record.replayed)
        if translation.requests:
            self._reminders.executed(block)
        if translation.successors and not fault and (coming := next_epoch(block)):
            self._committees[coming.epoch] = later_committee(self.context.committee, coming)
            self._signatures.add_epoch(coming.epoch, {m.id: m.public_key for m in coming.members})
        self._judge(record, translation.sequence, fault)
        self._on_step_traced(tracked)

    def _installed(self, record: Installed) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is not None:
            roots = (record.state_root, record.reply_root)
            state = (record.sequence, record.header_hash, roots)
            self._judge(record, record.sequence, self._specification.installs(tracked.node, *state))
            if record.replayed:
                self._specification.restores(tracked.node, record.sequence)
            self._on_step_traced(tracked)

    def _diverged(self, record: Diverged) -> None:
        """Stop judging a validator with a wrong state; the specification assumes determinism."""
        self._release(record.node)

    def _changed(self, record: NodeChanged) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is None:
            return
        node = tracked.node
        if record.state == "down":
            node.stopped = True  # it owes no answers, since the crash may have lost them
            self._process_late_arrivals(node, tracked.order.ended())
        if record.state == "up":
            node.restarted()
            node.stopped = False

    def _timer(self, record: TimerExpired) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is not None:
            self._specification.timer(tracked.node, record.key)
            self._on_step_traced(tracked)

    def _accused(self, record: Accused) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is not None:
            self._judge(record, 0, self._specification.accuses(record.culprit))
            self._on_step_traced(tracked)

    # Clients

    def _is_checked_client(self, node: str) -> bool:
        return node in self.context.clients and not self._rejected

    def _submitted(self, record: Submitted | Inserted) -> None:
        self._facts.submitted.add(record.digest)

    def _confirmed(self, record: Confirmed) -> None:
        # A client must wait for f + 1 equal replies (rule 31), unless it asks through a single node
        # that it trusts (`via`).
        if self._is_checked_client(record.node) and record.via is msgspec.UNSET:
            fault = self._specification.confirms(record.node, record.number, record.result)
            self._judge(record, 0, fault)

    # Messages

    def _signed(self, record: Signed) -> None:
        tracked = self._tracked.get(record.node)
        if tracked is not None:
            fault = self._specification.sends(
                tracked.node, record.type, record.epoch, record.view, record.sequence, record.digest
            )
            self._judge(record, record.sequence, fault)
            if fault and 4 in rule_numbers(fault):
                self._rejected_vote = record

    def _explain_early_vote(self, vote: Signed, step: Reached) -> None:
        """Correct the finding about an unjustified ``vote``, if ``step`` justifies it in the same
        instant. The validator then had its reason, but didn't wait for its disk. No waiver
        allows that."""
        event = "prepared" if vote.type == COMMIT else "pre-prepare-accepted"
        expected = (event, vote.at_us, vote.node, vote.view, vote.sequence, vote.digest)
        if (step.event, step.at_us, step.node, step.view, step.sequence, step.digest) == expected:
            what = (
                f"rule 23: sent a {vote.type} at ({vote.view}, {vote.sequence}) before its record "
                "was durable; a Persist must precede the message among the effects"
            )
            self.findings.pop()
            self.fail(vote.at_us, vote.node, vote.sequence, what, rule_name(what))

    def _sent(self, record: Sent) -> None:
        if record.message.TYPE != COMMIT:
            self._reminders.sent(record)
        tracked = self._tracked.get(record.node)
        if tracked is None:
            return
        message: Any = record.message
        node, kind = tracked.node, message.TYPE
        if message.sender != record.node:
            return
        if kind == COMMIT:
            self._facts.sent[node.name, statement(message)].add(message.signature)
        elif kind == "certified-batch":
            for signer, vote_statement, signature in to_spec_votes(message.certificate):
                if signer == node.name:
                    self._facts.sent[signer, vote_statement].add(signature)
        elif kind == VIEW_CHANGE:
            translation = self._translated.view_change(message)
            self._judge(record, 0, self._specification.sends_view_change(node, translation))
        elif kind == NEW_VIEW:
            new_view = self._translated.new_view(message)
            self._judge(record, 0, self._specification.sends_new_view(node, new_view))

    def _proposal_flaw(self, proposal: Any) -> str:
        """The rule that a validator breaks if it accepts this copy of a proposal, or ""."""
        committee, sender = self._committees.get(proposal.epoch), proposal.sender
        if committee is None:
            return ""  # the keys and settings of that epoch are not decided yet
        # What an honest validator has signed is known from the trace.
        if sender not in self._validators and not self._signatures.verifies(
            sender, statement(proposal), proposal.signature
        ):
            return f"rule 3: accepted a proposal without a valid signature of {sender}"
        limit = self.context.parameters_of(committee).block_max_txs
        if proposal.batch is not None and len(proposal.batch.requests) > limit:
            return f"rule 32: accepted a batch with more requests than block_max_txs, {limit}"
        return ""

    def _is_genuine(self, message: Any) -> bool:
        """Whether a member has signed ``message``; True while its epoch's keys are unknown."""
        committee, context = self._committees.get(message.epoch), self.context
        if committee is None:
            return True
        return signed_by_member(context.chain, committee, context.verifier.verify, message)

    def _process_arrival(self, node: Validator, record: Arrived) -> None:
        message: Any = record.message
        rules, kind = self._specification, message.TYPE
        if kind == PROPOSAL and (flaw := self._proposal_flaw(message)):
            node.flawed[statement(message)] = flaw
            return
        if kind in _VOTES:
            rules.receives(node, message.sender, statement(message))
            return
        is_verified = kind in (VIEW_CHANGE, NEW_VIEW) and self.context.is_users_protocol
        if is_verified and not self._is_genuine(message):
            return
        if kind == CHECKPOINT:
            rules.receives(node, message.sender, checkpoint_statement(message))
        elif kind == "state-proof":
            for certified in message.states:
                for vote in certified.proof:
                    rules.receives(node, vote.sender, checkpoint_statement(vote))
        elif kind == NEW_VIEW:
            rules.receives_new_view(node, self._translated.new_view(message))
        elif kind == VIEW_CHANGE:
            rules.receives_view_change(node, self._translated.view_change(message))
        missed = "" if self.findings else self._reminders.processed(node, record)
        if missed and unless_waived(self._facts, missed):
            self._report(record.at_us, record.node, 0, missed)

    def at_end(self, end: RunEnd) -> None:
        for name, status in sorted(end.nodes.items()):
            if name not in self._validators:
                continue
            for table, peak in sorted(status.held.items()):
                fault = buffer_size_violation(self._facts, table, peak)
                if fault and not self._rejected:
                    self._reject(end.at_us, name, status.executed, fault)

    def empty(self) -> str:
        return "" if self._steps else "no step was taken"

    def held(self) -> str:
        text = f"{self._steps:,} steps of {len(self._validators)} honest validators are allowed"
        waived = ", ".join(map(str, sorted(self._facts.waived)))
        return f"{text}; waived rules: {waived}" if waived else text
