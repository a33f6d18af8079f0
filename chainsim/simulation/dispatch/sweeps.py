"""Gives each transfer of a ``move`` its amount: all that is free when the transfer is sent.

The ledger lets a forced transfer take what is frozen. So none is sent out of a frozen account, and
none is under way together with a freeze of its account.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from scenarios.plan.order import body_of
from scenarios.verbs.spec import Leftover


class Sweeps:
    """The freezes that the blocks show, and the orders of authorities that are under way."""

    def __init__(self, funds: Funds) -> None:
        self._funds: Final = funds
        self._freezes: Final[Counter[str]] = Counter()
        """By account or party: the number of orders that freeze it as a whole."""
        self._orders: Final[dict[str, list[DispatchStep]]] = defaultdict(list)
        """By account: the freezes, and the forced transfers of moves, that have been sent."""

    def on_block(self, block: Block) -> None:
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if receipt.type not in ("FREEZE", "UNFREEZE") or receipt.code != OK:
                continue
            transaction = tx.decode(request.operation)
            order = transaction.body if transaction else None
            if isinstance(order, tx.FreezeOrder | tx.UnfreezeOrder) and order.amount is None:
                self._freezes[order.account or order.party] += 1 if receipt.type == "FREEZE" else -1

    def operation(self, step: DispatchStep) -> bytes:
        """The transaction of a move's step as it would be sent now; empty if nothing can move."""
        body, lane = body_of(step.plan), step.plan.lane
        if lane is None or not isinstance(body, tx.Transfer | tx.ForcedTransfer):
            return step.plan.operation
        free = self._funds.free(body.source, body.amount.asset)
        is_frozen = self._freezes[body.source] or self._freezes[lane.customer]
        if not free or (is_frozen and isinstance(body, tx.ForcedTransfer)):
            return b""
        return tx.Transaction(replace(body, amount=tx.Money(body.amount.asset, free))).encode()

    def leftovers(self, step: DispatchStep) -> Iterator[Leftover]:
        """Yield what a transfer of a move that has ended leaves of its holding."""
        body, lane = body_of(step.plan), step.plan.lane
        if lane is None or not isinstance(body, tx.Transfer | tx.ForcedTransfer):
            return
        account, asset = body.source, body.amount.asset
        # A real client may report a success before its block has changed the balance.
        if step.code != OK and (free := self._funds.free(account, asset)):
            is_frozen = self._freezes[account] or self._freezes[lane.customer]
            yield Leftover(account, asset, free, "frozen" if is_frozen else "free")
        for partition in ("frozen", "reserved"):
            if amount := self._funds.bound[account, asset, partition]:
                yield Leftover(account, asset, amount, partition)
        if step.code == OK and asset in lane.recorded:
            yield Leftover(account, asset, 0, "coupon")

    def on_offered(self, step: DispatchStep) -> None:
        if account := _ordered_account(step):
            self._orders[account].append(step)

    def rival(self, step: DispatchStep) -> DispatchStep | None:
        """For a forced transfer, a freeze of its account that is under way, and vice versa."""
        for other in self._orders.get(_ordered_account(step), ()):
            if other.state == "sent" and other.plan.type != step.plan.type:
                return other
        return None


def _ordered_account(step: DispatchStep) -> str:
    """The account that a step freezes, or that a move empties by order; else empty."""
    if step.plan.type != "FREEZE" and not step.plan.is_move:
        return ""
    match body_of(step.plan):
        case tx.FreezeOrder(account=account) | tx.ForcedTransfer(source=account):
            return account
    return ""
