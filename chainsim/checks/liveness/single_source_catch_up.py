"""Checks that a lagging node catches up as long as it can reach one honest, up-to-date validator.

Blocks and states come with certificates, so a lagging node (a *laggard*) needs no quorum to fetch
them. It has a *way back* if some validator at the tip of the chain, the *source*, has the blocks
or the state that it needs next, and their link carries the messages that fetch them. The laggard
must then make progress by a deadline. One link may be too slow to keep up with a growing chain, so
the time is counted from the source's last block.

This part of the liveness check tests rules 17 and 22 of the project's PBFT specification.
``progress.py`` judges the laggards that can reach a quorum.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from chainsim.checks.base import Awaited, Finding, Pending, format_exact_time, seconds
from chainsim.checks.context import RunEnd
from chainsim.checks.liveness.bounds import REJOIN_INTERVALS
from chainsim.checks.liveness.catching_up import PIECES_FETCHED
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.progress_bound import ProgressBound
from chainsim.checks.liveness.rules import LivenessRules
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Installed, Reached
from consensus.messages import CertifiedBatch, FetchState, State, StateProof, Status
from consensus.types import NodeId, Sequence
from scenarios.support.rng import PPM

BY_BLOCKS: Final = frozenset((Status.TYPE, StateProof.TYPE, CertifiedBatch.TYPE))
BY_STATE: Final = frozenset((Status.TYPE, StateProof.TYPE, FetchState.TYPE, State.TYPE))
"""The message types needed to catch up block by block, and by a state transfer."""
_STABLE: Final = "checkpoint-stable"
_HALTED: Final = "halted"


def intervals_per_step(members: int) -> int:
    """The number of status intervals (heartbeats) within which a laggard must make some progress.

    Each of the ``members`` validators adds three intervals: one in which it is the peer that should
    answer first, and two for which it may then leave the laggard's request unanswered.
    """
    return REJOIN_INTERVALS + 3 * members


class WayBack(LivenessRules):
    """Reports laggards that are cut off from every working quorum, have a source, and still make no
    progress in time."""

    def __init__(self, cluster: ClusterState, bound: ProgressBound) -> None:
        super().__init__(cluster, bound)
        self._stable: Final[dict[NodeId, Sequence]] = {}
        """The last stable checkpoint of each node."""
        self._installed: Final[dict[NodeId, Sequence]] = {}
        """The height of the last snapshot that each node has installed. The node may lack the
        blocks up to that height, and so can't serve them."""
        self._progress_us: Final[dict[NodeId, int]] = {}
        """When each node last made progress other than a block: it fetched pieces of a snapshot, or
        a checkpoint became stable."""
        self._halted: Final[set[NodeId]] = set()
        self._shortest_us: Final = REJOIN_INTERVALS * self._context.parameters.status_interval_us
        """No deadline is shorter than this, so nothing can be overdue sooner after a block."""
        # Deadlines are fair only if the trace records every loss and delay (``lossless``).
        if self._context.lossless:
            cluster.before_change.append(self._check_deadlines)

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Reached, self._on_milestone, (_STABLE, _HALTED, PIECES_FETCHED))
        recorder.subscribe(Installed, self._on_installed)

    def _on_milestone(self, record: Reached) -> None:
        self._progress_us[record.node] = record.at_us
        if record.event == _STABLE:
            self._stable[record.node] = record.sequence
        elif record.event == _HALTED:
            self._halted.add(record.node)

    def _on_installed(self, record: Installed) -> None:
        self._installed[record.node] = record.sequence

    def at_end(self, end: RunEnd) -> Iterable[Finding]:
        if self._context.lossless:
            self._check_deadlines(end.at_us)
        return super().at_end(end)

    def pending(self, end: RunEnd) -> Iterator[Pending]:
        """Yield the laggards that have a source, and are still behind when the run ends."""
        members = self._cluster.connectivity.committee.ids
        for node, height in self._cluster.behind(end):
            if self._is_fit(node) and any(self._is_source(peer, node, height) for peer in members):
                yield Pending(Awaited.BLOCK, node)

    def _check_deadlines(self, now_us: int) -> None:
        """Check the deadline of each laggard that is connected to no quorum, for each source."""
        cluster, connectivity = self._cluster, self._cluster.connectivity
        if now_us - cluster.block_us[cluster.top] < self._shortest_us:
            return
        for node, height, _ in cluster.laggards():
            connected_us = (
                connectivity.connected_since(node, quorum) for quorum in connectivity.quorums()
            )
            if self._is_fit(node) and all(since_us is None for since_us in connected_us):
                for source in connectivity.committee.ids:
                    if self._is_source(source, node, height):
                        self._check_deadline(node, source, now_us)

    def _is_fit(self, node: NodeId) -> bool:
        """Whether the node can be held to a deadline: it is not impaired, and has not halted."""
        return self._cluster.has_reliable_timers(node) and node not in self._halted

    def _is_source(self, source: NodeId, node: NodeId, height: Sequence) -> bool:
        """Whether ``source`` offers a way back to ``node``, which is at ``height``."""
        cluster = self._cluster
        needs_state = self._stable.get(source, 0) - height > self._context.parameters.window
        return (
            source in self._context.honest
            and self._is_fit(source)
            and cluster.validators[source].height == cluster.top
            and all(source in committee for committee in cluster.epochs.all())
            and (needs_state or self._installed.get(source, 0) <= height)
            and cluster.connectivity.carries(node, source, BY_STATE if needs_state else BY_BLOCKS)
        )

    def _check_deadline(self, node: NodeId, source: NodeId, now_us: int) -> None:
        """Record a violation if ``node`` has made no progress for too long despite ``source``."""
        cluster, pair = self._cluster, (node, source)
        # The wait restarts with each change of the network, and with any progress of either node.
        since_us = max(
            cluster.connectivity.changed_us,
            cluster.connectivity.impaired_us,
            *(cluster.validators[id_].height_us for id_ in pair),
            *(self._progress_us.get(id_, 0) for id_ in pair),
        )
        conditions = cluster.bounds.conditions(pair, since_us)
        interval_us = self._context.parameters.status_interval_us + conditions.step_us
        bound_us = intervals_per_step(cluster.connectivity.committee.n) * interval_us
        bound_us = max(bound_us + self._context.link_recovery_us, self._context.within_us or 0)
        if conditions.delivery_ppm == PPM and since_us + bound_us < now_us:
            what = (
                f"came no closer to height {cluster.top} within {seconds(bound_us)}, although "
                f"{source} could have served it since "
                f"{format_exact_time(self._context.clock, since_us)}; "
                "one honest source is enough (rules 17 and 22)"
            )
            height = cluster.validators[node].height
            finding = Finding(since_us + bound_us, node, height, what, Failure.LAGGARD)
            self._first.setdefault(node, finding)
