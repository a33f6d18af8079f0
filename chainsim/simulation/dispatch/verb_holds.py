"""Holds back the steps of verbs, and has the dispatcher examine them again.

A *verb* is a scenario's action, such as a sale, and its *steps* are its transactions. Most steps
have a place in the plan's order, and ``waiting`` holds those. The steps of verbs with ``wait =
false`` have none, and are held here.
"""

from collections.abc import Iterable
from typing import Final

from chainsim.simulation.dispatch.interface import Alarm, Effect
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.waiting import Waiting


class VerbHolds:
    """Treats a verb's steps alike, whether or not they have an order."""

    def __init__(self, waiting: Waiting, effects: list[Effect]) -> None:
        """Alarms are appended to ``effects``."""
        self._waiting: Final = waiting
        self._effects: Final = effects
        self.unordered: Final[set[DispatchStep]] = set()
        """The due and unsent steps that have no place in the plan's order."""

    def hold(self, now_us: int, step: DispatchStep) -> None:
        """Hold a step until an examination finds that it may be sent."""
        if step.place is None:
            self.unordered.add(step)
            self.review(now_us, [step])
        else:
            self._waiting.hold(step)

    def review(self, now_us: int, steps: Iterable[DispatchStep]) -> None:
        """Have the dispatcher look at held steps again."""
        for step in steps:
            if step.place:
                self._waiting.unexamined.append(step)
            elif step in self.unordered:
                self._effects.append(Alarm(now_us, "verb", step))  # One event sends one step.
