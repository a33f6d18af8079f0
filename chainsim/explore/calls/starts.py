"""Derives from a user's scenario the *starts*: the states from which sequences of moves begin.

After a scenario's last step, its auction or vote is over, and before its first nobody has money. So
there are several starts, from just before the first call to the end. Each is a scenario of its own,
which a find only has to extend.
"""

from collections.abc import Container, Sequence
from operator import attrgetter, itemgetter
from typing import Final

from msgspec.structs import replace

from chainsim.explore.calls.results import Start
from nodes.ledger.values.records import CENTRAL_BANK
from scenarios.loading.checking.implied import with_workloads
from scenarios.plan.context import cheap_context
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect
from scenarios.verbs.spec import ANY_CODE, Verb
from scenarios.workload.base import Submission, Workload
from scenarios.workload.commodity import Commodity
from scenarios.workload.coupons import Coupons
from scenarios.workload.days import Days
from scenarios.workload.evidence import EvidenceDesk
from scenarios.workload.market import Market
from scenarios.workload.script import Script, Step
from scenarios.workload.steady import Steady
from scenarios.workload.verbs import Verbs, surroundings_of

MAX_STARTS: Final = 5
HORIZON_DAYS: Final = 400
"""The days that may pass after the scenario's own duration; enough for a yearly coupon."""
MIN_PACE_US: Final = 250_000
_DAILY: Final = (Days, Coupons, Commodity)
"""The workloads that go on for as long as a run lasts."""


def starts_of(scenario: Scenario) -> tuple[Start, ...]:
    """The starts of a scenario, in order of time."""
    calm = _without_faults_and_loads(scenario)
    verbs = _first_steps_of_verbs(plan_of(calm))
    calls = (number for number, step in enumerate(verbs) if step.type == "CONTRACT_CALL")
    first = next(calls, len(verbs))
    spread = (first + (len(verbs) - first) * n // (MAX_STARTS - 1) for n in range(MAX_STARTS))
    lasting = _with_days_and_coupons(calm)
    return tuple(_start(lasting, verbs, count) for count in dict.fromkeys(spread))


def scenario_until(start: Start, end_us: int) -> Scenario:
    """A start's scenario that ends at ``end_us``, or as soon after it as its workloads allow."""
    scenario = start.scenario
    for step in _own_steps(scenario):
        end_us = max(end_us, step.at_us + start.pace_us)
    return _without_idle_coupons(replace(scenario, duration=end_us))


def stated_steps(start: Start) -> list[tuple[int, Verb | Step]]:
    """The verbs and scripted transactions of a start with their planned times, earliest first."""
    verbs = _first_steps_of_verbs(plan_of(start.scenario))
    planned_us = {step.path: step.at_us for step in verbs}
    timed: list[tuple[int, Verb | Step]] = []
    for index, workload in enumerate(start.scenario.workload):
        if isinstance(workload, Script):
            timed += ((step.at, step) for step in workload.steps)
        elif isinstance(workload, Verbs):
            for number, verb in enumerate(workload.steps):
                timed.append((planned_us.get(_path(index, number), verb.at or 0), verb))
    return sorted(timed, key=itemgetter(0))


def _path(workload: int, step: int) -> str:
    return f"workload[{workload}].steps[{step}]"


def _without_faults_and_loads(scenario: Scenario) -> Scenario:
    """The scenario without all that only consensus sees, or that the drawn moves replace."""
    loads = (Steady, Market, EvidenceDesk)
    kept = [workload for workload in scenario.workload if not isinstance(workload, loads)]
    if not _opens_days(kept) and cheap_context(scenario).sender(CENTRAL_BANK):
        daily = (workload.start for workload in kept if isinstance(workload, _DAILY))
        kept.append(Days(start=min(daily, default=0)))
    return replace(
        with_workloads(scenario, kept),
        faults=(),
        expect=Expect(),
        explore=None,
        plan_until=None,
        lengthened_from=None,
        load_test=None,
        ends_with_load=None,
    )


def _opens_days(workloads: Sequence[Workload]) -> bool:
    return any(
        isinstance(workload, Days) or (isinstance(workload, Script) and any(workload.openings()))
        for workload in workloads
    )


def _with_days_and_coupons(scenario: Scenario) -> Scenario:
    """The scenario with a much longer duration, in which its coupons and redemptions are paid."""
    day_us = scenario.calendar.day
    scenario = replace(scenario, duration=scenario.duration + HORIZON_DAYS * day_us)
    days = next((load for load in scenario.workload if isinstance(load, Days)), None)
    if days is None or any(isinstance(load, Coupons) for load in scenario.workload):
        return scenario
    coupons = Coupons(start=days.start)
    if coupons.redeem_after >= day_us:  # The usual times don't fit into such a short day.
        fifth_us = day_us // 5
        coupons = replace(
            coupons, declare_after=fifth_us, pay_after=2 * fifth_us, redeem_after=4 * fifth_us
        )
    return _without_idle_coupons(with_workloads(scenario, (*scenario.workload, coupons)))


def _without_idle_coupons(scenario: Scenario) -> Scenario:
    """Drop each workload ``coupons`` that the loader would refuse, as when nothing falls due."""
    kept = [
        workload
        for index, workload in enumerate(scenario.workload)
        if not (
            isinstance(workload, Coupons) and any(workload.problems(cheap_context(scenario, index)))
        )
    ]
    return with_workloads(scenario, kept)


def _first_steps_of_verbs(plan: Sequence[Submission]) -> list[Submission]:
    """One transaction for each verb of a plan, in order of time."""
    firsts: dict[str, Submission] = {}
    for step in plan:
        if step.verb is not None:
            firsts.setdefault(step.path, step)
    return list(firsts.values())


def _start(scenario: Scenario, verbs: Sequence[Submission], count: int) -> Start:
    """The start after the first ``count`` of the scenario's ``verbs``."""
    scenario = _with_only_verbs(scenario, {step.path for step in verbs[:count]})
    cut_us = verbs[count].at_us if count < len(verbs) else scenario.duration
    pace_us = max(MIN_PACE_US, 2 * scenario.consensus.block_interval)
    # Steps of one instant may wait for each other, so a full run needs up to a block for each.
    time_us = surroundings_of(cheap_context(scenario)).ready_us(0)
    for step in _own_steps(scenario):
        if step.verb is not None or step.at_us < cut_us:
            time_us = max(time_us, step.at_us) + pace_us
    return Start(scenario, time_us - time_us % MIN_PACE_US, pace_us)


def _own_steps(scenario: Scenario) -> list[Submission]:
    """The planned transactions that don't recur each day."""
    context = cheap_context(scenario)
    steps: list[Submission] = []
    for index, workload in enumerate(scenario.workload):
        if not isinstance(workload, _DAILY):
            steps += workload.submissions(replace(context, index=index))
    return sorted(steps, key=attrgetter("at_us"))


def _with_only_verbs(scenario: Scenario, paths: Container[str]) -> Scenario:
    workloads: list[Workload] = []
    for index, workload in enumerate(scenario.workload):
        if not isinstance(workload, Verbs):
            workloads.append(workload)
            continue
        steps = enumerate(workload.steps)
        if kept := [verb for n, verb in steps if _path(index, n) in paths]:
            workloads.append(replace(workload, steps=tuple(map(_as_prelude, kept))))
    return with_workloads(scenario, workloads)


def _as_prelude(verb: Verb) -> Verb:
    """A verb that may have any result, since the fault that decided it is gone. A call waits for
    earlier steps, so that its holds get the same numbers with consensus as without."""
    return replace(verb, expect_code=ANY_CODE, wait=True if verb.call else verb.wait)
