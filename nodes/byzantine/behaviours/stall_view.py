"""As the leader, repeats one message just inside the time-out, and withholds its next step.

``stall-view`` tests that a repeated message restarts no timer. The leader repeats it every
``delay``, by default three quarters of the shorter time-out; ``StallView`` defines which message.
An external protocol needs the feature ``leader``.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from consensus.declaring.external import NOTE, Packet
from consensus.effects import Broadcast, Effect, Milestone, Send
from consensus.events import Boot, Event
from consensus.messages import Message, Reply, Request
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import SENDING, Behaviour
from nodes.byzantine.sampling import Drawn, Sampling


class StallView(Behaviour):
    """Stops at a step of a view that it leads, and sends only that message again every ``delay``,
    until it hears of a later view. A follower that takes the copies for progress never times out.

    It stops at the first message of ``types``. Without them it stops, with probability ``chance``,
    at each message of a type that it has never sent as a follower.
    """

    NAME = "stall-view"
    DEED = "stalled decisions on purpose"
    OPTIONS = ("types", "chance", "delay")
    SAMPLING = Sampling(Drawn.NEVER)  # the strategy stale draws it
    READS_MESSAGES = False
    STOPPED_BY = (18,)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True  # while it stalls, its alarm keeps the node from being idle
    IDLE = "it led, but stopped at none of its messages"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        parameters = attacker.parameters
        timeout_us = min(parameters.request_timeout_us, parameters.view_change_timeout_us)
        self._interval_us: Final = attacker.options.delay_us or timeout_us * 3 // 4
        self._follower_types: Final[set[str]] = set()
        """The message types that the node has sent while it was not the leader."""
        self._repeated: list[Send | Broadcast] = []
        """The sends of the step at which it has stopped; empty while it follows the protocol."""

    def inbound(self, event: Event) -> Iterable[Event]:
        if isinstance(event, Boot):
            self._repeated = []  # a crash loses the message and the timer
        return super().inbound(event)

    def hear(self, message: Message) -> None:
        if self._repeated and message.slot()[0] > self._repeated[0].message.slot()[0]:
            self._repeated = []

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        steps: dict[str, list[Send | Broadcast]] = {}
        for effect in effects:
            if isinstance(effect, SENDING) and not isinstance(effect.message, Request | Reply):
                steps.setdefault(effect.message.fault_type, []).append(effect)
        withheld: list[Effect] = []
        for type_, sends in steps.items():
            if self._repeated:
                withheld += sends
            elif not self.is_leader:
                self._follower_types.add(type_)
            elif self._stops_at(sends[0].message):
                self._repeated = sends
                effects = [*effects, *self._notes(sends[0].message), self.alarm(self._interval_us)]
        return [effect for effect in effects if effect not in withheld]

    def woken(self, now_us: int) -> list[Effect]:
        return [*self._repeated, self.alarm(self._interval_us)] if self._repeated else []

    def _notes(self, message: Message) -> list[Effect]:
        """Mark the start of a stall in an external protocol's timeline."""
        text = f"Byzantine: repeats its {message.KIND or 'message'}, and withholds all others"
        return [Milestone(NOTE, message.view, cause=text)] if isinstance(message, Packet) else []

    def _stops_at(self, message: Message) -> bool:
        options = self.attacker.options
        if options.types:
            return message.is_of(options.types)
        if message.fault_type in self._follower_types:
            return False
        # A random choice makes this period unlike the last, so the simulator must not skip it.
        self.irregularities += 1
        return self.attacker.draws.chance(options.chance_ppm)
