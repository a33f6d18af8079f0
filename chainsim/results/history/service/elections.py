"""Tells a planned change of leader from a forced one, and explains why a change took long.

``gaps`` uses this for protocols that report elections, such as Raft: only a forced change can count
as an outage.
"""

from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history.run_history import History
from chainsim.results.values.service.reasons import Reason
from consensus.declaring.leader_timeout import leader_timeout
from scenarios.faults import fault_class
from scenarios.faults.clock import ClockFault


def is_planned(cluster: ClusterState, history: History, waits_since_us: int | None) -> bool:
    """Whether the latest change of leader was a planned handover rather than a forced election.

    A forced election follows a time-out. So the change was planned if the new leader has the very
    next term, and took over before its own time-out could have expired.

    That time-out starts at the node's last decision, or at the start of the previous term if that
    is later. A Byzantine protocol may run no timer while it is idle, so its time-out also starts no
    sooner than ``waits_since_us``, when clients began their current wait for results.
    """
    before, lead = history.leads[-2:]
    if lead.view != before.view + 1:
        return False
    faults = (
        fault for fault in cluster.faults.values() if fault.active and lead.node in fault.nodes
    )
    if any(issubclass(fault_class(fault.kind), ClockFault) for fault in faults):
        return False  # its time-out may have expired early
    timeout = leader_timeout(cluster.context.protocol, history.settings.now)
    since_us = max(before.at_us, history.decided_us.get(lead.node, 0))
    if cluster.context.protocol.fault_model == "byzantine":
        since_us = max(since_us, waits_since_us or 0)
    return lead.at_us - since_us < timeout.length_us


def with_election_details(
    reason: Reason, cluster: ClusterState, history: History, since_us: int, until_us: int
) -> Reason:
    """Adds to the ``reason`` for a leader change the number of failed elections, and whether the
    disks of a quorum were too slow for the time-out."""
    context, committee = cluster.context, history.committee
    timeout = leader_timeout(context.protocol, history.settings.now)
    writes_us = [
        cluster.bounds.queue_us(node, "disk", since_us, until_us) for node in committee.ids
    ]
    # An election needs a quorum's disk writes, so the quorum's slowest disk is what counts.
    is_outlasted = timeout.outlasted_by(0, sorted(writes_us)[committee.quorum - 1])
    failed = history.failed_elections(since_us, until_us)
    return replace(reason, elections=failed, outlasted_us=timeout.length_us if is_outlasted else 0)
