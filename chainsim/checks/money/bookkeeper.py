"""Keeps the audit's books for a run that checks nothing, but needs a table of settlements."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.checks.money.audit import Audit
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.block import Block
from nodes.ledger.receipts import DVP_SETTLE, NETTING, PAYMENT_EXPIRE, PAYMENT_SETTLE, Receipt

_PAYMENTS: Final = ("PAYMENT_QUEUE", "PAYMENT_CANCEL", NETTING, PAYMENT_SETTLE, PAYMENT_EXPIRE)


class Bookkeeper(Audit):
    """An audit that takes the receipts of queued payments on trust, instead of netting them again.
    All other receipts pass through the audit's rules, which derive what is owed."""

    def _judge_request(self, record: Executed, request: Request, receipt: Receipt) -> None:
        if receipt.type not in _PAYMENTS:
            super()._judge_request(record, request, receipt)

    def _expire(self, record: Executed, block: Block) -> None:
        if self.books.trades:
            super()._expire(record, block)

    def _judge_cycle(self, record: Executed, block: Block) -> None:
        for receipt in block.system_receipts:
            if receipt.type == DVP_SETTLE:
                super()._judge_cycle(record, replace(block, system_receipts=(receipt,)))
            elif receipt.type in _PAYMENTS:
                self.books.post(receipt)
                self._forward(record, receipt)
