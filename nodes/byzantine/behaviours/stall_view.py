"""As the leader, repeats one message just inside the time-out, and withholds its next step.

This Byzantine behaviour tests that a repeated message restarts no follower's timer: a follower that
takes the copies for progress never replaces the leader. The message is repeated every ``delay``, by
default three quarters of the shorter time-out. An external protocol must report who leads (the
feature ``leader``). ``Behaviour`` documents the upper-case class attributes.
"""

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
    """As the leader, stops at one message. It then sends only that message, again and again, until
    it hears of a later view.

    It stops at the first message whose type is in the option ``types``. Without that option, it may
    stop at any message that only leaders send, each time with the probability ``chance``.
    """

    NAME = "stall-view"
    DEED = "stalled decisions on purpose"
    OPTIONS = ("types", "chance", "delay")
    SAMPLING = Sampling(Drawn.NEVER)  # only the search strategy "stale" uses it
    READS_MESSAGES = False
    STOPPED_BY = (18,)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True  # idle time may be skipped, since a stalling node's timer keeps it busy
    IDLE = "it led, but stopped at none of its messages"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._follower_types: Final[set[str]] = set()
        """The message types that the node has sent while it was not the leader."""
        self._repeated: list[Send | Broadcast] = []
        """The sends that it repeats; empty while it follows the protocol."""

    @property
    def _interval_us(self) -> int:
        parameters = self.attacker.parameters
        timeout_us = min(parameters.request_timeout_us, parameters.view_change_timeout_us)
        return self.attacker.options.delay_us or timeout_us * 3 // 4

    def inbound(self, event: Event) -> Iterable[Event]:
        if isinstance(event, Boot):
            self._repeated = []  # a crash loses the message and the timer
        return super().inbound(event)

    def hear(self, message: Message) -> None:
        # ``slot()`` is (view, sequence). A message of a later view ends the stall.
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
        """Repeat the message when the alarm fires, and set the alarm again."""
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
        # Random choices make the run irregular, so tell the simulator not to skip ahead.
        self.irregularities += 1
        return self.attacker.draws.chance(options.chance_ppm)
