"""The optional interface through which a node lets a simulator skip its idle time.

A node is idle if, until something new arrives, it only repeats what it has already sent, such as
heartbeats. It says so by returning an ``Idle`` from its method ``idle(now_us)``, which must change
nothing. If all nodes are idle, the simulator watches one period of the repetitions, and may then
jump over many such periods at once. It advances the nodes' clocks, and calls their method ``skip``.
"""

from collections.abc import Mapping
from math import lcm, remainder
from typing import Any, Final, Protocol

import msgspec
from msgspec.structs import replace

from consensus.effects import Effect, TimerKey
from consensus.messages import Batch, Certificate, Vote
from consensus.types import NodeId

MAX_MISFIT: Final = 1 / 32
"""A shortened period must be a whole multiple of each timer's period, give or take this fraction of
its own length."""


class Idle(msgspec.Struct, frozen=True, kw_only=True):
    """A node's statement that it only repeats periodic messages. Times are on its own clock."""

    state: object
    """A comparable copy of the state that determines the node's repeated messages. Time is skipped
    only if it stays the same for a whole period."""
    timers: Mapping[TimerKey, int]
    """The timers that drive the repetitions, each with its period. Any other timer ends a skip."""
    period_us: int = 1
    """The period of the node's repetitions; skipped time must be a multiple of it."""
    until_us: int | None = None
    """When the node stops being idle even if nothing arrives; None: never."""
    short_period_us: int | None = None
    """A shorter period in which the node, in its present state, already sends everything that it
    will ever repeat; None if there is none."""
    knows_periods: bool = True
    """False if ``timers`` has only upper bounds for the periods. A skip then can't keep the timers'
    phases and is inexact, so the simulator skips only in long runs."""


class Skip(msgspec.Struct, frozen=True, kw_only=True):
    """Tells an idle node how much time was skipped, so it can update time stamps and counters."""

    length_us: int
    """The skipped time."""
    moved_us: Mapping[TimerKey, int]
    """How far each of the node's ``Idle.timers`` has moved: ``length_us``, rounded up to whole
    periods of the timer."""
    periods: Mapping[NodeId, Mapping[TimerKey, int]]
    """The number of periods skipped for each timer of each node."""
    sampled_us: int | None = None
    """The length of the period that the skipped time repeats; None if unknown."""


def shorten[Key](declared: Mapping[Key, Idle]) -> dict[Key, Idle]:
    """Give all idle nodes one shorter period, if there is one that fits all their timers.

    The simulator must watch a whole period before it skips, so a shorter one lets it skip sooner.
    """
    idles = declared.values()
    unit_us = lcm(*(idle.short_period_us or idle.period_us for idle in idles))
    timers_us = {timer_us for idle in idles for timer_us in idle.timers.values()}
    for period_us in range(unit_us, lcm(*(idle.period_us for idle in idles)), unit_us):
        # The traffic of the watched period is extrapolated to all skipped ones, so each timer must
        # fire (nearly) a whole number of times in it.
        if all(abs(remainder(period_us, us)) <= MAX_MISFIT * period_us for us in timers_us):
            return {node: replace(idle, period_us=period_us) for node, idle in declared.items()}
    return dict(declared)


class EmptyRounds(Protocol):
    """A replica's optional attribute ``empty_rounds``, through which a simulator decides an empty
    block for all replicas at once, instead of passing their votes between them."""

    @property
    def block_timer(self) -> TimerKey:
        """The timer at which the leader makes the next empty block."""

    @property
    def status_timer(self) -> TimerKey:
        """The only other timer that runs between rounds. It repeats every status interval."""

    def is_between_rounds(self) -> bool:
        """Whether this replica may vote, and waits for nothing but the next empty block."""

    def block(self, clock_us: int) -> Batch:
        """The empty block that the leader makes at this time."""

    def vote(self, batch: Batch) -> Vote:
        """Sign the vote that decides ``batch`` as the next block."""

    def certificate(self, votes: tuple[Any, ...]) -> Certificate:
        """Combine the votes of a quorum, given in the committee's order."""

    def decide(self, clock_us: int, batch: Batch, certificate: Any) -> list[Effect]:
        """Accept ``batch`` as the next block, and return the effects that lead to its execution."""
