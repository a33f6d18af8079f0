"""Finds where the messages of a finished run went, and counts them.

The *kernel* runs a user's consensus protocol alone, without a ledger or clients, one *step* (such
as a delivery) at a time. A *turn* is one event at a node with the node's answer. A *lie* is a
forged message, and a *twin* is a second copy of a Byzantine validator. After the listed steps, a
*healthy network* continues the run.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.simulation.status import MessageCounts
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.turns import Turn
from consensus.declaring.external import Packet, packet_type

NO_STEP: Final = "no step delivers it"
"""The cause of a message's loss."""


def type_of(message: Message) -> str:
    """The type under which traces and summaries list a message."""
    return packet_type(message.kind).KIND or Packet.TYPE


class Routes:
    """Says where the messages of a run went. The trace and the counts both rest on it."""

    def __init__(self, turns: Sequence[Turn], first_healthy_step: int) -> None:
        self._turns: Final = turns
        self._first_healthy_step: Final = first_healthy_step
        self._arrivals: Final[dict[Message, list[str]]] = defaultdict(list)
        """The name of the receiving process, for each arrival of a message."""
        for turn in turns:
            if isinstance(turn.event, journal.Received):
                self._arrivals[turn.event.message].append(turn.process.name)

    def receivers(self, message: Message) -> list[str]:
        """The processes to which a message is sent. A twin is among them only if the message
        reaches it. The same holds for every receiver of a lie."""
        addressed = () if message.is_lie else message.to
        return list(dict.fromkeys((*addressed, *self._arrivals[message])))

    def copies(self, turn: Turn) -> Iterator[tuple[Message, str]]:
        """Yield each message that enters the network in a turn, once for each receiver."""
        sent = [turn.event.false] if isinstance(turn.event, journal.Lied) else turn.actions
        for message in sent:
            if not isinstance(message, Message):
                continue
            for receiver in self.receivers(message):
                # An honest node's messages to itself don't travel.
                if receiver != turn.process.name or turn.process.is_byzantine:
                    yield message, receiver

    def is_lost(self, turn: Turn, message: Message, receiver: str) -> bool:
        """Whether a copy never arrives. One of the healthy network is merely still under way."""
        return receiver not in self._arrivals[message] and turn.step < self._first_healthy_step

    def counts(self) -> MessageCounts:
        """Count the copies by their type and fate."""
        sent, delivered, dropped = Counter[str](), Counter[str](), Counter[str]()
        duplicated = in_flight = 0
        for turn in self._turns:
            for message, receiver in self.copies(turn):
                kind = type_of(message)
                sent[kind] += 1
                if arrivals := self._arrivals[message].count(receiver):
                    delivered[kind] += arrivals
                    duplicated += arrivals - 1
                elif self.is_lost(turn, message, receiver):
                    dropped[kind] += 1
                else:
                    in_flight += 1
        by_cause = {NO_STEP: dropped.total()} if dropped else {}
        return MessageCounts(
            dict(sent), dict(delivered), dict(dropped), by_cause, duplicated, in_flight
        )
