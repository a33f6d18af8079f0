"""The lemmas behind Raft's safety, stated as claims (rule 19; the paper's figures 2 and 3).

A ``Claim(key, value, rule, scope)`` is an assertion that spans validators and restarts. The check
``claims`` compares its value with earlier ones under the same key: for example, the rule ``grows``
forbids a smaller value. Keys are private to a node, unless the scope is ``cluster``.
``consensus.claims`` defines the rules. Claims change nothing in a run.
"""

from __future__ import annotations

from collections.abc import Iterator

from consensus.claims import Rule
from consensus.effects import Claim
from consensus.raft.log import Entry, Log
from consensus.types import NodeId, Sequence, View


def restored(own: NodeId, log: Log) -> Iterator[Claim]:
    """Claim at boot that the disk kept the term, vote and entries promised to peers."""
    yield Claim("voted", (log.term, bool(log.voted_for)), "at-least")
    yield Claim(f"stored/{own}", _position(log.term, log.last), "at-least", "cluster")


def voted(term: View, candidate: NodeId) -> Iterator[Claim]:
    """Claim that this is the node's only vote in ``term``, and that it voted in no later term."""
    yield Claim(f"vote/{term}", candidate)
    yield Claim("voted", (term, True), "grows")


def acknowledged(own: NodeId, log: Log) -> Claim:
    """Claim that a follower keeps the entries that it acknowledges until a later term begins."""
    return Claim(f"stored/{own}", _position(log.term, log.last), "grows", "cluster")


def counted(own: NodeId, log: Log, stored: dict[NodeId, Sequence]) -> Iterator[Claim]:
    """Claim that each validator really has the entries that the leader counts for it. ``stored``
    maps each validator, including the leader, to the last index counted."""
    for node, index in stored.items():
        if index:
            position = _position(log.term, log.entries[min(index, log.last.index)])
            rule: Rule = "grows" if node == own else "at-most"
            yield Claim(f"stored/{node}", position, rule, "cluster", waits_for_disk=False)


def committed(entry: Entry) -> Claim:
    """Claim that no entry of another term is ever committed at the index of ``entry``."""
    return Claim(f"committed/{entry.index}", entry.term, "same", "cluster", waits_for_disk=False)


def proposed(entry: Entry) -> Claim:
    """Claim Leader Completeness: a new entry never takes an index committed in an earlier term."""
    return Claim(f"committed/{entry.index}", entry.term, "at-most", "cluster", waits_for_disk=False)


def _position(term: View, last: Entry) -> tuple[View, Sequence]:
    """The pair (``term``, index of ``last``); the index is 0 if ``last`` is of an older term."""
    return term, last.index if last.term == term else 0
