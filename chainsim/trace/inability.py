"""The reasons why a validator can't vote, and their wording."""

from enum import StrEnum
from typing import Final


class Inability(StrEnum):
    """Why a validator's votes can't help to decide a block."""

    DOWN = "down"
    PAUSED = "paused"
    HALTED = "halted"
    """A quorum contradicts the blocks that the validator has executed."""
    SILENT = "silent"
    DISK_FULL = "disk-full"
    KEY_LOST = "key-lost"
    """The validator has a new disk, and its new key is not in force yet."""
    MUTED = "muted"
    """A fault made the validator compute a wrong state. It has noticed, and stopped voting."""
    DISPUTING = "disputing"
    """The validator has a wrong state unawares, so it disputes a checkpoint that is needed next."""
    CATCHING_UP = "catching-up"
    """The validator has joined the set, and has not reached the epoch that the others are in."""
    CUT_OFF = "cut-off"
    SPLIT = "split"
    """The network is split, and no side is the largest. One side counts as the voters."""
    FEW_LINKS = "few-links"
    """The validator's side of the network has a quorum, but too many links within it are cut."""
    FLAPPING = "flapping"
    """The validator is cut off whenever links that go up and down (flap) are down."""
    ALONE = "alone"
    """The validator has left a view in which the others go on. A new leader brings it back."""

    @property
    def words(self) -> str:
        """A phrase that can follow "is". Summaries store it in the reasons of service periods."""
        return _WORDS.get(self, self.value)


_WORDS: Final = {
    Inability.DISK_FULL: "out of disk space",
    Inability.KEY_LOST: "without a valid key",
    Inability.MUTED: "no longer voting after a miscalculation",
    Inability.DISPUTING: "at odds with the others' checkpoints",
    Inability.CATCHING_UP: "not caught up",
    Inability.CUT_OFF: "cut off",
    Inability.SPLIT: "apart from the rest when the network was split",
    Inability.FEW_LINKS: "linked to too few others",
    Inability.FLAPPING: "cut off at times",
    Inability.ALONE: "waiting alone for a new leader",
}
