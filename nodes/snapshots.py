"""Retains checkpoint states for lagging peers to fetch, and assembles a fetched one (PBFT rule 22).

A snapshot has two immutable hash trees, the ledger's state and its reply table (the used request
numbers), and the block's header. Snapshots share all unchanged subtrees, so they are cheap to keep.
A snapshot is transferred in *pieces*, each named by a path:

    ""              the CheckpointState, whose digest CHECKPOINTs carry
    header          the block header, which contains the state's root
    state/PREFIX    the subtree of the state under a hexadecimal prefix (``nodes.tree_pieces``)
    replies/PREFIX  a subtree of the reply table, whose root is in the CheckpointState
"""

from collections.abc import Callable, Iterator
from typing import Final

import msgspec
from sortedcontainers import SortedDict

from consensus.checkpoint_state import CheckpointState
from consensus.encoding import encode
from consensus.parameters import DEFAULT_LIMITS, Limits
from consensus.types import Sequence
from nodes import tree_pieces
from nodes.block import HEADERS, Header
from nodes.state_tree import StateTree
from nodes.tree_pieces import TreeAssembler, cut
from nodes.wal import decode_or_none

Trees = tuple[StateTree, StateTree]
"""The state tree and the reply table's tree."""

STABLE_KEPT: Final = 2
"""Number of stable snapshots retained for peers to fetch."""
HEADER: Final = "header"
STATE: Final = "state/"
REPLIES: Final = "replies/"


class Snapshot(msgspec.Struct, frozen=True):
    """The complete state at a checkpoint."""

    state: CheckpointState
    header: Header
    trees: Trees

    @property
    def holds_together(self) -> bool:
        """Whether the snapshot's tree roots match its checkpoint."""
        entries, replies = self.trees
        return (
            self.header.hash == self.state.header_hash
            and self.header.state_root == entries.root
            and self.state.reply_root == replies.root
        )


class Snapshots:
    """Serves and assembles checkpoint states; implements ``consensus.protocol.StateStore``."""

    def __init__(self, local: Callable[[], Trees], limits: Limits = DEFAULT_LIMITS) -> None:
        """``local`` returns the validator's current hash trees, so only differences are fetched."""
        self._local: Final = local
        self._limits: Final = limits
        self._held: Final[SortedDict[Sequence, Snapshot]] = SortedDict()
        self._stable: list[Sequence] = []
        self.leased: tuple[Sequence, ...] = ()
        """The checkpoints that peers were still fetching at the last stable checkpoint."""
        self._target: CheckpointState | None = None
        """The checkpoint that is being fetched. The next three attributes hold its parts so far."""
        self._header: Header | None = None
        self._entries: TreeAssembler | None = None
        self._replies: TreeAssembler | None = None
        self._earlier: TreeAssembler | None = None
        """The partly assembled state tree of an earlier target, for reuse."""

    # -- serving -----------------------------------------------------------------------

    def keep(self, snapshot: Snapshot) -> None:
        """Retain a checkpoint's snapshot, evicting the oldest ones that no peer is fetching."""
        self._held[snapshot.state.sequence] = snapshot
        self._evict()

    def _evict(self) -> None:
        unleased = [sequence for sequence in self._held if sequence not in self.leased]
        for sequence in unleased[: -self._limits.snapshots_kept]:
            del self._held[sequence]

    def get(self, sequence: Sequence) -> Snapshot | None:
        snapshot: Snapshot | None = self._held.get(sequence)
        return snapshot

    def settle(self, sequence: Sequence, leased: tuple[Sequence, ...] = ()) -> None:
        """Mark ``sequence`` as stable and drop snapshots older than the previous stable one.

        ``leased`` lists the checkpoints that peers are fetching. If there are any, no snapshot is
        dropped for its age, because such a peer may ask for any of them.
        """
        self._stable = [*self._stable, sequence][-STABLE_KEPT:]
        self.leased = leased
        self._evict()
        while not leased and self._held and self.oldest < self._stable[0]:
            self._held.popitem(0)

    @property
    def oldest(self) -> Sequence:
        """The height of the oldest retained snapshot; 0 if there is none."""
        return next(iter(self._held), 0)

    def piece(self, sequence: Sequence, path: str) -> bytes | None:
        """Encode the piece at ``path`` of the snapshot at ``sequence``; None if there is none."""
        snapshot = self.get(sequence)
        if snapshot is None:
            return None
        if not path:
            return encode(snapshot.state)
        if path == HEADER:
            return encode(snapshot.header)
        for start, tree in zip((STATE, REPLIES), snapshot.trees, strict=True):
            if path.startswith(start):
                return cut(tree, path.removeprefix(start), self._limits.piece_bytes)
        return None

    # -- fetching -----------------------------------------------------------------------

    def aim(self, state: CheckpointState) -> None:
        """Begin to fetch ``state``, reusing the pieces of any unfinished transfer."""
        if self._entries is not None:
            self._earlier = self._entries
        unfinished = self._replies
        self._replies = TreeAssembler(state.reply_root, *self._local_trees(1))
        if unfinished is not None:
            self._replies.resume(unfinished)
        self._target = state
        self._header = self._entries = None

    def _local_trees(self, which: int) -> list[StateTree]:
        """The local trees whose subtrees need no fetching: 0 for states, 1 for reply tables."""
        return [self._local()[which], *(held.trees[which] for held in self._held.values())]

    def missing(self) -> Iterator[str]:
        """Yield the paths of the snapshot pieces still to fetch, starting with the block header."""
        if self._entries is None:
            yield HEADER
        else:
            yield from (STATE + prefix for prefix in self._entries.missing)
        if self._replies is not None:
            yield from (REPLIES + prefix for prefix in self._replies.missing)

    def add(self, path: str, piece: bytes) -> bool:
        """Add a fetched piece; False if it is wrong or not needed."""
        if path == HEADER:
            return self._add_header(piece)
        if path.startswith(STATE) and self._entries is not None:
            return self._entries.add(path.removeprefix(STATE), piece)
        if path.startswith(REPLIES) and self._replies is not None:
            return self._replies.add(path.removeprefix(REPLIES), piece)
        return False

    def _add_header(self, piece: bytes) -> bool:
        header = decode_or_none(piece, HEADERS)
        if self._target is None or header is None:
            return False
        if not tree_pieces.is_expected_hash(header.hash, self._target.header_hash):
            return False
        self._header = header
        self._entries = TreeAssembler(header.state_root, *self._local_trees(0))
        if self._earlier is not None:
            self._entries.resume(self._earlier)
        return True

    def take(self) -> Snapshot:
        """Return the completely fetched snapshot, and end the transfer."""
        assert self._target is not None
        assert self._header is not None
        assert self._entries is not None
        assert self._replies is not None
        trees = (self._entries.tree(), self._replies.tree())
        snapshot = Snapshot(self._target, self._header, trees)
        self.release()
        return snapshot

    def release(self) -> None:
        """Forget the transfer in progress."""
        self._target = self._header = None
        self._entries = self._replies = self._earlier = None
