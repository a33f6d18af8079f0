"""Finds a primary that keeps skipping a client's oldest request but isn't replaced (PBFT rule 18).

A request is *overtaken* when a block contains a later request of the same client. The general
liveness deadline allows for failed leaders and for catching up, but neither excuses a working
quorum that keeps overtaking a request. The client sends its oldest request to all validators, and
each backup that gets it must leave the view one time-out later. So the request must be ordered, or
a member of the quorum must leave the view, within

    one client retry + (2 + extensions) time-outs + the delays of messages

The second time-out is a margin. A busy primary gets one extension for each ``CROWD`` clients that
it serves meanwhile. A request is judged whenever a later one overtakes it, and only if it surely
found room in the validators' request pools and no message was lost at random.
"""

from typing import Final, NamedTuple

from chainsim.checks.base import Finding, format_exact_time, seconds
from chainsim.checks.liveness.bounds import STEPS
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.connectivity import Quorum
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.progress_bound import ProgressBound
from chainsim.checks.liveness.rules import LivenessRules
from chainsim.support.text.names import node_display_name
from chainsim.trace.records import Executed
from consensus.common.timeouts import CROWD
from consensus.types import NodeId, Sequence
from scenarios.support.rng import PPM


class Overtaken(NamedTuple):
    """A client's oldest open request, and the first block with a later one."""

    number: int
    height: Sequence


class OvertakenRequests(LivenessRules):
    """Requires that an overtaken request is ordered, or causes a view change, in time."""

    def __init__(self, cluster: ClusterState, bound: ProgressBound) -> None:
        super().__init__(cluster, bound)
        self._overtaken: Final[dict[NodeId, Overtaken]] = {}
        cluster.before_block.append(self._on_block)

    def _on_block(self, record: Executed) -> None:
        if record.block is None:
            return
        lowest: dict[str, int] = {}
        for request in record.block.batch.requests:
            lowest[request.sender] = min(request.number, lowest.get(request.sender, request.number))
        requests = self._cluster.requests
        for client, oldest, since_us in requests.oldest():
            lowest_in_block = lowest.get(self._context.clients[client])
            if lowest_in_block is None:
                continue
            if lowest_in_block <= oldest or requests.is_ordered(client, oldest):
                self._overtaken.pop(client, None)  # the backups start a new deadline
                continue
            overtaken = self._overtaken.get(client)
            if overtaken is None or overtaken.number != oldest:
                self._overtaken[client] = Overtaken(oldest, record.sequence)
            elif self._has_room(client, oldest) and not self._cluster.is_beyond_f:
                self._judge(record, client, overtaken, since_us)

    def _has_room(self, client: NodeId, number: int) -> bool:
        """Whether every validator's pool surely had room for the request. A validator that refuses
        a request starts no timer for it."""
        context, limits = self._context, self._context.parameters.limits
        parties = context.clients if context.genesis is None else context.genesis.parties
        later_requests = max(self._cluster.requests.sent[client]) - number
        can_pool_fill = len(parties) * limits.pool_per_client > limits.pool_total
        return later_requests < limits.pool_per_client and not can_pool_fill

    def _judge(self, record: Executed, client: NodeId, request: Overtaken, since_us: int) -> None:
        cluster = self._cluster
        for quorum in cluster.connectivity.quorums():
            ready_us = self._ready_us(client, request, quorum)
            if ready_us is None:
                continue
            start_us = max(since_us, ready_us)
            allowed_us = self._allowed_us(client, quorum, start_us)
            if allowed_us is not None and record.at_us - start_us > allowed_us:
                what = (
                    f"From {format_exact_time(self._context.clock, start_us)} on, "
                    f"{node_display_name(client)} waited "
                    f"longer than {seconds(allowed_us)} for request {request.number} while its "
                    "later requests were executed, and the backups did not leave the view (rule 18)"
                )
                finding = Finding(record.at_us, client, record.sequence, what, Failure.STARVATION)
                self._first.setdefault(client, finding)

    def _ready_us(self, client: NodeId, request: Overtaken, quorum: Quorum) -> int | None:
        """The time from which the deadline may count; None if it can't count at present.

        From that time on, the client has been able to reach the quorum, and no member has had a
        reason to restart its timer, such as entering a view or catching up.
        """
        cluster = self._cluster
        if not all(map(cluster.has_reliable_timers, (client, *quorum.members))):
            return None
        # The client may send through entry nodes. One outside the quorum may run no timer.
        if not quorum.members.issuperset(cluster.requests.entry_nodes.get(client, ())):
            return None
        times_us = [cluster.connectivity.connected_since(client, quorum)]
        for node in quorum.members:
            state = cluster.validators[node]
            # A member that lags may still be timing an earlier request of the client.
            caught_up_us = cluster.available_us(request.height, (node,))
            times_us += (state.entered_us, caught_up_us)
            times_us += (state.installed_us, state.catching_up.step_us)
        known_us = [at_us for at_us in times_us if at_us is not None]
        return max(known_us) if len(known_us) == len(times_us) else None

    def _allowed_us(self, client: NodeId, quorum: Quorum, since_us: int) -> int | None:
        """The time that the module's docstring gives; None if the request may have been lost."""
        cluster, bounds = self._cluster, self._cluster.bounds
        conditions = bounds.conditions((client, *quorum.members), since_us)
        if conditions.delivery_ppm < PPM or not self._context.lossless:
            return None
        extensions = cluster.requests.served_since(since_us) // CROWD
        sending_us = bounds.timings.since(since_us, client).retry_us
        sending_us += cluster.detour_us(client, since_us) + self._context.link_recovery_us
        delays_us = STEPS * conditions.step_us + bounds.request_queue_us(quorum.members, since_us)
        return sending_us + (2 + extensions) * cluster.timeout_us(quorum, since_us) + delays_us
