"""Typical bugs of BFT implementations, each written with one hook and public names alone.

Each class is a mixin that goes before PBFT's or QBFT's ``Replica``.
"""

from msgspec.structs import replace


class Overlooks:
    """Lacks one check of a proposal."""

    FLAW = ""

    def accepts_proposal(self, proposal, flaw):
        return flaw in (None, self.FLAW)


class AcceptsSecondProposal(Overlooks):
    FLAW = "second-proposal"


class AcceptsAnyLeader(Overlooks):
    FLAW = "not-the-leader"


class AcceptsAnyBlock(Overlooks):
    FLAW = "wrong-digest"


class AcceptsLargeBlocks(Overlooks):
    FLAW = "too-many-requests"


class AcceptsAnySignature(Overlooks):
    FLAW = "bad-signature"


class AcceptsFutureTime(Overlooks):
    FLAW = "ahead-of-clock"


class AcceptsOldTime(Overlooks):
    FLAW = "too-soon"


class AcceptsForgedRequests(Overlooks):
    FLAW = "forged-request"


class BackupKeepsBlockLimit:
    """Proposes by the current ``block_max_txs``, but judges proposals by the first."""

    def __init__(self, environment):
        super().__init__(environment)
        self.limit = environment.parameters.block_max_txs

    def accepts_proposal(self, proposal, flaw):
        return flaw is None and len(proposal.batch.requests) <= self.limit


class KeepsMembers:
    def before_entering_epoch(self, old, new, path):
        return replace(new, members=old.members, quorum=old.quorum)


class KeepsQuorum:
    def before_entering_epoch(self, old, new, path):
        return replace(new, quorum=old.quorum)


class KeepsView:
    def before_entering_epoch(self, old, new, path):
        return replace(new, view=old.view)


class LosesSettingsAtBoot:
    def before_entering_epoch(self, old, new, path):
        return replace(new, settings=old.settings) if path == "boot" else new


class LosesSettingsInTransfer:
    def before_entering_epoch(self, old, new, path):
        return replace(new, settings=old.settings) if path == "state-transfer" else new


class ForgetsVotes:
    def restores_record(self, kind, record):
        return kind != "vote"


class ForgetsLock:
    def restores_record(self, kind, record):
        return kind != "lock"


class ForgetsView:
    def restores_record(self, kind, record):
        return kind != "view"
