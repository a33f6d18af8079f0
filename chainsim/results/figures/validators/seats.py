"""Builds the summary's table of nodes: each node's final state, and the ranges of block heights
(*terms*) in which it was a validator."""

from collections.abc import Iterable

import msgspec

from chainsim.checks.context import NodeStatus, RunEnd
from chainsim.results.values.summary import NodeLine, Term
from consensus.types import Committee, NodeId, Sequence
from scenarios.derived_facts import ledger_nodes
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario, Validator


def lines(
    scenario: Scenario, epochs: Iterable[tuple[Sequence, Committee]], end: RunEnd
) -> tuple[tuple[NodeLine, ...], tuple[NodeLine, ...]]:
    """Two groups of summary rows: all past and present validators, in joining order, and the other
    nodes that keep a ledger."""
    known, members = {node.id: node for node in all_ledger_nodes(scenario)}, terms(epochs)

    def line(id_: NodeId) -> NodeLine:
        # A script can add a validator that runs no node.
        node = known.get(id_) or Validator(id=id_, city="")
        status = end.nodes.get(id_) or NodeStatus(up=False, view=0, active=False, executed=0)
        return NodeLine(
            id=id_,
            role=node.role,
            city=node.city,
            up=status.up,
            height=status.executed,
            view=status.view,
            active=status.active,
            waits_for=status.waits_for,
            terms=members.get(id_, ()),
            untraced=id_ in end.untraced or msgspec.UNSET,
            standing=end.standing.get(id_, msgspec.UNSET),
            name=node.name,
        )

    # A new node whose admission never took effect is no observer: it may not read the ledger.
    observers = (node.id for node in ledger_nodes(scenario) if node.id not in members)
    return tuple(map(line, members)), tuple(map(line, observers))


def terms(epochs: Iterable[tuple[Sequence, Committee]]) -> dict[NodeId, tuple[Term, ...]]:
    """Each validator's membership periods, in joining order. A key rotation doesn't end one."""
    terms_by_node: dict[NodeId, tuple[Term, ...]] = {}
    previous_ids: tuple[NodeId, ...] = ()
    for height, committee in epochs:
        for id_ in previous_ids:
            if id_ not in committee:
                *before, last = terms_by_node[id_]
                ended = Term(from_height=last.from_height, until_height=height - 1)
                terms_by_node[id_] = (*before, ended)
        for id_ in committee.ids:
            if id_ not in previous_ids:
                terms_by_node[id_] = (*terms_by_node.get(id_, ()), Term(from_height=height))
        previous_ids = committee.ids
    return terms_by_node
