"""Generates and mutates attacks for ``explore --worst``, which searches for the worst value of a
figure.

An ordinary search may stop every validator for a while, which makes any figure arbitrarily bad. So
an *attack* has only faults of a few validators' own machines and links, and the network must
tolerate losing those attackers for good (the *fault budget*). It leaves the rest of the scenario,
seed included, as it is.

The search is evolutionary: ``fresh`` draws a new attack, and ``varied`` mutates a good one. A
*method* is a kind of fault or a Byzantine behaviour. A fault is *sustained* if it lasts for the
whole workload. A long scenario is mostly idle, so there faults are instead *aimed* at its
*business*, the moments at which transactions are planned. Probabilities are in parts per million.
"""

from collections.abc import Iterator
from typing import Any, Final, NamedTuple, get_args

from msgspec.structs import fields, replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.declared import admitted
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.faults.byzantine import draw_behaviour
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.fault_changes import changed_fault
from chainsim.explore.generate.faults.rare_faults import (
    CHANGE_VIEW,
    CLOCKS,
    DIVERGE,
    OUTSIDER,
    draw_clock,
    rare_kinds,
)
from chainsim.explore.generate.faults.single_faults import draw_faults, drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel, behaviours_of, cast_of, possible
from chainsim.explore.generate.strategies.business import business_of
from chainsim.support.text.quantities import plural
from nodes.hostile_clients import ATTACKS
from scenarios.faults import Fault
from scenarios.faults.base import LineFault, NodeFault, several
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.membership import LASTING
from scenarios.faults.process import Crash
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

NO_ATTACKS: Final = (*sorted(LASTING), *ATTACKS, DIVERGE, OUTSIDER, CHANGE_VIEW)
"""The fault kinds that attacks never use: they change the validator set or the parties, or aren't
something that an attacker can choose to do."""
MAX_FAULTS: Final = 4
OVERRUN: Final = 6
"""A sustained fault outlasts the workload by this many time-outs."""
START_US: Final = 10_000
"""The start of a sustained fault. It is a round number, so that the later simplification of an
attack has no reason to change it."""
STEP: Final = 1_000
"""Mutated values are rounded to multiples of this: whole milliseconds, or thousandths."""
LIMITS: Final = {"probability": PPM, "factor": 1_000 * PPM}
"""The largest value to which a mutation may scale a number, by its unit. Times are limited by the
scenario's duration."""


class Attack(NamedTuple):
    """A group of attacking validators, and the faults that they cause."""

    attackers: tuple[str, ...]
    faults: tuple[Fault, ...]

    @property
    def methods(self) -> frozenset[str]:
        return frozenset(map(method_of, self.faults))

    def actors(self, fault: Fault) -> tuple[str, ...]:
        """The attackers whose machines or links a fault hits; empty if it hits others too."""
        sides = [fault.selectors()]
        if isinstance(fault, LineFault):
            sides = [fault.sources(), fault.targets()]
        return next((side for side in sides if set(side) <= set(self.attackers)), ())


def method_of(fault: Fault) -> str:
    """A fault's kind, or its behaviour if it is Byzantine."""
    return fault.behaviour if isinstance(fault, ByzantineFault) else fault.kind


class Attacks:
    """Generates and mutates random attacks by validators on a scenario. Raises ``CantDraw``."""

    def __init__(self, base: Scenario, model: FaultModel, attackers: int | tuple[str, ...]) -> None:
        """``attackers`` are the ids of the validators that attack, or only their number."""
        self.base: Final = base
        self._cast: Final = cast_of(base)
        """The scenario's validators, protocol and time scales."""
        self._model: Final = admitted(model, self._cast.protocol)
        self.named: Final = () if isinstance(attackers, int) else attackers
        self.count: Final = attackers if isinstance(attackers, int) else len(attackers)
        self.business: Final = business_of(base)
        end_us = min(base.duration, self._cast.busy_us + OVERRUN * self._cast.timeout_us)
        self._end_us: Final = self.business.end_us if self.business else end_us
        kinds = [*drawn_kinds(self._model), *rare_kinds(self._model)]
        # A partition acts like ``isolate``, but also cuts off the attacker's clients, so it is used
        # only if the user names it.
        if "partition" not in model.kinds:
            kinds = [kind for kind in kinds if kind != "partition"]
        behaviours = possible(behaviours_of(self._model), self._cast.protocol)
        self.behaviours: Final = behaviours if BYZANTINE in kinds else ()
        others = (kind for kind in kinds if kind not in (BYZANTINE, *NO_ATTACKS))
        self.methods: Final = (*self.behaviours, *others)
        """The behaviours and fault kinds that an attack may use."""
        if not self.methods:
            raise CantDraw("none of the chosen faults is one that a validator can cause")
        if len(team := self.team(())) < self.count:
            allowed = f"the fault budget of {base.name} allows {plural(len(team), 'attacker')}"
            among = f" among {', '.join(self.named)}" if self.named else ""
            remedy = "use chainsim attack to see what a larger coalition can do"
            raise CantDraw(f"{allowed}{among}, not {self.count}; {remedy}")

    def team(self, preferred: tuple[str, ...]) -> tuple[str, ...]:
        """Choose attackers that the fault budget allows together, trying ``preferred`` first. If
        the user named the attackers, only those are considered."""
        team: tuple[str, ...] = ()
        for id_ in self.named or dict.fromkeys((*preferred, *self._cast.ids)):
            if len(team) < min(self.count, self._cast.f):
                # ``with_faults`` drops a fault that exceeds the budget. So test the team by trying
                # to add a crash of all its members.
                crashed = with_faults(self.base, [Crash(nodes=(*team, id_), at=1)])
                if crashed.faults != self.base.faults:
                    team += (id_,)
        return team

    def admit(self, attack: Attack) -> Attack:
        """The attack without the faults that are invalid or exceed the fault budget."""
        faults = with_faults(self.base, list(attack.faults)).faults
        return attack._replace(faults=faults[len(self.base.faults) :])

    def scenario(self, attack: Attack) -> Scenario:
        return replace(self.base, faults=(*self.base.faults, *attack.faults))

    def fresh(self, method: str, team: tuple[str, ...], stream: Stream, *, plain: bool) -> Attack:
        """Generate an attack by ``team`` with one fault kind or behaviour, ``method``. With
        ``plain``, all attackers take part for the whole run, with default options."""
        draw = Draw(stream, self._cast, self._model)
        actors = team if plain or stream.chance(PPM // 2) else (stream.pick(team),)
        faults: list[Fault | None]
        if method in self.behaviours:
            faults = [
                ByzantineFault(node=id_, behaviour=method)
                if plain
                else draw_behaviour(draw, method, id_)
                for id_ in actors
            ]
            # A leader that cheats from the start may be replaced before the step that matters.
            if self.business and not plain and stream.chance(PPM // 2):
                faults = [*self.business.aimed(list(filter(None, faults)), stream)]
        else:
            drawn = [draw_clock(draw, method)] if method in CLOCKS else draw_faults(draw, method)
            drawn = self.business.aimed(drawn, stream) if self.business else drawn
            faults = [_retarget(fault, actors, stream, plain=plain) for fault in drawn]
            if faults[0] and (plain or stream.chance(PPM // 2)):
                faults[0] = self._sustained(faults[0])
                # A protocol with elections would replace a permanently faulty leader while it is
                # idle, which harms no request. So start the fault at a moment of business.
                if self.business and self._cast.protocol.elects and faults[0] is not None:
                    faults[:1] = self.business.aimed([faults[0]], stream)
        return Attack(team, tuple(filter(None, faults)))

    def varied(self, attack: Attack, donor: Attack, stream: Stream) -> Attack:
        """Mutate an attack: change one fault or the attackers, or add new or ``donor``'s faults."""
        team, faults = attack.attackers, list(attack.faults)
        fault = faults.pop(index := stream.below(len(faults)))
        new: tuple[Fault | None, ...]
        # 0: other attackers. 1, 2: add the donor's faults. 3: add a new fault. 4: draw this fault
        # again. 5: make it last or recur. 6, 7: move it to other business. Else: scale one number.
        match stream.below(12):
            case 0:
                return _with_team(
                    attack, self.team(tuple(stream.sample(self._cast.ids, len(team))))
                )
            case 1 | 2:
                new = (fault, *_with_team(donor, team).faults)
            case 3:
                new = self.fresh(stream.pick(self.methods), team, stream, plain=False).faults
                new = (fault, *new)
            case 4 if method_of(fault) in self.methods:
                new = self.fresh(method_of(fault), team, stream, plain=False).faults
            case 5:
                new = (self._sustained(fault) if stream.below(2) else self._pulsed(fault, stream),)
            case 6 | 7 if self.business:
                new = (*self.business.aimed([fault], stream),)
            case _:
                new = (self._tuned_fault(fault, stream),)
        faults[index:index] = filter(None, new)
        return Attack(team, tuple(dict.fromkeys(faults))[:MAX_FAULTS])

    def _sustained(self, fault: Fault) -> Fault | None:
        """Extend a temporary fault so that it lasts from the start until after the workload."""
        if fault.for_ is None:
            return fault
        always = {"at": START_US, "when": None, "every": None, "until": None}
        return changed_fault(fault, {**always, "for_": max(STEP, self._end_us - START_US)})

    def _pulsed(self, fault: Fault, stream: Stream) -> Fault | None:
        """Make a fault recur until after the workload, each time for less than a time-out."""
        if fault.length_us() is None:
            return fault
        length_us = self._near_timeout_us(stream)
        every_us = length_us + _round_to_step(length_us >> stream.between(1, 5))
        timing = {"at": START_US, "when": None, "every": every_us, "until": self._end_us}
        return changed_fault(fault, {**timing, "for_" if fault.for_ else "downtime": length_us})

    def _near_timeout_us(self, stream: Stream) -> int:
        """A time that is 3 to 25 % short of one of the time-outs."""
        consensus = self.base.consensus
        timeout_us = stream.pick((consensus.request_timeout, consensus.view_change_timeout))
        return _round_to_step(timeout_us - (timeout_us >> stream.between(2, 5)))

    def _tuned_fault(self, fault: Fault, stream: Stream) -> Fault | None:
        """Scale one number of a fault, usually upwards, or set it to just below a time-out."""
        sustained = {"at": START_US, "for_": self._end_us - START_US, "until": self._end_us}
        # Don't touch the times that make a fault sustained, nor a start that is aimed at business.
        quantities = [
            (name, unit, value)
            for name, unit, value in _quantities(fault)
            if (name, value) not in sustained.items() and not (self.business and name == "at")
        ]
        if not quantities:
            return fault
        name, unit, value = stream.pick(quantities)
        if not value or (unit == "duration" and stream.chance(PPM // 3)):
            value = self._near_timeout_us(stream)
        else:
            # Multiply or divide by a factor between 33/32 and 2.
            grown = 32 + (32 >> stream.below(6))
            value = value * 32 // grown if stream.chance(PPM // 3) else value * grown // 32
        size = _round_to_step(min(abs(value), LIMITS.get(unit, self.base.duration)))
        return changed_fault(fault, {name: size if value > 0 else -size})


def _round_to_step(value: int) -> int:
    return max(STEP, value // STEP * STEP)


def _quantities(fault: Fault) -> Iterator[tuple[str, str, int | None]]:
    """Name, unit and value of each time, probability or factor that the fault uses."""
    has_delay = isinstance(fault, ByzantineFault) and "delay" in fault.traits.OPTIONS
    for field in fields(fault):
        value = getattr(fault, field.name)
        if value != field.default or (field.name == "delay" and has_delay):
            # A field's unit is in the metadata of its ``Annotated`` type.
            for type_ in (field.type, *get_args(field.type)):
                for meta in getattr(type_, "__metadata__", ()):
                    if unit := (meta.extra or {}).get("unit"):
                        yield field.name, unit, value


def _retarget(
    fault: Fault, actors: tuple[str, ...], stream: Stream, *, plain: bool
) -> Fault | None:
    """Retarget a fault at ``actors``; with ``plain``, at all their outgoing links."""
    if isinstance(fault, NodeFault):
        is_one = len(actors) == 1
        return replace(fault, node=actors[0] if is_one else None, nodes=() if is_one else actors)
    if not isinstance(fault, LineFault):
        return changed_fault(fault, {"groups": (actors,), "bridge": ()})
    peers = () if plain else tuple(id_ for id_ in several(fault.to) if id_ not in actors)
    sends = plain or stream.chance(PPM // 2)
    return replace(fault, from_=actors if sends else peers, to=peers if sends else actors)


def _with_team(attack: Attack, team: tuple[str, ...]) -> Attack:
    """Return the attack with the validators in ``team`` swapped in for its present attackers."""
    leaving = [id_ for id_ in attack.attackers if id_ not in team]
    joining = [id_ for id_ in team if id_ not in attack.attackers]
    if len(leaving) != len(joining):
        return attack
    names = dict(zip((*leaving, *joining), (*joining, *leaving), strict=True))

    def renamed(value: Any) -> Any:
        return tuple(map(renamed, value)) if isinstance(value, tuple) else names.get(value, value)

    def moved(fault: Fault) -> Fault:
        named = {"node", "nodes", "from_", "to", "groups", "receivers"} & {*fault.__struct_fields__}
        return replace(fault, **{name: renamed(getattr(fault, name)) for name in named})

    return Attack(team, tuple(map(moved, attack.faults)))
