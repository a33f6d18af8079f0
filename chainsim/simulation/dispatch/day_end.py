"""Holds the repayments of intraday credit until the day's payments have ended.

The dispatcher normally goes on without *stragglers*: earlier steps (planned transactions) whose
client is unresponsive, or that are outside the plan's order. A repayment can't. It would take away
the cash for late payments, and leave a debt that a late payment is about to cover.
"""

from collections import OrderedDict
from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep


class DayEnd:
    """The repayments that wait for stragglers, at most until the day's cut-off."""

    def __init__(self) -> None:
        self.unordered: Final[OrderedDict[DispatchStep, None]] = OrderedDict()
        """The steps without an order that await their results, oldest first."""
        self.waiting: Final[OrderedDict[DispatchStep, None]] = OrderedDict()

    def must_wait(self, now_us: int, step: DispatchStep) -> bool:
        """Whether a step still waits for a straggler."""
        if now_us >= step.plan.cut_off_us:
            return False
        oldest = next(iter(self.unordered), None)
        return step.would_overtake() or (oldest is not None and oldest.index < step.index)

    def released(self, now_us: int) -> list[DispatchStep]:
        """Remove and return the steps whose stragglers have ended, or whose cut-off has come."""
        steps = []
        while self.waiting and not self.must_wait(now_us, next(iter(self.waiting))):
            steps.append(self.waiting.popitem(last=False)[0])
        return steps
