"""Wakes up an idle group of validators with resends, new requests (*tokens*) and time-outs.

A *directed run*, which steers a protocol towards a fork, controls all timers. It calls this module
when the *group* (the validators that can reach each other) has no message left to deliver. A *poll*
is a timer that only resends or asks for a status, and a *time-out* one that makes its node act.
"""

from typing import Final, Literal

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.node_faults import MAX_TIMERS, NodeFaults
from chainsim.users_protocols.protocol_run.process import Process

MAX_TICKS: Final = 40
"""Some protocols have a single periodic timer, and time out after counting enough of its ticks.
This is the maximum number of ticks to wait for that."""

WakeUp = Literal["time-out", "resend", "resend-all"]
"""A way to make an idle group send again. If a resend sends nothing, a time-out follows at once."""
WAKE_UPS: Final[tuple[WakeUp, ...]] = ("time-out", "resend", "time-out", "resend-all", "time-out")
"""The order in which the ways are tried after the last progress. A time-out comes first, because a
resend spreads the value already proposed, and a fork needs the group to decide another one."""


class TimeOuts:
    """Lets the timers of a group expire."""

    def __init__(self, driver: Driver, node_faults: NodeFaults, choices: Choices) -> None:
        self._driver: Final = driver
        self._node_faults: Final = node_faults
        self._choices: Final = choices

    def resend(self, *, everything: bool) -> None:
        """Let each member repeat the messages that others have missed. With ``everything``, members
        also repeat gossip and delivered messages, and followers get tokens too."""
        driver = self._driver
        for process in driver.members:
            driver.poll(process)
            if everything:
                driver.offer_token(process, to_followers=True)
        driver.release_polls(everything=everything)

    def at_one_member(self) -> bool:
        """Let one random member time out, as in an election, and return whether one did."""
        return any(self.at(process) for process in self._choices.shuffled(self._driver.members))

    def together(self) -> bool:
        """Let the group's earliest time-out happen, and return whether there was one.

        The timer of the same name also expires at every other member that has it, unless that
        member is in a later round.
        """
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
        self._node_faults.before_time_out(process)
        profile = driver.profile
        known_timers = profile.periodic_timers | profile.time_out_timers | process.timers.keys()
        counts_ticks = len(known_timers) == 1
        if not (counts_ticks or driver.next_time_out(process)):
            return False  # it has only polls, so no expiry would make it act
        for _ in range(MAX_TICKS if counts_ticks else MAX_TIMERS):
            if driver.expire_late(process):
                return True
        return False
