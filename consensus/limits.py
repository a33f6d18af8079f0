"""Size limits on single messages, so that a Byzantine peer can't exhaust a replica (rule 32).

These limits are the same for all replicas: a proposal that one refuses, every one refuses. The
limits on what a replica stores in total are listed in ``tests/unit/pbft/tables.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from consensus.messages import Request

MAX_MESSAGE_BYTES: Final = 1 << 23
"""Maximum wire size of a message: 8 MiB. The longest honest one, a VIEW-CHANGE with 100 members and
a full window of 20, is under half a megabyte."""

MAX_OPERATION_BYTES: Final = 1 << 16
"""Maximum size of the encoded transaction in one request: 64 KiB."""

BATCH_BYTES: Final = 1 << 18
"""Maximum total size of the operations and payloads in an honest batch of several requests, unless
``block_max_bytes`` is set: 256 KiB. Two hundred payments take a tenth of that."""

MAX_PAYLOAD_BYTES: Final = 1 << 16
"""Maximum padding of one request, with which a scenario models larger transactions."""

MAX_COSIGNATURES: Final = 64
"""Maximum number of co-signatures on one request."""

MAX_NAME: Final = 256
"""Maximum length of a client's or cosigner's name."""

MAX_MASK_BYTES: Final = 128
"""Maximum wire size of a voter bit mask; allows committees of up to 1024."""

MAX_VIEW: Final = 1 << 62
"""The highest accepted view number, so that views always fit a 64-bit integer."""


def request_is_bounded(request: Request) -> bool:
    """Whether a request is within the size limits; checked before its signatures."""
    if len(request.cosignatures) > MAX_COSIGNATURES:
        return False
    for cosignature in request.cosignatures:
        if len(cosignature.party) > MAX_NAME:
            return False
    if request.padding and len(request.padding) > MAX_PAYLOAD_BYTES:
        return False
    return len(request.operation) <= MAX_OPERATION_BYTES and len(request.sender) <= MAX_NAME
