"""Decides when to give up on a run that keeps sending messages without finishing any request.

After its duration, a run continues until its open requests are final or overdue. If time-outs are
far too short for a link, that can take a huge number of messages. The run is then abandoned, and
liveness is not judged.
"""

from typing import Final

from chainsim.checks.suite import CheckSuite
from chainsim.simulation.world import World

SETTLING_MESSAGES: Final = 500_000
SETTLING_ROUNDS: Final = 200
"""The cap is ``SETTLING_MESSAGES``, or this many all-to-all rounds if they have more messages."""
OVERTIME: Final = 10
"""The factor by which the cap is extended, once, if that lets a check reach its deadline."""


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
        # Each request that becomes final restarts the count.
        if self._finals != finals:
            self._finals, self._give_up_at, self._counted_from_us = finals, sent + cap, now_us
        if sent > self._give_up_at and self._counted_from_us is not None:
            # Estimate how far an extension would get, at the message rate so far.
            until_us = now_us + OVERTIME * (now_us - self._counted_from_us)
            self._counted_from_us = None
            if self._suite.on_message_cap(until_us):
                self._give_up_at += OVERTIME * cap
        return sent > self._give_up_at
