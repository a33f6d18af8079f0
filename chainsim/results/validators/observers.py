"""Counts the proofs that light observers verified, from the trace."""

from __future__ import annotations

from typing import Final

from chainsim.results.summary import WatcherLine
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Proven, Reached, Record
from consensus.types import Digest, NodeId, Sequence
from nodes.observer import blamed


class _Watched:
    """One observer's verified proofs; a proof repeated after a restart counts once."""

    def __init__(self) -> None:
        self.height: Sequence = 0
        self.receipts: set[tuple[object, ...]] = set()
        self.balances: set[tuple[object, ...]] = set()
        self.committees: dict[Digest, None] = {}
        self.liars: dict[NodeId, None] = {}
        self.skipped: dict[Sequence, int] = {}
        self.stopped = ""

    def on_record(self, record: Record) -> None:
        match record:
            case Reached(event="committee-followed"):
                self.committees[record.digest] = None
            case Reached(event="liar-caught"):
                self.liars[blamed(record.cause)] = None
            case Reached(event="observer-stopped"):
                self.stopped = record.cause
            case Proven(what="blocks"):
                self.height = max(self.height, record.sequence)
                self.skipped[record.sequence] = record.amounts[1]
            case Proven(what="receipt"):
                self.receipts.add(record.subject)
            case Proven():
                self.balances.add(record.subject)

    def line(self, id_: NodeId) -> WatcherLine:
        return WatcherLine(
            id=id_,
            height=self.height,
            receipts=len(self.receipts),
            balances=len(self.balances),
            committee_changes=len(self.committees),
            liars=tuple(self.liars),
            skipped=sum(self.skipped.values()),
            stopped=self.stopped,
        )


class Watchers:
    """A trace subscriber that counts the verified proofs of each light observer."""

    def __init__(self, ids: frozenset[NodeId]) -> None:
        self._watched: Final = {id_: _Watched() for id_ in sorted(ids)}

    def listen(self, recorder: Recorder) -> None:
        if self._watched:
            recorder.subscribe(Proven, self.on_record)
            recorder.subscribe(Reached, self.on_record)

    def on_record(self, record: Record) -> None:
        if record.node in self._watched:
            self._watched[record.node].on_record(record)

    def lines(self) -> tuple[WatcherLine, ...]:
        """One summary row per observer, in order of id."""
        return tuple(watched.line(id_) for id_, watched in self._watched.items())
