"""The goal of a directed run: keep the first decision secret, and let another node decide a rival.

The *favourite* is the value to beat: the secret, or before it the value of the last scene. Scenes
hold back messages that speak for it, and a run ends once a second honest node has decided it.
Trying each delivery on a copy first, to avoid that ending, costs more runs than it saves.
"""

from __future__ import annotations

from typing import Final

from chainsim.explore.protocol.directed.colours import Statement
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.external import wire
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.process import Process
from chainsim.protocol_run.trial import Trial


class Goal:
    """The favourite, and the node that keeps its decision secret."""

    def __init__(self, driver: Driver) -> None:
        self._driver: Final = driver
        self.index = 1
        """The index at which a fork is sought."""
        self.keeper: Process | None = None
        self.favourite = 0
        """The favourite's colour; 0 while no value has been proposed."""
        self._past = 0
        """The colour of the decisions below ``index``."""

    def begin_at(self, index: int) -> None:
        """Seek the fork at an index, and take all decisions so far for settled."""
        self.index = self._driver.last_index = index
        for token in self._driver.kernel.log.values():
            self._past |= self._driver.colours.of_token(token)

    def choose_favourite(self) -> None:
        """Before the secret, make the value the favourite that honest nodes have last named."""
        if self.keeper is None:
            self.favourite = self._driver.latest_colour & ~self._past

    def note_decision(self, process: Process, cause: Message) -> None:
        """Note that a message has made a process decide. The first honest decision of ``index``
        becomes the secret."""
        driver = self._driver
        driver.habits.deciding.add(cause.kind)
        is_first = self.keeper is None and self.index in driver.kernel.log
        if not is_first or process.is_byzantine or process.decided < self.index:
            return
        self.keeper = process
        self.favourite = driver.colours.of_token(driver.kernel.log[self.index]) & ~self._past
        if not self.favourite:  # an empty block
            self.favourite = driver.latest_colour & ~self._past

    @property
    def is_over(self) -> bool:
        """Whether the run has ended, or a second honest node has decided ``index`` alike."""
        kernel = self._driver.kernel
        if self._driver.has_ended:
            return True
        if self.index not in kernel.log:
            return False
        return sum(1 for process in kernel.honest if process.decided >= self.index) > 1

    def is_settled(self, colour: int) -> bool:
        """Whether a colour speaks for no open value."""
        return not colour & ~self._past

    def is_rival(self, colour: int) -> bool:
        """Whether a colour speaks for an open value, but not for the favourite."""
        return not self.is_settled(colour) and not colour & self.favourite

    def is_for_rival(self, statement: Statement) -> bool:
        """Whether a statement is for a rival, and not for a value at a later index."""
        return statement.position <= self.index and self.is_rival(statement.colour)

    def favours(self, message: Message) -> bool:
        """Whether a message speaks for the favourite."""
        colour = self._driver.colour(message)
        if not colour & self.favourite:
            return False
        # A rival's child may hold the favourite's token, since a mempool still offers it.
        for statement in self._driver.statements:
            if statement.colour & colour & ~self._past and self.is_for_rival(statement):
                return False
        return True

    def is_repeated_by(self, trial: Trial) -> bool:
        """Whether a trial has made the secret decision again."""
        if self.keeper is None:
            return False
        for decision in trial.decisions:
            if isinstance(decision, wire.Snapshot) and decision.index >= self.index:
                return True
            if isinstance(decision, wire.Decide) and decision.index == self.index:
                return decision.token == self._driver.kernel.log[self.index]
        return False
