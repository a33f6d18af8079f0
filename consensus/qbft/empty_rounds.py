"""Lets a simulator decide an empty block without exchanging its votes, to save time.

An idle QBFT chain may produce empty blocks for days of simulated time. The simulator then collects
a COMMIT from each replica through this class, and hands all of them the certificate. No message or
timer reaches this code. The block and its certificate are those that round 0 would have produced,
and the replica executes and checkpoints it like any other.
"""

from typing import Final

from consensus.common.catch_up import STATUS
from consensus.effects import Effect, TimerKey
from consensus.messages import Batch, Certificate, Vote
from consensus.qbft.core import Core
from consensus.qbft.messages import Commit, Seals
from consensus.qbft.records import DecidedRecord
from consensus.qbft.schedule import EMPTY


class EmptyRounds:
    """QBFT's implementation of ``consensus.idle.EmptyRounds``, which documents each method."""

    block_timer: Final[TimerKey] = EMPTY
    status_timer: Final[TimerKey] = STATUS

    def __init__(self, core: Core) -> None:
        self._core: Final = core

    def is_between_rounds(self) -> bool:
        core = self._core
        return (
            core.may_vote
            and core.view == 0
            and core.boundary is None
            and core.agreement.is_undecided
            and not core.rounds.something_waits
            and not len(core.pool)
            and not core.catch_up.is_missing_something()
        )

    def block(self, clock_us: int) -> Batch:
        return Batch(clock_us, (), self._core.leader)

    def vote(self, batch: Batch) -> Vote:
        core = self._core
        vote = core.sign(Commit(*core.origin, 0, core.height, batch.digest))
        assert vote is not None, "between rounds, nothing is signed at this height"
        return vote

    def certificate(self, votes: tuple[Commit, ...]) -> Certificate:
        vote = votes[0]
        return Seals(vote.epoch, vote.view, vote.sequence, vote.digest, votes)

    def decide(self, clock_us: int, batch: Batch, certificate: Seals) -> list[Effect]:
        core = self._core
        core.begin(clock_us)
        core.remember(DecidedRecord(core.height))  # in place of its votes, for a restart (rule 13)
        core.agreement.decide(batch, certificate)
        core.deliver_next()
        return core.finish()
