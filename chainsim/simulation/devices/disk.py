"""A node's simulated disk: its durable files, and the difference between written and synced.

An fsync makes everything durable that was appended before it started (group commit), and advances
each file's durable position. Later appends wait for the next one. A crash leaves the files as bytes
(``nodes.durable``), and a boot reads nothing else.

An *area* is one of a node's files, such as its log of votes. A file's *mark* is the position up to
which it is known to be durable; the *superblock* stores the marks. Faults can make the disk skip
fsyncs (``lies``), keep part of an unsynced write (``tears``), or flip bits (``rot``).

A write moves through ``_buffered``, ``_pending`` and ``_cached`` into its file. The base class
counts the writes that are ``appended``, and those whose fsync has ``started`` or is ``synced``.
"""

from collections import deque
from collections.abc import Mapping, Sequence
from typing import Final, Literal

import nodes.host
from chainsim.simulation.devices.disk_image import FileImage
from consensus.effects import Area
from consensus.types import NodeId
from nodes import durable
from nodes.durable import FORMATS, Format, Found, Superblock
from nodes.host import Write
from nodes.touched import LOST_WRITES, TORN_FILES, Touched
from nodes.wal import Mark
from scenarios.support.rng import Stream

Survival = Literal["synced", "written", "nothing", "unnoticed"]
"""The writes that survive the end of the process.

``synced``: a power cut keeps what was synced. ``written``: a restart of the process keeps
everything that was written. ``nothing``: the disk is lost. ``unnoticed``: it is lost, and an
operator wrongly formats a new one for the old key, so that the node can't tell that it has voted.
"""


class Disk(nodes.host.Disk):
    """A simulated disk on which synced writes survive a crash and others may be lost or torn."""

    __slots__ = (
        "_booted",
        "_buffered",
        "_cached",
        "_files",
        "_formats",
        "_owner",
        "_pending",
        "liar",
        "lies",
        "tears",
        "torn_effects",
    )

    def __init__(self, owner: NodeId = "", formats: Mapping[Area, Format] = FORMATS) -> None:
        super().__init__()
        self._owner: Final = owner
        self._formats: Final = formats
        self._files: dict[Area, FileImage] = {}
        """The disk's files by area; empty if the disk is blank."""
        self._booted = False
        self._cached: Final[deque[Write]] = deque()
        """Writes that a faulty disk has reported as synced, but has not made durable."""
        self._pending: Final[deque[Write]] = deque()
        """The writes that are appended but not synced, oldest first."""
        self._buffered: Final[deque[Write]] = deque()
        """Writes for which the node has not yet requested an fsync."""
        self.lies = False
        """Whether the disk reports fsyncs as done without doing them."""
        self.liar = Touched()
        """Counts the effects of the fault that skips fsyncs."""
        self.tears: Stream | None = None
        """The random stream that picks the unsynced bytes that survive a crash; None: none do."""
        self.torn_effects = Touched()
        """Counts the effects of the fault that tears writes."""
        self.format()

    @property
    def has_unsynced(self) -> bool:
        """Whether a power cut would lose a write."""
        return bool(self._pending or self._buffered)

    def format(self) -> None:
        """Initialise empty files, as for a node's first start."""
        self._files = {area: FileImage(self._owner, area) for area in self._formats}
        self._booted = False

    def append(self, write: Write) -> None:
        """Buffer a write. It is durable at the end of the next fsync that starts."""
        if self._buffered and self._buffered[0] is write:
            self._buffered.popleft()
        self._pending.append(write)
        self.appended += 1

    def buffer(self, write: Write) -> None:
        """Note a write that the node has issued, but whose fsync it has not yet asked for. A crash
        loses it, unless the fault that tears writes keeps some of it."""
        self._buffered.append(write)

    def complete(self, mark: int) -> int:
        """End the fsync that covers the first ``mark`` writes; return how many are newly synced."""
        count = mark - self.synced
        for _ in range(count):
            self._cached.append(self._pending.popleft())
        if not self.lies:  # an honest fsync empties the whole cache
            self._flush(self._cached)
        self.synced = mark
        return count

    def _flush(self, writes: deque[Write]) -> None:
        while writes:
            write = writes.popleft()
            self._files[write.area].apply(write)

    def size(self, area: Area) -> int:
        """The durable bytes of a file; 0 on a blank disk."""
        return len(self._files[area].image()) if area in self._files else 0

    # Faults

    def crash(self, survival: Survival) -> int:
        """Apply a crash, keeping the writes that ``survival`` selects. Writes are numbered from 1;
        returns the highest number up to which no write to the vote log was lost."""
        last_surviving = self.synced
        if survival == "written":
            self._flush(self._cached)
            for area in {write.area: None for write in self._pending}:
                self._files[area].hold_mark()  # the data survives, but was never synced
            self._flush(self._pending)
            last_surviving = self.appended
        elif survival == "synced":
            last_surviving = self._cut_power()
        elif survival == "unnoticed":
            self.format()
        else:
            self._files = {}
        self._cached.clear()
        self._pending.clear()
        self._buffered.clear()
        self.started = self.synced = self.appended
        return last_surviving

    def _cut_power(self) -> int:
        """Drop the unsynced writes, except any part that a ``torn-write`` fault keeps. Returns the
        same number as ``crash``."""
        unsynced = [*self._cached, *self._pending]
        if self._cached:
            self.liar.add(LOST_WRITES, len(self._cached))
        complete_writes = 0
        if self.tears is not None:
            complete_writes = self._tear([*unsynced, *self._buffered], self.tears)
        first = self.appended - len(unsynced) + 1
        log = [number for number, write in enumerate(unsynced, first) if write.area == "log"]
        return log[complete_writes] - 1 if complete_writes < len(log) else self.appended

    def _tear(self, unsynced: Sequence[Write], stream: Stream) -> int:
        """Simulate a torn write: keep a random prefix of each file's unsynced bytes, without
        advancing its durable position. Returns how many vote-log writes survive completely."""
        complete_writes = 0
        for area, file in self._files.items():
            writes = [write for write in unsynced if write.area == area]
            size = sum(len(piece) for piece in file.pieces(writes))
            if size:
                file.hold_mark()
                surviving_bytes = stream.below(size + 1)
                if surviving_bytes:
                    self.torn_effects.add(TORN_FILES)
                kept = file.tear(writes, surviving_bytes)
                if area == "log":
                    complete_writes = kept
        return complete_writes

    def rot(self, area: Area, records: int, stream: Stream, because: Touched | None = None) -> None:
        """Flip a bit in each of up to ``records`` durable records. ``because`` counts the fault's
        effects, which show only when the records are read."""
        if area in self._files:
            self._files[area].rot(records, stream, because or Touched())

    @property
    def has_lost_votes(self) -> bool:
        """Whether a fault erased or damaged the vote log, whether or not a boot notices it."""
        return not self._files or ("log" in self._files and self._files["log"].damaged)

    # Booting

    def image(self) -> dict[str, bytes]:
        """The files on the disk, by name; a blank disk has none."""
        if not self._files:
            return {}
        marks: dict[str, Mark] = {area: file.mark for area, file in self._files.items()}
        superblock = Superblock(self._owner, self._booted, marks)
        image = {durable.SUPERBLOCK: durable.encode_superblock(superblock)}
        for area, file in self._files.items():
            image[area] = bytes(file.image())
            if file.replacement:
                image[area + durable.NEW_SUFFIX] = file.replacement
        return image

    def peek(self) -> Found:
        """Read the durable records, without any effect on the disk or on the counts of faults."""
        return durable.find(self.image(), self._owner, self._formats)

    def open(self) -> Found:
        """Read the files as a node does when it boots, and truncate their unreadable tails.

        This also syncs the files and notes the first boot in the superblock, in no simulated time.
        """
        if self._files and not self._booted and not self.appended:
            self._booted = True
            return Found({})  # nothing was ever written
        for file in self._files.values():
            file.read()
        contents = self.peek()
        if contents.forgotten:  # votes were lost
            return contents
        self._booted = True
        for area, reading in contents.files.items():
            self._files[area].settle(reading)
        return contents
