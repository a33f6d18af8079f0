"""Checks approvals: co-signatures that are collected before the request exists.

An ordinary co-signature on a ``Request`` covers the request's number, so it becomes useless once
the sender sends another request. An approval covers chain, sender, content, a nonce and a deadline
instead, and travels inside the transaction. The state records each approved transaction that
succeeded, so none succeeds twice.
"""

from consensus.encoding import digest_of
from nodes.ledger.context import TxContext
from nodes.ledger.governance import weak_keys
from nodes.ledger.store.kinds import APPROVED
from nodes.ledger.transactions import KeyRotate, Transaction
from nodes.ledger.values.codes import E_DUP, E_KEY, E_LATE, Refused


def approved_digest(chain: bytes, sender: str, transaction: Transaction) -> bytes:
    """The bytes that each approval signs. The sender's reference is not part of them."""
    approvals = transaction.approvals
    assert approvals, "only a transaction with approvals has this digest"
    content = Transaction(transaction.body, transaction.expiry_height, transaction.units).encode()
    return digest_of("approval", chain, sender, content, approvals.nonce, approvals.deadline_us)


def with_approvers(ctx: TxContext, transaction: Transaction) -> TxContext:
    """A context whose co-signers include the approving parties. Refuses with E_DUP, E_LATE or
    E_KEY. Call it before any write to ``ctx``."""
    approvals, block, body = transaction.approvals, ctx.block, transaction.body
    if not approvals:
        return ctx
    digest = approved_digest(block.genesis.hash, ctx.sender.id, transaction)
    if height := ctx.get((APPROVED, digest.hex())):
        raise Refused(E_DUP, f"it took effect in block {height}")
    if block.time_us > approvals.deadline_us:
        raise Refused(E_LATE, "the approvals have expired")
    signers = {party.id: party for party in ctx.cosigners}
    for approval in approvals.signatures:
        party = ctx.party(approval.party)
        if party is None:
            raise Refused(E_KEY, f"{approval.party} approved, but is not a registered party")
        key: bytes | None = party.public_key
        # A sender can approve only the rotation of its own key, and does so with the new key.
        if party.id == ctx.sender.id:
            key = body.new_public_key if isinstance(body, KeyRotate) else None
        if approval.public_key != key:
            raise Refused(E_KEY, f"the approval of {party.id} is not under its registered key")
        if weak_keys.is_void(block, approval.public_key) or not (
            block.verifier
            and block.verifier.verify(approval.public_key, digest, approval.signature)
        ):
            raise Refused(E_KEY, f"the approval of {party.id} has an invalid signature")
        signers[party.id] = party
    approved = TxContext(block, ctx.sender, tuple(signers.values()))
    approved.put((APPROVED, digest.hex()), str(block.height))
    return approved
