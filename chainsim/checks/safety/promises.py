"""Finds what a replica has forgotten in a restart, although it had written it to disk.

A replica's *promises* are its votes, its view, its checkpoints, and its *locks* (the blocks that it
has prepared). The states before and after a restart need not be equal, because the replica may have
moved on. So each promise must be either restored, or superseded, for example by a later view.
``recovery_rules.py`` reports a promise that is neither as the violation ``broken-promise``.
"""

from collections.abc import Iterator

from chainsim.checks.base import Text, Words
from consensus.replica_state.promises import Promises


def broken(before: Promises, after: Promises, *, has_blocks: bool) -> Iterator[Words]:
    """Describe each promise from ``before`` a restart that is missing ``after`` it, in words that
    can follow "it lost". ``has_blocks`` is False if a fault may have destroyed the stored blocks,
    which are then not required."""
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
    # ``boundary`` is the last block before a pending change of the validator set.
    if has_blocks and before.boundary not in (None, after.boundary):
        yield f"the change of validators after block {before.boundary}"
    for sequence, digest in before.checkpoints.items():
        is_needed = after.stable < sequence <= after.executed
        if is_needed and after.checkpoints.get(sequence) != digest:
            yield f"its signed CHECKPOINT {sequence}"
    yield from _lost_agreement_state(before, after)


def _lost_agreement_state(before: Promises, after: Promises) -> Iterator[Words]:
    """Describe the lost locks, views and votes. The replica will never again vote at heights up to
    ``after.settled``, so it may forget those."""
    for sequence, lock in before.locks.items():
        # A lock is (view, digest). Only a lock of a later view may replace it.
        restored = after.locks.get(sequence, (-1, None))
        if sequence > after.settled and restored[0] <= lock[0] and restored != lock:
            yield Text("the block that it had prepared at height {} in view {}", sequence, lock[0])
    # ``turn`` is (height, view, whether the view is entered). Its height is 0 in a protocol whose
    # views span heights. A replica that has moved to a later turn no longer needs the old votes.
    height, view, _ = before.turn
    if after.turn > before.turn or 0 < height <= after.settled:
        return
    if after.turn < before.turn and view:
        yield Text("that it had reached view {}", view)
        return
    for (vote_type, sequence), digest in before.votes.items():
        if after.votes.get((vote_type, sequence)) != digest and not 0 < sequence <= after.settled:
            place = f" at height {sequence}" if sequence else ""
            yield Text("its {} of view {}{}", vote_type, view, place)
