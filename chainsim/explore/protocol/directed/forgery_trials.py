"""Tries forged messages on copies of one honest node, and ranks what they make it do.

This is part of the search for a fork in a user's protocol. The simulated attacker wants the node to
abandon the *incumbent* (the value that is decided, or ahead in the voting) for another, the
*rival*. Trying each forgery on a copy shows which is worth sending to the real node. A *statement*
is the meaning of a message that the node sends in response, such as a vote for some value in some
round.
"""

from enum import IntEnum
from typing import Final

from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.goal import ForkGoal
from chainsim.explore.protocol.directed.value_tracking import Statement
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.programs.node_program import NodeImage
from chainsim.users_protocols.protocol_run.trial import Trial


class Gain(IntEnum):
    """The effect of a forgery on its receiver, from the least useful to the most."""

    NOTHING = 0
    ANSWER = 1
    """The node makes a new statement that doesn't support the incumbent."""
    RIVAL = 2
    """The node makes a new statement for a rival."""
    DECISION = 3
    """The node is the first to decide, or contradicts the first node's decision."""


class ForgeryTrials:
    """Runs experiments (*trials*), each on a fresh copy of ``receiver`` in the state ``image``.

    A trial delivers one message, and then the ``others``: the messages of the same kind and round
    that still wait for the node, which may complete a quorum.
    """

    def __init__(
        self,
        driver: Driver,
        goal: ForkGoal,
        receiver: Process,
        image: NodeImage,
        others: list[Message],
    ) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self.receiver: Final = receiver
        self._image: Final = image
        self._others: Final = others
        self._baseline: set[Statement] = set()

    def record_baseline(self, genuine: Message) -> bool:
        """Record the node's response to the genuine message. Only other responses count as gains.

        Return False if the node ignores the genuine message and the ``others``. The message is then
        probably one vote short of a quorum, and a forgery of it would show no effect either.
        """
        trial = self._run_trial(genuine)
        self._baseline = self._new_statements(trial, genuine)
        return bool(self._baseline or trial.decisions or not self._others)

    def gain_of(self, forged: Message) -> Gain:
        goal = self._goal
        trial = self._run_trial(forged)
        # Neither a crash in the node's handler nor agreement with the first decision leads to a
        # fork.
        if trial.has_failed or goal.is_repeated_by(trial):
            return Gain.NOTHING
        for decision in trial.decisions:
            if isinstance(decision, wire.Decide) and decision.index >= goal.index:
                return Gain.DECISION
        gained = self._new_statements(trial, forged) - self._baseline
        if any(goal.is_rival(statement.values) for statement in gained):
            return Gain.RIVAL
        if any(not statement.values & goal.incumbent for statement in gained):
            return Gain.ANSWER
        return Gain.NOTHING

    def _run_trial(self, first: Message) -> Trial:
        trial = Trial(self._driver.kernel, self.receiver, self._image)
        for message in (first, *self._others):
            trial.receive(message)
        return trial

    def _new_statements(self, trial: Trial, cause: Message) -> set[Statement]:
        if not trial.sent:
            return set()
        return self._driver.new_statements(self.receiver, trial.sent, self._driver.values_of(cause))
