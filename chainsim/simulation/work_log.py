"""Logs a run's message traffic and CPU work over time, so that its report needs no replay.

A record of each message and CPU task would slow a run by a quarter. The log only reads counters
that the simulator keeps anyway. It takes a *reading* of them at new blocks and around skipped idle
time, and spreads their growth evenly over the time between two readings.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final, NamedTuple

import msgspec

from chainsim.simulation.host import SimHost
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.network.message_sample import MessageSample
from chainsim.trace.records import Executed
from chainsim.trace.time_bins import BINS, TimeBins
from consensus.encoding import encode
from consensus.messages import Message
from consensus.types import NodeId

RESOLUTION: Final = 8 * BINS
"""A block gets no reading if the last one is more recent than the elapsed time divided by this."""


class CpuWork(msgspec.Struct, frozen=True, kw_only=True):
    """The CPU time of one validator."""

    sign_us: int
    verify_us: int
    execute_us: int
    busy_us: list[int]
    """All three together, in each time bin."""


class SampledMessage(msgspec.Struct, frozen=True, array_like=True):
    """A message of the run's ``MessageSample``."""

    sent_us: int
    sender: NodeId
    data: bytes
    """The message as it is on the wire."""
    arrivals: list[tuple[NodeId, int]]
    """Each receiver, with the time of arrival."""


class RunWork(msgspec.Struct, frozen=True, kw_only=True):
    """The traffic and CPU work of a whole run, with estimates for skipped idle time."""

    simulated: int
    """The number of messages outside skipped idle time."""
    sent: list[int]
    """The number of messages in each time bin."""
    sent_bytes: dict[str, int]
    """The size of all messages, by type."""
    cpu: dict[NodeId, CpuWork]
    sample: list[SampledMessage]


class _Reading(NamedTuple):
    """The counters' values at the end of a period."""

    since_us: int
    until_us: int
    sent: int
    busy_us: list[int]
    """The CPU time of each validator."""


class WorkLog:
    """The readings and the sampled messages of one run without faults."""

    def __init__(self, network: Network, validators: Sequence[SimHost]) -> None:
        """``validators`` is the world's own list, which grows when one joins."""
        self._network: Final = network
        self._validators: Final = validators
        self._readings: Final[list[_Reading]] = []
        self._read_us = self._next_us = 0
        """The time of the last reading, and that from which a block gets the next one."""
        self._sample: Final = MessageSample()
        network.sample = self._sample
        self.is_exact = False
        """Whether the log is closed, and equals what a replay would show. It knows nothing of
        losses, connections and downlinks, and can't split the work of several cores by kind."""
        self.simulated = 0
        """The number of messages outside skipped idle time. ``close`` sets it, and the next two."""
        self._sent_bytes: dict[type[Message], int] = {}
        self._computed: list[dict[str, int]] = []

    def on_block(self, record: Executed) -> None:
        if record.at_us > self._next_us:
            self.mark(record.at_us)

    def mark(self, at_us: int) -> None:
        """Notes the work that was simulated since the last reading."""
        self.mark_period(self._read_us, max(self._read_us, at_us))

    def mark_period(self, since_us: int, until_us: int) -> None:
        """Notes that all work since the last reading belongs to this period."""
        busy_us = [host.cpu_meter.busy_us for host in self._validators]
        sent = sum(self._network.sent.values())
        self._readings.append(_Reading(since_us, until_us, sent, busy_us))
        self._read_us = max(self._read_us, until_us)
        self._next_us = self._read_us + self._read_us // RESOLUTION

    def close(self, end_us: int) -> None:
        """Takes the last reading. The simulation may go on, but only for its checks."""
        self.mark(end_us)
        network = self._network
        network.sample = None
        self.simulated = self._readings[-1].sent - network.skipped
        self._sent_bytes = dict(network.sent_bytes)
        self._computed = [dict(host.computed) for host in self._validators]
        is_plain = not (network.ORDERED or network.has_downlinks or network.transmission.everywhere)
        has_gaps = self._sample.has_overflowed or any(network.dropped.values())
        has_cores = any(host.cores for host in self._validators)
        self.is_exact = is_plain and not has_gaps and not has_cores

    def work(self, span_us: int, max_bytes: int) -> RunWork | None:
        """Sums up a closed log for a run of this length; None if the sampled messages are larger
        than ``max_bytes``."""
        sample = []
        for sent_us, sender, message, arrivals in self._sample.messages(self._network.transmission):
            max_bytes -= message.wire_size
            if max_bytes < 0:
                return None
            sample.append(SampledMessage(sent_us, sender, encode(message), arrivals))
        sent, busy_us = self._series(TimeBins(span_us))
        sent_bytes = Counter[str]()
        for message_class, size in self._sent_bytes.items():  # several may share a name
            sent_bytes[message_class.KIND or message_class.TYPE] += size
        cpu = {}
        for index, computed in enumerate(self._computed):
            host = self._validators[index]
            cpu[host.id] = _cpu_work(host, computed, busy_us[index])
        return RunWork(
            simulated=self.simulated, sent=sent, sent_bytes=dict(sent_bytes), cpu=cpu, sample=sample
        )

    def _series(self, bins: TimeBins) -> tuple[list[int], dict[int, list[int]]]:
        """The messages in each bin, and the CPU time in each bin by the validator's index."""
        sent, sent_before = bins.empty_series(), 0
        busy_us: dict[int, list[int]] = defaultdict(bins.empty_series)
        busy_before_us: dict[int, int] = defaultdict(int)
        for reading in self._readings:
            period = reading.since_us, reading.until_us
            bins.fill(sent, *period, reading.sent - sent_before)
            sent_before = reading.sent
            for index, total_us in enumerate(reading.busy_us):
                bins.fill(busy_us[index], *period, total_us - busy_before_us[index])
                busy_before_us[index] = total_us
        return sent, busy_us


def _cpu_work(host: SimHost, computed: dict[str, int], busy_us: list[int]) -> CpuWork:
    sign_us = computed["signatures"] * host.machine.cpu.sign
    execute_us = computed["transactions"] * host.machine.cpu.execute
    verify_us = sum(busy_us) - sign_us - execute_us
    return CpuWork(sign_us=sign_us, verify_us=verify_us, execute_us=execute_us, busy_us=busy_us)
