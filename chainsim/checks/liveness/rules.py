"""Base classes for the parts of the liveness checks that each test a few rules of a protocol.

A subclass of ``LivenessRules`` subscribes to records of the run's trace, and returns its violations
(``Finding``) at the end. ``profiles.py`` lists the subclasses that apply to each protocol. This
module also has the simplest one, ``Invariants``.
"""

from collections.abc import Iterable
from typing import Final

from chainsim.checks.base import Finding, Pending, Words
from chainsim.checks.context import RunEnd
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.pending_work import PendingWork
from chainsim.checks.liveness.progress_bound import ProgressBound
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Inconsistent, Reached, Record, TimerExpired
from consensus.types import NodeId, Sequence


class LivenessRules:
    """Follows the trace, and finds the nodes that break some rules of their protocol."""

    def __init__(self, cluster: ClusterState, bound: ProgressBound) -> None:
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self._bound: Final = bound
        self._first: Final[dict[NodeId, Finding]] = {}
        """Each node's first violation during the run."""

    def listen(self, recorder: Recorder) -> None:
        """Subscribe to the trace. Called again if the run gets extra time to recover."""

    def at_end(self, end: RunEnd) -> Iterable[Finding]:
        """All violations, including those that only the final state shows."""
        return self._first.values()

    def pending(self, end: RunEnd) -> Iterable[Pending]:
        """The events that are still due at the end; a longer run without them would fail."""
        return ()

    def harmless(self) -> Iterable[Finding]:
        """Breaches of these rules that caused no visible harm, and so don't fail the check."""
        return ()


class ChangeRules(LivenessRules):
    """Base class of the rules on whether a validator had a valid cause for a view change."""

    def __init__(self, cluster: ClusterState, bound: ProgressBound, pending: PendingWork) -> None:
        super().__init__(cluster, bound)
        self._pending: Final = pending

    def objection(self, record: Reached, last: Record | None, *, is_forced: bool) -> Words:
        """Explain why a view change has no valid cause; empty if it has one. ``last`` is the
        validator's preceding event. ``is_forced`` says that ``last`` is a timer that a fault has
        cut short, so that its length proves nothing."""
        raise NotImplementedError

    def forget(self, last: Sequence) -> None:
        """Free the state kept for block heights up to ``last``."""

    def _is_early(self, timer: TimerExpired, start_us: int, timeout_us: int) -> bool:
        """Whether a timer expired less than ``timeout_us`` after ``start_us``. This is excused, and
        so False, if the node's clock is faulty or its health has changed since the start."""
        cluster, node = self._cluster, timer.node
        # The trace may have recorded the start later than the node set its timer.
        earliest_us = start_us - cluster.bounds.record_lag_us(node, start_us - timeout_us)
        return (
            timer.at_us < earliest_us + timeout_us
            and cluster.has_reliable_timers(node)
            and cluster.connectivity.since_us(node) <= max(0, earliest_us)
        )


class Invariants(LivenessRules):
    """Collects the invariants that honest PBFT and QBFT replicas report as broken."""

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Inconsistent, self._on_record)

    def _on_record(self, record: Inconsistent) -> None:
        node = record.node
        if node in self._context.honest and node not in self._first:
            height = self._cluster.validators[node].height
            self._first[node] = Finding(record.at_us, node, height, record.what, Failure.LAPSE)
