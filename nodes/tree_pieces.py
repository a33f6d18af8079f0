"""Splits the ledger's state into pieces for a lagging validator, and reassembles it there.

The state is a Merkle tree in which each branch has up to 16 children, so the path of a key is a
string of hexadecimal digits. A *piece* is the subtree at a prefix of such paths. It contains all
its leaves if they fit ``piece_bytes``. Otherwise it contains only its children's hashes, and the
children are then fetched in turn. The root determines every piece's hash, so each piece is verified
on its own, and subtrees that exist locally are not fetched.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from consensus.encoding import encode
from consensus.parameters import DEFAULT_LIMITS
from consensus.types import DIGEST_SIZE, Digest
from nodes.state_tree import (
    EMPTY_ROOT,
    MAX_DEPTH,
    WIDTH,
    Branch,
    Node,
    StateTree,
    branch_hash,
    branch_of,
    build,
    child_positions,
    hash_of,
    leaves_of,
    path_of,
)
from nodes.wal import decode_or_none

PIECE_BYTES: Final = DEFAULT_LIMITS.piece_bytes
DIGITS: Final = "0123456789abcdef"


class Piece(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """A part of a Merkle tree sent in state transfer: (key, value) leaves, or child hashes."""

    leaves: tuple[tuple[bytes, bytes], ...] = ()
    bitmap: int = 0
    """Bit i is set if the branch has a child for the hexadecimal digit i."""
    children: tuple[Digest, ...] = ()


_DECODER: Final = msgspec.msgpack.Decoder(Piece)


def cut(tree: StateTree, prefix: str, piece_bytes: int = PIECE_BYTES) -> bytes | None:
    """Encode the piece of ``tree`` at ``prefix``; None if the prefix is invalid or unused."""
    if len(prefix) > MAX_DEPTH or any(digit not in DIGITS for digit in prefix):
        return None
    node = _find_subtree(tree, prefix)
    if node is None:
        return None
    leaves: list[tuple[bytes, bytes]] = []
    size = 0
    for leaf in leaves_of(node):
        size += len(leaf[0]) + len(leaf[1])
        if size > piece_bytes and isinstance(node, Branch):
            return encode(Piece((), node.bitmap, node.hashes))
        leaves.append(leaf)
    return encode(Piece(tuple(leaves)))


def _find_subtree(tree: StateTree, prefix: str) -> Node | None:
    """The subtree with the keys whose paths begin with ``prefix``; None if there are none."""
    node = tree.top
    for digit in prefix:
        if not isinstance(node, Branch):
            break
        node = node.child(DIGITS.index(digit))
    if isinstance(node, tuple) and not path_of(node[0]).startswith(prefix):
        return None
    return node


def is_expected_hash(found: Digest, wanted: Digest) -> bool:
    """Whether a received piece's hash equals the one that the signed checkpoint implies."""
    return found == wanted


class TreeAssembler:
    """Assembles the tree with a given root from fetched pieces and matching local subtrees."""

    def __init__(self, root: Digest, *local_trees: StateTree) -> None:
        self._root: Final = root
        self._local_trees: Final = local_trees
        self._missing: Final[dict[str, Digest]] = {}
        """Prefixes of pieces that are known to be needed, and the hash of each."""
        self._branches: Final[dict[Digest, Piece]] = {}
        """The received pieces that contain only child hashes, by their own hash."""
        self._found: Final[dict[Digest, Node]] = {}
        """The complete subtrees, fetched or local, by their hash."""
        if root != EMPTY_ROOT:
            self._require_subtree("", root)

    @property
    def missing(self) -> Iterator[str]:
        """The prefixes of the pieces to request now; empty once the tree is complete."""
        return iter(self._missing)

    @property
    def complete(self) -> bool:
        return not self._missing

    def resume(self, before: TreeAssembler) -> None:
        """Reuse the pieces that ``before``, an unfinished transfer of an older state, collected."""
        self._found.update(before._found)
        self._branches.update(before._branches)
        missing = list(self._missing.items())
        self._missing.clear()
        for prefix, hash_ in missing:
            self._require_subtree(prefix, hash_)

    def add(self, prefix: str, data: bytes) -> bool:
        """Add a fetched piece; False if it isn't the one missing at ``prefix``.

        Never raises, whatever the bytes.
        """
        wanted = self._missing.get(prefix)
        piece = decode_or_none(data, _DECODER)
        if wanted is None or piece is None:
            return False
        if piece.leaves:
            node = _build_subtree(piece.leaves, prefix)
            if node is None or not is_expected_hash(hash_of(node), wanted):
                return False
            self._found[wanted] = node
            del self._missing[prefix]
            return True
        if not _is_valid_branch(piece):
            return False
        if not is_expected_hash(branch_hash(piece.bitmap, piece.children), wanted):
            return False
        del self._missing[prefix]
        self._branches[wanted] = piece
        self._require_children(prefix, piece)
        return True

    def _require_children(self, prefix: str, piece: Piece) -> None:
        for position, child in zip(child_positions(piece.bitmap), piece.children, strict=True):
            self._require_subtree(prefix + DIGITS[position], child)

    def _require_subtree(self, prefix: str, hash_: Digest) -> None:
        """Mark a subtree as missing, unless it was fetched already or exists locally."""
        if hash_ in self._found:
            return
        for tree in self._local_trees:
            node = _find_subtree(tree, prefix)
            if node is not None and hash_of(node) == hash_:
                self._found[hash_] = node
                return
        known = self._branches.get(hash_)
        if known is not None:
            self._require_children(prefix, known)
        else:
            self._missing[prefix] = hash_

    def tree(self) -> StateTree:
        """The assembled tree; requires ``complete``."""
        assert self.complete
        if self._root == EMPTY_ROOT:
            return StateTree()
        return StateTree(self._assemble(self._root))

    def _assemble(self, hash_: Digest) -> Node:
        subtree = self._found.get(hash_)
        if subtree is not None:
            return subtree
        piece = self._branches[hash_]
        return branch_of(piece.bitmap, [self._assemble(child) for child in piece.children])


def _is_valid_branch(piece: Piece) -> bool:
    return (
        0 < piece.bitmap < 1 << WIDTH
        and len(piece.children) == piece.bitmap.bit_count()
        and all(len(child) == DIGEST_SIZE for child in piece.children)
    )


def _build_subtree(items: tuple[tuple[bytes, bytes], ...], prefix: str) -> Node | None:
    """Build the subtree of ``items`` at ``prefix``; None if a key is repeated or out of place."""
    leaves = sorted((path_of(leaf[0]), leaf) for leaf in items)
    paths = [path for path, _ in leaves]
    if len(set(paths)) < len(paths) or len(prefix) >= MAX_DEPTH:
        return None
    if not all(path.startswith(prefix) for path in paths):
        return None
    return build(leaves, len(prefix))
