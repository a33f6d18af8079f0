"""What PBFT's sign guard watches (rule 24).

Keys are (type, epoch, view, sequence) for votes, (type, epoch, 0, sequence) for CHECKPOINT and
(type, epoch, view, 0) for VIEW-CHANGE and NEW-VIEW.
"""

from __future__ import annotations

from typing import ClassVar, Final

from consensus.common import guard

GUARDED: Final = frozenset(
    {"pre-prepare", "prepare", "commit", "checkpoint", "view-change", "new-view"}
)


class SignGuard(guard.SignGuard):
    """Remembers what was signed under each key."""

    TYPES: ClassVar = GUARDED
