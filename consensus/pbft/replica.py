"""The PBFT replica: wires its components to message types and timers.

The replica has no protocol logic of its own. Its components share their state through a ``Core``.
``consensus/pbft/__init__.py`` says which component implements which rule; the rules are numbered in
the package's README.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import ClassVar, Final

from consensus.causes import Cause
from consensus.common import replica
from consensus.common.catch_up import STATUS
from consensus.common.log import LogReader
from consensus.common.replica import check_parameters
from consensus.common.requests import Requests
from consensus.common.self_checks.containers import Bound, LedgerFacts
from consensus.common.state_transfer import TRANSFER
from consensus.declaration import Declaration
from consensus.effects import TimerKey
from consensus.events import Boot, Executed, TimerFired
from consensus.messages import (
    BatchReply,
    Commit,
    FetchBatch,
    FetchViewChange,
    NewView,
    Prepare,
    PrePrepare,
    ViewChange,
)
from consensus.pbft import containers, invariants, overdue
from consensus.pbft.catch_up import CatchUp
from consensus.pbft.core import Core
from consensus.pbft.current_view import CurrentView
from consensus.pbft.declaration import PBFT
from consensus.pbft.log import log_entries
from consensus.pbft.normal_case import HELD, NormalCase
from consensus.pbft.proposing import BATCH, PACE, Proposer
from consensus.pbft.recovery import boot
from consensus.pbft.state_display import inside
from consensus.pbft.tally import Tally
from consensus.pbft.timeouts import NEW_VIEW, REQUEST, Timeouts
from consensus.pbft.view_change import ViewChanger
from consensus.pbft.view_entrance import Entrance
from consensus.pbft.waits import waits_for
from consensus.protocol import Environment
from consensus.replica_state.promises import Promises
from consensus.types import NodeId, View

__all__ = [
    "BATCH",
    "HELD",
    "NEW_VIEW",
    "REQUEST",
    "STATUS",
    "TRANSFER",
    "Replica",
    "check_parameters",
]


class Replica(replica.Replica):
    """The ``ConsensusProtocol`` of Castro and Liskov."""

    DECLARATION: ClassVar[Declaration] = PBFT
    TIMER_NAMES: ClassVar = (*replica.SHARED_TIMERS, "batch", "pace", "held", "request", "new-view")
    VIEW_TIMERS = (REQUEST, NEW_VIEW)
    core: Core
    log = LogReader(log_entries)
    """A copy of the entries above the stable checkpoint, by sequence number."""

    def __init__(self, environment: Environment) -> None:
        core = self.core = Core(environment)
        core.requests = Requests(core)
        core.proposer = Proposer(core)
        core.normal = NormalCase(core)
        core.current_view = CurrentView(core)
        core.views = ViewChanger(core)
        core.entrance = Entrance(core)
        core.catch_up = CatchUp(core)
        core.timeouts = Timeouts(core)
        self.count: Final = Tally(core).count
        """A fast path for votes that can't complete a quorum, which bypasses the handlers."""
        super().__init__(
            core,
            messages={
                PrePrepare: core.normal.on_pre_prepare,
                Prepare: core.normal.on_prepare,
                Commit: core.normal.on_commit,
                ViewChange: core.views.on_view_change,
                NewView: core.entrance.receive,
                FetchViewChange: core.entrance.on_fetch_view_change,
                FetchBatch: core.entrance.on_fetch_batch,
                BatchReply: core.entrance.on_batch,
            },
            # A timer's key is a tuple that begins with its name.
            timers={
                BATCH[0]: core.proposer.batch_timer_fired,
                PACE[0]: core.proposer.pace_timer_fired,
                HELD[0]: core.normal.held_timer_fired,
                REQUEST[0]: core.timeouts.request_timer_fired,
                NEW_VIEW[0]: core.timeouts.new_view_timer_fired,
            },
        )

    def boot(self, event: Boot) -> None:
        boot(self.core, event)

    def promises(self) -> Promises:
        """The state that a restart must restore, once all writes so far have reached the disk."""
        return invariants.promises(self.core)

    def violations(self, timers: Collection[TimerKey]) -> Iterable[str]:
        """Describe each broken invariant, given the keys of the running timers."""
        return () if self.core.halted else invariants.violations(self.core, timers)

    def containers(self, ledger: LedgerFacts) -> Iterable[Bound]:
        """The size limits that the replica's pools, caches and indexes must respect."""
        return *super().containers(ledger), *containers.bounds(self.core, ledger)

    def on_executed(self, event: Executed) -> None:
        self.core.normal.on_executed(event)

    def leave_view(self, view: View) -> None:
        self.core.views.start(view, Cause.REQUESTED.text())

    def _expire_early(self, key: TimerKey) -> None:
        if key == REQUEST:
            self.core.timeouts.request_timer_fired(is_forced=True)
        elif key == BATCH:
            self.core.proposer.end_interval()
        else:
            super()._expire_early(key)

    def reason_to_leave(self, timer: TimerFired, waiting: Mapping[NodeId, int]) -> str:
        return overdue.reason_to_leave(self.core, timer, waiting, self.DECLARATION.waives)

    def held(self) -> dict[str, int]:
        """Peak sizes of the log (``slots``), and of the per-sender buffers for later views
        (``future``) and for the next epoch (``early``); see rule 32."""
        core = self.core
        return {
            "future": core.normal.future.peak,
            "early": core.membership.early_peak,
            "slots": max(core.slots_peak, len(core.slots)),
        }

    def inside(self, most: int) -> Iterable[tuple[str, str]]:
        """Describe the internal state for display, in about ``most`` (label, text) rows."""
        return inside(self.core, most)

    def waits_for(self) -> str:
        return waits_for(self.core)
