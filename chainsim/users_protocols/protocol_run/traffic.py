"""Makes the detailed trace records of a run: its messages, and what each node handled.

The *kernel* runs a user's consensus protocol alone, without a ledger or clients. It records
*turns*: one event at a node, with the actions by which the node answered. This module converts
turns into the trace records that a full simulation emits, so that the same tools can show them.

Those records describe events and actions in the *pipe protocol*: the JSON lines (module ``wire``)
that chainsim exchanges with a protocol in another process.
"""

from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Handled, MessageMoved
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.session import Exchange
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.routes import NO_STEP, Routes
from chainsim.users_protocols.protocol_run.turns import Turn
from consensus.declaring.external import Packet, packet_type
from consensus.effects import Effect, Send
from consensus.events import Receive


class _Flight(NamedTuple):
    """A message on its way to one process, and the number that links its trace records."""

    number: int
    packet: Packet


class Traffic:
    """Emits the ``MessageMoved`` and ``Handled`` records of a run's turns."""

    def __init__(self, kernel: Kernel, routes: Routes, recorder: Recorder) -> None:
        self._program: Final = kernel.program
        self._is_node: Final = not kernel.is_piped
        self._routes: Final = routes
        self._recorder: Final = recorder
        self._flights: Final[dict[tuple[Message, str], _Flight]] = {}

    def of_turn(self, turn: Turn) -> None:
        """Emit the records of the next turn."""
        copies = list(self._routes.copies(turn))
        flights = [self._register_flight(message, receiver) for message, receiver in copies]
        if isinstance(turn.event, journal.Handled):
            self._emit_handled(turn, turn.event, flights)
        for (message, receiver), flight in zip(copies, flights, strict=True):
            self._emit_move(turn, "sent", receiver, flight)
            if self._routes.is_lost(turn, message, receiver):
                self._emit_move(turn, "dropped", receiver, flight, NO_STEP)

    def _emit_handled(self, turn: Turn, event: journal.Handled, leaving: list[_Flight]) -> None:
        """Emit the delivery that caused a turn, if any, and the turn's ``Handled`` record."""
        name, arrival = turn.process.name, None
        if isinstance(event, journal.Received) and (event.message, name) in self._flights:
            flight = self._flights[event.message, name]
            self._emit_move(turn, "delivered", event.message.sender, flight)
            arrival = Receive(turn.at_us, flight.packet)
        answer = [line for action in turn.actions for line in self._action_lines(action)]
        # The number of actions that wait for the disk, which is known only for a ``Node`` class.
        # It is 0, because ``turns_of`` has moved such actions to the turn that released them.
        deferred = 0 if self._is_node else None
        exchange: Exchange = self._event_line(turn, event), answer, "", deferred
        sends: list[Effect] = [Send(flight.packet.to, flight.packet) for flight in leaving]
        self._recorder.detail(Handled(turn.at_us, name, False, arrival, sends, (exchange,)))

    def _register_flight(self, message: Message, receiver: str) -> _Flight:
        kind = packet_type(message.kind)
        data = self._json(message.payload)
        packet = kind(b"", 0, message.sender, receiver, message.round, message.index, bytes(data))
        flight = self._flights[message, receiver] = _Flight(len(self._flights) + 1, packet)
        return flight

    def _emit_move(
        self, turn: Turn, what: str, peer: str, flight: _Flight, cause: str = ""
    ) -> None:
        packet = flight.packet
        self._recorder.message(
            MessageMoved(
                at_us=turn.at_us,
                node=turn.process.name,
                what=what,
                type=packet.KIND or packet.TYPE,
                peer=peer,
                view=packet.view,
                sequence=packet.sequence,
                size=len(packet.data),
                cause=cause,
                flight=flight.number,
                message=packet,
            )
        )

    def _event_line(self, turn: Turn, event: journal.Handled) -> wire.Event:
        """An event as a line of the pipe protocol. Its instance number is unused, and so is 0."""
        match event:
            case journal.Booted(boot):
                return replace(boot, disk=tuple(map(self._json, boot.disk)))
            case journal.SyncDone(id_):
                return wire.Synced(0, turn.at_us, id_)
            case journal.Received(message):
                return wire.Receive(0, turn.at_us, message.sender, self._json(message.payload))
            case journal.Expired(timer):
                return wire.Timer(0, turn.at_us, timer)
            case journal.Offered(token):
                return wire.Submit(0, turn.at_us, token)
            case journal.LinkChanged(peer, up):
                return wire.Link(0, turn.at_us, peer, up)

    def _action_lines(self, action: Message | wire.Effect) -> list[wire.Effect]:
        """An action as lines of the pipe protocol, whose messages and records are JSON texts."""
        if isinstance(action, Message):
            data = self._json(action.payload)
            term = action.round if action.is_labelled else None
            return [
                wire.Send(receiver, data, term, action.index, kind=action.kind)
                for receiver in self._routes.receivers(action)
            ]
        if isinstance(action, wire.Write):
            return [wire.Write(self._json(action.data))]
        if isinstance(action, wire.Replace):
            return [wire.Replace(tuple(map(self._json, action.records)))]
        return [action]

    def _json(self, payload: Any) -> msgspec.Raw:
        return msgspec.Raw(msgspec.json.encode(self._program.document(payload)))
