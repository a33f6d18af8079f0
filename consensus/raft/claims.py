"""The invariants behind Raft's safety (figures 2 and 3 of the paper; rule 19 in the README here).

The replica emits them as *claims*: assertions that span validators and restarts, and have no effect
on the run. The simulator compares each ``Claim(key, value, rule, scope)`` with the value stored
under its key. Keys are private to a node, unless the scope is ``cluster``. The rules are:

- ``same`` (the default): the value must equal the stored one, or is stored if there is none.
- ``grows``: the value must not be smaller than the stored one, and replaces it.
- ``at-least``, ``at-most``: the value is only compared with the stored one.
"""

from collections.abc import Iterator

from consensus.claims import Rule
from consensus.effects import Claim
from consensus.raft.log import Entry, Log
from consensus.types import NodeId, Sequence, View


def restored(own_id: NodeId, log: Log) -> Iterator[Claim]:
    """Claim at boot that the disk kept the term, vote and entries promised to peers."""
    yield Claim("voted", (log.term, bool(log.voted_for)), "at-least")
    yield Claim(f"stored/{own_id}", _stored_position(log.term, log.last), "at-least", "cluster")


def voted(term: View, candidate: NodeId) -> Iterator[Claim]:
    """Claim that this is the node's only vote in ``term``, and that it voted in no later term."""
    yield Claim(f"vote/{term}", candidate)
    yield Claim("voted", (term, True), "grows")


def acknowledged(own_id: NodeId, log: Log) -> Claim:
    """Claim that a follower keeps the entries that it acknowledges until a later term begins."""
    return Claim(f"stored/{own_id}", _stored_position(log.term, log.last), "grows", "cluster")


def counted(own_id: NodeId, log: Log, stored: dict[NodeId, Sequence]) -> Iterator[Claim]:
    """Claim that each validator really has the entries that the leader counts for it. ``stored``
    maps each validator, including the leader, to the last index counted."""
    for node, index in stored.items():
        if index:
            position = _stored_position(log.term, log.entries[min(index, log.last.index)])
            rule: Rule = "grows" if node == own_id else "at-most"
            yield Claim(f"stored/{node}", position, rule, "cluster", waits_for_disk=False)


def committed(entry: Entry) -> Claim:
    """Claim that no entry of another term is ever committed at the index of ``entry``."""
    return Claim(f"committed/{entry.index}", entry.term, "same", "cluster", waits_for_disk=False)


def proposed(entry: Entry) -> Claim:
    """Claim Leader Completeness: a new entry never takes an index committed in an earlier term."""
    return Claim(f"committed/{entry.index}", entry.term, "at-most", "cluster", waits_for_disk=False)


def _stored_position(term: View, last: Entry) -> tuple[View, Sequence]:
    """How far a node has stored the entries of ``term``, as (term, index). The index is 0 until it
    has an entry of that term. So the pair never falls, even if a new leader truncates the log."""
    return term, last.index if last.term == term else 0
