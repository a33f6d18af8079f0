"""The rate of a load that rises and falls in *stages*, as a function of time.

Each stage moves evenly from the previous stage's rate to its own, and the first is level. After the
last stage, the rate stays as it is. Rates are per hour, and times in microseconds.

Arrivals are placed by *volume*, the integral of the rate since the load's start. One arrival takes
the volume ``HOUR_US``, so arrivals that are spread evenly over the volume follow the rate in time.
"""

from bisect import bisect_right
from collections.abc import Sequence
from math import isqrt
from typing import Final, NamedTuple

import msgspec

from scenarios.values.units import Duration, RateOrZero

_FAR_US: Final = 1 << 62
"""A time that is longer than any run."""


class LoadStage(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, rename={"for_": "for"}
):
    """One stage of a load that rises or falls."""

    for_: Duration
    """The length of the stage. For a sudden step, write ``"1ms"``."""
    rate: RateOrZero
    """The rate at the end of the stage. The load moves evenly to it from the previous stage's rate.
    The first stage has this rate throughout."""


class Ramp(NamedTuple):
    """A stage, placed in time."""

    from_us: int
    until_us: int
    from_per_hour: int
    to_per_hour: int
    volume_before: int
    """The volume of all earlier stages."""

    def rate_at(self, at_us: int) -> int:
        rise = self.to_per_hour - self.from_per_hour
        return self.from_per_hour + rise * (at_us - self.from_us) // (self.until_us - self.from_us)

    def volume_at(self, at_us: int) -> int:
        elapsed_us, length_us = at_us - self.from_us, self.until_us - self.from_us
        rise = self.to_per_hour - self.from_per_hour
        of_rise = rise * elapsed_us**2 // (2 * length_us)
        return self.volume_before + self.from_per_hour * elapsed_us + of_rise

    def time_of(self, volume: int) -> int:
        """The inverse of ``volume_at``."""
        volume -= self.volume_before
        if not volume:
            return self.from_us
        # This solves the quadratic equation in the form that also works for a level stage. The
        # terms are multiplied by the length, so that they are whole numbers.
        length_us = self.until_us - self.from_us
        first, rise = self.from_per_hour * length_us, self.to_per_hour - self.from_per_hour
        root = isqrt(first**2 + 2 * rise * volume * length_us)
        return min(self.from_us + 2 * volume * length_us // (first + root), self.until_us - 1)


class RateProfile:
    """The stages of a load that begins at ``start_us``."""

    def __init__(self, start_us: int, stages: Sequence[LoadStage]) -> None:
        self.ramps: Final[list[Ramp]] = []
        from_us, per_hour, volume = start_us, stages[0].rate, 0
        for stage in stages:
            assert stage.for_ > 0
            ramp = Ramp(from_us, from_us + stage.for_, per_hour, stage.rate, volume)
            self.ramps.append(ramp)
            from_us, per_hour, volume = ramp.until_us, stage.rate, ramp.volume_at(ramp.until_us)
        self.end_us: Final = from_us
        """The end of the last stage."""
        afterwards = Ramp(from_us, from_us + _FAR_US, per_hour, per_hour, volume)
        self._all: Final = [*self.ramps, afterwards]
        self._starts_us: Final = [ramp.from_us for ramp in self._all]
        self._volumes: Final = [ramp.volume_before for ramp in self._all]

    def rate_at(self, at_us: int) -> int:
        at_us = max(at_us, self._starts_us[0])
        return self._ramp_at(at_us).rate_at(at_us)

    def volume_at(self, at_us: int) -> int:
        return self._ramp_at(at_us).volume_at(at_us)

    def time_of(self, volume: int) -> int:
        """The time at which the load exceeds ``volume``, which it must do at some time."""
        return self._all[bisect_right(self._volumes, volume) - 1].time_of(volume)

    def _ramp_at(self, at_us: int) -> Ramp:
        return self._all[bisect_right(self._starts_us, at_us) - 1]
