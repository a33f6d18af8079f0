"""Sends the transactions of a verb one after another, if the verb is outside the plan's order.

A refusal does not end the sequence, just as it does not end the plan. The later transactions close
the verb's auction or offer, or else are refused too.
"""

from __future__ import annotations

from collections import defaultdict, deque
from typing import Final

from chainsim.simulation.dispatch.interface import Answer
from chainsim.simulation.dispatch.steps import Sender, Step
from chainsim.trace.records import Submitted
from consensus.types import NodeId


class Sequences:
    """The due and unanswered steps of each verb with ``wait = false``."""

    def __init__(self) -> None:
        self.held = 0
        """The number of steps that wait for an earlier one of their verb."""
        self._steps: Final[dict[str, deque[Step]]] = defaultdict(deque)
        self._clients: Final[dict[NodeId, Sender]] = defaultdict(lambda: Sender(client_queue=0))

    def enter(self, step: Step) -> Step | None:
        """Note that a step is due. Return the step for whose result it must wait, if any."""
        if step.plan.verb is None:
            return None
        steps = self._steps[step.plan.verb.id]
        steps.append(step)
        if len(steps) == 1:
            return None
        self.held += 1
        return steps[-2]

    def on_offered(self, ticket: int, step: Step) -> None:
        """Follow a submission. Those of no verb count too, as answers are matched by position."""
        self._clients[step.client].offered(ticket, step)

    def on_answer(self, answer: Answer) -> Step | None:
        """Return the step of a sequence that this answer ends, if any."""
        client = self._clients[answer.node]
        if isinstance(answer, Submitted):
            client.on_signed(answer.number)
            return None
        step = client.on_result(answer)
        if step is None or step.plan.verb is None or step.place is not None:
            return None
        step.answer = answer
        return step

    def after(self, ended: Step) -> Step | None:
        """Remove an answered step, and return the next one of its verb if that is due."""
        assert ended.plan.verb is not None
        steps = self._steps[ended.plan.verb.id]
        steps.popleft()
        if not steps:
            del self._steps[ended.plan.verb.id]
            return None
        self.held -= 1
        return steps[0]
