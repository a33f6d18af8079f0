"""The reasons for which a validator rejects a forgery.

Rejections are counted, and never held against the sender that a message names: anybody can write
any name. Messages that honest nodes send too, such as those of another epoch, are no forgeries.
"""

from typing import Final, Literal

Rejection = Literal["not-a-member", "bad-signature", "forged-request"]
"""A proposal or vote from outside the validator set; a validator's message that has, or contains,
an invalid signature; a client's request with an invalid signature."""

DAMAGED: Final = "damaged by a link"
"""Entry in the ``__dict__`` of a message that a simulated link has corrupted. Validators can't tell
such a message from a forgery, but the simulator's counts leave it out."""


def ignore(_reason: Rejection) -> None:
    """The callback of a host that doesn't count rejections."""
