"""The records that a QBFT replica writes to disk, so that it can't contradict itself after a crash.

Each is written before the message that depends on it is sent (rule 12 in ``README.md``). The
replica's own PREPAREs and COMMITs are not written: they follow from the accepted proposal and the
prepared block, and signing them again gives the same votes.
"""

import msgspec

from consensus.qbft.messages import Prepare, Proposal, RoundChange
from consensus.records import CommonRecord
from consensus.types import Sequence


class AcceptedRecord(msgspec.Struct, frozen=True, tag="accepted"):
    """A proposal, with its block, that this replica sent or accepted."""

    proposal: Proposal


class PreparedRecord(msgspec.Struct, frozen=True, tag="prepared"):
    """The quorum of PREPAREs that permits this replica's COMMIT, stored without the block."""

    prepares: tuple[Prepare, ...]


class RoundChangeRecord(msgspec.Struct, frozen=True, tag="round-change"):
    """This replica's ROUND-CHANGE, which bars it from lower rounds of that height."""

    round_change: RoundChange


class DecidedRecord(msgspec.Struct, frozen=True, tag="decided"):
    """Marks all heights up to ``sequence`` as decided; their records were removed from the log."""

    sequence: Sequence


LogRecord = AcceptedRecord | PreparedRecord | RoundChangeRecord | DecidedRecord | CommonRecord
