"""Explains why a change of leader took long: elections that failed, and slow disks."""

from __future__ import annotations

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history import History
from chainsim.text.quantities import plural, seconds
from consensus.leader_timeout import leader_timeout


def explained(
    cause: str, cluster: ClusterState, history: History, since_us: int, until_us: int
) -> str:
    """Extends the explanation ``cause`` of a leader change with the number of failed elections, and
    with a note if the disks of a quorum were too slow for the time-out."""
    context, committee = cluster.context, history.committee
    if failed := history.failed_elections(since_us, until_us):
        cause += f"{', and ' * bool(cause)}{plural(failed, 'election')} failed"
    timeout = leader_timeout(context.protocol, context.parameters)
    writes_us = [cluster.bounds.queue_us(it, "disk", since_us, until_us) for it in committee.ids]
    if timeout.outlasted_by(0, sorted(writes_us)[committee.quorum - 1]):
        cause += " because" if failed else " while"
        cause += f" fsyncs outlast the time-out of {seconds(timeout.length_us)}"
    return cause
