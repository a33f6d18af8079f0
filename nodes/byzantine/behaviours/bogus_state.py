"""Sends false ledger state to validators that are catching up.

A lagging validator fetches the state with FETCH-STATE requests, in *pieces* of its Merkle tree. A
piece holds either (key, value) leaves or the hashes of child nodes.
"""

from collections.abc import Iterable
from typing import Any, Final

import msgspec

from consensus.common.backlog import BLOCK
from consensus.encoding import encode
from consensus.messages import CertifiedBatch, Message, State
from consensus.types import NodeId
from nodes.block import HEADERS
from nodes.byzantine.base import Rewriter
from nodes.byzantine.forging.malformed import SHAPE, malformed
from nodes.byzantine.forging.signed_parts import json_children
from nodes.byzantine.sampling import ALWAYS, Sampling
from nodes.snapshots import HEADER
from nodes.tree_pieces import Piece
from nodes.wal import decode_or_none

_PIECES: Final = msgspec.msgpack.Decoder(Piece)
_VALUES: Final = msgspec.msgpack.Decoder()


class BogusState(Rewriter):
    """Falsifies responses to FETCH-STATE with probability ``chance``: a value that is one too high,
    a missing entry, a header with another time, or undecodable bytes.

    With ``changes = ["shape"]``, it sends several malformed copies of a piece instead, and a piece
    in place of a block.
    """

    NAME = "bogus-state"
    DEED = "served forged pieces of the ledger"
    OPTIONS = ("chance", "changes")
    SAMPLING = Sampling(chances_ppm=(ALWAYS,))  # random tests forge every piece, as there are few
    STOPPED_BY = (22,)  # the numbered PBFT rules that defend against it
    CHANGES = (SHAPE,)
    IDLE = "it served no state, or no response was drawn for forgery"

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if SHAPE in self.attacker.options.changes:
            return list(self._malformed(message)) or [message]
        if not isinstance(message, State) or not message.piece:
            return [message]
        draws = self.attacker.draws
        if not draws.chance(self.attacker.options.chance_ppm):
            return [message]
        # One time in eight, send undecodable bytes: 0xc1 is never valid in MessagePack.
        if not draws.below(8):
            piece = message.piece[: draws.below(len(message.piece))] + b"\xc1"
        elif message.path == HEADER and (header := decode_or_none(message.piece, HEADERS)):
            piece = encode(msgspec.structs.replace(header, time_us=header.time_us + 1))
        elif (part := decode_or_none(message.piece, _PIECES)) and (part.leaves or part.children):
            piece = encode(self._changed(part))
        else:  # The summary of the checkpoint, or a piece that another behaviour has garbled.
            piece = message.piece + b"\x00"
        return [self.attacker.sign(message, piece=piece, signature=b"")]

    def _malformed(self, message: Message) -> Iterable[Message]:
        """Return the malformed responses to send instead of ``message``; none to leave it as is."""
        attacker = self.attacker
        is_answer = isinstance(message, State | CertifiedBatch)
        if not is_answer or not attacker.draws.chance(attacker.options.chance_ppm):
            return ()
        if not isinstance(message, CertifiedBatch):
            return malformed(message)
        origin, height = (message.chain, message.epoch, message.sender), message.sequence
        return [attacker.sign(State(*origin, height - 1, f"{BLOCK}{height}", encode(Piece())))]

    def _changed(self, piece: Piece) -> Piece:
        """Return a well-formed piece with different content."""
        draws = self.attacker.draws
        if not piece.leaves:
            first, *others = piece.children
            return Piece((), piece.bitmap, (first[::-1], *others))
        index = draws.below(len(piece.leaves))
        key, value = piece.leaves[index]
        more = _increment_first_int(decode_or_none(value, _VALUES))
        # A leaf without an integer to falsify is dropped instead.
        changed = () if more is None else ((key, encode(more)),)
        return Piece((*piece.leaves[:index], *changed, *piece.leaves[index + 1 :]))


def _increment_first_int(value: Any) -> Any:
    """``value`` with its first integer incremented; None if it contains no integer."""
    if isinstance(value, bool):
        return None
    if isinstance(value, int):
        return value + 1
    for key, item in json_children(value).items():
        more = _increment_first_int(item)
        if more is not None:
            changed = value.copy()
            changed[key] = more
            return changed
    return None
