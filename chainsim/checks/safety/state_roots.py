"""Honest validators at the same height hold the same state and the same replies."""

from __future__ import annotations

from collections import Counter

from chainsim.checks.base import AtHeight, Check, short
from chainsim.checks.context import CheckContext
from chainsim.trace.records import Executed, Installed, Reached, Record, Signed
from consensus.types import Digest, NodeId, Sequence


class StateRoots(Check):
    """Checks that honest validators agree on each height's state, replies and checkpoint."""

    name = "equal-state-roots"
    phrase = "honest members came to hold different balances"
    doubts_ownership = True
    subscribes = (Executed, Installed, Signed, Reached)
    names = ("checkpoint", "checkpoint-stable")

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._known: dict[tuple[str, Sequence], tuple[Digest, NodeId, Digest]] = {}
        """(kind of root, height) -> the first (digest, validator, batch digest or b"") seen."""
        self._transferred: dict[NodeId, Sequence] = {}
        """The height of each validator's last state transfer."""
        self._forgotten: Counter[str] = Counter()

    def on_record(self, record: Record) -> None:
        if type(record) is Executed or type(record) is Installed:
            batch = b""
            if type(record) is Executed:
                batch = record.batch_digest
            elif not record.replayed:
                self._transferred[record.node] = record.sequence
            self._compare("state root", record, record.state_root, batch)
            self._compare("reply root", record, record.reply_root, batch)
        elif type(record) is Signed or type(record) is Reached:
            self._compare("checkpoint", record, record.digest)

    def _compare(self, what: str, record: AtHeight, digest: Digest, batch: Digest = b"") -> None:
        if record.node not in self.context.honest:
            return
        key = (what, record.sequence)
        first, who, other = self._known.setdefault(key, (digest, record.node, batch))
        if first != digest:
            why = self._diagnosis((record.node, who), batch, other)
            self.fail_at(
                record, f"{what} {short(digest)} differs from {short(first)} at {who}: {why}"
            )

    def _diagnosis(self, nodes: tuple[NodeId, NodeId], batch: Digest, other: Digest) -> str:
        if batch and other and batch != other:
            return "they executed different batches there"
        taken = [
            f"; {node} fetched the state at {self._transferred[node]} from others (PBFT rule 22)"
            for node in nodes
            if node in self._transferred
        ]
        return "the same batches were executed to different states" + "".join(taken)

    def forget(self, last: Sequence) -> None:
        self._forgotten.update(what for what, height in self._known if height <= last)
        self._known = {key: first for key, first in self._known.items() if key[1] > last}

    def empty(self) -> str:
        return "" if self._forgotten or self._known else "no block was executed"

    def held(self) -> str:
        known = self._forgotten + Counter(what for what, _ in self._known)
        return f"equal at {known['state root']} heights and {known['checkpoint']} checkpoints"
