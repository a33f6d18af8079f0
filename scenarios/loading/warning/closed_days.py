"""Warns of a transaction that is planned for a weekend or a holiday.

With days of 24 hours, the clock runs through closed days (``RealWeeks``). A transaction that is
planned at an offset such as "5d" may then fall on one by accident.
"""

from collections.abc import Iterator
from itertools import islice

from scenarios.calendar.business_days import Timetable
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.loading.user_notation.default_times import SENDING_TIMES
from scenarios.schema import Scenario
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs


def closed_day_warnings(scenario: Scenario, days: Timetable) -> Iterator[str]:
    """Warn of the first step on a closed day."""
    if isinstance(days, RealWeeks):
        yield from islice(_closed_day_step_warnings(scenario, days), 1)


def _closed_day_step_warnings(scenario: Scenario, days: RealWeeks) -> Iterator[str]:
    for index, workload in enumerate(scenario.workload):
        fields = SENDING_TIMES.get(str(workload.__struct_config__.tag), ())
        times_us = {field: getattr(workload, field) for field in fields}
        if isinstance(workload, Script | Verbs):
            starts_us = [step.at for step in workload.steps]
            times_us = {f"steps[{n}].at": at_us for n, at_us in enumerate(starts_us)}
        for field, at_us in times_us.items():
            if at_us is not None and at_us not in days:
                yield (
                    f"workload[{index}].{field} falls on {days.date_at(at_us)}, when the market is "
                    "closed; the clock runs through closed days, so write a date and time instead"
                )
