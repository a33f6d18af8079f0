"""The part of a replica's state that must survive a crash (PBFT rule 23, QBFT rule 12).

A replica that forgot what it had signed could contradict itself. To test recovery, the simulator
compares a replica's ``Promises`` after each restart with the last durable ones before the crash.
"""

import msgspec

from consensus.types import Digest, Sequence, View


class Promises(msgspec.Struct, frozen=True, kw_only=True):
    """A snapshot of the state that a replica must restore after a crash, once its pending writes
    are durable. The simulator checks this for every replica that has a method ``promises``."""

    epoch: int
    stable: Sequence
    executed: Sequence
    boundary: Sequence | None
    """The last slot of the epoch, if a change of the committee is pending."""
    halted: bool
    checkpoints: dict[Sequence, Digest | None]
    """The sign guard's digest for each own CHECKPOINT above ``stable``."""
    turn: tuple[Sequence, View, bool]
    """The replica's position: (height, view, is entered); the height is 0 if views span heights."""
    votes: dict[tuple[str, Sequence], Digest]
    """The digests that the replica signed in this view, by message type and sequence."""
    locks: dict[Sequence, tuple[View, Digest | None]]
    """The view and the stored batch of the highest prepared certificate of each slot."""
    settled: Sequence
    """The slot up to which the replica signs no more votes, and so needs no votes or locks."""
    voted: Sequence = 0
    """The highest height that the replica voted at or knows as decided; 0 if views span heights."""
