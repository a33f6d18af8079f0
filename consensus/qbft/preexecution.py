"""Models the CPU time of executing a block before it is decided, as Besu does (rule 21).

Only time is charged, by ``Compute`` effects; nothing is really executed. The simulator sends an
event's messages, and starts its timers, only when all of that event's work is done. So work that
must come after a send is made an event of its own, by a timer without delay.
"""

from typing import Final

from consensus.effects import Compute, TimerKey
from consensus.messages import Batch
from consensus.qbft.core import Core

OWN_BLOCK: Final[TimerKey] = ("own-block",)
"""The key of a timer that fires once this replica's own proposal has been sent."""
IMPORTED: Final[TimerKey] = ("imported",)
"""The key of a timer that fires once a decided block has been executed."""
ROUND_CHANGE_EXECUTIONS: Final = 2
"""The number of executions of a ROUND-CHANGE's block: Besu runs it to log it and to store it."""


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
        """Schedule the proposer's own execution of its block for after the proposal is sent."""
        if self.is_used and batch.requests:
            self._own = batch
            self.core.set_timer(OWN_BLOCK, 0)

    def own_block_timer_fired(self) -> None:
        self.execute(self._own)
        self._own = None

    def importing(self, batch: Batch) -> None:
        """Set a timer that fires once the CPU has executed the decided block ``batch``."""
        if self.is_used and batch.requests:
            self.core.set_timer(IMPORTED, 0)

    def imported_timer_fired(self) -> None:
        """Restart the next height's round-0 timers, now that the last block has been executed."""
        core = self.core
        if core.view == 0 and core.agreement.current.proposal is None:
            core.schedule.watch()
            core.rounds.restart()
            core.proposer.reschedule()
