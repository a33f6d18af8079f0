"""Mutates a scenario's faults, as a fuzzer mutates its inputs, for the ``coverage`` search.

A mutation adds, drops or retimes a fault, or copies faults from a second scenario, the *donor*. The
result is valid, and has no more faulty validators than the protocol tolerates; otherwise the
scenario stays unchanged. Only *drawn* faults are mutated: those that the search has generated at
random and appended to the faults of the user's *base* scenario. A ``Stream`` is a seeded source of
random numbers, whose chances are in parts per million.
"""

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Budget
from chainsim.explore.generate.faults.byzantine import draw_field_changes
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.reconfiguration import (
    JOINERS,
    LEAVING,
    tolerated,
    with_joiner,
)
from chainsim.explore.generate.faults.single_faults import (
    DRAWERS,
    draw_faults,
    drawn_kinds,
    weighted_kinds,
)
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of, hostile_in
from scenarios.faults import Fault
from scenarios.faults.byzantine import ONE_FIELD, ByzantineFault
from scenarios.faults.membership import LASTING
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

STEPS: Final = 3
"""Maximum number of changes between a scenario and its parent."""
MAX_FAULTS: Final = 24
"""Maximum number of drawn faults; more make runs longer and less informative."""
_TRIES: Final = 4
"""The number of attempts to find a valid mutation, for each change."""

Faults = tuple[Fault, ...]
Step = Callable[[Stream, FaultModel, Scenario, Scenario], Faults]
"""A mutation: (stream, fault model, scenario, donor) -> the scenario's new faults."""


def mutated(
    base: Scenario, scenario: Scenario, donor: Scenario, model: FaultModel, stream: Stream
) -> Scenario:
    """Apply one to three changes to the drawn faults of ``scenario``, possibly copying faults from
    ``donor``. The seed and the faults of ``base`` stay unchanged."""
    before, base_faults = scenario, scenario.faults[: len(base.faults)]
    budget = Budget(replace(scenario, faults=base_faults))
    # A drawn `add-validator` fault needs an extra observer to promote. Remove those nodes here;
    # `with_joiner` puts back the ones that the mutated faults still need.
    observers = tuple(
        node for node in scenario.observers if node in base.observers or node.id not in JOINERS
    )
    donor = replace(donor, faults=donor.faults[len(base_faults) :])
    for _ in range(stream.between(1, STEPS)):
        drawn = replace(scenario, faults=scenario.faults[len(base_faults) :])
        for _ in range(_TRIES):
            faults = stream.pick(_WEIGHTED)(stream, model, drawn, donor)
            candidate = replace(scenario, faults=(*base_faults, *faults), observers=observers)
            candidate = with_joiner(candidate)
            if is_within_budget(replace(drawn, faults=faults)) and budget.allows(candidate):
                scenario = candidate
                break
    return scenario if scenario.faults != before.faults else before


def is_within_budget(scenario: Scenario) -> bool:
    """Whether at most f validators are Byzantine in the smallest possible validator set."""
    leaving = len({fault.selectors() for fault in scenario.faults if fault.kind in LEAVING})
    f = min(cast_of(scenario).f, tolerated(len(scenario.validators), leaving))
    return len(hostile_in(scenario)) <= f


def with_changed_fault(scenario: Scenario, index: int, changes: dict[str, Any]) -> Scenario:
    """The scenario with a changed fault; unchanged if the new fault is invalid."""
    fault = changed_fault(scenario.faults[index], changes)
    if fault is None:
        return scenario
    faults = (*scenario.faults[:index], fault, *scenario.faults[index + 1 :])
    return replace(scenario, faults=faults)


def changed_fault(fault: Fault, changes: dict[str, Any]) -> Fault | None:
    """Return a copy of the fault with new field values, or None if they are invalid."""
    try:
        return replace(fault, **changes)
    except ValueError:
        return None


def _drop_fault(stream: Stream, _model: FaultModel, scenario: Scenario, _donor: Scenario) -> Faults:
    faults = scenario.faults
    if len(faults) < 2:
        return faults
    gone = stream.below(len(faults))
    return (*faults[:gone], *faults[gone + 1 :])


def _add_fault(stream: Stream, model: FaultModel, scenario: Scenario, _donor: Scenario) -> Faults:
    """Return the scenario's faults plus a random temporary one; never a membership change."""
    kinds = [k for k in drawn_kinds(model) if k in DRAWERS and k not in LASTING]
    if not kinds or len(scenario.faults) >= MAX_FAULTS or len(scenario.validators) < 2:
        return scenario.faults
    draw = Draw(stream, cast_of(scenario), model)
    return (*scenario.faults, *draw_faults(draw, stream.pick(weighted_kinds(kinds))))


def _retime(stream: Stream, _model: FaultModel, scenario: Scenario, _donor: Scenario) -> Faults:
    """Change the start, the trigger's count or the duration of one fault."""
    timed = [index for index, fault in enumerate(scenario.faults) if _timing_fields(fault)]
    if not timed:
        return scenario.faults
    index = stream.pick(timed)
    fault = scenario.faults[index]
    name = stream.pick(_timing_fields(fault))
    changes: dict[str, Any] = {}
    if name == "when":
        assert fault.when is not None
        count = max(1, fault.when.count + stream.pick((-2, -1, 1, 2)))
        changes["when"] = replace(fault.when, count=count)
    elif name == "at":
        reach_us = 2 * cast_of(scenario).timeout_us
        changes["at"] = max(1, (fault.at or 0) + stream.below(2 * reach_us) - reach_us)
    else:
        # Scale the duration by 0.5, 1, 1.5 or 4, but keep it at 1 ms or more.
        changes[name] = max(1_000, getattr(fault, name) * stream.pick((1, 2, 3, 8)) // 2)
    return with_changed_fault(scenario, index, changes).faults


def _timing_fields(fault: Fault) -> tuple[str, ...]:
    """The names of a fault's timing fields that may be varied; none if it repeats or has a fixed
    end."""
    if fault.every is not None or fault.until is not None or fault.kind == BYZANTINE:
        return ()
    names = ("at", "for_", "downtime", "when")
    return tuple(name for name in names if getattr(fault, name, None) is not None)


def _crossover(stream: Stream, _model: FaultModel, scenario: Scenario, donor: Scenario) -> Faults:
    """Replace a random subset of the faults with a random subset of the donor's."""
    if donor.validators != scenario.validators:
        return scenario.faults
    kept = [fault for fault in scenario.faults if stream.chance(600_000)]
    taken = [f for f in donor.faults if f not in kept and stream.chance(500_000)]
    return tuple([*kept, *taken][:MAX_FAULTS]) or scenario.faults


def _redraw_wrong_fields(
    stream: Stream, _model: FaultModel, scenario: Scenario, _donor: Scenario
) -> Faults:
    """Pick anew which message fields one Byzantine ``wrong-field`` validator corrupts."""
    corrupting = [
        index
        for index, fault in enumerate(scenario.faults)
        if isinstance(fault, ByzantineFault) and fault.behaviour == ONE_FIELD
    ]
    if not corrupting:
        return scenario.faults
    changes = draw_field_changes(scenario.consensus.protocol, stream)
    return with_changed_fault(scenario, stream.pick(corrupting), {"changes": changes}).faults


_WEIGHTED: Final[tuple[Step, ...]] = (
    _add_fault,
    _add_fault,
    _retime,
    _retime,
    _crossover,
    _drop_fault,
    _redraw_wrong_fields,
)
"""The mutations, weighted by repetition."""
