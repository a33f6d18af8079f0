"""The fault budget: more than f Byzantine validators are allowed only in a control run.

The budget is checked before the run for every planned committee, because a removal can lower f.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from consensus.types import max_faulty
from scenarios.errors import ScenarioError
from scenarios.faults import Fault
from scenarios.faults.membership import MembershipFault
from scenarios.faults.revoke_licence import RevokeLicence
from scenarios.schema import Scenario, seats, selected
from scenarios.syntax.conversion import entries, whole
from scenarios.validation.clock_drift import clocks_apart, is_foreseen

FEWEST = 4
"""The ledger refuses to shrink the validator set below this size."""


def budget_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report the first planned committee that may have more than f Byzantine validators."""
    if scenario.expect.safety != "holds":
        return
    for members, change in committees(scenario):
        n, f = len(members), max_faulty(len(members))
        count, path = hostile_count(scenario, members)
        if count > f:
            allowed = f"{n} validators tolerate {f}"
            if change:
                allowed = f"the {n} validators that {change} leaves tolerate {f}"
            remedy = 'a control run with more says expect.safety = "violated", or "ignore"'
            message = f"{count} validators may be hostile by now"
            message += " (lying, forgetting what they said, or with a clock beyond the drift bound)"
            yield ScenarioError(path, f"{message}, but {allowed}; {remedy}")
            return


def committees(scenario: Scenario) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield each planned committee's members with the path of the fault that creates it."""
    members = [validator.id for validator in seats(scenario)]
    if not members:
        return
    yield tuple(members), ""
    changes = [
        (path, fault)
        for path, fault in entries("faults", scenario.faults, Fault)
        if isinstance(fault, MembershipFault | RevokeLicence) and isinstance(fault.node, str)
    ]
    for path, fault in sorted(changes, key=lambda change: change[1].at or 0):
        about = fault.selectors()[0].removesuffix(".desk")
        adds = isinstance(fault, MembershipFault) and fault.CHANGE == "add"
        removes = isinstance(fault, RevokeLicence) or fault.CHANGE == "remove"
        if adds and about not in members:
            members.append(about)
        elif removes and about in members and len(members) > FEWEST:
            members.remove(about)
        yield tuple(members), path


def hostile_count(scenario: Scenario, members: Collection[str] | None = None) -> tuple[int, str]:
    """The maximum number of Byzantine members, and the path of the fault that reaches it.

    ``members`` defaults to the first committee. Nodes selected at run time are assumed distinct.
    """
    validators = seats(scenario)
    committee = {v.id for v in validators} if members is None else set(members)
    apart = committee.intersection(clocks_apart(scenario))
    named: set[str] = set()
    unnamed = highest = 0
    path = "faults"
    for place, fault in entries("faults", scenario.faults, Fault):
        if not whole(fault) or not (is_foreseen(fault) or fault.makes_hostile()):
            continue
        for selector in fault.selectors():
            found = selected(scenario, selector)
            if found is None:
                unnamed += _unnamed(selector, len(validators)) * _windows(fault, scenario)
            else:
                named |= (apart if is_foreseen(fault) else committee).intersection(found)
        count = min(len(named) + unnamed, len(committee))
        if count > highest:
            highest, path = count, place
    return highest, path


def _unnamed(selector: str, n: int) -> int:
    """The number of validators that a ``primary`` or ``random:`` selector picks."""
    count = selector.partition(":")[2]
    return 1 if selector == "primary" else max_faulty(n) if count == "f" else int(count)


def _windows(fault: Fault, scenario: Scenario) -> int:
    """The number of times that a fault begins; each time may select different nodes."""
    if fault.every is None or fault.at is None:
        return 1
    last = scenario.duration if fault.until is None else min(fault.until, scenario.duration)
    return max(0, last - fault.at) // fault.every + 1
