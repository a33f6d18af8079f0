"""Light observers accept only data that honest validators executed (PBFT rule 29).

Headers and receipts must be in the honest chain, and a balance must equal the genesis balance plus
all postings up to its height.
"""

from __future__ import annotations

from chainsim.checks.base import Check, short
from chainsim.checks.context import BalanceKey, CheckContext
from chainsim.checks.results import all_receipts
from chainsim.trace.records import Executed, Proven, Record
from consensus.types import Digest, Sequence
from nodes.block import Block
from nodes.ledger.receipts import Receipt

PARTITIONS = ("free", "reserved", "frozen")


class LightObservers(Check):
    """Checks the headers, receipts and balances that light observers accept."""

    name = "light-observers"
    phrase = "an outside observer was made to believe something false"
    needs = "certificates"

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self.subscribes = (Executed, Proven) if context.watchers else ()
        self._headers: dict[Sequence, Digest] = {}
        self._receipts: dict[Digest, Receipt] = {}
        self._moves: dict[BalanceKey, list[tuple[Sequence, int]]] = {}
        self._compared: dict[str, set[tuple[object, ...]]] = {
            what: set() for what in ("blocks", "receipt", "balance")
        }
        """Distinct (observer, subject) pairs by kind of proof, as in ``results.observers``."""

    def on_record(self, record: Record) -> None:
        if type(record) is Executed:
            if record.node in self.context.honest and record.sequence not in self._headers:
                self._headers[record.sequence] = record.header_hash
                if record.block is not None:
                    self._keep(record.block)
        elif type(record) is Proven and record.node in self.context.watchers:
            problem = self._problem(record)
            self._compared[record.what].add((record.node, *record.subject))
            if problem:
                self.fail_at(record, problem)

    def _keep(self, block: Block) -> None:
        for receipt in all_receipts(block):
            self._receipts[receipt.digest] = receipt
            for posting in receipt.postings:
                key = posting.account, posting.asset, posting.partition
                self._moves.setdefault(key, []).append((block.header.height, posting.delta))

    def _problem(self, record: Proven) -> str:
        if record.what == "blocks":
            return self._block_problem(record)
        if record.what == "receipt":
            return self._receipt_problem(record)
        held = tuple(
            self._balance((record.account, record.asset, partition), record.sequence)
            for partition in PARTITIONS
        )
        if held == record.amounts:
            return ""
        believed, true = (
            ", ".join(
                f"{self.shown(amount, record.asset)} {partition}"
                for amount, partition in zip(amounts, PARTITIONS, strict=False)
            )
            for amounts in (record.amounts, held)
        )
        return f"accepted that {record.account} holds {believed}; it is {true}"

    def _block_problem(self, record: Proven) -> str:
        header = self._headers.get(record.sequence)
        if header is None:
            return f"accepted header {short(record.digest)}; no honest validator executed it"
        if header != record.digest:
            return f"accepted header {short(record.digest)}; it is {short(header)}"
        return ""

    def _receipt_problem(self, record: Proven) -> str:
        receipt = self._receipts.get(record.digest)
        if receipt is None or receipt.height != record.sequence:
            return f"accepted receipt {short(record.digest)}, which no honest validator made"
        concerned = [receipt.client, *(posting.account for posting in receipt.postings)]
        if record.account not in concerned:
            return f"accepted that receipt {short(record.digest)} is of {record.account}"
        return ""

    def _balance(self, key: BalanceKey, height: Sequence) -> int:
        moved = sum(delta for at, delta in self._moves.get(key, ()) if at <= height)
        return self.context.opening.get(key, 0) + moved

    def empty(self) -> str:
        return "" if self.context.watchers else "no light observer takes part"

    def held(self) -> str:
        blocks, receipts, balances = map(len, self._compared.values())
        count = len(self.context.watchers)
        observers = "1 observer" if count == 1 else f"{count} observers"
        return (
            f"{receipts} receipts, {balances} balances and {blocks} headers proven to "
            f"{observers} are as executed"
        )
