"""Evidence of misbehaviour: signed messages that a third party can verify (rule 33)."""

from typing import Generic

import msgspec

from consensus.messages.common import M_co
from consensus.types import NodeId


class Misbehaviour(msgspec.Struct, Generic[M_co], frozen=True):
    """``culprit`` signed both ``first`` and ``second``, which no honest node does.

    ``kind`` is one that the protocol declares (``Declaration.evidence``), with what proves it.
    """

    kind: str
    culprit: NodeId
    first: M_co
    second: M_co
    proofs: tuple[M_co, ...] = ()
    """For an invalid NEW-VIEW, the referenced VIEW-CHANGEs that prove it invalid, in its order."""
