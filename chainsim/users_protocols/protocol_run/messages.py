"""A message in flight between the nodes of a user's consensus protocol.

The *kernel* is the small simulator that runs such a protocol without a ledger or clients, one step
(such as a delivery or a time-out) at a time. It wraps whatever a node sends in a ``Message``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from chainsim.users_protocols.external.forging import Mutable


class Message:
    """One message with all its receivers. Two sends are two messages, even if they look alike.

    The sending node supplies the payload, and the kind, log index and round that describe it. The
    kernel fills in the sender, the receivers and the time.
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
    """The process that sent it. A Byzantine validator may run as two processes with one ``id``."""
    id: str
    """The sending validator, as receivers see it."""
    at_us: int
    step: int
    """The number of the step that sent it, at ``at_us``; -1 while the nodes first start up."""

    def __init__(
        self, payload: Any, kind: str, index: int, round_: int, mutable: Mutable | None
    ) -> None:
        self.payload: Final = payload
        """The content, which only the user's protocol can read. Its length counts as its size."""
        self.kind: Final = kind
        self.index: Final = index
        self.round = round_
        """If the protocol states no round (``UNLABELLED``), the kernel fills in the sender's."""
        self.is_labelled = round_ != UNLABELLED
        """Whether the protocol itself stated the round."""
        self.mutable: Final = mutable
        """The fields that a Byzantine sender may forge, as the protocol listed them."""
        self.to: tuple[str, ...] = ()
        self.is_lie = False
        """Whether the message is forged."""
        self.in_flight = 0
        """The number of its copies that have not arrived yet."""


UNLABELLED: Final = -1
