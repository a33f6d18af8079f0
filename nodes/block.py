"""Blocks: a hash-chained header, the ordered batch of requests, and their *receipts* (results).

The hashed header holds no view, proposer, certificate or signature. Honest validators may decide
the same batch in different views, or with different votes, and must still get the same hash (PBFT
rule 7).
"""

from functools import cached_property, lru_cache
from typing import Final

import msgspec

from consensus.encoding import digest_of
from consensus.messages import Batch
from consensus.messages.common import Certificate
from consensus.types import Digest, Sequence
from nodes.ledger.values.receipts import BlockOutcome, Receipt


class Header(msgspec.Struct, frozen=True, dict=True):
    """A block header; all honest validators derive equal headers from equal batches."""

    height: Sequence
    parent: Digest
    time_us: int
    """Effective block time: max(parent's, proposed) (rule 8)."""
    epoch: int
    batch_digest: Digest
    transactions_root: Digest
    receipts_root: Digest
    state_root: Digest

    @cached_property
    def hash(self) -> Digest:
        return digest_of(
            "header",
            self.height,
            self.parent,
            self.time_us,
            self.epoch,
            self.batch_digest,
            self.transactions_root,
            self.receipts_root,
            self.state_root,
        )


HEADERS: Final = msgspec.msgpack.Decoder(Header)
_shared_header: Final = lru_cache(maxsize=64)(Header)
"""Gives the validators of one process the same header object, so that it is hashed once."""


class Block[C: Certificate = Certificate](msgspec.Struct, frozen=True, dict=True, tag="block"):
    """One executed slot, as kept in a validator's block store."""

    header: Header
    batch: Batch
    receipts: tuple[Receipt, ...]
    """One receipt per request of the batch, in order."""
    reply_root: Digest
    certificate: C
    system_receipts: tuple[Receipt, ...] = ()
    """Receipts of the ledger's own actions at the start of the block, such as releasing the assets
    of expired trades. They come last under the receipts root."""

    @property
    def hash(self) -> Digest:
        """The header's hash. Compare blocks by it: validators that agree on a block may still hold
        different certificates for it."""
        return self.header.hash


def block_of[C: Certificate](
    height: Sequence, parent: Digest, batch: Batch, outcome: BlockOutcome, proof: C
) -> Block[C]:
    """The block of an executed batch; ``proof`` is the certificate of its decision."""
    roots = outcome.transactions_root, outcome.receipts_root, outcome.state_root
    header = _shared_header(height, parent, outcome.time_us, proof.epoch, batch.digest, *roots)
    return Block(
        header, batch, outcome.receipts, outcome.reply_root, proof, outcome.system_receipts
    )
