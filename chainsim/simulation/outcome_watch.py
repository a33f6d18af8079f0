"""Ties the outcomes that a validator reports for messages to the *flights* that brought them.

A flight is one message's trip to one receiver. A validator knows nothing of flights, and may report
on a message long after its arrival: the replica has kept it, or a user's ``handle`` has held it.
After each event, the replica is asked which of its kept messages are gone.
"""

from collections.abc import Callable
from typing import Final

from chainsim.simulation.processor import Processor
from chainsim.simulation.scheduler import RECEIVER_SHIFT
from chainsim.trace.recorder import Recorder
from chainsim.trace.records.transient import MessageHandled
from consensus.common.reception import Reception
from consensus.effects import Effect
from consensus.events import Event, Receive
from consensus.messages import Message
from consensus.outcomes import Outcome, Reason
from consensus.types import NodeId

Handler = Callable[[Event], list[Effect]]


class _Flights:
    """The flights of messages that await a report. Equal messages may have different outcomes, so
    they are told apart by identity."""

    def __init__(self) -> None:
        self._waiting: Final[dict[object, list[tuple[Message, int]]]] = {}

    def messages(self) -> list[Message]:
        """The waiting messages, once for each flight."""
        return [message for waiting in self._waiting.values() for message, _ in waiting]

    def add(self, message: Message, flight: int) -> None:
        self._waiting.setdefault(_key(message), []).append((message, flight))

    def take(self, message: Message) -> int | None:
        """Remove and return the latest flight of ``message``, if it has one."""
        waiting = self._waiting.get(_key(message), [])
        for index in reversed(range(len(waiting))):
            if waiting[index][0] is message:
                _, flight = waiting.pop(index)
                if not waiting:
                    del self._waiting[_key(message)]
                return flight
        return None


def _key(message: Message) -> object:
    return message.sender, type(message), message.slot()


class OutcomeWatch:
    """The ``OutcomeObserver`` of one process. It emits a ``MessageHandled`` for each report."""

    def __init__(self, node: NodeId, recorder: Recorder, replica: object) -> None:
        """``replica`` is None if the process is no validator."""
        self._node: Final = node
        self._recorder: Final = recorder
        self._replica: Final = replica if isinstance(replica, Reception) else None
        self._now_us = 0
        """The virtual time of the event that is being handled."""
        self._arriving: Message | None = None
        """The message that is being handled, until the validator has reported on it."""
        self._flight = 0
        self._unreported: Final = _Flights()
        self._kept: Final = _Flights()

    def watched(self, handle: Handler, host: Processor) -> Handler:
        """Wrap a host's handler, so that each message gets a record even if nothing reports on
        it."""

        def watched(event: Event) -> list[Effect]:
            self._now_us = event.now_us if host.clock is None else host.clock.read_at_us
            if type(event) is Receive:
                self._arriving = event.message
                self._flight = host.arrival_id >> RECEIVER_SHIFT
            effects = handle(event)
            if type(event) is Receive and self._arriving is not None:
                self._arriving = None
                self._unreported.add(event.message, self._flight)
                self._emit(self._flight, event.message, None, is_resumed=False)
            self._report_departures()
            return effects

        return watched

    def _report_departures(self) -> None:
        kept = self._kept.messages()
        if kept and self._replica is not None:
            for message, reason in self._replica.departures(kept):
                self.on_resumed(message, message, reason)

    def on_process_end(self, now_us: int) -> None:
        """Report the loss of all kept messages, since a replica writes none of them to its disk."""
        self._now_us = now_us
        for message in self._kept.messages():
            self.on_resumed(message, message, Reason.RECEIVER_STOPPED)

    def on_received(self, message: Message, handled: Message, reason: Reason | None) -> None:
        if message is self._arriving:
            self._arriving = None
            self._emit(self._flight, handled, reason, is_resumed=False)
        elif (flight := self._unreported.take(message)) is not None:
            self._emit(flight, handled, reason, is_resumed=False)

    def on_unwrapped(self, message: Message, inner: Message) -> None:
        if message is self._arriving:
            self._arriving = inner

    def on_resumed(self, message: Message, handled: Message, reason: Reason | None) -> None:
        if (flight := self._kept.take(message)) is not None:
            self._emit(flight, handled, reason, is_resumed=True)

    def _emit(
        self, flight: int, message: Message, reason: Reason | None, *, is_resumed: bool
    ) -> None:
        reason = reason or Reason.UNREPORTED
        if reason.outcome is Outcome.KEPT:
            self._kept.add(message, flight)
        record = MessageHandled(self._now_us, self._node, flight, reason, is_resumed)
        self._recorder.detail(record)
