"""Builds recorded blocks by hand."""

import msgspec

from consensus.messages import Batch, Commit, CommitCertificate, CoSignature, Request
from consensus.types import ZERO_DIGEST
from nodes.block import Block, Header
from nodes.ledger.values.receipts import Posting, Receipt


def block(height: int, operation: bytes, number: int = 1) -> Block:
    request = Request(b"chain", 0, "exchange-a", number, operation, b"key", b"sig")
    request = msgspec.structs.replace(request, cosignatures=(CoSignature("sbp", b"k", b"s"),))
    batch = Batch(1_000 * height, (request,))
    commits = tuple(Commit(b"chain", 0, id_, 3, height, batch.digest, b"s") for id_ in "abc")
    receipt = Receipt(
        height,
        0,
        "exchange-a",
        number,
        "TRANSFER",
        "OK",
        minted=(("PKR", 5),),
        postings=(
            Posting("sbp/cash", "PKR", "free", -100),
            Posting("exchange-a/cash", "PKR", "free", 100),
            Posting("gone", "PKR", "free", -7),
        ),
        data=(("price", "94.9435"),),
    )
    header = Header(height, ZERO_DIGEST, 1_000 * height, 0, batch.digest, b"t", b"r", b"s" * 32)
    certificate = CommitCertificate(0, 3, height, batch.digest, commits)
    released = Receipt(
        height,
        0,
        "",
        0,
        "DVP_EXPIRE",
        "OK",
        postings=(
            Posting("sbp/cash", "PKR", "reserved", -3),
            Posting("sbp/cash", "PKR", "free", 3),
        ),
    )
    return Block(
        header=header,
        batch=batch,
        receipts=(receipt,),
        system_receipts=(released,),
        reply_root=b"replies",
        certificate=certificate,
    )
