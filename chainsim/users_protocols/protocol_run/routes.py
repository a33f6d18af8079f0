"""Finds which messages of a finished run arrived, were lost or are still in flight.

The run is one of a user's consensus protocol alone, without a ledger or clients. It first follows a
list of *steps*, such as "deliver this message". A message from that phase that never arrives counts
as lost. Then a *healthy* phase without losses follows, so a message from that phase that has not
arrived is still in flight. A ``Turn`` records one event at a node, and what the node did in reply.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.simulation.status import MessageCounts
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.turns import Turn
from consensus.declaring.external import Packet, packet_type

NO_STEP: Final = "no step delivers it"
"""The only cause of loss in such a run, as the summary words it."""


def message_type_name(message: Message) -> str:
    """The type under which traces and summaries list a message."""
    return packet_type(message.kind).KIND or Packet.TYPE


class Routes:
    """The receivers and fates of a run's messages, for its trace and its message counts."""

    def __init__(self, turns: Sequence[Turn], first_healthy_step: int) -> None:
        self._turns: Final = turns
        self._first_healthy_step: Final = first_healthy_step
        self._arrivals: Final[dict[Message, list[str]]] = defaultdict(list)
        """The name of the receiving process, for each arrival of a message."""
        for turn in turns:
            if isinstance(turn.event, journal.Received):
                self._arrivals[turn.event.message].append(turn.process.name)

    def receivers(self, message: Message) -> list[str]:
        """The processes to which a message was addressed, and any others that it reached, such as
        a Byzantine validator's second process. For a forged message, only those that it reached."""
        addressed = () if message.is_lie else message.to
        return list(dict.fromkeys((*addressed, *self._arrivals[message])))

    def copies(self, turn: Turn) -> Iterator[tuple[Message, str]]:
        """Yield each message that enters the network in a turn, once for each receiver."""
        # A ``Lied`` event injects the forged message ``event.false``.
        sent = [turn.event.false] if isinstance(turn.event, journal.Lied) else turn.actions
        for message in sent:
            if not isinstance(message, Message):
                continue
            for receiver in self.receivers(message):
                # An honest node's messages to itself don't travel.
                if receiver != turn.process.name or turn.process.is_byzantine:
                    yield message, receiver

    def is_lost(self, turn: Turn, message: Message, receiver: str) -> bool:
        """Whether the message was sent before the healthy phase and never reached ``receiver``."""
        return receiver not in self._arrivals[message] and turn.step < self._first_healthy_step

    def counts(self) -> MessageCounts:
        """Count the copies by their type and fate."""
        sent, delivered, dropped = Counter[str](), Counter[str](), Counter[str]()
        duplicated = in_flight = 0
        for turn in self._turns:
            for message, receiver in self.copies(turn):
                kind = message_type_name(message)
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
