"""Restarts an honest node, or times it out early, at moments when that may cause a fork.

The search for forks uses this module. A fault at a random moment mostly wastes the run, so each
fault is first tried on a copy of the node (a *trial*), and is applied only if it exposes a flaw:

- After a restart, the node sends a vote that it would otherwise refuse: it has forgotten a lock or
  an earlier vote.
- After an early time-out, the node still votes in the round that it has left.

A *statement* is the meaning of a message, such as "prepare A in round 2". The *incumbent* is the
value that is decided or leading, and a *rival* is any other. A *phase* is all messages of one kind
in one round. To *hold back* a message is to postpone its delivery.
"""

from typing import Final

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.goal import ForkGoal
from chainsim.explore.protocol.directed.message_pool import Envelope, Phase, phase_of
from chainsim.explore.protocol.directed.value_tracking import Statement
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.trial import Trial, snapshot_node

RESTART_PERCENT: Final = 60
"""Chance that a run tries restarts. Not all runs do, as the trials double a run's cost."""
EARLY_TIME_OUT_PERCENT: Final = 30
"""Chance that a run tries early time-outs. It is low, as they need trials before most phases."""
SLOW_DISK_PERCENT: Final = 35
"""Chance that a run with restarts delays syncs, to catch a node that sends before it has synced."""
UNTRIED_RESTART_PERCENT: Final = 25
"""Chance that a run with restarts also restarts nodes untried; see ``after_first_decision``."""
LATE_ANSWER_PERCENT: Final = 30
"""Chance to time out a node that still answers afterwards, even without a restart. It is low,
because many correct protocols do answer some messages of a round that they have left."""
MAX_TIMERS: Final = 4
"""Maximum number of timers to expire for one time-out; heartbeats and polls may be due first."""
MAX_BOOTS: Final = 6
"""Number of boots after which a node gets no more trials of restarts, so that the run moves on."""


class NodeFaults:
    """Finds the moments at which a restart or a time-out makes a node contradict itself."""

    def __init__(self, driver: Driver, goal: ForkGoal, choices: Choices) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self._choices: Final = choices
        self._may_restart = False
        self._seeks_restarts = False
        self._seeks_time_outs = False
        self._early_phase: Phase | None = None
        """The only phase before which nodes time out early. With several, no node would decide."""
        self._tried_stale: Final[set[Envelope]] = set()
        """The held-back messages that ``_deliver_stale`` has tried already."""
        self._tried_time_outs: Final[set[str]] = set()
        """The processes that ``before_time_out`` has tried during the current network partition."""

    def begin(self, allowed: frozenset[str]) -> None:
        """Choose the faults that the rest of the run looks for, among the ``allowed`` moves."""
        self._may_restart = "restart" in allowed
        self._seeks_restarts = self._may_restart and self._choices.chance(RESTART_PERCENT)
        self._seeks_time_outs = self._choices.chance(EARLY_TIME_OUT_PERCENT)
        may_delay_syncs = self._seeks_restarts and "slow-disk" in allowed
        if may_delay_syncs and self._choices.chance(SLOW_DISK_PERCENT):
            self._driver.delay_syncs()

    def begin_partition(self) -> None:
        self._tried_time_outs.clear()

    def after_first_decision(self) -> None:
        """Perhaps restart the other honest supporters of the decided value, without a trial. A
        forgotten lock may show only a round later, which is further than a trial looks."""
        driver, goal = self._driver, self._goal
        if self._seeks_restarts and self._choices.chance(UNTRIED_RESTART_PERCENT):
            for process in driver.kernel.honest:
                is_supporter = driver.support(process.name, goal.incumbent) > 0
                if is_supporter and process is not goal.first_decider:
                    driver.restart(process)
            driver.hold_back()

    def before_delivery(self, process: Process, inbox: list[Envelope]) -> None:
        """Perhaps restart a node or time it out, before it gets the messages of a phase."""
        message = inbox[0].message
        if process.is_byzantine or self._driver.is_gossip(message):
            return
        if self._seeks_restarts:
            self._deliver_stale(process, message)
            if self._is_contested(process, message):
                self._restart_before(process, inbox)
        if not self._seeks_time_outs or self._goal.first_decider is not None:
            return
        if self._driver.is_view_change(message):
            return
        if self._early_phase in (None, phase_of(message)) and self._time_out_before(process, inbox):
            self._early_phase = phase_of(message)

    def before_time_out(self, process: Process) -> None:
        """Restart a node that voted for the decided value and is about to time out, if a trial
        shows that its view-change message would then omit that value."""
        if not self._seeks_restarts or self._goal.first_decider is None or process.is_byzantine:
            return
        if process.name not in self._tried_time_outs:
            self._tried_time_outs.add(process.name)
            if self._driver.support(process.name, self._goal.incumbent):
                self._restart_before(process, [])

    def _deliver_stale(self, process: Process, coming: Message) -> None:
        """Try to make a node vote for the incumbent just before it gets ``coming``, for a rival.

        The incumbent's messages that were held back from the node are stale by now. If the node
        answers their last phase only after a restart, restart it and deliver them. Its answers are
        then held back.
        """
        driver, goal = self._driver, self._goal
        if goal.first_decider is not None or not goal.is_rival(driver.values_of(coming)):
            return
        addressed = [envelope for envelope in driver.held_back if envelope.receiver == process.id]
        stale = [envelope for envelope in addressed if goal.supports_incumbent(envelope.message)]
        if not stale:
            return
        last_phase = phase_of(stale[-1].message)
        stale = [envelope for envelope in stale if phase_of(envelope.message) == last_phase]
        if stale[0] not in self._tried_stale and self._is_contested(process, stale[0].message):
            self._tried_stale.add(stale[0])
            if self._restart_before(process, stale):
                start = len(driver.queue)
                for envelope in stale:
                    driver.deliver(envelope)
                driver.hold_back(start)

    def _is_contested(self, process: Process, message: Message) -> bool:
        """Whether a node's state may make it refuse a message: it is in a later round, or has
        supported a conflicting value. Only then can a loss of state change its answer."""
        driver = self._driver
        if not message.is_labelled:
            return False
        if message.round < driver.rounds[process.name] and not driver.is_view_change(message):
            return True
        values = driver.values_of(message)
        for earlier in driver.statements_by[process.name]:
            # The values are bit sets. Two sets conflict if neither contains the other.
            if (
                earlier.log_index == message.index
                and earlier.values & ~values
                and values & ~earlier.values
            ):
                return True
        return False

    def _restart_before(self, process: Process, inbox: list[Envelope]) -> bool:
        """Restart a node if that makes it give a new answer to ``inbox``, or to its next time-out
        if ``inbox`` is empty. Return whether it has restarted."""
        driver = self._driver
        image = snapshot_node(process) if process.boots < MAX_BOOTS else None
        if image is None:
            return False
        booted = Trial(driver.kernel, process, image)
        booted.restart()
        gained = self._answers(process, booted, inbox)
        if not inbox:
            gained = {new for new in gained if not new.values & self._goal.incumbent}
        # Answers that the node gives without a restart too are no gain.
        if gained:
            gained -= self._answers(process, Trial(driver.kernel, process, image), inbox)
        if gained:
            start = len(driver.queue)
            driver.restart(process)
            driver.hold_back(start)
        return bool(gained)

    def _time_out_before(self, process: Process, inbox: list[Envelope]) -> bool:
        """Let a node time out, and perhaps restart, if it then still gives its usual answer to
        these messages. Return whether it has timed out."""
        kernel = self._driver.kernel
        image = snapshot_node(process)
        if image is None:
            return False
        usual = self._answers(process, Trial(kernel, process, image), inbox)
        usual = {statement for statement in usual if statement.round <= inbox[0].message.round}
        if not usual:
            return False
        for restarts in (False, True) if self._may_restart else (False,):
            late = Trial(kernel, process, image)
            if not self._answers(process, late, []):
                return False
            if restarts:
                late.restart()
            if usual <= self._answers(process, late, inbox):
                if not (restarts or self._early_phase or self._choices.chance(LATE_ANSWER_PERCENT)):
                    return False
                self._time_out_now(process, restarts=restarts)
                return True
        return False

    def _time_out_now(self, process: Process, *, restarts: bool) -> None:
        """Let a node time out and perhaps restart, and hold back the messages that it sends."""
        driver = self._driver
        start = len(driver.queue)
        for _ in range(MAX_TIMERS):
            if driver.expire_late(process):
                break
        if restarts:
            driver.restart(process)
        driver.hold_back(start)

    def _answers(self, process: Process, trial: Trial, inbox: list[Envelope]) -> set[Statement]:
        """Give ``inbox`` to the copy ``trial``, or let it time out if ``inbox`` is empty. Return
        the statements that it makes in response, and that the real node has not made yet."""
        driver = self._driver
        start = len(trial.sent)
        statements: set[Statement] = set()
        if inbox:
            for envelope in inbox:
                trial.receive(envelope.message)
            cause = driver.values_of(inbox[-1].message)
            statements = driver.new_statements(process, trial.sent[start:], cause)
        else:
            for _ in range(MAX_TIMERS):
                dues = [
                    due for name, due in trial.timers.items() if not driver.profile.is_poll(name)
                ]
                trial.expire(late_us=min(dues, default=0))
                if statements := driver.new_statements(process, trial.sent[start:], 0):
                    break
        return set() if trial.has_failed else statements
