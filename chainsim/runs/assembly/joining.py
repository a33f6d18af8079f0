"""Starts the client or node of a party that joins during a run, when its first step is due.

Parties join through *verbs*, actions such as ``onboard`` (a new party) or ``admit`` (a new
validator). A verb comes from the scenario file, or is *typed* by a user during the run. Both kinds
take this path, and nothing at the start of a run mentions a newcomer. So a run with a typed verb
has the same trace as a replay of its saved scenario.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from chainsim.checks.context import CheckContext
from chainsim.runs.assembly.check_context import update_delays
from chainsim.runs.assembly.setup import Setup
from chainsim.simulation.dispatch.steps import DispatchStep
from consensus.types import NodeId
from nodes.ledger.transactions import ValidatorUpdate
from scenarios.plan.order import body_of


class Joining:
    """Adds the nodes that a step needs to a running world, and tells the checks about them."""

    def __init__(
        self, setup: Setup, context: CheckContext, add_user: Callable[[NodeId], None]
    ) -> None:
        """``add_user`` is called with each client whose downtime counts as an outage from now
        on."""
        self._setup: Final = setup
        self._context: Final = context
        self._add_user: Final = add_user

    def on_due(self, now_us: int, step: DispatchStep) -> None:
        """Prepare the world for a step, which the dispatcher has not seen yet."""
        plan, world = step.plan, self._setup.world
        if step.client not in self._setup.clients:
            self._start_client(now_us, plan.party)
        party = (plan.verb.spec.onboard or plan.verb.spec.admit) if plan.verb else None
        if party in world.latecomers:
            self._start_client(now_us, party)
        if plan.is_typed or step.client in world.joined:
            self._add_user(step.client)
        # A raw transaction from a script brings its own keys, and no node is started for them.
        if plan.type == "VALIDATOR_UPDATE" and (plan.verb or plan.fault is not None):
            match body_of(plan):
                case ValidatorUpdate(change="add", validator=node, public_key=key):
                    self._prepare_node(now_us, node, key)

    def _start_client(self, now_us: int, party: str) -> None:
        setup = self._setup
        if setup.nodes.client_of(party) in setup.clients:
            return
        spec = setup.nodes.client_spec(setup.world, party)
        setup.clients[spec.id] = party
        self._context.roster.add_client(spec.id, party, spec.entry_nodes)
        setup.world.join(now_us, spec)
        update_delays(self._context, setup)

    def _prepare_node(self, now_us: int, node: NodeId, public_key: bytes | None) -> None:
        """Start the node of a new validator, or restart a former one's with a new key."""
        world, nodes = self._setup.world, self._setup.nodes
        if node not in nodes.key_rings:
            self._context.roster.add_node(node)
            nodes.directory.append(node)
            world.join(now_us, nodes.node_spec(nodes.newcomers.nodes[node]))
            update_delays(self._context, self._setup)
        if nodes.key_rings[node].is_next(public_key):
            host = world.network.hosts[node]
            host.promised.may_crash = True  # no fault has announced this restart
            world.faults.processes.rotate_key(now_us, host)
