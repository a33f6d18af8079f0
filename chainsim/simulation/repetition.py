"""Keeps a run's statistics right when idle time is skipped.

An idle network repeats the same messages in every period. The module ``skipping`` simulates one
period as a *sample*, and jumps over the following ones. This module adds the sample's message
counts and busy times to the statistics once for each skipped period.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.scheduler import FaultScheduler
from chainsim.simulation.meter import Meter
from chainsim.trace.records import MessageMoved, Repeated, Worked
from consensus.messages import Request
from consensus.types import NodeId


class Totals(NamedTuple):
    """The simulation's counters at one moment."""

    at_us: int
    counts: list[dict[Any, int]]
    """Copies of ``Repetition._counters``; the first counts the sent messages."""
    busy_us: list[int]
    """The busy times of all validators' resources."""


class Repetition:
    """Samples the traffic and work of a period, and adds them to the totals for skipped time."""

    def __init__(self, world: Cluster, faults: FaultScheduler) -> None:
        self._world: Final = world
        self._faults: Final = faults
        self._records: list[MessageMoved | Worked] = []
        """The detailed records of the sampled period, if anyone subscribes to them."""
        self._is_recording = False
        self._added: Final[tuple[Counter[Any], ...]] = Counter(), Counter(), Counter()
        """The (sent, bytes, dropped) counts from ``add_broadcasts``. ``totals`` subtracts them, so
        that they aren't repeated as part of a sample."""

    def listen(self) -> None:
        """Subscribe to the detailed records that other subscribers already want."""
        recorder = self._world.recorder
        for kind, is_wanted in ((MessageMoved, recorder.messages), (Worked, recorder.work)):
            if is_wanted:
                recorder.subscribe(kind, self._keep_record, in_order=False)

    def _keep_record(self, record: MessageMoved | Worked) -> None:
        if self._is_recording:
            self._records.append(record)

    def begin_sample(self) -> None:
        """Replace the kept records by those from now on."""
        self._records, self._is_recording = [], True

    def end_sample(self) -> None:
        self._is_recording = False

    def totals(self, now_us: int) -> Totals:
        counts = [dict(counter) for counter in self._counters()]
        for counter, added in zip(counts, self._added, strict=False):
            for key, count in added.items():
                counter[key] -= count
        return Totals(now_us, counts, [meter.busy_us for meter in self._meters()])

    def repeat(self, first: Totals, last: Totals, since_us: int, times: int) -> None:
        """Add the sample between ``first`` and ``last`` to the statistics ``times`` times, for the
        skipped time that begins at ``since_us``."""
        log = self._world.work_log
        if log is not None:
            log.mark(since_us)
        for counter, before, after in zip(self._counters(), first.counts, last.counts, strict=True):
            for key, count in after.items():
                counter[key] += times * (count - before.get(key, 0))
        sent = sum(last.counts[0].values()) - sum(first.counts[0].values())
        self._world.network.skipped += times * sent
        period_us = last.at_us - first.at_us
        for meter, start_us, end_us in zip(
            self._meters(), first.busy_us, last.busy_us, strict=True
        ):
            meter.repeat(since_us, period_us, times, end_us - start_us)
        until_us = since_us + times * period_us
        if log is not None:
            log.mark_period(since_us, until_us)
        self._world.recorder.detail(Repeated(until_us, "", since_us, times, tuple(self._records)))

    def add_broadcasts(
        self,
        sender: NodeId,
        receivers: Sequence[NodeId],
        repeats: Sequence[tuple[Request, int]],
        since_us: int,
        until_us: int,
    ) -> None:
        """Count the retransmissions that a client would have broadcast in skipped time. ``repeats``
        pairs each request with its number of retransmissions."""
        network, recorder = self._world.network, self._world.recorder
        total, cause = sum(times for _, times in repeats), network.RECEIVER_DOWN
        down = [id_ for id_ in receivers if not network.hosts[id_].up]
        up = [id_ for id_ in receivers if id_ not in down]
        network.skipped += total * len(receivers)
        size = sum(times * request.wire_size for request, times in repeats)
        live = network.sent, network.sent_bytes, network.dropped
        for sent, sent_bytes, dropped in (live, self._added):
            sent[Request] += total * len(receivers)
            sent_bytes[Request] += size * len(receivers)
            dropped[Request, cause] += total * len(down)
        if not recorder.messages:
            return
        for request, times in repeats:
            fields = *request.slot(), request.wire_size
            records = tuple(
                MessageMoved(since_us, sender, what, Request.TYPE, peer, *fields, why)
                for what, peers, why in (("sent", receivers, ""), ("dropped", down, cause))
                for peer in peers
            )
            records += tuple(
                MessageMoved(since_us, id_, "delivered", Request.TYPE, sender, *fields)
                for id_ in up
            )
            recorder.detail(Repeated(until_us, "", since_us, times, records))

    def _counters(self) -> list[dict[Any, int]]:
        """All live counters that grow in idle time: of traffic, of CPU work, and of the active
        faults' effects."""
        network = self._world.network
        touched = [window.touched for window in self._faults.active]
        effects = (fault.counts for fault in touched)
        deeds = (node.counts for fault in touched for node in fault.nodes.values())
        traffic = network.sent, network.sent_bytes, network.dropped, network.transmission.duplicated
        computed = (host.computed for host in self._world.validators)
        return [*traffic, *computed, self._world.rejected, *effects, *deeds]

    def _meters(self) -> list[Meter]:
        return [meter for host in self._world.validators for meter in host.meters()]
