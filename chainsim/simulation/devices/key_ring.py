"""The signing keys of a simulated validator, as key rotations add and erase them.

A key is derived from its *generation*, a sequence number, so only those numbers are stored.
"""

from collections.abc import Callable
from typing import Final

from consensus.crypto import Signer


class KeyRing:
    """A validator's signing keys in order of creation: the key in use and all newer ones.

    A validator rotates its key by asking the ledger to accept a new one. The ledger may refuse, so
    the ring holds both keys, and erases the old one only after the new one has come into force.
    """

    def __init__(self, make: Callable[[int], Signer], later_terms: int = 0) -> None:
        """``make`` derives the key of a generation. ``later_terms`` is the number of times that the
        node will rejoin the validator set; it gets a spare key for each."""
        self._make: Final = make
        self.generations = tuple(range(later_terms + 1))
        """The sequence numbers (generations) of the keys that aren't erased."""
        self._served = set(self.generations)
        """The generations that may be erased once a newer key is in force: the initial keys, and
        those that have been in force."""
        self.has_unstored_key = False
        """Whether the newest key is only with the operator and not on the disk yet."""

    def rotate(self, in_force: bytes | None) -> None:
        """Add a new key. ``in_force`` is the public key that the ledger now accepts, if known;
        older keys that have served are erased."""
        generations = self.generations
        current = next(
            (
                generation
                for generation in generations
                if self._make(generation).public_key == in_force
            ),
            generations[0],
        )
        if in_force is not None:
            self._served.add(current)
        kept = (
            generation
            for generation in generations
            if generation >= current or generation not in self._served
        )
        self.generations = (*kept, generations[-1] + 1)
        self.has_unstored_key = True

    def is_next(self, public_key: bytes | None) -> bool:
        """Whether this is the key that ``rotate`` would add."""
        return public_key == self._make(self.generations[-1] + 1).public_key

    def find(self, public_key: bytes) -> Signer | None:
        """The key with this public key, even if it is erased: an attacker may have kept a copy."""
        keys = map(self._make, range(self.generations[-1] + 1))
        return next((key for key in keys if key.public_key == public_key), None)

    def stored(self) -> None:
        """Note that the newest key is on the disk, now that a process has started."""
        self.has_unstored_key = False

    def disk_lost(self) -> None:
        """Drop the older keys if the newest one survives, because it was not on the disk yet."""
        if self.has_unstored_key:
            self.generations = self.generations[-1:]

    @property
    def signer(self) -> Signer:
        """The signing key that the validator currently uses."""
        return self._make(self.generations[0])

    @property
    def held(self) -> tuple[Signer, ...]:
        """All keys that aren't erased: the key in use, then the newer ones."""
        return tuple(map(self._make, self.generations))

    @property
    def newest(self) -> Signer:
        return self._make(self.generations[-1])
