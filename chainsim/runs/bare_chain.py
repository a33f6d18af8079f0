"""Drives one ledger without a network: makes unsigned requests, and executes them in blocks."""

from collections.abc import Iterable
from typing import Final

from chainsim.trace.records import Executed
from consensus.messages import Batch, Certificate, CoSignature, Request
from nodes.block import block_of
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import PARTY
from scenarios.support.keys import Keys


class BareChain:
    """A ledger and the hash of its last block (``tip``). Requests need no signatures, because it is
    the validators that verify those, not the ledger."""

    def __init__(self, ledger: Ledger, keys: Keys) -> None:
        self.ledger = ledger
        self.tip, self.time_us = ledger.genesis.hash, 0
        self.node: Final = ledger.genesis.committee.ids[0]
        """The validator to which the ``Executed`` records are attributed."""
        self._keys: Final = keys

    def request(
        self, party: str, number: int, operation: bytes, cosigners: Iterable[str]
    ) -> Request:
        """An unsigned request that names the parties' current public keys. If the sender is also a
        cosigner, as in a key rotation, that entry names its next key."""
        cosignatures = tuple(
            [CoSignature(id_, self._key(id_, is_new=id_ == party), b"") for id_ in cosigners]
        )
        chain, key = self.ledger.genesis.hash, self._key(party)
        return Request(chain, 0, party, number, operation, key, b"", cosignatures)

    def execute(self, batch: Batch, at_us: int) -> tuple[Executed, tuple[bytes | None, ...]]:
        """Append a block at ``at_us``; return its record, and the result of each request."""
        height, epoch = self.ledger.height + 1, self.ledger.configuration.epoch
        outcome = self.ledger.execute_block(height, self.time_us, batch)
        proof = Certificate(epoch, 0, height, batch.digest)
        block = block_of(height, self.tip, batch, outcome, proof)
        self.tip, self.time_us = block.header.hash, outcome.time_us
        hashes = (self.tip, outcome.state_root, outcome.reply_root, batch.digest)
        record = Executed(at_us, self.node, height, *hashes, len(batch.requests), False, block)
        return record, outcome.results

    def _key(self, party: str, *, is_new: bool = False) -> bytes:
        known = None if is_new else self.ledger.get(PARTY, party)
        return bytes(known.public_key if known else self._keys.successor(party).public_key)
