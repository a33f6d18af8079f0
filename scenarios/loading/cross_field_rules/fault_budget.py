"""Checks the *fault budget*: a scenario may make at most f validators Byzantine.

More are allowed only in a *control run*, which doesn't expect safety to hold. The budget is checked
before the run for every planned committee (validator set), because a removal can lower f. Besides
misbehaving, a validator counts as Byzantine if it loses synced data, or if its clock is wrong by
more than the *drift bound*, ``CLOCK_DRIFT_US``. The fault model ``crash`` allows no Byzantine node.

A fault names its nodes by *selectors*: ids, or words such as ``primary`` and ``random:2`` that pick
nodes during the run. ``is_fully_converted(x)`` is False if a part of x failed to parse; such values
are skipped.
"""

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from consensus.protocol import CLOCK_DRIFT_US
from consensus.types import max_faulty
from scenarios.derived_facts import conduct, protocol_declaration, seats
from scenarios.errors import ScenarioError
from scenarios.faults import Fault
from scenarios.faults.base import is_picked_in_run
from scenarios.faults.clock import ClockFault
from scenarios.faults.primitives import Pace, Step
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.plan.seats import planned_committees
from scenarios.plan.selectors import selected_node_ids
from scenarios.schema import Scenario
from scenarios.support.rng import PPM
from scenarios.syntax.conversion import entries, is_fully_converted

_CONTROL_RUN = 'if this is intended, set expect.safety = "violated" or "ignore"'


def budget_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report the first planned committee that may have more than f Byzantine validators."""
    # An option or a typed command may exceed the budget; the run then fails if safety is violated.
    if scenario.expect.safety != "holds" or scenario.expect.changed_by_hand:
        return
    if protocol_declaration(scenario).fault_model == "crash":
        for path, fault in entries("faults", scenario.faults, Fault):
            if is_fully_converted(fault) and fault.exceeds_crash_model():
                message = "a validator that misbehaves or forgets synced data is outside the "
                message += "protocol's fault model, which has only crashes"
                yield ScenarioError(path, f"{message}; {_CONTROL_RUN}")
        return
    if not scenario.faults:
        return
    for members, change in committees(scenario):
        n, f = len(members), max_faulty(len(members), protocol_declaration(scenario).fault_bound)
        count, path = hostile_count(scenario, members)
        if count > f:
            allowed = f"{n} validators tolerate {f}"
            if change:
                allowed = f"the {n} validators that remain after {change} tolerate {f}"
            message = f"{count} validators may be Byzantine with this fault"
            message += " (misbehaving, losing synced data, or with a clock beyond the drift bound)"
            yield ScenarioError(path, f"{message}, but {allowed}; {_CONTROL_RUN}")
            return


def relax_safety_if_over_f(scenario: Scenario) -> Scenario:
    """Stop expecting safety if too many validators are Byzantine, as the loader requires."""
    if any(budget_problems(scenario)):
        return replace(scenario, expect=replace(scenario.expect, safety="ignore"))
    return scenario


def forgets_votes(scenario: Scenario, fault: Fault) -> bool:
    """Whether a fault restarts validators that keep no votes on disk (QBFT rule 19).

    Such a validator may contradict its earlier votes, so the random search (``explore``) counts it
    against f. This module doesn't: for a written scenario, only the run shows whether the validator
    had voted at all.
    """
    if conduct(scenario).remembers_votes:
        return False
    return fault.REBOOTS and (fault.length_us() is not None or fault.until is not None)


def committees(scenario: Scenario) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield each planned committee's members with the fault or verb that creates it."""
    if seats(scenario):
        for members, change in planned_committees(scenario):
            yield members, change.source if change else ""


def hostile_count(scenario: Scenario, members: Collection[str] | None = None) -> tuple[int, str]:
    """Return how many members the faults may make Byzantine, and the path (such as "faults[2]") of
    the last fault that raises that number.

    ``members`` defaults to the first committee. Nodes selected at run time are assumed distinct.
    """
    validators = seats(scenario)
    committee = {v.id for v in validators} if members is None else set(members)
    drifted = committee.intersection(clocks_apart(scenario))
    f = max_faulty(len(validators), protocol_declaration(scenario).fault_bound)
    named: set[str] = set()
    unnamed = highest = 0
    path = "faults"
    for fault_path, fault in entries("faults", scenario.faults, Fault):
        if not is_fully_converted(fault) or not (
            is_planned_clock_fault(fault) or fault.makes_hostile()
        ):
            continue
        for selector in fault.selectors():
            ids = selected_node_ids(scenario, selector)
            if ids is None:
                unnamed += _picked_count(selector, f) * _occurrences(fault, scenario)
            else:
                named |= (drifted if is_planned_clock_fault(fault) else committee).intersection(ids)
        count = min(len(named) + unnamed, len(committee))
        if count > highest:
            highest, path = count, fault_path
    return highest, path


def selected_count(scenario: Scenario, selector: str) -> int:
    """The number of ledger nodes that a selector picks at one time."""
    if (ids := selected_node_ids(scenario, selector)) is not None:
        return len(ids)
    f = max_faulty(len(seats(scenario)), protocol_declaration(scenario).fault_bound)
    return _picked_count(selector, f)


def _picked_count(selector: str, f: int) -> int:
    """The number of validators that a ``primary`` or ``random:`` selector picks."""
    if selector == "primary":
        return 1
    count = selector.partition(":")[2]
    return f if count == "f" else int(count)


def _occurrences(fault: Fault, scenario: Scenario) -> int:
    """The number of times that a fault begins; each time may select different nodes."""
    if fault.every is None or fault.at is None:
        return 1
    last = scenario.duration if fault.until is None else min(fault.until, scenario.duration)
    return max(0, last - fault.at) // fault.every + 1


def is_planned_clock_fault(fault: Fault) -> bool:
    """Whether a fault is a clock error whose targets and timing are known before the run."""
    return (
        isinstance(fault, ClockFault)
        and fault.when is None
        and fault.every is None
        and not any(map(is_picked_in_run, fault.selectors()))
    )


def clocks_apart(scenario: Scenario) -> tuple[str, ...]:
    """The nodes whose scheduled clock errors put them beyond the drift bound from the majority.

    An error shared by all clocks is harmless; several errors of one clock add up.
    """
    faults = [
        fault
        for _, fault in entries("faults", scenario.faults, Fault)
        if is_fully_converted(fault) and is_planned_clock_fault(fault)
    ]
    if (
        not faults
        or not is_fully_converted(scenario.duration)
        or protocol_declaration(scenario).fault_model == "crash"
    ):
        return ()
    nodes = all_ledger_nodes(scenario)
    spans = [(_begins_us(fault), _ends_us(fault, scenario.duration), fault) for fault in faults]
    # Errors change linearly, so it is enough to look at the moments when a fault begins or ends.
    moments = {at_us for begins, ends, _ in spans for at_us in (begins, ends)}
    drifted: dict[str, None] = {}
    for at_us in sorted(moments):
        errors = {node.id: 0 for node in nodes}
        for begins_us, ends_us, fault in spans:
            if begins_us <= at_us <= ends_us:
                error_us = _error_us(fault, at_us - begins_us)
                for selector in fault.selectors():
                    for node in selected_node_ids(scenario, selector) or ():
                        errors[node] += error_us
        drifted.update(dict.fromkeys(_nodes_beyond_drift(errors)))
    return tuple(drifted)


def total_clock_error_us(scenario: Scenario) -> int:
    """The sum of the errors that the scenario's clock faults cause, each at its largest."""
    return sum(
        abs(_error_us(fault, _ends_us(fault, scenario.duration) - _begins_us(fault)))
        for fault in scenario.faults
        if isinstance(fault, ClockFault)
    )


def _nodes_beyond_drift(errors: dict[str, int]) -> list[str]:
    """The nodes whose clocks are beyond the drift bound from the time that most clocks show."""

    def clocks_near(clock_us: int) -> int:
        return sum(abs(error_us - clock_us) <= CLOCK_DRIFT_US for error_us in errors.values())

    middle_us = max(sorted({0, *errors.values()}, key=abs), key=clocks_near, default=0)
    return [id_ for id_, error_us in errors.items() if abs(error_us - middle_us) > CLOCK_DRIFT_US]


def _begins_us(fault: Fault) -> int:
    return fault.begins_us() or 0


def _ends_us(fault: Fault, duration_us: int) -> int:
    length_us = fault.length_us()
    if length_us is not None:
        return _begins_us(fault) + length_us
    return duration_us if fault.until is None else fault.until


def _error_us(fault: Fault, elapsed_us: int) -> int:
    """A clock's error ``elapsed_us`` into a fault: its jumps (``Step``) plus drift (``Pace``)."""
    return sum(
        primitive.by_us
        if isinstance(primitive, Step)
        else elapsed_us * (primitive.rate_ppm - PPM) // PPM
        for primitive in fault.primitives()
        if isinstance(primitive, Step | Pace)
    )
