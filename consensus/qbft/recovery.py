"""Rebuilds a QBFT replica's height and round after a restart (rules 12 and 13).

The *vote log* is the file in which a replica records proposals, prepared blocks and round changes
before it sends the messages that depend on them. After a crash, it must not contradict a message
that it may have sent. So recovery passes each such message to the *sign guard* (``guard.allows``),
which remembers it and from then on refuses to sign a conflicting one.

QBFT's height and round are called ``sequence`` and ``view`` in the messages, and the rule numbers
refer to this package's README.md.
"""

from collections.abc import Mapping
from typing import Any, ClassVar, Final

from consensus.common import recovery
from consensus.events import Boot
from consensus.hooks import RecordKind
from consensus.messages import Statement
from consensus.qbft.core import Core
from consensus.qbft.height import Height, Prepared
from consensus.qbft.messages import Commit, Prepare, Proposal, Seals
from consensus.qbft.records import AcceptedRecord, DecidedRecord, PreparedRecord, RoundChangeRecord
from consensus.types import Digest, Sequence, View


class Recovery(recovery.Recovery):
    """Restores the highest height in the vote log, and its round."""

    KINDS: ClassVar[Mapping[type, RecordKind]] = {
        **recovery.Recovery.KINDS,
        AcceptedRecord: "vote",
        PreparedRecord: "lock",
        RoundChangeRecord: "view",
    }
    core: Core

    def __init__(self, core: Core, log: tuple[Any, ...]) -> None:
        self.core = core
        self._proposals: Final[dict[tuple[View, Sequence, Digest], Proposal]] = {}
        """All logged proposals. A prepared block needs its own, even if a hook skips the vote."""
        for record in log:
            if isinstance(record, AcceptedRecord):
                proposal = record.proposal
                self._proposals[proposal.view, proposal.sequence, proposal.digest] = proposal
        self._heights: Final[dict[Sequence, Height]] = {}
        """The heights in the log. A replica that lost blocks may have logged them out of order."""

    def read(self, record: Any) -> None:
        """Apply one record of the vote log."""
        core = self.core
        match record:
            case DecidedRecord(sequence):
                core.decided = sequence
            case AcceptedRecord(proposal):
                height = self._height(proposal.sequence)
                if proposal.view != height.view:
                    height.enter(proposal.view, late_commits=core.options.late_commits)
                height.proposal = proposal
                if proposal.sender == core.id:
                    core.guard.allows(proposal)
                self._signed(Prepare, proposal)
            case PreparedRecord(prepares):
                vote = prepares[0]
                accepted = self._proposals.get((vote.view, vote.sequence, vote.digest))
                assert accepted is not None, "what is prepared was accepted before"
                self._height(vote.sequence).prepared = Prepared(accepted, prepares)
                self._signed(Commit, vote)
            case RoundChangeRecord(change):
                height = self._height(change.sequence)
                height.enter(change.view, late_commits=core.options.late_commits)
                height.own = height.changes[core.id] = change
                core.guard.allows(change)

    def _height(self, sequence: Sequence) -> Height:
        return self._heights.setdefault(sequence, Height(sequence))

    def _signed(self, kind: type[Statement], what: Statement) -> None:
        """Register with the sign guard a vote that this replica may have sent before the crash."""
        core = self.core
        place = (what.view, what.sequence, what.digest)
        core.guard.allows(kind(core.chain, what.epoch, core.id, *place))

    def restore(self, event: Boot) -> None:
        """Restore the last proposer, the certificates and the block timer from the stored chain."""
        core = self.core
        if event.base is not None:
            core.last = event.base.state.proposer or ""
        for block in event.blocks:
            core.last = block.batch.proposer
            if block.sequence > core.stable:
                assert isinstance(block.certificate, Seals)
                core.agreement.decisions[block.sequence] = block.certificate
        if event.blocks:
            core.schedule.follow(event.blocks[-1].batch.time_us)
        else:
            # A snapshot has no block time. Genesis has time 0, or earlier if the clock is behind.
            core.schedule.follow(min(0, core.clock_us) if event.base is None else None)
        core.agreement.restored = self._heights.get(max(self._heights, default=0))
        core.agreement.begin_height()

    def resume(self) -> None:
        self.core.agreement.open()
