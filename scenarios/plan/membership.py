"""Builds the co-signed VALIDATOR_UPDATE transactions of reconfiguration faults.

Additions, removals and key rotations are planned before the run. Proactive recovery is decided
during the run, so its transactions come from a validator whose party sends nothing else; this keeps
the numbers of planned requests unchanged.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from consensus.types import Committee, NodeId, quorum_size
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import Transaction, ValidatorUpdate
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import MembershipFault, ProactiveRecovery
from scenarios.keys import Keys
from scenarios.plan.opposition import as_signed
from scenarios.schema import Scenario, seats
from scenarios.syntax.conversion import entries
from scenarios.workload.base import Submission


def membership_changes(scenario: Scenario, genesis: Genesis, keys: Keys) -> Iterator[Submission]:
    """Yield the planned VALIDATOR_UPDATEs in time order, assuming that each succeeds unless a
    coalition leaves it too few signatures."""
    members = list(genesis.committee.ids)
    served = set(members)
    newest: dict[str, int] = {}
    for index, fault in _in_order(scenario):
        about = fault.about
        public_key = None
        if fault.CHANGE != "remove":
            if fault.CHANGE == "rotate" or about in served:  # a key is never reused
                newest[about] = newest.get(about, 0) + 1
            public_key = keys.validator(about, newest.get(about, 0)).public_key
        if fault.CHANGE == "add":
            served.add(about)
        proposer = fault.proposer or next((m for m in members if m != about), about)
        body = ValidatorUpdate(change=fault.CHANGE, validator=about, public_key=public_key)
        cosigners = (m for m in members if m not in (proposer, about))
        intended = Submission.of(fault.at or 0, proposer, body, *cosigners).for_fault(index)
        signed = as_signed(scenario, intended, members)
        yield signed
        if signed.opposition and 1 + len(signed.cosigners) < quorum_size(len(members)):
            continue  # the member stays, and is asked to sign later changes
        if fault.CHANGE == "add" and about not in members:
            members.append(about)
        elif fault.CHANGE == "remove" and about in members:
            members.remove(about)


def later_terms(scenario: Scenario) -> Counter[NodeId]:
    """Count how often each validator rejoins the validator set; each return needs a new key."""
    served = {seat.id for seat in scenario.validators}
    terms: Counter[NodeId] = Counter()
    for _, fault in _in_order(scenario):
        if fault.CHANGE == "add":
            terms[fault.about] += fault.about in served
            served.add(fault.about)
    return terms


def _in_order(scenario: Scenario) -> list[tuple[int, MembershipFault]]:
    """The faults that change the validator set, with their indexes, in time order."""
    faults = (fault for _, fault in entries("faults", scenario.faults, object))
    # A change without a node has been reported already.
    changes = [
        (n, it) for n, it in enumerate(faults) if isinstance(it, MembershipFault) and it.node
    ]
    return sorted(changes, key=lambda change: change[1].at or 0)


class Council:
    """Builds proactive recovery's key rotations: ``secretary`` proposes, other members co-sign."""

    def __init__(self, secretary: str, client: NodeId) -> None:
        self._secretary: Final = secretary
        self._client: Final = client

    def __call__(
        self, validator: NodeId, public_key: bytes, committee: Committee
    ) -> tuple[NodeId, bytes, tuple[str, ...]]:
        """Return (sending client node, encoded transaction, co-signers) for a key rotation."""
        body = ValidatorUpdate(change="rotate", validator=validator, public_key=public_key)
        others = tuple(id_ for id_ in committee.ids if id_ != self._secretary)
        return self._client, Transaction(body).encode(), others


def council_secretary(scenario: Scenario, plan: Iterable[Submission]) -> str:
    """The proposer of proactive key rotations: the first validator whose party neither submits nor
    attacks. Empty if there is none, or no proactive recovery."""
    if not any(isinstance(fault, ProactiveRecovery) for fault in scenario.faults):
        return ""
    idle = {seat.id: None for seat in seats(scenario)}
    for fault in scenario.faults:
        if isinstance(fault, ClientFault):
            for name in fault.selectors():
                idle.pop(name.removesuffix(".desk"), None)
    for submission in plan:
        idle.pop(submission.party, None)
        if not idle:
            return ""
    return next(iter(idle))
