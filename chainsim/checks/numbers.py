"""A set of request or block numbers that needs no memory for a gapless run from 1 on."""

from __future__ import annotations


class Numbers:
    """An add-only set of integers that stores the contiguous range from 1 in constant memory."""

    __slots__ = ("_beyond_gap", "_next")

    def __init__(self) -> None:
        self._next = 1
        """The smallest positive number that is not in the set."""
        self._beyond_gap: set[int] = set()

    def __contains__(self, number: int) -> bool:
        return 0 < number < self._next or number in self._beyond_gap

    def __len__(self) -> int:
        return self._next - 1 + len(self._beyond_gap)

    def add(self, number: int) -> bool:
        """Add ``number``; return whether it was new."""
        if number in self:
            return False
        if number != self._next:
            self._beyond_gap.add(number)
            return True
        self._next += 1
        while self._beyond_gap and self._next in self._beyond_gap:
            self._beyond_gap.remove(self._next)
            self._next += 1
        return True
