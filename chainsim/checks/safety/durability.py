"""Nothing that f+1 validators confirmed to a client is ever lost.

Honest validators sync a block before they reply (rule 23). Every later execution of that height
must give the same receipt. At the end of the run, f+1 validators must still have the block; that
number is reduced by one for each validator that is Byzantine or has a damaged disk. A client
accepts the single reply of its entry node, so an honest entry node must keep the block itself.

More than f Byzantine validators can confirm a request by themselves. Such a request counts as
durable if they have executed it, and they or an honest validator have its block at the end.
"""

# A request is *acknowledged* once its client has accepted a result. An *entry node* is a node
# through which a client sends, and whose single reply it trusts. Rule numbers refer to
# consensus/pbft/README.md.

from collections import defaultdict
from collections.abc import Collection

from chainsim.checks.base import Check, Text
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.results import Numbers, Outcome, miscalculated, outcome_of
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Diverged, Executed, FaultChanged, Final, Installed, Record
from consensus.types import Digest, NodeId, Sequence
from nodes.ledger.values.receipts import Receipt
from scenarios.faults import fault_class

NEVER_EXECUTED = "never-executed"
"""The category of a finding on a confirmed request that was in no block."""

_Acknowledged = tuple[str, int, str]
"""A confirmed request: (party, request number, receipt code)."""


class Durability(Check):
    """Checks that an acknowledged request is in every later execution of its height."""

    name = "durability"
    phrase = "confirmed transactions were lost, or never ran"
    doubts_ownership = True
    reads_twins = True
    subscribes = (Executed, Installed, Final, FaultChanged, Diverged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._acknowledged: dict[Sequence, dict[int, _Acknowledged]] = {}
        """Height -> index in the block -> the request that a client confirmed there."""
        self._receipts: dict[Sequence, dict[Digest, tuple[Receipt, ...]]] = {}
        """Height -> the receipts of each block that any validator has executed there."""
        self._count = 0
        """The number of acknowledged requests that were checked."""
        self._miscalculated: set[Outcome] = set()
        """The wrong results of validators that the fault ``diverge`` has hit."""
        self._top: Sequence = 0
        """The greatest height that any validator has executed."""
        self._epochs = Epochs(context.committee)
        self._weak = context.committee.weak_quorum
        """The replies needed for finality: f+1 of the smallest committee so far."""
        self._heights: dict[NodeId, Sequence] = {}
        """The height that each validator executed or installed last."""
        self._holders: dict[Sequence, frozenset[NodeId]] = {}
        """Height -> the validators that had executed it at its first acknowledgement."""
        self._entry_nodes: dict[Sequence, set[NodeId]] = {}
        """Height -> the honest entry nodes that have acknowledged a request on their own."""
        self._damaged: set[NodeId] = set()
        """Honest validators whose stored blocks a fault has damaged."""
        self._executed: defaultdict[str, Numbers] = defaultdict(Numbers)
        """Each party's requests that any validator has executed."""
        self._unvouched = 0
        """The number of results that are not checked, because they came from a Byzantine entry
        node."""
        self._update_byzantine_count()
        context.roster.on_turn.append(lambda _node: self._update_byzantine_count())

    def _update_byzantine_count(self) -> None:
        honest = self.context.honest
        self._byzantine = max(len(set(committee.ids) - honest) for committee in self._epochs.all())
        """The largest number of members of any committee so far that are not honest."""

    def on_record(self, record: Record) -> None:
        if type(record) is Executed:
            self._heights[record.node] = record.sequence
            if record.block is not None:
                blocks = self._receipts.setdefault(record.sequence, {})
                blocks[record.header_hash] = record.block.receipts
            # While all validators are honest, later executions of a height only repeat the first.
            if record.block is not None and (record.sequence > self._top or self._byzantine):
                self._top = max(self._top, record.sequence)
                for receipt in record.block.receipts:
                    self._executed[receipt.client].add(receipt.number)
            if record.node in self.context.honest:
                if record.block is not None and record.block.system_receipts:
                    self._epochs.learn(record.block)
                    weak = self._epochs.at(record.sequence + 1).weak_quorum
                    self._weak = min(self._weak, weak)
                    self._update_byzantine_count()
                if record.sequence in self._acknowledged:
                    self._compare(record)
        elif type(record) is Installed:
            # The agreement check compares the header, which covers the installed state.
            self._heights[record.node] = record.sequence
        elif type(record) is Diverged:
            self._miscalculated.update(miscalculated(record))
        elif type(record) is FaultChanged:
            if fault_class(record.kind).DAMAGES_DATA:
                self._damaged.update(self.context.honest.intersection(record.nodes))
        elif type(record) is Final and record.node in self.context.clients:
            self._on_final(record)

    def _on_final(self, record: Final) -> None:
        outcome, party = outcome_of(record.result), self.context.clients[record.node]
        if outcome is None or outcome in self._miscalculated:
            return  # a wrong result is a matter for the check of client histories
        if self.context.dishonest_entry_node(record.via):
            self._unvouched += 1
            return  # the protocol can't vouch for the word of a Byzantine entry node
        if self._byzantine >= self._weak and record.number not in self._executed[party]:
            what = "request {} of {} was acknowledged, but no validator had executed it"
            self.fail(record.at_us, "", 0, Text(what, record.number, party), NEVER_EXECUTED)
            return
        answer = (party, record.number, outcome.code)
        if record.number in self._executed[party] and self._matches_no_receipt(outcome, answer):
            return  # the request ran; the check of client histories reports the wrong reply
        self._count += 1
        self._acknowledged.setdefault(outcome.height, {})[outcome.index] = answer
        if isinstance(record.via, str):
            self._entry_nodes.setdefault(outcome.height, set()).add(record.via)
        elif outcome.height not in self._holders:
            self._holders[outcome.height] = frozenset(
                node for node, height in self._heights.items() if height >= outcome.height
            )

    def _matches_no_receipt(self, outcome: Outcome, answer: _Acknowledged) -> bool:
        """Whether the acknowledged result matches no receipt of any validator. If the receipts of
        that height have been dropped from memory, the result is assumed to be true."""
        blocks = self._receipts.get(outcome.height)
        if blocks is None:
            return outcome.height > self._top
        return not any(_holds(receipts, outcome.index, answer) for receipts in blocks.values())

    def _compare(self, record: Executed) -> None:
        receipts = record.block.receipts if record.block is not None else ()
        for index, answer in self._acknowledged[record.sequence].items():
            if _holds(receipts, index, answer):
                continue
            what = "executed a block without the acknowledged request {1} of {0}"
            if any((receipt.client, receipt.number) == answer[:2] for receipt in receipts):
                what = "gave request {1} of {0} another position or result than was acknowledged"
            self.fail_at(record, Text(what, *answer), "replaced")

    def forget(self, last: Sequence) -> None:
        """Drop heights up to ``last``, but keep the latest acknowledged one for the final check."""
        self._receipts = {
            height: blocks for height, blocks in self._receipts.items() if height > last
        }
        latest = max(self._acknowledged, default=0)
        for height in [known for known in self._acknowledged if known <= last and known < latest]:
            del self._acknowledged[height]
            self._holders.pop(height, None)
            self._entry_nodes.pop(height, None)

    def at_end(self, end: RunEnd) -> None:
        enough = max(1, self._weak - self._byzantine - len(self._damaged))
        for height, nodes in sorted(self._entry_nodes.items()):
            for node in sorted(nodes - self._damaged):
                if not (end.interrupted or self._has_block(node, height, end)):
                    text = Text("as an entry node, acknowledged a block; {}", _lost([node], ()))
                    self.fail(end.at_us, node, height, text, "lost")
        for height in sorted(self._holders):
            holders = self._holders[height] & self.context.honest
            if not holders and len(self._holders[height]) >= self._weak:
                # Byzantine validators alone have answered, and the others may have caught up since.
                if any(self._has_block(node, height, end) for node in self.context.honest):
                    continue
                holders = self._holders[height]
            keeping = [node for node in sorted(holders) if self._has_block(node, height, end)]
            # In an interrupted run all holders count, since one may have been about to fetch the
            # block again.
            if len(holders if end.interrupted else keeping) < enough:
                party, number, _ = next(iter(self._acknowledged[height].values()))
                was = ", ".join(sorted(holders)) or "no honest validator"
                what = "request {} of {} was acknowledged when {} held its block; {}"
                why = _TOO_FEW if len(holders) < enough else _lost(holders, keeping)
                self.fail(end.at_us, "", height, Text(what, number, party, was, why), "lost")

    def _has_block(self, node: NodeId, height: Sequence, end: RunEnd) -> bool:
        """Whether ``node`` has ``height`` at the end; a crashed node keeps its last height."""
        status = end.nodes.get(node)
        if status is not None and status.up:
            return status.executed >= height
        return self._heights.get(node, 0) >= height

    def empty(self) -> str:
        return "" if self._count else "no request of an honest client became final"

    def held(self) -> str:
        detail = f"{self._count:,} acknowledged requests are in every later chain"
        if self._unvouched:
            detail += f"; not judged: {self._unvouched:,} that a Byzantine entry node acknowledged"
        return detail


_TOO_FEW = Text(
    "too few: the client took less than f+1 answers, or they left before the block was executed "
    "(PBFT rules 23 and 31)"
)


def _holds(receipts: tuple[Receipt, ...], index: int, answer: _Acknowledged) -> bool:
    """Whether the receipt at ``index`` exists, and matches the acknowledged ``answer``."""
    at_index = receipts[index : index + 1]
    return any((receipt.client, receipt.number, receipt.code) == answer for receipt in at_index)


def _lost(holders: Collection[NodeId], keeping: Collection[NodeId]) -> Text:
    gone = ", ".join(node for node in sorted(holders) if node not in keeping)
    # This check sees only heights, so it can't tell which of the steps failed.
    return Text(
        "{} lost it, so check that a block is stored before the answer leaves, and restored at "
        "the start (PBFT rule 23)",
        gone,
    )
