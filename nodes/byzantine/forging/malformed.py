"""Makes malformed copies of messages, which a verifier must reject without raising an exception.

The messages are pieces of a state, block headers, and Merkle proofs of a balance. The attacks
``bogus-state`` and ``false-proofs`` send the copies. They are not signed again: a receiver stops
asking a source that has signed a forgery, so only the first copy would be examined. With the
original's signature, which no longer matches, the receiver can't blame the sender and tries all.
"""

from collections.abc import Iterator
from hashlib import sha256
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from consensus.encoding import encode
from consensus.messages import BalanceProof, Headers, Message, State
from nodes.ledger.store.state import key_bytes
from nodes.state_tree import MAX_DEPTH, hash_of
from nodes.wal import decode_or_none

SHAPE: Final = "shape"
"""The value of the fault's option ``changes`` that selects these copies."""
_VALUES: Final = msgspec.msgpack.Decoder()
_HUGE: Final = 1 << 40


def malformed(message: Message) -> Iterator[Message]:
    """Yield the malformed copies of a piece, of headers or of a balance; none for other types."""
    if isinstance(message, State):
        for piece in malformed_copies(decode_or_none(message.piece, _VALUES)):
            yield replace(message, piece=encode(piece))
    elif isinstance(message, Headers):
        for headers in malformed_copies(message.headers):
            yield replace(message, headers=headers)
    elif (
        isinstance(message, BalanceProof) and message.value and 0 < len(message.levels) < MAX_DEPTH
    ):
        # Each level of the Merkle path has a bitmap of a node's children, and the other children's
        # hashes. Make the path too long, and then damage each part of its lowest level.
        *upper, (bitmap, others) = levels = message.levels
        yield replace(message, levels=levels * (MAX_DEPTH + 1))
        for wrong in malformed_copies(bitmap):
            yield replace(message, levels=(*upper, (wrong, others)))
        for wrong in malformed_copies(others):
            yield replace(message, levels=(*upper, (bitmap, wrong)))
        yield from _forged_absence_proofs(message)


def malformed_copies(value: Any) -> Iterator[Any]:
    """Yield copies of a decoded value in which one part is too short, too long or out of range.
    Of a sequence, only the first two items and the last are altered."""
    if not value:  # the receiver may ignore an unused field, and accept the copy
        return
    if isinstance(value, int):
        yield from (value - _HUGE, value + _HUGE)
    elif isinstance(value, bytes | list | tuple):
        yield value[:-1]
        yield value + value[-1:]  # type: ignore[operator]
    if isinstance(value, list | tuple):
        for place, item in enumerate(value):
            if place in (0, 1, len(value) - 1):
                for wrong in malformed_copies(item):
                    yield (*value[:place], wrong, *value[place + 1 :])


def _forged_absence_proofs(proof: BalanceProof) -> Iterator[BalanceProof]:
    """Yield forged proofs that an existing balance is absent. Each passes the balance's leaf off as
    something else, so that most of them still hash to the true root."""
    key = key_bytes(("balance", proof.account, proof.asset))
    path, value_hash = sha256(key).hexdigest(), sha256(proof.value).digest()
    denial = replace(proof, value=b"")
    # The leaf as another key's: with its own path, a wrong path, and a byte moved between fields.
    yield replace(denial, neighbour=(path, value_hash))
    yield replace(denial, neighbour=(path[::-1], value_hash))
    yield replace(denial, neighbour=(path + value_hash[:1].hex(), value_hash[1:]))
    # The leaf as a sibling. Its place among the hashes is the number of children before it.
    *upper, (bitmap, others) = proof.levels
    place = (bitmap % (1 << int(path[len(upper)], 16))).bit_count()
    children = (*others[:place], hash_of((key, proof.value)), *others[place:])
    yield replace(denial, levels=(*upper, (bitmap, children)))
