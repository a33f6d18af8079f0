"""Selects the messages that oblige a PBFT validator to act, for ``pbft_specification.duties``.

Such an obligation is a *duty*: for example, a backup must forward a client's request to the
primary. Each message that calls for it again is a *reminder*. Sending the required message
*discharges* the duty, and a validator that ignores too many reminders fails the check.

The functions ``duties.owes_…`` count a reminder, and return a description if the duty is overdue.
Rule numbers are those of ``consensus/pbft/README.md``.
"""

from collections import defaultdict
from typing import Any, Final

from chainsim.checks.conformance.translation import Translation
from chainsim.checks.pbft_specification import duties
from chainsim.checks.pbft_specification.facts import NEW_VIEW, VIEW_CHANGE, Facts, Moment, Validator
from chainsim.checks.results import transaction_body_of
from chainsim.trace.records import Arrived, Sent
from consensus.messages import CertifiedBatch, Message, Reply, Request, Status, ViewChange
from nodes.block import Block
from nodes.ledger.genesis import Genesis

SENT_TYPES: Final = (VIEW_CHANGE, NEW_VIEW, "certified-batch", "status", "request", "reply")
"""Message types that create or discharge a duty."""


class Reminders:
    """Detects honest validators that fail to act on repeated messages (reminders). Only intact
    messages from honest authors count, never corrupted or forged ones."""

    def __init__(self, facts: Facts, genesis: Genesis | None, translation: Translation) -> None:
        self._facts: Final = facts
        self._translation: Final = translation
        self._originals: Final[dict[tuple[object, ...], Message | None]] = {}
        """Messages as sent, by ``_message_key``; None for a request number that was used twice."""
        self._statuses: Final[dict[str, Status]] = {}
        """Each validator's latest STATUS. One that reports less progress than an earlier one is not
        stored, because peers may drop it as a replay."""
        self._clocks_us: Final[dict[str, int]] = defaultdict(int)
        """Each validator's highest clock reading: a step back must not count as elapsed time."""
        self._keys: Final = {p.id: p.public_key for p in genesis.parties} if genesis else {}
        """Party -> its public key, if it still has its genesis key. Every validator accepts such a
        key, however far it lags, so it has no excuse to ignore the party's requests."""

    def executed(self, block: Block) -> None:
        """Forget the keys that the block replaces."""
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if receipt.type in ("KEY_ROTATE", "KEY_RECOVER") and receipt.code == "OK":
                self._keys.pop(getattr(transaction_body_of(request), "party", request.sender), None)

    def sent(self, record: Sent) -> None:
        """Note a sent message: it may fulfil a duty of its sender. Requests, view changes and
        certified batches are stored, to recognise later whether they arrive intact."""
        message, node = record.message, self._facts.validators.get(record.node)
        if isinstance(message, Request):
            if node is not None:
                duties.discharge_duty(node, duties.FORWARD)
            elif self._originals.setdefault(_message_key(message), message) != message:
                self._originals[_message_key(message)] = None
        elif node is not None:
            if node.owes:
                action = duties.FORWARD if isinstance(message, Reply) else message.TYPE
                for peer in record.to:
                    duties.discharge_duty(node, action, peer)
            if isinstance(message, Status):
                self._on_status_sent(node, message)
            elif isinstance(message, (ViewChange, CertifiedBatch)) and message.sender == node.name:
                self._originals[_message_key(message)] = message

    def _on_status_sent(self, node: Validator, status: Status) -> None:
        if (
            not status.signature
        ):  # The sender has no voting key, so it can't change views (rule 29).
            duties.discharge_duty(node, duties.JOIN)
            duties.discharge_duty(node, duties.OPEN)
        if not status.active:  # The sender may have crashed while entering its view (rule 23).
            duties.discharge_duty(node, duties.FORWARD)
            duties.discharge_duty(node, NEW_VIEW)
        last = self._statuses.get(node.name, status)
        if (
            (status.epoch, status.view, status.active) >= (last.epoch, last.view, last.active)
            and status.executed >= last.executed
            and status.stable >= last.stable
        ):
            self._statuses[node.name] = status

    def processed(self, node: Validator, record: Arrived) -> str:
        """Count a received message that obliges ``node`` to act. Returns the description of an
        overdue action, or an empty string."""
        facts, message = self._facts, record.message
        if record.clock_us > self._clocks_us[node.name]:
            self._clocks_us[node.name] = record.clock_us
        if type(message) is Status and message.active and not node.owes:
            return ""  # most messages are such heartbeats, which neither begin nor end a duty
        now = Moment(self._clocks_us[node.name], record.written, record.durable)
        if isinstance(message, Request):
            valid = self._keys.get(message.sender) == message.public_key
            if valid and message.digest in facts.submitted and self._is_intact(message):
                return duties.owes_forwarding(facts, node, message.sender, now)
        elif message.sender == node.name:
            return ""
        elif isinstance(message, Status):
            return self._on_status_processed(node, message, now)
        elif isinstance(message, CertifiedBatch) and self._is_intact(message):
            return duties.owes_execution(facts, node, message.sequence, now)
        elif isinstance(message, ViewChange) and self._is_intact(message):
            reminder = (facts, node, self._translation.view_change(message), now)
            return duties.owes_joining(*reminder) or duties.owes_opening(*reminder)
        return ""

    def _on_status_processed(self, node: Validator, status: Status, now: Moment) -> str:
        """Handle the STATUS of a peer (the *asker*) that is still changing views. ``node`` must
        resend the NEW-VIEW if it has entered its view, and otherwise its own VIEW-CHANGE."""
        facts, asker = self._facts, status.sender
        if status.active or not status.signature or status != self._statuses.get(asker):
            # This STATUS obliges nobody. But ``node`` limits its answers per peer (rule 32), and
            # this one may have used up the allowance, so earlier reminders stop counting.
            duties.discharge_duty(node, VIEW_CHANGE, asker)
            duties.discharge_duty(node, NEW_VIEW, asker)
            return ""
        # ``place`` is the validator's epoch, its view, and whether it has entered that view.
        if node.place is None or node.place[0] != status.epoch:
            return ""
        members = facts.eras[status.epoch].members
        if node.name not in members:
            return ""
        if node.place[2]:
            return duties.owes_new_view(facts, node, asker, status.view, status.executed, now)
        # This bitmap says whose VIEW-CHANGE the asker already has.
        if int.from_bytes(status.view_changes, "little") >> members.index(node.name) & 1:
            duties.discharge_duty(node, VIEW_CHANGE, asker)
            return ""
        return duties.owes_view_change(facts, node, asker, status.view, now)

    def _is_intact(self, message: Message) -> bool:
        """Whether the message arrived exactly as its author sent it."""
        return self._originals.get(_message_key(message)) == message


def _message_key(message: Any) -> tuple[object, ...]:
    """Identifies a request by client and number, another message by sender, type and slot."""
    if isinstance(message, Request):
        return message.sender, message.number
    slot = message.view if isinstance(message, ViewChange) else message.sequence
    return message.sender, message.TYPE, message.epoch, slot
