"""Checks that light observers keep up with the chain (PBFT rule 29), as part of the liveness check.

A *light observer* is a node that neither votes nor executes blocks. It queries the validators for
proofs of the newest stable checkpoint, and of the balances and receipts of the accounts that it
watches. Its deadline counts from the first checkpoint that it has not verified:

    progress bound + number of queries * longest time of one query

The *progress bound* is the time that the liveness check allows validators for making progress.

An observer gives up on a query after one status interval (the period of the STATUS heartbeat). So
it is judged only while a round trip takes less than that, and while it is connected to a *live
quorum*: a quorum of honest, running validators that no fault impairs. ``Conditions.step_us`` is the
time to send and process one message.
"""

from bisect import bisect_right
from collections.abc import Iterator
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.checks.base import Awaited, Finding, Pending, format_exact_time, seconds
from chainsim.checks.context import RunEnd
from chainsim.checks.liveness.bounds import Conditions
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.connectivity import Quorum
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.progress_bound import ProgressBound
from chainsim.checks.liveness.rules import LivenessRules
from chainsim.checks.liveness.timing import FOREVER_US
from chainsim.support.text.names import names
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, NodeChanged, Proven, Reached
from consensus.types import NodeId, Sequence
from nodes.observer import MAX_ASSETS
from nodes.observer_round import MAX_GAP
from nodes.proof_server import MAX_HEADERS, MAX_RECEIPTS, QUESTIONS_PER_INTERVAL
from scenarios.support.rng import PPM

STOPPED: Final = "observer-stopped"
"""The trace event of an observer that has given up following the chain."""


class _Checkpoint(NamedTuple):
    sequence: Sequence
    at_us: int
    receipts: int
    """The number of receipts in the chain when the checkpoint became stable."""


class _Lag(NamedTuple):
    """A period in which an observer stayed at ``height``, although ``checkpoint`` was stable."""

    height: Sequence
    checkpoint: Sequence
    since_us: int
    due_us: int
    ended_us: int = 0
    """When the observer next verified a checkpoint; 0 if it has not yet."""


class _AwaitedBalances(NamedTuple):
    """The accounts whose balances an observer must still verify at one checkpoint."""

    checkpoint_verified_us: int
    accounts: set[str]


class ObserverProgress(LivenessRules):
    """Finds light observers that lag for too long, or that leave out a balance."""

    def __init__(self, cluster: ClusterState, bound: ProgressBound) -> None:
        super().__init__(cluster, bound)
        genesis = cluster.context.genesis
        self._stable: Final[list[_Checkpoint]] = [_Checkpoint(0, 0, 0)]
        """The stable checkpoints that observers must verify, in order, starting with genesis."""
        self._last_block_with_requests: Sequence = 0
        self._chain_height = 0
        self._receipt_count = 0
        self._verified: Final[dict[NodeId, tuple[Sequence, int]]] = {}
        """Observer -> (its verified height, when it got there), unless it has stopped."""
        self._assets: Final[set[str]] = set(genesis.currencies if genesis else ())
        """The assets that observers may ask about."""
        self._overdue: Final[dict[NodeId, _Lag]] = {}
        """The first missed deadline of each observer."""
        self._awaited: Final[dict[tuple[NodeId, Sequence], _AwaitedBalances]] = {}
        """The balances that must still be verified, by observer and checkpoint."""

    def listen(self, recorder: Recorder) -> None:
        if self._context.watchers:  # the light observers
            recorder.subscribe(Reached, self._on_milestone, ("checkpoint-stable", STOPPED))
            recorder.subscribe(Executed, self._on_executed)
            recorder.subscribe(Proven, self._on_proven)
            recorder.subscribe(NodeChanged, self._on_node_changed)
            self._cluster.before_change.append(self._check_deadlines)

    def _on_executed(self, record: Executed) -> None:
        if record.transactions and record.node in self._context.honest:
            self._last_block_with_requests = max(self._last_block_with_requests, record.sequence)
        if record.block is not None and record.sequence > self._chain_height:
            receipts = (*record.block.receipts, *record.block.system_receipts)
            self._chain_height = record.sequence
            self._receipt_count += len(receipts)
            for receipt in receipts:
                self._assets.update(posting.asset for posting in receipt.postings)

    def _on_node_changed(self, record: NodeChanged) -> None:
        if record.node in self._context.watchers and record.state == "up":
            self._verified[record.node] = 0, record.at_us

    def _on_milestone(self, record: Reached) -> None:
        if record.event == STOPPED:  # the safety check "light-observers" judges why it stopped
            self._verified.pop(record.node, None)
        elif record.node in self._context.honest and record.sequence > self._stable[-1].sequence:
            # A chain with empty blocks never stops growing. There, observers need only reach the
            # checkpoint that covers the last request.
            has_empty_blocks = self._context.conduct.empty_block_us is not None
            if self._stable[-1].sequence < self._last_block_with_requests or not has_empty_blocks:
                self._stable.append(_Checkpoint(record.sequence, record.at_us, self._receipt_count))

    def _on_proven(self, record: Proven) -> None:
        key = record.node, record.sequence
        if record.what == "blocks":
            self._on_checkpoint_verified(record.node, record.sequence, record.at_us)
        elif record.what == "balance" and key in self._awaited:
            self._awaited[key].accounts.discard(record.account)

    def _on_checkpoint_verified(self, node: NodeId, checkpoint: Sequence, now_us: int) -> None:
        self._check_deadlines(now_us)  # before the new height hides that the observer was late
        if (lag := self._overdue.get(node)) and not lag.ended_us:
            self._overdue[node] = lag._replace(ended_us=now_us)
        self._verified[node] = checkpoint, now_us
        watched = self._context.watching.get(node)
        if watched and self._could_fetch_balances(node, checkpoint):
            # An observer can watch parties too, but only accounts have balances.
            accounts = set(watched.names) - watched.parties
            self._awaited[node, checkpoint] = _AwaitedBalances(now_us, accounts)

    def _could_fetch_balances(self, node: NodeId, checkpoint: Sequence) -> bool:
        """Whether the observer had ideal conditions for fetching balances at ``checkpoint``: a live
        quorum was reachable without any loss ever since that block was decided."""
        cluster = self._cluster
        if not self._context.lossless or checkpoint not in cluster.block_us:
            return False
        if cluster.top >= checkpoint + self._context.parameters.checkpoint_interval:
            return False  # the validators may have dropped this state for a newer one
        decided_us = cluster.block_us[checkpoint]
        return any(
            since_us == decided_us
            and conditions.delivery_ppm == PPM  # no message was lost
            and all(cluster.connectivity.is_clear(node, member) for member in quorum.members)
            for quorum, since_us, conditions in self._responsive_quorums(node, decided_us)
        )

    def _responsive_quorums(
        self, node: NodeId, since_us: int
    ) -> Iterator[tuple[Quorum, int, Conditions]]:
        """Yield each live quorum whose answers reach the observer ``node`` in time.

        With it come the time since which it has been reachable (``since_us`` at the earliest), and
        the network's delay and loss since then.
        """
        cluster = self._cluster
        if node in cluster.wrong_clocks:
            return
        for quorum in cluster.connectivity.quorums():
            connected_us = cluster.connectivity.connected_since(node, quorum)
            if connected_us is not None:
                start_us = max(since_us, connected_us)
                conditions = cluster.bounds.conditions(quorum.members | {node}, start_us)
                round_trip_us = 2 * conditions.step_us
                if round_trip_us < self._context.parameters.status_interval_us:
                    yield quorum, start_us, conditions

    def _max_queries(self, node: NodeId, height: Sequence, start_us: int) -> int:
        """The maximum number of queries with which an observer at ``height`` verifies the newest
        checkpoint that was stable at ``start_us``."""
        stable = self._stable
        target = stable[bisect_right(stable, start_us, key=attrgetter("at_us")) - 1]
        lowest = max(height, target.sequence - MAX_GAP)  # an observer skips older blocks
        first = stable[bisect_right(stable, lowest, key=attrgetter("sequence")) - 1]
        header_queries = 1 + (target.sequence - first.sequence) // MAX_HEADERS
        # An answer with receipts ends after MAX_HEADERS blocks, or when the next block won't fit.
        # In the latter case, two successive answers together hold more than MAX_RECEIPTS.
        receipt_queries = header_queries + 2 * (target.receipts - first.receipts) // MAX_RECEIPTS
        balance_queries = min(MAX_ASSETS, len(self._assets))
        watched = self._context.watching.get(node)
        watched_count = len(watched.names) if watched else 0
        # Certified states: one query for each past change of the validator set, and two more.
        state_queries = self._cluster.connectivity.committee.epoch + 2
        return state_queries + header_queries + watched_count * (receipt_queries + balance_queries)

    def _longest_query_us(self, node: NodeId, quorum: Quorum, conditions: Conditions) -> int:
        """The longest time of one query, which may try every node and time out on faulty ones."""
        cluster, interval_us = self._cluster, self._context.parameters.status_interval_us
        servers = self._context.honest.union(*(committee.ids for committee in cluster.epochs.all()))
        answering = 0
        if self._context.lossless and conditions.delivery_ppm == PPM:
            answering = sum(cluster.connectivity.is_clear(node, peer) for peer in quorum.members)
        silent = len(servers) - answering
        rate_limit_us = interval_us // QUESTIONS_PER_INTERVAL  # validators ration their answers
        answer_us = 2 * conditions.step_us + rate_limit_us
        return conditions.with_loss(answering * answer_us + silent * interval_us)

    def _lagging_observers(self, before_us: int = FOREVER_US) -> Iterator[tuple[NodeId, _Lag]]:
        """Yield each observer that began to lag before ``before_us``, with its deadline.

        Observers that are overdue already, or have no responsive quorum, are left out.
        """
        for node, (height, verified_us) in self._verified.items():
            if height >= self._stable[-1].sequence or node in self._overdue:
                continue
            awaited = self._stable[bisect_right(self._stable, height, key=attrgetter("sequence"))]
            since_us = max(verified_us, awaited.at_us)
            if since_us >= before_us:
                continue
            if responsive := next(self._responsive_quorums(node, since_us), None):
                quorum, since_us, conditions = responsive
                due_us = since_us + self._bound.progress_us(quorum, since_us, node)
                queries = self._max_queries(node, height, due_us)
                due_us += queries * self._longest_query_us(node, quorum, conditions)
                yield node, _Lag(height, awaited.sequence, since_us, due_us)

    def _check_deadlines(self, now_us: int) -> None:
        # A lag that is younger than the shortest possible bound can't be overdue.
        lagging = self._lagging_observers(now_us - self._cluster.bounds.shortest_us)
        self._overdue.update([(node, lag) for node, lag in lagging if lag.due_us < now_us])

    def is_pending(self, now_us: int) -> bool:
        """Whether an observer lags, and its deadline is still ahead."""
        return any(lag.due_us >= now_us for _, lag in self._lagging_observers())

    def pending(self, end: RunEnd) -> list[Pending]:
        return [Pending(Awaited.BLOCK, node) for node, _ in self._lagging_observers()]

    def at_end(self, end: RunEnd) -> Iterator[Finding]:
        now_us = end.at_us
        for (node, height), (at_us, missing) in self._awaited.items():
            # An interruption may have come between an observer's last checkpoint and its balances.
            # If the user interrupted the run, the newest checkpoint's balances may be on their way.
            was_cut_short = end.interrupted and self._verified.get(node) == (height, at_us)
            if missing and not was_cut_short:
                what = (
                    f"verified no balance of {names(sorted(missing))}, though no fault prevented it"
                )
                yield Finding(at_us, node, height, what, Failure.LAGGARD)
        self._check_deadlines(now_us)
        for node, lag in self._overdue.items():
            what = (
                f"has not verified checkpoint {lag.checkpoint} or a later one for "
                f"{seconds((lag.ended_us or now_us) - lag.since_us)}: a live quorum has been "
                f"within reach since {format_exact_time(self._context.clock, lag.since_us)}, and "
                f"the bound is {seconds(lag.due_us - lag.since_us)}"
            )
            yield Finding(lag.due_us, node, lag.height, what, Failure.LAGGARD)
