"""Decides when a cluster is *stable*, so that every correct consensus protocol must make progress.

``opaque_progress.py`` uses this for protocols whose messages the checks can't read, such as Raft.
The conditions assume nothing about elections or timers, so they are stricter than those for PBFT:

- A quorum of honest validators runs at normal speed, with unimpaired links between any two.
- Every other validator is stopped or can't send to that quorum, except for as many as may be
  Byzantine. A half-connected or slow one can depose every Raft leader without PreVote, or remain a
  useless leader without CheckQuorum (Howard and Abraham, "Raft does not Guarantee Liveness in the
  face of Network Faults", 2020).
- No clock of a running validator drifts.

Delay and loss don't make a cluster unstable. They only extend the time allowed for progress.
"""

from typing import Final

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.connectivity import Quorum
from chainsim.support.text.names import names, node_display_name
from chainsim.trace.records import FaultChanged, Hindered, NodeChanged
from consensus.types import NodeId
from scenarios.faults import fault_class
from scenarios.faults.clock import CLOCK_FAULTS


class Stability:
    """Tracks the last change to a process, link or clock, and whether progress is required."""

    def __init__(self, cluster: ClusterState) -> None:
        self._connectivity: Final = cluster.connectivity
        self._entry_nodes: Final = cluster.requests.entry_nodes
        self._drifting: Final[dict[int, tuple[NodeId, ...]]] = {}
        """The nodes of each active drift fault."""
        self.latency_us = 0
        """The latency that faults now impose on the worst usable link; 0 without such a fault."""
        self.since_us = 0
        """The time of the last change, plus the time that delayed messages then needed to
        arrive."""

    def on_record(self, record: NodeChanged | Hindered | FaultChanged) -> None:
        at_us = record.at_us
        if isinstance(record, Hindered):  # the impairments of links or machines have changed
            at_us, self.latency_us = at_us + self.latency_us, record.latency_us
        elif isinstance(record, FaultChanged):
            if record.kind not in CLOCK_FAULTS:
                return
            if fault_class(record.kind).DRIFTS:
                self._drifting[record.index] = record.nodes if record.active else ()
        self.since_us = max(self.since_us, at_us)

    def quorum(self) -> Quorum:
        """A group of validators with unimpaired links between any two; it may be too small."""
        members = self._connectivity.reach.clear_group
        return Quorum(self.since_us, members, self._connectivity.committee.n - len(members))

    def obstacle(self, quorum: Quorum, node: NodeId) -> str:
        """Describe the fault because of which ``quorum`` need not serve ``node``. Return "" if the
        cluster is stable, so that it must."""
        connectivity, members = self._connectivity, quorum.members
        reach = connectivity.reach
        if len(members) < reach.committee.quorum:
            return "faults impair machines or links of every quorum"
        if not reach.live_quorum:
            return "faults impair every validator that may lead"
        if not reach.certain:
            others = names(reach.interfering(members))
            return f"{others} may disrupt elections, being slow, faulty or half connected"
        drifting = {id_ for nodes in self._drifting.values() for id_ in nodes} & {node, *members}
        if drifting:
            return f"the clock of {names(sorted(drifting))} drifts"
        is_linked = all(connectivity.is_clear(node, member) for member in members)
        if node in self._entry_nodes:  # a client that sends only through certain nodes
            entries = members.intersection(self._entry_nodes[node])
            is_linked = any(connectivity.is_clear(node, entry) for entry in entries)
        if not is_linked or not connectivity.is_healthy(node):
            return f"faults impair {node_display_name(node)} or its links to the validators"
        return ""
