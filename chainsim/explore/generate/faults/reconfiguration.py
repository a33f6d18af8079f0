"""Generates random faults that change the validator set or its keys, for ``explore``.

These are joins, removals, licence revocations, key rotations and proactive recovery (rebooting
validators in turn). Changes that the ledger must refuse are included, such as overlapping ones, or
one that leaves three validators. Changes that would make the scenario invalid are not.

A ``Draw`` holds the random stream, the validators (``cast``) and the ``changes`` so far. Its
``budget`` is the number of validators that may still become Byzantine. A removal that lowers f
lowers the budget too, so that no validator set of the run has more than f Byzantine members.
"""

from typing import Any, Final

import msgspec

from chainsim.explore.generate.faults.draw import Draw
from consensus.types import max_faulty
from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.values.records import EXCHANGE, LICENSOR
from scenarios.faults.membership import AddValidator, RevokeLicence
from scenarios.market.genesis_merge import merged_genesis
from scenarios.places.sites import addressed_steps, stated_routes
from scenarios.schema import Observer, Scenario
from scenarios.tables.genesis_spec import PARTY_ROLES, PartySpec

JOINER: Final = "joiner"
"""Id of the observer that a single drawn ``add-validator`` promotes."""
JOINERS: Final = (JOINER, "joiner-2", "joiner-3")
"""Ids of the observers that several admissions promote, in this order."""
LEAVING: Final = ("remove-validator", "revoke-licence")
"""Fault kinds that remove a validator from the set."""
_TURNS: Final = 3
"""Maximum number of validators that proactive recovery reboots."""


def may_change(draw: Draw, kind: str) -> bool:
    """Whether a membership or key change of ``kind`` is compatible with those generated so far."""
    match kind:
        case "add-validator":
            return not draw.changes_of(kind)
        case "remove-validator":
            return bool(removable(draw)) and draw.budget >= _budget_cost(draw)
        case "revoke-licence":
            return bool(_licensed(draw)) and draw.budget >= _budget_cost(draw)
        case "rotate-key":
            return bool(remaining_validators(draw)) and not draw.changes_of("proactive-recovery")
        case "proactive-recovery":
            return not draw.changes_of("rotate-key") and not draw.changes_of(kind)
    return True


def add(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a fault that adds a validator to the validator set."""
    draw.changes.append(("add-validator", JOINER))
    return {"node": JOINER, "at": draw.moment_us()}


def remove(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a fault that removes a validator from the validator set."""
    return leave(draw, "remove-validator", draw.stream.pick(removable(draw)), draw.moment_us())


def revoke(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a ``revoke-licence`` fault, which also removes the validator."""
    return leave(draw, "revoke-licence", draw.stream.pick(_licensed(draw)), draw.moment_us())


def leave(draw: Draw, kind: str, victim: str, at_us: int) -> dict[str, Any]:
    """Return the fields of a fault that removes ``victim``, and note any resulting drop in f."""
    draw.budget -= _budget_cost(draw)
    draw.changes.append((kind, victim))
    return departure_fields(draw, kind, victim, at_us)


def departure_fields(draw: Draw, kind: str, victim: str, at_us: int) -> dict[str, Any]:
    """Return the fields of a fault of one of the kinds in ``LEAVING``."""
    fields: dict[str, Any] = {"node": victim, "at": at_us}
    if kind == "revoke-licence":
        fields["notice"] = min(draw.cast.timeout_us, at_us)
    return fields


def rotate(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a fault that replaces a validator's signing key."""
    victim = draw.stream.pick(remaining_validators(draw))
    draw.changes.append(("rotate-key", victim))
    return {"node": victim, "at": draw.moment_us()}


def recover(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a ``proactive-recovery`` fault."""
    draw.changes.append(("proactive-recovery", ""))
    at_us = draw.moment_us()
    every_us = max(draw.length_us(), draw.cast.timeout_us)
    return {"at": at_us, "every": every_us, "until": at_us + every_us * _TURNS}


DRAWERS: Final = {
    "add-validator": add,
    "remove-validator": remove,
    "revoke-licence": revoke,
    "rotate-key": rotate,
    "proactive-recovery": recover,
}
"""For each fault kind, the function that draws the keyword arguments of such a fault."""


def tolerated(n: int, leaving: int) -> int:
    """Return f after ``leaving`` of ``n`` validators depart; the set never shrinks below four."""
    return max_faulty(min(n, max(FEWEST, n - leaving)))


def with_joiner(scenario: Scenario) -> Scenario:
    """Add the observers that drawn ``add-validator`` faults need, in the last validator's city."""
    missing = {fault.about for fault in scenario.faults if isinstance(fault, AddValidator)}
    missing -= {node.id for node in (*scenario.validators, *scenario.observers)}
    city = scenario.validators[-1].city
    joiners = [Observer(id=id_, city=city) for id_ in JOINERS if id_ in missing]
    if not joiners:
        return scenario
    return msgspec.structs.replace(scenario, observers=(*scenario.observers, *joiners))


def without_idle_observers(scenario: Scenario) -> Scenario:
    """The scenario without observers that no fault refers to, and no client sends through."""
    named = {selector for fault in scenario.faults for selector in fault.selectors()}
    named |= {fault.when.node for fault in scenario.faults if fault.when and fault.when.node}
    named |= {id_ for fault in scenario.faults for id_ in getattr(fault, "receivers", ())}
    named |= {id_ for _, via in stated_routes(scenario) if isinstance(via, tuple) for id_ in via}
    named |= {id_ for _, id_ in addressed_steps(scenario)}
    needed = tuple(observer for observer in scenario.observers if observer.id in named)
    return msgspec.structs.replace(scenario, observers=needed)


def with_licences(scenario: Scenario) -> Scenario:
    """Add the licences and the licensor that ``revoke-licence`` faults need to genesis."""
    firms = [fault.about for fault in scenario.faults if isinstance(fault, RevokeLicence)]
    if not firms:
        return scenario
    known = {
        party.id: PARTY_ROLES.get(party.role or "") for party in merged_genesis(scenario).parties
    }
    new = [
        PartySpec(id=id_, role=EXCHANGE, licence="LICENSED") for id_ in firms if id_ not in known
    ]
    if LICENSOR not in known.values():
        new.append(PartySpec(id=LICENSOR, role=LICENSOR))
    genesis = scenario.genesis
    genesis = msgspec.structs.replace(genesis, parties=(*genesis.parties, *new))
    return msgspec.structs.replace(scenario, genesis=genesis)


def remaining_validators(draw: Draw) -> list[str]:
    """Return the validators that no drawn fault removes."""
    leaving = [id_ for kind in LEAVING for id_ in draw.changes_of(kind)]
    return [id_ for id_ in draw.cast.ids if id_ not in leaving]


def removable(draw: Draw) -> list[str]:
    """Return the remaining validators without a key rotation, which could race with a removal."""
    rotated = draw.changes_of("rotate-key")
    return [id_ for id_ in remaining_validators(draw) if id_ not in rotated]


def _licensed(draw: Draw) -> list[str]:
    """The validators that can be removed by revoking their licence."""
    return [id_ for id_ in removable(draw) if id_ in draw.cast.firms]


def _budget_cost(draw: Draw) -> int:
    """Return how many fewer faulty validators are tolerated if one more validator leaves."""
    n, left = len(draw.cast.ids), len(remaining_validators(draw))
    return tolerated(n, n - left) - tolerated(n, n - left + 1)
