"""The stored form of signed batches and checkpoints: a CRC-32, then a MessagePack array.

A *batch* is the signed requests of one block, and a *checkpoint* is a state that a quorum signed.
Values that repeat, such as the chain's id, are left out. The CRC shows damage to the two values
that neither a hash nor a signature covers: an empty batch's time, and a view without signed votes.
The functions that unpack raise ``ValueError``.
"""

import zlib
from typing import Final

import msgspec
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.chain.database import Database
from consensus.checkpoint_state import CheckpointState
from consensus.encoding import encode
from consensus.limits import MAX_PAYLOAD_BYTES
from consensus.messages import Batch, CertifiedState, Checkpoint, CoSignature, Request
from consensus.types import Digest, Member, NodeId, View
from nodes.chain_spec import PayloadBytes, padding

MAX_UNPACKED_BYTES: Final = 1 << 30
"""Limit on the size of a batch or a genesis, so that a small file can't exhaust the memory."""
_CRC_BYTES: Final = 4


class _PackedRequest(msgspec.Struct, array_like=True):
    chain: bytes | None
    """None for the chain that stores the request."""
    epoch: int
    sender: NodeId
    number: int
    operation: bytes
    public_key: bytes
    signature: bytes
    cosignatures: tuple[CoSignature, ...]
    padding: PayloadBytes | bytes
    """The filler that gives a request its simulated size: its length if it is all zeros, as usual,
    or else the bytes themselves."""


# A batch is (view, time, proposer, requests), and a checkpoint (state, epoch, signatures).
_BATCHES: Final = msgspec.msgpack.Decoder(tuple[View, int, NodeId, list[_PackedRequest] | bytes])
_REQUESTS: Final = msgspec.msgpack.Decoder(list[_PackedRequest])
_CHECKPOINTS: Final = msgspec.msgpack.Decoder(
    tuple[CheckpointState, int, list[tuple[NodeId, bytes]]]
)


def pack_batch(chain: Digest, view: View, batch: Batch) -> bytes:
    """Packs a batch, and the view in which it was decided."""
    requests = [
        _PackedRequest(
            None if request.chain == chain else request.chain,
            request.epoch,
            request.sender,
            request.number,
            request.operation,
            request.public_key,
            request.signature,
            request.cosignatures,
            _packed_padding(request),
        )
        for request in batch.requests
    ]
    # Several requests repeat keys and field names, and compress to half their size.
    packed = zlib.compress(encode(requests), level=1) if len(requests) > 1 else requests
    return _with_crc(encode((view, batch.time_us, batch.proposer, packed)))


def _packed_padding(request: Request) -> int | bytes:
    if request.padding is UNSET:
        return 0
    size = len(request.padding)
    is_usual = size <= MAX_PAYLOAD_BYTES and request.padding == padding(size)
    return size if is_usual else request.padding


def unpack_batch(chain: Digest, data: object) -> tuple[View, Batch]:
    """The view and the batch that ``pack_batch`` packed."""
    view, time_us, proposer, packed = _BATCHES.decode(_without_crc(data))
    if isinstance(packed, bytes):
        packed = _REQUESTS.decode(decompress_capped(packed))
    requests = tuple(
        Request(
            chain if request.chain is None else request.chain,
            request.epoch,
            request.sender,
            request.number,
            request.operation,
            request.public_key,
            request.signature,
            request.cosignatures,
            padding(request.padding) if isinstance(request.padding, int) else request.padding,
        )
        for request in packed
    )
    return view, Batch(time_us, requests, proposer)


def batch_at(database: Database, height: int) -> Batch | None:
    """A block's signed batch, unverified; None if the database has none for this height."""
    if not database.columns("batches"):
        return None
    query = "SELECT value, batch FROM meta, batches WHERE key = 'chain' AND height = ?"
    row = database.select(query, height).fetchone()
    return None if row is None else unpack_batch(bytes.fromhex(row[0]), row[1])[1]


class CheckpointPacker:
    """Packs or unpacks the checkpoints of one chain, in their order. A checkpoint lists the
    validators only if they differ from those of the one before it."""

    def __init__(self, chain: Digest, members: tuple[Member, ...]) -> None:
        """``members`` are the validators at genesis."""
        self._chain: Final = chain
        self._members = members

    def pack(self, certified: CertifiedState) -> bytes:
        state = certified.state
        if state.members == self._members:
            state = replace(state, members=())
        self._members = certified.state.members
        signatures = [(vote.sender, vote.signature) for vote in certified.proof]
        return _with_crc(encode((state, certified.proof[0].epoch, signatures)))

    def unpack(self, data: object) -> CertifiedState:
        state, epoch, signatures = _CHECKPOINTS.decode(_without_crc(data))
        self._members = state.members or self._members
        state = replace(state, members=self._members)
        proof = tuple(
            Checkpoint(self._chain, epoch, sender, state.sequence, state.digest, signature)
            for sender, signature in signatures
        )
        return CertifiedState(state, proof)


def decompress_capped(data: bytes) -> bytes:
    """Reverses ``zlib.compress``, but stops at ``MAX_UNPACKED_BYTES``."""
    try:
        return zlib.decompressobj().decompress(data, MAX_UNPACKED_BYTES)
    except zlib.error as error:
        raise ValueError(str(error)) from None


def _with_crc(content: bytes) -> bytes:
    return zlib.crc32(content).to_bytes(_CRC_BYTES) + content


def _without_crc(data: object) -> bytes:
    if not isinstance(data, bytes) or data != _with_crc(data[_CRC_BYTES:]):
        raise ValueError("its checksum is wrong")
    return data[_CRC_BYTES:]
