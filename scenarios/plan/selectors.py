"""Resolves selectors, such as ``role:exchange`` or ``owner:NAME``, to the nodes of a scenario."""

from msgspec.structs import replace

from scenarios.derived_facts import seats
from scenarios.faults import Fault, NodeFault
from scenarios.faults.base import LineFault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.process import Diverge, Prompt
from scenarios.market.node_groups import ALL_VALIDATORS, OWNER, group_selectors, owner_of
from scenarios.plan.attackers import client_parties
from scenarios.plan.newcomers import all_ledger_nodes, governance_verbs, newcomers
from scenarios.plan.owners import owners
from scenarios.schema import Scenario
from scenarios.syntax.shorthands import city_key
from scenarios.values.client_ids import client_id


def selected_node_ids(scenario: Scenario, selector: str) -> list[str] | None:
    """Return the ids of the ledger nodes that a selector picks; None if only known at run time."""
    kind, _, value = selector.partition(":")
    if selector == "primary" or (kind == "random" and value):
        return None
    if selector == ALL_VALIDATORS:
        return [id_ for ids in owners(scenario).values() for id_ in ids]
    nodes = all_ledger_nodes(scenario)
    ids = [node.id for node in nodes if selector in (node.id, *group_selectors(node))]
    if not ids and selector.startswith(OWNER):  # Letter case doesn't tell owners apart.
        return [node.id for node in nodes if city_key(owner_of(node)) == city_key(value)]
    return ids


def corruptible_nodes(scenario: Scenario) -> set[str]:
    """The nodes that can be Byzantine: the initial validators, and those admitted later."""
    admitted = {verb.admit for verb in governance_verbs(scenario) if verb.admit}
    return admitted.union(seat.id for seat in seats(scenario))


def with_owners_resolved(scenario: Scenario) -> Scenario:
    """Replace ``owner:NAME`` and ``all:validators`` in faults with the ids of their nodes. An
    unknown owner stays, for validation to report."""

    def resolved(fault: Fault) -> Fault:
        if not isinstance(fault, NodeFault) and not (isinstance(fault, LineFault) and fault.node):
            return fault
        nodes = [node for name in fault.selectors() for node in _nodes_hit(scenario, fault, name)]
        if nodes == list(fault.selectors()):
            return fault
        if isinstance(fault, LineFault):
            return replace(fault, node=tuple(dict.fromkeys(nodes)))
        return replace(fault, node=None, nodes=tuple(dict.fromkeys(nodes)))

    return replace(scenario, faults=tuple(map(resolved, scenario.faults)))


def _nodes_hit(scenario: Scenario, fault: Fault, selector: str) -> list[str]:
    """The nodes that a fault hits through one selector.

    ``owner:NAME`` gives the owner's validators and, if the fault can hit a client, the clients of
    the same parties. ``all:validators`` gives no clients. Any other selector is returned as it is.
    """
    if not selector.startswith((OWNER, ALL_VALIDATORS)):
        return [selector]
    validators = selected_node_ids(scenario, ALL_VALIDATORS) or ()
    ids = [id_ for id_ in selected_node_ids(scenario, selector) or () if id_ in validators]
    if isinstance(fault, ByzantineFault):
        possible = corruptible_nodes(scenario)
        ids = [id_ for id_ in ids if id_ in possible] or ids
    elif selector != ALL_VALIDATORS and not isinstance(fault, Diverge | Prompt):
        parties = {*client_parties(scenario).values(), *newcomers(scenario).parties}
        ids += [client_id(id_, ids) for id_ in ids if id_ in parties]
    return ids or [selector]
