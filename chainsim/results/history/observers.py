"""Counts the proofs that light observers verified, from the trace, for the run's summary.

A *light observer* (or *watcher*) keeps no ledger. It asks validators for proofs of blocks, receipts
and balances, and verifies them. A *liar* is a validator that it caught giving a false answer.
"""

from collections import Counter
from collections.abc import Reversible
from typing import Final

from chainsim.checks.results import all_receipts
from chainsim.results.values.summary import WatcherLine
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Proven, Reached, Record
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from nodes.observer import blamed_node


class _Watched:
    """One observer's verified proofs; a proof repeated after a restart counts once."""

    def __init__(self) -> None:
        self.height: Sequence = 0
        self.hash: Digest = b""
        self.account_heights: dict[str, Sequence] = {}
        """The last block after which each account's balances were verified."""
        self.receipts: set[tuple[object, ...]] = set()
        self.balances: set[tuple[object, ...]] = set()
        self.committees: dict[Digest, None] = {}
        self.liars: dict[NodeId, None] = {}
        self.skipped: dict[Sequence, int] = {}
        """Verified height -> the number of blocks that were skipped on the way to it."""
        self.stopped = ""
        """The reason why the observer halted; empty if it didn't."""

    def on_record(self, record: Record) -> None:
        match record:
            case Reached(event="committee-followed"):
                self.committees[record.digest] = None
            case Reached(event="liar-caught"):
                self.liars[blamed_node(record.cause)] = None
            case Reached(event="observer-stopped"):
                self.stopped = record.cause
            case Proven(what="blocks"):
                if record.sequence >= self.height:
                    self.height, self.hash = record.sequence, record.digest
                self.skipped[record.sequence] = record.amounts[1]
            case Proven(what="receipt"):
                self.receipts.add(record.subject)
            case Proven():
                self.balances.add(record.subject)
                self.account_heights[record.account] = record.sequence

    def _staleness(self, chain: Reversible[Block]) -> tuple[int | None, tuple[str, ...]]:
        """Returns how stale the observer's knowledge is: the time of its last verified block, and
        the accounts whose balances have changed since it verified them."""
        time_us = None
        moved: Counter[tuple[str, str, str]] = Counter()
        oldest = min([self.height, *self.account_heights.values()])
        for block in reversed(chain):
            height = block.header.height
            if not 0 < oldest <= height:
                break
            if block.header.hash == self.hash:
                time_us = block.header.time_us
            for receipt in all_receipts(block):
                for posting in receipt.postings:
                    if height > self.account_heights.get(posting.account, height):
                        moved[posting.account, posting.asset, posting.partition] += posting.delta
        if time_us is None:  # it verified nothing, or another branch of a fork
            return None, ()
        return time_us, tuple(sorted({key[0] for key, delta in moved.items() if delta}))

    def line(self, id_: NodeId, chain: Reversible[Block]) -> WatcherLine:
        time_us, outdated = self._staleness(chain)
        return WatcherLine(
            id=id_,
            height=self.height,
            receipts=len(self.receipts),
            balances=len(self.balances),
            committee_changes=len(self.committees),
            liars=tuple(self.liars),
            skipped=sum(self.skipped.values()),
            stopped=self.stopped,
            block_time_us=time_us,
            outdated=outdated,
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

    def lines(self, chain: Reversible[Block]) -> tuple[WatcherLine, ...]:
        """One summary row per observer, in order of id."""
        return tuple(watched.line(id_, chain) for id_, watched in self._watched.items())
