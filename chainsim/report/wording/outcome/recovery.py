"""Judges a run by the two recovery objectives of Principle 17 of the Principles for Financial
Market Infrastructures (PFMI; CPSS-IOSCO, 2012), for the run's summary.

Key consideration 6 asks that operations can resume within two hours of a disruption, and that
settlement can be completed by the end of its day. One run can miss them, but can't show compliance.
They apply if the network's service stopped, or if the central bank was absent for over two hours,
and a settlement or a day's opening waited for it.

A run has *real days* if a business day takes 24 hours of virtual time, and is not compressed.
"""

from typing import Final, NamedTuple

import msgspec

from chainsim.report.wording.outcome.concerns import closed_hours_clause
from chainsim.results.figures.legacy import legacy_completion
from chainsim.results.values.highlights import MISSED_RESUMPTION_US, OperatorAbsence
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.service.periods import OUTAGE_STATES, Outage, Period, Service, State
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.quantities import long_duration
from scenarios.values.units import MINUTE_US, SECOND_US

_RESTORED: Final = {
    "repair": "once the fault had ended",
    "restart": "after the restart",
    "move": "after the switch to the standby site",
}
"""The phrase for each kind of event that can make service possible again."""


class Objective(NamedTuple):
    """A recovery objective for display. ``is_met`` is None if the run doesn't show it."""

    name: str
    is_met: bool | None
    remark: str


class Recovery(msgspec.Struct, frozen=True, kw_only=True):
    """The outages of a run, and the state in which they left its settlements."""

    outages: int = 0
    down_us: int = 0
    """The length of all outages together."""
    longest_us: int = 0
    state: State = "serving"
    """The state that best explains the longest outage."""
    after_fault_us: int | None = None
    """For the longest outage, the time from the event that made service possible again until it
    resumed. None if it has not resumed, or needed no such event."""
    restored_by: str = "repair"
    """The kind of that event."""
    doubled: Period | None = None
    """The part of the longest outage in which validators only waited out a view-change time-out,
    which had grown by doubling after each failed attempt."""
    leader_changes: int = 0
    is_only_failover: bool = False
    """Whether every outage was just a leader change that installed a different leader."""
    is_over: bool = True
    """False if the run ends in an outage, or has ``unopened_days``."""
    is_longest_over: bool = True
    """False if the run ends in its longest outage, so that ``longest_us`` is a lower bound."""
    unopened_days: int = 0
    """The number of business days that an outage kept from opening at all. Such an outage is
    recorded as ending with the day's opening hours, although service has not resumed."""
    is_out_of_hours: bool = False
    """Whether all outages began and ended while the market was closed."""
    is_observed: bool = True
    """False if the state of the service is unknown for a part of the run."""
    has_real_days: bool = False
    resumed_in_time: bool | None = None
    """Whether every outage and ``absence`` ended within two hours, to the nearest minute. None if
    that is unknown: the run ends less than two hours into one, or traces are missing."""
    completed: bool | None = None
    """Whether everything that was due on the days of the outages settled on time. None if that is
    unknown: settlements are still open, nothing was due, the run was interrupted, or the data comes
    from a deployed network."""
    has_other_breaches: bool = False
    """Whether some settlements failed or were late for reasons other than the outages.
    ``completed`` ignores them."""
    omits_blocked: bool = False
    """Whether ``completed`` leaves out settlements that an authority's order blocked."""
    is_only_unsold: bool = False
    """Whether the only loss is that securities on offer stayed unsold."""
    is_only_late: bool = False
    """Whether all that was due has settled, though perhaps late."""
    is_extended: bool = False
    """Whether a business day was kept open after its regular close."""
    absence: OperatorAbsence | None = None
    """The central bank's longest absence for which a settlement or a day's opening waited."""

    @property
    def is_routine(self) -> bool:
        """Whether both objectives are known to be met without an extension, and every outage and
        ``absence`` is known to be under a minute. The summary then omits the objectives."""
        absent_us = self.absence.length_us if self.absence else 0
        is_brief = max(self.longest_us, absent_us) < MINUTE_US
        return bool(is_brief and self.resumed_in_time and self.completed and not self.is_extended)

    @property
    def after_fault(self) -> str:
        """A clause such as "after the restart, recovery took 5 s". This time is worth reporting
        because the run measures it, whereas the scenario merely assumes the fault's own length."""
        if self.after_fault_us is None:
            return ""
        is_prompt = self.after_fault_us < SECOND_US
        length = "under a second" if is_prompt else long_duration(self.after_fault_us)
        return f"{_RESTORED[self.restored_by]}, recovery took {length}"

    @property
    def absence_clause(self) -> str:
        """A clause on the ``absence``; empty if there is none."""
        if self.absence is None:
            return ""
        bound = "" if self.absence.is_over else "at least "
        length = long_duration(self.absence.length_us)
        return f"the central bank was absent for {bound}{length}, and business waited for it"

    @property
    def objectives(self) -> tuple[Objective, ...]:
        """The two objectives; none unless operations were disrupted in a run with real days."""
        if not (self.has_real_days and (self.outages or self.resumed_in_time is False)):
            return ()
        bound = "" if self.is_over else "at least "
        which = "the longest stop" if self.outages > 1 else "the stop"
        stop = f"{which} lasted {bound}{long_duration(self.longest_us)}"
        of_network = (stop, self.after_fault) if self.outages else ()
        margin = "; ".join(filter(None, (self.absence_clause, *of_network)))
        scope = ""
        if self.completed and self.has_other_breaches:
            scope = "apart from what failed or was late for other reasons"
        elif self.completed and self.omits_blocked:
            when = "after the regular close, " if self.is_extended else ""
            scope = f"{when}apart from what an order blocked"
        elif self.completed and self.is_extended:
            scope = "after the regular close"
        elif self.completed is False and self.is_only_unsold:
            scope = "a planned issue fell short; nothing else failed or was late"
        elif self.completed is False and self.is_only_late:
            scope = "not by the end of the day or a deadline, although all settled in the end"
        elif self.completed is False:
            scope = "not in full by the close and all deadlines"
        return (
            Objective("Operations resumed within two hours", self.resumed_in_time, margin),
            Objective("The day's settlement was completed", self.completed, scope),
        )


def recovery_of(summary: RunSummary, outcome: Outcome) -> Recovery:
    """Returns the outages of a run, judged by the two objectives.

    Runs with compressed days are not judged: their time-outs keep their real length, so an outage
    takes an unrealistic share of a day. A run that is cut short or violates safety can miss an
    objective, but never counts as meeting it."""
    service, money, outages = summary.service.measured, summary.money, interruptions(summary)
    with_longest = interruptions(summary, summary.service.of_longest_outage)
    longest = max(with_longest, key=lambda outage: outage.length_us, default=None)
    longest_us = longest.length_us if longest else 0
    restored = longest.restored_by if longest and longest.is_over else None
    # Count the outages that lasted until closing time without the business day having opened.
    last_periods = (outage.periods[-1] for outage in outages)
    unopened_days = sum(
        period.reason.kind == "day-not-opened"
        and not service.counted_us(period.until_us, period.until_us + 1)
        for period in last_periods
    )
    is_over = all(outage.is_over for outage in outages) and not unopened_days
    states = {period.state for period in service.periods}
    is_observed = bool(states) and "unknown" not in states
    is_sound = summary.ended in ("settled", "duration") and "safety" not in outcome.violated
    completion = summary.highlights.completion if summary.highlights else legacy_completion(summary)
    # The number of view changes after which the same validator led again.
    leader_kept = (summary.highlights and summary.highlights.leader_kept) or 0
    has_plan = bool(money.totals) and money.source == "plan"
    absences = (summary.highlights and summary.highlights.operator_absences) or ()
    absence = max(absences, key=lambda each: each.length_us, default=None)
    is_absent_too_long = absence is not None and absence.is_too_long
    is_judged = summary.clock.is_real and (outages or is_absent_too_long)

    def verdict(*, is_missed: bool, is_known: bool) -> bool | None:
        """Returns whether an objective is met; None if the run doesn't show that."""
        is_decided = is_judged and (is_missed or (is_known and is_sound))
        return not is_missed if is_decided else None

    return Recovery(
        outages=len(outages) + sum(each.count for each in service.recurring or ()),
        down_us=sum(outage.length_us for outage in outages) + service.recurring_us,
        longest_us=longest_us,
        state=longest.origin.state if longest else "serving",
        after_fault_us=longest.until_us - restored.at_us if longest and restored else None,
        restored_by=restored.kind if restored else "repair",
        doubled=longest.doubled if longest else None,
        leader_changes=summary.view_changes,
        is_only_failover=is_over
        and {outage.origin.state for outage in outages} == {"changing-leader"}
        and summary.view_changes - leader_kept >= len(outages),
        is_over=is_over,
        is_longest_over=longest is None or longest.is_over,
        unopened_days=unopened_days,
        is_out_of_hours=all(closed_hours_clause(service, outage) for outage in outages)
        and not (service.recurring and service.time_us(*OUTAGE_STATES)),
        is_observed=is_observed,
        has_real_days=summary.clock.is_real,
        resumed_in_time=verdict(
            is_missed=longest_us >= MISSED_RESUMPTION_US or is_absent_too_long,
            is_known=is_observed and is_over and all(each.is_over for each in absences),
        ),
        completed=verdict(
            is_missed=completion == "missed" and not summary.is_cut_short,
            is_known=has_plan and is_over and completion != "unknown",
        ),
        has_other_breaches=completion == "apart",
        omits_blocked=bool(summary.highlights and summary.highlights.completion_omits_blocked),
        is_only_unsold=money.is_only_unsold,
        is_only_late=is_sound and has_plan and not (money.count("failed") or money.count("open")),
        is_extended="extended" in outcome.concerns,
        absence=absence,
    )


def interruptions(summary: RunSummary, service: Service | None = None) -> list[Outage]:
    """Returns the listed outages of ``service``, by default of that from which the uptime comes.
    Runs saved by releases up to 0.14.0 list the election of the first leader, which is left out."""
    outages = (service or summary.service.measured).outages()
    return [outage for outage in outages if not outage.is_start_up(summary.faults)]
