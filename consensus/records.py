"""The records of the *vote log*, the file from which a replica learns its promises after a crash.

Each record is persisted before the message that depends on it is sent. A replica's own PREPAREs and
COMMITs are not written: an accepted PRE-PREPARE and a prepared certificate imply them, and signing
them again gives the same statement. Rule numbers refer to consensus/pbft/README.md.
"""

import msgspec

from consensus.checkpoint_state import CheckpointState
from consensus.messages import (
    Batch,
    CertifiedState,
    Checkpoint,
    NewView,
    PreparedCertificate,
    PrePrepare,
    ViewChange,
)
from consensus.messages.common import Certificate
from consensus.types import Sequence


class AcceptedRecord(msgspec.Struct, frozen=True, tag="accepted"):
    """A PRE-PREPARE, with its batch, that this replica sent or accepted."""

    pre_prepare: PrePrepare


class PreparedRecord(msgspec.Struct, frozen=True, tag="prepared"):
    """The prepared certificate that permits this replica's COMMIT."""

    certificate: PreparedCertificate


class ViewChangeRecord(msgspec.Struct, frozen=True, tag="view-change"):
    """This replica's VIEW-CHANGE, which bars it from lower views."""

    view_change: ViewChange


class NewViewRecord(msgspec.Struct, frozen=True, tag="new-view"):
    """A NEW-VIEW that was sent or accepted, with the VIEW-CHANGEs that it references."""

    new_view: NewView
    view_changes: tuple[ViewChange, ...]


class CheckpointRecord(msgspec.Struct, frozen=True, tag="checkpoint"):
    """A CHECKPOINT that this replica signed."""

    checkpoint: Checkpoint


class StableRecord(msgspec.Struct, frozen=True, tag="stable"):
    """The stable checkpoint: everything at or below it is settled."""

    certified: CertifiedState


class EpochRecord(msgspec.Struct, frozen=True, tag="epoch"):
    """Log record of an epoch's last stable checkpoint, which puts the next committee in force."""

    certified: CertifiedState


class HaltedRecord(msgspec.Struct, frozen=True, tag="halted"):
    """Marks the replica as halted permanently, even across restarts (rules 11 and 33)."""

    reason: str


class MutedRecord(msgspec.Struct, frozen=True, tag="muted"):
    """Marks a replica whose state diverged: it follows the chain but never votes (rule 11)."""

    reason: str


CommonRecord = CheckpointRecord | StableRecord | EpochRecord | HaltedRecord | MutedRecord
"""The record types that ``consensus.common`` writes for every protocol."""

LogRecord = AcceptedRecord | PreparedRecord | ViewChangeRecord | NewViewRecord | CommonRecord


class ExecutedBlock[C: Certificate = Certificate](msgspec.Struct, frozen=True):
    """A block replayed from the disk, as passed to a replica at boot."""

    sequence: Sequence
    batch: Batch
    certificate: C
    state: CheckpointState
