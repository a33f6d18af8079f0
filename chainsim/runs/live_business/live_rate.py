"""Changes the rate of a scenario's load from some time on, and leaves its past as it was.

The *load* is the first workload with a rate, as for ``--rate``. It stops at the time of the change,
and a copy with the new rate is appended. The load and such copies are its *parts*. A workload's
position names its random stream, so the other workloads keep their transactions.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.support.exit_codes import Refused
from scenarios.loading.converting.load_change import MIN_US, first_load
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US, show_rate
from scenarios.workload import Workload
from scenarios.workload.steady import Steady

USUAL_PLANNED: Final = 10_000
"""The new part ends after this many transactions. They are planned while the user waits, and again
for every rewind, which takes about a second."""
WATCHED_US: Final = 120_000_000
"""A high rate gets more transactions, so that its effects can be watched for this long."""
MAX_PLANNED: Final = 60_000
"""The limit on the transactions of a high rate."""


def with_rate(
    scenario: Scenario, at_us: int, per_hour: int
) -> tuple[list[Workload], Steady | None]:
    """Returns the scenario's new workloads, and the load's new part, of which a rate of 0 has none.
    The change replaces those for later times. Raises ``Refused``."""
    if (first := first_load(scenario)) is None:
        raise Refused("this scenario has no workload with a rate; chainsim run --live has one")
    index, load = first
    part = _new_part(scenario, load, max(at_us, load.start), per_hour) if per_hour else None
    has_begun = load.start < at_us
    if not (has_begun or part):
        raise Refused("the load has not begun yet; stop it once it has")
    workloads: list[Workload] = []
    for position, workload in enumerate(scenario.workload):
        if not (isinstance(workload, Steady) and _is_part(workload, load)):
            workloads.append(workload)
        elif workload.start < at_us:
            workloads.append(_stopped(workload, at_us))
        elif position == index and part:
            workloads.append(part)
    if has_begun and part:
        workloads.append(part)
    return workloads, part


def _new_part(scenario: Scenario, load: Steady, start_us: int, per_hour: int) -> Steady:
    longest_us = MAX_PLANNED * HOUR_US // (per_hour * load.each)
    if longest_us < MIN_US:
        highest = show_rate(MAX_PLANNED * HOUR_US // (MIN_US * load.each))
        raise Refused(f"expected at most {highest}; for more, start a run with --rate")
    end_us = scenario.plan_until or scenario.duration
    if start_us + load.lasts_us >= end_us:
        raise Refused("the time for this scenario's load is over; go back first (g)")
    wanted_us = max(USUAL_PLANNED * HOUR_US // (per_hour * load.each), WATCHED_US)
    stop_us = min(start_us + wanted_us, start_us + longest_us, end_us)
    return replace(load.at_rate(per_hour), start=start_us, stop=stop_us, plan_until=None)


def _is_part(workload: Steady, load: Steady) -> bool:
    """Whether a workload differs from the load only in its rate and its times."""
    timing = {name: getattr(load, name) for name in ("rate", "stages", "start", "stop")}
    return replace(workload, **timing, plan_until=load.plan_until) == load


def _stopped(part: Steady, at_us: int) -> Steady:
    if part.stop <= at_us:
        return part
    return replace(part, stop=at_us, plan_until=part.plan_until or part.stop)
