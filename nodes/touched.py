"""Counters of a fault's effects, which show whether the fault did anything.

Each component that applies a fault (link, disk, clock, Byzantine wrapper) adds to its ``Touched``.
"""

from __future__ import annotations

from typing import Final

LOST: Final = "messages lost"
HELD: Final = "messages held"
WITHHELD: Final = "steps held back"
"""Label for planned steps that a client did not try to send, because it was cut off."""
DELAYED: Final = "messages delayed"
COPIED: Final = "messages copied"
DAMAGED: Final = "messages damaged"
BROKEN: Final = "connections reset or refused"
STOPPED: Final = "processes stopped"
STARTED: Final = "processes started"
SLOWED: Final = "tasks slowed"
SLOW_FSYNCS: Final = "fsyncs slowed"
LOST_WRITES: Final = "writes lost"
TORN_FILES: Final = "files torn"
ROTTEN_RECORDS: Final = "damaged records read"
READINGS: Final = "clock readings shifted"
DISTORTED: Final = "messages distorted"
"""Label for messages that a Byzantine validator added, dropped or changed."""
IGNORED: Final = "requests ignored"
ATTACKS: Final = "messages of an attack"
SEATS: Final = "changes of the committee"
LICENCES: Final = "licences revoked"


class Touched:
    """Counts what an injected fault actually did, such as messages lost, while it was active."""

    __slots__ = ("chances", "counts", "covered", "matches", "unchanged", "why")

    def __init__(self) -> None:
        self.counts: Final[dict[str, int]] = {}
        """The number of effects by label, such as "messages lost"; empty if there were none."""
        self.chances = 0
        """The number of opportunities that the fault had to act."""
        self.covered = 0
        """The number of times that another fault had already caused this fault's effect."""
        self.matches = 0
        """The number of messages that passed the fault's filter, affected or not."""
        self.unchanged: Final[set[str]] = set()
        """The kinds of message that a Byzantine validator sent before the fault's first effect."""
        self.why = ""
        """The reason why the fault has no effect, if known."""

    def add(self, what: str, count: int = 1) -> None:
        """Add ``count`` to the fault's counter named ``what``, such as "messages lost"."""
        self.counts[what] = self.counts.get(what, 0) + count
