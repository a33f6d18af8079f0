"""Draws changes of the committee: validators join, leave, lose their licence and with it the seat,
get new keys, or are recovered in turn.

The ledger orders these changes (PBFT rules 26 to 28) and refuses invalid ones. So those may be
drawn, too: a second change while one is in progress, or a committee of three. What the loader
refuses isn't drawn: a change of a validator that has left, or a new key besides proactive recovery.
The budget of hostile validators holds for every committee that is possible in the run.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from consensus.types import max_faulty
from scenarios.faults.membership import AddValidator
from scenarios.faults.revoke_licence import RevokeLicence
from scenarios.genesis import merged
from scenarios.genesis_spec import PARTY_ROLES, PartySpec
from scenarios.plan.submissions import LICENSOR
from scenarios.schema import Observer, Scenario
from scenarios.validation.fault_budget import FEWEST

if TYPE_CHECKING:
    from chainsim.explore.generate.drawing import Draw

JOINER: Final = "joiner"
"""The observer that gets a seat. It is added to scenarios that need it."""
LEAVING: Final = ("remove-validator", "revoke-licence")
"""Kinds that take a validator's seat."""
_TURNS: Final = 3
"""The most validators that proactive recovery reboots."""


def may_change(draw: Draw, kind: str) -> bool:
    """Whether one more fault of this kind is compatible with the changes drawn so far."""
    match kind:
        case "add-validator":
            return not draw.changes_of(kind)
        case "remove-validator":
            return bool(removable(draw)) and draw.budget >= _budget_cost(draw)
        case "revoke-licence":
            return bool(_licensed(draw)) and draw.budget >= _budget_cost(draw)
        case "rotate-key":
            return bool(sitting(draw)) and not draw.changes_of("proactive-recovery")
        case "proactive-recovery":
            return not draw.changes_of("rotate-key") and not draw.changes_of(kind)
    return True


def add(draw: Draw) -> dict[str, Any]:
    """The observer gets a seat."""
    draw.changes.append(("add-validator", JOINER))
    return {"node": JOINER, "at": draw.moment_us()}


def remove(draw: Draw) -> dict[str, Any]:
    """A validator loses its seat by a vote of the others."""
    return leave(draw, "remove-validator", draw.stream.pick(removable(draw)), draw.moment_us())


def revoke(draw: Draw) -> dict[str, Any]:
    """A validator loses its licence, and the ledger itself removes it."""
    return leave(draw, "revoke-licence", draw.stream.pick(_licensed(draw)), draw.moment_us())


def leave(draw: Draw, kind: str, victim: str, at_us: int) -> dict[str, Any]:
    """A validator loses its seat, which may reduce the budget of hostile validators."""
    draw.budget -= _budget_cost(draw)
    draw.changes.append((kind, victim))
    fields: dict[str, Any] = {"node": victim, "at": at_us}
    if kind == "revoke-licence":
        fields["notice"] = min(draw.cast.timeout_us, at_us)
    return fields


def rotate(draw: Draw) -> dict[str, Any]:
    """A validator gets a new key."""
    victim = draw.stream.pick(sitting(draw))
    draw.changes.append(("rotate-key", victim))
    return {"node": victim, "at": draw.moment_us()}


def recover(draw: Draw) -> dict[str, Any]:
    """Some validators are rebooted with new keys in turn."""
    draw.changes.append(("proactive-recovery", ""))
    at_us = draw.moment_us()
    every_us = max(draw.length_us(), draw.cast.timeout_us)
    return {"at": at_us, "every": every_us, "until": at_us + every_us * _TURNS}


def tolerated(n: int, leaving: int) -> int:
    """How many hostile validators the smallest committee tolerates if so many of ``n`` may leave.
    The ledger refuses to take a seat away below four."""
    return max_faulty(min(n, max(FEWEST, n - leaving)))


def with_joiner(scenario: Scenario) -> Scenario:
    """The scenario with the observer that one of its faults adds, in the city of the last
    validator."""
    joins = any(isinstance(f, AddValidator) and f.about == JOINER for f in scenario.faults)
    if not joins or any(observer.id == JOINER for observer in scenario.observers):
        return scenario
    joiner = Observer(id=JOINER, city=scenario.validators[-1].city)
    return msgspec.structs.replace(scenario, observers=(*scenario.observers, joiner))


def without_idle_observers(scenario: Scenario) -> Scenario:
    """The scenario without observers that no fault refers to."""
    named = {selector for fault in scenario.faults for selector in fault.selectors()}
    named |= {fault.when.node for fault in scenario.faults if fault.when and fault.when.node}
    kept = tuple(observer for observer in scenario.observers if observer.id in named)
    return msgspec.structs.replace(scenario, observers=kept)


def with_licences(scenario: Scenario) -> Scenario:
    """The scenario in which all validators that lose a licence have one, and somebody who may take
    it."""
    firms = [fault.firm for fault in scenario.faults if isinstance(fault, RevokeLicence)]
    if not firms:
        return scenario
    known = {party.id: PARTY_ROLES.get(party.role or "") for party in merged(scenario).parties}
    new = [PartySpec(id=id_, role="vasp", licence="LICENSED") for id_ in firms if id_ not in known]
    if LICENSOR not in known.values():
        new.append(PartySpec(id=LICENSOR, role=LICENSOR))
    genesis = scenario.genesis
    genesis = msgspec.structs.replace(genesis, parties=(*genesis.parties, *new))
    return msgspec.structs.replace(scenario, genesis=genesis)


def sitting(draw: Draw) -> list[str]:
    """Validators that keep their seats."""
    leaving = [id_ for kind in LEAVING for id_ in draw.changes_of(kind)]
    return [id_ for id_ in draw.cast.ids if id_ not in leaving]


def removable(draw: Draw) -> list[str]:
    """Validators that may leave: those without another change, because either change might come
    first."""
    rotated = draw.changes_of("rotate-key")
    return [id_ for id_ in sitting(draw) if id_ not in rotated]


def _licensed(draw: Draw) -> list[str]:
    """Validators that may leave by losing their licence."""
    return [id_ for id_ in removable(draw) if id_ in draw.cast.firms]


def _budget_cost(draw: Draw) -> int:
    """By how much the budget of hostile validators shrinks if one more validator leaves."""
    n, left = len(draw.cast.ids), len(sitting(draw))
    return tolerated(n, n - left) - tolerated(n, n - left + 1)
