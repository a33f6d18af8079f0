"""The time intervals in which scheduled faults are active."""

from collections.abc import Iterator
from typing import Final

import msgspec

from scenarios.faults.base import Fault
from scenarios.faults.primitives import NewKey, RecoverNext, Rot

MOMENTS: Final = (NewKey, RecoverNext, Rot)
"""The basic actions of faults (*primitives*) that happen in an instant and have no duration."""


class Window(msgspec.Struct, frozen=True):
    """An interval in which a fault is active; ``until_us`` is None if it never ends."""

    from_us: int
    until_us: int | None

    @property
    def is_moment(self) -> bool:
        """Whether the interval has zero length."""
        return self.until_us == self.from_us


def is_over_by(fault: Fault, at_us: int) -> bool:
    """Whether a fault is certain to have ended for good at ``at_us``."""
    if fault.when is not None:  # an event triggers it, so only a fixed end time is certain
        return fault.length_us() is None and fault.until is not None and fault.until <= at_us
    if fault.every is not None and (fault.until is None or fault.until > at_us):
        return False
    return all(
        window.until_us is not None and window.until_us <= at_us
        for window in active_windows(fault, at_us)
    )


def active_windows(fault: Fault, duration_us: int) -> Iterator[Window]:
    """Yield the active intervals of a fault that is scheduled by time rather than by an event."""
    begins_us = fault.begins_us() or 0
    if fault.ENDS_THEN:  # such as a late start: it lasts from time 0 until ``at``
        yield Window(begins_us, fault.at)
        return
    if all(isinstance(primitive, MOMENTS) for primitive in fault.primitives()):
        length_us: int | None = 0
    else:
        length_us = fault.length_us()
    if fault.every is not None:
        stop_us = duration_us if fault.until is None else min(fault.until, duration_us)
        for from_us in range(begins_us, stop_us, fault.every):
            yield Window(from_us, from_us + (length_us or 0))
    elif length_us is None:
        yield Window(begins_us, fault.until)
    else:
        yield Window(begins_us, begins_us + length_us)
