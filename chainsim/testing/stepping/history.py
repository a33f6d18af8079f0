"""Collects what has happened in a test's simulated cluster, so that the test can ask about it.

The simulation emits a *trace* of records. From it, ``History`` derives each validator's chain, the
results that clients accepted, and the ledger's code (such as ``OK``) for each request.
"""

from collections.abc import Container, Iterable
from typing import Final

from chainsim.checks.results import outcome_of
from chainsim.testing.stepping.messages import MessageTable
from chainsim.trace.records import Executed, Installed, NodeChanged, Reached, Record
from chainsim.trace.records import Final as FinalRecord
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from nodes.ledger.transactions import Transaction, decode
from nodes.ledger.values.contract_records import RESULT
from nodes.ledger.values.receipts import Receipt
from scenarios.values.client_ids import party_of

Name = tuple[bytes, str, int]
"""Identifies a request: (operation, party, request number)."""
_FOLLOWED: Final = frozenset((Executed, Installed, FinalRecord, NodeChanged))
"""The records that change chains or results. ``Installed`` means that a snapshot was adopted."""


class History:
    """The trace records of a cluster, and the chains and request results derived from them."""

    def __init__(self, read_flights: set[int]) -> None:
        self.records: Final[list[Record]] = []
        self.messages: Final = MessageTable(self.records, read_flights)
        self.final: Final[list[tuple[str, int]]] = []
        """The party and number of each request whose result its client has accepted, in order."""
        self.replayed: Final[list[Reached]] = []
        """The protocol events, such as "committed", that a validator emitted again while it
        replayed its disk after a restart."""
        self.codes: Final[dict[Name, str]] = {}
        """The code of each executed request's receipt."""
        self.answers: Final[dict[tuple[NodeId, int], FinalRecord]] = {}
        """The results, by client and request number."""
        self.payments: Final[dict[tuple[str, int], str]] = {}
        """The ids of queued payments, by party and request number."""
        self.returned: Final[dict[tuple[str, int | None, int | None], str]] = {}
        """The JSON of what each call of a contract returned, by party, request number and
        height. After a fork, it is the value on the branch from which the client got its result."""
        self.heights: Final[dict[NodeId, Sequence]] = {}
        """The height of each validator's latest durable block."""
        self._chains: Final[dict[NodeId, dict[Sequence, Block]]] = {}
        self._blocks: Final[dict[Digest, Block]] = {}
        """The blocks that any validator executed, by the hash of their header."""
        self._tips: Final[dict[NodeId, Digest]] = {}
        """The hash of each validator's latest block."""
        self._held: Final[dict[tuple[NodeId, Digest], None]] = {}
        """(validator, hash) of each block that has ever been a validator's latest."""
        self._restarted: Final[set[NodeId]] = set()
        """The validators that have added nothing to their chain since a restart."""
        self._operations: Final[dict[tuple[str, int], bytes]] = {}

    def add(self, record: Record) -> None:
        """Add the next trace record."""
        self.records.append(record)
        if type(record) in _FOLLOWED:  # most records are votes and writes
            self.follow(record)

    def follow(self, record: Record) -> None:
        """Update the chains and results, without adding ``record`` to the trace."""
        if isinstance(record, Executed | Installed):
            self._tips[record.node] = record.header_hash
            self._held[record.node, record.header_hash] = None
            self.heights[record.node] = record.sequence
            if not record.replayed:
                self._restarted.discard(record.node)
        if isinstance(record, Executed) and record.block is not None:
            self._on_executed(record.node, record.block)
        elif isinstance(record, FinalRecord):
            self.answers[record.node, record.number] = record
            self.final.append((party_of(record.node), record.number))
            if record.via:
                self._take_value_from(record.via, record)
        elif isinstance(record, NodeChanged) and record.state == "up":
            self._chains.pop(record.node, None)
            if self._tips.pop(record.node, None):
                self._restarted.add(record.node)

    def transaction(self, party: str, number: int) -> Transaction | None:
        """The transaction of an executed request."""
        return decode(self.operation(party, number))

    def operation(self, party: str, number: int) -> bytes:
        """The encoded transaction of a request; empty until it is executed."""
        return self._operations.get((party, number), b"")

    def chain(self, node: NodeId) -> tuple[Block, ...]:
        """The blocks that a validator executed since its last boot, including replayed ones."""
        blocks = self._chains.get(node, {})
        return tuple(blocks[height] for height in sorted(blocks))

    def ancestry(self, node: NodeId, above: Sequence = 0, live_tip: Digest = b"") -> list[Block]:
        """Returns a validator's chain above height ``above``, including blocks that it skipped by
        installing a snapshot. The blocks are found by parent hash, so a fork can't mix them up.

        ``live_tip`` is the hash of the running validator's latest block, if the caller knows it.
        """
        blocks = []
        block = self._blocks.get(self._tips.get(node, b""))
        if node in self._restarted:
            # A restarted node has loaded its stored chain before the trace shows that.
            block = self._blocks.get(live_tip, block)
        while block is not None and block.header.height > above:
            blocks.append(block)
            block = self._blocks.get(block.header.parent)
        return blocks[::-1]

    def blocks_of(self, nodes: Container[NodeId]) -> Iterable[Block]:
        """The blocks that any of ``nodes`` has ever had in its chain, in no order. They include
        those that it skipped by installing a snapshot."""
        blocks: dict[Digest, Block] = {}
        for node, tip in self._held:
            hash_ = tip
            while node in nodes and hash_ in self._blocks and hash_ not in blocks:
                blocks[hash_] = self._blocks[hash_]
                hash_ = blocks[hash_].header.parent
        return blocks.values()

    def _take_value_from(self, node: NodeId, answer: FinalRecord) -> None:
        """Give an answered call the value that it has in the chain of its entry node. A reply has
        no value, and another branch may have the same call at the same height."""
        outcome, request = outcome_of(answer.result), (party_of(answer.node), answer.number)
        block = self._chains.get(node, {}).get(outcome.height) if outcome else None
        if block is None:
            return
        for receipt in block.receipts:
            if (receipt.client, receipt.number) == request and (value := returned_by(receipt)):
                self.returned[*request, receipt.height] = value

    def _on_executed(self, node: NodeId, block: Block) -> None:
        self._chains.setdefault(node, {})[block.header.height] = block
        self._blocks.setdefault(block.header.hash, block)
        for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
            self._operations.setdefault((request.sender, request.number), request.operation)
            name = (request.operation, request.sender, request.number)
            self.codes.setdefault(name, receipt.code)
            if receipt.data and (payment := dict(receipt.data).get("payment")):
                self.payments[request.sender, request.number] = payment
            if receipt.type == "CONTRACT_CALL" and (value := returned_by(receipt)):
                self.returned.setdefault((request.sender, request.number, receipt.height), value)


def returned_by(receipt: Receipt) -> str | None:
    """The JSON of what a call of a contract returned; None for other requests."""
    return dict(receipt.data).get(RESULT) if receipt.type == "CONTRACT_CALL" else None
