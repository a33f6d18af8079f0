"""Honest validators decide the same batch at each height, and derive the same header.

A validator must never overwrite its own decision, even after a restart. If an external protocol
gives digests of its own blocks, those must be equal as well, and a block's parent must be the block
at the index before.
"""

# A *batch* is the list of requests that consensus orders at one height (or *sequence*); executing
# it gives the block's *header*. An *external protocol* runs in another process, and calls a height
# an *index* and a view a *term*. At each height, the *first* decision or header is the one that
# appeared first in the trace; all later ones are compared with it.

from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import AtHeight, Check, CheckResult, Text, Words, short
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.safety.divergence import apart_from, difference, with_balance
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Diverged, Executed, Installed, Reached, Record
from chainsim.trace.unsafe_quorum import unsafe_quorum
from consensus.certificates import commit_certificate_is_valid, signed_by_member
from consensus.declaring.external import INVALID_DECISION, PARENT, Packet, decision_text, known_term
from consensus.types import Digest, NodeId, Sequence, View


class Agreement(Check):
    """Checks that honest validators agree on the batch and block header at each sequence."""

    name = "agreement"
    phrase = "honest validators recorded different histories: there are two ledgers now"
    doubts_ownership = True
    subscribes = (Executed, Installed, Reached, Diverged)
    names = ("committed", INVALID_DECISION, PARENT)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._decided: dict[Sequence, tuple[Digest, AtHeight]] = {}
        """Sequence -> the digest and record of the first decision."""
        self._headers: dict[Sequence, tuple[Digest, AtHeight]] = {}
        """Sequence -> the hash and record of the first header."""
        self._forgotten = 0
        """The number of heights that were compared and then dropped to save memory."""
        self._diverged: Final[set[NodeId]] = set()
        """The validators that the fault ``diverge`` has made miscalculate a block."""
        self._last_commit: Final[dict[NodeId, Reached]] = {}
        self._is_external: Final = Packet in context.protocol.others
        self._with_digest: dict[Sequence, Reached] = {}
        """The first decision at each index that carries an external protocol's own block digest,
        which is in the record's ``cause``."""
        self._invented: Final[set[tuple[NodeId, Sequence]]] = set()
        """(node, index) of each decision of a value that no client submitted. The trace shows such
        a decision as a no-op, so messages need this set to describe it."""
        self._tips: Final[dict[NodeId, tuple[Sequence, Digest]]] = {}
        """Validator -> the height and hash of its latest header."""
        self._differed: Final[dict[NodeId, list[Sequence]]] = {}
        """The heights at which each validator held another header than the first."""
        self._forked: Final[dict[NodeId, Sequence]] = {}
        """Validator that is on another branch -> the highest height at which it differs. The entry
        is removed when the validator agrees with the first header at that height or a later one."""
        self._is_mixed = False
        """Whether a validator on another branch was the first to reach some height. The first
        headers then don't form one chain."""
        self._epochs: Final = Epochs(context.committee)
        """The validator sets. They are followed only if the scenario overrides the quorum size
        (``consensus.quorum``), to explain a fork by a quorum that is too small."""
        self._unexplained: Sequence | None = None
        """The height of the first finding, if it is a fork for which ``_cite_rules`` has yet to add
        an explanation."""

    def on_record(self, record: Record) -> None:
        if type(record) is Diverged:
            self._diverged.add(record.node)
            return
        if record.node not in self.context.honest:
            return
        if type(record) is Reached and self._is_external:
            self._compare_decision(record)
        elif self._is_external and self.findings:
            return  # the blocks after a fork differ only as its consequence
        elif type(record) is Reached:
            self._last_commit[record.node] = record
            self._compare(self._decided, "batch", record, record.digest)
        elif type(record) is Executed:
            if self.context.committee.fault_bound.quorum and record.block is not None:
                self._epochs.learn(record.block)
            self._compare(self._decided, "batch", record, record.batch_digest)
            self._compare_header(record)
        elif type(record) is Installed:
            self._compare_header(record)

    def _compare_header(self, record: Executed | Installed) -> None:
        """Compare a validator's new header with the first one at that height."""
        node, height = record.node, record.sequence
        self._is_mixed |= node in self._forked and height not in self._headers
        self._tips[node] = height, record.header_hash
        self._compare(self._headers, "header", record, record.header_hash)
        if self._headers[height][0] != record.header_hash:
            self._differed.setdefault(node, []).append(height)
            self._cite_rules(self._headers[height][1], record)
        elif height >= self._forked.get(node, 0):
            self._forked.pop(node, None)

    def _compare_decision(self, record: Reached) -> None:
        """Report an external protocol's decision if it differs from the first one at that index."""
        index = record.sequence
        if record.event == INVALID_DECISION:
            self._invented.add((record.node, index))
            return
        if record.event == PARENT:
            self._compare_parent(record)
            return
        digest, first = self._decided.setdefault(index, (record.digest, record))
        if digest == record.digest:
            first = self._with_digest.setdefault(index, record) if record.cause else record
            if first.cause == record.cause:
                return
        fork = Text("decided {} at index {}", self._text(record), index) + _in_term_clause(record)
        fork += Text(", but {} had decided {}", first.node, self._text(first))
        why = "; it contradicts its own earlier decision" if first.node == record.node else ""
        self.fail_at(record, fork + _in_term_clause(first) + f": a fork{why}", category="batch")

    def _compare_parent(self, record: Reached) -> None:
        """Report a decided block that builds on another block than the one at the index before."""
        below = self._with_digest.get(record.sequence - 1)
        if below is not None and below.cause != record.cause:
            fork = Text(
                "decided at index {} a block whose parent is {}", record.sequence, record.cause
            )
            fork += Text(
                ", but {} had decided {} at index {}", below.node, self._text(below), below.sequence
            )
            self.fail_at(record, fork + ": a fork", category="batch")

    def _text(self, record: AtHeight) -> Words:
        """Describe the decided value, for a message."""
        if (record.node, record.sequence) in self._invented:
            return "a token that was never submitted"
        if type(record) is Executed:
            return decision_text(record.batch_digest, "")
        assert type(record) is Reached
        return decision_text(record.digest, record.cause)

    def _compare(
        self,
        known: dict[Sequence, tuple[Digest, AtHeight]],
        what: str,
        record: AtHeight,
        digest: Digest,
    ) -> None:
        """Report ``digest`` if it differs from the first one in ``known`` at the record's height,
        with the most specific explanation. ``what`` is "batch" or "header"."""
        if record.sequence not in known:
            known[record.sequence] = digest, record
            return
        first, earlier = known[record.sequence]
        if first != digest:
            self._forked[record.node] = max(record.sequence, self._forked.get(record.node, 0))
            who, before, view = earlier.node, _decided_view(earlier), _decided_view(record)
            if how := difference(record, earlier, self.shown):
                text = Text("executed the batch differently from {}: {}", who, how)
                self.fail_at(record, text, what)
                return
            commit = self._last_commit.get(record.node)
            decision = record.at_us, record.sequence, first
            if commit and (commit.at_us, commit.sequence, commit.digest) == decision:
                mismatch = "decided digest {}, but delivered a batch whose Batch.digest is {}"
                self.fail_at(record, Text(mismatch, short(first), short(digest)), what)
                return
            fork = Text("decided {} {}{}, but {} had decided ", what, short(digest), _in(view), who)
            fork += Text("{}{}: a fork", short(first), _in(before))
            why = "; it contradicts its own earlier decision" if who == record.node else ""
            if unsafe := unsafe_quorum([self._epochs.at(record.sequence)]):
                why = f"; {unsafe.explanation}"
            if not why and not self.findings:
                self._unexplained = record.sequence
            self.fail_at(record, fork + why, category=what)

    def _cite_rules(self, one: AtHeight, other: AtHeight) -> None:
        """Explain the first fork by the PBFT rules that must have been broken. That is possible
        only if both conflicting batches have valid commit certificates."""
        if self._unexplained != one.sequence:
            return
        views = self._certified(one) | self._certified(other)
        if len(views) < 2:
            return
        first, self._unexplained = self.findings[0], None
        rules = "; view {1} began without what view {0} decided (PBFT rules 12 to 15)"
        if len(set(views.values())) == 1:
            rules = "; one view had two quorums (PBFT rules 1 to 5, or 23 after a restart)"
        why = self.say(rules, *sorted(views.values()))
        self.findings[0] = replace(first, what=first.what + why, text=Text("{}{}", first.text, why))

    def _certified(self, record: AtHeight) -> dict[Digest, View]:
        """Return {batch digest: view} if the record's block has a valid commit certificate from the
        initial validator set, and otherwise {}."""
        if type(record) is not Executed or record.block is None:
            return {}
        proof, committee = record.block.certificate, self.context.committee
        verify = self.context.verifier.verify
        authentic = partial(signed_by_member, self.context.chain, committee, verify)
        is_for_batch = (proof.sequence, proof.digest) == (record.sequence, record.batch_digest)
        is_valid = is_for_batch and commit_certificate_is_valid(proof, committee, authentic)
        return {proof.digest: proof.view} if is_valid else {}

    def finish(self, end: RunEnd) -> CheckResult:
        """The verdict. After a fork, its ``repair`` says if the validators ended on one chain."""
        self.findings[:1] = [with_balance(first, end, self.shown) for first in self.findings[:1]]
        result, tips = self.result(), set(self._tips.values())
        if result.ok or self._is_external:  # an external protocol's own log can't be seen
            return result
        with_trace = " with a trace" if end.untraced else ""
        united = f"all honest validators{with_trace} now hold one ledger"
        if not (self._forked or self._is_mixed):
            replaced = (
                _replaced_blocks_text(node, min(heights), max(heights))
                for node, heights in self._differed.items()
            )
            return replace(result, repair="; ".join((*replaced, united)))
        if len(tips) == 1 and min(tips)[0] >= max(self._forked.values(), default=0):
            return replace(result, repair=f"a first decision was undone; {united}", reverted=True)
        return result

    def forget(self, last: Sequence) -> None:
        before = len(self._headers)
        self._decided = {n: first for n, first in self._decided.items() if n > last}
        self._with_digest = {n: first for n, first in self._with_digest.items() if n > last}
        self._headers = {n: first for n, first in self._headers.items() if n > last}
        self._forgotten += before - len(self._headers)

    def empty(self) -> str:
        return "" if self._forgotten or self._headers else "no block was executed"

    def held(self) -> str:
        heights = self._forgotten + len(self._headers)
        return (
            f"one batch and one header at each of {heights:,} heights{apart_from(self._diverged)}"
        )


def _replaced_blocks_text(node: NodeId, first: Sequence, last: Sequence) -> str:
    what, them = (f"blocks {first} to {last}", "them") if first < last else (f"block {last}", "it")
    return f"{node} executed {what} differently, and has since replaced {them}"


def _decided_view(record: Record) -> View | None:
    """The view in which a record's batch was decided, or None if unknown."""
    if type(record) is Reached:
        return record.view
    if type(record) is Executed and record.block is not None:
        return record.block.certificate.view
    return None


def _in(view: View | None, word: str = "view") -> Words:
    return "" if view is None else Text(f" in {word} {{}}", view)


def _in_term_clause(record: Record) -> Words:
    return _in(known_term(_decided_view(record)), "term")
