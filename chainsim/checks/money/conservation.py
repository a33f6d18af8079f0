"""Money is neither created nor lost: all postings add up to the ledger's balances.

Each transaction's receipt lists its *postings*, the changes that it made to balances. For each
asset they must sum to what was minted less what was burned. No supply may fall below zero, and no
*partition* (the free, reserved, frozen or pledged part) of any balance. Every honest validator's
final balances must match the postings (ledger invariants 1 to 3).
"""

from itertools import chain

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext, LedgerStatus, RunEnd
from chainsim.checks.results import ChainProperty, all_receipts, label
from chainsim.trace.records import Executed
from consensus.types import NodeId, Sequence
from nodes.block import Block
from nodes.ledger.values.receipts import Posting, Receipt
from nodes.ledger.values.records import BalanceKey


class Conservation(ChainProperty):
    """Checks that supply changes only by minting and burning, and that no account is overdrawn."""

    name = "conservation"
    phrase = "money or securities appeared or vanished"
    kind = "money"

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._balances: dict[BalanceKey, int] = dict(context.opening)
        self._supply: dict[str, int] = {}
        for (_, asset, _), amount in context.opening.items():
            self._supply[asset] = self._supply.get(asset, 0) + amount
        self._postings = 0
        self._height: Sequence = 0
        self._past: dict[Sequence, list[Posting]] = {}
        """The postings by height, which are undone to check lagging validators."""
        self._forgotten: Sequence = 0
        """The highest height pruned from the undo log."""

    def on_block(self, record: Executed, block: Block) -> None:
        undo = self._past[record.sequence] = []
        for receipt in all_receipts(block):
            self._apply(record, receipt)
            undo += receipt.postings
        self._height = record.sequence

    def _apply(self, record: Executed, receipt: Receipt) -> None:
        if not receipt.postings and not receipt.minted:
            return
        sums: dict[str, int] = {}
        has_dipped = False
        self._postings += len(receipt.postings)
        for posting in receipt.postings:
            key = (posting.account, posting.asset, posting.partition)
            self._balances[key] = after = self._balances.get(key, 0) + posting.delta
            if not after:
                del self._balances[key]
            has_dipped |= after < 0
            sums[posting.asset] = sums.get(posting.asset, 0) + posting.delta
        if has_dipped:  # a later posting of the same receipt may have made up for it
            for posting in receipt.postings:
                key = (posting.account, posting.asset, posting.partition)
                if self._balances.get(key, 0) < 0:
                    left = self.shown(self._balances[key], posting.asset)
                    self._wrong(record, receipt, "overdraws {} to {}", "/".join(key), left)
        minted: dict[str, int] = {}
        for asset, amount in receipt.minted:
            minted[asset] = minted.get(asset, 0) + amount
        for asset in {**sums, **minted}:
            moved, made = sums.get(asset, 0), minted.get(asset, 0)
            if moved != made:
                amounts = self.shown(moved, asset), self.shown(made, asset)
                self._wrong(record, receipt, "posts {} but minted {}", *amounts)
            self._supply[asset] = self._supply.get(asset, 0) + made
            if self._supply[asset] < 0:
                left = self.shown(self._supply[asset], asset)
                self._wrong(record, receipt, "leaves a supply of {}", left)

    def _wrong(self, record: Executed, receipt: Receipt, what: str, *amounts: str) -> None:
        self.fail_at(record, Text("{} {}", label(receipt), Text(what, *amounts)))

    def forget(self, last: Sequence) -> None:
        self._past = {height: undo for height, undo in self._past.items() if height > last}
        self._forgotten = last

    def at_end(self, end: RunEnd) -> None:
        for node, ledger in sorted(end.ledgers.items()):
            # Skip a ledger whose last block is not yet in the trace, or that fell back below the
            # pruned undo log after losing blocks.
            known = self._forgotten <= ledger.height <= self._height
            if node in self.context.honest and known:
                self._compare(end.at_us, node, ledger)

    def _compare(self, at_us: int, node: NodeId, ledger: LedgerStatus) -> None:
        rebuilt = self._balances_at(ledger.height)
        held = ledger.balances
        if held == rebuilt:
            return
        wrong = [key for key in chain(rebuilt, held) if held.get(key, 0) != rebuilt.get(key, 0)]
        if wrong:
            key = min(wrong)
            stored, expected = (self.shown(side.get(key, 0), key[1]) for side in (held, rebuilt))
            template = "holds {} in {}, but the postings in the run's chain sum to {}"
            what = Text(template, stored, "/".join(key), expected)
            self.fail(at_us, node, ledger.height, what)

    def _balances_at(self, height: Sequence) -> dict[BalanceKey, int]:
        balances = self._balances if height == self._height else dict(self._balances)
        for undone in range(self._height, height, -1):
            for posting in self._past.get(undone, ()):
                key = (posting.account, posting.asset, posting.partition)
                balances[key] = balances.get(key, 0) - posting.delta
        return balances

    def empty(self) -> str:
        return "" if self._postings else "no money or security moved"

    def held(self) -> str:
        assets = ", ".join(sorted(self._supply)) or "no asset"
        return f"{self._postings:,} postings balance and no account is overdrawn ({assets})"
