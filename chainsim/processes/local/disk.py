"""Applies a scenario's disk faults to a node's real files.

Under ``run --real``, each node runs in a child process, and the parent uses this module. Killing a
process loses no writes, so a power cut is imitated by cutting each file back to its last fsync.

An *area* names one of the node's files, such as its vote log. A file's *generation* is a number
that changes whenever the node rewrites the file. A length or a corruption that was noted for an
earlier generation no longer applies.
"""

import os
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from chainsim.processes.files import Files
from chainsim.simulation.devices.disk import Disk, Survival
from consensus.effects import Area
from consensus.types import NodeId
from nodes import durable, wal
from nodes.durable import Format
from nodes.touched import ROTTEN_RECORDS, TORN_FILES, Touched
from nodes.wal import Mark
from scenarios.support.rng import Stream


class RealDisk(Disk):
    """Implements the simulated disk's fault operations on real files."""

    def __init__(self, folder: Path, owner: NodeId, formats: Mapping[Area, Format]) -> None:
        self._folder: Final = folder
        self._real: Final = Files(folder, owner, formats)
        self.marks: dict[str, Mark] = {}
        """The durable length of each file, as reported by the node's process."""
        self._corrupted: Final[list[tuple[Area, int, Touched]]] = []
        """(file, generation, the fault's counter of effects) for each record that was corrupted
        since the node last started."""
        super().__init__(owner, formats)

    def format(self) -> None:
        self._erase()
        self._real.format()

    def _erase(self) -> None:
        shutil.rmtree(self._folder, ignore_errors=True)
        self.marks = {}
        self._corrupted.clear()

    def crash(self, survival: Survival) -> int:
        """Discards the data that a crash loses. ``survival`` says what is left: the ``synced``
        data, all ``written`` data, or ``nothing``. ``unnoticed`` also loses everything, but leaves
        freshly formatted files, so that the node can't tell."""
        if survival == "synced":
            for area, mark in self.marks.items():
                self._truncate(area, mark)
        elif survival == "unnoticed":
            self.format()
        elif survival == "nothing":
            self._erase()
        self.marks = {}  # what is left has reached the disk by now
        return 0

    def _truncate(self, area: str, mark: Mark) -> None:
        """Discards a file's unsynced tail, or part of it for a torn write, as a power cut would."""
        path = self._folder / area
        unsynced = path.stat().st_size - mark.length
        if unsynced <= 0 or self._generation(area) != mark.generation:
            return
        kept = 0
        if self.tears is not None:  # the random source of an active torn-write fault
            kept = 1 + self.tears.below(unsynced)
            self.torn_effects.add(TORN_FILES)
        os.truncate(path, mark.length + kept)

    def _generation(self, area: str) -> int:
        return wal.generation((self._folder / area).read_bytes(), self._owner, area)

    def rot(self, area: Area, records: int, stream: Stream, because: Touched | None = None) -> None:
        """Flips one random bit in each of ``records`` random records. ``because`` counts the
        fault's effects; a corrupted record is counted only when the node next starts and reads
        it."""
        path = self._folder / area
        if not path.exists():
            return
        with path.open("r+b") as file:  # its process may replace it, or append, at any time
            data = file.read()
            generation = wal.generation(data, self._owner, area)
            intact = wal.read(data, self._owner, area, Mark(0, 0, 0), self._formats[area].decoder)
            ends = wal.frame_end_offsets(data[: intact.length])
            for record in stream.sample(range(len(ends) - 1), records):
                bit = ends[record] * 8 + stream.below((ends[record + 1] - ends[record]) * 8)
                file.seek(bit // 8)
                file.write(bytes([data[bit // 8] ^ 1 << bit % 8]))
                self._corrupted.append((area, generation, because or Touched()))

    def open(self) -> durable.Found:
        """Checks whether the node can boot from its files; the child loads the records itself."""
        for area, generation, touched in self._corrupted:
            if generation == self._generation(area):
                touched.add(ROTTEN_RECORDS)
        self._corrupted.clear()
        # Only damage to the files that record what the node has signed can prevent a boot.
        binding = {area: format_ for area, format_ in self._formats.items() if format_.binds}
        return durable.find(self._real.image(), self._owner, binding)
