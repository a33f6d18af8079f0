"""QBFT's own messages, and the proof of a decision.

Fields have PBFT's names: ``view`` is the round, and ``sequence`` the height. A message's ``body()``
returns the fields that are signed. ``uncovered`` is a phrase for any attached data that the
signature doesn't cover, or empty. Rule numbers refer to ``consensus/qbft/README.md``.
"""

from functools import cached_property
from typing import Any, ClassVar, Final

import msgspec

from consensus import messages
from consensus.messages import Batch, Certificate, Message, Vote
from consensus.types import Digest, Sequence, View

_UNSIGNED: Final = "what no signature covers"
"""The ``uncovered`` text of a message with an unsigned proof or justification attached."""


class Prepare(Vote, frozen=True, dict=True, tag="prepare"):
    """A validator's vote that it accepted the block ``digest`` in this round."""

    TYPE: ClassVar[str] = "prepare"


class Commit(Vote, frozen=True, dict=True, tag="commit"):
    """A validator's vote that it has prepared the block ``digest``. QBFT calls it a commit seal."""

    TYPE: ClassVar[str] = "commit"


class RoundChange(Message, frozen=True, dict=True, tag="round-change"):
    """A validator's request for round ``view``, naming its prepared block if any (rule 8).

    ``batch`` and ``prepares`` prove that block. They are unsigned, and are stripped when the
    message is embedded in a proposal.
    """

    TYPE: ClassVar[str] = "round-change"

    view: View
    sequence: Sequence
    prepared_view: View | None = None
    prepared_digest: Digest = b""
    signature: bytes = b""
    batch: Batch | None = None
    prepares: tuple[Prepare, ...] = ()

    @property
    def uncovered(self) -> str:
        return _UNSIGNED if self.batch is not None or self.prepares else ""

    def body(self) -> tuple[Any, ...]:
        return self.view, self.sequence, self.prepared_view, self.prepared_digest

    def slot(self) -> tuple[View, Sequence]:
        return self.view, self.sequence

    @cached_property
    def header(self) -> RoundChange:
        """This message without its unsigned block and PREPAREs."""
        return msgspec.structs.replace(self, batch=None, prepares=())


class Proposal(messages.Proposal, frozen=True, dict=True, tag="proposal"):
    """The proposer's block for this round. After round 0, ``changes`` and ``prepares`` justify it
    (rule 9). Those carry their own signatures, so the proposer's doesn't cover them."""

    TYPE: ClassVar[str] = "proposal"

    changes: tuple[RoundChange, ...] = ()
    prepares: tuple[Prepare, ...] = ()

    @property
    def uncovered(self) -> str:
        return super().uncovered or (_UNSIGNED if self.changes or self.prepares else "")

    @cached_property
    def header(self) -> Proposal:
        """This message without its unsigned block and justification."""
        return msgspec.structs.replace(self, batch=None, changes=(), prepares=())


class Seals(Certificate, frozen=True, dict=True):
    """Proof that a block is decided: a quorum of COMMITs from one round."""

    commits: tuple[Commit, ...]

    @property
    def votes(self) -> tuple[Vote, ...]:
        return self.commits
