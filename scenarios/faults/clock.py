"""Wrong clocks: ``skew``, ``drift`` and ``jump``.

A node takes the block times of its proposals from its clock, and measures its time-outs by it (PBFT
rule 8). A validator whose clock is wrong by more than ``CLOCK_DRIFT_US`` counts as Byzantine, which
``makes_hostile`` reports (docs/reference/faults-and-adversary.md).

``primitives`` translates a fault into what the simulator applies: ``Step`` shifts a clock, and
``Pace`` changes its speed. The base class ``Fault`` explains the upper-case class constants.
"""

from typing import Final

from consensus.protocol import CLOCK_DRIFT_US
from scenarios.faults.base import NodeFault, index_by_kind
from scenarios.faults.effects import Effect, WrongClock
from scenarios.faults.primitives import Pace, Primitive, Step
from scenarios.values.units import PPM, Factor, SignedDuration


class ClockFault(NodeFault, frozen=True, kw_only=True):
    """Base class of faults that make a node's clock wrong."""

    def exceeds_crash_model(self) -> bool:
        return False


class Skew(ClockFault, frozen=True, kw_only=True, tag="skew"):
    """A clock that is wrong by a fixed amount; timers run as usual.

    Without ``at`` and ``when`` it is wrong from the start. When the fault ends, the clock is right
    again.
    """

    PHRASE = "{who} had a wrong clock"
    STEADY = True
    ALWAYS_BY_DEFAULT = True

    by: SignedDuration
    """The clock's offset; negative if the clock is behind."""

    def check(self) -> None:
        if self.by == 0:
            raise ValueError("the field `by` must not be zero")

    def makes_hostile(self) -> bool:
        return abs(self.by) > CLOCK_DRIFT_US

    def effects(self) -> tuple[Effect, ...]:
        return (WrongClock(self.by),)

    def primitives(self) -> tuple[Primitive, ...]:
        return (Step(nodes=self.selectors(), by_us=self.by, with_timers=False),)


class Drift(ClockFault, frozen=True, kw_only=True, tag="drift"):
    """A clock that runs too fast or too slow, and its timers too, so the error grows.

    Without ``at`` and ``when`` it runs so from the start. When the fault ends, the clock is right
    again.
    """

    PHRASE = "{who} had a wrong clock"
    STEADY = True
    DRIFTS = True
    ALWAYS_BY_DEFAULT = True

    rate: Factor
    """The clock's speed: 1.0 is correct, 1.02 gains 20 ms a second, 0.5 runs at half speed."""

    def check(self) -> None:
        if not PPM // 100 <= self.rate <= PPM * 100 or self.rate == PPM:
            raise ValueError("the field `rate` must be between 0.01 and 100, and not 1")

    def makes_hostile(self) -> bool:
        length_us = self.length_us()
        if length_us is None and self.until is not None and self.when is None:
            length_us = self.until - (self.at or 0)
        # The error grows steadily, so it is largest at the end; a drift without an end exceeds any
        # bound.
        return length_us is None or abs(self.rate - PPM) * length_us > CLOCK_DRIFT_US * PPM

    def effects(self) -> tuple[Effect, ...]:
        return (WrongClock(rate_ppm=self.rate),)

    def primitives(self) -> tuple[Primitive, ...]:
        return (Pace(nodes=self.selectors(), rate_ppm=self.rate),)


class Jump(ClockFault, frozen=True, kw_only=True, tag="jump"):
    """A clock that changes in one step, as after a suspended machine wakes up.

    After a jump forward, timers that would have expired in between fire at once; after a jump back,
    timers run as usual. When the fault ends, the clock jumps back to the right time.
    """

    PHRASE = "{who} had a clock that jumped"
    STEADY = True
    SUDDEN = True

    by: SignedDuration
    """The size of the jump; negative for a jump back."""

    def check(self) -> None:
        if self.by == 0:
            raise ValueError("the field `by` must not be zero")

    def makes_hostile(self) -> bool:
        return abs(self.by) > CLOCK_DRIFT_US

    def effects(self) -> tuple[Effect, ...]:
        return (WrongClock(self.by),)

    def primitives(self) -> tuple[Primitive, ...]:
        return (Step(nodes=self.selectors(), by_us=self.by, with_timers=True),)


FAMILY: Final = (Skew, Drift, Jump)
CLOCK_FAULTS: Final = tuple(index_by_kind(FAMILY))
