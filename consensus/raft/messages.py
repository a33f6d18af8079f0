"""Raft's messages, as in figure 2 of the Raft paper.

All protocols here share PBFT's field names, so the term is called ``view``, and a log index
``sequence``. ``body()`` returns the fields that a signature covers. Rule numbers refer to
``consensus/raft/README.md``.
"""

from typing import Any, ClassVar

from consensus.messages import Message
from consensus.raft.log import Entry
from consensus.types import Sequence, View


class Rpc(Message, frozen=True, dict=True):
    """Base class of Raft's messages. Raft signs nothing; the signature only models an authenticated
    connection, so it costs no simulated CPU time."""

    view: View
    """The sender's current term; in a granted pre-vote, the candidate's."""
    sequence: Sequence
    """An index of the log; each message type says which."""
    signature: bytes = b""

    def slot(self) -> tuple[View, Sequence]:
        return self.view, self.sequence


class RequestVote(Rpc, frozen=True, dict=True, kw_only=True, tag="request-vote"):
    """A candidate's request for a vote; ``sequence`` and ``last_term`` describe its last entry."""

    TYPE: ClassVar[str] = "request-vote"

    last_term: View
    pre_vote: bool
    """Whether the candidate only asks if it would get the vote, without starting a term."""

    def body(self) -> tuple[Any, ...]:
        return *self.slot(), self.last_term, self.pre_vote


class VoteReply(Rpc, frozen=True, dict=True, kw_only=True, tag="vote-reply"):
    """The answer to a ``RequestVote``, whose ``sequence`` and ``pre_vote`` it repeats."""

    TYPE: ClassVar[str] = "vote-reply"

    pre_vote: bool
    granted: bool

    def body(self) -> tuple[Any, ...]:
        return *self.slot(), self.pre_vote, self.granted


class AppendEntries(Rpc, frozen=True, dict=True, kw_only=True, tag="append-entries"):
    """The entries that follow index ``sequence`` in the leader's log; none in a heartbeat."""

    TYPE: ClassVar[str] = "append-entries"
    WAITS_FOR_DISK: ClassVar[bool] = False
    """This message may be sent before the leader's pending disk writes finish: the term was durable
    before the votes were requested, and the commit index counts only durable copies (rule 3)."""

    previous_term: View
    """The term of the entry at ``sequence``."""
    entries: tuple[Entry, ...]
    commit_index: Sequence

    def body(self) -> tuple[Any, ...]:
        entries = tuple((entry.index, entry.term, entry.batch.digest) for entry in self.entries)
        return *self.slot(), self.previous_term, entries, self.commit_index


class AppendReply(Rpc, frozen=True, dict=True, kw_only=True, tag="append-reply"):
    """The answer to an ``AppendEntries``, whose ``sequence`` it repeats."""

    TYPE: ClassVar[str] = "append-reply"

    success: bool
    match_index: Sequence
    """On success, the index up to which the two logs are equal; otherwise a guess of it."""

    def body(self) -> tuple[Any, ...]:
        return *self.slot(), self.success, self.match_index
