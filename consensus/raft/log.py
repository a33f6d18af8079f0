"""The state that a Raft validator keeps on disk: its term, its vote and its log entries.

The validator does no I/O itself. It emits a ``Persist`` effect for each change, and gets the stored
records back in the ``Boot`` event after a restart. Rule numbers refer to
``consensus/raft/README.md`` (here, rules 3 and 17).
"""

from collections.abc import Callable
from typing import Final

import msgspec

from consensus.effects import Effect, Persist
from consensus.events import Boot
from consensus.messages import NULL_BATCH, Batch
from consensus.types import NodeId, Sequence, View


class Entry(msgspec.Struct, frozen=True, tag="entry"):
    """A Raft log entry. When read from disk, it replaces all entries from its index on."""

    index: Sequence
    term: View
    """The term of the leader that created it."""
    batch: Batch


class TermAndVote(msgspec.Struct, frozen=True, tag="term"):
    """The disk record of the current term and the candidate voted for in it ("" if none)."""

    term: View
    voted_for: NodeId


class Log:
    """A validator's Raft log, term and vote. Each change is written to the disk."""

    def __init__(self, emit: Callable[[Effect], None]) -> None:
        self._emit: Final = emit
        self.term: View = 0
        self.voted_for: NodeId = ""
        self.entries: Final = [Entry(0, 0, NULL_BATCH)]
        """All entries by index. Entry 0 is a placeholder that all logs share."""

    @property
    def last(self) -> Entry:
        return self.entries[-1]

    def contains(self, index: Sequence, term: View) -> bool:
        """Whether the entry at ``index`` exists and is of ``term``."""
        return index <= self.last.index and self.entries[index].term == term

    def set_term_and_vote(self, term: View, voted_for: NodeId) -> None:
        self.term, self.voted_for = term, voted_for
        self._emit(Persist("log", TermAndVote(term, voted_for)))

    def store(self, entry: Entry) -> None:
        """Add ``entry`` if it is missing, truncating the log at a conflicting entry (rule 12)."""
        if not self.contains(entry.index, entry.term):
            self.entries[entry.index :] = [entry]
            self._emit(Persist("log", entry))

    def restore(self, boot: Boot) -> None:
        """Rebuild the state from the records on disk, in the order in which they were written."""
        for record in boot.log:
            if isinstance(record, TermAndVote):
                self.term, self.voted_for = record.term, record.voted_for
            else:
                self.entries[record.index :] = [record]

    def repair(self, boot: Boot) -> None:
        """Recover a term and entries that a torn (partly completed) write has lost, from the
        executed blocks, which are stored separately (rule 17)."""
        if boot.blocks and (term := boot.blocks[-1].certificate.view) > self.term:
            self.set_term_and_vote(term, "")
        for block in boot.blocks:
            self.store(Entry(block.sequence, block.certificate.view, block.batch))
