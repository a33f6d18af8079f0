"""Fills in the field ``redeemed`` of a vault's stock report, just before the report is sent.

A scenario's ``attest`` action has a vault report how much of a commodity, such as gold, backs its
tokens. Holders *redeem* tokens for the commodity, which lowers the stock. If a report is delayed,
the ledger must subtract whatever was redeemed after the vault counted its stock. So the report
states the total that had been redeemed at the count. That total can't be planned before the run,
because a redemption may fail or be late.

The vault counts when the report is due, even if its client is down. If the report then waits for an
earlier redemption to finish, that redemption is included in the total.

A *step* is one planned transaction. It has a ``place`` if it must keep its order with other steps.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from scenarios.plan.order import body_of


class _Count(NamedTuple):
    """The redemptions of a series at the moment when a report was due."""

    redeemed: int
    under_way: dict[DispatchStep, int]
    """The redemptions that were due but not yet in a block, with their amounts."""


class StockCounts:
    """Follows the redemptions of each commodity series."""

    def __init__(self) -> None:
        self._redeemed: Final = Counter[str]()
        """Series -> the total redeemed, as the latest block shows it."""
        self._under_way: Final = defaultdict[str, dict[DispatchStep, int]](dict)
        self._counts: Final[dict[DispatchStep, _Count]] = {}
        """The count for each report that has become due."""

    def __contains__(self, step: DispatchStep) -> bool:
        return step in self._counts

    def on_due(self, step: DispatchStep) -> None:
        """Note a redemption, or take the count for a report."""
        verb = step.plan.verb
        if step.plan.type == "COMMODITY_REDEEM" and step.place is not None:
            if isinstance(body := body_of(step.plan), tx.CommodityRedeem):
                self._under_way[body.series][step] = body.amount
        elif step.plan.type == "VAULT_REPORT" and verb and verb.spec.attest:
            under_way = dict(self._under_way[verb.series]) if step.place else {}
            self._counts[step] = _Count(self._redeemed[verb.series], under_way)

    def on_block(self, block: Block) -> None:
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            body = tx.decode_body(request.operation) if receipt.type == "COMMODITY_REDEEM" else None
            if not isinstance(body, tx.CommodityRedeem):
                continue
            # The receipt states the new total, unless it is a refusal or the ledger's rules are
            # older than version 11.
            if total := dict(receipt.data).get("redeemed"):
                self._redeemed[body.series] = int(total)
            under_way = self._under_way[body.series]
            matches = (step for step in under_way if step.operation == request.operation)
            if step := next(matches, None):
                del under_way[step]

    def operation(self, step: DispatchStep) -> bytes:
        """Return the encoded report of ``step``, with ``redeemed`` filled in as of now."""
        redeemed, under_way = self._counts[step]
        for redemption, amount in under_way.items():
            # A report normally doesn't wait for a holder whose client was down (``last_absent``),
            # so that redemption comes after the count. With ``wait = true`` ("round"), it does
            # wait.
            was_awaited = step.plan.ordering == "round" or not redemption.last_absent
            if was_awaited and redemption.code == OK:
                redeemed += amount
        planned = tx.decode(step.plan.operation)
        assert planned is not None
        return replace(planned, body=replace(planned.body, redeemed=redeemed)).encode()
