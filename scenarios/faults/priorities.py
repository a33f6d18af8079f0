"""``priorities``: nodes are ranked; messages to lower ranks take longer, and the ranking changes.

After PCT (Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of Finding
Bugs", ASPLOS 2010): the task with the highest priority runs first, and at a few change points the
running one gets the lowest. Here delays replace the strict order, as clocks and time-outs continue.
No message is lost.
"""

from __future__ import annotations

from scenarios.faults.base import Fault, Selector, Whole
from scenarios.faults.primitives import Primitive
from scenarios.faults.primitives import Priorities as Ranks
from scenarios.units import Duration


class Priorities(Fault, frozen=True, kw_only=True, tag="priorities"):
    """Messages to the first node of ``order`` take their usual time, and messages to each next one
    ``step`` longer than to the one before. Messages to other nodes take their usual time."""

    order: tuple[Selector, ...]
    """The nodes, from the highest priority to the lowest."""
    step: Duration
    """The extra delay for each place further down ``order``."""
    changes: tuple[Whole, ...] = ()
    """Change points: the receiver of the message with this number becomes the last. Messages to
    these nodes are counted from 1 since the fault began."""

    def check(self) -> None:
        if len(self.order) < 2:
            raise ValueError("order needs at least two nodes")
        if len(set(self.order)) < len(self.order):
            raise ValueError("order names a node twice")
        if not self.step:
            raise ValueError("step must be above zero")
        if 0 in self.changes:
            raise ValueError("changes count from 1")

    def selectors(self) -> tuple[str, ...]:
        return self.order

    def primitives(self) -> tuple[Primitive, ...]:
        return (Ranks(nodes=self.order, step_us=self.step, changes=self.changes),)
