"""Verifies the votes of Byzantine signers for the PBFT specification (rule 2).

Honest votes are known from the run's trace. A Byzantine vote may have any content, but counts only
with a valid signature. The signed bytes are rebuilt here, without the protocol's own encoder, so
that the two share no bug. A ``Statement`` is (kind, epoch, view, sequence, digest).
"""

from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from chainsim.checks.pbft_specification.facts import CHECKPOINT, Statement

Verify = Callable[[bytes, bytes, bytes], bool]
"""The signature scheme's verification of (public key, signed bytes, signature)."""

_DOMAIN: Final = "chainsim/1/"
_encode: Final = msgspec.msgpack.Encoder().encode


def signed(chain: bytes, signer: str, statement: Statement) -> bytes:
    """Return the MessagePack payload that ``signer`` signs for a vote on ``statement``.

    It includes the vote's type and the genesis hash ``chain``, so that the signature is invalid for
    another type or chain.
    """
    kind, epoch, view, sequence, digest = statement
    place = (sequence,) if kind == CHECKPOINT else (view, sequence)
    return _encode((_DOMAIN + kind, chain, epoch, signer, *place, digest))


class Signatures:
    """Verifies votes under the public keys of each epoch's members."""

    def __init__(self, chain: bytes, verify: Verify) -> None:
        self._chain: Final = chain
        self._verify: Final = verify
        self._keys: Final[dict[int, Mapping[str, bytes]]] = {}
        self._known: Final[dict[tuple[str, Statement, bytes], bool]] = {}
        """Cached verification results."""

    def add_epoch(self, epoch: int, keys: Mapping[str, bytes]) -> None:
        """Register the members' public keys for ``epoch``, unless already known (rule 27)."""
        self._keys.setdefault(epoch, keys)

    def verifies(self, signer: str, statement: Statement, signature: bytes) -> bool:
        """Whether ``signature`` is valid under the signer's key in the statement's epoch."""
        key = self._keys.get(statement[1], {}).get(signer)
        if key is None:
            return False
        vote = (signer, statement, signature)
        known = self._known.get(vote)
        if known is None:
            known = self._verify(key, signed(self._chain, signer, statement), signature)
            self._known[vote] = known
        return known
