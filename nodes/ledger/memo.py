"""A cache of block results, so that a simulation of n validators executes each block only once.

A result depends only on the block and the state before it, and two root hashes commit to that
state. So a ledger with the same roots, height and time that gets an equal batch may take over the
changes that another ledger computed.

Only honest ledgers write results; a ``GuardedMemo`` lets the others only read. A ledger that was
restored from a disk or snapshot does neither, because its entries may not match its roots.
"""

from collections.abc import Callable, Mapping
from typing import Final, Protocol

import msgspec

from consensus.messages import Batch
from consensus.types import Digest
from nodes.ledger.store.kinds import Key
from nodes.ledger.values.receipts import BlockOutcome
from nodes.ledger.values.replies import ReplyWindow
from nodes.state_tree import StateTree

LIMIT: Final = 256
"""Maximum number of cached results, which validators that lag behind can still use."""

MAX_CHANGES: Final = 20_000
"""Maximum number of changed entries in all cached results; each keeps old tree nodes alive."""
REPLIES_PER_CHANGE: Final = 8
"""The number of cached replies that take about as much memory as one changed entry."""

Place = tuple[int, int, Digest, Digest]
"""The state before a block: height, the parent's time, state root and reply root."""


class Execution(msgspec.Struct, frozen=True):
    """The result of one executed block: everything that a ledger needs to continue after it."""

    outcome: BlockOutcome
    changes: Mapping[Key, object]
    tree: StateTree
    windows: tuple[tuple[str, ReplyWindow], ...]
    """The changed entries of the reply table: each party's used request numbers with their results.
    They are never modified again, so ledgers can share them."""
    reply_tree: StateTree

    @property
    def size(self) -> int:
        """The memory cost of caching this result, measured in changed state entries."""
        replies = sum(len(window.results) for _, window in self.windows)
        return len(self.changes) + replies // REPLIES_PER_CHANGE


class Memo(Protocol):
    """A cache of block results, consulted before a ledger executes a block."""

    def recall(self, place: Place, batch: Batch) -> Execution | None: ...

    def keep(self, place: Place, batch: Batch, execution: Execution) -> None: ...


class ExecutionMemo:
    """The cache of block results that the ledgers of one process share."""

    def __init__(self, limit: int = LIMIT) -> None:
        self._known: Final[dict[tuple[Place, Digest], tuple[Batch, Execution]]] = {}
        self._limit: Final = limit
        self._changes = 0

    def recall(self, place: Place, batch: Batch) -> Execution | None:
        """The cached result of executing ``batch`` on the ledger state ``place``; None if absent.

        Equal digests aren't enough: the batches themselves are compared.
        """
        entry = self._known.get((place, batch.digest))
        if entry is None:
            return None
        known, execution = entry
        return execution if known is batch or known == batch else None

    def __len__(self) -> int:
        return len(self._known)

    def keep(self, place: Place, batch: Batch, execution: Execution) -> None:
        """Cache the result of executing ``batch`` on a ledger state, unless already cached."""
        known = self._known
        if (place, batch.digest) in known:
            return
        self._changes += execution.size
        while known and (len(known) >= self._limit or self._changes > MAX_CHANGES):
            _, oldest = known.pop(next(iter(known)))
            self._changes -= oldest.size
        known[place, batch.digest] = (batch, execution)


class GuardedMemo:
    """One validator's view of a shared cache, which it may write only while it is honest."""

    def __init__(self, shared: ExecutionMemo, is_honest: Callable[[], bool]) -> None:
        self._shared: Final = shared
        self._is_honest: Final = is_honest

    def recall(self, place: Place, batch: Batch) -> Execution | None:
        return self._shared.recall(place, batch)

    def keep(self, place: Place, batch: Batch, execution: Execution) -> None:
        if self._is_honest():
            self._shared.keep(place, batch, execution)
