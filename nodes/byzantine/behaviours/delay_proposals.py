"""As the primary, holds each proposal back until just before the time-out."""

from collections import deque
from collections.abc import Iterable

from consensus.effects import Broadcast, Effect, Send
from consensus.events import Boot, Event
from consensus.messages import Message, Proposal
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Behaviour
from nodes.byzantine.sampling import Drawn, Sampling
from nodes.touched import Act


class DelayProposals(Behaviour):
    """Delays its proposals and new-view messages by ``delay``, keeping their order. The default is
    three quarters of the epoch's request time-out, which leaves a quarter for the votes.

    None of its messages is wrong, so with the default it is never replaced as the primary. That is
    no bug: the protocol only promises that a client's wait is bounded by the time-outs (rule 18).
    """

    NAME = "delay-proposals"
    DEED = "delayed proposals on purpose"
    OPTIONS = ("delay",)
    SAMPLING = Sampling(Drawn.SOMETIMES, delay_quarters=(2, 3, 5))  # within and beyond the time-out
    READS_MESSAGES = False
    STOPPED_BY = (18, 20)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        # ``changes[1:]`` are the messages that open a view, such as PBFT's NEW-VIEW.
        self._proposals: tuple[type[Message], ...] = (Proposal, *attacker.protocol.changes[1:])
        if attacker.protocol.opaque:  # its messages are unreadable, so any may be a proposal
            self._proposals = attacker.protocol.messages
        self._kept: deque[tuple[int, Send | Broadcast]] = deque()
        """Delayed sends, each with its due time."""

    def is_attack(self, act: Act, message: Message) -> bool:
        # A delayed message shows up twice, as withheld and later as added. Count it only once.
        return act == "withheld"

    def inbound(self, event: Event) -> Iterable[Event]:
        if isinstance(event, Boot):
            self._kept.clear()  # a crash loses unsent messages
        return (event,)

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        passed = [effect for effect in effects if not self._is_kept(now_us, effect)]
        if len(passed) == len(effects):
            return [*self._due(now_us), *passed]
        return [*passed, *self.woken(now_us)]

    def woken(self, now_us: int) -> list[Effect]:
        effects = list(self._due(now_us))
        if self._kept:
            effects.append(self.alarm(self._kept[0][0] - now_us))
        return effects

    def _is_kept(self, now_us: int, effect: Effect) -> bool:
        """Queue ``effect`` if it sends one of the attacker's proposals; return whether it does."""
        if not isinstance(effect, Send | Broadcast):
            return False
        message = effect.message
        is_own_proposal = (
            isinstance(message, self._proposals) and message.sender == self.attacker.id
        )
        if is_own_proposal:
            default_us = self.attacker.parameters.request_timeout_us * 3 // 4
            self._kept.append((now_us + (self.attacker.options.delay_us or default_us), effect))
        return is_own_proposal

    def _due(self, now_us: int) -> Iterable[Effect]:
        while self._kept and self._kept[0][0] <= now_us:
            yield self._kept.popleft()[1]
