"""Draws the jumps in time between moves, aimed at the times and dates that a contract knows.

The *routine* is what the scenario plans by itself, such as the openings of days and the coupons. A
block's time differs a little in a full run, so no move is put exactly on a deadline, or close to a
step of the routine. All odds are in percent.
"""

import datetime
from bisect import bisect_left, bisect_right
from typing import Final

from chainsim.explore.calls.bench import Bench
from chainsim.explore.calls.values import Values
from nodes.ledger.contracts.debts import MICROSECOND, Debt
from nodes.ledger.store.kinds import OWED
from nodes.ledger.transactions import DayOpen, decode_body
from nodes.ledger.values.contract_records import serial_key
from scenarios.values.units import SECOND_US

_USUAL_JUMPS_US: Final = tuple(count * SECOND_US for count in (2, 2, 20, 20, 600, 600, 7200))
_PERCENTS_OF_A_SPAN: Final = (10, 20, 50, 100, 100, 100, 200)
_AFTER_ROUTINE_US: Final = 10 * SECOND_US
"""The time into a day at which its coupons and redemptions are usually paid."""


class Waits:
    """Draws times for the moves on one bench."""

    def __init__(self, bench: Bench) -> None:
        self._bench: Final = bench
        self._dates: Final[list[datetime.date]] = []
        self._openings_us: Final[list[int]] = []
        self._payments_us: Final[list[int]] = []
        for step in bench.routine:
            if step.type in ("COUPON_PAY", "REDEEM"):
                self._payments_us.append(step.at_us)
            elif step.type == "DAY_OPEN" and isinstance(
                day := decode_body(step.operation), DayOpen
            ):
                self._dates.append(day.date)
                self._openings_us.append(step.at_us)

    def jump(self, values: Values) -> int:
        """A later time, which may be beyond the end of the scenario."""
        now_us, pace_us = self._bench.time_us, self._bench.start.pace_us
        pick = values.stream.pick
        aims = (self._deadline, self._deadline, self._span, self._span, self._date, self._day)
        for _ in range(2):
            aim_us = pick(aims)(values) + pick((-pace_us, pace_us, pace_us))
            if aim_us > now_us + pace_us:
                return aim_us - aim_us % 1000
        return now_us + pick(_USUAL_JUMPS_US)

    def clear_of_routine(self, time_us: int) -> int:
        """The first time from ``time_us`` on that is not close to a step of the routine."""
        times_us, pace_us = self._bench.routine_us, self._bench.start.pace_us
        position = bisect_right(times_us, time_us - pace_us)
        while position < len(times_us) and times_us[position] < time_us + pace_us:
            time_us = times_us[position] + pace_us
            position += 1
        return time_us

    def routine_until(self, time_us: int) -> int:
        """The number of blocks that a jump would take."""
        times_us = self._bench.routine_us
        return bisect_right(times_us, time_us) - bisect_right(times_us, self._bench.time_us)

    # Each aim returns 0 if there is none of its kind.

    def _deadline(self, values: Values) -> int:
        """A time in the focused row or of its debt, perhaps with a span added."""
        row, pick = values.focus.all, values.stream.pick
        if row[Debt] and values.chance(50):
            owed = self._bench.ledger.get(OWED, serial_key(pick(row[Debt]).number))
            if owed:
                return self._around(owed.due_on, values) if owed.due_on else owed.due_us or 0
        if not (times := row[datetime.timedelta]):
            return 0
        time_us: int = pick(times) // MICROSECOND
        if values.chance(35):
            time_us += pick(times + values.scene.constants[datetime.timedelta]) // MICROSECOND
        return time_us

    def _span(self, values: Values) -> int:
        """A part of a length of time that the contract knows, counted from now."""
        spans = values.scene.constants[datetime.timedelta] + values.focus.all[datetime.timedelta]
        if not spans:
            return 0
        span_us: int = values.stream.pick(spans) // MICROSECOND
        return self._bench.time_us + span_us * values.stream.pick(_PERCENTS_OF_A_SPAN) // 100

    def _date(self, values: Values) -> int:
        """A date that the contract knows, or a coming coupon or redemption."""
        dates = values.scene.constants[datetime.date] + values.focus.all[datetime.date]
        if dates and values.chance(60):
            return self._around(values.stream.pick(dates), values)
        coming_us = self._payments_us[bisect_right(self._payments_us, self._bench.time_us) :]
        if not coming_us:
            return 0
        number = bisect_right(self._openings_us, values.stream.pick(coming_us[:4])) - 1
        return self._during(number + values.stream.pick((-1, 0, 0, 0, 1)), values)

    def _day(self, values: Values) -> int:
        """One of the next business days."""
        today = bisect_right(self._openings_us, self._bench.time_us) - 1
        return self._during(today + values.stream.pick((1, 1, 1, 1, 2, 3, 4, 5, 22)), values)

    def _around(self, date: datetime.date, values: Values) -> int:
        number = bisect_left(self._dates, date)
        return self._during(number + values.stream.pick((-1, 0, 0, 1)), values)

    def _during(self, number: int, values: Values) -> int:
        """A time on the business day with this number, before or after its payments."""
        if not 0 <= number < len(self._openings_us):
            return 0
        day_us = self._bench.start.scenario.calendar.day
        early_us = min(_AFTER_ROUTINE_US, day_us) * 3 // 20
        late_us = min(_AFTER_ROUTINE_US, day_us * 9 // 10)
        return self._openings_us[number] + values.stream.pick((early_us, late_us, late_us))
