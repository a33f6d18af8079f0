"""Faults of a node's disk: it is slow or full, or it loses or damages data.

The *durable mark* records how much of a file has been synced, so that a boot can tell lost data
from an unfinished write. *Amnesia* is a validator's loss of its record of what it signed. Numbered
rules are those of the project's description of PBFT.

The class docstrings are also the user's manual. ``scenarios/faults/base.py`` explains the
upper-case traits, such as ``STEADY``. ``primitives`` returns the simulator's actions for a fault,
and ``makes_hostile`` says whether its targets count as Byzantine.
"""

from typing import Annotated, Final, Literal

import msgspec

from scenarios.faults.base import NodeFault
from scenarios.faults.effects import Effect, Slowdown
from scenarios.faults.primitives import (
    FullDisk,
    LyingDisk,
    PowerCut,
    Primitive,
    Rot,
    SlowDisk,
    TornDisk,
)
from scenarios.values.units import Factor


class SlowFsync(NodeFault, frozen=True, kw_only=True, tag="slow-fsync"):
    """A slow disk. Each fsync that starts during the fault takes ``factor`` times as long, until
    the fault ends."""

    PHRASE = "{who} stored data slowly"
    STEADY = True

    factor: Factor
    """The multiplier of fsync time; 10.0 is ten times as slow."""

    def check(self) -> None:
        if self.factor == 0:
            raise ValueError("the field `factor` must be above zero")

    def effects(self) -> tuple[Effect, ...]:
        return (Slowdown("disk", self.factor),)

    def primitives(self) -> tuple[Primitive, ...]:
        return (SlowDisk(nodes=self.selectors(), factor_ppm=self.factor),)


class LostFsync(NodeFault, frozen=True, kw_only=True, tag="lost-fsync"):
    """A disk that reports an fsync as done and has written nothing. It only caches the data, which
    is lost if the machine crashes before the next real fsync. The validator cannot detect the loss,
    because its durable mark is in the same cache, so it counts as Byzantine."""

    PHRASE = "{who} lost data that counted as stored"
    STEADY = True

    def makes_hostile(self) -> bool:
        return True

    def primitives(self) -> tuple[Primitive, ...]:
        return (LyingDisk(nodes=self.selectors()),)


class TornWrite(NodeFault, frozen=True, kw_only=True, tag="torn-write"):
    """A crash during a write leaves only part of the data stored. It keeps a random prefix of each
    file's unsynced data, possibly ending in a partial record. That data is beyond the durable mark,
    so the next boot truncates it and loses nothing that was acknowledged (rule 25)."""

    PHRASE = "{who} stored only a part of some data"
    STEADY = True
    SUDDEN = True

    def primitives(self) -> tuple[Primitive, ...]:
        return (TornDisk(nodes=self.selectors()),)


class BitRot(NodeFault, frozen=True, kw_only=True, tag="bit-rot"):
    """Durable data is damaged on the disk. When the fault begins, one bit flips in each of some
    records. The checksum reveals it at the next boot, unless the records were rewritten by then.

    Damage in the vote log is amnesia: the validator stays down and says why (rule 25), and counts
    as Byzantine. Damaged blocks, and those after them, are fetched from peers; such a validator
    keeps its key and counts as honest. But a block that is damaged at every validator that held it
    is lost.
    """

    PHRASE = "{who} had damaged data on disk"
    STEADY = True
    SUDDEN = True
    DAMAGES_DATA = True

    area: Literal["log", "blocks"] = "log"
    """Which file is damaged: the vote log, or the chain of blocks."""
    records: Annotated[int, msgspec.Meta(ge=1, le=1000)] = 1
    """The number of damaged records. Records and bits are chosen at random."""

    def makes_hostile(self) -> bool:
        return self.area == "log"

    def exceeds_crash_model(self) -> bool:
        return False

    def primitives(self) -> tuple[Primitive, ...]:
        return (Rot(nodes=self.selectors(), area=self.area, records=self.records),)


class Full(NodeFault, frozen=True, kw_only=True, tag="full"):
    """A disk without free space. The next write fails. That is fatal and never retried (rule 23),
    so the process stops. When the fault ends there is space again, and the process boots with what
    it had written."""

    PHRASE = "{who} had no disk space left"
    STEADY = True
    OUTAGE = True
    REBOOTS = True

    def inability(self) -> str:
        return "disk-full"

    def primitives(self) -> tuple[Primitive, ...]:
        return (FullDisk(nodes=self.selectors()),)


class PowerLoss(NodeFault, frozen=True, kw_only=True, tag="power-loss"):
    """Several machines lose power at once, right at a write or an fsync. As soon as one of the
    nodes reaches a boundary of ``Persist`` after the fault began, all of them lose power and
    everything that wasn't synced. They boot when the fault ends."""

    PHRASE = "{who} lost power"
    STEADY = True
    SUDDEN = True
    OUTAGE = True
    REBOOTS = True

    boundary: Literal["written", "synced"] = "synced"
    """The moment of the power loss: ``written``, when a record is buffered but not yet on disk;
    ``synced``, after an fsync but before the messages that waited for it are sent."""

    def primitives(self) -> tuple[Primitive, ...]:
        return (PowerCut(nodes=self.selectors(), boundary=self.boundary),)


FAMILY: Final = (SlowFsync, LostFsync, TornWrite, BitRot, Full, PowerLoss)
