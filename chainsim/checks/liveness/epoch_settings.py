"""Checks that each validator follows the settings and the leaders of its epoch.

An *epoch* is a period with fixed validators and settings. A validator that has missed or forgotten
a change can go unnoticed for long: the others decide without it, and a wrong time-out or order of
leaders shows only when a leader fails. So this part of the liveness check compares each validator's
*replica* (its protocol state) with the chain: when it enters an epoch, when it restarts, and at the
end of the run. Only simulated replicas can be inspected in this way.

The proposer named in an epoch's last batch decides who leads first in the next epoch. So this
module also checks that a PBFT primary names itself in that batch (PBFT rule 27). Under QBFT,
``safety/round_proposals.py`` checks the proposer of every batch.
"""

from collections.abc import Iterable
from typing import Any

from chainsim.checks.base import Finding
from chainsim.checks.context import RunEnd
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.progress_bound import ProgressBound
from chainsim.checks.liveness.rules import LivenessRules
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached, Recovered
from consensus.types import NodeId
from nodes.ledger.values.receipts import EPOCH_END
from nodes.ledger.versions import RULES_V12


class FollowsSettings(LivenessRules):
    """Finds validators whose settings or leaders differ from those that the chain has decided."""

    def __init__(self, cluster: ClusterState, bound: ProgressBound) -> None:
        super().__init__(cluster, bound)
        if not self._context.protocol.rounds:
            cluster.before_block.append(self._on_block)

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Reached, self._on_record, ("epoch-entered",))
        recorder.subscribe(Recovered, self._on_record)

    def at_end(self, end: RunEnd) -> Iterable[Finding]:
        for node in end.nodes:
            self._compare(end.at_us, node)
        return self._first.values()

    def _on_record(self, record: Reached | Recovered) -> None:
        self._compare(record.at_us, record.node)

    def _on_block(self, record: Executed) -> None:
        """Check that an epoch's last batch names its proposer, if only honest primaries can have
        made that batch."""
        cluster, genesis, block = self._cluster, self._context.genesis, record.block
        if block is None or not any(item.type == EPOCH_END for item in block.system_receipts):
            return
        epoch, view = cluster.epochs.at(record.sequence).epoch, block.certificate.view
        # A new view may carry over the batch of an earlier one, or fill the slot with a null batch.
        primaries = [cluster.leader(epoch, earlier) for earlier in range(view + 1)]
        must_name = not view and genesis is not None and genesis.rules_version >= RULES_V12
        named = block.batch.proposer
        is_right = named in primaries if named else not must_name
        if not is_right and self._context.honest.issuperset(primaries):
            what = f"the last batch of epoch {epoch} names {named or 'no validator'} as its primary"
            finding = Finding(
                record.at_us, primaries[-1], record.sequence, f"{what} (rule 27)", Failure.LAPSE
            )
            self._first.setdefault(finding.node, finding)

    def _compare(self, now_us: int, node: NodeId) -> None:
        """Record a finding if an honest node's settings or leaders are not those of its epoch."""
        validator: Any = self._context.node_of(node) if node in self._context.honest else None
        core = getattr(getattr(validator, "replica", None), "core", None)
        if core is None or not core.committee.epoch:
            return
        committee = self._cluster.epochs.of(core.committee.epoch)
        # The trace shows a block only once it is durable, so the replica may be in an epoch that
        # the check doesn't know yet.
        if committee.epoch != core.committee.epoch:
            return
        expected = committee.settings.stated
        expected.pop("first_leader", None)  # Comparing the order of ``leaders`` covers it.
        expected["leaders"] = self._context.leaders_of(committee)
        for name, value in expected.items():
            holder = core.committee if name == "leaders" else core.parameters
            if (actual := getattr(holder, name)) != value:
                what = f"has {name} = {actual} in epoch {committee.epoch}, but the chain decided"
                finding = Finding(now_us, node, core.executed, f"{what} {value}", Failure.LAPSE)
                self._first.setdefault(node, finding)
