"""Completes a vault's statement of its stock, just before the statement is sent.

In a VAULT_REPORT or VAULT_ATTEST, a vault states how much of a commodity, such as gold, backs its
tokens. Holders *redeem* tokens for the commodity, which lowers the stock. If a statement is
delayed, the ledger must subtract whatever was redeemed after the vault counted its stock. So the
field ``redeemed`` has the total that had been redeemed at the count. That total can't be planned
before the run, because a redemption may fail or be late. The field ``counted_us``, the time of the
count, keeps a delayed statement from replacing a later one.

Before version 12 of the ledger's rules, a VAULT_ATTEST has neither field, and only the ``redeemed``
of a VAULT_REPORT is filled in. Values that a scenario's script states are never overwritten.

For the same reason, the workload ``commodity`` plans each attestation with the vault's opening
stock. Under any rules, what had been redeemed at the count is taken from its bars here.

The vault counts when the statement is due, even if its client is down. If the statement then waits
for an earlier redemption to finish, that redemption is included in the total.

A *step* is one planned transaction. It has a ``place`` if it must keep its order with other steps.
"""

from collections import Counter, defaultdict
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.issuance.stock_statements import dated
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.codes import OK
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import VAULT_STATEMENTS
from scenarios.verbs.register import Register


class _Count(NamedTuple):
    """The redemptions of a series at the moment when a statement was due."""

    at_us: int
    redeemed: int
    delivered: int
    under_way: dict[DispatchStep, int]
    """The redemptions that were due but not yet in a block, with their amounts."""


class StockCounts:
    """Follows the redemptions of each commodity series."""

    def __init__(self, register: Register) -> None:
        self._register: Final = register
        self._redeemed: Final = Counter[str]()
        """Series -> the total redeemed, as the latest block shows it."""
        self._delivered: Final = Counter[str]()
        """Series -> all that has left the vault in this run. Unlike the ledger's total, it includes
        redemptions under rules before version 11."""
        self._under_way: Final = defaultdict[str, dict[DispatchStep, int]](dict)
        self._counts: Final[dict[DispatchStep, _Count]] = {}
        """The count for each statement that has become due."""
        self._sent: Final[dict[tuple[str, bytes], bytes]] = {}
        """(vault, planned statement) -> the statement as it was first completed. Only statements
        with a reference (idempotency key) are kept."""

    def __contains__(self, step: DispatchStep) -> bool:
        return step in self._counts

    def on_due(self, step: DispatchStep) -> None:
        """Note a redemption, or take the count for a statement."""
        if step.plan.type == "COMMODITY_REDEEM" and step.place is not None:
            if isinstance(body := body_of(step.plan), tx.CommodityRedeem):
                self._under_way[body.series][step] = body.amount
        elif step.plan.type in VAULT_STATEMENTS:
            body = body_of(step.plan)
            if isinstance(body, tx.VaultAttest | tx.VaultReport):
                under_way = dict(self._under_way[body.series]) if step.place else {}
                totals = self._redeemed[body.series], self._delivered[body.series]
                self._counts[step] = _Count(step.plan.at_us, *totals, under_way)

    def on_block(self, block: Block) -> None:
        """Update the totals from a block's redemptions, which are then no longer under way."""
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            body = tx.decode_body(request.operation) if receipt.type == "COMMODITY_REDEEM" else None
            if not isinstance(body, tx.CommodityRedeem):
                continue
            # The receipt states the new total, unless it is a refusal or the ledger's rules are
            # older than version 11.
            if total := dict(receipt.data).get("redeemed"):
                self._redeemed[body.series] = int(total)
            self._delivered[body.series] -= dict(receipt.minted).get(body.series, 0)
            under_way = self._under_way[body.series]
            matches = (step for step in under_way if step.operation == request.operation)
            if step := next(matches, None):
                del under_way[step]

    def operation(self, step: DispatchStep) -> bytes:
        """Return the encoded statement of ``step``, completed as of now."""
        planned = tx.decode(step.plan.operation)
        assert planned is not None
        if planned.approvals:  # Changing the body would invalidate these co-signatures.
            return step.plan.operation
        operation = replace(planned, body=self._completed(step, planned.body)).encode()
        if planned.reference:
            # The ledger recognises a repeated transaction only if its content is the same.
            return self._sent.setdefault((step.plan.party, step.plan.operation), operation)
        return operation

    def _completed(self, step: DispatchStep, body: tx.Body) -> tx.Body:
        """Return ``body`` with the bars that were left at the count, and with ``redeemed`` and
        ``counted_us`` set, where the rules have them."""
        assert isinstance(body, tx.VaultAttest | tx.VaultReport), "only these have a count"
        count, awaited = self._counts[step], self._awaited_amount(step)
        redeemed = count.redeemed + awaited
        if isinstance(body, tx.VaultAttest) and step.plan.lists_opening_stock:
            body = replace(body, bars=_bars_left(body.bars, count.delivered + awaited))
        if isinstance(body, tx.VaultReport) and body.amount is not None and step.plan.verb:
            body = replace(body, redeemed=redeemed)  # The verb plans a placeholder.
        rules = RuleSet(self._register.rules_version)
        return dated(body, rules, redeemed=redeemed, counted_us=count.at_us)

    def _awaited_amount(self, step: DispatchStep) -> int:
        """The sum of the successful redemptions that were under way when the statement ``step`` was
        due, and for which it has waited."""
        redeemed = 0
        for redemption, amount in self._counts[step].under_way.items():
            # A statement normally doesn't wait for a holder whose client was down
            # (``last_absent``), so that redemption comes after the count. A statement with
            # ``wait = true``, whose ``ordering`` is "round", does wait.
            was_awaited = step.plan.ordering == "round" or not redemption.last_absent
            if was_awaited and redemption.code == OK:
                redeemed += amount
        return redeemed


def _bars_left(bars: tuple[tx.Bar, ...], delivered: int) -> tuple[tx.Bar, ...]:
    """The bars that remain once the quantity ``delivered`` has been taken from the last ones."""
    left = list(bars)
    while left and delivered >= left[-1].fine_units:
        delivered -= left.pop().fine_units
    if left:
        left[-1] = replace(left[-1], fine_units=left[-1].fine_units - delivered)
    return tuple(left)
