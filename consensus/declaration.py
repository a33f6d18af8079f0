"""What a protocol says of itself, so that nothing above ``consensus`` knows it by name.

What makes its replicas has a ``Declaration`` as the attribute ``DECLARATION``. A protocol that has
none is taken to speak PBFT's messages.

Messages are known by their base: a ``messages.Proposal`` brings a batch, a ``messages.Vote`` names
its digest. So ``view`` and ``sequence`` are the fields' names in any protocol; ``words`` has what
readers see instead.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from typing import Any

import msgspec

from consensus.evidence import Judge
from consensus.forensics import Forensics
from consensus.lazy import lazy
from consensus.messages import (
    MESSAGE_TYPES,
    SHARED,
    Certificate,
    Checkpoint,
    Commit,
    CommitCertificate,
    FetchViewChange,
    Message,
    NewView,
    Prepare,
    PrePrepare,
    Proposal,
    Reply,
    Request,
    ViewChange,
    Vote,
    union_of,
)
from consensus.records import LogRecord
from consensus.types import Committee, Digest, NodeId, Sequence, View

Place = tuple[View, Sequence, Digest]
"""Where a vote belongs, and what it is for."""


Shown = tuple[Sequence, tuple[tuple[Sequence, View], ...]]
"""The last stable or decided sequence, and (sequence, view) of everything prepared above it."""

Opens = Callable[[tuple[bytes, int, NodeId], View, Iterable[Any], Callable[[Any], Any]], Message]
"""((chain, epoch, sender), view, wishes for it, how to sign) -> what begins the view."""

Contacts = Callable[[Committee, View], tuple[NodeId, ...]]


def rotating(committee: Committee, view: View, _last: NodeId) -> NodeId:
    """PBFT's rule: the members lead in turn, each for one view."""
    return committee.primary(view)


def the_primary(committee: Committee, view: View) -> tuple[NodeId, ...]:
    """PBFT's rule: backups pass a request on to the primary only once it is late."""
    return (committee.primary(view),)


class Declaration(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """One protocol."""

    proposal: type[Proposal] = PrePrepare
    """How a leader proposes a batch."""
    votes: tuple[type[Vote], ...] = (Prepare, Commit)
    """The votes on a proposal, in their order; a quorum of the last decides."""
    proposal_votes: bool = True
    """Whether a leader's proposal stands for its first vote, which it doesn't send then."""
    changes: tuple[type[Message], ...] = (ViewChange, NewView)
    """By which a view is left, and the next one begins, in this order."""
    prepared: Callable[[Any], Shown] | None = None
    """What the first of ``changes`` says that its sender had prepared. Left out: not known."""
    justification: Callable[[Any], tuple[tuple[Message, ...], tuple[Vote, ...]]] | None = None
    """The ``changes`` that a proposal carries, and the votes that prepared its batch. Those votes
    must be of the highest view that ``prepared`` finds in them. Left out: not checked."""
    opens: Opens | None = None
    """Makes the second of ``changes`` from several of the first: liars open views, too."""
    others: tuple[type[Message], ...] = (FetchViewChange,)
    """Further messages of its own, besides those that all protocols share."""

    certificate: type[Certificate] = CommitCertificate
    """The proof of a decision: ``certificates.commit_certificate_is_valid`` verifies it."""
    log_record: Any = LogRecord
    """The type of the records in its vote log: a tagged union of msgspec structs."""
    backs: Callable[[Any], Place | None] | None = None
    """The deciding vote of one's own that a record of the vote log allows; None for other records.
    A block that rests on such a vote is dropped at boot if its record is lost. Left out: blocks
    need no record."""

    leader: Callable[[Committee, View, NodeId], NodeId] = rotating
    """Who leads in a view, after a block with this ``Batch.proposer`` ("": none, or unknown)."""
    contacts: Contacts = the_primary
    """Whom a client sends a new request to, as far as it knows the view."""
    rounds: bool = False
    """Whether views are rounds: they count from 0 again after each block."""

    milestones: Mapping[str, str] = {}
    """Its own milestones beyond ``SHARED_MILESTONES``, each with its meaning."""
    tuning: type[msgspec.Struct] | None = None
    """Settings of its own: fields with defaults, and a docstring below each. A replica gets them as
    ``Environment.tuning``; a field in ``_us`` is a duration, one in ``_ppm`` a probability."""
    evidence: Mapping[str, Judge] = {}
    """The kinds of misbehaviour that can be proven, each with its judge;
    ``evidence.conflict`` judges two different votes for one place."""
    forensics: Forensics | None = None
    """How to find who caused a fork. Left out: nobody is asked."""
    specified: bool = False
    """Whether ``chainsim/specification`` has its rules: then they judge each sweep."""
    words: Mapping[str, str] = {}
    """What reports call things, by PBFT's word: ``{"view": "round", "commit": "seal"}``. Faults
    that name a message of PBFT's hit the one that is called so here."""

    @property
    def messages(self) -> tuple[type[Message], ...]:
        """Its own, in the order in which they are sent."""
        return (self.proposal, *self.votes, *self.changes, *self.others)

    @property
    def course(self) -> tuple[str, ...]:
        """The types of messages that a transaction meets, in that order, and a checkpoint's."""
        return (Request.TYPE, *self.agreement, Reply.TYPE, Checkpoint.TYPE)

    @lazy
    def agreement(self) -> tuple[str, ...]:
        """The types of a proposal and of the votes on it."""
        return (self.proposal.TYPE, *(vote.TYPE for vote in self.votes))

    @lazy
    def moves(self) -> tuple[str, ...]:
        """The types of ``changes``."""
        return tuple(kind.TYPE for kind in self.changes)

    def say(self, text: str) -> str:
        """``text``, written for PBFT, in this protocol's words, and without PBFT's rules."""
        return _in_words(text, tuple(self.words.items())) if self.words else text

    @lazy
    def types(self) -> Mapping[str, type[Message]]:
        """All messages that its replicas and their clients send, by name."""
        known = (kind for kind in MESSAGE_TYPES if kind in SHARED or kind in self.messages)
        return {kind.TYPE: kind for kind in (*known, *self.messages)}

    def own_type(self, name: str) -> str:
        """The type of message that a fault means by ``name``, which may be PBFT's word for it."""
        return name if name in self.types else self.words.get(name, name)

    def check_types(self, names: Iterable[str]) -> None:
        """Raises ``ValueError`` for a name that no message has."""
        for name in names:
            if name not in self.types:
                known = ", ".join(self.types)
                raise ValueError(f'no message has the type "{name}"; one of {known}')

    @lazy
    def message(self) -> Any:
        """The type of all messages that its replicas and their clients send."""
        return union_of(self.messages, self.certificate)

    @lazy
    def decoder(self) -> msgspec.msgpack.Decoder[Any]:
        """Reads any of them (see ``messages.read``). Raises ``TypeError`` if two have one tag."""
        return msgspec.msgpack.Decoder(self.message)


_RULES = re.compile(r" \(PBFT rules? [^()]*\)")
"""Where a text names them."""


@lru_cache(1024)
def _in_words(text: str, words: tuple[tuple[str, str], ...]) -> str:
    terms, text = dict(words), _RULES.sub("", text)

    def own(found: re.Match[str]) -> str:
        word = terms[found[1].lower()]
        if found[1].isupper():
            return word.upper() + found[2]
        return (word.capitalize() if found[1][0].isupper() else word) + found[2]

    known = "|".join(sorted(map(re.escape, terms), key=len, reverse=True))
    return re.sub(rf"(?<![\w-])({known})(s?)(?![\w-])", own, text, flags=re.IGNORECASE)


SHARED_MILESTONES: Mapping[str, str] = {
    "pre-prepare-accepted": "it accepted a proposal",
    "prepared": "a quorum accepted the same proposal: no other can be decided in that view",
    "committed": "a batch is decided",
    "checkpoint-stable": "a quorum signed the same state",
    "view-change-started": "it gave up on its view",
    "new-view-entered": "it takes part in a view",
    "epoch-entered": "a new committee is in force",
    "halted": "it stopped for good",
}
"""Events that have one name and one meaning in all protocols; each names those that it has."""
