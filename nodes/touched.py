"""Counters that show whether an injected fault actually did anything in a run.

A fault may never get its chance, for example if it drops messages on an idle link. So each
component that applies a fault (link, disk, clock, Byzantine wrapper) counts the effects in a
``Touched``, under the labels below. For a Byzantine fault, ``Deeds`` also records how each of its
validators misbehaved.
"""

from collections.abc import Callable
from functools import partial
from typing import Final, Literal

import msgspec

LOST: Final = "messages lost"
HELD: Final = "messages held"
WITHHELD: Final = "steps held back"
"""Label for planned transactions that a client did not try to send, because it was cut off."""
DELAYED: Final = "messages delayed"
COPIED: Final = "messages copied"
DAMAGED: Final = "messages damaged"
BROKEN: Final = "connections reset or refused"
STOPPED: Final = "processes stopped"
STARTED: Final = "processes started"
ASKED: Final = "validators asked"  # to start a view change
FIRED: Final = "timers fired early"
SLOWED: Final = "tasks slowed"
SLOW_FSYNCS: Final = "fsyncs slowed"
LOST_WRITES: Final = "writes lost"
TORN_FILES: Final = "files torn"
ERASED: Final = "disks erased"
"""Label for the disks that a crash took from processes that were down already."""
ROTTEN_RECORDS: Final = "damaged records read"
READINGS: Final = "clock readings shifted"
DISTORTED: Final = "messages distorted"
"""Label for messages that a Byzantine validator added, dropped or changed."""
ARRANGED: Final = "blocks arranged"
"""Label for blocks in which a Byzantine leader reordered, postponed or added transactions."""
IGNORED: Final = "requests ignored"
ATTACKS: Final = "messages of an attack"
MISCALCULATED: Final = "balances miscalculated"
SEATS: Final = "changes of the committee"
LICENCES: Final = "licences revoked"

Act = Literal["conflicting", "changed", "added", "withheld", "ignored"]
"""A way in which a Byzantine validator misbehaves. Each act is counted once for each receiver.

A Byzantine validator is an honest one inside a wrapper, its *behaviour*, which edits its messages.

- ``conflicting``: a key signed a second, different batch for the same proposal or vote. The act
  counts for the key's owner.
- ``changed``, ``added``: the behaviour altered a message, or invented one.
- ``withheld``: the behaviour dropped or delayed a message.
- ``ignored``: the validator dropped a client's request on arrival."""


class Deeds(msgspec.Struct):
    """The acts of one validator in one period of a Byzantine fault. An act counts as soon as the
    behaviour emits the message, even if a crash or another fault then keeps it from being sent."""

    node: str
    attacked: bool = False
    """Whether the validator made the attack that its behaviour is named for, such as equivocating.
    If so, the counts and times cover only that attack; otherwise they cover any other messages that
    it changed or withheld."""
    counts: dict[Act, int] = {}
    first_us: int | None = None
    last_us: int | None = None
    began_as_leader: bool = False
    """Whether the validator was the leader at its first counted act."""
    has_led: bool = False
    no_attack: str = ""
    """Why it did not attack; empty if it did."""

    def add(self, act: Act, at_us: int, count: int = 1, *, is_attack: bool, leads: bool) -> None:
        """Count an act at virtual time ``at_us``; ``leads`` says if the validator is the leader."""
        if self.attacked and not is_attack:
            return
        # The first act of the attack itself discards the counts of earlier, incidental acts.
        if self.first_us is None or (is_attack and not self.attacked):
            self.attacked, self.counts = is_attack, {}
            self.first_us, self.began_as_leader = at_us, leads
        self.counts[act] = self.counts.get(act, 0) + count
        self.last_us = max(self.last_us or 0, at_us)

    def merge(self, later: Deeds) -> None:
        """Add a later report on the same validator, from a node that runs as an OS process."""
        self.has_led = self.has_led or later.has_led
        for act, count in later.counts.items():
            add = partial(self.add, act, is_attack=later.attacked, leads=later.began_as_leader)
            add(later.first_us or 0, count)
            add(later.last_us or 0, 0)  # a count of 0 only updates ``last_us``


class Touched:
    """Counts what an injected fault actually did, such as messages lost, while it was active."""

    def __init__(self) -> None:
        self.counts: Final[dict[str, int]] = {}
        """The number of effects by label, such as "messages lost"; empty if there were none."""
        self.chances = 0
        """The number of opportunities that the fault had to act."""
        self.covered = 0
        """The number of times that another fault had already caused this fault's effect."""
        self.matches = 0
        """The number of messages that passed the fault's filter, affected or not."""
        self.unchanged: Final[set[str]] = set()
        """The kinds of message that a Byzantine validator sent before the fault's first effect."""
        self.fired_at: Final[set[str]] = set()
        """The validators at which the fault has made a timer expire."""
        self.late_arrival_us: int | None = None
        """The earliest arrival of a message that the fault has delayed or replayed."""
        self.why = ""
        """The reason why the fault has no effect, if known."""
        self.nodes: Final[dict[str, Deeds]] = {}
        """The deeds of each validator that the fault makes Byzantine."""
        self.virtual_us: Callable[[str, int], int] = lambda _node, local_us: local_us
        """Converts (node, local time) to the simulator's time; a node's own clock may be wrong."""

    def add(self, what: str, count: int = 1) -> None:
        """Add ``count`` to the fault's counter named ``what``, such as "messages lost"."""
        self.counts[what] = self.counts.get(what, 0) + count
