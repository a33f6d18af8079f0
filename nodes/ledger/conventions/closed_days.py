"""The days on which a market is closed: its weekend and its holidays, as one value."""

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from datetime import date
from typing import Final

import msgspec

Weekend = tuple[int, ...]
"""The days that are closed in every week, as ascending values of ``date.weekday()``."""

USUAL_WEEKEND: Final[Weekend] = (5, 6)
"""Saturday and Sunday."""


class ClosedDays(msgspec.Struct, frozen=True):
    """A weekend and holidays, which support ``day in closed``. The class is deliberately not
    iterable: converting it to a set of dates would lose the weekend."""

    holidays: frozenset[date] = frozenset()
    weekend: Weekend = USUAL_WEEKEND

    @staticmethod
    def of(closed: ClosedDays | Iterable[date]) -> ClosedDays:
        """Return ``closed`` itself or, for plain dates, those holidays with the usual weekend."""
        return closed if isinstance(closed, ClosedDays) else ClosedDays(frozenset(closed))

    def __contains__(self, day: date) -> bool:
        return day.weekday() in self.weekend or day in self.holidays

    def is_weekend(self, day: date) -> bool:
        return day.weekday() in self.weekend

    def union(self, *holidays: Iterable[date]) -> ClosedDays:
        """These closed days with further holidays."""
        return ClosedDays(self.holidays.union(*holidays), self.weekend)


Closed = ClosedDays | AbstractSet[date]
"""Closed days as an argument. A set stands for those holidays with the usual weekend."""
