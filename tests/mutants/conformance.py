"""Mutants that break a rule of QBFT or of recovery, while the chain goes on.

Run ``python -m tools.campaigns --module tests.mutants.conformance --set consensus.protocol=qbft``.
"""

from contextlib import AbstractContextManager

from chainsim.simulation.patching import swapped
from consensus.common.recovery import Recovery
from consensus.messages import Request
from consensus.qbft.proposing import Proposer
from consensus.qbft.requests import Requests
from consensus.qbft.rounds import Rounds
from tests.mutants.edits import Row, table


def forwarding_reversed() -> AbstractContextManager[None]:
    def send(self: Requests, request: Request) -> None:
        if self.core.view == 0:
            self.core.broadcast(request)
        else:
            super(Requests, self).send(request)

    return swapped((Requests, "send", send))


_ROWS: tuple[Row, ...] = (
    (
        "requests are forwarded in round 0 as in later rounds, and the reverse",
        "liveness",
        forwarding_reversed,
    ),
    (
        "the first round's time-out doesn't adapt to slow blocks",
        "liveness",
        ((Rounds, "decided", "self._first_us = max(parameters", "max(parameters"),),
    ),
    (
        "the block interval's timer is set only when it has passed",
        "liveness",
        ((Proposer, "_waits_for_interval", "if wait_us > 0", "if wait_us <= 0"),),
    ),
    (
        "a restart replays the membership changes below the stable checkpoint only",
        "agreement after a crash",
        ((Recovery, "_restore_configuration", "block.sequence >= core", "block.sequence < core"),),
    ),
)

MUTANTS = table(701, _ROWS)
