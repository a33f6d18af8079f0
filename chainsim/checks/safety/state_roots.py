"""Honest validators at the same height hold the same state and the same replies."""

from __future__ import annotations

from collections import Counter

from chainsim.checks.base import AtHeight, Check, Text, Words, short
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.safety.divergence import difference, with_balance
from chainsim.trace.records import Executed, Installed, Reached, Record, Signed
from consensus.types import Digest, NodeId, Sequence


class StateRoots(Check):
    """Checks that honest validators agree on each height's state, replies and checkpoint."""

    name = "equal-state-roots"
    phrase = "honest validators came to hold different states of the ledger"
    doubts_ownership = True
    subscribes = (Executed, Installed, Signed, Reached)
    names = ("checkpoint", "checkpoint-stable")

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._known: dict[tuple[str, Sequence], tuple[Digest, AtHeight]] = {}
        """(kind of root, height) -> the first digest seen, and its record."""
        self._transferred: dict[NodeId, Sequence] = {}
        """The height of each validator's last state transfer."""
        self._forgotten: Counter[str] = Counter()

    def on_record(self, record: Record) -> None:
        if type(record) is Executed or type(record) is Installed:
            if type(record) is Installed and not record.replayed:
                self._transferred[record.node] = record.sequence
            self._compare("state root", record, record.state_root)
            self._compare("reply root", record, record.reply_root)
        elif type(record) is Signed or type(record) is Reached:
            self._compare("checkpoint", record, record.digest)

    def _compare(self, what: str, record: AtHeight, digest: Digest) -> None:
        if record.node not in self.context.honest:
            return
        key = (what, record.sequence)
        first, earlier = self._known.setdefault(key, (digest, record))
        if first != digest:
            how = difference(record, earlier, self.shown)
            roots = "differs from that" if how else f"{short(digest)} differs from {short(first)}"
            why = self._diagnosis(record, earlier, how)
            self.fail_at(record, Text("{} {} at {}: {}", what, roots, earlier.node, why))

    def _diagnosis(self, record: AtHeight, earlier: AtHeight, how: Words) -> Words:
        if len({it.batch_digest for it in (record, earlier) if type(it) is Executed}) > 1:
            return Text("they executed different batches there")
        why: Words = how or Text("the same batches were executed to different states")
        for node in (record.node, earlier.node):
            if node in self._transferred:
                taken = "{}; {} fetched the state at {} from others (PBFT rule 22)"
                why = Text(taken, why, node, self._transferred[node])
        return why

    def at_end(self, end: RunEnd) -> None:
        self.findings[:1] = [with_balance(first, end, self.shown) for first in self.findings[:1]]

    def forget(self, last: Sequence) -> None:
        self._forgotten.update(what for what, height in self._known if height <= last)
        self._known = {key: first for key, first in self._known.items() if key[1] > last}

    def empty(self) -> str:
        return "" if self._forgotten or self._known else "no block was executed"

    def held(self) -> str:
        known = self._forgotten + Counter(what for what, _ in self._known)
        return f"equal at {known['state root']:,} heights and {known['checkpoint']:,} checkpoints"
