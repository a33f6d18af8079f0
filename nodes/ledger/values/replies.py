"""The reply table, which keeps a request from executing twice: used request numbers and replies.

Each party (a sender of transactions) numbers its requests. The table remembers a *window* of the
``width`` numbers up to the party's highest used one. Inside the window, each number executes once,
in any order, and a repeated request gets the first reply again. Numbers below it never execute.
The table has a hash tree of its own, whose root goes into checkpoints.
"""

from collections.abc import Iterable
from typing import Final

import msgspec

from consensus.encoding import encode
from consensus.types import Digest
from nodes.ledger.values.codes import E_NONCE
from nodes.state_tree import StateTree

MAX_NUMBER: Final = 2**62
"""The highest valid request number; the lowest is 1."""
PASSED: Final = encode((E_NONCE, 0, 0, "below the window: what came of it is forgotten"))
"""The reply to a request whose number is too old for the party's window."""

Entry = tuple[int, bytes]
"""A request number and its result, paired as they are encoded in the reply table."""


class ReplyWindow:
    """One party's used request numbers and their results, sorted by number. Bit i of ``bitmap``
    stands for ``highest - i``."""

    __slots__ = ("bitmap", "highest", "results")

    def __init__(self, highest: int, bitmap: int, results: dict[int, Entry]) -> None:
        self.highest = highest
        self.bitmap = bitmap
        self.results: Final = results

    def copy(self) -> ReplyWindow:
        return ReplyWindow(self.highest, self.bitmap, self.results.copy())

    def is_stale(self, number: int, width: int) -> bool:
        """Whether the number was used or lies below the window."""
        age = self.highest - number
        return age >= 0 and (age >= width or bool(self.bitmap >> age & 1))

    def cached(self, number: int) -> bytes | None:
        entry = self.results.get(number)
        return None if entry is None else entry[1]

    def use(self, number: int, width: int, result: bytes) -> None:
        """Record the result of a fresh request number, sliding the window if necessary."""
        results = self.results
        if number > self.highest:
            if number - self.highest >= width:
                results.clear()
                self.bitmap = 0
            else:
                for leaving in range(self.highest - width + 1, number - width + 1):
                    results.pop(leaving, None)
                self.bitmap = self.bitmap << (number - self.highest) & ((1 << width) - 1)
            self.highest = number
        self.bitmap |= 1 << (self.highest - number)
        results[number] = number, result
        if number < self.highest:
            ordered = sorted(results.items())
            results.clear()
            results.update(ordered)

    @classmethod
    def decode(cls, data: bytes) -> ReplyWindow:
        """Decode an encoded request window. Raises ``msgspec.DecodeError`` if it is malformed."""
        highest, bitmap, results = _WINDOWS.decode(data)
        return cls(highest, int(bitmap), {entry[0]: entry for entry in results})

    def encode(self) -> bytes:
        """Encode the window canonically, whatever the order in which its numbers were used."""
        return encode((self.highest, str(self.bitmap), tuple(self.results.values())))


_WINDOWS: Final = msgspec.msgpack.Decoder(tuple[int, str, list[Entry]])


class ReplyTable:
    """Replay protection: each party's recent request numbers and results, with a hash tree."""

    __slots__ = ("_width", "_windows", "tree")

    def __init__(self, width: int) -> None:
        self._width: Final = width
        self._windows: Final[dict[str, ReplyWindow]] = {}
        self.tree = StateTree()

    @property
    def root(self) -> Digest:
        """The root hash over all request windows and cached results."""
        return self.tree.root

    def is_stale(self, party: str, number: int) -> bool:
        """Whether the party's request ``number`` is unusable: already executed, or out of range."""
        if not 0 < number <= MAX_NUMBER:
            return True
        window = self._windows.get(party)
        return window is not None and window.is_stale(number, self._width)

    def cached(self, party: str, number: int) -> bytes | None:
        """The result of an executed request inside the window, else None."""
        window = self._windows.get(party)
        return None if window is None else window.cached(number)

    def has_passed(self, party: str, number: int) -> bool:
        """Whether request ``number`` is too old for the party's window of remembered requests."""
        window = self._windows.get(party)
        return window is not None and 0 < number <= window.highest - self._width

    def scope(self) -> ReplyScope:
        """A copy-on-write view of the table, for executing one block."""
        return ReplyScope(self._windows, self._width)

    def rehashed(self, changed: Iterable[tuple[str, ReplyWindow]]) -> StateTree:
        """The hash tree with the ``changed`` windows applied; the table itself is unchanged."""
        return self.tree.update([(party.encode(), window.encode()) for party, window in changed])

    def adopt(self, changed: Iterable[tuple[str, ReplyWindow]], tree: StateTree) -> None:
        """Commit a block's changed request windows and their hash tree; don't mutate them later."""
        self._windows.update(changed)
        self.tree = tree

    def install(self, tree: StateTree) -> None:
        """Replace the table's contents by those of ``tree``, a snapshot."""
        for party, window in self.tree.changes_to(tree):
            if window is None:
                del self._windows[party.decode()]
            else:
                self._windows[party.decode()] = ReplyWindow.decode(window)
        self.tree = tree


class ReplyScope:
    """A copy-on-write view of the reply table, used while one block executes."""

    __slots__ = ("_base", "_changed", "_width")

    def __init__(self, base: dict[str, ReplyWindow], width: int) -> None:
        self._base: Final = base
        self._width: Final = width
        self._changed: Final[dict[str, ReplyWindow]] = {}

    def _window(self, party: str) -> ReplyWindow | None:
        return self._changed.get(party) or self._base.get(party)

    def is_stale(self, party: str, number: int) -> bool:
        """Whether the request number is unusable, counting this block's changes so far."""
        if not 0 < number <= MAX_NUMBER:
            return True
        window = self._window(party)
        return window is not None and window.is_stale(number, self._width)

    def cached(self, party: str, number: int) -> bytes | None:
        """The cached result of a request, counting this block's changes so far."""
        window = self._window(party)
        return None if window is None else window.cached(number)

    def use(self, party: str, number: int, result: bytes) -> None:
        window = self._changed.get(party)
        if window is None:
            before = self._base.get(party)
            window = before.copy() if before is not None else ReplyWindow(0, 0, {})
            self._changed[party] = window
        window.use(number, self._width, result)

    def changes(self) -> tuple[tuple[str, ReplyWindow], ...]:
        """The (party, window) pairs that this block changed."""
        return tuple(self._changed.items())
