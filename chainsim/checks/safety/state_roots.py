"""Honest validators at the same height hold the same state and the same replies.

A validator's state may differ if the fault ``diverge`` made it miscalculate. That validator must
then stop voting once a stable checkpoint contradicts its state (PBFT rule 11).
"""

from collections import Counter

from chainsim.checks.base import AtHeight, Check, Text, Words, one, short
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.safety.divergence import apart_from, difference, with_balance
from chainsim.trace.records import (
    Diverged,
    Executed,
    Installed,
    NodeChanged,
    Reached,
    Record,
    Signed,
)
from consensus.causes import Cause, parse_cause
from consensus.types import Digest, NodeId, Sequence


class StateRoots(Check):
    """Checks that honest validators agree on each height's state, replies and checkpoint.

    It reads the run's trace, keeps the first digest of each kind that it sees for a height, and
    compares all later ones with it.
    """

    name = "equal-state-roots"
    phrase = "honest validators came to hold different states of the ledger"
    doubts_ownership = True
    subscribes = (Executed, Installed, Signed, Reached, NodeChanged, Diverged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        # Subscribe only to these steps, and to the last vote (such as COMMIT) if votes are
        # readable.
        self.names = ("checkpoint", "checkpoint-stable", "halted")
        if not context.protocol.opaque:
            self.names += (context.protocol.votes[-1].TYPE,)
        self._wrong: dict[NodeId, set[Sequence]] = {}
        """Validator -> the heights at which ``diverge`` has given it a wrong state."""
        self._stopped_at_us: dict[NodeId, int] = {}
        """The time at which each validator found its state wrong, and so had to stop voting."""
        self._voted: Counter[NodeId] = Counter()
        """The highest sequence for which each validator may have voted before it had to stop."""
        self._known: dict[tuple[str, Sequence], tuple[Digest, AtHeight]] = {}
        """(kind of root, height) -> the first digest seen, and its record."""
        self._transferred: dict[NodeId, Sequence] = {}
        """The height of each validator's last state transfer."""
        self._forked_at: Sequence | None = None
        """The first height at which honest validators were seen to execute different batches."""
        self._forgotten: Counter[str] = Counter()
        """The number of entries that ``forget`` has dropped from ``_known``, by kind of root."""

    def on_record(self, record: Record) -> None:
        if type(record) is Executed or type(record) is Installed:
            if type(record) is Installed and not record.replayed:
                self._transferred[record.node] = record.sequence
            self._compare("state root", record, record.state_root)
            self._compare("reply root", record, record.reply_root)
        elif type(record) is Diverged:
            self._wrong.setdefault(record.node, set()).add(record.block.header.height)
        elif type(record) is NodeChanged:
            if record.state == "down":
                # After a restart, it executes its stored blocks again and reports the wrong ones.
                self._wrong.get(record.node, set()).clear()
                # It may have stored up to a window of votes that it never sent, and sends later.
                if record.node not in self._stopped_at_us:
                    self._voted[record.node] += self.context.parameters.window
        elif type(record) is Signed and record.node in self.context.honest:
            self._on_step(record, record.type)
        elif type(record) is Reached and record.node in self.context.honest:
            self._on_step(record, record.event)

    def _on_step(self, record: Signed | Reached, step: str) -> None:
        """Checks that a diverged validator stops voting, and compares the others' checkpoints."""
        node = record.node
        # A vote is traced only after its fsync, so one that was cast before the validator stopped
        # can appear just after the stop, with the same time.
        if type(record) is Signed and record.at_us <= self._stopped_at_us.get(node, record.at_us):
            self._voted[node] = max(self._voted[node], record.sequence)
        if type(record) is Reached and parse_cause(record.cause) is Cause.DIVERGED:
            self._stopped_at_us.setdefault(node, record.at_us)
        elif type(record) is Signed and record.sequence > self._voted[node]:  # not just sent again
            self.fail_at(record, Text("signed {} after it had found its state wrong", one(step)))
        elif step not in ("checkpoint", "checkpoint-stable"):
            return
        elif record.sequence not in self._wrong.get(node, ()):
            self._compare("checkpoint", record, record.digest)
        elif step == "checkpoint-stable" and node not in self._stopped_at_us:
            what = "a stable checkpoint contradicts its state, but it did not stop voting"
            self.fail_at(record, Text(what + " (PBFT rule 11)"))

    def _compare(self, what: str, record: AtHeight, digest: Digest) -> None:
        if record.node not in self.context.honest:
            return
        key = (what, record.sequence)
        first, earlier = self._known.setdefault(key, (digest, record))
        if self._forked_at is None and _batches_differ(record, earlier):
            self._forked_at = record.sequence  # other batches can still give the same roots
        if first != digest:
            diff = difference(record, earlier, self.shown)
            roots = "differs from that" if diff else f"{short(digest)} differs from {short(first)}"
            why = self._diagnosis(record, earlier, diff)
            self.fail_at(record, Text("{} {} at {}: {}", what, roots, earlier.node, why))

    def _diagnosis(self, record: AtHeight, earlier: AtHeight, diff: Words) -> Words:
        """The likely reason why two validators' roots differ. ``diff`` describes how, if known."""
        if _batches_differ(record, earlier):
            return Text("they executed different batches there")
        if not diff and self._forked_at is not None and self._forked_at <= record.sequence:
            return Text("validators executed different batches at height {}", self._forked_at)
        why: Words = diff or Text("the same batches were executed to different states")
        for node in (record.node, earlier.node):
            if node in self._transferred:
                taken = "{}; {} fetched the state at {} from others (PBFT rule 22)"
                why = Text(taken, why, node, self._transferred[node])
        return why

    def at_end(self, end: RunEnd) -> None:
        """Adds an example of a differing balance to the first finding."""
        self.findings[:1] = [with_balance(first, end, self.shown) for first in self.findings[:1]]

    def forget(self, last: Sequence) -> None:
        self._forgotten.update(what for what, height in self._known if height <= last)
        self._known = {key: first for key, first in self._known.items() if key[1] > last}

    def empty(self) -> str:
        """The reason why there was nothing to check, or ""."""
        return "" if self._forgotten or self._known else "no block was executed"

    def held(self) -> str:
        """The report's line for a check that passed."""
        known = self._forgotten + Counter(what for what, _ in self._known)
        counts = f"{known['state root']:,} heights and {known['checkpoint']:,} checkpoints"
        return f"equal at {counts}{apart_from(self._wrong)}"


def _batches_differ(first: AtHeight, other: AtHeight) -> bool:
    """Whether two records are executions of different batches."""
    if type(first) is Executed and type(other) is Executed:
        return first.batch_digest != other.batch_digest
    return False
