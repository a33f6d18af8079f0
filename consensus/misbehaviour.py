"""Evidence of misbehaviour: signed messages that a third party can verify (rule 33)."""

import msgspec

from consensus.messages.common import Message
from consensus.types import NodeId


class Misbehaviour[M: Message = Message](msgspec.Struct, frozen=True):
    """``culprit`` signed both ``first`` and ``second``, which no honest node does.

    ``kind`` is one that the protocol declares (``Declaration.evidence``), with what proves it.
    """

    kind: str
    culprit: NodeId
    first: M
    second: M
    proofs: tuple[M, ...] = ()
    """For an invalid NEW-VIEW, the referenced VIEW-CHANGEs that prove it invalid, in its order."""
