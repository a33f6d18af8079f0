"""Encodes a struct with 16 or more fields so that adding the 16th doesn't change its bytes.

The ledger hashes encoded records, so a new optional field must leave existing ones as they were.
"""

from typing import Final

import msgspec

from consensus.encoding import encode

_SHORT_MAP: Final = 0x80
"""MessagePack's header of a map with up to 15 entries; their number is added to it."""
_LONG_MAP: Final = 0xDE
"""The header of a longer map. Two bytes with the number of entries follow."""


def encode_with_short_header(record: msgspec.Struct) -> bytes:
    """The record's bytes, with the shortest header for the fields that it sets.

    msgspec chooses the header by the fields that a struct declares. So a 16th field would change
    the bytes of every record, even while it is unset.
    """
    encoded = encode(record)
    count = int.from_bytes(encoded[1:3])
    if encoded[0] != _LONG_MAP or count > 15:
        return encoded
    return bytes([_SHORT_MAP + count]) + encoded[3:]
