"""Starts the client or node of a party that joins the network in the middle of a run.

A party joins through a *verb*, an action such as ``onboard`` (a new party) or ``admit`` (a new
validator). The dispatcher sends the verb's transactions (*steps*) at their planned times, and the
newcomer is started just before the first one.

A verb comes from the scenario file, or is typed by a user during the run. Newcomers start this late
in both cases, so that a run with a typed verb has the same trace as a replay of its saved scenario.
"""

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

    def __init__(self, setup: Setup, context: CheckContext) -> None:
        self._setup: Final = setup
        self._context: Final = context

    def on_due(self, now_us: int, step: DispatchStep) -> None:
        """Start any client or node that ``step`` needs, before the dispatcher sends the step."""
        plan, world = step.plan, self._setup.world
        if step.client not in self._setup.clients:
            self._start_client(now_us, plan.party)
        party = (plan.verb.spec.onboard or plan.verb.spec.admit) if plan.verb else None
        if party in world.latecomers:  # faults can target the new party from this step on
            self._start_client(now_us, party)
        # Only a verb or a fault gets a node started. A raw transaction from a script has keys of
        # its own choosing, which no simulated node holds.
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
            host.promised.may_crash = True  # the restart is intended, although no fault causes it
            world.faults.processes.rotate_key(now_us, host)
