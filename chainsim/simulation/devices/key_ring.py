"""The signing keys on a validator's disk, and those that an operator adds."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from consensus.crypto import Signer


class KeyRing:
    """A validator's keys by generation; a process holds the one in force and all after it.

    Usually those are two. But what orders a new key may be refused, as another change of the
    committee is under way: the old one stays in force, and goes only once a later one is.
    """

    def __init__(self, make: Callable[[int], Signer], later_terms: int = 0) -> None:
        """``later_terms``: for how many seats after its first one it has a key from the start."""
        self._make: Final = make
        self.generations = tuple(range(later_terms + 1))
        """Of the keys that aren't erased."""
        self._served = set(self.generations)
        """Those that go once a later one is in force. The order for any other may still come."""
        self._brought = False
        """Whether the newest is in the operator's hands, and not on the disk yet."""

    def rotate(self, in_force: bytes | None) -> None:
        """The operator brings a further key, and erases those that served before the one
        ``in_force``, a public key (None: whichever there are stay)."""
        held = self.generations
        oldest = next((each for each in held if self._make(each).public_key == in_force), held[0])
        if in_force is not None:
            self._served.add(oldest)
        kept = (each for each in held if each >= oldest or each not in self._served)
        self.generations = (*kept, held[-1] + 1)
        self._brought = True

    def stored(self) -> None:
        """A process started: what was brought lies on its disk now."""
        self._brought = False

    def survives_amnesia(self) -> bool:
        """The disk is lost: whether there is a key that wasn't on it. The others are gone."""
        if self._brought:
            self.generations = self.generations[-1:]
        return self._brought

    @property
    def signer(self) -> Signer:
        """The key that is in use (or the only one)."""
        return self._make(self.generations[0])

    @property
    def held(self) -> tuple[Signer, ...]:
        """All keys that aren't erased: the one in use, then those that are to come into use."""
        return tuple(map(self._make, self.generations))

    @property
    def newest(self) -> Signer:
        """The key that was brought last."""
        return self._make(self.generations[-1])
