"""Builds the VALIDATOR_UPDATE transactions for faults that change the validator set.

One validator proposes each update, and others co-sign it. Additions, removals and key rotations are
planned before the run, with a ``register`` that tracks the expected members after each change.

*Proactive recovery* restarts the validators in turn with new keys, and builds its updates during
the run. Planned requests already have their sequence numbers, so an extra request from the same
party would clash with them. These updates therefore come from a validator that sends nothing else,
the
*secretary*.
"""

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
            target, members = change.body.validator, register.members
            body = register.seat_change(change.body.change, target, keys)
            proposer = change.sender or register.proposer(target)
            cosigners = (member for member in members if member not in (proposer, target))
            intended = Submission.of(change.at_us, proposer, body, *cosigners)
            signed = as_signed(scenario, intended.for_fault(change.fault), members)
            yield signed
            if signed.opposition and 1 + len(signed.cosigners) < quorum_size(len(members)):
                continue  # the member stays, and is asked to sign later changes
        register.enter(change.body)


def spare_key_counts(scenario: Scenario) -> Counter[NodeId]:
    """Count the spare keys that each node needs at the start of the run.

    A node needs a new key each time that it rejoins the validator set. The count covers its returns
    up to the last one that a fault causes. Any later return comes from the scenario's action
    ``admit``, which brings its own key.
    """
    register, changes = register_for_faults(scenario)
    returns: Counter[NodeId] = Counter()
    spare_keys: Counter[NodeId] = Counter()
    for change in changes:
        match change.body:
            case ValidatorUpdate(change="add", validator=node) if register.keys_used[node]:
                returns[node] += 1
                if change.fault is not None:
                    spare_keys[node] = returns[node]
        register.enter(change.body)
    return spare_keys


class Council:
    """A callback that builds the key rotations of proactive recovery. The validator ``secretary``
    proposes each through the node ``client``, and all other validators co-sign."""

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
    """Choose the secretary: the first validator that has no planned transaction and no faulty
    client. Return "" if there is no such validator, or the scenario has no proactive recovery."""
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
