"""Serves headers, receipts and balances with their proofs to light observers.

A light observer follows the chain without executing it. Responses carry their own proofs (PBFT rule
29), so configured observers may query unsigned. Responses are limited in rate and size (rule 32).
Each query gives the observer a *lease* on the checkpoint that it verifies: for a while, the
validator doesn't prune that checkpoint's balances and blocks.
"""

from collections.abc import Callable, Iterable
from collections.abc import Sequence as Items
from typing import Any, Final

from consensus.common.answers import Answers
from consensus.common.leases import Leases
from consensus.encoding import encode
from consensus.limits import MAX_NAME
from consensus.messages import (
    BalanceProof,
    FetchBalance,
    FetchHeaders,
    FetchReceipts,
    Headers,
    Message,
    ReceiptEvidence,
    ReceiptProof,
)
from consensus.parameters import DEFAULT_LIMITS, Limits
from consensus.types import NodeId, Sequence
from nodes.block import Block
from nodes.ledger.store.state import key_bytes
from nodes.light_proofs import evidence_of
from nodes.state_tree import StateTree

QUESTIONS: Final[tuple[type[Message], ...]] = (FetchHeaders, FetchReceipts, FetchBalance)
"""The query types that only light observers send."""
QUESTIONS_PER_INTERVAL: Final = 64
"""The maximum number of responses to one observer within a ``ProofServer``'s ``interval_us``."""
MAX_HEADERS: Final = 64
"""Maximum number of headers returned, or blocks searched for receipts, per response."""
MAX_RECEIPTS: Final = 64
"""The maximum number of receipts per response, unless a single block has more."""


class ProofServer:
    """Answers the queries of ``observers`` from one validator's blocks and states.

    ``blocks(first, last)`` returns the retained blocks in that range. Responses are unsigned.
    """

    def __init__(
        self,
        id_: NodeId,
        chain: bytes,
        observers: Iterable[NodeId],
        interval_us: int,
        blocks: Callable[[Sequence, Sequence], Items[Block]],
        limits: Limits = DEFAULT_LIMITS,
    ) -> None:
        self.leases: Final = Leases(2 * interval_us)
        self.leased: tuple[Sequence, ...] = ()
        """The heights of the checkpoints that were leased when ``settle`` was last called."""
        self._limits: Final = limits
        self._id: Final = id_
        self._chain: Final = chain
        self._observers: Final = frozenset(observers)
        self._blocks: Final = blocks
        self._answers: Final = Answers(interval_us)
        self._trees: Final[dict[Sequence, StateTree]] = {}
        self._table: Final[dict[type[Message], Callable[[int, Any], Message]]] = {
            FetchHeaders: self._answer_headers,
            FetchReceipts: self._answer_receipts,
            FetchBalance: self._answer_balance,
        }

    def keep(self, sequence: Sequence, tree: StateTree) -> None:
        """Retain a checkpoint's state tree, evicting the oldest ones that no observer is using."""
        if not self._observers:  # nobody could ask, so don't spend memory on old trees
            return
        self._trees.pop(sequence, None)
        self._trees[sequence] = tree
        unleased = [height for height in self._trees if height not in self.leased]
        for height in unleased[: -self._limits.trees_kept]:
            del self._trees[height]

    def settle(self, now_us: int) -> tuple[Sequence, ...]:
        """At a new stable checkpoint, record and return the heights that observers still lease."""
        self.leased = self.leases.heights(now_us)
        return self.leased

    def may_ask(self, question: Message, now_us: int) -> bool:
        """Whether a query comes from a configured observer of this chain, within its rate limit."""
        if question.sender not in self._observers or question.chain != self._chain:
            return False
        query_key = (question.TYPE, question.epoch, question.body())
        return self._answers.allow(question.sender, query_key, now_us, QUESTIONS_PER_INTERVAL)

    def answer(self, question: Message, epoch: int, now_us: int) -> Message | None:
        """Build the unsigned response to a query, or None if the query is refused.

        Unavailable data gives an empty response, so that the observer asks another validator.
        """
        if isinstance(question, FetchReceipts | FetchBalance) and not _names_are_bounded(question):
            return None
        if not self.may_ask(question, now_us):
            return None
        # Renew the observer's lease at its present height, so that the blocks whose headers it got
        # are not pruned. The lease moves up only when the observer asks for a newer checkpoint.
        leased = self.leases.height(question.sender, now_us) or question.slot()[1]
        self.leases.grant(question.sender, leased, now_us)
        return self._table[type(question)](epoch, question)

    def _answer_headers(self, epoch: int, question: FetchHeaders) -> Message:
        first = max(question.first, question.last - MAX_HEADERS + 1)
        blocks = self._blocks_between(first, question.last)
        if blocks and blocks[-1].header.height != question.last:
            blocks = ()
        headers = tuple(encode(block.header) for block in blocks)
        return Headers(self._chain, epoch, self._id, question.last, headers)

    def _answer_receipts(self, epoch: int, question: FetchReceipts) -> Message:
        last = min(question.last, question.first + MAX_HEADERS - 1)
        through = question.first - 1
        receipts: list[ReceiptEvidence] = []
        for block in self._blocks_between(question.first, last):
            if block.header.height != through + 1:
                break  # the first blocks of the range were pruned
            evidence = evidence_of(block, question.subject)
            if receipts and len(receipts) + len(evidence) > MAX_RECEIPTS:
                break
            receipts.extend(evidence)
            through += 1
        head = (self._chain, epoch, self._id, question.first, through, question.subject)
        return ReceiptProof(*head, tuple(receipts))

    def _answer_balance(self, epoch: int, question: FetchBalance) -> Message:
        tree = self._trees.get(question.sequence, StateTree())
        key = key_bytes(("balance", question.account, question.asset))
        proof = tree.prove(key)
        levels = tuple((level.bitmap, level.others) for level in proof.levels)
        head = (self._chain, epoch, self._id, question.sequence, question.account, question.asset)
        return BalanceProof(*head, tree.get(key) or b"", levels, proof.neighbour)

    def _blocks_between(self, first: Sequence, last: Sequence) -> Items[Block]:
        return self._blocks(max(1, first), last) if last >= max(1, first) else ()


def _names_are_bounded(question: FetchReceipts | FetchBalance) -> bool:
    """Whether all names in the query are within the length limit."""
    if isinstance(question, FetchReceipts):
        return len(question.subject) <= MAX_NAME
    return len(question.account) <= MAX_NAME and len(question.asset) <= MAX_NAME
