"""The receiver of AppendEntries (rules 11, 12 and 15; the paper's section 5.3)."""

from typing import Final

from consensus.outcomes import Reason
from consensus.raft import claims
from consensus.raft.core import Core
from consensus.raft.messages import AppendEntries, AppendReply


class Follower:
    """Makes this validator's log equal to the leader's."""

    def __init__(self, core: Core) -> None:
        self._core: Final = core
        self._log: Final = core.log

    def on_append(self, append: AppendEntries) -> Reason:
        """Store the entries if they are the current leader's and connect to the log."""
        if append.view < self._log.term:
            self._reject(append)
            return Reason.OLD_VIEW
        self._core.accept_leader(append.sender)
        if self._log.contains(append.sequence, append.previous_term):
            self._accept(append)
            return Reason.ACCEPTED
        self._reject(append)
        return Reason.LOG_MISMATCH

    def _accept(self, append: AppendEntries) -> None:
        for entry in append.entries:
            self._log.store(entry)
        # Entries beyond this message may be left over from another leader.
        match = append.sequence + len(append.entries)
        self._core.emit(claims.acknowledged(self._core.env.id, self._log))
        self._core.send(
            append.sender, AppendReply, append.sequence, success=True, match_index=match
        )
        self._core.commit(min(append.commit_index, match))

    def _reject(self, append: AppendEntries) -> None:
        """Reject an AppendEntries that doesn't fit the log, with a hint of where the logs agree."""
        core, last = self._core, self._log.last.index
        # If this log is too short, suggest its end. If it conflicts, suggest the commit index, as
        # committed entries are the same in all logs.
        guess = last if last < append.sequence else core.commit_index
        core.send(append.sender, AppendReply, append.sequence, success=False, match_index=guess)
