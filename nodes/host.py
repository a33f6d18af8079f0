"""The host of a node: decides which effects act at once and which wait for an fsync.

A vote must not leave before the record of it is durable, or the node could forget the vote in a
crash and contradict it. Nodes only return their writes and messages in order; the host enforces
that order, for simulated and real nodes alike.

A host reads no clock, writes no file and opens no socket. It says what may happen now; a *driver*,
simulated or real, does it. This is a driver's loop:

    host = EffectHost(disk)
    effects = node.handle(Boot(clock_us, log, blocks))  # what the disk holds
    while True:
        for effect in host.apply(now_us, effects):
            match effect:
                case Persist() | Compact():
                    disk.append(effect)
                case Send() | Broadcast() | Claim():  # a claim goes to the checks instead
                    network.send(effect)
                case _ if not host.withhold(effect):  # only for the record
                    trace.write(effect)
        if mark := host.sync():
            disk.flush(mark)  # begins an fsync of all that was appended so far
        wait for the first of these:
            a message arrives:
                effects = node.handle(Receive(clock_us, message))
            the time is host.timers.next_us:
                effects = node.handle(TimerFired(clock_us, host.timers.expire(now_us)))
            an fsync ends, with its mark:
                disk.complete(mark)
                for effect in host.disclose():
                    trace.write(effect)
                for effect in host.release():
                    network.send(effect)
                host.arm_synced(now_us)
                effects = []

``now_us`` is the driver's time and never goes back; ``clock_us`` is what the node's clock shows. A
driver that models a CPU lets time pass between ``node.handle`` and ``host.apply``. Input is handled
while an fsync runs. The process may end anywhere in this loop, between two effects too. Unsynced
writes may then be lost, but no message that depends on them has been sent.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any, Final

from consensus.effects import (
    AwaitSync,
    Broadcast,
    CancelTimer,
    Claim,
    Compact,
    Compute,
    Effect,
    Persist,
    Send,
    SetTimer,
    TimerKey,
)

Write = Persist | Compact
_EXAMINED: Final = frozenset((Send, Broadcast, Claim, SetTimer, CancelTimer, AwaitSync, Compute))
"""The effects that a host may delay or consume; it passes on all others at once."""


class Disk:
    """Counts a node's writes and fsyncs. Subclasses store the data, in files or in memory."""

    __slots__ = ("appended", "started", "synced")

    def __init__(self) -> None:
        self.appended = 0
        """The total number of writes so far."""
        self.started = 0
        """The number of writes covered by the latest fsync that started."""
        self.synced = 0
        """The number of durable writes."""

    def append(self, write: Write) -> None:
        """Buffer a write. It is durable at the end of the next fsync that starts."""
        self.appended += 1

    def start(self) -> int:
        """Start an fsync and return the number of writes that it will cover."""
        self.started = self.appended
        return self.started

    def complete(self, mark: int) -> int:
        """Finish an fsync of the first ``mark`` writes; return how many became durable by it."""
        count = mark - self.synced
        self.synced = mark
        return count


class Timers:
    """The running timers of a node, by key."""

    __slots__ = ("due_us",)

    def __init__(self) -> None:
        self.due_us: Final[dict[TimerKey, int]] = {}
        """The expiry time of each running timer."""

    @property
    def next_us(self) -> int | None:
        """The earliest expiry time; None if no timer runs."""
        return min(self.due_us.values(), default=None)

    def set(self, now_us: int, key: TimerKey, delay_us: int) -> None:
        """(Re)arms ``key`` to expire after ``delay_us``."""
        self.due_us[key] = now_us + delay_us

    def forget(self, key: TimerKey) -> None:
        self.due_us.pop(key, None)

    def expire(self, now_us: int) -> TimerKey | None:
        """Remove the earliest expired timer and return its key; None if none has expired."""
        if not self.due_us:
            return None
        at_us, key = min((at_us, key) for key, at_us in self.due_us.items())
        if at_us > now_us:
            return None
        del self.due_us[key]
        return key

    def clear(self) -> None:
        self.due_us.clear()


class EffectHost:
    """Keeps one node's effects in order, delaying messages until earlier writes are durable."""

    __slots__ = ("_awaited", "_disk", "_messages", "_withheld", "timers")

    def __init__(self, disk: Disk, timers: Timers | None = None) -> None:
        self._disk: Final = disk
        self.timers: Final = Timers() if timers is None else timers
        self._messages: Final[deque[tuple[int, Send | Broadcast | Claim]]] = deque()
        """Delayed sends and claims, each with the number of writes that must be durable first."""
        self._withheld: Final[deque[tuple[int, Any]]] = deque()
        """Delayed trace records, each with the number of writes that must be durable first."""
        self._awaited: Final[deque[tuple[int, AwaitSync]]] = deque()
        """Delayed timers, each with the number of writes that must be durable first."""

    def apply(self, now_us: int, effects: Iterable[Effect]) -> Iterator[Effect]:
        """Apply timer effects, queue messages that depend on unsynced writes, and yield the rest in
        order. The caller must carry out each effect before taking the next."""
        disk, timers = self._disk, self.timers
        for effect in effects:
            kind = type(effect)
            if kind not in _EXAMINED:
                pass
            elif kind is Compute:
                continue
            elif kind is Broadcast or kind is Send:
                # A message also queues behind earlier delayed ones, to keep their order.
                is_behind = disk.appended != disk.synced or self._messages
                if is_behind and effect.message.WAITS_FOR_DISK:  # type: ignore[attr-defined]
                    self._messages.append((disk.appended, effect))  # type: ignore[arg-type]
                    continue
            elif kind is SetTimer:
                timers.set(now_us, effect.key, effect.delay_us)  # type: ignore[attr-defined]
                continue
            elif kind is CancelTimer:
                timers.forget(effect.key)  # type: ignore[attr-defined]
                continue
            elif kind is AwaitSync:
                self._awaited.append((disk.appended, effect))  # type: ignore[arg-type]
                self.arm_synced(now_us)
                continue
            elif kind is Claim:
                is_behind = disk.appended != disk.synced or self._messages
                if is_behind and effect.waits_for_disk:  # type: ignore[attr-defined]
                    self._messages.append((disk.appended, effect))  # type: ignore[arg-type]
                    continue
            yield effect

    def sync(self) -> int:
        """Start an fsync if one is needed and none runs; return how many writes it covers, or 0."""
        # One fsync runs at a time. Writes that arrive meanwhile share the next one, so a busy node
        # doesn't pay for an fsync per vote.
        disk = self._disk
        if disk.appended != disk.started == disk.synced:  # new writes exist, and no fsync runs
            return disk.start()
        return 0

    def release(self) -> Iterator[Send | Broadcast | Claim]:
        """Yield the queued messages and claims whose preceding writes are now durable."""
        messages, disk = self._messages, self._disk
        while messages and messages[0][0] <= disk.synced:
            yield messages.popleft()[1]

    def arm_synced(self, now_us: int) -> bool:
        """Arm the timers that waited for writes that are now durable; return whether any were."""
        if not self._awaited:
            return False
        awaited, before = self._awaited, len(self._awaited)
        while awaited and awaited[0][0] <= self._disk.synced:
            _, effect = awaited.popleft()
            self.timers.set(now_us, effect.key, effect.delay_us)
        return len(awaited) < before

    # Records are emitted only after their fsync, so a crash cannot undo a recorded step.

    def withhold(self, what: Any) -> bool:
        """Queue a trace record until all earlier writes are durable; False if it need not wait."""
        disk = self._disk
        if disk.appended == disk.synced and not self._withheld:
            return False
        self._withheld.append((disk.appended, what))
        return True

    def disclose(self, durable: int | None = None) -> Iterator[Any]:
        """Yield the queued trace records that depend only on the first ``durable`` writes (default:
        all synced writes)."""
        withheld = self._withheld
        if durable is None:
            durable = self._disk.synced
        while withheld and withheld[0][0] <= durable:
            yield withheld.popleft()[1]

    # A simulated host is reused after its process crashes.

    def end(self, outlives: int = 0) -> list[Any]:
        """Drop timers and queues at a crash. Return the queued trace records that depend only on
        the first ``outlives`` writes, which survived."""
        surviving = list(self.disclose(outlives))
        self.timers.clear()
        self._messages.clear()
        self._withheld.clear()
        self._awaited.clear()
        return surviving
