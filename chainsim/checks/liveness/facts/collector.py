"""Records what validators do during a run, in order to describe a stall (an overlong wait).

The liveness check can't name the cause of a stall if it can't read the protocol's messages. It then
reports facts instead: which faults were active, which timers fired, and which messages still flow.
They come from the validators' *steps*: a tuple (time, node, event, effects) for each handled event.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from chainsim.checks.liveness.causes import Wait
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.facts.claims import last_claims, vote_conflicts
from chainsim.checks.liveness.facts.messages import Traffic, kind_of
from chainsim.checks.liveness.facts.timers import Timers
from chainsim.checks.stall_facts import (
    ByzantineActs,
    FaultPeriod,
    NodeFacts,
    Nodes,
    RequestFacts,
    StallFacts,
)
from chainsim.trace.activity import Activity, Step
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged, NodeChanged, Skipped, TimerExpired
from consensus.declaration import LEADER_ELECTED
from consensus.declaring.external import NOTE, token_of
from consensus.effects import Milestone, Send
from consensus.events import Boot
from consensus.types import NodeId

Requests = set[tuple[str, int]]
"""Requests by party and number."""


class Collector:
    """Keeps the faults, restarts and steps that the description of a stall needs."""

    def __init__(self, cluster: ClusterState) -> None:
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self._activity: Final = Activity()
        self._active: Final[dict[int, FaultPeriod]] = {}
        self._ended: Final[list[FaultPeriod]] = []
        self._boots_us: Final[dict[NodeId, list[int]]] = defaultdict(list)

    def listen(self, recorder: Recorder) -> None:
        recorder.activity = self._activity
        recorder.subscribe(FaultChanged, self._on_fault)
        recorder.subscribe(NodeChanged, self._on_process)
        recorder.subscribe(TimerExpired, self._on_timer)
        recorder.subscribe(Skipped, self._on_skip)

    def _on_fault(self, record: FaultChanged) -> None:
        index, faults = record.index, self._context.faults
        if record.active:
            behaviour = getattr(faults[index], "behaviour", "") if index < len(faults) else ""
            began = FaultPeriod(index, record.kind, behaviour, record.nodes, record.at_us)
            self._active[index] = began
        elif period := self._active.pop(index, None):
            self._ended.append(replace(period, until_us=record.at_us))

    def _on_process(self, record: NodeChanged) -> None:
        if record.state == "up":
            self._boots_us[record.node].append(record.at_us)

    def _on_timer(self, _record: TimerExpired) -> None:
        """When the store of steps is full, drop those that no current wait needs."""
        if self._activity.is_full:
            cluster = self._cluster
            waits = *cluster.requests.oldest(), *cluster.laggards()
            # A wait begins with (node, request number).
            running = (wait[:2] for wait in waits if wait[0] in cluster.connectivity.running)
            starts_us = (self._last_progress_us(*wait) for wait in running)
            self._activity.trim(min(starts_us, default=cluster.block_us[cluster.top]))

    def _on_skip(self, record: Skipped) -> None:
        if not record.node:  # the simulator skipped idle time; that gap would look like silence
            self._activity.steps = []

    def _last_progress_us(self, node: NodeId, number: int) -> int:
        """The time from which to describe a wait. For a validator, that is when its latest block
        was decided. For a client, it is the last block or its request, whichever came first."""
        cluster = self._cluster
        if node in self._context.honest:
            height = cluster.validators[node].height
            return cluster.block_us.get(height, cluster.validators[node].height_us)
        decided_us = cluster.block_us[cluster.top]
        return min(decided_us, cluster.requests.sent.get(node, {}).get(number, decided_us))

    def snapshot(self, wait: Wait) -> Callable[[], StallFacts]:
        """Capture the present state, which is cheap. Return a function that does the slow analysis
        of the steps, to be called only if the stall is reported."""
        cluster, steps = self._cluster, self._activity.steps
        from_us = self._last_progress_us(wait.node, wait.number)
        observed_us = steps[0][0] if steps else wait.now_us
        recent_us = max(observed_us, wait.recent_us)
        ended = (period for period in self._ended if (period.until_us or 0) >= from_us)
        faults = sorted((*ended, *self._active.values()), key=lambda period: period.from_us)
        committee = cluster.connectivity.committee
        state = StallFacts(
            height=cluster.top,
            decided_us=cluster.block_us[cluster.top],
            from_us=from_us,
            recent_us=recent_us,
            observed_us=observed_us,
            quorum=committee.quorum,
            faults=tuple(faults),
            nodes=tuple(self._node_facts(wait)),
            byzantine=tuple(node for node in committee.ids if node not in self._context.honest),
            loss_ppm=cluster.bounds.loss_ppm(wait.since_us),
            mostly_copies=cluster.requests.excess_copies > 0 and cluster.filled_us > recent_us,
        )
        # If the chain still grows, or a validator lags, only this node's wait matters. If the chain
        # has stopped, look at the requests of all clients.
        waits_alone = state.decided_us >= recent_us or wait.node in self._context.honest
        waiting = [(wait.node, wait.number)] if waits_alone else cluster.requests.all()
        parties = self._context.clients
        undecided = {
            (parties[client], number)
            for client, number in waiting
            if client in parties and not cluster.requests.is_ordered(client, number)
        }
        return partial(self._add_step_facts, state, wait, undecided, self._activity.snapshot())

    def _node_facts(self, wait: Wait) -> Iterator[NodeFacts]:
        """Yield the present state of each honest validator that runs."""
        for node, status in wait.statuses.items():
            if node in self._context.honest and node in self._cluster.connectivity.running:
                replica = getattr(self._context.node_of(node), "replica", None)
                yield NodeFacts(
                    node=node,
                    height=status.executed,
                    view=status.view,
                    leader=getattr(replica, "elected_leader", ""),
                    restarts_us=tuple(self._boots_us[node][1:]),
                )

    def _add_step_facts(
        self, state: StallFacts, wait: Wait, requests: Requests, read: Callable[[], list[Step]]
    ) -> StallFacts:
        """Complete ``state`` with the facts from the steps that ``read`` returns."""
        steps, honest = read(), self._context.honest
        nodes, sync_us = [], 0
        for node in state.nodes:
            node_steps = [step for step in steps if step[1] == node.node]
            timers = Timers(node_steps, state.recent_us)
            running = dict(wait.statuses[node.node].timers)
            nodes.append(
                replace(node, claims=last_claims(node_steps), timers=timers.facts(running))
            )
            sync_us = max(sync_us, timers.sync_us)
        traffic = Traffic(steps, [node.node for node in nodes], state.recent_us)
        byzantine_steps = (
            step for step in steps if step[0] >= state.from_us and step[1] not in honest
        )
        # Look for conflicting votes since the last block. Skip boots, at which a validator reports
        # its votes for decided heights again.
        undecided = [
            step for step in steps if step[0] >= state.decided_us and type(step[2]) is not Boot
        ]
        return replace(
            state,
            nodes=tuple(nodes),
            acts=tuple(_byzantine_acts(byzantine_steps)),
            leaders=_elected_leaders(step for step in steps if step[0] >= state.recent_us),
            ongoing=tuple(traffic.ongoing(honest, state.decided_us)),
            stopped=tuple(traffic.stopped(honest)),
            conflicts=vote_conflicts(undecided),
            request=self._request(wait, requests, traffic),
            delay_us=traffic.delay_us(),
            sync_us=sync_us,
        )

    def _request(self, wait: Wait, requests: Requests, traffic: Traffic) -> RequestFacts | None:
        """Describe which validators got the undecided ``requests``, and which messages named them.

        The protocol sees a batch of requests only as a *token*, a short string that stands for it.
        """
        submissions = self._context.submissions
        if not (submissions and requests):
            return None
        submitted = [
            (node, token_of(batch.digest))
            for at_us, node, batch in submissions
            if at_us <= wait.now_us
            and any((sent.sender, sent.number) in requests for sent in batch.requests)
        ]
        tokens = {token for _, token in submitted}
        # If no message ever shows a token, the lack of these tokens would prove nothing.
        shows_tokens = any(traffic.carrying({token_of(batch.digest) for *_, batch in submissions}))
        carriers = tuple(traffic.carrying(tokens)) if shows_tokens else None
        return RequestFacts(len(requests), tuple(sorted({node for node, _ in submitted})), carriers)


def _elected_leaders(steps: Iterable[Step]) -> Nodes:
    """The validators that became leader."""
    leaders = {
        node
        for _, node, _, effects in steps
        for effect in effects
        if isinstance(effect, Milestone) and effect.event == LEADER_ELECTED
    }
    return tuple(sorted(leaders))


def _byzantine_acts(steps: Iterable[Step]) -> Iterator[ByzantineActs]:
    """Summarise the misbehaviour of Byzantine validators, by node and kind of message. Such a node
    emits a note on each act, just before the message that the act affects, if there is one."""
    notes: dict[tuple[NodeId, str], list[tuple[int, str]]] = defaultdict(list)
    receivers: dict[tuple[NodeId, str], set[NodeId]] = defaultdict(set)
    for at_us, node, _, effects in steps:
        for note, send in pairwise([*effects, None]):
            if isinstance(note, Milestone) and note.event == NOTE:
                kind = ""
                if isinstance(send, Send):
                    kind = kind_of(send.message)
                    receivers[node, kind].add(send.to)
                notes[node, kind].append((at_us, note.cause))
    for key, acts in notes.items():
        yield ByzantineActs(*key, tuple(sorted(receivers[key])), len(acts), acts[0][0], *acts[-1])
