"""Postpones the end of a run that states no ``duration``, until its steps have their results.

The loader puts such a run's end a minute after the last planned time. But a *step* (a verb or a
scripted transaction) waits for earlier ones, so slow blocks or a slow recovery can keep some open
for longer. The scenario's field ``awaits_steps`` says that the run then goes on.
"""

from chainsim.results.measurement import Measurement
from scenarios.derived_facts import recovery_us
from scenarios.schema import Scenario
from scenarios.values.units import MINUTE_US


def awaited_until_us(scenario: Scenario, measurement: Measurement, now_us: int) -> int:
    """Until when the run waits for the next result of a step; 0 if it waits for none.

    The wait is bounded, since a step may never get a result, as when its sender stays down.
    """
    # A saved test or live run ends where its original did.
    if scenario.stop_early is False:
        return 0
    rows = measurement.requests(now_us).planned
    steps = [row for row in rows if row.plan and (row.plan.verb or row.plan.is_scripted)]
    if not any(row.open for row in steps):
        return 0
    last_result_us = max(row.final_us or 0 for row in steps)
    # Time-outs double during an outage, so recovery can take as long again.
    outage_us = max((fault.length_us() or 0 for fault in scenario.faults), default=0)
    after_plan_us = scenario.duration - MINUTE_US + outage_us
    return max(last_result_us, after_plan_us) + recovery_us(scenario)
