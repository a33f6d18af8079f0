"""``replay``: sends old requests again.

This is an attack of a Byzantine client, which tests that no request is executed twice. ``act`` is
called periodically, for one *step* of the attack.
"""

from collections.abc import Callable
from typing import Final

from consensus.effects import Effect
from consensus.messages import Request
from nodes.hostile_clients.base import Attack, ClientAttacker

FRESH_PPM: Final = 200_000
"""Probability, in parts per million, that a step sends a new payment instead of a replay."""
MAX_REMEMBERED: Final = 32
"""Number of recent requests kept for replay."""


class Replay(Attack):
    """One step in five sends a new payment; the others resend one of the last 32, executed or not,
    byte for byte to every validator."""

    def __init__(self, attacker: ClientAttacker, claim: Callable[[], int]) -> None:
        """``claim`` reserves and returns the client's next request number."""
        super().__init__(attacker, claim)
        self._sent: list[Request] = []

    def act(self) -> list[Effect]:
        draws = self.attacker.draws
        # A step is innocent if an honest client could have made it.
        self.innocent = not self._sent or draws.chance(FRESH_PPM)
        if self.innocent:
            target = self.attacker.draws.pick(self.attacker.purse.others)
            self._sent.append(self.attacker.payment(self.claim(), target))
            del self._sent[:-MAX_REMEMBERED]
            return self.to_all(self._sent[-1])
        return self.to_all(draws.pick(self._sent))
