"""Tries events on a copy of a running ``Node`` (a validator of a user's Python protocol), and
leaves the run as it is.

The search for failures uses such a *trial* to look ahead, for example to see whether a message
would make a node vote. A ``Node`` is deterministic, so the copy shows what the node itself would
do. No check sees a trial; if the search then takes that step, it runs again on the real node.

Copies are made from an *image*, a pickled snapshot of the node. So there are no trials for an
external program, or for a node that holds something which ``pickle`` refuses, such as a lambda.
"""

from collections import deque
from typing import Final

from msgspec.structs import replace

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.protocol_run.cluster import Cluster
from chainsim.users_protocols.protocol_run.disk import Write, records_after
from chainsim.users_protocols.protocol_run.messages import UNLABELLED, Message
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.programs.node_program import (
    NodeCopy,
    NodeImage,
    NodeInstance,
)
from chainsim.users_protocols.protocol_run.programs.program import Effects
from chainsim.users_protocols.protocol_run.uncopyable import uncopyable_part

MAX_TRIAL_EVENTS: Final = 200
"""The maximum number of immediate follow-up events (disk syncs, and messages to the node itself)
after one event. A trial that needs more fails."""
COPY_EVENTS: Final = 4
"""The search measures its effort in handled events. Copying a node counts as this many."""


def snapshot_node(process: Process) -> NodeImage | None:
    """Return a snapshot of a running validator, for any number of trials. Returns None if it can't
    be copied, or has actions that wait for its disk."""
    if not isinstance(process.instance, NodeInstance) or process.instance.is_waiting:
        return None
    image = process.instance.image()
    if image is None:
        _note_uncopyable(process, loads=False)
    return image


def _note_uncopyable(process: Process, *, loads: bool) -> None:
    """Record which attribute prevents the copy, for a hint to the user. ``loads`` means that
    unpickling failed, and not pickling."""
    if not process.uncopyable and isinstance(process.instance, NodeInstance):
        process.uncopyable = uncopyable_part(process.instance.node, loads=loads)


class Trial:
    """A copy of one validator, on which events can be tried. The attributes collect its output.

    ``process`` is the real validator in the simulated ``cluster``, and ``image`` its snapshot.
    """

    def __init__(self, cluster: Cluster, process: Process, image: NodeImage) -> None:
        self._cluster: Final = cluster
        self._process: Final = process
        self._image: Final = image
        self._copy: NodeCopy | None = None
        self._now_us = cluster.now_us
        self._round = process.round
        self._decided = process.decided
        self.timers = {name: due_us for name, (due_us, _) in process.timers.items()}
        """The time at which each running timer is due."""
        self.sent: Final[list[Message]] = []
        self.writes: Final[list[Write]] = []
        self.decisions: Final[list[wire.Decide | wire.Snapshot]] = []
        self.has_failed = False
        """Whether a handler has raised, or ``MAX_TRIAL_EVENTS`` was exceeded. The collected output
        must then be ignored."""
        cluster.trial_events += COPY_EVENTS

    def receive(self, message: Message) -> None:
        if not self.has_failed:
            self._follow(self._running().receive(self._now_us, message))

    def submit(self, token: str) -> None:
        """Give the copy a client's request, which ``token`` stands for."""
        if not self.has_failed:
            self._follow(self._running().submit(self._now_us, token))

    def expire(self, late_us: int) -> None:
        """Fire the earliest timer, at its due time or at ``late_us``, whichever is later."""
        if self.has_failed or not self.timers:
            return
        name = min(self.timers, key=self.timers.__getitem__)
        self._now_us = max(self._now_us, late_us, self.timers.pop(name))
        self._follow(self._running().timer(self._now_us, name))

    def restart(self) -> None:
        """Crash the copy and boot it from its disk. If a timer is due at once, let it expire."""
        if self.has_failed:
            return
        disk = self._process.disk
        if self._copy is None:  # no event was tried yet, so only the durable records survive
            self._decided = disk.decided
            records = disk.records
        else:  # in a trial, all writes become durable at once
            records = records_after(disk.records, [*disk.pending, *self.writes])
        boot = replace(
            self._image.boot, now_us=self._now_us, decided=self._decided, disk=tuple(records)
        )
        self.timers = {}
        self._copy = NodeCopy(self._image)
        self._follow(self._copy.boot(boot))
        if self.timers and min(self.timers.values()) <= self._now_us:
            self.expire(self._now_us)

    def _running(self) -> NodeCopy:
        """Return the copy, and unpickle it from the image on first use."""
        if self._copy is None:
            self._copy = NodeCopy(self._image)
            if not self._copy.resume():
                _note_uncopyable(self._process, loads=True)
        return self._copy

    def _follow(self, effects: Effects) -> None:
        """Record a handler's effects, and run the events that follow at once, as a real run
        would."""
        copy = self._running()
        loopback: deque[Message] = deque()
        syncs = 0
        for _ in range(MAX_TRIAL_EVENTS):
            self._cluster.trial_events += 1
            for effect in effects:
                if type(effect) is wire.Sync:
                    syncs += 1
                else:
                    self._keep(effect, loopback)
            if self.has_failed:
                # An endless handler is interrupted by an alarm signal, which fires only once. A
                # second hang could not be stopped, so mark the whole run as over.
                self._cluster.is_spent |= copy.has_hung
                return
            if syncs:
                syncs -= 1
                effects = copy.synced(self._now_us, 0)
            elif loopback:
                effects = copy.receive(self._now_us, loopback.popleft())
            else:
                return
        self.has_failed = True

    def _keep(self, effect: wire.Effect | Message, loopback: deque[Message]) -> None:
        """Record one effect. A message that the node sends to itself also goes into
        ``loopback``."""
        if isinstance(effect, Message):
            effect.sender = self._process.name
            effect.id = self._process.id
            if effect.round == UNLABELLED:
                effect.round = self._round
            self._round = max(self._round, effect.round)
            self.sent.append(effect)
            if effect.id in effect.to:
                loopback.append(effect)
        elif isinstance(effect, wire.SetTimer):
            self.timers[effect.name] = self._now_us + effect.after_us
        elif isinstance(effect, wire.Cancel):
            self.timers.pop(effect.name, None)
        elif isinstance(effect, wire.Write | wire.Replace):
            self.writes.append(effect)
        elif isinstance(effect, wire.Decide | wire.Snapshot):
            self._decided = max(self._decided, effect.index)
            self.decisions.append(effect)
        elif isinstance(effect, wire.Panic):
            self.has_failed = True
