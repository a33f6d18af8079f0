"""Operating costs of a network: traffic between cities, disk, signatures and CPU.

Costs are measured in a run and scaled from its duration to a day. The run always uses Ed25519,
because fast signatures are shorter.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.planning.bottleneck import Bottleneck, identify
from chainsim.planning.disk_use import NEVER_COMPACT, DiskUse, State, peak, stored_size
from chainsim.planning.steady_load import SteadyLoad, steady_load
from chainsim.planning.trades import Kind, Trades
from chainsim.planning.usage import Meter, Work
from chainsim.planning.utilisation import Utilisation
from chainsim.results.requests import Requests
from chainsim.runs.build import build
from chainsim.trace.records import Executed
from consensus.encoding import encode
from consensus.types import NodeId
from nodes import durable
from nodes.block import Block
from nodes.state_tree import StateTree
from nodes.store_file import SnapshotRecord
from nodes.validator import Validator
from scenarios.schema import Scenario

__all__ = ["DAY_US", "YEAR_DAYS", "Costs", "Meter", "Work", "measure", "measure_trades"]

DAY_US: Final = 86_400_000_000
YEAR_DAYS: Final = 365
MAX_DOUBLINGS: Final = 2
"""The most doublings of a sample of trades, to tell a slow warm-up from an overload."""


class Costs(msgspec.Struct, frozen=True, kw_only=True):
    """Resource use in the measured period. Traffic excludes TLS and TCP overhead."""

    virtual_time_us: int
    """The length of the period: the whole run, or a sample of trades after its warm-up."""
    final: int
    """Transactions that became final."""
    blocks: int
    lines: dict[str, int]
    """Bytes sent per link (``karachi > dubai``), including client traffic."""
    work: dict[NodeId, Work]
    chain_bytes: int
    """Size of all blocks, without the framing of the block file."""
    state_bytes: int
    """Final size of the ledger state and reply table, which a joining validator must fetch."""
    grown_bytes: int
    """Growth of the ledger state; excludes the reply table, which is bounded."""
    offered: int = 0
    """Transactions that were due."""
    failed: int = 0
    """Executed transactions that the ledger refused; they leave less state than successful ones."""
    sustained: bool = True
    """False if the backlog grew or, without a steady load, requests were left open. The figures
    then cover only the transactions that got through."""
    bottleneck: Bottleneck | None = None
    """The limit on throughput, if the load was not sustained."""
    archive_bytes_per_year: int = 0
    """The growth of a file that keeps every block."""
    validator_disk_bytes: int = 0
    """The peak disk use of a validator, which prunes old blocks, with today's state."""
    validator_disk_bytes_after_a_year: int = 0
    signatures: str = "ed25519"
    trade_kind: Kind | None = None
    trades_per_day: int | None = None
    """The simulated rate of trades; None for the scenario's own workload."""
    source: str = ""
    """The shipped scenario, file or run folder."""
    validator_disk: DiskUse = DiskUse()
    """The parts of ``validator_disk_bytes``."""
    validator_disk_after_a_year: DiskUse = DiskUse()
    state_entries: int = 0
    """The number of keys in ``state_bytes``."""
    state_entries_after_a_year: int = 0

    def per_day(self, amount: int) -> int:
        """Scales ``amount`` from the measured period to 24 hours."""
        return amount * DAY_US // max(1, self.virtual_time_us)

    @property
    def state_after_a_year(self) -> int:
        """``state_bytes`` extrapolated to one year at this run's growth rate."""
        return self.state_bytes + YEAR_DAYS * max(0, self.per_day(self.grown_bytes))


def measure(scenario: Scenario) -> Costs:
    """Runs the scenario and returns its resource use."""
    sample = _Sample(scenario, steady_load(scenario), 0)
    return sample.costs(sample.simulation.run().measures.tables.requests)


def measure_trades(trades: Trades) -> Costs:
    """The resource use of a steady stream of trades, without its start and end."""
    load = steady_load(trades.scenario)
    assert load is not None
    costs = _until_stop(load, trades.since_us)
    for _ in range(MAX_DOUBLINGS):
        if costs.sustained or 10 * costs.final < 9 * costs.offered:
            break
        load = load.lasting(load.length_us + costs.virtual_time_us)
        costs = _until_stop(load, trades.since_us)
    return replace(costs, trade_kind=trades.kind, trades_per_day=24 * trades.per_hour)


def _until_stop(load: SteadyLoad, since_us: int) -> Costs:
    sample = _Sample(load.scenario, load, since_us)
    sample.simulation.world.run(load.stop_us)
    return sample.costs(sample.simulation.measurement.requests(load.stop_us))


class _Sample:
    """A simulation that is measured from ``since_us`` until its caller stops running it."""

    def __init__(self, scenario: Scenario, load: SteadyLoad | None, since_us: int) -> None:
        self._scenario: Final = scenario
        self._load: Final = load
        self._since_us: Final = since_us
        self._meter: Final = Meter(scenario, since_us)
        priced = replace(
            scenario,
            consensus=replace(scenario.consensus, signatures="ed25519"),
            disk=replace(scenario.disk, rewrite_after=NEVER_COMPACT),
        )
        self.simulation: Final = build(priced, self._meter.recorder)
        period = (0, scenario.duration) if load is None else load.second_half
        self._utilisation: Final = Utilisation(self.simulation, *period)
        self._blocks: Final[dict[int, Block]] = {}
        self._first = 1
        """The first height that is executed in the period."""
        self._log_bytes = 0
        self._meter.recorder.subscribe(Executed, self._on_executed)
        self._before = _state(self.simulation.nodes.validator(scenario.validators[0].id))[0]
        if since_us:
            self.simulation.world.run(since_us - 1)
            self._before = self._largest_state()[0]

    def _on_executed(self, record: Executed) -> None:
        if record.block is None or record.sequence < self._first + len(self._blocks):
            return
        if record.at_us < self._since_us:
            self._first = record.sequence + 1
            return
        self._blocks[record.sequence] = record.block
        disk = self.simulation.world.network.hosts[record.node].disk
        self._log_bytes = max(self._log_bytes, disk.size("log"))

    def costs(self, requests: Requests) -> Costs:
        """Reads the results and discards the simulation."""
        blocks, orders, since_us = self._blocks.values(), requests.rows, self._since_us
        ledger, replies = self._largest_state()
        is_sustained = self._is_sustained(requests)
        costs = Costs(
            virtual_time_us=requests.end_us - since_us,
            final=sum((order.final_us or -1) >= since_us for order in orders),
            blocks=len(blocks),
            lines=self._lines(),
            work=self._meter.work,
            chain_bytes=sum(len(encode(block)) for block in blocks),
            state_bytes=ledger.size + replies.size,
            grown_bytes=ledger.size - self._before.size,
            offered=sum(order.due_us >= since_us for order in orders),
            failed=sum(receipt.code != "OK" for block in blocks for receipt in block.receipts),
            sustained=is_sustained,
            bottleneck=None if is_sustained else identify(self._utilisation),
        )
        now = State(ledger.entries + replies.entries, costs.state_bytes)
        growth = State(max(0, ledger.entries - self._before.entries), max(0, costs.grown_bytes))
        added = YEAR_DAYS * costs.per_day(growth.entries)
        later = State(now.entries + added, costs.state_after_a_year)
        files = (self._scenario, self._block_file(), self._log_bytes)
        disk, later_disk = peak(*files, now, State(0, 0)), peak(*files, later, growth)
        self.simulation.discard()
        return replace(
            costs,
            archive_bytes_per_year=YEAR_DAYS * costs.per_day(sum(map(stored_size, blocks))),
            validator_disk_bytes=disk.total,
            validator_disk_bytes_after_a_year=later_disk.total,
            validator_disk=disk,
            validator_disk_after_a_year=later_disk,
            state_entries=now.entries,
            state_entries_after_a_year=later.entries,
        )

    def _is_sustained(self, requests: Requests) -> bool:
        if self._load is not None and self._load.backlog(requests).growing:
            return False
        return bool(self._since_us) or not requests.open

    def _lines(self) -> dict[str, int]:
        cities = {name: host.city for name, host in self.simulation.world.network.hosts.items()}
        lines: Counter[str] = Counter()
        for (sender, receiver), size in self._meter.bytes.items():
            lines[f"{cities.get(sender, '')} > {cities.get(receiver, '')}"] += size
        return dict(sorted(lines.items(), key=lambda link: (-link[1], link[0])))

    def _largest_state(self) -> tuple[State, State]:
        states = (_state(host.node) for host in self.simulation.world.validators)
        largest = max(states, key=lambda state: state[0].size + state[1].size)
        return largest if largest[0].size else (self._before, largest[1])

    def _block_file(self) -> list[object]:
        """The period's blocks, and the snapshots that the longest block file has for them."""
        host = max(self.simulation.world.validators, key=lambda host: host.disk.size("blocks"))
        formats = durable.formats(self.simulation.context.protocol)
        stored = durable.find(host.disk.image(), host.id, formats).blocks
        snapshots = (r for r in stored if isinstance(r, SnapshotRecord))
        return [*self._blocks.values(), *(s for s in snapshots if s.header.height >= self._first)]


def _state(node: object) -> tuple[State, State]:
    """Sizes of a node's ledger state and of its reply table."""
    if not isinstance(node, Validator):
        return State(0, 0), State(0, 0)
    entries, replies = node.ledger.trees
    return _size(entries), _size(replies)


def _size(tree: StateTree) -> State:
    sizes = [len(key) + len(value) for key, value in tree.items()]
    return State(len(sizes), sum(sizes))
