"""Operating costs of a network: traffic between cities, disk, signatures and CPU.

Costs are measured in a run and scaled from its duration to a day.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

import msgspec

from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MessageMoved, Worked
from consensus.encoding import encode
from consensus.types import NodeId
from nodes.state_tree import StateTree
from nodes.validator import Validator
from scenarios.schema import Scenario, ledger_nodes

DAY_US: Final = 86_400_000_000
YEAR_DAYS: Final = 365


class Work(msgspec.Struct, kw_only=True):
    """A node's signature counts and CPU time."""

    signatures: int = 0
    verifications: int = 0
    busy_us: int = 0


class Meter:
    """Counts a run's traffic, and the CPU work of the nodes that keep the ledger."""

    def __init__(self, scenario: Scenario) -> None:
        self.work: Final = {node.id: Work() for node in ledger_nodes(scenario)}
        self.messages: Final[Counter[tuple[NodeId, NodeId]]] = Counter()
        self.bytes: Final[Counter[tuple[NodeId, NodeId]]] = Counter()
        """Bytes sent, by (sender, receiver)."""
        self.recorder: Final = Recorder()
        self.recorder.subscribe(MessageMoved, self._on_moved)
        self.recorder.subscribe(Worked, self._on_worked)

    def _on_moved(self, record: MessageMoved) -> None:
        if record.what == "sent":
            self.messages[record.node, record.peer] += 1
            self.bytes[record.node, record.peer] += record.size

    def _on_worked(self, record: Worked) -> None:
        if (work := self.work.get(record.node)) is not None:
            work.signatures += record.signatures
            work.verifications += record.verifications
            work.busy_us += record.busy_us


class Costs(msgspec.Struct, frozen=True, kw_only=True):
    """Resource use of one run. Traffic counts message bytes, without TLS and TCP overhead."""

    virtual_time_us: int
    final: int
    """Transactions that became final."""
    blocks: int
    lines: dict[str, int]
    """Bytes sent per link (``karachi > dubai``), including client traffic."""
    work: dict[NodeId, Work]
    chain_bytes: int
    """Size of all blocks on one validator's disk."""
    state_bytes: int
    """Final size of the ledger state and reply table, which a joining validator must fetch."""
    grown_bytes: int
    """Growth of the ledger state during the run; excludes the reply table, which is bounded."""

    def per_day(self, amount: int) -> int:
        """Scales ``amount`` from the run's duration to 24 hours."""
        return amount * DAY_US // max(1, self.virtual_time_us)

    @property
    def state_after_a_year(self) -> int:
        """``state_bytes`` extrapolated to one year at this run's growth rate."""
        return self.state_bytes + YEAR_DAYS * max(0, self.per_day(self.grown_bytes))


def measure(scenario: Scenario) -> Costs:
    """Runs the scenario and returns its resource use."""
    meter = Meter(scenario)
    simulation = build(scenario, meter.recorder)
    cities = {name: host.city for name, host in simulation.world.network.hosts.items()}
    before = _state_bytes(simulation.nodes.validator(scenario.validators[0].id))
    result = simulation.run()
    running = [host.node for host in simulation.world.validators if host.node is not None]
    after = max((_state_bytes(node) for node in running), default=before)
    lines: Counter[str] = Counter()
    for (sender, receiver), size in meter.bytes.items():
        lines[f"{cities.get(sender, '')} > {cities.get(receiver, '')}"] += size
    costs = Costs(
        virtual_time_us=result.virtual_time_us,
        final=result.measures.transactions.final,
        blocks=result.height,
        lines=dict(sorted(lines.items(), key=lambda link: (-link[1], link[0]))),
        work=meter.work,
        chain_bytes=sum(len(encode(block)) for block in result.chain),
        state_bytes=sum(after),
        grown_bytes=after[0] - before[0],
    )
    simulation.discard()
    return costs


def _state_bytes(node: object) -> tuple[int, int]:
    """Sizes of a node's ledger state and of its reply table."""
    if not isinstance(node, Validator):
        return 0, 0
    entries, replies = node.ledger.trees
    return _size(entries), _size(replies)


def _size(tree: StateTree) -> int:
    return sum(len(key) + len(value) for key, value in tree.items())
