"""Gets a group moving again when no message is under way: with resends, tokens and time-outs."""

from __future__ import annotations

from typing import Final

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.lapses import MAX_TIMERS, Lapses
from chainsim.protocol_run.process import Process

MAX_TICKS: Final = 40
"""Like ``MAX_TIMERS``, for a protocol that has only one timer, and may count its ticks."""


class TimeOuts:
    """Lets the timers of a group expire."""

    def __init__(self, driver: Driver, lapses: Lapses, choices: Choices) -> None:
        self._driver: Final = driver
        self._lapses: Final = lapses
        self._choices: Final = choices

    def resend(self, *, insists: bool) -> None:
        """Let each member repeat its last messages. If the group ``insists``, its members also poll
        each other, and all get tokens."""
        driver = self._driver
        for process in driver.members:
            driver.poll(process)
            if insists:
                driver.serve(process, insists=True)
        driver.release_polls(repeats=insists)

    def at_one_member(self) -> bool:
        """Let one random member time out, as when it alone stands for election. Return whether
        one has."""
        return any(self.at(process) for process in self._choices.shuffled(self._driver.members))

    def together(self) -> bool:
        """Let the group's first time-out happen, at all members that have the same timer and are
        no further. A short timer that belongs to normal progress thus comes alone. Return whether
        a member has timed out."""
        driver = self._driver
        running = []
        for process in driver.members:
            if name := driver.next_time_out(process):
                running.append((process.timers[name], name, process))
        if not running:
            timed_out = [self.at(process) for process in driver.members]
            return any(timed_out)
        for _, name, first in sorted(running, key=lambda timer: timer[0]):
            if self.at(first):
                for process in driver.members:
                    is_behind = driver.rounds[process.name] <= driver.rounds[first.name]
                    if process is not first and name in process.timers and is_behind:
                        self.at(process)
                return True
        return False

    def at(self, process: Process) -> bool:
        """Let a process's timers expire until one is a time-out, and return whether one was."""
        driver = self._driver
        self._lapses.before_time_out(process)
        habits = driver.habits
        counts_ticks = len(habits.periodic | habits.time_outs | process.timers.keys()) == 1
        if not (counts_ticks or driver.next_time_out(process)):
            return False  # it waits for messages, however often it polls
        for _ in range(MAX_TICKS if counts_ticks else MAX_TIMERS):
            if driver.expire_late(process):
                return True
        return False
