"""Keeps the planned transactions (*steps*) that are due, but that ``dispatcher`` can't send yet.

``states`` explains the terms *held*, *deferred* and *parked*.
Whenever a change may have unblocked a step, that step is added to ``unexamined``.
"""

from collections import deque
from collections.abc import Mapping
from typing import Final

from chainsim.simulation.dispatch.closing import CLOSES, Closing
from chainsim.simulation.dispatch.interface import Effect
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.steps import DispatchStep, Sender
from chainsim.trace.records import Awaited, Deferred
from consensus.types import NodeId
from scenarios.plan.order import opens_day


class Waiting:
    """The steps that are due, but neither under way nor done."""

    def __init__(
        self, senders: Mapping[NodeId, Sender], resending: Resending, effects: list[Effect]
    ) -> None:
        """Records of deferrals are appended to ``effects``."""
        self._senders: Final = senders
        self._resending: Final = resending
        self._effects: Final = effects
        self.held = 0
        """The number of steps that are due, and wait to be sent."""
        self.closings: Final[dict[DispatchStep, Closing]] = {}
        """The held steps that close an auction or offer; each waits for the outstanding bids."""
        self.unexamined: Final[deque[DispatchStep]] = deque()
        """The waiting steps whose prerequisites have changed, and that may now be sendable."""
        self.is_disturbed = False
        """Whether a fault may have delayed a step. Before that, a refusal for lack of funds can't
        be due to a fault, so the step is not parked and retried."""

    def hold(self, step: DispatchStep) -> None:
        """Hold a step until an examination finds that it may be sent."""
        step.become("held")
        self.held += 1
        self.unexamined.append(step)
        # If a scenario's action (a verb) planned the close, it already waits for its only order.
        if step.plan.type in CLOSES and step.plan.verb is None:
            self.closings[step] = Closing(step, self._senders)

    def release(self, step: DispatchStep) -> None:
        """Stop holding a step, which the caller sends, parks or finishes."""
        self.held -= 1
        self.closings.pop(step, None)

    def review_closings(self) -> None:
        """Examine the held closes again. The queues don't show when their bids have arrived."""
        self.unexamined.extend(self.closings)

    def park(self, now_us: int, step: DispatchStep, remedy: DispatchStep | None) -> None:
        """Take a refused step out of the queues, until ``remedy`` succeeds or money arrives."""
        step.become("parked")
        absent = step.last_absent
        if remedy:
            step.waited_for, absent = remedy.index, remedy.absent or remedy.client
        self.defer(now_us, step, absent)
        self.unexamined.extend(step.leave_queues())

    def defer(self, now_us: int, step: DispatchStep, absent: NodeId) -> None:
        """Let later steps proceed without ``step``, because the client ``absent`` is unresponsive.
        If ``absent`` is empty, make them wait for ``step`` again."""
        if bool(absent) == bool(step.absent):
            return
        # The market can't go on without the opening of its day, so that is never deferred.
        if opens_day(step.plan):
            self._effects.append(Awaited(now_us, absent, step.index))
            return
        step.absent, step.last_absent = absent, absent or step.last_absent
        self.is_disturbed = True
        if step.followers:
            self.unexamined.extend(follower for follower in step.followers if follower.place)
        if absent:
            self.unexamined.extend(step.step_aside())
            if self._resending.on_deferred(step):
                self._effects.append(Deferred(now_us, absent, step.index))
        else:
            for closing in self.closings.values():
                closing.on_activity(step.client)
            self.unexamined.extend(step.rejoin_queues())
