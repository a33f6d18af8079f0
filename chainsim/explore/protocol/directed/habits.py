"""Learns how a protocol behaves, so that the search needs no settings for it."""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from chainsim.protocol_run.kernel import Kernel

MAX_PHASES: Final = 40
"""The phases in which a healthy run must decide."""


class Habits:
    """The behaviour of a protocol, as far as the runs of one seed have shown it."""

    def __init__(self) -> None:
        self.chatter: frozenset[str] = frozenset()
        """The kinds of message that only spread tokens or ask for news."""
        self.decides = False
        """Whether a healthy run has decided."""
        self.allows_trials = False
        """Whether its nodes could then be copied."""
        self.phases = MAX_PHASES
        self.rounds = 1
        """The phases and the rounds from the first proposal of a healthy run to its decision."""
        self.first_proposer = ""
        self.usual: frozenset[str] = frozenset()
        """The kinds of message that speak for a value on the way to that decision."""
        self.reports: Final[set[str]] = set()
        """The other kinds that have followed a time-out. A vote for nothing is no report."""
        self.deciding: Final[set[str]] = set()
        """The kinds of message that have made a node decide."""
        self.periodic: Final[set[str]] = set()
        """The timers that have started themselves again, and changed nothing."""
        self.time_outs: Final[set[str]] = set()
        """The timers that have made a node act."""

    def is_poll(self, timer: str) -> bool:
        return timer in self.periodic and timer not in self.time_outs

    def learn_chatter(self, kernel: Kernel) -> None:
        """Find the kinds that several new nodes send without storing anything, when a periodic
        timer expires or they get a token. A leader's proposal comes from one node only."""
        at_boot = {message.kind for message in kernel.sent}
        senders: dict[str, set[str]] = defaultdict(set)
        for number, process in enumerate(kernel.honest, 1):
            for gets_token in (False, True):
                writes = process.disk.writes
                start = len(kernel.sent)
                timer = process.first_timer
                if kernel.judge.has_failed:
                    return
                if gets_token:
                    kernel.submit(process, number)
                elif not (kernel.fire(process, timer) and timer in process.timers):
                    continue
                if process.disk.writes == writes:
                    for message in kernel.sent[start:]:
                        senders[message.kind].add(process.id)
        self.chatter = frozenset(kind for kind in senders if len(senders[kind]) > 1) - at_boot
