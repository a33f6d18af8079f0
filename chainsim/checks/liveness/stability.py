"""The conditions under which every correct consensus protocol must make progress.

They assume nothing about elections or timers, so they are stricter than a live quorum:

- A quorum of honest validators runs at normal speed, with clear links between any two.
- Every other validator is stopped or can't send to that quorum, except for as many as may be
  Byzantine. A half-connected or slow one can depose every Raft leader without PreVote, or remain a
  useless leader without CheckQuorum (Howard and Abraham, "Raft does not Guarantee Liveness in the
  face of Network Faults", 2020).
- No clock of a running validator drifts.
- Messages and fsyncs are fast compared with the time-outs, which needn't grow, and few are lost.
"""

from __future__ import annotations

from typing import Final

from chainsim.checks.base import seconds
from chainsim.checks.liveness.bounds import STEPS, Conditions
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.connectivity import Quorum
from chainsim.checks.liveness.diagnosis import names
from chainsim.text.names import shown_node
from chainsim.trace.records import FaultChanged, Hindered, NodeChanged
from consensus.types import NodeId
from scenarios.faults import traits_of
from scenarios.faults.clock import CLOCK_FAULTS
from scenarios.rng import PPM

MAX_LOSS_PPM: Final = 50_000
"""With more loss, missed heartbeats or the back-off of retransmissions may cause elections."""
TIMEOUTS_PER_BOUND: Final = 4
"""A declared progress bound is taken to span at least this many of the protocol's time-outs."""


class Stability:
    """Tracks since when nothing has changed, and whether the cluster must make progress."""

    def __init__(self, cluster: ClusterState) -> None:
        self._cluster: Final = cluster
        self._connectivity: Final = cluster.connectivity
        parameters, declared_us = cluster.context.parameters, cluster.context.protocol.progress_us
        timeout_us = min(parameters.request_timeout_us, parameters.view_change_timeout_us)
        self._timeout_us: Final = min(timeout_us, declared_us // TIMEOUTS_PER_BOUND or timeout_us)
        self._drifting: Final[dict[int, tuple[NodeId, ...]]] = {}
        """The nodes of each active drift fault."""
        self._latency_us = 0
        self.since_us = 0
        """When the last change took place, and the messages that faults had delayed arrived."""

    def on_record(self, record: NodeChanged | Hindered | FaultChanged) -> None:
        at_us = record.at_us
        if isinstance(record, Hindered):
            at_us, self._latency_us = at_us + self._latency_us, record.latency_us
        elif isinstance(record, FaultChanged):
            if record.kind not in CLOCK_FAULTS:
                return
            if traits_of(record.kind).DRIFTS:
                self._drifting[record.index] = record.nodes if record.active else ()
        self.since_us = max(self.since_us, at_us)

    def quorum(self) -> Quorum:
        """The validators that work together best; they may be too few."""
        members = self._connectivity.clear_group()
        return Quorum(self.since_us, members, self._connectivity.committee.n - len(members))

    def obstacle(self, quorum: Quorum, node: NodeId) -> str:
        """The fault because of which ``quorum`` needn't serve ``node``; empty if there is none."""
        connectivity, members = self._connectivity, quorum.members
        if len(members) < connectivity.committee.quorum:
            return "faults impair machines or links of every quorum"
        others = connectivity.interfering(members)
        if len(others) > connectivity.committee.max_byzantine:
            return f"{names(others)} may disrupt elections, being slow, faulty or half connected"
        drifting = {it for nodes in self._drifting.values() for it in nodes} & {node, *members}
        if drifting:
            return f"the clock of {names(sorted(drifting))} drifts"
        is_linked = all(connectivity.is_clear(node, member) for member in members)
        if not is_linked or not connectivity.is_healthy(node):
            return f"faults impair {shown_node(node)} or its links to the validators"
        return ""

    def slowness(self, conditions: Conditions) -> str:
        """The delay or loss with which elections may fail for ever; empty if there is none."""
        if STEPS * conditions.step_us > self._timeout_us:
            return (
                f"a message and its fsync take up to {seconds(conditions.step_us)}, too long for "
                f"a time-out of {seconds(self._timeout_us)}"
            )
        loss_ppm = PPM - conditions.delivery_ppm
        return f"{loss_ppm * 100 // PPM} % of messages are lost" if loss_ppm > MAX_LOSS_PPM else ""
