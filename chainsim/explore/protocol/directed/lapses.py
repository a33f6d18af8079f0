"""Restarts a node, or lets it time out early, only where a copy shows that it then says more.

A correct node says little after a restart that it wouldn't have said without one, and seldom goes
on in a round that it has left. So these moves seldom disturb it, while a blind restart mostly
wastes the run.
"""

from __future__ import annotations

from typing import Final

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.colours import Statement
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.goal import Goal
from chainsim.explore.protocol.directed.transit import Mail, Phase, phase_of
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.process import Process
from chainsim.protocol_run.trial import Trial, image_of

RESTARTS: Final = 60
EARLY_TIME_OUTS: Final = 30
"""The runs that look for each lapse. The trials cost as much as the run itself."""
LAZY_DISKS: Final = 35
"""Of the runs with restarts, those that lose every write for which no action has waited."""
UNTRIED_RESTARTS: Final = 25
"""Of the runs with restarts, those in which all who have spoken for the secret restart."""
LATE_ANSWER: Final = 30
"""The odds of using an answer that a node gives after a time-out, but without a restart. Many
protocols rightly give some."""
MAX_TIMERS: Final = 4
"""The timers of a node that may expire until one is a time-out."""
MAX_BOOTS: Final = 6


class Lapses:
    """Looks for the moments at which a restart or a time-out makes a node break its word."""

    def __init__(self, driver: Driver, goal: Goal, choices: Choices) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self._choices: Final = choices
        self._may_restart = False
        self._seeks_restarts = False
        self._seeks_time_outs = False
        self._hurried_phase: Phase | None = None
        """The one phase before which nodes time out. More would leave no node to decide."""
        self._revived: Final[set[Mail]] = set()
        self._reported: Final[set[str]] = set()
        """The processes whose time-out the present scene has tried after a restart."""

    def begin(self, allowed: frozenset[str]) -> None:
        """Choose the lapses that the rest of the run looks for, among the ``allowed`` moves."""
        self._may_restart = "restart" in allowed
        self._seeks_restarts = self._may_restart and self._choices.chance(RESTARTS)
        self._seeks_time_outs = self._choices.chance(EARLY_TIME_OUTS)
        if self._seeks_restarts and "slow-disk" in allowed and self._choices.chance(LAZY_DISKS):
            self._driver.make_disks_lazy()

    def begin_scene(self) -> None:
        self._reported.clear()

    def after_secret(self) -> None:
        """Perhaps restart every honest node that has spoken for the secret, without a trial. A
        forgotten lock may show only a round later, which is further than a trial looks."""
        driver, goal = self._driver, self._goal
        if self._seeks_restarts and self._choices.chance(UNTRIED_RESTARTS):
            for process in driver.kernel.honest:
                if process is not goal.keeper and driver.support(process.name, goal.favourite):
                    driver.restart(process)
            driver.hold_back()

    def before_delivery(self, process: Process, inbox: list[Mail]) -> None:
        """Perhaps let a node lapse before it gets the messages of a phase."""
        habits = self._driver.habits
        message = inbox[0].message
        if process.is_byzantine or message.kind in habits.chatter:
            return
        if self._seeks_restarts:
            self._revive_stale(process, message)
            if self._is_contested(process, message):
                self._restart_before(process, inbox)
        is_open = self._goal.keeper is None and self._hurried_phase in (None, phase_of(message))
        may_hurry = self._seeks_time_outs and is_open and message.kind not in habits.reports
        if may_hurry and self._time_out_before(process, inbox):
            self._hurried_phase = phase_of(message)

    def before_time_out(self, process: Process) -> None:
        """Restart a node that has spoken for the secret, if its report then omits it."""
        if not self._seeks_restarts or self._goal.keeper is None or process.is_byzantine:
            return
        if process.name not in self._reported:
            self._reported.add(process.name)
            if self._driver.support(process.name, self._goal.favourite):
                self._restart_before(process, [])

    def _revive_stale(self, process: Process, coming: Message) -> None:
        """Before a node goes on with a rival, let it restart and answer the last held-back phase of
        the favourite, if only the restart makes it do so. Its answers are held back in turn."""
        driver, goal = self._driver, self._goal
        if goal.keeper is not None or not goal.is_rival(driver.colour(coming)):
            return
        own = [mail for mail in driver.held_back if mail.receiver == process.id]
        stale = [mail for mail in own if goal.favours(mail.message)]
        stale = [mail for mail in stale if phase_of(mail.message) == phase_of(stale[-1].message)]
        if not stale or stale[0] in self._revived:
            return
        if self._is_contested(process, stale[0].message):
            self._revived.add(stale[0])
            if self._restart_before(process, stale):
                start = len(driver.queue)
                for mail in stale:
                    driver.deliver(mail)
                driver.hold_back(start)

    def _is_contested(self, process: Process, message: Message) -> bool:
        """Whether a node's memory may make it refuse a message: it is in a later round, or has
        spoken for another value."""
        driver = self._driver
        if not message.is_labelled:
            return False
        if (
            message.round < driver.rounds[process.name]
            and message.kind not in driver.habits.reports
        ):
            return True
        colour = driver.colour(message)
        for own in driver.said[process.name]:
            if own.position == message.index and own.colour & ~colour and colour & ~own.colour:
                return True
        return False

    def _restart_before(self, process: Process, inbox: list[Mail]) -> bool:
        """Restart a node if only then it says something new to these messages, or without any at
        its time-out. Return whether it has restarted."""
        driver = self._driver
        image = image_of(process) if process.boots < MAX_BOOTS else None
        if image is None:
            return False
        booted = Trial(driver.kernel, process, image)
        booted.restart()
        gained = self._answers(process, booted, inbox)
        if not inbox:
            gained = {new for new in gained if not new.colour & self._goal.favourite}
        if gained:
            gained -= self._answers(process, Trial(driver.kernel, process, image), inbox)
        if gained:
            start = len(driver.queue)
            driver.restart(process)
            driver.hold_back(start)
        return bool(gained)

    def _time_out_before(self, process: Process, inbox: list[Mail]) -> bool:
        """Let a node time out, and perhaps restart, if it then still gives its usual answer to
        these messages. Return whether it has timed out."""
        kernel = self._driver.kernel
        image = image_of(process)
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
                if not (restarts or self._hurried_phase or self._choices.chance(LATE_ANSWER)):
                    return False
                self._hurry(process, restarts=restarts)
                return True
        return False

    def _hurry(self, process: Process, *, restarts: bool) -> None:
        """Let a node time out and perhaps restart, and hold back what it says."""
        driver = self._driver
        start = len(driver.queue)
        for _ in range(MAX_TIMERS):
            if driver.expire_late(process):
                break
        if restarts:
            driver.restart(process)
        driver.hold_back(start)

    def _answers(self, process: Process, trial: Trial, inbox: list[Mail]) -> set[Statement]:
        """The new statements of a copy after some messages; without any, after its time-out."""
        driver = self._driver
        start = len(trial.sent)
        statements: set[Statement] = set()
        if inbox:
            for mail in inbox:
                trial.receive(mail.message)
            cause = driver.colour(inbox[-1].message)
            statements = driver.new_statements(process, trial.sent[start:], cause)
        else:
            for _ in range(MAX_TIMERS):
                dues = [
                    due for name, due in trial.timers.items() if not driver.habits.is_poll(name)
                ]
                trial.expire(late_us=min(dues, default=0))
                if statements := driver.new_statements(process, trial.sent[start:], 0):
                    break
        return set() if trial.has_failed else statements
