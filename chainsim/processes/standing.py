"""Reads where the nodes of a process stand, for its journal."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from chainsim.checks.context import NodeStatus
from chainsim.processes.driver import Driver
from chainsim.processes.journal import Reading, Standing
from chainsim.results.final_state import ledger_status, node_status
from consensus.types import NodeId
from nodes.client import Client
from nodes.observer import Observer
from nodes.validator import Validator


def standings(drivers: Iterable[Driver]) -> dict[NodeId, Standing]:
    """The current state of each validator and observer among ``drivers``."""
    found = {}
    for driver in drivers:
        node = driver.node
        if isinstance(node, Validator):
            status, members = node_status(node, node.held()), node.committee.members
            found[node.id] = Standing(status, members, node.changing, node.halted, *driver.backlog)
        elif isinstance(node, Observer):
            status = NodeStatus(up=True, view=0, active=True, executed=node.height)
            found[node.id] = Standing(status, halted=node.stopped)
    return found


def reading(drivers: Collection[Driver]) -> Reading:
    """Captures the balances of validators and the pending requests of clients."""
    return Reading(
        {d.id: ledger_status(d.node) for d in drivers if isinstance(d.node, Validator)},
        {d.id: d.node.waits_for() for d in drivers if isinstance(d.node, Client)},
    )
