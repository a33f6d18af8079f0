"""Light observers keep up: each verifies the newest stable checkpoint, with the balances that it
watches (PBFT rule 29).

An observer waits one status interval for an answer, however slow the network is. So it is judged
only while it is connected to a live quorum and a round trip takes less than that. Its
deadline counts from the first checkpoint that it has not verified, however many follow.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.checks.base import Awaited, Finding, Pending, moment, seconds
from chainsim.checks.context import RunEnd
from chainsim.checks.liveness.bounds import FOREVER_US, Conditions
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.connectivity import Quorum
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.progress_bound import ProgressBound
from chainsim.checks.liveness.rules import Rules
from chainsim.support.text.names import names
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, NodeChanged, Proven, Reached
from consensus.types import NodeId, Sequence
from nodes.observer import MAX_ASSETS
from nodes.observer_round import MAX_GAP
from nodes.proof_server import MAX_HEADERS, MAX_RECEIPTS, QUESTIONS_PER_INTERVAL
from scenarios.support.rng import PPM

STOPPED: Final = "observer-stopped"


class _Checkpoint(NamedTuple):
    sequence: Sequence
    at_us: int
    receipts: int
    """The number of receipts in the chain when the checkpoint became stable."""


class _Gap(NamedTuple):
    """A period in which an observer at ``height`` could have verified ``checkpoint``."""

    height: Sequence
    checkpoint: Sequence
    since_us: int
    due_us: int
    ended_us: int = 0


class ObserverProgress(Rules):
    """Finds light observers that lag for too long, or that leave out a balance."""

    def __init__(self, cluster: ClusterState, bound: ProgressBound) -> None:
        super().__init__(cluster, bound)
        genesis = cluster.context.genesis
        self._stable: Final[list[_Checkpoint]] = [_Checkpoint(0, 0, 0)]
        """The checkpoints that became stable at an honest validator. Empty
        blocks never end, so checkpoints after the one that covers the last request don't count."""
        self._last_request: Sequence = 0
        self._top = self._receipts = 0
        """The height of the chain, and the receipts in it."""
        self._heights: Final[dict[NodeId, tuple[Sequence, int]]] = {}
        """The verified height of each observer that has not stopped, and since when."""
        self._assets: Final[set[str]] = set(genesis.currencies if genesis else ())
        """The assets that observers may ask about."""
        self._gaps: Final[dict[NodeId, _Gap]] = {}
        """The first missed deadline of each observer."""
        self._unproven: Final[dict[tuple[NodeId, Sequence], tuple[int, set[str]]]] = {}
        """(observer, checkpoint) -> when it was verified, and the balances that must follow."""

    def listen(self, recorder: Recorder) -> None:
        if self._context.watchers:
            recorder.subscribe(Reached, self._on_milestone, ("checkpoint-stable", STOPPED))
            recorder.subscribe(Executed, self._on_executed)
            recorder.subscribe(Proven, self._on_proven)
            recorder.subscribe(NodeChanged, self._on_process)
            self._cluster.before_change.append(self._check_deadlines)

    def _on_executed(self, record: Executed) -> None:
        if record.transactions and record.node in self._context.honest:
            self._last_request = max(self._last_request, record.sequence)
        if record.block is not None and record.sequence > self._top:
            receipts = (*record.block.receipts, *record.block.system_receipts)
            self._top, self._receipts = record.sequence, self._receipts + len(receipts)
            self._assets.update(posting.asset for it in receipts for posting in it.postings)

    def _on_process(self, record: NodeChanged) -> None:
        if record.node in self._context.watchers and record.state == "up":
            self._heights[record.node] = 0, record.at_us

    def _on_milestone(self, record: Reached) -> None:
        if record.event == STOPPED:  # the check light-observers judges the reason
            self._heights.pop(record.node, None)
        elif record.node in self._context.honest and record.sequence > self._stable[-1].sequence:
            is_endless = self._context.conduct.empty_block_us is not None
            if self._stable[-1].sequence < self._last_request or not is_endless:
                self._stable.append(_Checkpoint(record.sequence, record.at_us, self._receipts))

    def _on_proven(self, record: Proven) -> None:
        key = record.node, record.sequence
        if record.what == "blocks":
            self._check_deadlines(record.at_us)
            if (gap := self._gaps.get(record.node)) and not gap.ended_us:
                self._gaps[record.node] = gap._replace(ended_us=record.at_us)
            self._heights[record.node] = record.sequence, record.at_us
            settings = self._context.watching.get(record.node)
            if settings and self._could_fetch_balances(*key):
                self._unproven[key] = record.at_us, set(settings.names) - settings.parties
        elif record.what == "balance" and key in self._unproven:
            self._unproven[key][1].discard(record.account)

    def _could_fetch_balances(self, node: NodeId, checkpoint: Sequence) -> bool:
        """Whether nothing could have kept an observer from fetching balances at ``checkpoint``."""
        cluster = self._cluster
        if not self._context.lossless or checkpoint not in cluster.block_us:
            return False
        return cluster.top < checkpoint + self._context.parameters.checkpoint_interval and any(
            since_us == cluster.block_us[checkpoint]
            and conditions.delivery_ppm == PPM
            and all(cluster.connectivity.is_clear(node, member) for member in quorum.members)
            for quorum, since_us, conditions in self._served(node, cluster.block_us[checkpoint])
        )

    def _served(self, node: NodeId, since_us: int) -> Iterator[tuple[Quorum, int, Conditions]]:
        """Yield each live quorum that can answer an observer in time, with its start and delays."""
        cluster = self._cluster
        for quorum in () if node in cluster.wrong_clocks else cluster.connectivity.quorums():
            connected_us = cluster.connectivity.connected_since(node, quorum)
            if connected_us is not None:
                start_us = max(since_us, connected_us)
                conditions = cluster.bounds.conditions(quorum.members | {node}, start_us)
                if 2 * conditions.step_us < self._context.parameters.status_interval_us:
                    yield quorum, start_us, conditions

    def _queries(self, node: NodeId, height: Sequence, start_us: int) -> int:
        """The maximum number of queries that an observer at ``height`` needs to catch up."""
        stable = self._stable
        last = stable[bisect_right(stable, start_us, key=attrgetter("at_us")) - 1]
        lowest = max(height, last.sequence - MAX_GAP)
        first = stable[bisect_right(stable, lowest, key=attrgetter("sequence")) - 1]
        pages = 1 + (last.sequence - first.sequence) // MAX_HEADERS
        # Two successive answers with receipts hold more than one answer could.
        each = pages + 2 * (last.receipts - first.receipts) // MAX_RECEIPTS
        each += min(MAX_ASSETS, len(self._assets))
        settings = self._context.watching.get(node)
        watched = len(settings.names) if settings else 0
        return self._cluster.connectivity.committee.epoch + 2 + pages + watched * each

    def _query_us(self, node: NodeId, quorum: Quorum, conditions: Conditions) -> int:
        """The longest time of one query, which may try every node and time out on faulty ones."""
        cluster, interval_us = self._cluster, self._context.parameters.status_interval_us
        nodes = self._context.honest.union(*(it.ids for it in cluster.epochs.all()))
        is_reliable = self._context.lossless and conditions.delivery_ppm == PPM
        prompt = sum(
            is_reliable and cluster.connectivity.is_clear(node, it) for it in quorum.members
        )
        round_trip_us = 2 * conditions.step_us + interval_us // QUESTIONS_PER_INTERVAL
        return conditions.with_loss(prompt * round_trip_us + (len(nodes) - prompt) * interval_us)

    def _deadlines(self, before_us: int = FOREVER_US) -> Iterator[tuple[NodeId, _Gap]]:
        """Yield the observers that have lagged since ``before_us``, each with its deadline."""
        for node, (height, height_us) in self._heights.items():
            if height >= self._stable[-1].sequence or node in self._gaps:
                continue
            next_ = self._stable[bisect_right(self._stable, height, key=attrgetter("sequence"))]
            since_us = max(height_us, next_.at_us)
            if since_us < before_us and (found := next(self._served(node, since_us), None)):
                quorum, since_us, conditions = found
                due_us = since_us + self._bound.progress_us(quorum, since_us, node)
                due_us += self._queries(node, height, due_us) * self._query_us(
                    node, quorum, conditions
                )
                yield node, _Gap(height, next_.sequence, since_us, due_us)

    def _check_deadlines(self, now_us: int) -> None:
        lagging = self._deadlines(now_us - self._cluster.bounds.shortest_us)
        self._gaps.update([(node, gap) for node, gap in lagging if gap.due_us < now_us])

    def is_pending(self, now_us: int) -> bool:
        """Whether an observer lags, and its deadline is still ahead."""
        return any(gap.due_us >= now_us for _, gap in self._deadlines())

    def pending(self, end: RunEnd) -> list[Pending]:
        return [Pending(Awaited.BLOCK, node) for node, _ in self._deadlines()]

    def at_end(self, end: RunEnd) -> Iterator[Finding]:
        now_us = end.at_us
        for (node, height), (at_us, missing) in self._unproven.items():
            may_follow = end.interrupted and self._heights.get(node) == (height, at_us)
            if missing and not may_follow:
                what = (
                    f"verified no balance of {names(sorted(missing))}, though no fault prevented it"
                )
                yield Finding(at_us, node, height, what, Failure.LAGGARD)
        self._check_deadlines(now_us)
        for node, gap in self._gaps.items():
            what = (
                f"has not verified checkpoint {gap.checkpoint} or a later one for "
                f"{seconds((gap.ended_us or now_us) - gap.since_us)}: a live quorum has been "
                f"within reach since {moment(self._context.clock, gap.since_us)}, and the bound "
                f"is {seconds(gap.due_us - gap.since_us)}"
            )
            yield Finding(gap.due_us, node, gap.height, what, Failure.LAGGARD)
