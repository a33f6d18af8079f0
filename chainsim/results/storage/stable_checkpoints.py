"""Collects the signed checkpoints of a run, which are stored with its chain.

A block's certificate covers only its batch; the results of executing it are signed only in
checkpoints. PBFT and QBFT make one every ``consensus.checkpoint_interval`` blocks, which could
leave a run's last blocks without proofs. ``add_final_votes`` closes that gap.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Final

import msgspec

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Certified
from consensus.checkpoint_state import CheckpointState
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
        """The encoded checkpoints by block hash, since a fork has several blocks at one height.
        Bytes take less memory than objects."""
        self._at_seal: Final[dict[Digest, CheckpointState]] = {}
        """The states that ``seal`` noted, by digest; empty if it wasn't called."""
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

    def seal(self, node_of: Callable[[NodeId], object]) -> None:
        """Notes the validators' states when the scenario ends, if the simulation is to run on.

        Liveness checks may need such extra time. The stored chain ends here, though, so these are
        the states that ``add_final_votes`` must have signed, and not the validators' later ones.
        """
        for node in map(node_of, sorted(self._honest)):
            if isinstance(node, Validator):
                self._at_seal.update(_last_state(node))

    def add_final_votes(self, node_of: Callable[[NodeId], object]) -> None:
        """Makes the running honest validators sign their last state, and keeps each checkpoint that
        gets a quorum. Signing changes the validators, so the simulation must not continue."""
        votes: dict[Digest, list[Checkpoint]] = defaultdict(list)
        for node in map(node_of, sorted(self._honest)):
            if not isinstance(node, Validator):
                continue
            core = getattr(node.replica, "core", None)
            if not isinstance(core, Core):
                continue
            for state, vote in _final_votes(node, core, self._at_seal or _last_state(node)):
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


def _last_state(node: Validator) -> dict[Digest, CheckpointState]:
    """A validator's state by its digest; empty before the first block."""
    states = map(node.state_after, node.chain.last(1))
    return {state.digest: state for state in states}


def _final_votes(
    node: Validator, core: Core, last: dict[Digest, CheckpointState]
) -> Iterator[tuple[CheckpointState, Checkpoint]]:
    """Yield (state, vote) for a validator's checkpoints that aren't stable yet. Then have it sign
    each of the ``last`` states that lies on its own chain, and yield those too."""
    in_flight = list(core.checkpoints.unstable())
    yield from in_flight
    signed = {state.sequence for state, _ in in_flight}
    for state in last.values():
        hashes = [block.header.hash for block in node.chain.between(state.sequence, state.sequence)]
        epoch = core.configurations.at(state.sequence).epoch
        # In a later epoch, the validator may have another key.
        if (
            state.sequence in signed
            or hashes != [state.header_hash]
            or epoch != core.committee.epoch
        ):
            continue
        # This vote is outside the protocol: it is neither sent nor traced.
        if vote := core.sign(Checkpoint(core.chain, epoch, core.id, state.sequence, state.digest)):
            yield state, vote
