"""Validators receive one given message, such as a test has crafted.

This module declares the fault ``send-message`` of a scenario's ``[[faults]]``. The docstrings of
the class and its fields are the text of the user's manual.
"""

from typing import Any, Final

import msgspec

from consensus.declaration import Declaration
from scenarios.faults.base import Ends, Fault, several
from scenarios.faults.primitives import Hand, Primitive


class SendMessage(Fault, frozen=True, kw_only=True, tag="send-message"):
    """Validators receive one given message, past all link faults.

    The test kit's ``send`` saves its message as this fault. If the message refers to one that the
    run has not had by then, the fault does nothing, and the run says why. It works only in
    simulation, under PBFT, QBFT and their subclasses.
    """

    PHRASE = "a crafted message was sent"
    STEADY = True
    SUDDEN = True
    WHY_NO_SITES = "reaches a validator wherever it runs"

    to: Ends
    """The receivers."""
    message: str
    """The message's ``type`` and fields, as JSON. Its ``chain``, ``epoch`` and ``signature`` may be
    left out. Bytes are ``{"hex": "00ff"}``. Values that depend on the seed refer to a message of
    the run, as in ``{"digest_of": {"batch_of": "proposal of v0, epoch 0, view 0, sequence 1"}}``;
    ``copy`` in place of ``batch_of`` gives that whole message."""
    signers: tuple[str, ...] = ()
    """The ids of the validators whose keys sign the message or its parts. They count as Byzantine
    from then on."""

    def length_us(self) -> int | None:
        return 1  # the shortest possible length

    def check(self) -> None:
        if self.for_ is not None or self.until is not None or self.every is not None:
            raise ValueError("send-message takes no `for`, `until` or `every`, only `at` or `when`")
        if not self.to:
            raise ValueError("the field `to` must name a receiver")

    def check_messages(self, protocol: Declaration) -> None:
        if not protocol.speaks_pbft_or_qbft:
            raise ValueError("send-message needs pbft, qbft or a subclass of their replica")
        try:
            fields = msgspec.json.decode(self.message, type=dict[str, Any])
        except msgspec.DecodeError as error:
            raise ValueError(f"the field `message` must be a JSON object: {error}") from None
        if "copy" not in fields:
            protocol.check_types([str(fields.get("type", ""))])

    def makes_hostile(self) -> bool:
        return bool(self.signers)

    def selectors(self) -> tuple[str, ...]:
        return self.signers

    def primitives(self) -> tuple[Primitive, ...]:
        return (Hand(nodes=several(self.to), message=self.message),)


FAMILY: Final = (SendMessage,)
