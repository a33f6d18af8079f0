"""The sign guard, which keeps a replica from ever signing two conflicting messages.

Two messages conflict if they have different digests under one *key*: (type, epoch, view, sequence),
with 0 where a message has no view or sequence. An epoch is a period with one validator set. The
protocol already forbids such conflicts, so the guard is a second safeguard (rule 24 of
``consensus/pbft/README.md``). After a restart, it is refilled from the log of votes on disk.

A replica never returns to an earlier *stage*: in PBFT, an earlier (epoch, view). So the guard
refuses to sign for past stages, and only has to remember what was signed in the latest one.
"""

from functools import cache
from typing import ClassVar, Final

from consensus.messages import Message
from consensus.types import Digest, Sequence, View

CHECKPOINT: Final = "checkpoint"
"""The one guarded message type that may be signed regardless of the current view."""

Key = tuple[str, int, View, Sequence]


def statement(message: Message) -> Digest:
    """The digest that ``message`` votes for or, if it has none, the message's own digest."""
    digest: Digest | None = getattr(message, "digest", None)
    return message.digest_bytes if digest is None else digest


def guard_key(message: Message) -> Key:
    """The (type, epoch, view, sequence) under which an honest sender signs only one digest."""
    view, sequence = message.slot()
    return message.TYPE, message.epoch, view, sequence


@cache
def _label(kind: str) -> str:
    return f"signed {kind.upper()}"


class SignGuard:
    """Refuses to sign a message that conflicts with one signed earlier."""

    TYPES: ClassVar[frozenset[str]]
    """The guarded message types; all others may be signed freely."""

    def __init__(self) -> None:
        self._signed: dict[Key, Digest] = {}
        self._stage: tuple[int, ...] = (0, 0)
        """The highest ``stage`` (such as epoch and view) of any signed message."""

    def stage(self, key: Key) -> tuple[int, ...]:
        """The (epoch, view) of ``key``. QBFT overrides this with (epoch, height, round)."""
        return key[1:3]

    def allows(self, message: Message) -> bool:
        """Whether ``message`` may be signed. If so, it is recorded under its key."""
        if message.TYPE not in self.TYPES:
            return True
        key = guard_key(message)
        if self.is_over(key):
            return False
        digest = statement(message)
        return self._signed.setdefault(key, digest) == digest

    def is_over(self, key: Key) -> bool:
        """Whether ``key`` is of a past epoch or view, in which nothing may be signed any more.

        A key of a later epoch or view advances the guard to it, and drops the older entries.
        """
        if key[0] == CHECKPOINT or (stage := self.stage(key)) == self._stage:
            return False
        if stage > self._stage:
            self._stage = stage
            self._signed = {
                key: digest for key, digest in self._signed.items() if key[0] == CHECKPOINT
            }
        return stage < self._stage

    def signed_at(self, stage: tuple[int, ...]) -> dict[tuple[str, Sequence], Digest]:
        """Map (label, sequence) to the digest of each vote and proposal signed in ``stage``, for
        the invariant checks. A label reads like "signed PREPARE"."""
        signed = self._signed.items() if stage == self._stage else ()
        return {(_label(key[0]), key[3]): d for key, d in signed if key[0] != CHECKPOINT}

    def digest_under(self, message: Message) -> Digest | None:
        """The digest already signed for the message's type, epoch, view and sequence, if any."""
        return self._signed.get(guard_key(message))

    @property
    def reached(self) -> tuple[int, ...]:
        """The highest (epoch, view) in which this replica has signed a message."""
        return self._stage

    def withdraw_votes(self, proposal: Message) -> None:
        """Forget the votes for the slot and view of ``proposal``, so that others can be signed.
        This is unsafe, and only serves a user's replica that accepts a second proposal."""
        place = guard_key(proposal)[1:]
        for kind in "prepare", "commit":
            self._signed.pop((kind, *place), None)

    def forget(self, stable: Sequence) -> None:
        """Forget votes at or below the checkpoint ``stable``, where nothing is signed any more."""
        self._signed = {
            key: digest for key, digest in self._signed.items() if not 0 < key[3] <= stable
        }
