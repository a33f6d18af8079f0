"""Collects the signed checkpoints of a run, which are stored with its chain."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from typing import Final

import msgspec

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Certified
from consensus.common.core import Core
from consensus.encoding import encode
from consensus.messages import CertifiedState, Checkpoint
from consensus.types import Digest, NodeId
from nodes.block import Block
from nodes.validator import Validator

_DECODER: Final = msgspec.msgpack.Decoder(CertifiedState)


class StableCheckpoints:
    """The first proof of each checkpoint that became stable at an honest node."""

    def __init__(self, honest: set[NodeId]) -> None:
        self._honest: Final = honest
        self._encoded: Final[dict[Digest, bytes]] = {}
        """By block hash, since a fork has several blocks at one height. Bytes save memory."""
        self.height = 0
        """The height of the newest stable checkpoint."""

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Certified, self._on_certified)

    def _on_certified(self, record: Certified) -> None:
        checkpoint = record.checkpoint
        is_new = checkpoint.state.header_hash not in self._encoded
        if is_new and checkpoint.proof and record.node in self._honest:
            self._encoded[checkpoint.state.header_hash] = encode(checkpoint)
            self.height = max(self.height, checkpoint.sequence)

    def add_votes_in_flight(self, node_of: Callable[[NodeId], object]) -> None:
        """Adds the checkpoints that a quorum has signed, although no node has all their votes.
        A simulation ends once its last request is final, which is often just before they arrive."""
        votes: dict[Digest, list[Checkpoint]] = defaultdict(list)
        for node in map(node_of, sorted(self._honest)):
            core = getattr(node.replica, "core", None) if isinstance(node, Validator) else None
            if not isinstance(core, Core):
                continue
            for state, vote in core.checkpoints.unstable():
                committee = core.configurations.at(state.sequence)
                # A node that miscalculated may have signed another state than it now holds.
                if vote.sender in committee and vote.digest == state.digest:
                    votes[state.digest].append(vote)
                if len(votes[state.digest]) == committee.quorum:
                    signed = CertifiedState(state, tuple(votes[state.digest]))
                    self._encoded.setdefault(state.header_hash, encode(signed))

    def of(self, block: Block) -> CertifiedState | None:
        """The checkpoint of the state after ``block``, if a quorum signed one."""
        encoded = self._encoded.get(block.header.hash)
        return None if encoded is None else _DECODER.decode(encoded)
