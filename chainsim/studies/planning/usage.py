"""Counts a run's traffic, and the CPU work of the nodes that keep the ledger.

``chainsim costs`` and ``run --vary`` attach a ``Meter`` to a simulation to get these totals.
"""

from collections import Counter
from collections.abc import Callable
from typing import Final

import msgspec
from msgspec.structs import asdict

from chainsim.runs.follow_ups.loads.utilisation import is_withdrawn
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MessageMoved, Repeated, Worked
from consensus.types import NodeId
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario


class Work(msgspec.Struct, kw_only=True):
    """A node's signature counts, CPU time and traffic."""

    signatures: int = 0
    verifications: int = 0
    busy_us: int = 0
    sent_bytes: int = 0
    received_bytes: int = 0
    """The traffic that arrived at the node; lost messages count only for their sender."""


def combined(formula: Callable[[int, int], int], one: Work, other: Work) -> Work:
    """Combines two ``Work`` values field by field with ``formula``."""
    return Work(**{name: formula(n, getattr(other, name)) for name, n in asdict(one).items()})


class Meter:
    """Sums a simulation's CPU work and traffic from its trace records."""

    def __init__(self, scenario: Scenario) -> None:
        self._nodes: Final = [node.id for node in all_ledger_nodes(scenario)]
        self.restart(0)
        self.recorder: Final = Recorder()
        self.recorder.subscribe(MessageMoved, self._on_moved, in_order=False)
        self.recorder.subscribe(Worked, self._on_worked, in_order=False)
        self.recorder.subscribe(Repeated, self._on_repeated)

    def restart(self, since_us: int) -> None:
        """Forgets the sums so far, and counts from ``since_us`` on."""
        self._since_us = since_us
        self.work = {id_: Work() for id_ in self._nodes}
        self.messages: Counter[tuple[NodeId, NodeId]] = Counter()
        self.bytes: Counter[tuple[NodeId, NodeId]] = Counter()
        """Bytes sent, by (sender, receiver)."""

    def _on_moved(self, record: MessageMoved) -> None:
        if record.at_us >= self._since_us:
            self._add_message(record, 1)

    def _on_worked(self, record: Worked) -> None:
        if record.at_us >= self._since_us:
            self._add_work(record, 1)

    def _on_repeated(self, repeated: Repeated) -> None:
        """Counts an idle period that the simulator skipped, as repetitions of one round of records.

        Only the part of the period after ``since_us`` counts.
        """
        measured_us = max(0, repeated.at_us - max(repeated.since_us, self._since_us))
        times = repeated.times * measured_us // (repeated.at_us - repeated.since_us)
        for record in repeated.records:
            if isinstance(record, Worked):
                self._add_work(record, times)
            else:
                self._add_message(record, times)

    def _add_message(self, record: MessageMoved, times: int) -> None:
        if record.what == "delivered":
            if receiver := self.work.get(record.node):
                receiver.received_bytes += times * record.size
        # A withdrawn message was counted as sent, but then dropped as a copy of a queued one.
        elif record.what == "sent" or is_withdrawn(record):
            count = times if record.what == "sent" else -times
            link = record.node, record.peer
            self.messages[link] += count
            self.bytes[link] += count * record.size
            if sender := self.work.get(record.node):
                sender.sent_bytes += count * record.size

    def _add_work(self, record: Worked, times: int) -> None:
        work = self.work.get(record.node)
        if work is not None:
            work.signatures += times * record.signatures
            work.verifications += times * record.verifications
            work.busy_us += times * record.busy_us
