"""Tells which planned transactions (*steps*) a censoring fault aims at.

The fault's *members* are Byzantine validators that keep some requests out of blocks.
"""

from collections.abc import Collection, Iterable
from typing import Final

from consensus.types import NodeId
from nodes.byzantine.coalition import removed_by
from nodes.ledger.transactions import types_with_trait
from scenarios.faults.byzantine import ByzantineFault
from scenarios.workload.base import Submission

ROUTINE: Final = types_with_trait("routine")
"""The transaction types that only keep the market running, and don't count as users' business."""


def censors_step(
    fault: ByzantineFault, members: Collection[NodeId], step: Submission, quorum: int
) -> bool:
    """Whether a fault censors a step: because it is a target, or because it would remove one of the
    fault's ``members`` from the validator set."""
    if fault.selects(step.party, step.type):
        return True
    may_succeed = 1 + len(step.cosigners) >= quorum  # The sender signs too.
    return fault.traits.DEFENDS_MEMBERS and may_succeed and removed_by(step.operation) in members


def picks_own_victim(fault: ByzantineFault) -> bool:
    """Whether a censoring fault aims at the first party that sends a request."""
    return not (fault.clients or fault.transactions or fault.traits.TAKES_LEAD)


def stops_all(fault: ByzantineFault, plan: Iterable[Submission], parties: Iterable[str]) -> bool:
    """Whether a fault halts the ledger for its users, as opposed to troubling one of them."""
    if picks_own_victim(fault) or fault.traits.CONFLICTS:
        return False
    business = {(step.party, step.type) for step in plan if step.type not in ROUTINE}
    if len({party for party, _ in business}) < 2:
        # With a single user, the ledger serves if any client could get a NOOP through.
        business.update((party, "NOOP") for party in parties)
    return all(fault.selects(party, type_) for party, type_ in business)
