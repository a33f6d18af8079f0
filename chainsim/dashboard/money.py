"""Data for the money panel: balances derived from receipts, and status read from the ledger.

``Money`` sums each block's postings and mints independently of the ledger, so that balances can be
compared with the issued supply. It also tracks delivery-versus-payment (DvP) trades.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from chainsim.results.settlement import DVP_STEPS, cancelled_by
from nodes.block import Block
from nodes.ledger.receipts import Receipt


class Money:
    """Balances, supply and trade counts derived from block receipts; amounts in minor units."""

    def __init__(self, opening: Mapping[tuple[str, str, str], int]) -> None:
        self.held: Final[dict[tuple[str, str], int]] = {}
        """(account, asset) -> balance summed over all partitions."""
        self.total: Final[dict[str, int]] = {}
        """Asset -> sum of all account balances."""
        self.issued: Final[dict[str, int]] = {}
        """Asset -> amount minted minus amount burned."""
        self.dvp: Final[dict[str, int]] = dict.fromkeys(DVP_STEPS.values(), 0)
        self.half_settled = 0
        """DvPs of which only one asset moved: must stay 0."""
        self.overdrawn = 0
        """Balances below zero: must stay 0."""
        self.refused = 0
        for (account, asset, _), amount in opening.items():
            self._move(account, asset, amount)
            self.issued[asset] = self.issued.get(asset, 0) + amount

    @property
    def open_dvps(self) -> int:
        """Number of DvP trades proposed but not yet settled, cancelled or expired."""
        done = self.dvp["settled"] + self.dvp["cancelled"] + self.dvp["expired"]
        return self.dvp["proposed"] - done

    def unequal(self) -> list[str]:
        """Assets whose balances don't sum to the issued supply; must be empty."""
        return [
            asset
            for asset in {**self.issued, **self.total}
            if self.issued.get(asset, 0) != self.total.get(asset, 0)
        ]

    def on_block(self, block: Block) -> None:
        """Applies the receipts of a new block."""
        for receipt in (*block.system_receipts, *block.receipts):
            if receipt.code != "OK":
                self.refused += 1
                continue
            if receipt.postings or receipt.minted:
                self._post(receipt)
            self.dvp["cancelled"] += cancelled_by(receipt)
            step = DVP_STEPS.get(receipt.type)
            if step is not None:
                self.dvp[step] += 1
                if step == "settled" and len({p.asset for p in receipt.postings}) != 2:
                    self.half_settled += 1

    def _post(self, receipt: Receipt) -> None:
        for posting in receipt.postings:
            self._move(posting.account, posting.asset, posting.delta)
        for posting in receipt.postings:
            if self.held[posting.account, posting.asset] < 0:
                self.overdrawn += 1
        for asset, amount in receipt.minted:
            self.issued[asset] = self.issued.get(asset, 0) + amount

    def _move(self, account: str, asset: str, amount: int) -> None:
        self.held[account, asset] = self.held.get((account, asset), 0) + amount
        self.total[asset] = self.total.get(asset, 0) + amount
