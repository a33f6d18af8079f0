"""Chooses the dashboard's playback speed for a run whose days take 24 virtual hours.

It slows down after a *notable* event, such as a fault or an auction. It goes faster around the
scenario's *steps* (planned transactions), and fastest through quiet gaps and closed hours.
"""

from bisect import bisect_right
from typing import Final, NamedTuple

from chainsim.dashboard.model.live_run import LiveRun
from scenarios.calendar.opening_hours import OpeningHours

# Speeds are in virtual milliseconds per second.
SLOW: Final = 2_000
BUSY: Final = 600_000
QUIET: Final = 7_200_000
CLOSED: Final = 72_000_000
SLOW_NS: Final = 4_000_000_000
"""The wall-clock time for which a notable event slows the run."""
REPEAT_US: Final = 30 * 60_000_000
"""Events of one kind slow the run only once in this time, so that a flapping link can't stop it."""
BUSY_US: Final = 5 * 60_000_000
"""For this long after a planned step or fault, the run plays at the speed ``BUSY``."""


class PacedPeriod(NamedTuple):
    """A speed, its description for the header, and the virtual time at which it ends."""

    speed: int
    label: str
    until_us: int


class AutoPace:
    """Skips closed hours and quiet gaps, and slows down after each notable event."""

    def __init__(self, run: LiveRun) -> None:
        self._run: Final = run
        self._steps_us: Final = sorted(step.at_us for step in run.simulation.plan)
        self._seen = 0
        """The number of notable events that have been dealt with."""
        self._slowed_us: Final[dict[str, int]] = {}
        """The virtual time at which each kind of event last slowed the run."""
        self._slow_until_ns = 0
        self._cause = ""

    def forget(self) -> None:
        """Ignores the events so far; call it after a jump."""
        self._seen, self._slow_until_ns = len(self._run.model.notable), 0
        self._slowed_us.clear()

    def stretch(self, now_ns: int) -> PacedPeriod:
        """The pace from the run's present time on, at wall-clock time ``now_ns``."""
        run, now_us, end_us = self._run, self._run.now_us, self._run.scenario.duration
        self._slow_down_for_new_events(now_ns)
        if now_ns < self._slow_until_ns:
            return PacedPeriod(SLOW, f"slow: {self._cause}", end_us)
        times_us = self._planned_us()
        if any(0 <= now_us - at_us < BUSY_US for at_us in times_us):
            return PacedPeriod(BUSY, "fast forward", end_us)
        next_us = min((at_us for at_us in times_us if at_us > now_us), default=end_us)
        hours = run.simulation.measurement.service.hours
        if hours and now_us not in hours and not self._may_be_extended(hours):
            # Skip to the next opening, or to the next planned time if that comes first.
            opens_us, _ = next(hours.periods(now_us, next_us), (next_us, 0))
            return PacedPeriod(CLOSED, "skipping closed hours", opens_us)
        if any(fault.until_us is None for fault in run.model.history.faults):
            return PacedPeriod(BUSY, "fast forward", end_us)
        return PacedPeriod(QUIET, "skipping a quiet gap", next_us)

    def _may_be_extended(self, hours: OpeningHours) -> bool:
        """Whether the present time is after the close, but within ``calendar.extension``."""
        _, close_us = hours.of_day_at(self._run.now_us)
        extension_us = self._run.scenario.calendar.extension or 0
        return close_us <= self._run.now_us < hours.extended(close_us, extension_us)

    def _slow_down_for_new_events(self, now_ns: int) -> None:
        """Starts a slow stretch if a notable event has happened since the last call."""
        model, now_us = self._run.model, self._run.now_us
        for at_us in model.notable[self._seen :]:
            cause = model.highlights.get(at_us, "a change in the network")
            if now_us - self._slowed_us.get(cause, -REPEAT_US) >= REPEAT_US:
                self._slowed_us[cause] = now_us
                self._cause, self._slow_until_ns = cause, now_ns + SLOW_NS
        self._seen = len(model.notable)

    def _planned_us(self) -> list[int]:
        """The times of the last and the next step, and those at which faults begin and end."""
        place = bisect_right(self._steps_us, self._run.now_us)
        faults = self._run.model.info.faults
        edges_us = [us for fault in faults for us in (fault.from_us, fault.until_us) if us]
        return self._steps_us[max(0, place - 1) : place + 1] + edges_us
