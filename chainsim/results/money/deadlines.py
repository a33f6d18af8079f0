"""Decides when each row of the table of settlements was due, and whether it settled by then."""

from __future__ import annotations

from typing import Final, NamedTuple

from chainsim.results.money.clock import BusinessClock, RealCalendar
from chainsim.results.money.movement import Movement
from nodes.ledger.closed_days import ClosedDays
from scenarios.business_days import CLOCK_DAY_US

_NEVER_US: Final = 1_000 * 365 * CLOCK_DAY_US
"""A sender may state any deadline. One that is a thousand years away counts as none."""


class Deadlines(NamedTuple):
    """The calendar of a run, and the time at which its rows are judged."""

    clock: BusinessClock
    real: RealCalendar | None
    closed: ClosedDays
    end_us: int
    """The time up to which the delay of an unpaid row counts."""
    until_us: int
    """An unsettled row is unpaid if it is due by this time."""

    def judge(self, batch: Movement) -> Movement:
        """Fill in the due time, outcome and lateness of ``batch``, and return it."""
        self._set_due_time(batch)
        day, due_us, ended_us = batch.due_date, batch.due_us, batch.ended_us
        end_us = self.end_us if ended_us is None else ended_us
        batch.late_us = 0 if due_us is None or batch.reason else max(0, end_us - due_us)
        if batch.reason:
            batch.outcome = "void" if batch.is_void else "failed"
        elif ended_us is None:
            batch.outcome = "unpaid" if due_us is not None and due_us <= self.until_us else "open"
        elif day and batch.ended_on and batch.ended_on > self.clock.business_date(day):
            batch.outcome = "late"
        else:
            batch.outcome = "late" if batch.late_us else "on-time"
        if batch.kind == "auction" and batch.outcome in ("failed", "unpaid"):
            batch.outcome, batch.late_us = "unsold", 0
        batch.closed_us = batch.late_us and self.clock.closed_us(end_us - batch.late_us, end_us)
        return batch

    def _set_due_time(self, batch: Movement) -> None:
        clock, limits = self.clock, [batch.due_us, self._real_end_us(batch)]
        if (agreed_us := batch.agreed_us) is not None and clock.timed:
            # After the close or on a closed day, it is the next business day's trade.
            if clock.hours or agreed_us not in clock.days:
                limits.append(close_us := clock.cut_off(agreed_us))
                agreed_us = close_us - 1
            # If the scenario opens no further day, there is no value date to miss.
            batch.due_date = clock.today(agreed_us) if clock.has_day_at(agreed_us) else None
        if batch.due_date:
            limits.append(clock.end_of(batch.due_date))
        requested_us = batch.requested_us if clock.timed or not batch.is_owed else None
        if requested_us is not None and (batch.ended_us is None or clock.has_cut_off(requested_us)):
            limits.append(clock.cut_off(requested_us))
        batch.due_us = min([it for it in limits if it is not None and it < _NEVER_US], default=None)

    def _real_end_us(self, batch: Movement) -> int | None:
        """The real end of a row's payment day; None if only the ledger's days count."""
        real, day = self.real, batch.due_date
        if real is None or day is None or day < real.since:
            return None
        if batch.agreed_us is not None:  # a trade without a date isn't due before it is agreed
            day = max(day, real.moment(batch.agreed_us).date())
        return real.end_of(day, self.closed)
