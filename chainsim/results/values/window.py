"""The window of a simulated run: the time from 0 that its figures, such as uptime, cover.

A simulation stops once no work is left, and any late event postpones that, even a fault without
effect. The stop would thus be an unfair end for figures. So with *real days* (24 virtual hours
each) the window follows from the scenario alone, and its idle rest counts. From version 6 of the
scenario schema, that holds for all days. Under older schemas with shorter, *compressed* days,
``duration`` is only a limit, which is often far beyond the work.

Traffic and machines' load are measured only until the simulation stops. So is everything in an
interrupted run, or in one of real processes.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date
from typing import Final

from chainsim.results.values.measured import Measured
from chainsim.results.values.money.clock import starts_of
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.service.periods import UP_STATES, Service
from chainsim.support.text.quantities import long_duration, long_rounded_us, seconds
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.plan.openings import hours_of, planned_days
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US

UPPER_BOUND: Final = " (upper bound)"


def has_real_days(scenario: Scenario) -> bool:
    """Whether a business day takes 24 hours of virtual time."""
    return scenario.calendar.day == CLOCK_DAY_US


def ends_with_duration(scenario: Scenario) -> bool:
    """Whether ``duration`` is the end of the window, and not only a limit."""
    return has_real_days(scenario) or scenario.meanings.one_end


def hours_by_day(
    scenario: Scenario, openings: Iterable[tuple[int, date]]
) -> dict[date, tuple[int, int]]:
    """The opening hours of each day that the plan opens. Without ``calendar.hours``, a real day is
    open for 24 hours, and a compressed one has none: even a healthy network may open it late."""
    first, closed, _ = planned_days(scenario)
    starts = starts_of(openings, {}, first, closed)
    if hours := hours_of(scenario):
        return {day: hours.of_day(number) for number, day in enumerate(starts)}
    return {day: (us, us + CLOCK_DAY_US) for day, us in starts.items() if has_real_days(scenario)}


def window_end_us(scenario: Scenario, hours: OpeningHours | None, stopped_us: int) -> int:
    """The end of the window of a simulation that stopped at ``stopped_us``.

    In real days, and from schema 6 on, it is the scenario's duration. Otherwise the window covers
    the run, the times of all workloads and the opening ``hours`` of the last of their days, up to
    the duration.
    """
    end_us = scenario.duration
    if not ends_with_duration(scenario):
        end_us = max(
            (getattr(workload, "stop", None) or 0 for workload in scenario.workload), default=0
        )
        if hours:
            end_us = max(end_us, hours.of_day_at(max(stopped_us, end_us - 1))[1])
    return max(stopped_us, min(end_us, scenario.duration))


def lengthening(service: Service) -> str:
    """The words with which a heading says that a run outlasted its scenario; else empty."""
    stated_us = service.lengthened_from_us
    if not stated_us:
        return ""
    if long_rounded_us(stated_us) == long_rounded_us(service.length_us):  # The change won't show.
        return f"lengthened by {long_duration(service.length_us - stated_us)}"
    return f"lengthened from {long_duration(stated_us)}"


def stated_window(service: Service) -> str:
    """Describes the time that the shares and totals of a lengthened run cover."""
    length = long_duration(service.counted_us(0, service.lengthened_from_us or 0))
    hours = " of opening hours" if service.hours else ""
    return f"the scenario's {length}{hours} and any time lost later"


def may_hide_stop(faults: Iterable[FaultLine]) -> bool:
    """Whether a fault began that no request met, which makes the uptime an upper bound. Most stops
    show only while a request waits, even under a fault that seems to have had no effect."""
    return any(fault.began and fault.untested for fault in faults)


def bound_note(name: str, faults: Iterable[FaultLine]) -> str:
    """The words to append to the figure ``name`` if it is only an upper bound; else empty."""
    return UPPER_BOUND if name == "uptime_ppm" and may_hide_stop(faults) else ""


def labelled(figure: Measured, service: Service, stopped_us: int) -> str:
    """A figure after its label. Uptime also names its window if the run was lengthened, or if over
    1 % of it follows the stop at ``stopped_us``. Readers would take it for a share of the run."""
    text = f"{figure.metric.label} {figure}"
    if figure.name == "uptime_ppm" and service.lengthened_from_us:
        text += f" of {seconds(service.window_us(*UP_STATES))}"
    elif figure.name == "uptime_ppm" and stopped_us < service.length_us:
        window_us = service.counted_us(0, service.length_us)
        idle_us = service.counted_us(stopped_us, service.length_us)
        if 100 * idle_us > window_us:
            text += f" of {seconds(window_us)} (the last {seconds(idle_us)} idle)"
    return text
