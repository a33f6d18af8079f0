"""Describes a PBFT replica's slots as the entries of ``replica.log``."""

from consensus.common.log import LogEntry
from consensus.pbft.core import Core
from consensus.pbft.slot import Slot
from consensus.types import Sequence


def log_entries(core: Core) -> dict[Sequence, LogEntry]:
    """An entry for each slot above the stable checkpoint."""
    return {sequence: _log_entry(slot) for sequence, slot in core.slots.items()}


def _log_entry(slot: Slot) -> LogEntry:
    digest = None if slot.pre_prepare is None else slot.pre_prepare.digest
    voters = slot.prepares.voters(digest), slot.commits.voters(digest)
    return LogEntry(slot.view, slot.phase.value, digest, *voters)
