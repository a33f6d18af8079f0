"""Merkle trees of RFC 9162 section 2.1: roots and inclusion proofs.

A block's header commits to its transactions and receipts through such roots, so one receipt can be
proven without the others.

A leaf is hashed as SHA-256(0x00 || leaf), an inner node as SHA-256(0x01 || left || right), and the
empty tree as SHA-256 of no bytes. The prefixes keep an inner node from passing for a leaf.
"""

from collections.abc import Sequence
from hashlib import sha256
from typing import Final

from consensus.types import DIGEST_SIZE, Digest

EMPTY_ROOT: Final[Digest] = sha256(b"").digest()


def leaf_hash(leaf: bytes) -> Digest:
    """SHA-256(0x00 || leaf)."""
    return sha256(b"\x00" + leaf).digest()


def node_hash(left: Digest, right: Digest) -> Digest:
    """SHA-256(0x01 || left || right)."""
    return sha256(b"\x01" + left + right).digest()


def root(leaves: Sequence[bytes]) -> Digest:
    """The Merkle tree hash of ``leaves`` (RFC 9162, section 2.1.1)."""
    if len(leaves) == 1:
        return leaf_hash(leaves[0])
    return _root_of_hashes([sha256(b"\x00" + leaf).digest() for leaf in leaves])


def _root_of_hashes(level: list[Digest]) -> Digest:
    """The root of a list of leaf hashes, paired level by level; an odd last hash is promoted.

    That is the RFC's split at the largest power of two below n, seen from the bottom.
    """
    if not level:
        return EMPTY_ROOT
    while len(level) > 1:
        paired = [
            sha256(b"\x01" + left + right).digest()
            for left, right in zip(level[::2], level[1::2], strict=False)
        ]
        if len(level) & 1:
            paired.append(level[-1])
        level = paired
    return level[0]


def inclusion_proof(index: int, leaves: Sequence[bytes]) -> tuple[Digest, ...]:
    """The sibling hashes from leaf ``index`` up to the root (RFC 9162, section 2.1.3.1).

    Raises ``IndexError`` unless 0 <= index < len(leaves).
    """
    if not 0 <= index < len(leaves):
        raise IndexError(f"leaf {index} does not exist in a Merkle tree of {len(leaves)} leaves")
    level = [leaf_hash(leaf) for leaf in leaves]
    path = []
    while len(level) > 1:
        sibling = index ^ 1
        if sibling < len(level):
            path.append(level[sibling])
        level = [_root_of_hashes(level[i : i + 2]) for i in range(0, len(level), 2)]
        index >>= 1
    return tuple(path)


def verify_inclusion(
    leaf: bytes, index: int, size: int, proof: Sequence[Digest], tree_root: Digest
) -> bool:
    """Whether ``leaf`` is at ``index`` in the tree of ``size`` leaves (RFC 9162, 2.1.3.2)."""
    if not 0 <= index < size or any(len(item) != DIGEST_SIZE for item in proof):
        return False
    # ``position`` is the current node's index within its level, and ``last`` that level's last.
    position, last = index, size - 1
    value = leaf_hash(leaf)
    for sibling in proof:
        if last == 0:
            return False
        if position & 1 or position == last:
            value = node_hash(sibling, value)
            # A last node without a right sibling was promoted unchanged: skip those levels.
            while not position & 1 and position:
                position >>= 1
                last >>= 1
        else:
            value = node_hash(value, sibling)
        position >>= 1
        last >>= 1
    return last == 0 and value == tree_root
