"""Decides when to abandon a run that continues, after its end, to finish its open requests.

Liveness is then not judged. This happens when time-outs are far too short for a link.
"""

from __future__ import annotations

from typing import Final

from chainsim.checks.suite import CheckSuite
from chainsim.simulation.world import World

SETTLING_MESSAGES: Final = 500_000
SETTLING_ROUNDS: Final = 200
"""The cap is ``SETTLING_MESSAGES``, or this many all-to-all rounds if they have more messages."""
OVERTIME: Final = 10
"""The factor by which the cap is extended, once, if a check's deadline is that near."""


class MessageCap:
    """Limits the messages that a run may send without a request becoming final."""

    def __init__(self, world: World, suite: CheckSuite) -> None:
        self._world: Final = world
        self._suite: Final = suite
        self._finals = -1
        """The number of final requests when the count began."""
        self._give_up_at = 0
        """The total of messages at which the run is abandoned."""
        self._counted_from_us: int | None = None
        """When the count began; None once the checks were asked for an extension."""

    def is_exceeded(self) -> bool:
        """Brings the count up to date, and says whether the run has sent too many messages."""
        world, finals = self._world, self._suite.cluster.requests.finals
        sent, now_us = world.traffic()[0], world.now_us
        cap = max(SETTLING_MESSAGES, SETTLING_ROUNDS * len(world.validators) ** 2)
        if self._finals != finals:
            self._finals, self._give_up_at, self._counted_from_us = finals, sent + cap, now_us
        if sent > self._give_up_at and self._counted_from_us is not None:
            until_us = now_us + OVERTIME * (now_us - self._counted_from_us)
            self._counted_from_us = None
            if self._suite.on_message_cap(until_us):
                self._give_up_at += OVERTIME * cap
        return sent > self._give_up_at
