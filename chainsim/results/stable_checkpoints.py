"""Collects the signed checkpoints of a run, which are stored with its chain."""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Certified
from consensus.encoding import encode
from consensus.messages import CertifiedState
from consensus.types import Digest, NodeId
from nodes.block import Block

_DECODER: Final = msgspec.msgpack.Decoder(CertifiedState)


class StableCheckpoints:
    """The first proof of each checkpoint that became stable at an honest node."""

    def __init__(self, honest: frozenset[NodeId]) -> None:
        self._honest: Final = honest
        self._encoded: Final[dict[Digest, bytes]] = {}
        """By block hash, since a fork has several blocks at one height. Bytes save memory."""

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Certified, self._on_certified)

    def _on_certified(self, record: Certified) -> None:
        checkpoint = record.checkpoint
        is_new = checkpoint.state.header_hash not in self._encoded
        if is_new and checkpoint.proof and record.node in self._honest:
            self._encoded[checkpoint.state.header_hash] = encode(checkpoint)

    def of(self, block: Block) -> CertifiedState | None:
        """The checkpoint of the state after ``block``, if one became stable."""
        encoded = self._encoded.get(block.header.hash)
        return None if encoded is None else _DECODER.decode(encoded)
