"""The public, read-only form of a PBFT replica's log.

Users' tests and subclasses read it as ``replica.log``: a ``LogEntry`` for each sequence number.
"""

from typing import Any, NamedTuple

from consensus.pbft.slot import Slot
from consensus.types import Digest, NodeId, Sequence, View


class LogEntry(NamedTuple):
    """A slot in the last view entered. Its voters are those for the accepted proposal."""

    view: View
    phase: str
    digest: Digest | None
    prepares: tuple[NodeId, ...]
    commits: tuple[NodeId, ...]


class LogReader:
    """The descriptor behind ``Replica.log``. Unlike a property, it lets a subclass assign its own
    ``self.log``."""

    def __get__(self, replica: Any, _owner: type) -> dict[Sequence, LogEntry]:
        slots = {} if replica is None else replica.core.slots
        return {sequence: _log_entry(slot) for sequence, slot in slots.items()}


def _log_entry(slot: Slot) -> LogEntry:
    digest = None if slot.pre_prepare is None else slot.pre_prepare.digest
    voters = slot.prepares.voters(digest), slot.commits.voters(digest)
    return LogEntry(slot.view, slot.phase.value, digest, *voters)
