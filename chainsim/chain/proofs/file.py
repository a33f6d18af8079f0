"""Reads and writes proof files, which are JSON with bytes in base64. ``checking.py`` verifies them.

A proof shows that a transaction was executed, or that an account held an amount. It consists of
checkpoints (a block's results, signed by a quorum), and of Merkle paths from those checkpoints to
the transaction's receipt or the account's entry in the ledger's state.
"""

import os
import re
from pathlib import Path
from typing import Final

import msgspec

from chainsim.support.exit_codes import Refused
from chainsim.support.text.json_input import decode_json, with_plain_integers
from consensus.messages import CertifiedState, ReceiptEvidence
from consensus.types import Digest
from nodes import state_tree
from nodes.ledger.store.kinds import Key
from scenarios.support.unicode_files import unicode_encoding

FORMAT: Final = "chainsim-proof"
VERSION: Final = 2
"""The latest version, in which a proof of holdings must also show the status of their tokens."""
MAX_BYTES: Final = 1 << 26


def _json_string_pattern(text: str) -> str:
    """A pattern for a JSON string, in which each character may be escaped (RFC 8259, section 7)."""
    characters = "".join(rf"(?:{char}|\\u(?i:{ord(char):04x}))" for char in text)
    return f'"{characters}"'


_MARK: Final = re.compile(rf"{_json_string_pattern('format')}\s*:\s*{_json_string_pattern(FORMAT)}")
"""Matches ``"format": "chainsim-proof"``, even in a truncated or reformatted file."""


class Segment(msgspec.Struct, frozen=True):
    """A checkpoint, consecutive headers that end with its block, and receipts of those blocks."""

    checkpoint: CertifiedState
    headers: tuple[bytes, ...]
    receipts: tuple[ReceiptEvidence, ...]


class StateEntry(msgspec.Struct, frozen=True):
    """An entry of the ledger's state with its Merkle path; a value of None shows its absence."""

    key: Key
    value: bytes | None
    path: state_tree.Proof


class Claim(msgspec.Struct, frozen=True):
    """States what the proof is meant to show. A proof from which evidence was removed then fails
    verification, instead of silently proving less."""

    receipt: Digest | None = None
    holdings: tuple[tuple[str, str], ...] = ()
    """The (account, asset) of each balance that is proven."""
    asset: str | None = None
    """The asset of which ``holdings`` lists every holder."""


class _Head(msgspec.Struct, frozen=True):
    """The fields that are decoded first, so that another version gets a clear message."""

    format: str
    version: int


class Proof(_Head, frozen=True):
    """The content of a proof's file."""

    chain: Digest
    claim: Claim
    segments: tuple[Segment, ...]
    """The segments in ascending order, including the last checkpoint of each earlier validator
    set."""
    entries: tuple[StateEntry, ...]
    """Entries of the state at the last segment's checkpoint."""


def encode_proof(proof: Proof) -> bytes:
    """Returns the content of the proof's file. Raises ``Refused`` if it exceeds ``MAX_BYTES``."""
    content = msgspec.json.encode(proof) + b"\n"
    if len(content) > MAX_BYTES:
        raise Refused(f"the proof would exceed {MAX_BYTES:,} bytes; prove one account's holdings")
    return content


def _read_capped(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            return file.read(MAX_BYTES + 1)
    except OSError as error:
        raise Refused(f"can't read {path}: {error.strerror}") from None


def _calls_itself_a_proof(content: bytes) -> bool:
    return bool(_MARK.search(content.decode(unicode_encoding(content), "replace")))


def is_proof(path: Path) -> bool:
    """Whether a regular file calls itself a proof. Raises ``Refused`` if it can't be read."""
    # Unlike Path.is_file, this doesn't raise for a name that is too long.
    return os.path.isfile(path) and _calls_itself_a_proof(_read_capped(path))  # noqa: PTH113


def read_proof(path: Path) -> Proof | None:
    """Reads a proof without verifying it; None if the file is no proof. Raises ``Refused`` if it is
    damaged, too large or of another version."""
    content = _read_capped(path)
    if not _calls_itself_a_proof(content):
        return None
    if len(content) > MAX_BYTES:
        raise Refused(f"{path} is larger than {MAX_BYTES:,} bytes, the limit for a proof")
    try:
        text = with_plain_integers(content.decode(unicode_encoding(content)))
        head = decode_json(text, _Head)
        if head.format != FORMAT:
            return None  # the mark was in a nested object
        if not 1 <= head.version <= VERSION:
            raise Refused(f"{path} is a proof of version {head.version}; it needs a later chainsim")
        return decode_json(text, Proof)
    except (msgspec.DecodeError, UnicodeError) as error:
        raise Refused(f"the proof {path} is damaged ({error}); get another copy") from None
