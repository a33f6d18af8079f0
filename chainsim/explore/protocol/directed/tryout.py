"""Tries forgeries on copies of one honest node, and ranks what they make it do."""

from __future__ import annotations

from enum import IntEnum
from typing import Final

from chainsim.explore.protocol.directed.colours import Statement
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.goal import Goal
from chainsim.external import wire
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.node_program import NodeImage
from chainsim.protocol_run.process import Process
from chainsim.protocol_run.trial import Trial


class Gain(IntEnum):
    """The effect of a forgery on its receiver, from the least useful to the most."""

    NOTHING = 0
    ANSWER = 1
    """The node says something new that doesn't speak for the favourite."""
    RIVAL = 2
    """The node speaks for a rival."""
    DECISION = 3
    """The node decides, and doesn't repeat the secret."""


class Tryout:
    """One node at one moment, at which it gets a message of the attacker and then some others."""

    def __init__(
        self, driver: Driver, goal: Goal, receiver: Process, image: NodeImage, others: list[Message]
    ) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self.receiver: Final = receiver
        self._image: Final = image
        self._others: Final = others
        self._usual: set[Statement] = set()

    def note_usual(self, true: Message) -> bool:
        """Note the node's answer to the true message, which is then no gain of a forgery. Return
        whether forgeries could show one: one more vote among others has no visible effect."""
        trial = self._trial(true)
        self._usual = self._news(trial, true)
        return bool(self._usual or trial.decisions or not self._others)

    def gain_of(self, false: Message) -> Gain:
        goal = self._goal
        trial = self._trial(false)
        # A forgery that makes a handler raise leads to no fork, and is left to the blind runs.
        if trial.has_failed or goal.is_repeated_by(trial):
            return Gain.NOTHING
        for decision in trial.decisions:
            if isinstance(decision, wire.Decide) and decision.index >= goal.index:
                return Gain.DECISION
        colours = [statement.colour for statement in self._news(trial, false) - self._usual]
        if any(goal.is_rival(colour) for colour in colours):
            return Gain.RIVAL
        if any(not colour & goal.favourite for colour in colours):
            return Gain.ANSWER
        return Gain.NOTHING

    def _trial(self, first: Message) -> Trial:
        trial = Trial(self._driver.kernel, self.receiver, self._image)
        for message in (first, *self._others):
            trial.receive(message)
        return trial

    def _news(self, trial: Trial, cause: Message) -> set[Statement]:
        if not trial.sent:
            return set()
        return self._driver.new_statements(self.receiver, trial.sent, self._driver.colour(cause))
