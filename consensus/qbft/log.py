"""Describes a QBFT replica's heights as the entries of ``replica.log``, with PBFT's phases."""

from consensus.common.log import LogEntry
from consensus.qbft.core import Core
from consensus.qbft.height import Height
from consensus.qbft.messages import Seals
from consensus.types import Sequence


def log_entries(core: Core) -> dict[Sequence, LogEntry]:
    """An entry for the current height, and for each decided one above the stable checkpoint."""
    agreement = core.agreement
    entries = {height: _decided_entry(seals) for height, seals in agreement.decisions.items()}
    entries.setdefault(agreement.current.sequence, _open_entry(agreement.current))
    return entries


def _decided_entry(seals: Seals) -> LogEntry:
    """A decision keeps only the quorum of COMMITs that proves it."""
    commits = tuple(vote.sender for vote in seals.commits)
    return LogEntry(seals.view, "committed", seals.digest, (), commits)


def _open_entry(height: Height) -> LogEntry:
    if height.proposal is None:
        return LogEntry(height.view, "empty", None, (), ())
    is_prepared = height.prepared is not None and height.prepared.view == height.view
    phase = "prepared" if is_prepared else "pre-prepared"
    digest = height.proposal.digest
    voters = height.prepares.voters(digest), height.commits[height.view].voters(digest)
    return LogEntry(height.view, phase, digest, *voters)
