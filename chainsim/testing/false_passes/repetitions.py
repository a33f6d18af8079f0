"""Finds the open requests that a repetition has settled.

A *reference* is an idempotency key: the ledger executes at most one of a party's transactions with
the same reference. So a party whose entry node is down may repeat a request through another node.
The first request then stays open at its client, but the party has its result.
"""

from collections.abc import Callable

from chainsim.runs.build import Simulation
from consensus.types import NodeId
from nodes.client import Client
from nodes.ledger.transactions import decode
from nodes.ledger.values.codes import E_DUP
from scenarios.values.client_ids import party_of

type Operations = Callable[[str, int], bytes]
"""Gives the encoded transaction of a request, from its party and its number."""


def settled_by_repetition(
    simulation: Simulation, operations: Operations
) -> dict[tuple[NodeId, int], str]:
    """Map the client and number of each such request to its reference."""
    settled = {}
    for id_ in simulation.suite.cluster.requests.waiting_clients():
        client = simulation.world.node(id_)
        if not isinstance(client, Client):
            continue
        references = {it.number: reference_of(it.operation) for it in client.open_requests}
        if not any(references.values()):
            continue
        answered = _answered_references(id_, simulation, operations)
        for number, reference in references.items():
            if reference and answered.get(reference, 0) > number:
                settled[id_, number] = reference
    return settled


def reference_of(operation: bytes) -> str:
    """The reference of an encoded transaction; empty if it has none, or is malformed."""
    transaction = decode(operation)
    return "" if transaction is None else transaction.reference or ""


def _answered_references(
    client: NodeId, simulation: Simulation, operations: Operations
) -> dict[str, int]:
    """Map each reference to the number of the last request with it that got a result. E_DUP is no
    such result: it says that the reference belongs to another transaction."""
    answered = {}
    for row in simulation.measurement.log.rows.values():
        if row.client == client and row.final_us is not None and row.code != E_DUP:
            answered[reference_of(operations(party_of(client), row.number))] = row.number
    return answered
