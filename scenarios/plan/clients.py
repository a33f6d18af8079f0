"""The parties that get a simulated client, and the limit on the nodes of a run.

A *client* is the node that signs and sends one party's transactions. A market can have many more
parties than a run has room for nodes, so a large one gets clients only where they are needed.
"""

from collections.abc import Collection, Iterator
from typing import Any, Final

import msgspec

from scenarios.derived_facts import ledger_nodes, light_observers
from scenarios.faults import Fault
from scenarios.plan.attackers import client_parties, validator_clients
from scenarios.plan.membership import council_secretary
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries
from scenarios.workload.base import Submission
from scenarios.workload.evidence import EvidenceDesk

MAX_NODES: Final = 4095
"""The limit on validators, observers and clients together: event ids have 12 bits for a node."""
FEW_PARTIES: Final = 100
"""With at most this many parties in the genesis, each gets a client, even if it sends nothing. The
clients' random numbers then stay the same when the workload changes. Investors that are generated
in bulk are the exception: they get a client only if they send."""


def sending_parties(scenario: Scenario, plan: Collection[Submission]) -> list[str]:
    """The parties that send planned transactions, key rotations, or evidence of misbehaviour."""
    parties = [secretary] if (secretary := council_secretary(scenario, plan)) else []
    parties += dict.fromkeys(submission.party for submission in plan)
    parties += (desk.from_ for desk in scenario.workload if isinstance(desk, EvidenceDesk))
    return parties


def active_parties(scenario: Scenario, plan: Collection[Submission]) -> list[str]:
    """The parties that get a client node: those that send a transaction or whose client a fault
    names. If genesis has at most ``FEW_PARTIES`` and there is room, all of them get one."""
    listed = client_parties(scenario)
    needed = sending_parties(scenario, plan)
    clients = listed | validator_clients(scenario)
    needed += (clients[name] for _, name in fault_selectors(scenario) if name in clients)
    everybody = list(dict.fromkeys((*listed.values(), *needed)))
    if len(listed) <= FEW_PARTIES and len(everybody) <= room_for_clients(scenario):
        return everybody
    return list(dict.fromkeys(needed))


def room_for_clients(scenario: Scenario) -> int:
    """The number of clients that fit beside the validators and observers."""
    return MAX_NODES - len(ledger_nodes(scenario)) - len(light_observers(scenario))


def room_problem(scenario: Scenario, clients: int) -> str:
    """An error message if this number of clients doesn't fit into a run; otherwise empty."""
    room = room_for_clients(scenario)
    if clients <= room:
        return ""
    return (
        f"more than {max(room, 0):,} parties send, each from a client of its own, and a run has at "
        f"most {MAX_NODES:,} validators, observers and clients; let fewer parties send, for "
        'example with sent_by = "custodian" in an offer, or with between in transfers'
    )


def fault_selectors(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Yield (field path, selector) for each node or group of nodes that a fault names."""
    for path, fault in entries("faults", scenario.faults, Fault):
        tables: list[tuple[str, msgspec.Struct]] = [(f"{path}.", fault)]
        if fault.when is not None:
            tables.append((f"{path}.when.", fault.when))
        for prefix, struct in tables:
            encoded = zip(struct.__struct_encode_fields__, struct.__struct_fields__, strict=True)
            for written, name in encoded:
                if written in _SELECTOR_FIELDS:
                    yield from _selectors(getattr(struct, name), prefix + written)


_SELECTOR_FIELDS: Final = (
    "node",
    "nodes",
    "groups",
    "bridge",
    "isolated",
    "spared",
    "from",
    "to",
    "members",
    "receivers",
    "order",
)


def _selectors(value: Any, path: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, tuple):
        for index, item in enumerate(value):
            yield from _selectors(item, f"{path}[{index}]")
