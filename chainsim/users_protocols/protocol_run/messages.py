"""The messages that the nodes of a user's protocol send through the kernel.

The *kernel* runs a user's consensus protocol alone, without a ledger or clients, one *step* (such
as a delivery) at a time. A message's *labels* are its kind, log index and round. A *lie* is a
forged message, and a *twin* is a second copy of a Byzantine validator.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from chainsim.users_protocols.external.forging import Mutable


class Message:
    """One message with all its receivers. Two sends are two messages, even if they look alike.

    An instance creates it with the labels that the protocol gave. The kernel adds the rest when it
    is sent.
    """

    __slots__ = (
        "at_us",
        "id",
        "in_flight",
        "index",
        "is_labelled",
        "is_lie",
        "kind",
        "mutable",
        "payload",
        "round",
        "sender",
        "step",
        "to",
    )

    sender: str
    """The name of the process that sent it, which tells twins apart."""
    id: str
    """The sending validator, as receivers see it."""
    at_us: int
    step: int
    """The time and the number of the step that sent it; -1 for the first boots."""

    def __init__(
        self, payload: Any, kind: str, index: int, round_: int, mutable: Mutable | None
    ) -> None:
        self.payload: Final = payload
        """The content, in a form that only the ``Program`` reads. Its length is its size."""
        self.kind: Final = kind
        self.index: Final = index
        self.round = round_
        """The round; ``UNLABELLED`` until the kernel has put the sender's round here."""
        self.is_labelled = round_ != UNLABELLED
        """Whether the round is the message's own."""
        self.mutable: Final = mutable
        """The fields that a Byzantine sender may forge, as the protocol listed them."""
        self.to: tuple[str, ...] = ()
        self.is_lie = False
        self.in_flight = 0
        """The number of its copies, less those that have arrived."""


UNLABELLED: Final = -1
