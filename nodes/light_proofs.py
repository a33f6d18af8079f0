"""Pure functions that build and verify proofs for light observers (PBFT rule 29).

A *light observer* keeps no ledger and trusts no single validator. Its chain of trust is this: a
quorum of a known committee signs a checkpoint, which names a block header by hash. Each header
names its parent, and its Merkle roots commit to requests, receipts and balances. COMMITs would not
do, as they prove only the order of requests and not their results.

The verifiers return None for invalid evidence and never raise.
"""

from collections.abc import Sequence as Items
from typing import Final

import msgspec

from consensus.encoding import encode
from consensus.messages import BalanceProof, ReceiptEvidence
from consensus.types import Digest, Sequence
from nodes import merkle, state_tree
from nodes.block import HEADERS, Block, Header
from nodes.ledger.store.state import key_bytes
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import NO_BALANCE, Balance
from nodes.wal import decode_or_none

_RECEIPTS: Final = msgspec.msgpack.Decoder(Receipt)
_BALANCES: Final = msgspec.msgpack.Decoder(Balance)


def chained(pieces: Items[bytes], last: Sequence, hash_: Digest) -> tuple[Header, ...] | None:
    """Decode headers that form a hash chain ending at block ``last`` with ``hash_``; else None."""
    headers: list[Header] = []
    for piece in reversed(pieces):
        header = decode_or_none(piece, HEADERS)
        if header is None or header.height != last or header.hash != hash_:
            return None
        headers.append(header)
        last, hash_ = last - 1, header.parent
    return tuple(reversed(headers))


def receipt_under(header: Header, evidence: ReceiptEvidence) -> Receipt | None:
    """Verify a receipt and its request against the header's roots; return the receipt or None."""
    receipt = decode_or_none(evidence.receipt, _RECEIPTS)
    if receipt is None or receipt.height != header.height or evidence.height != header.height:
        return None
    if not merkle.verify_inclusion(
        receipt.digest, evidence.leaf, evidence.size, evidence.path, header.receipts_root
    ):
        return None
    request = evidence.request
    if receipt.index < 0:  # a system receipt has no request
        return receipt if request is None else None
    if request is None or receipt.index != evidence.leaf:
        return None
    if (request.sender, request.number) != (receipt.client, receipt.number):
        return None
    if not merkle.verify_inclusion(
        request.digest,
        evidence.leaf,
        evidence.transactions,
        evidence.request_path,
        header.transactions_root,
    ):
        return None
    return receipt


def proven_balance(header: Header, proof: BalanceProof) -> Balance | None:
    """The balance proven under the header's state root (zero if absent); None if invalid."""
    levels = tuple(state_tree.Level(bitmap, others) for bitmap, others in proof.levels)
    value = proof.value or None
    if not state_tree.verify(
        header.state_root,
        key_bytes(("balance", proof.account, proof.asset)),
        value,
        state_tree.Proof(levels, proof.neighbour),
    ):
        return None
    return NO_BALANCE if value is None else decode_or_none(value, _BALANCES)


def concerns(receipt: Receipt, subject: str) -> bool:
    """Whether ``subject`` is the receipt's client or an account in its postings."""
    return receipt.client == subject or any(p.account == subject for p in receipt.postings)


def evidence_of(block: Block, subject: str) -> tuple[ReceiptEvidence, ...]:
    """The block's receipts that concern ``subject``, each with its proof."""
    receipts = (*block.receipts, *block.system_receipts)
    places = [place for place, receipt in enumerate(receipts) if concerns(receipt, subject)]
    return receipt_proofs_at(block, places) if places else ()


def receipt_proofs_at(block: Block, places: Items[int]) -> tuple[ReceiptEvidence, ...]:
    """The receipts at these leaves of the block's tree of receipts, each with its proof."""
    receipts = (*block.receipts, *block.system_receipts)
    leaves = [receipt.digest for receipt in receipts]
    requests = block.batch.requests
    request_digests = [request.digest for request in requests]
    evidence = []
    for place in places:
        path = merkle.inclusion_proof(place, leaves)
        head = (block.header.height, encode(receipts[place]), place, len(leaves), path)
        if place < len(requests):
            request_path = merkle.inclusion_proof(place, request_digests)
            evidence.append(
                ReceiptEvidence(*head, requests[place], len(request_digests), request_path)
            )
        else:
            evidence.append(ReceiptEvidence(*head))
    return tuple(evidence)
