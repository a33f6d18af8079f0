"""Fills the gaps in a validator's archive of blocks, by fetching them from other validators.

Gaps are filled from the top down. The hash of a gap's last block is known from the block or
checkpoint after it, and each block names its parent, so no peer has to be trusted.

Requests and answers share the connection with consensus messages, and begin with a ``PREFIX`` that
no other message has. They go only to peers that announced an archive in their handshake, because
others would close the connection.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Annotated, Final

import msgspec
import trio

from chainsim.processes import log
from chainsim.processes.deployed.archive import Archive
from chainsim.processes.frames import InvalidFrame
from consensus.certificates import commit_certificate_is_valid, signed_by_member
from consensus.checkpoint_state import CheckpointState
from consensus.encoding import encode
from consensus.limits import MAX_MESSAGE_BYTES
from consensus.types import Committee, NodeId
from nodes import merkle
from nodes.block import Block
from nodes.chain_spec import ChainSpec
from nodes.validator import Validator
from nodes.wal import decode_or_none

PREFIX: Final = b"\0archive"
MAX_BLOCKS: Final = 32
"""Blocks per answer. Checking them delays consensus, so answers are small."""
ANSWER_BYTES: Final = 1 << 18
"""An answer ends with the block that reaches this size."""
PIECE_BYTES: Final = MAX_MESSAGE_BYTES // 2
"""Larger answers are split, because a block with its receipts may exceed a frame."""
MAX_ANSWER_BYTES: Final = 16 * MAX_MESSAGE_BYTES
TIMEOUT_S: Final = 10
RETRY_S: Final = 1
PAUSE_S: Final = 0.02
"""Delay before each answer, which limits the time that one peer can take from consensus."""


class _Fetch(msgspec.Struct, tag="fetch"):
    """A request for the blocks from height ``last`` down, resuming at byte ``offset``."""

    last: int
    offset: Annotated[int, msgspec.Meta(ge=0)]


class _Piece(msgspec.Struct, tag="piece"):
    """A slice of the answer to a request. A whole answer is an encoded list of encoded blocks."""

    request: _Fetch
    data: bytes
    is_last: bool


_FRAMES: Final = msgspec.msgpack.Decoder(_Fetch | _Piece)
_ANSWERS: Final = msgspec.msgpack.Decoder(
    Annotated[list[bytes], msgspec.Meta(max_length=MAX_BLOCKS)]
)


class Backfill:
    """Requests missing blocks, and answers the requests of others."""

    def __init__(
        self,
        archive: Archive,
        node: Validator,
        spec: ChainSpec,
        send: Callable[[NodeId, str, bytes], None],
    ) -> None:
        self._archive: Final = archive
        self._node: Final = node
        self._spec: Final = spec
        self._send: Final = send
        self._asked: tuple[NodeId, _Fetch] | None = None
        """The peer and the request whose answer is awaited."""
        self._answers, self._answered = trio.open_memory_channel[_Piece](1)

    async def take(self, sender: NodeId, payload: bytes) -> None:
        """Handles a frame that begins with ``PREFIX``. Raises ``InvalidFrame``."""
        frame = decode_or_none(payload.removeprefix(PREFIX), _FRAMES)
        if frame is None:
            raise InvalidFrame("invalid archive message")
        if isinstance(frame, _Fetch):
            await trio.sleep(PAUSE_S)
            self._send(sender, "archive", PREFIX + encode(self._answer_piece(frame)))
        elif self._asked == (sender, frame.request):
            self._asked = None
            self._answers.send_nowait(frame)

    def _answer_piece(self, request: _Fetch) -> _Piece:
        blocks: list[bytes] = []
        while len(blocks) < MAX_BLOCKS and sum(map(len, blocks)) < ANSWER_BYTES:
            if (block := self._archive.get(request.last - len(blocks))) is None:
                break
            blocks.append(encode(block))
        data, end = encode(blocks), request.offset + PIECE_BYTES
        return _Piece(request, data[request.offset : end], end >= len(data))

    async def run(self, peers: Callable[[], list[NodeId]]) -> None:
        """Requests each gap in the archive from each of ``peers`` in turn, until cancelled."""
        wanted = self._archive.wanted
        while True:
            await trio.sleep(RETRY_S)
            had_gaps = bool(wanted)
            for peer in peers():
                for last in sorted(wanted, reverse=True):
                    await self._fill_gap(peer, last)
            if had_gaps and not wanted:
                log.info("archive-complete")

    async def _fill_gap(self, peer: NodeId, last: int) -> None:
        while last in self._archive.wanted:
            if not (count := self._archive_blocks(await self._fetch_blocks(peer, last), last)):
                return
            last -= count

    async def _fetch_blocks(self, peer: NodeId, last: int) -> list[bytes]:
        """Fetches a peer's answer piece by piece; [] if it is too slow, too large or invalid."""
        data = bytearray()
        self._answers, self._answered = trio.open_memory_channel[_Piece](1)
        with trio.move_on_after(TIMEOUT_S):
            while len(data) < MAX_ANSWER_BYTES:
                self._asked = peer, _Fetch(last, len(data))
                self._send(peer, "archive", PREFIX + encode(self._asked[1]))
                piece = await self._answered.receive()
                data += piece.data
                if piece.is_last:
                    return decode_or_none(bytes(data), _ANSWERS) or []
        return []

    def _archive_blocks(self, answer: list[bytes], last: int) -> int:
        """Archives a peer's blocks up to the first invalid or known one; returns their number."""
        for count, data in enumerate(answer):
            block = decode_or_none(data, self._archive.decoder)
            if block is None or self._archive.wanted.get(last - count) != block.header.hash:
                return count
            epoch = block.header.epoch
            # The checkpoint that ends an epoch names the validators of the next one.
            ends = self._node.full.states_since(max(0, epoch - 1))
            committee = committees_by_epoch(self._spec, (end.state for end in ends)).get(epoch)
            if committee is None or not is_valid_block(block, committee, self._spec):
                return count
            self._archive.add(block)
        return len(answer)


def committees_by_epoch(spec: ChainSpec, states: Iterable[CheckpointState]) -> dict[int, Committee]:
    """The validator sets of genesis and of trusted checkpoints, by epoch."""
    first = spec.genesis.committee
    later = (first.successor(state.epoch, state.members, state.settings) for state in states)
    return {committee.epoch: committee for committee in (*later, first)}


def is_valid_block(block: Block, committee: Committee, spec: ChainSpec) -> bool:
    """Whether ``committee`` certified the block's batch, and the header matches its receipts. Votes
    don't sign the header, so only the hash chain or execution can authenticate it."""
    header, certificate = block.header, block.certificate
    receipts = [receipt.digest for receipt in (*block.receipts, *block.system_receipts)]
    authentic = partial(signed_by_member, spec.genesis.hash, committee, spec.verifier.verify)
    return (
        (certificate.sequence, certificate.epoch) == (header.height, header.epoch)
        and certificate.digest == header.batch_digest == block.batch.digest
        and len(block.receipts) == len(block.batch.requests)
        and header.receipts_root == merkle.root(receipts)
        and header.transactions_root
        == merkle.root([request.digest for request in block.batch.requests])
        and commit_certificate_is_valid(certificate, committee, authentic)
    )
