"""Places the random faults of a long scenario around one burst of its traffic.

This is part of the random search for failures, in which a *generator* draws the faults of each
seed. A scenario that lasts for days is idle nearly all the time, and the simulator skips idle time.
A fault at a random time would hit nothing, and a lasting one could prevent that skipping. So each
seed picks one *burst* of traffic. The generator draws faults as if the run consisted of that burst,
and they are then shifted to its real time. Most seeds end soon after it; see ``early_end``.

A *moment* is a time at which something is planned. Lengths are counted in the protocol's time-outs.
"""

from collections.abc import Callable
from functools import wraps
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.explore.generate.budget import Budget
from chainsim.explore.generate.early_end import with_early_end
from chainsim.explore.generate.environment import STEADY, with_faults
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of
from scenarios.derived_facts import is_long_run
from scenarios.faults import Fault
from scenarios.faults.windows import active_windows
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.workload.base import Submission, Workload
from scenarios.workload.requests import Requests
from scenarios.workload.script import Script
from scenarios.workload.transfers import Transfers
from scenarios.workload.verbs import Verbs

Generator = Callable[[Scenario, FaultModel, int], Scenario]
"""A pure function that adds random faults to a base scenario, given a fault model and a seed.
Raises ``CantDraw``."""

RADIUS: Final = 4
"""A burst consists of the moments within this many time-outs of the chosen one."""
AFTERMATH: Final = STEADY + 16
"""The number of time-outs for which a validator stays Byzantine after a burst. That outlasts any
background traffic that is added (``STEADY``)."""
HORIZON: Final = 256
"""Drawn times below this many time-outs are relative to the burst, and get shifted. Later ones come
from the scenario itself, such as the end of all its traffic, and are absolute already."""


class Burst(NamedTuple):
    """The part of a long run in which a seed's timed faults begin."""

    start_us: int
    length_us: int
    timeout_us: int

    def moved(self, at_us: int) -> int:
        """Convert a time that a generator drew to a time of the run."""
        return at_us + self.start_us if at_us < HORIZON * self.timeout_us else at_us

    def fault(self, fault: Fault) -> Fault:
        """Move a timed fault to the burst, and give a permanently Byzantine validator an end."""
        # Don't move a fault that an event triggers, or one that lasts from time 0 until its time,
        # such as a node's late start.
        if fault.when or fault.ENDS_THEN:
            return fault
        at_us = self.moved(fault.at or 0)
        if fault.kind == BYZANTINE and not (fault.for_ or fault.until):
            return replace(fault, at=at_us, for_=self.length_us + AFTERMATH * self.timeout_us)
        return replace(fault, at=at_us, until=fault.until and fault.until + at_us - (fault.at or 0))

    def workload(self, added: Workload, end_us: int) -> Workload:
        """Move the traffic that a generator added to the burst; it stops by ``end_us``."""
        if isinstance(added, Script | Verbs):
            steps = (
                replace(step, at=min(end_us, self.moved(step.at or 0))) for step in added.steps
            )
            return replace(added, steps=tuple(steps))
        assert isinstance(added, Transfers | Requests)
        start_us = self.moved(added.start)
        return replace(added, start=start_us, stop=min(end_us, start_us + added.stop - added.start))


def around_traffic(generate: Generator) -> Generator:
    """Make a generator put its faults around one burst of a long scenario."""

    @wraps(generate)
    def generate_in_burst(base: Scenario, model: FaultModel, seed: int) -> Scenario:
        if not is_long_run(base):
            return generate(base, model, seed)
        base, burst = _with_burst(replace(base, seed=seed), model)
        drawn = generate(base, replace(model, faults_before=burst.length_us), seed)
        own_faults, own_workloads = len(base.faults), len(base.workload)
        # A generator that replaced the workloads has made a short run of its own; leave it as it
        # is.
        if drawn.workload[:own_workloads] != base.workload:
            return drawn
        # Take off what the generator added, and put it back at the time of the burst.
        quiet = replace(
            drawn, faults=drawn.faults[:own_faults], workload=drawn.workload[:own_workloads]
        )
        added = (
            burst.workload(workload, base.duration) for workload in drawn.workload[own_workloads:]
        )
        busier = replace(quiet, workload=(*quiet.workload, *added))
        moved = [burst.fault(fault) for fault in drawn.faults[own_faults:]]
        # The added traffic is dropped if it would make the scenario invalid.
        return with_faults(quiet if problems(busier) else busier, moved)

    return generate_in_burst


def _with_burst(scenario: Scenario, model: FaultModel) -> tuple[Scenario, Burst]:
    """Pick one of a scenario's moments at random, and return the scenario with the burst around it.

    The scenario is usually cut short some time after the burst, which has a margin of a quarter
    time-out at each end.
    """
    plan, timeout_us = plan_of(scenario), cast_of(scenario).timeout_us
    moments_us = activity_times_us(scenario, plan, model)
    chosen_us = Stream(scenario.seed, "explore/burst").pick(moments_us)
    # The run must go on until ``calm_us``, when the drawn faults are over. Faults that would begin
    # before ``earliest_us`` are postponed by that much.
    earliest_us = Budget(scenario).earliest_us
    calm_us = chosen_us + HORIZON * timeout_us + (earliest_us if chosen_us < earliest_us else 0)
    short = with_early_end(scenario, plan, calm_us, AFTERMATH * timeout_us)
    if short is not scenario:  # cutting changes the times of random arrivals, so choose again
        moments_us = activity_times_us(short, plan_of(short), model)
        chosen_us = max(
            (at_us for at_us in moments_us if at_us <= chosen_us), default=moments_us[0]
        )
    near_us = [at_us for at_us in moments_us if abs(at_us - chosen_us) <= RADIUS * timeout_us]
    start_us = max(0, near_us[0] - timeout_us // 4)
    return short, Burst(start_us, near_us[-1] + 1 + timeout_us // 4 - start_us, timeout_us)


def activity_times_us(scenario: Scenario, plan: list[Submission], model: FaultModel) -> list[int]:
    """The times at which a transaction is planned, or one of the scenario's own faults begins or
    ends, as far as the model allows faults then."""
    times_us = {submission.at_us for submission in plan}
    for fault in scenario.faults:
        for window in () if fault.when else active_windows(fault, scenario.duration):
            times_us |= {window.from_us, window.until_us or window.from_us}
    limit_us = min(model.faults_before or scenario.duration, scenario.duration)
    return sorted(at_us for at_us in times_us if at_us < limit_us) or [0]
