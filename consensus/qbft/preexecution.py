"""The executions of a block before its decision (rule 21). They cost time, and change no state.

An event's messages leave, and its timers start, when all of its work is done. Work that must come
after one of those is therefore an event of its own, started by a timer without delay.
"""

from __future__ import annotations

from typing import Final

from consensus.effects import Compute, TimerKey
from consensus.messages import Batch
from consensus.qbft.core import Core

OWN_BLOCK: Final[TimerKey] = ("own-block",)
"""Expires when a proposal has left."""
IMPORTED: Final[TimerKey] = ("imported",)
"""Expires when a decided block has been executed."""
ROUND_CHANGE_EXECUTIONS: Final = 2
"""Besu validates a ROUND-CHANGE with its block when it logs it, and again when it stores it."""


class Preexecution:
    """Charges the CPU for executing undecided blocks, if ``execute_before_voting`` is set."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.is_used: Final = core.options.execute_before_voting
        self._own: Batch | None = None

    def execute(self, batch: Batch | None, times: int = 1) -> None:
        """Delay the effects of the current event by ``times`` executions of ``batch``."""
        if self.is_used and batch is not None and batch.requests:
            self.core.out.append(Compute(transactions=times * len(batch.requests)))

    def proposed(self, batch: Batch) -> None:
        """Validate an own block once it is sent, at the same time as the others do."""
        if self.is_used and batch.requests:
            self._own = batch
            self.core.set_timer(OWN_BLOCK, 0)

    def own_block_timer_fired(self) -> None:
        self.execute(self._own)
        self._own = None

    def importing(self, batch: Batch) -> None:
        """Note that the timers of the next height will start late by this block's execution."""
        if self.is_used and batch.requests:
            self.core.set_timer(IMPORTED, 0)

    def imported_timer_fired(self) -> None:
        """Set the timers of round 0 again, because the import is part of the block interval."""
        core = self.core
        if core.view == 0 and core.agreement.current.proposal is None:
            core.schedule.watch()
            core.rounds.restart()
            core.proposer.reschedule()
