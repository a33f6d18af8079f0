"""PBFT's own messages: normal case and view change.

The letters are those of Castro and Liskov's paper and of ``consensus/pbft/README.md``, which also
has the numbered rules. In every message, ``body`` returns the fields that the signature covers, and
``uncovered`` describes any content outside them, which a relay could have added.
"""

from functools import cached_property
from typing import Any, ClassVar

import msgspec

from consensus.encoding import encode
from consensus.messages.common import Certificate, Checkpoint, Message, Proposal, Vote, uncovered_in
from consensus.types import Digest, NodeId, Sequence, View


class PrePrepare(Proposal, frozen=True, dict=True, tag="pre-prepare"):
    """The primary's proposal of ``digest`` at (view, sequence); ``batch`` may be omitted."""

    TYPE: ClassVar[str] = "pre-prepare"

    @cached_property
    def header(self) -> PrePrepare:
        """This signed message without its batch, as embedded in certificates and NEW-VIEWs."""
        return self if self.batch is None else msgspec.structs.replace(self, batch=None)


class Prepare(Vote, frozen=True, dict=True, tag="prepare"):
    """A backup's vote that it accepted ``digest`` at (view, sequence)."""

    TYPE: ClassVar[str] = "prepare"


class Commit(Vote, frozen=True, dict=True, tag="commit"):
    """A replica's vote that it has prepared ``digest`` at (view, sequence)."""

    TYPE: ClassVar[str] = "commit"


class PreparedCertificate(msgspec.Struct, frozen=True, dict=True):
    """Proof that a batch was prepared: its PRE-PREPARE, and matching PREPAREs that complete a
    quorum with it (rule 4)."""

    pre_prepare: PrePrepare
    prepares: tuple[Prepare, ...]

    @cached_property
    def view(self) -> View:
        return self.pre_prepare.view

    @cached_property
    def sequence(self) -> Sequence:
        return self.pre_prepare.sequence

    @cached_property
    def digest(self) -> Digest:
        return self.pre_prepare.digest


class CommitCertificate(Certificate, frozen=True, dict=True):
    """PBFT's proof of a decision: a quorum of matching COMMITs from one view."""

    commits: tuple[Commit, ...]

    @property
    def votes(self) -> tuple[Vote, ...]:
        return self.commits


class ViewChange(Message, frozen=True, dict=True, tag="view-change"):
    """A replica's request to move to ``view``, with its prepared state (rules 12 and 13).

    ``stable`` is its last stable checkpoint (h), and ``checkpoints`` the proof of that (C; empty at
    genesis). ``prepared`` has its certificates above that checkpoint (P), in order of sequence.
    """

    TYPE: ClassVar[str] = "view-change"

    view: View
    stable: Sequence
    checkpoints: tuple[Checkpoint, ...]
    prepared: tuple[PreparedCertificate, ...]
    signature: bytes = b""

    @property
    def uncovered(self) -> str:
        return self._uncovered

    @cached_property
    def _uncovered(self) -> str:
        return uncovered_in(certificate.pre_prepare for certificate in self.prepared)

    @cached_property
    def claims(self) -> bytes:
        """The sequence, view and digest of each certificate, encoded so as to compare quickly."""
        return encode([(p.sequence, p.view, p.digest) for p in self.prepared])

    def body(self) -> tuple[Any, ...]:
        return (
            self.view,
            self.stable,
            tuple((c.sender, c.digest_bytes, c.signature) for c in self.checkpoints),
            tuple(
                (
                    p.pre_prepare.digest_bytes,
                    p.pre_prepare.signature,
                    tuple((v.sender, v.digest_bytes, v.signature) for v in p.prepares),
                )
                for p in self.prepared
            ),
        )

    def slot(self) -> tuple[View, Sequence]:
        return self.view, 0


class NewView(Message, frozen=True, dict=True, tag="new-view"):
    """The new primary's announcement that ``view`` starts (rule 14).

    ``view_changes`` names a quorum of VIEW-CHANGEs (V), each as (sender, message digest), in order
    of sender. ``pre_prepares`` are the proposals that follow from them (O), in order of sequence.
    Each is signed on its own, and has no batch attached.
    """

    TYPE: ClassVar[str] = "new-view"

    view: View
    view_changes: tuple[tuple[NodeId, Digest], ...]
    pre_prepares: tuple[PrePrepare, ...]
    signature: bytes = b""

    @property
    def uncovered(self) -> str:
        return uncovered_in(self.pre_prepares)

    def body(self) -> tuple[Any, ...]:
        return (
            self.view,
            self.view_changes,
            tuple((p.digest_bytes, p.signature) for p in self.pre_prepares),
        )

    def slot(self) -> tuple[View, Sequence]:
        return self.view, 0


class FetchViewChange(Message, frozen=True, dict=True, tag="fetch-view-change"):
    """Requests a VIEW-CHANGE that a NEW-VIEW references by digest (rule 14)."""

    TYPE: ClassVar[str] = "fetch-view-change"

    view: View
    author: NodeId
    digest: Digest
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.view, self.author, self.digest

    def slot(self) -> tuple[View, Sequence]:
        return self.view, 0
