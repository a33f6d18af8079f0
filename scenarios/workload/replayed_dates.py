"""Maps the days of a run to the dates of a published series that is replayed from another date.

A shift by calendar days would move two of each five published values to the run's weekend, where
they would be lost. So only whole weeks are shifted, and the days within a week are counted in
working days. Holidays play no part, which keeps a long replay from drifting.
"""

from collections.abc import Sequence
from datetime import date
from itertools import pairwise
from typing import Final, NamedTuple

from nodes.ledger.conventions.closed_days import USUAL_WEEKEND, Weekend

_FRIDAY_AND_SATURDAY: Final[Weekend] = (4, 5)
_SUNDAY: Final = 6


class WeekStart(NamedTuple):
    """The first day of a run or of its replayed dates, and the weekend that applies there."""

    day: date
    weekend: Weekend

    def working_offsets(self) -> list[int]:
        """The distances from this day, 0, to itself and to the other working days of its week."""
        weekday = self.day.weekday()
        working = [days for days in range(7) if (weekday + days) % 7 not in self.weekend]
        # A day on the weekend stands for the working day before it, whose value it keeps.
        return working if working[0] == 0 else [0, *working[:-1]]


def published_weekend(dates: Sequence[date]) -> Weekend:
    """The weekend of ascending dates: the usual one, unless they are daily from Sunday to
    Thursday."""
    if any(day.weekday() in _FRIDAY_AND_SATURDAY for day in dates):
        return USUAL_WEEKEND
    for day, following in pairwise(dates):
        if day.weekday() == _SUNDAY and (following - day).days == 1:
            return _FRIDAY_AND_SATURDAY
    return USUAL_WEEKEND


def replayed_date(day: date, run: WeekStart, source: WeekStart) -> date:
    """The date of the source that is replayed on a day of the run."""
    weeks, offset = divmod((day - run.day).days, 7)
    is_aligned = run.day.weekday() == source.day.weekday()
    if not is_aligned or source.weekend not in (USUAL_WEEKEND, run.weekend):
        worked = sum(days <= offset for days in run.working_offsets())
        # In a longer working week than the source's, the further days repeat the last date.
        offset = source.working_offsets()[:worked][-1]
    ordinal = source.day.toordinal() + 7 * weeks + offset
    return date.fromordinal(min(max(1, ordinal), date.max.toordinal()))
