"""The QBFT replica: wires its components to message types and timers.

See ``consensus/qbft/__init__.py`` for how the protocol works, and where each part lives.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import ClassVar, Final

from msgspec.structs import replace

from consensus.causes import Cause
from consensus.common import replica
from consensus.common.log import LogReader
from consensus.common.requests import FORWARD
from consensus.common.self_checks.containers import Bound, LedgerFacts
from consensus.declaration import Declaration
from consensus.effects import TimerKey
from consensus.events import Boot, Executed, TimerFired
from consensus.idle import Idle
from consensus.messages import Checkpoint
from consensus.protocol import Environment
from consensus.qbft import containers, invariants, overdue
from consensus.qbft.agreement import HELD, Agreement
from consensus.qbft.catch_up import CatchUp
from consensus.qbft.copies import Copies
from consensus.qbft.core import Core
from consensus.qbft.declaration import QBFT
from consensus.qbft.empty_rounds import EmptyRounds
from consensus.qbft.gossip import Gossip
from consensus.qbft.log import log_entries
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange
from consensus.qbft.preexecution import IMPORTED, OWN_BLOCK, Preexecution
from consensus.qbft.proposing import BLOCK, Proposer
from consensus.qbft.recovery import Recovery
from consensus.qbft.requests import Requests
from consensus.qbft.rounds import ROUND, Rounds
from consensus.qbft.schedule import EMPTY, BlockSchedule
from consensus.qbft.waits import waits_for
from consensus.replica_state.promises import Promises
from consensus.types import NodeId, View

MAX_SAMPLED_INTERVALS: Final = 128
"""The longest round, in status intervals, that the simulator treats as periodic idle activity.

At its cap, a round's time-out repeats, so the simulator can skip many expiries at once. But it must
first simulate about three rounds, so for longer rounds it is cheaper to skip between the expiries.
"""


class Replica(replica.Replica):
    """One validator's QBFT state machine (Moniz; Enterprise Ethereum Alliance specification)."""

    DECLARATION: ClassVar[Declaration] = QBFT
    TIMER_NAMES: ClassVar = (
        *replica.SHARED_TIMERS,
        *("batch", "held", "round", "empty", "own-block", "imported"),
    )
    VIEW_TIMERS = (ROUND,)
    core: Core
    log = LogReader(log_entries)
    """A copy of the entries above the stable checkpoint, by height."""

    def __init__(self, environment: Environment) -> None:
        core = self.core = Core(environment)
        core.requests = Requests(core)
        core.catch_up = CatchUp(core)
        core.agreement = Agreement(core)
        core.rounds = Rounds(core)
        core.proposer = Proposer(core, environment.execute_us)
        core.schedule = BlockSchedule(core)
        core.gossip = Gossip(core)
        core.preexecution = Preexecution(core)
        self.count: Final = Copies(core).count
        self.empty_rounds: Final = EmptyRounds(core)
        super().__init__(
            core,
            messages={
                Proposal: core.agreement.on_proposal,
                Prepare: core.agreement.on_vote,
                Commit: core.agreement.on_vote,
                RoundChange: core.rounds.on_round_change,
                Checkpoint: core.gossip.on_checkpoint,
            },
            timers={
                HELD[0]: core.agreement.held_timer_fired,
                ROUND[0]: core.rounds.timer_fired,
                BLOCK[0]: core.proposer.timer_fired,
                EMPTY[0]: core.schedule.timer_fired,
                OWN_BLOCK[0]: core.preexecution.own_block_timer_fired,
                IMPORTED[0]: core.preexecution.imported_timer_fired,
            },
        )

    def boot(self, event: Boot) -> None:
        Recovery(self.core, event.log).boot(event)

    def promises(self) -> Promises:
        """The state that a boot must restore once the writes so far are durable."""
        return invariants.promises(self.core)

    def violations(self, timers: Collection[TimerKey]) -> Iterable[str]:
        """Describe each broken invariant, given the keys of the running timers."""
        return () if self.core.halted else invariants.violations(self.core, timers)

    def containers(self, ledger: LedgerFacts) -> Iterable[Bound]:
        return *super().containers(ledger), *containers.bounds(self.core)

    def on_executed(self, event: Executed) -> None:
        self.core.agreement.on_executed(event)

    def leave_view(self, view: View) -> None:
        self.core.rounds.leave(view, Cause.REQUESTED.text())

    def timer_names(self, key: TimerKey) -> dict[str, int]:
        return {"round": 0} if key == ROUND else super().timer_names(key)

    def _expire_early(self, key: TimerKey) -> None:
        if key == BLOCK:
            self.core.proposer.end_interval()
        else:
            super()._expire_early(key)

    def reason_to_leave(self, timer: TimerFired, waiting: Mapping[NodeId, int]) -> str:
        return overdue.reason_to_leave(self.core, waiting)

    def idle(self, now_us: int) -> Idle | None:
        """Describe the periodic activity, which includes a capped round that awaits a quorum."""
        core, idle = self.core, super().idle(now_us)
        round_us = core.rounds.timeout_us
        is_long = round_us > MAX_SAMPLED_INTERVALS * core.parameters.status_interval_us
        if idle is None or is_long or not core.rounds.repeats:
            return idle
        return replace(idle, timers={**idle.timers, ROUND: round_us, FORWARD: round_us // 2})

    def held(self) -> dict[str, int]:
        core = self.core
        return {"future": core.agreement.early.kept.peak, "early": core.membership.early_peak}

    def waits_for(self) -> str:
        return waits_for(self.core)


class LapsingReplica(Replica):
    """The QBFT replica of releases up to 0.4.0, kept to replay their runs. Unlike ``Replica``, it
    doesn't restart the forwarding of requests in a new round."""

    containers = Replica.containers

    def __init__(self, environment: Environment) -> None:
        super().__init__(environment)
        self.core.rounds.restarts_forwarding = False
