"""Adds *approvals* to a scripted transaction: signatures that other parties give in advance.

Unlike ordinary co-signatures, they travel inside the transaction, and don't depend on the sequence
number that its sender's client gives it. A nonce and a deadline limit their use instead.
"""

from typing import Annotated, Final

import msgspec

from consensus.limits import MAX_COSIGNATURES
from nodes.ledger.request_checks.approvals import approved_digest
from nodes.ledger.transactions import Approval, Approvals, KeyRotate, Transaction
from scenarios.tables.genesis_spec import PartyId
from scenarios.tables.table import Table
from scenarios.values.units import Time
from scenarios.workload.base import Context

NONCE_BYTES: Final = 16


class Approving(Table, frozen=True, kw_only=True):
    """The parties that approve a transaction in advance, and their terms."""

    by: Annotated[tuple[PartyId, ...], msgspec.Meta(max_length=MAX_COSIGNATURES)]
    """The approving parties."""
    deadline: Time | None = None
    """The last block time at which the approvals are valid. Left out: the end of the run."""
    nonce: Annotated[int, msgspec.Meta(ge=0, lt=2**62)] | None = None
    """To test the reuse of approvals, give two otherwise identical steps the same nonce: only one
    step can succeed. Left out: each step gets new approvals."""


def approved(
    transaction: Transaction, sender: str, approving: Approving, context: Context, place: int = 0
) -> Transaction:
    """Add signed approvals to a transaction. ``place`` is its index within its workload."""
    nonce = approving.nonce
    if nonce is None:
        # Unique for each workload and step, and far above the small nonces that users write.
        nonce = 2**61 + (context.index << 32) + place
    deadline_us = context.duration_us if approving.deadline is None else approving.deadline
    terms = Approvals(nonce.to_bytes(NONCE_BYTES), deadline_us)
    unsigned = msgspec.structs.replace(transaction, approvals=terms)
    digest = approved_digest(context.genesis.hash, sender, unsigned)
    signatures = []
    for party in approving.by:
        # The sender's approval of its own key rotation is signed with the new key.
        rotates = party == sender and isinstance(transaction.body, KeyRotate)
        signer = context.keys.successor(party) if rotates else context.keys.party(party)
        signatures.append(Approval(party, signer.public_key, signer.sign(digest)))
    signed = msgspec.structs.replace(terms, signatures=tuple(signatures))
    return msgspec.structs.replace(transaction, approvals=signed)


def approving_of(transaction: Transaction) -> Approving | None:
    """The inverse of ``approved``; None for a transaction without approvals."""
    if not (terms := transaction.approvals):
        return None
    nonce = int.from_bytes(terms.nonce)
    return Approving(by=transaction.approvers, deadline=terms.deadline_us, nonce=nonce)
