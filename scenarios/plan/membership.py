"""Builds the co-signed VALIDATOR_UPDATE transactions of reconfiguration faults.

Additions, removals and key rotations are planned before the run. *Proactive recovery*, which
restarts validators in turn with new keys, is decided during the run. Its transactions come from a
validator whose party sends nothing else (the *secretary*), so that planned requests keep their
sequence numbers.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from consensus.types import Committee, NodeId, quorum_size
from nodes.ledger.transactions import Transaction, ValidatorUpdate
from scenarios.derived_facts import seats
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import ProactiveRecovery
from scenarios.plan.opposition import as_signed
from scenarios.plan.seats import register_for_faults
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.values.client_ids import party_of
from scenarios.workload.base import Submission


def membership_changes(scenario: Scenario, keys: Keys) -> Iterator[Submission]:
    """Yield the planned VALIDATOR_UPDATEs in time order. Each is assumed to succeed, unless
    Byzantine validators that refuse to sign leave it short of a quorum."""
    register, changes = register_for_faults(scenario)
    for change in changes:
        if isinstance(change.body, ValidatorUpdate) and change.fault is not None:
            about, members = change.body.validator, register.members
            body = register.seat_change(change.body.change, about, keys)
            proposer = change.sender or register.proposer(about)
            cosigners = (member for member in members if member not in (proposer, about))
            intended = Submission.of(change.at_us, proposer, body, *cosigners)
            signed = as_signed(scenario, intended.for_fault(change.fault), members)
            yield signed
            if signed.opposition and 1 + len(signed.cosigners) < quorum_size(len(members)):
                continue  # the member stays, and is asked to sign later changes
        register.enter(change.body)


def later_terms(scenario: Scenario) -> Counter[NodeId]:
    """Count how often each node rejoins the validator set, up to the last time that a fault orders
    it. The node starts with a spare key for each. For a later return, the action ``admit`` supplies
    the key."""
    register, changes = register_for_faults(scenario)
    returns: Counter[NodeId] = Counter()
    terms: Counter[NodeId] = Counter()
    for change in changes:
        match change.body:
            case ValidatorUpdate(change="add", validator=node) if register.keys_used[node]:
                returns[node] += 1
                if change.fault is not None:
                    terms[node] = returns[node]
        register.enter(change.body)
    return terms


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
                idle.pop(party_of(name), None)
    for submission in plan:
        idle.pop(submission.party, None)
        if not idle:
            return ""
    return next(iter(idle))
