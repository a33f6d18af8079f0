"""Decides when an async test should fail because none of its tasks will repair a stalled request.

A request has *stalled* if it has had no result for a long simulated time. The test should then fail
instead of running for ever, unless a sleeping task is about to heal the network. Such a task wakes
a few times, whereas an endless polling loop keeps waking, so wake-ups are counted. Each task has
its own count, so that one fast loop doesn't make a slow repair task look endless.
"""

from dataclasses import dataclass, field
from typing import Final

from trio.lowlevel import Task

STALL_WAKE_UPS: Final = 2_000
"""A task that wakes more often during one stall is taken for an endless loop."""
STALL_RETRIES: Final = 20
"""A task is also taken for an endless loop if more of its calls time out during one stall. The
limit is lower, because such a retry costs far more to simulate than a wake-up."""


@dataclass
class TaskCount:
    """The wake-ups and retries of one task during a stall."""

    wake_ups: int = 0
    retries: int = 0

    @property
    def is_loop(self) -> bool:
        return self.wake_ups > STALL_WAKE_UPS or self.retries > STALL_RETRIES


@dataclass
class Stall:
    """The counts of all tasks since a party's request stalled."""

    began_us: int
    reads: int = 0
    """The number of the test's queries, such as for a balance, during the stall."""
    _counts: dict[Task, TaskCount] = field(default_factory=dict)
    _end_us: int | None = None
    """The time after which the stall is endless; None while some task is not taken for a loop."""

    def count(self, task: Task) -> TaskCount:
        if task not in self._counts:
            self._counts[task] = self._inherit_task_count(task.name)
        return self._counts[task]

    def _inherit_task_count(self, name: str) -> TaskCount:
        """Takes over the count of a finished task of this name; a loop may spawn one per pass."""
        for task in self._counts:
            nursery = task.parent_nursery
            if task.name == name and nursery and task not in nursery.child_tasks:
                return self._counts.pop(task)
        return TaskCount()

    def is_endless(self, active: list[Task], now_us: int, longest_timer_us: int) -> bool:
        """Whether all ``active`` tasks have looked like endless loops for ``longest_timer_us``."""
        if not all(self.count(task).is_loop for task in active):
            self._end_us = None
            return False
        if self._end_us is None:  # wait for pending timers: one may be a time-out that ends a loop
            self._end_us = now_us + longest_timer_us
        return now_us > self._end_us
