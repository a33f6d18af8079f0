"""Decides when each row of the table of settlements was due, and whether it settled by then.

A row (``Movement``) is one payment, trade, coupon or the like in a run. It is due at the earliest
of its limits: a deadline that its sender stated, the close of business, and the end of its value
date. An *extension* keeps the market open after the regular close, so that the row can still be on
time. ``table`` passes each row through ``Deadlines.judge``.

The *plan* is the scenario's list of timed transactions (*steps*). A *verb* is an action in it, such
as ``pay``. A verb without the field ``at`` has no time of its own, and follows the one before it.
"""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.tables.settlements.movement import Due, Lateness, Movement, Overtime
from chainsim.results.values.money.clock import BusinessClock, RealCalendar
from chainsim.results.values.money.obligations import Deadline, Outcome
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.spans import Spans
from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.values.units import CLOCK_DAY_US

_NEVER_US: Final = 1_000 * 365 * CLOCK_DAY_US
"""A sender may state any deadline. One that is a thousand years away counts as none."""
_NO_LATENESS: Final = Lateness()


class Deadlines(NamedTuple):
    """The calendar of a run, and the time at which its rows are judged."""

    clock: BusinessClock
    real: RealCalendar | None
    """The real dates, if the run is a deployment of real processes; None in a simulation."""
    closed: ClosedDays
    end_us: int
    """The time up to which the delay of an unpaid row counts."""
    until_us: int
    """An unsettled row is unpaid if it is due by this time."""
    normal_wait: NormalWait = NormalWait()
    """A row is delayed if it settles on time, but more than this after its planned time."""
    duration_us: int = 0
    """The planned end of the run. Until then, an extended day may still save an unsettled row."""
    is_cut: bool = False
    """Whether the run was cut short, so that the plan has steps after ``duration_us``."""
    first_fault_us: int | None = None
    queueing: Callable[[], Spans] = Spans
    """Returns the times at which requests were queued. It reads every request, so it is lazy."""
    foresees_us: int = 0
    """If nothing more is going to happen in the run: the end of its last day. A row that its
    parties have given up counts as unpaid if it is due by then, even if the run ended earlier."""
    starts_us: Mapping[int | None, int] = {}
    """The time from which the delay of a verb without ``at`` counts, by position in the plan."""

    def judge(self, row: Movement) -> Movement:
        """The row with its due time, outcome and lateness."""
        due, plan, lateness = self._due(row), row.plan, _NO_LATENESS
        if row.kind == "trade" and due.date and plan.at_us is not None:
            # It may have been matched days before it could settle.
            plan = replace(plan, at_us=max(plan.at_us, self.clock.start_of(due.date) or 0))
        if start_us := self.starts_us.get(plan.step):
            plan = replace(plan, step_start_us=start_us)
        outcome, settled_us = self._outcome(row, due), row.settled_us
        end_us = self.end_us if settled_us is None else settled_us
        is_timed = outcome not in ("failed", "unsold", "void")
        if is_timed and due.at_us is not None and end_us > due.at_us:
            lateness = Lateness(end_us - due.at_us, self.clock.days.within(due.at_us, end_us))
        is_delayed = (
            outcome == "on-time"
            and plan.start_us is not None
            and self.normal_wait.is_exceeded(plan.start_us, end_us)
            and not self._is_late_only_by_turn(row, plan.start_us, end_us)
        )
        return replace(
            row, due=due, plan=plan, outcome=outcome, lateness=lateness, is_delayed=is_delayed
        )

    def _is_late_only_by_turn(self, row: Movement, start_us: int, settled_us: int) -> bool:
        """Whether a row is late only because its verb has no ``at``, and its steps and those before
        it follow each other. That is assumed unless a fault or an overload can have held it up."""
        step = row.plan.origin.plan if row.plan.origin else None
        if not (step and step.verb and step.verb.spec.at is None):
            return False
        if self.first_fault_us is not None and self.first_fault_us <= settled_us:
            return False
        return not self.queueing().within(start_us, settled_us)

    def _outcome(self, row: Movement, due: Due) -> Outcome:
        """The first case that applies decides. An auction is unsold instead of unpaid or failed.

        no ending, and overdue or refused for good            unpaid
        no ending                                             open
        ended, and not meant to settle                        void
        ended without settling                                failed
        settled, but no trade, and neither owed nor planned   unplanned
        settled after its value date, or after its due time   late
        settled                                               on-time
        """
        ending, is_auction = row.ending, row.kind == "auction"
        if ending is None:
            until_us = self.until_us
            if _is_given_up(row):
                until_us = max(until_us, self.foresees_us)
            if self.is_cut and (row.plan.at_us or 0) > self.duration_us:
                # Its step lies beyond the end of the run, so don't blame it for a later deadline.
                until_us = min(until_us, self.duration_us)
            is_overdue = due.at_us is not None and due.at_us <= until_us
            if not (is_overdue or self._is_refused_for_good(row)):
                return "open"
            return "unsold" if is_auction else "unpaid"
        if ending.kind != "settled":
            return "void" if ending.is_void else "unsold" if is_auction else "failed"
        # A trade was due to its other side, even if an attacker's call of a contract made it.
        was_due = row.is_owed or row.plan.origin or row.kind == "trade"
        if self.clock.timed and row.opened_by and not was_due:
            return "unplanned"
        if due.date and ending.day and ending.day > self.clock.business_date(due.date):
            return "late"
        return "late" if due.at_us is not None and (ending.at_us or 0) > due.at_us else "on-time"

    def _is_refused_for_good(self, row: Movement) -> bool:
        """Whether the ledger refused to pay a coupon or redemption on its day, and the plan has
        ended. The day may still be open, but no step is left that could pay."""
        attempt, day = row.plan.attempt, row.due.date
        if row.kind not in ("coupon", "redemption") or attempt is None or day is None:
            return False
        is_over = self.until_us >= self.duration_us and not self.is_cut
        was_due = attempt.due_us >= (self.clock.start_of(day) or 0)
        return is_over and was_due and attempt.code.startswith("E_")

    def _due(self, row: Movement) -> Due:
        """The row's ``Due``, completed with its earliest limit and the kind of that limit."""
        clock, due = self.clock, row.due
        day, limits_us = due.date, [self._real_end_us(due)]
        if (agreed_us := due.agreed_us) is not None and clock.timed:
            # A trade that is agreed after the close or on a closed day belongs to the next day.
            if clock.hours or agreed_us not in clock.days:
                limits_us.append(close_us := clock.cut_off(agreed_us))
                agreed_us = close_us - 1
            day = clock.today(agreed_us) if clock.has_day_at(agreed_us) else None
            # Without an opened day the trade has no value date, so its planned day counts.
            if day is None and clock.closes_at_midnight:
                limits_us.append(self._cut_off_us(row, max(agreed_us, row.plan.at_us or 0)))
        if day:
            limits_us.append(clock.end_of(day))
        # A requested payment is due at the next close after the request.
        requested_us = due.requested_us if clock.timed or not row.is_owed else None
        if requested_us is not None and (row.ended_us is None or clock.has_cut_off(requested_us)):
            limits_us.append(self._cut_off_us(row, requested_us))
        at_us = _earliest_limit_us(due.at_us, day_end_us := _earliest_limit_us(*limits_us))
        overtime = self._overtime(row, at_us) if at_us and at_us == day_end_us else None
        # Name the limit that came first, and let an extension of the day replace a regular close.
        deadline: Deadline | None = None
        if at_us is not None and at_us != day_end_us:
            deadline = "stated"
        elif at_us is not None or day:
            deadline = "close" if clock.hours else "day"
        if overtime and clock.hours:
            extended_us = clock.hours.extended(overtime.close_us, clock.extension_us)
            limit_us = min(extended_us, overtime.limit_us)
            is_saved = row.settled_us is not None and row.settled_us <= limit_us
            is_extended_now = overtime.close_us <= self.until_us < min(limit_us, self.duration_us)
            if is_saved or (row.ending is None and is_extended_now):
                at_us, deadline = limit_us, "extension"
        return replace(due, date=day, at_us=at_us, overtime=overtime, deadline=deadline)

    def _cut_off_us(self, row: Movement, planned_us: int) -> int:
        """When a row that is planned for a time is due: at the end of that business day."""
        cut_off_us = self.clock.cut_off(planned_us)
        if not self.clock.closes_at_midnight:
            return cut_off_us
        # A market that never closes takes requests up to midnight, and even a healthy network
        # can't settle the last of them before it. They get the time of a normal wait, which for a
        # verb without ``at`` begins at its turn.
        start_us = max(planned_us, self.starts_us.get(row.plan.step, 0))
        return max(cut_off_us, start_us + self.normal_wait.at(start_us))

    def _overtime(self, row: Movement, due_us: int) -> Overtime | None:
        """The period by which an extension could postpone ``due_us``. None unless that is a closing
        time at which the row was still outstanding."""
        hours, has_ended = self.clock.hours, row.ending and (row.ended_us or 0) <= due_us
        if hours is None or has_ended or hours.close_after(due_us - 1) != due_us:
            return None
        return Overtime(due_us, min(hours.extended(due_us), row.due.at_us or _NEVER_US))

    def _real_end_us(self, due: Due) -> int | None:
        """The real end of a row's payment day; None if only the ledger's days count."""
        real, day = self.real, due.date
        if real is None or day is None or day < real.since:
            return None
        if due.agreed_us is not None:  # a trade without a date isn't due before it is agreed
            day = max(day, real.moment(due.agreed_us).date())
        return real.end_of(day, self.closed)


def _is_given_up(row: Movement) -> bool:
    """Whether a party has got an answer that leaves the row unsettled: a refusal, or a false
    confirmation. Either way, it won't send the transaction again."""
    plan = row.plan
    if plan.refused_agreement or (plan.attempt and plan.attempt.code):
        return True
    request = plan.origin
    return request is not None and request.final_us is not None and not request.succeeded


def _earliest_limit_us(*limits_us: int | None) -> int | None:
    return min([us for us in limits_us if us is not None and us < _NEVER_US], default=None)
