"""The lemmas behind Raft's safety, stated as claims (rule 19; the paper's figures 2 and 3).

They change nothing in a run. The check ``claims`` compares them across validators and restarts.
"""

from __future__ import annotations

from collections.abc import Iterator

from consensus.claims import Rule
from consensus.effects import Claim
from consensus.raft.log import Entry, Log
from consensus.types import NodeId, Sequence, View


def restored(own: NodeId, log: Log) -> Iterator[Claim]:
    """At boot: the disk has the term, the vote and the entries that earlier messages promised."""
    yield Claim("voted", (log.term, bool(log.voted_for)), "at-least")
    yield Claim(f"stored/{own}", _position(log.term, log.last), "at-least", "cluster")


def voted(term: View, candidate: NodeId) -> Iterator[Claim]:
    """Beside a vote: it is the only one of its term, and no later term had one."""
    yield Claim(f"vote/{term}", candidate)
    yield Claim("voted", (term, True), "grows")


def acknowledged(own: NodeId, log: Log) -> Claim:
    """Beside a follower's acknowledgement: the entries of a term stay until a later term begins."""
    return Claim(f"stored/{own}", _position(log.term, log.last), "grows", "cluster")


def counted(own: NodeId, log: Log, stored: dict[NodeId, Sequence]) -> Iterator[Claim]:
    """At a commit or a probe: a follower has acknowledged in this term what the leader counts,
    and the leader's own copy is durable. ``stored`` maps validators to the counted index."""
    for node, index in stored.items():
        if index:
            position = _position(log.term, log.entries[min(index, log.last.index)])
            rule: Rule = "grows" if node == own else "at-most"
            yield Claim(f"stored/{node}", position, rule, "cluster", waits_for_disk=False)


def committed(entry: Entry) -> Claim:
    """For an entry that is committed in its own term: no other term commits one at this index."""
    return Claim(f"committed/{entry.index}", entry.term, "same", "cluster", waits_for_disk=False)


def proposed(entry: Entry) -> Claim:
    """Leader Completeness: a new entry never takes an index that an earlier term has committed."""
    return Claim(f"committed/{entry.index}", entry.term, "at-most", "cluster", waits_for_disk=False)


def _position(term: View, last: Entry) -> tuple[View, Sequence]:
    """A term and the index of its last entry, or 0. Older entries may still be overwritten."""
    return term, last.index if last.term == term else 0
