"""The Raft leader: pipelined replication, the commit rule and the quorum check.

Rule numbers are those of ``README.md`` in this folder. *Claims* are assertions that a replica emits
for the simulator to check; they don't affect the protocol.
"""

from typing import Final

import msgspec

from consensus.declaration import LEADER_ELECTED
from consensus.effects import AwaitSync, Milestone, SetTimer
from consensus.messages import NULL_BATCH, Batch
from consensus.outcomes import Reason
from consensus.raft import claims
from consensus.raft.core import Core, Role
from consensus.raft.log import Entry
from consensus.raft.messages import AppendEntries, AppendReply
from consensus.types import NodeId, Sequence, View

HEARTBEAT: Final = ("heartbeat",)
SYNCED: Final = "synced"
"""The timer ``(SYNCED, term, index)`` expires once the leader's own copy of an entry is durable."""
MAX_IN_FLIGHT: Final = 256
"""Maximum unacknowledged entries of one follower."""
MAX_APPEND_BYTES: Final = 1 << 20
"""Maximum size of the requests in one AppendEntries, unless it has a single entry."""


class Progress(msgspec.Struct):
    """The leader's knowledge of one follower."""

    next_index: Sequence
    """The first entry that has not been sent."""
    match_index: Sequence = 0
    """The last entry that the follower is known to have."""
    is_probing: bool = True
    """Whether sending is paused until the follower confirms the entry before ``next_index``."""
    is_active: bool = False
    """Whether the follower has answered since the last quorum check."""

    def probe_after(self, index: Sequence) -> None:
        """Pause sending to the follower until it confirms that it has the entry at ``index``."""
        self.next_index, self.is_probing = index + 1, True


class Leader:
    """Replicates the log while this validator leads."""

    def __init__(self, core: Core) -> None:
        self._core: Final = core
        self._log: Final = core.log
        self.progress: dict[NodeId, Progress] = {}
        self._durable_index: Sequence = 0
        """The last entry of this term that is on the leader's own disk; 0 before the first."""

    def start(self) -> None:
        """Become leader, and append an empty entry so that older entries can commit (rule 10)."""
        core = self._core
        core.accept_leader(core.env.id)
        core.emit(Milestone(LEADER_ELECTED, self._log.term))
        core.emit(SetTimer(HEARTBEAT, core.heartbeat_us))
        self.progress = {peer: Progress(self._log.last.index + 1) for peer in core.peers}
        self._durable_index = 0
        self.propose(NULL_BATCH)
        for peer in core.peers:
            self._probe(peer)

    def propose(self, batch: Batch) -> None:
        """Append an entry, and send it while it is being written (rules 3, 10 and 16)."""
        entry = Entry(self._log.last.index + 1, self._log.term, batch)
        self._log.store(entry)
        self._core.emit(AwaitSync((SYNCED, str(entry.term), str(entry.index)), 0))
        self._core.emit(claims.proposed(entry))
        for peer in self.progress:
            self._replicate(peer)

    # Timers and links

    def on_synced(self, term: View, index: Sequence) -> None:
        """Count the leader's own copy of an entry, now that it is durable (rule 14)."""
        if self._core.role is Role.LEADER and term == self._log.term:
            self._durable_index = max(self._durable_index, index)
            self._advance_commit_index()

    def on_heartbeat_timer(self) -> None:
        """Send heartbeats, which also reveal followers that have missed entries (rule 13)."""
        if self._core.role is Role.LEADER:
            self._core.emit(SetTimer(HEARTBEAT, self._core.heartbeat_us))
            for peer in self.progress:
                self._send(peer)

    def check_quorum(self) -> None:
        """Step down unless a majority has answered since the last check (rule 9)."""
        core = self._core
        if 1 + sum(progress.is_active for progress in self.progress.values()) < core.majority:
            core.await_leader(Role.FOLLOWER)
            return
        core.accept_leader(core.env.id)
        for progress in self.progress.values():
            progress.is_active = False

    def on_link_reset(self, peer: NodeId) -> None:
        """Pause the pipeline to a follower until it answers a heartbeat (rule 16)."""
        progress = self.progress.get(peer)
        if progress is not None and not progress.is_probing:
            progress.probe_after(progress.match_index)

    # Replies

    def on_reply(self, reply: AppendReply) -> Reason:
        """Handle a follower's reply of the current term."""
        if self._core.role is not Role.LEADER:
            return Reason.NOT_AWAITED
        progress = self.progress[reply.sender]
        progress.is_active = True
        if not reply.success:
            return self._back_up(reply, progress)
        if reply.match_index > self._log.last.index:
            return Reason.MALFORMED  # only a Byzantine follower claims more than the leader has
        self._acknowledge(reply, progress)
        return Reason.ACCEPTED

    def _acknowledge(self, reply: AppendReply, progress: Progress) -> None:
        """Record a follower's progress; a late reply never reduces it (rule 13)."""
        progress.match_index = max(progress.match_index, reply.match_index)
        if progress.match_index + 1 >= progress.next_index:
            progress.next_index, progress.is_probing = progress.match_index + 1, False
        self._replicate(reply.sender)
        self._advance_commit_index()

    def _back_up(self, reply: AppendReply, progress: Progress) -> Reason:
        """Retry a follower from an earlier index, unless its rejection is stale (rule 13)."""
        if progress.match_index < reply.sequence < progress.next_index:
            guess = min(reply.match_index, reply.sequence - 1)
            progress.probe_after(max(progress.match_index, guess))
            self._probe(reply.sender)
            return Reason.ACCEPTED
        return Reason.SUPERSEDED

    def _advance_commit_index(self) -> None:
        """Commit what a majority has on disk, if it ends with an entry of this term (rule 14)."""
        core, log = self._core, self._log
        stored = [self._durable_index, *(peer.match_index for peer in self.progress.values())]
        index = sorted(stored, reverse=True)[core.majority - 1]
        # An entry of an earlier term may still be overwritten although a majority has it (the Raft
        # paper's figure 8). It is committed only together with a later entry of this term.
        if index > core.commit_index and log.entries[index].term == log.term:
            self._claim_commit(index)
            core.commit(index)
            for peer, progress in self.progress.items():
                if not progress.is_probing:
                    self._send(peer)

    def _claim_commit(self, index: Sequence) -> None:
        core, log = self._core, self._log
        stored = {peer: progress.match_index for peer, progress in self.progress.items()}
        stored[core.env.id] = self._durable_index
        core.effects.extend(claims.counted(core.env.id, log, stored))
        entries = log.entries[core.commit_index + 1 : index + 1]
        core.effects.extend(claims.committed(e) for e in entries if e.term == log.term)

    # Sending

    def _replicate(self, peer: NodeId) -> None:
        """Send a follower all new entries that its pipeline has room for (rule 16)."""
        progress = self.progress[peer]
        while not progress.is_probing and (entries := self._unsent(progress)):
            self._send(peer, entries)
            progress.next_index += len(entries)

    def _probe(self, peer: NodeId) -> None:
        """Send a follower one AppendEntries to find out where its log matches (rule 13)."""
        core, progress = self._core, self.progress[peer]
        core.effects.extend(claims.counted(core.env.id, self._log, {peer: progress.match_index}))
        self._send(peer, self._unsent(progress))

    def _unsent(self, progress: Progress) -> tuple[Entry, ...]:
        """The entries for a follower's next AppendEntries, within the limits on count and bytes."""
        first = progress.next_index
        in_flight = 0 if progress.is_probing else first - 1 - progress.match_index
        entries = self._log.entries[first : first + MAX_IN_FLIGHT - in_flight]
        size = 0
        for count, entry in enumerate(entries):
            size += sum(request.wire_size for request in entry.batch.requests)
            if count and size > MAX_APPEND_BYTES:
                return tuple(entries[:count])
        return tuple(entries)

    def _send(self, peer: NodeId, entries: tuple[Entry, ...] = ()) -> None:
        previous = self._log.entries[self.progress[peer].next_index - 1]
        self._core.send(
            peer,
            AppendEntries,
            previous.index,
            previous_term=previous.term,
            entries=entries,
            commit_index=self._core.commit_index,
        )
