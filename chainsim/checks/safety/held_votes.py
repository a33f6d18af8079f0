"""The votes that a variant's replica has signed, but that its own ``handle`` holds back.

The trace shows a vote when it leaves. But the replica counts its own vote at once, and can pass it
on inside a certificate or a checkpoint's proof. So a vote that is held back has been cast all the
same. Whether the delay does harm is a matter of liveness (``liveness.omissions``).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable

from chainsim.checks.context import CheckContext
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Signed, VariantHandled
from consensus.effects import Broadcast, Effect, Send
from consensus.events import Event
from consensus.messages import Checkpoint, Message, Proposal, Vote


def subscribe_to_held_votes(
    recorder: Recorder,
    context: CheckContext,
    on_vote: Callable[[Signed], None],
    types: Collection[str],
) -> None:
    """Call ``on_vote`` for each vote of these types that is held back, as if it had been sent."""

    def on_handled(record: VariantHandled) -> None:
        sent = _messages_in(record.effects)
        for message in _messages_in(record.shipped):
            if message.sender == record.node and message.TYPE in types and message not in sent:
                on_vote(_signed(record.at_us, message))

    if not context.fails_harmless_omissions:
        recorder.subscribe(VariantHandled, on_handled)


def _messages_in(steps: Iterable[Event | Effect]) -> list[Message]:
    return [step.message for step in steps if isinstance(step, Send | Broadcast)]


def _signed(at_us: int, message: Message) -> Signed:
    """The record that a message gets when it leaves."""
    view, sequence = message.slot()
    if isinstance(message, Proposal | Vote | Checkpoint):
        digest = message.digest
    else:
        digest = message.digest_bytes
    return Signed(at_us, message.sender, message.TYPE, message.epoch, view, sequence, digest)
