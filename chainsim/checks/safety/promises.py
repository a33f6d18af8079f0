"""Compares a replica's state after a restart with its *promises*: what it had made durable before.

Promises are its votes, its view, its checkpoints, and its *locks* (the blocks that it has
prepared). Later writes may have survived too, and a restart may take further steps. So each promise
must be either restored or superseded. ``recovery_rules.py`` reports any other as a
``broken-promise``.
"""

from __future__ import annotations

from collections.abc import Iterator

from chainsim.checks.base import Text, Words
from consensus.replica_state.promises import Promises


def broken(before: Promises, after: Promises, *, has_blocks: bool) -> Iterator[Words]:
    """Describe each vote, view or block that was durable ``before`` a restart but is missing
    ``after`` it. Blocks are required only if ``has_blocks``, since a fault may destroy them."""
    if after.halted:
        return
    if before.halted:
        yield "that it had stopped voting permanently"
    if after.epoch < before.epoch:
        yield f"epoch {before.epoch}"
    if after.stable < before.stable:
        yield f"its stable checkpoint {before.stable}"
    if after.voted < before.voted:
        yield f"that it had voted at height {before.voted}"
    if has_blocks and after.executed < before.executed:
        yield f"block {before.executed}"
    if after.epoch != before.epoch:
        return
    if has_blocks and before.boundary not in (None, after.boundary):
        yield f"the change of validators after block {before.boundary}"
    for sequence, digest in before.checkpoints.items():
        is_needed = after.stable < sequence <= after.executed
        if is_needed and after.checkpoints.get(sequence) != digest:
            yield f"its signed CHECKPOINT {sequence}"
    yield from _broken_agreement(before, after)


def _broken_agreement(before: Promises, after: Promises) -> Iterator[Words]:
    """Describe the lost locks, views and votes. Heights up to ``after.settled`` need none."""
    for sequence, lock in before.locks.items():
        # A lock is (view, digest). Only a lock of a later view may replace it.
        restored = after.locks.get(sequence, (-1, None))
        if sequence > after.settled and restored[0] <= lock[0] and restored != lock:
            yield Text("the block that it had prepared at height {} in view {}", sequence, lock[0])
    height, view, _ = before.turn
    if after.turn > before.turn or 0 < height <= after.settled:
        return
    if after.turn < before.turn and view:
        yield Text("that it had reached view {}", view)
        return
    for (what, sequence), digest in before.votes.items():
        if after.votes.get((what, sequence)) != digest and not 0 < sequence <= after.settled:
            place = f" at height {sequence}" if sequence else ""
            yield Text("its {} of view {}{}", what, view, place)
