"""Measures how busy each CPU, link and disk is during a period of a run, and with which work.

A load test uses this to name the bottleneck. ``Utilisation`` subscribes to the simulation's trace,
adds up busy time, and returns one ``Use`` for each of these resources: a node's CPU; its network
card when sending (*link*) and receiving (*downlink*); a link to one peer that a fault has slowed;
a TCP window; and a disk. Shares are in parts per million (ppm).
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

import msgspec

from chainsim.results.values.steady_load import Resource, Use
from chainsim.runs.play import Play
from chainsim.simulation.send_queue import COALESCED
from chainsim.trace.records import Executed, MessageMoved, Worked
from consensus.messages import Request
from consensus.messages.common import Proposal
from consensus.types import Digest, NodeId
from scenarios.support.rng import PPM

BIT_NS: Final = 1_000_000_000
"""Nanoseconds per second: n bits take ``n * BIT_NS // bandwidth`` nanoseconds to send."""


def is_withdrawn(record: MessageMoved) -> bool:
    """Whether a message recorded as sent was dropped because a copy is already queued."""
    return record.cause == COALESCED and record.flight != 0


class Utilisation:
    """Measures CPU, link and block usage in one period of a run; create it before the run."""

    def __init__(self, simulation: Play, since_us: int, until_us: int) -> None:
        self.simulation: Final = simulation
        self.since_us: Final = since_us
        self.until_us: Final = until_us
        self._wire_bytes: Final = simulation.world.network.wire_bytes
        self.blocks = 0
        """The number of executed blocks with at least one request."""
        self.block_limits: Final[Counter[str]] = Counter()
        """The full blocks, counted by the parameter that limited them."""
        self.paced_blocks = 0
        """The number of proposals that left requests waiting although they had room."""
        self.proposers: Final[set[NodeId]] = set()
        self._cpu_ns: Final[dict[NodeId, Counter[str]]] = defaultdict(Counter)
        self._link_ns: Final[dict[tuple[NodeId, NodeId], Counter[str]]] = defaultdict(Counter)
        """(sender, peer) -> busy time by message type. The peer is empty for the network card."""
        self._downlink_ns: Final[dict[NodeId, Counter[str]]] = defaultdict(Counter)
        self._window_ns: Final[dict[tuple[NodeId, NodeId], Counter[str]]] = defaultdict(Counter)
        """(sender, peer) -> the time that data waited for the TCP window, by message type."""
        self._disk_us: Final[dict[NodeId, tuple[int, int]]] = {}
        """The total busy time of each node's disk, at its first and last work in the period."""
        self._free_ns: Final[Counter[tuple[NodeId, NodeId]]] = Counter()
        """The end of the last transmission on each link whose bandwidth a fault limits."""
        self._waiting: Final[dict[NodeId, dict[Digest, int]]] = defaultdict(dict)
        """For each validator, the arrival times of requests, oldest first."""
        self._proposed: Final[set[Digest]] = set()
        """The digests of proposed batches and of their requests."""
        self._height = 0
        simulation.recorder.subscribe(Executed, self._on_executed)
        simulation.recorder.subscribe(Worked, self._on_worked)
        simulation.recorder.subscribe(MessageMoved, self._on_moved)
        simulation.world.network.on_window_wait = self._on_window_wait

    @property
    def length_us(self) -> int:
        """The duration of the measurement period that the run has covered so far."""
        now_us = min(self.simulation.world.now_us, self.simulation.scenario.duration)
        return max(1, min(self.until_us, now_us) - self.since_us)

    @property
    def request_window(self) -> int:
        """The number of requests that a client may have open at once."""
        return self.simulation.genesis.policies.request_window

    def uses(self) -> Iterator[Use]:
        """Every CPU and link that worked in the period."""
        for node, work_ns in self._cpu_ns.items():
            yield self._use(node, "cpu", work_ns)
        for node, work_ns in self._downlink_ns.items():
            yield self._use(node, "downlink", work_ns)
        protocol = self.simulation.context.protocol
        proposal = protocol.proposal.TYPE
        cards = {node: work_ns for (node, peer), work_ns in self._link_ns.items() if not peer}
        proposing_ns = sum(work_ns[proposal] for work_ns in cards.values())
        for (node, peer), work_ns in self._link_ns.items():
            # If leaders rotate and only one block is in progress at a time, nobody else can propose
            # while one sends its block. So each is charged the time of all leaders' proposals.
            in_turn = protocol.rounds and not peer and node in self.proposers
            total_ns = Counter({**work_ns, proposal: proposing_ns}) if in_turn else work_ns
            use = self._use(node, "link", total_ns)
            yield msgspec.structs.replace(use, peer=peer, in_turn=in_turn)
        for (node, peer), work_ns in self._window_ns.items():
            in_turn = protocol.rounds and node in self.proposers
            turns = len(self.proposers) if in_turn else 1
            use = self._use(node, "link", Counter({**work_ns, proposal: turns * work_ns[proposal]}))
            yield msgspec.structs.replace(use, peer=peer, window=True, in_turn=in_turn)

    def disks(self) -> Iterator[Use]:
        """The disk of every node that worked in the period. ``uses`` leaves disks out, since their
        busy time doesn't grow in proportion to the load."""
        for node, (first_us, last_us) in self._disk_us.items():
            busy_ppm = min(PPM, PPM * (last_us - first_us) // self.length_us)
            yield Use(node=node, resource="disk", busy_ppm=busy_ppm, work_ppm={})

    def busiest(self) -> Use | None:
        """The busiest CPU or link; None if none worked in the period."""
        return max(self.uses(), key=lambda use: use.busy_ppm, default=None)

    def _on_window_wait(
        self, node: NodeId, peer: NodeId, kind: str, since_us: int, until_us: int
    ) -> None:
        waited_us = min(until_us, self.until_us) - max(since_us, self.since_us)
        if waited_us > 0:
            self._window_ns[node, peer][kind] += 1000 * waited_us

    def _use(self, node: NodeId, resource: Resource, work_ns: Counter[str]) -> Use:
        total_ns = work_ns.total()
        return Use(
            node=node,
            resource=resource,
            busy_ppm=min(PPM, PPM * total_ns // (1000 * self.length_us)),
            work_ppm={kind: PPM * ns // total_ns for kind, ns in work_ns.most_common() if ns},
        )

    def _on_worked(self, record: Worked) -> None:
        """Splits a node's CPU time among signing, verifying and executing, and reads its disk."""
        # Executing a large block may take seconds, so only the part within the period counts.
        end_us = min(self.until_us, record.at_us + record.busy_us)
        busy_us = end_us - max(self.since_us, record.at_us)
        if busy_us <= 0:
            return
        host = self.simulation.world.network.hosts[record.node]
        disk_us = host.disk_meter.busy_us
        first_us, _ = self._disk_us.get(record.node, (disk_us, disk_us))
        self._disk_us[record.node] = first_us, disk_us
        sign, verify, execute = host.machine.cpu.weights
        parts_us = {
            "signing": record.signatures * sign,
            "verifying": record.verifications * verify,
            "executing": record.transactions * execute,
        }
        nominal_us = sum(parts_us.values())  # differs from the busy time on a slowed CPU
        for kind, part_us in parts_us.items():
            self._cpu_ns[record.node][kind] += 1000 * busy_us * part_us // nominal_us

    def _on_executed(self, record: Executed) -> None:
        """Counts each block once. Proposals would not do, because Raft sends none."""
        if record.sequence <= self._height or record.block is None:
            return
        self._height, batch = record.sequence, record.block.batch
        if batch.requests and self.since_us <= record.at_us < self.until_us:
            self.blocks += 1
            if limit := self.simulation.context.block_limit(batch, record.sequence):
                self.block_limits[limit] += 1

    def _on_moved(self, record: MessageMoved) -> None:
        """Accounts for a message that was delivered, sent, or withdrawn after being sent."""
        message = record.message
        if record.what == "delivered":
            self._on_received(record)
            if isinstance(message, Request):
                self._waiting[record.node].setdefault(message.digest, record.at_us)
        elif record.what == "sent" and record.node != record.peer:
            is_measured = self.since_us <= record.at_us < self.until_us
            if isinstance(message, Proposal):
                self._on_proposal(record.node, message, is_measured=is_measured)
            self._on_sent(record)
        elif is_withdrawn(record):
            self._on_sent(record, -1)

    def _on_received(self, record: MessageMoved) -> None:
        """Adds a message's receive time within the measured period to the receiver's downlink."""
        bandwidth = self.simulation.world.network.hosts[record.node].machine.network.downlink
        if bandwidth and record.node != record.peer:
            start_ns = 1000 * record.at_us - 8 * self._wire_bytes(record.size) * BIT_NS // bandwidth
            busy_ns = 1000 * min(record.at_us, self.until_us) - max(start_ns, 1000 * self.since_us)
            if busy_ns > 0:
                self._downlink_ns[record.node][record.type] += busy_ns

    def _on_sent(self, record: MessageMoved, sign: int = 1) -> None:
        """Adds a message's send time to its links' usage; a ``sign`` of -1 subtracts it."""
        hosts = self.simulation.world.network.hosts
        rules = hosts[record.node].rules.get(hosts[record.peer].instance, ())
        limit_bps = min((rule.bandwidth_bps for rule in rules if rule.bandwidth_bps), default=0)
        start_ns = max(1000 * record.at_us, hosts[record.node].card_free_ns)
        card_bps = hosts[record.node].machine.network.bandwidth
        end_ns = self._count_transmission(record, "", start_ns, card_bps, sign)
        if limit_bps:  # a fault slows this link: the message queues again after the network card
            link = record.node, record.peer
            if sign < 0:
                self._free_ns[link] -= 8 * self._wire_bytes(record.size) * BIT_NS // limit_bps
            start_ns = max(end_ns, self._free_ns[link])
            end_ns = self._count_transmission(record, record.peer, start_ns, limit_bps, sign)
            if sign > 0:
                self._free_ns[link] = end_ns

    def _count_transmission(
        self, record: MessageMoved, peer: NodeId, start_ns: int, bandwidth: int, sign: int
    ) -> int:
        """Counts a transmission's time within the measurement period; returns when it ends."""
        end_ns = start_ns + 8 * self._wire_bytes(record.size) * BIT_NS // bandwidth
        busy_ns = min(end_ns, 1000 * self.until_us) - max(start_ns, 1000 * self.since_us)
        if busy_ns > 0:
            self._link_ns[record.node, peer][record.type] += sign * busy_ns
        return end_ns

    def _on_proposal(self, node: NodeId, proposal: Proposal, *, is_measured: bool) -> None:
        """Notes the proposer, and whether its block had room for requests that it left waiting."""
        batch = proposal.batch
        if batch is None or not batch.requests or batch.digest in self._proposed:
            return
        self._proposed.update((batch.digest, *(request.digest for request in batch.requests)))
        waiting = self._waiting[node]
        while waiting and (oldest := next(iter(waiting))) in self._proposed:
            del waiting[oldest]
        if is_measured:
            self.proposers.add(node)
            # Did the oldest request that is still waiting arrive before the batch was made?
            arrived_us = next(iter(waiting.values()), batch.time_us)
            is_full = self.simulation.context.block_limit(batch, proposal.sequence)
            if arrived_us < batch.time_us and not is_full:
                self.paced_blocks += 1
