"""Proposes simpler versions of a counterexample to a consensus protocol, to make it easy to read.

The counterexample is a scenario's ``[schedule]``: a list of *steps*, such as deliveries, time-outs
and restarts. A step's *place* is its position in that list. A message has a *round*, and an *index*
in the protocol's log. A Byzantine validator may forge messages (``Lie``), or run as two copies, of
which the second is named with the suffix ``TWIN``.

Each function in ``PASSES`` yields candidates, which ``StepShrinker`` replays to see if they still
fail. A replay skips the steps that have become impossible, and those are then dropped too. So
removing one step also removes all that depended on it.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.leaders import without_lost_leaders
from consensus.types import TWIN
from scenarios.loading.cross_field_rules.schedule import needs_byzantine, nodes_in
from scenarios.schema import Scenario
from scenarios.tables import schedule_spec as spec
from scenarios.tables.schedule_spec import MessageName, Step

Rename = Callable[[MessageName], MessageName]


def steps_of(scenario: Scenario) -> tuple[Step, ...]:
    """The steps of a scenario that has a schedule."""
    assert scenario.schedule is not None
    return scenario.schedule.steps


def with_steps(scenario: Scenario, steps: Iterable[Step]) -> Scenario:
    """The scenario with other steps in its schedule."""
    assert scenario.schedule is not None
    return replace(scenario, schedule=replace(scenario.schedule, steps=tuple(steps)))


def _without_steps(scenario: Scenario, places: Iterable[int]) -> Scenario:
    gone = set(places)
    return with_steps(
        scenario, (step for place, step in enumerate(steps_of(scenario)) if place not in gone)
    )


def without_byzantine(scenario: Scenario) -> Iterator[Scenario]:
    """Make a Byzantine validator honest, or let one of its copies do the work of both."""
    schedule = scenario.schedule
    assert schedule is not None
    for id_ in schedule.byzantine:
        twin = id_ + TWIN
        first_only = [step for step in schedule.steps if twin not in nodes_in(step)]
        second_only = [step for step in schedule.steps if id_ not in nodes_in(step)]
        for steps in (
            first_only,
            _rename_nodes(second_only, {twin: id_}),
            _rename_nodes(schedule.steps, {twin: id_}),
        ):
            honest = tuple(
                step for step in steps if not (needs_byzantine(step) and step.node == id_)
            )
            others = tuple(other for other in schedule.byzantine if other != id_)
            yield replace(scenario, schedule=spec.Schedule(byzantine=others, steps=honest))
            if any(twin in nodes_in(step) for step in schedule.steps):
                yield with_steps(scenario, steps)


def without_times(scenario: Scenario) -> Iterator[Scenario]:
    """Drop the times of the steps. Most protocols read no clock, and need only the order."""
    yield with_steps(scenario, (replace(step, at=None) for step in steps_of(scenario)))


def fewer_validators(scenario: Scenario) -> Iterator[Scenario]:
    """Remove the last validator. Validation refuses this if too many are then Byzantine."""
    if len(scenario.validators) == 1:
        return
    last = scenario.validators[-1].id
    steps = (step for step in steps_of(scenario) if not {last, last + TWIN} & {*nodes_in(step)})
    smaller = replace(with_steps(scenario, steps), validators=scenario.validators[:-1])
    yield without_lost_leaders(smaller)


def groups(scenario: Scenario) -> Iterator[list[int]]:
    """Yields lists of the places of related steps, such as all steps of one node or all messages of
    one round. Large groups come first."""
    places_by_key: dict[Hashable, list[int]] = {}
    for place, step in enumerate(steps_of(scenario)):
        keys: list[Hashable] = [step.node, type(step)]
        if isinstance(step, spec.Deliver | spec.Lie):
            name = step.message
            keys += [(name.type,), (name.index, name.round), (name.type, name.index, name.round)]
            keys.append((name.type, name.index, name.round, step.node))
        elif isinstance(step, spec.Timer):
            keys.append((type(step), step.name))
        for key in keys:
            places_by_key.setdefault(key, []).append(place)
    yield from sorted(
        (places for places in places_by_key.values() if len(places) > 1), key=len, reverse=True
    )


def without_groups(scenario: Scenario) -> Iterator[Scenario]:
    """Remove steps that belong together."""
    for places in groups(scenario):
        yield _without_steps(scenario, places)


def without_ranges(scenario: Scenario) -> Iterator[Scenario]:
    """Remove consecutive steps, first many and finally single ones (Zeller's delta debugging)."""
    count = len(steps_of(scenario))
    length = max(1, count // 8)
    while length:
        for end in range(count, 0, -length):
            yield _without_steps(scenario, range(max(0, end - length), end))
        length //= 2


def fewer_rounds(scenario: Scenario) -> Iterator[Scenario]:
    """Remove whole rounds or indexes, and renumber the later ones. If the first rounds go, also try
    rotating the validators' names, so that each remaining round keeps its leader."""
    steps, ids = steps_of(scenario), [validator.id for validator in scenario.validators]
    names = [step.message for step in steps if isinstance(step, spec.Deliver)]
    for label in ("round", "index"):
        values = sorted({getattr(name, label) for name in names})
        for length in range(min(len(ids), len(values)), 0, -1):
            for start in values[:-1]:
                cut = _cut_and_renumber(steps, label, start, length)
                yield with_steps(scenario, cut)
                if label == "round" and start in values[:2] and length < len(ids):
                    yield _rotate_validators(with_steps(scenario, cut), length)


def _cut_and_renumber(steps: Sequence[Step], label: str, start: int, length: int) -> list[Step]:
    """Remove ``length`` rounds or indexes from ``start`` on, and renumber the later ones.

    ``label`` is "round" or "index". Steps that boot a node or give it a value to propose stay,
    since later rounds need them.
    """

    def moved(name: MessageName) -> MessageName:
        value = getattr(name, label)
        return replace(name, **{label: value - length}) if value >= start + length else name

    kept = []
    # Node -> the highest round or index that it has seen so far.
    current = dict.fromkeys((step.node for step in steps), -1)
    for step in steps:
        if isinstance(step, spec.Deliver | spec.Lie):
            value = getattr(step.message, label)
            current[step.node] = max(current[step.node], value)
        else:
            # A time-out belongs to the node's current round, and goes with it. It belongs to no
            # index, so it stays when indexes are removed (-1 is never in the range).
            value = current[step.node] if isinstance(step, spec.Timer) and label == "round" else -1
        if not start <= value < start + length:
            kept.append(_with_names(step, moved))
    return kept


def _rotate_validators(scenario: Scenario, places: int) -> Scenario:
    """Rename each validator to the one that comes ``places`` earlier in the list, cyclically."""
    assert scenario.schedule is not None
    ids = [validator.id for validator in scenario.validators]
    names = {id_: ids[place - places] for place, id_ in enumerate(ids)}
    byzantine = tuple(names[id_] for id_ in scenario.schedule.byzantine)
    names |= {old + TWIN: new + TWIN for old, new in names.items()}
    steps = _rename_nodes(steps_of(scenario), names)
    return replace(scenario, schedule=spec.Schedule(byzantine=byzantine, steps=tuple(steps)))


def _rename_nodes(steps: Iterable[Step], nodes: dict[str, str]) -> list[Step]:
    renamed = []
    for old in steps:
        step = _with_names(old, lambda name: replace(name, from_=nodes.get(name.from_, name.from_)))
        if isinstance(step, spec.Reset):
            step = replace(step, peer=nodes.get(step.peer, step.peer))
        renamed.append(replace(step, node=nodes.get(step.node, step.node)))
    return renamed


def _with_names(step: Step, rename: Rename) -> Step:
    """The step with ``rename`` applied to each message that it refers to."""
    if isinstance(step, spec.Lie):
        # A forged field may be copied from another message, which ``like`` names.
        changes = (
            replace(change, like=rename(change.like)) if change.like else change
            for change in step.changes
        )
        return replace(step, message=rename(step.message), changes=tuple(changes))
    return replace(step, message=rename(step.message)) if isinstance(step, spec.Deliver) else step


def simpler_steps(scenario: Scenario) -> Iterator[Scenario]:
    """Change one step to a simpler one."""
    steps = steps_of(scenario)
    for place, step in enumerate(steps):
        for simpler in _simpler_variants(step):
            if simpler != step:
                yield with_steps(scenario, (*steps[:place], simpler, *steps[place + 1 :]))


def _simpler_variants(step: Step) -> Iterator[Step]:
    if isinstance(step, spec.HandledStep):
        yield replace(step, crash_after=None)
    if isinstance(step, spec.Reboot):
        yield replace(step, torn=0)
        yield replace(step, amnesia=False)
    if isinstance(step, spec.Lie):
        for place in range(len(step.changes)):
            yield replace(step, changes=step.changes[:place] + step.changes[place + 1 :])
    # Use the first copy of a message that was resent, so that the resending timer can go.
    yield _with_names(step, lambda name: replace(name, number=1))
    yield _with_names(step, lambda name: replace(name, lie=False))


PASSES: Final = {
    "no times": without_times,
    "fewer groups of steps": without_groups,
    "no Byzantine node": without_byzantine,
    "fewer steps": without_ranges,
    "simpler steps": simpler_steps,
    "fewer validators": fewer_validators,
    "fewer rounds": fewer_rounds,
}
