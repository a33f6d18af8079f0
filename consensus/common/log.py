"""The public, read-only form of a replica's log.

Users' tests and subclasses read it as ``replica.log``: a ``LogEntry`` for each sequence number.
"""

from collections.abc import Callable
from typing import Any, Final, NamedTuple

from consensus.types import Digest, NodeId, Sequence, View


class LogEntry(NamedTuple):
    """A sequence number in the last view entered. Its voters are those for the accepted
    proposal."""

    view: View
    phase: str
    digest: Digest | None
    prepares: tuple[NodeId, ...]
    commits: tuple[NodeId, ...]


class LogReader:
    """The descriptor behind ``Replica.log``. Unlike a property, it lets a subclass assign its own
    ``self.log``."""

    def __init__(self, entries: Callable[[Any], dict[Sequence, LogEntry]]) -> None:
        """``entries`` reads the log from a replica's ``core``."""
        self._entries: Final = entries

    def __get__(self, replica: Any, _owner: type) -> dict[Sequence, LogEntry]:
        return {} if replica is None else self._entries(replica.core)
