"""The goal of a *directed run*, which steers a user's consensus protocol towards a fork.

A ``Driver`` chooses which messages are delivered. It lets one honest node decide a value at a log
index, hides that decision, and tries to make another honest node decide a different value. The
attempt has failed once a second honest node decides the same value.

The *incumbent* is the value that was decided first or, until then, the one that honest nodes
supported last. Any other undecided value is a *rival*. Values are clients' requests, known by short
strings (*tokens*), and a ``ValueSet`` is a bit mask of them. A ``Statement`` is the meaning of a
message, such as "prepare A at index 1".
"""

from typing import Final

from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.value_tracking import Statement, ValueSet
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.trial import Trial


class ForkGoal:
    """Tracks the incumbent and the first decider, and classifies values and messages by them."""

    def __init__(self, driver: Driver) -> None:
        self._driver: Final = driver
        self.index = 1
        """The index at which a fork is sought."""
        self.first_decider: Process | None = None
        self.incumbent: ValueSet = 0
        """The value that a rival must displace; empty while no value has been proposed."""
        self._settled: ValueSet = 0
        """The values that were decided below ``index``."""

    def begin_at(self, index: int) -> None:
        """Seek the fork at an index, and treat all decisions so far as settled."""
        self.index = self._driver.last_index = index
        for token in self._driver.kernel.log.values():
            self._settled |= self._driver.tracker.of_token(token)

    def choose_incumbent(self) -> None:
        """Until the first decision, make the value that honest nodes named last the incumbent."""
        if self.first_decider is None:
            self.incumbent = self._driver.latest_values & ~self._settled

    def note_decision(self, process: Process, cause: Message) -> None:
        """Record that a message has made a process decide. The first honest decision at ``index``
        fixes the incumbent for the rest of the run."""
        driver = self._driver
        driver.profile.deciding_kinds.add(cause.kind)
        is_first = self.first_decider is None and self.index in driver.kernel.log
        if not is_first or process.is_byzantine or process.decided < self.index:
            return
        self.first_decider = process
        self.incumbent = driver.tracker.of_token(driver.kernel.log[self.index]) & ~self._settled
        if not self.incumbent:  # an empty block
            self.incumbent = driver.latest_values & ~self._settled

    @property
    def is_over(self) -> bool:
        """Whether the run has ended, or a second honest node has decided at ``index``."""
        kernel = self._driver.kernel
        if self._driver.has_ended:
            return True
        if self.index not in kernel.log:
            return False
        return sum(1 for process in kernel.honest if process.decided >= self.index) > 1

    def is_settled(self, values: ValueSet) -> bool:
        """Whether all of these values were decided below ``index``."""
        return not values & ~self._settled

    def is_rival(self, values: ValueSet) -> bool:
        """Whether these values include an unsettled one, but not the incumbent."""
        return not self.is_settled(values) and not values & self.incumbent

    def is_for_rival(self, statement: Statement) -> bool:
        """Whether a statement is for a rival, and not for a value at a later index."""
        return statement.log_index <= self.index and self.is_rival(statement.values)

    def names_incumbent(self, message: Message) -> bool:
        return bool(self._driver.values_of(message) & self.incumbent)

    def supports_incumbent(self, message: Message) -> bool:
        """Whether a message names the incumbent, and builds on no rival."""
        values = self._driver.values_of(message)
        if not values & self.incumbent:
            return False
        # In a chained protocol, a block on top of a rival may contain the incumbent's request,
        # which is still in the mempool. A message about that block supports the rival.
        for statement in self._driver.statements:
            if statement.values & values & ~self._settled and self.is_for_rival(statement):
                return False
        return True

    def is_repeated_by(self, trial: Trial) -> bool:
        """Whether a trial repeats the first decision. A *trial* delivers a message to a copy of its
        receiver, to see what that would do."""
        if self.first_decider is None:
            return False
        for decision in trial.decisions:
            if isinstance(decision, wire.Snapshot) and decision.index >= self.index:
                return True
            if isinstance(decision, wire.Decide) and decision.index == self.index:
                return decision.token == self._driver.kernel.log[self.index]
        return False
