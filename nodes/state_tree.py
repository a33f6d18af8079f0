"""The hash tree of the ledger's state: an immutable 16-ary trie, with proofs for single keys.

Validators compare states by the tree's root, and observers verify one balance against it.

A key's *path* is its SHA-256 in hexadecimal. A leaf sits at the first depth where no other key
shares its path, so the root depends only on the contents, never on the order of insertion.
``update`` takes all changes of a block at once: each node above a change is rebuilt and hashed
once, and all other nodes are shared with the previous tree.

Hashes: leaf SHA-256(0x00 || path || SHA-256(value)); branch SHA-256(0x01 || bitmap || hashes of the
children that exist), where bit i of the big-endian 16-bit bitmap stands for child i; the empty tree
is 32 zero bytes. Two leaves share a path only if SHA-256 collides.
"""

from bisect import insort
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from hashlib import sha256
from operator import itemgetter
from typing import Final

import msgspec

from consensus.types import DIGEST_SIZE, ZERO_DIGEST, Digest

WIDTH: Final = 16
_POSITION: Final = {digit: position for position, digit in enumerate("0123456789abcdef")}
_BIT: Final = {digit: 1 << position for digit, position in _POSITION.items()}
MAX_DEPTH: Final = 2 * DIGEST_SIZE
_HASHES_START: Final = 3
"""Offset of the child hashes in a branch's hash input, after the prefix and the bitmap."""
_PATH: Final = itemgetter(0)
EMPTY_ROOT: Final[Digest] = ZERO_DIGEST
CACHED_UPDATES: Final = 64
"""The number of tree updates that are cached, since all simulated validators repeat them."""


class Branch(msgspec.Struct, frozen=True, eq=False, gc=False):
    """An inner node. Only the parent stores a node's hash, which keeps large trees small."""

    children: tuple[Node, ...]
    """The children that exist, in order of position."""
    hashed: bytes
    """The input of the node's hash: the prefix, the bitmap and the children's hashes."""

    @property
    def bitmap(self) -> int:
        """A bit mask in which bit i is set if child i exists."""
        return self.hashed[1] << 8 | self.hashed[2]

    @property
    def hashes(self) -> tuple[Digest, ...]:
        starts = range(_HASHES_START, len(self.hashed), DIGEST_SIZE)
        return tuple(self.hashed[start : start + DIGEST_SIZE] for start in starts)

    def child(self, position: int) -> Node | None:
        """The child at a position from 0 to 15; None if there is none."""
        bitmap, bit = self.bitmap, 1 << position
        # Only existing children are stored, so a child's index is the count of set bits below it.
        return self.children[(bitmap & (bit - 1)).bit_count()] if bitmap & bit else None


type Leaf = tuple[bytes, bytes]
"""A key and its value."""
Node = Leaf | Branch
type _Entry = tuple[bytes, bytes | None]
"""A key, and its new value or None to remove the key."""
type _Change = tuple[str, Leaf | None]
"""A key's path, and its new leaf or None to remove the key."""


def hash_of(node: Node) -> Digest:
    """Compute the hash of a leaf or branch."""
    if isinstance(node, Branch):
        return sha256(node.hashed).digest()
    return _leaf_hash(sha256(node[0]).digest(), sha256(node[1]).digest())


def branch_of(bitmap: int, children: Sequence[Node]) -> Branch:
    """Build the inner node that has ``children`` at the positions in ``bitmap``."""
    return Branch(tuple(children), _hash_input(bitmap, [hash_of(child) for child in children]))


def _leaf_hash(key_hash: Digest, value_hash: Digest) -> Digest:
    return sha256(b"\x00" + key_hash + value_hash).digest()


def branch_hash(bitmap: int, hashes: Sequence[Digest]) -> Digest:
    """The hash of a branch, from its bitmap and its children's hashes."""
    return sha256(_hash_input(bitmap, hashes)).digest()


def _hash_input(bitmap: int, hashes: Sequence[Digest]) -> bytes:
    return b"\x01" + bitmap.to_bytes(2, "big") + b"".join(hashes)


def path_of(key: bytes) -> str:
    """The trie path of ``key``: its SHA-256 in hexadecimal."""
    return sha256(key).hexdigest()


class Level(msgspec.Struct, frozen=True):
    """One step of a Merkle proof: a branch's bitmap of children, and the sibling hashes."""

    bitmap: int
    others: tuple[Digest, ...]


class Proof(msgspec.Struct, frozen=True):
    """A Merkle proof: the branches from the root down to where a key is, or would be."""

    levels: tuple[Level, ...]
    neighbour: tuple[str, Digest] | None = None
    """In a proof of absence, the path and value hash of the leaf found in the key's place."""


class StateTree:
    """An immutable authenticated map from byte keys to byte values."""

    __slots__ = ("root", "top")

    def __init__(self, top: Node | None = None) -> None:
        self.top: Final = top
        """The root node; None for an empty tree."""
        self.root: Final[Digest] = EMPTY_ROOT if top is None else hash_of(top)
        """32 bytes that commit to every key and value."""

    def update(self, changes: Iterable[tuple[bytes, bytes | None]]) -> StateTree:
        """The tree after setting each key to its value (None removes it). Keys are distinct."""
        entries, root = list(changes), self.root
        if not entries:
            return self
        cached = _UPDATES.get(root)
        # In a simulation, every validator applies the same block to the same tree.
        if cached is not None and cached[0] == entries:
            return cached[1]
        items = [(path_of(key), None if value is None else (key, value)) for key, value in entries]
        items.sort(key=_PATH)
        tree = StateTree(_merge(self.top, items, 0))
        if len(_UPDATES) >= CACHED_UPDATES:
            del _UPDATES[next(iter(_UPDATES))]
        _UPDATES[root] = entries, tree
        return tree

    def items(self) -> Iterator[tuple[bytes, bytes]]:
        """All keys and values, in order of path."""
        return leaves_of(self.top)

    def changes_to(self, after: StateTree) -> tuple[tuple[bytes, bytes | None], ...]:
        """The changes that ``update`` needs to turn this tree into ``after``."""
        return _differences(self.top, after.top)

    def get(self, key: bytes) -> bytes | None:
        """The value of ``key``; None if it is absent."""
        node = self.top
        for digit in path_of(key):
            if not isinstance(node, Branch):
                break
            node = node.child(_POSITION[digit])
        return node[1] if isinstance(node, tuple) and node[0] == key else None

    def prove(self, key: bytes) -> Proof:
        """Evidence for ``verify`` that ``key`` has its value, or that it is absent."""
        path = path_of(key)
        levels: list[Level] = []
        node = self.top
        while isinstance(node, Branch):
            position = _POSITION[path[len(levels)]]
            positions = child_positions(node.bitmap)
            others = (
                hash_ for at, hash_ in zip(positions, node.hashes, strict=True) if at != position
            )
            levels.append(Level(node.bitmap, tuple(others)))
            node = node.child(position)
        neighbour = None
        if node is not None and node[0] != key:
            neighbour = (path_of(node[0]), sha256(node[1]).digest())
        return Proof(tuple(levels), neighbour)


_UPDATES: Final[dict[Digest, tuple[list[_Entry], StateTree]]] = {}
"""Root hash -> the changes last applied to that tree, and their result."""


@lru_cache(maxsize=4)
def _differences(before: Node | None, after: Node | None) -> tuple[_Entry, ...]:
    changes: list[_Entry] = []
    _add_differences(before, after, changes)
    return tuple(changes)


def child_positions(bitmap: int) -> list[int]:
    """The positions of the children that a branch with this bitmap has."""
    return [position for position in range(WIDTH) if bitmap >> position & 1]


def leaves_of(node: Node | None) -> Iterator[Leaf]:
    """All leaves of a subtree, in order of path."""
    waiting = [] if node is None else [node]
    while waiting:
        node = waiting.pop()
        if isinstance(node, Branch):
            waiting += node.children[::-1]
        else:
            yield node


def _add_differences(before: Node | None, after: Node | None, changes: list[_Entry]) -> None:
    """Add the differences between two subtrees to ``changes``, with None for removed keys."""
    if isinstance(before, Branch) and isinstance(after, Branch):
        olds: Sequence[Node | None] = before.children
        news: Sequence[Node | None] = after.children
        # Equal first bytes mean equal bitmaps, in which case the children pair up as they are.
        if not before.hashed.startswith(after.hashed[:_HASHES_START]):
            olds, news = _aligned_children(before, after)
        elif before.hashed == after.hashed:
            return
        for old, new in zip(olds, news, strict=True):
            if old is not new:
                _add_differences(old, new, changes)
    elif not isinstance(before, Branch) and not isinstance(after, Branch):  # the usual case
        if after is not None and after != before:
            changes.append(after)
        if before is not None and (after is None or before[0] != after[0]):
            changes.append((before[0], None))
    else:
        old_values = dict(leaves_of(before))
        changes += [leaf for leaf in leaves_of(after) if old_values.pop(leaf[0], None) != leaf[1]]
        changes += [(key, None) for key in old_values]


def _aligned_children(before: Branch, after: Branch) -> tuple[list[Node | None], list[Node | None]]:
    """The children of two branches, with None at the positions that only the other one has."""
    had, has = before.bitmap, after.bitmap
    olds: list[Node | None] = list(before.children)
    news: list[Node | None] = list(after.children)
    unpaired = had ^ has
    while unpaired:
        bit = unpaired & -unpaired  # the lowest set bit
        lacking = olds if has & bit else news
        lacking.insert(((had | has) & (bit - 1)).bit_count(), None)
        unpaired ^= bit
    return olds, news


def _merge(node: Node | None, items: list[_Change], depth: int) -> Node | None:
    """Apply the changes ``items``, sorted by path, to the subtree ``node`` that contains them."""
    if not isinstance(node, Branch):
        return build(_updated_leaves(node, items), depth)
    bitmap, children, hashed = node.bitmap, list(node.children), bytearray(node.hashed)
    for bit, start, end in _group_by_digit(items, depth):
        index, had = (bitmap & (bit - 1)).bit_count(), bool(bitmap & bit)
        before = children[index] if had else None
        if end - start == 1:
            child = _merge_one(before, items[start], depth + 1)
        else:
            child = _merge(before, items[start:end], depth + 1)
        at = _HASHES_START + index * DIGEST_SIZE
        # These slices cover the old child if there was one, and are empty otherwise. So each
        # assignment replaces, inserts or deletes.
        hashed[at : at + had * DIGEST_SIZE] = b"" if child is None else hash_of(child)
        children[index : index + had] = () if child is None else (child,)
        bitmap = bitmap & ~bit if child is None else bitmap | bit
    hashed[1:_HASHES_START] = bitmap.to_bytes(2, "big")
    return _make_node(children, bytes(hashed))


def _merge_one(node: Node | None, change: _Change, depth: int) -> Node | None:
    """Fast path of ``_merge`` for a single change, the usual case in a large tree."""
    if not isinstance(node, Branch):
        leaf = change[1]
        if node is None or (leaf is not None and node[0] == leaf[0]):
            return leaf
        return build(_updated_leaves(node, [change]), depth)
    hashed, children = node.hashed, list(node.children)
    bitmap, bit = hashed[1] << 8 | hashed[2], _BIT[change[0][depth]]
    index = (bitmap & (bit - 1)).bit_count()
    start = _HASHES_START + index * DIGEST_SIZE
    if not bitmap & bit:
        if change[1] is None:
            return node
        children.insert(index, change[1])
        hashes = hashed[_HASHES_START:start], hash_of(change[1]), hashed[start:]
        return Branch(tuple(children), _hash_input(bitmap | bit, hashes))
    child, rest = _merge_one(children[index], change, depth + 1), hashed[start + DIGEST_SIZE :]
    if child is None:
        del children[index]
        return _make_node(children, _hash_input(bitmap ^ bit, (hashed[_HASHES_START:start], rest)))
    children[index] = child
    return _make_node(children, hashed[:start] + hash_of(child) + rest)


def _make_node(children: list[Node], hashed: bytes) -> Node | None:
    """Build a branch, collapsing it to None if it is empty, or to its only child if a leaf."""
    if len(children) > 1 or (children and isinstance(children[0], Branch)):
        return Branch(tuple(children), hashed)
    return children[0] if children else None


def _updated_leaves(leaf: Leaf | None, items: list[_Change]) -> list[tuple[str, Leaf]]:
    """The sorted leaves that result from applying ``items`` to a subtree of at most one leaf."""
    leaves = [(path, item) for path, item in items if item is not None]
    if leaf is not None and (leaf_path := path_of(leaf[0])) not in map(_PATH, items):
        insort(leaves, (leaf_path, leaf))
    return leaves


def build(leaves: list[tuple[str, Leaf]], depth: int) -> Node | None:
    """A new subtree at ``depth`` of (path, leaf) pairs, which are sorted and distinct."""
    return _build_nonempty(leaves, depth) if leaves else None


def _build_nonempty(leaves: list[tuple[str, Leaf]], depth: int) -> Node:
    """Build the subtree at ``depth`` of one or more sorted (path, leaf) pairs."""
    if len(leaves) == 1:
        return leaves[0][1]
    bitmap, children = 0, []
    for bit, start, end in _group_by_digit(leaves, depth):
        bitmap |= bit
        children.append(_build_nonempty(leaves[start:end], depth + 1))
    return branch_of(bitmap, children)


def _group_by_digit(items: Sequence[_Change], depth: int) -> list[tuple[int, int, int]]:
    """Split sorted ``items`` by their path digit at ``depth``, as (child's bit, start, end)."""
    groups = []
    start, digit = 0, items[0][0][depth]
    for index, (path, _) in enumerate(items):
        if path[depth] != digit:
            groups.append((_BIT[digit], start, index))
            start, digit = index, path[depth]
    groups.append((_BIT[digit], start, len(items)))
    return groups


def verify(root: Digest, key: bytes, value: bytes | None, proof: Proof) -> bool:
    """Whether ``key`` has ``value`` (None: is absent) in the tree under ``root``.

    Never raises, whatever the proof holds.
    """
    path = sha256(key).hexdigest()
    if len(proof.levels) > MAX_DEPTH:
        return False
    if value is not None:
        subtree_hash: Digest | None = hash_of((key, value))
    elif proof.neighbour is None:
        subtree_hash = None
    else:
        # The key is absent if another key's leaf sits where its path leads.
        other, value_hash = proof.neighbour
        if not _is_path(other) or other == path or len(value_hash) != DIGEST_SIZE:
            return False
        if other[: len(proof.levels)] != path[: len(proof.levels)]:
            return False
        subtree_hash = _leaf_hash(bytes.fromhex(other), value_hash)
    for depth in reversed(range(len(proof.levels))):
        subtree_hash = _parent_hash(proof.levels[depth], _POSITION[path[depth]], subtree_hash)
        if subtree_hash is None:
            return False
    return (EMPTY_ROOT if subtree_hash is None else subtree_hash) == root


def _parent_hash(level: Level, position: int, child: Digest | None) -> Digest | None:
    """Compute a branch's hash from one level of a proof and the hash of its ``child`` at
    ``position`` (None if it has no child there). Returns None if the level is malformed."""
    has_child = bool(level.bitmap >> position & 1)
    if not 0 <= level.bitmap < 1 << WIDTH or has_child != (child is not None):
        return None
    if any(len(item) != DIGEST_SIZE for item in level.others):
        return None
    hashes = list(level.others)
    if child is not None:
        hashes.insert((level.bitmap & ((1 << position) - 1)).bit_count(), child)
    if len(hashes) != level.bitmap.bit_count():
        return None
    return branch_hash(level.bitmap, hashes)


def _is_path(path: str) -> bool:
    return len(path) == MAX_DEPTH and all(digit in _POSITION for digit in path)
