"""What a network costs to run: bytes between cities, disk, signatures and CPU of its nodes.

Measured in a run, not estimated from formulas, and then scaled from the run's time to a day.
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
    """What a node's CPU did."""

    signatures: int = 0
    verifications: int = 0
    busy_us: int = 0


class Meter:
    """Listens to a run: what is sent, and what the nodes that keep the ledger work."""

    def __init__(self, scenario: Scenario) -> None:
        self.work: Final = {node.id: Work() for node in ledger_nodes(scenario)}
        self.messages: Final[Counter[tuple[NodeId, NodeId]]] = Counter()
        self.bytes: Final[Counter[tuple[NodeId, NodeId]]] = Counter()
        """Both by sender and receiver."""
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
    """Of one run. Bytes on lines are those of messages, without what TLS and TCP add."""

    virtual_time_us: int
    final: int
    """Transactions that became final."""
    blocks: int
    lines: dict[str, int]
    """``karachi > dubai``: bytes sent, clients included."""
    work: dict[NodeId, Work]
    """Of each validator."""
    chain_bytes: int
    """That all blocks take on a validator's disk."""
    state_bytes: int
    """What a newcomer fetches: the ledger's state and the table of replies, at the end."""
    grown_bytes: int
    """By how much the ledger's state grew in the run. (The table of replies holds the last ones of
    each client, and so doesn't grow for long.)"""

    def per_day(self, amount: int) -> int:
        """``amount`` of the run as what a day of it would bring."""
        return amount * DAY_US // max(1, self.virtual_time_us)

    @property
    def state_after_a_year(self) -> int:
        """What a newcomer fetches after a year like this run."""
        return self.state_bytes + YEAR_DAYS * max(0, self.per_day(self.grown_bytes))


def measure(scenario: Scenario) -> Costs:
    """Runs the scenario, and counts."""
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
        lines=dict(sorted(lines.items(), key=lambda line: (-line[1], line[0]))),
        work=meter.work,
        chain_bytes=sum(len(encode(block)) for block in result.chain),
        state_bytes=sum(after),
        grown_bytes=after[0] - before[0],
    )
    simulation.discard()
    return costs


def _state_bytes(node: object) -> tuple[int, int]:
    """Of the ledger, and of the table of replies."""
    if not isinstance(node, Validator):
        return 0, 0
    entries, replies = node.ledger.trees
    return _size(entries), _size(replies)


def _size(tree: StateTree) -> int:
    return sum(len(key) + len(value) for key, value in tree.items())
