"""Finds the periods in which a vault said that its stock didn't cover a commodity's tokens.

A vault states its stock in two ways. The ledger records a VAULT_REPORT of any size, but refuses a
VAULT_ATTEST below the supply. That refusal still tells what the vault has, so it counts here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.results import all_receipts, body_in
from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.acts import AssetTotal
from chainsim.results.values.reserves import Shortfall, backing_of
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import COMMODITY_UNITS
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.outcomes.settled_deals import settled_deals
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_BACKING, OK
from nodes.ledger.values.receipts import Receipt
from scenarios.tables.expect_spec import ExpectReceipts

STATEMENT_TYPES: Final = ("VAULT_ATTEST", "VAULT_REPORT")


class StockStatement(NamedTuple):
    """What a vault told the ledger that it holds, in minor units."""

    series: str
    stock: int
    refused_for: int | None = None
    """If the ledger refused the statement as too small: the quantity that was outstanding."""


def statement_of(
    body: tx.Body | None, code: str, detail: str, data: Mapping[str, str]
) -> StockStatement | None:
    """The statement in a receipt of the ``STATEMENT_TYPES``. A refusal for any other reason than
    the quantity has none, because its sender may not even be the series' vault."""
    if isinstance(body, tx.VaultReport) and body.amount is None:
        return None  # It only confirms the ledger's figure, and so takes back nothing.
    if code == OK:
        return StockStatement(data["series"], int(data["fine_units"]))
    match body, decode_refusal(detail):
        case tx.VaultAttest(series=series), details.Detail(details.NOT_COVERED, fields):
            return StockStatement(series, fields.amount, fields.other)
    return None


def statements_in(blocks: Iterable[Block]) -> Iterator[StockStatement]:
    """The statements of all vaults in some blocks, in their order."""
    for block in blocks:
        yield from filter(None, (_statement_at(block, receipt) for receipt in block.receipts))


def _statement_at(block: Block, receipt: Receipt) -> StockStatement | None:
    if receipt.type not in STATEMENT_TYPES:
        return None
    body = body_in(block.batch.requests[receipt.index])
    return statement_of(body, receipt.code, receipt.detail, dict(receipt.data))


def shortfalls_of(
    chain: Iterable[Block],
    rows: Iterable[RequestRow],
    units: Mapping[str, str],
    expected: Sequence[ExpectReceipts],
) -> tuple[Shortfall, ...] | None:
    """A run's shortfalls, the lowest share first; None if no vault has stated a stock."""
    # A long chain is read from a file, which only a run with a commodity needs.
    if not any(unit in COMMODITY_UNITS for unit in units.values()):
        return None
    row_at = {row.position: row for row in rows}
    vaults = _Vaults(units)
    for block in chain:
        for receipt in all_receipts(block):
            row = row_at.get((receipt.height, receipt.index))
            statement = _statement_at(block, receipt)
            if statement and (receipt.code == OK or _is_unexpected(row, expected)):
                vaults.on_statement(statement, row.executed_us if row else None)
            elif vaults.stock and receipt.code == OK:
                vaults.on_business(receipt, row.executed_us if row else None)
    if not vaults.stock:
        return None
    shortfalls = (*vaults.lasting.values(), *vaults.ended)
    return tuple(sorted(shortfalls, key=lambda shortfall: shortfall.lowest.backed_ppm))


def _is_unexpected(row: RequestRow | None, expected: Sequence[ExpectReceipts]) -> bool:
    """Whether a refused attestation is a script's own, and the scenario doesn't expect its code.

    A workload or an ``issue`` attests only what it has planned to mint. If others have minted too,
    the ledger refuses that although nothing is missing.
    """
    if not (row and row.plan and row.plan.is_scripted) or row.plan.expect_code == E_BACKING:
        return False
    for bound in expected:
        is_about_row = (bound.tx, bound.code) == (row.type, E_BACKING)
        allows_some = bound.count or bound.min or bound.max
        if is_about_row and allows_some and bound.sender in (None, row.plan.party):
            return False
    return True


class _Vaults:
    """Follows the stock and the supply of each commodity through the receipts of a chain."""

    def __init__(self, units: Mapping[str, str]) -> None:
        self._units: Final = units
        self.stock: Final[dict[str, int]] = {}
        # A commodity is never given at genesis, and is minted only after a statement.
        self._supply: Final = Counter[str]()
        self.lasting: Final[dict[str, Shortfall]] = {}
        self.ended: Final[list[Shortfall]] = []

    def on_statement(self, statement: StockStatement, at_us: int | None) -> None:
        self.stock[statement.series] = statement.stock
        self._review(statement.series, at_us)
        if statement.refused_for is None and (shortfall := self.lasting.get(statement.series)):
            self.lasting[statement.series] = replace(shortfall, is_recorded=True)

    def on_business(self, receipt: Receipt, at_us: int | None) -> None:
        if any(posting.asset in self.lasting for posting in receipt.postings):
            self._count_deals(receipt)
        for series, change in receipt.minted:
            if series not in self.stock:
                continue
            self._supply[series] += change
            if receipt.type == "COMMODITY_REDEEM":
                # After a refused attestation, the ledger hands out more than the vault has.
                self.stock[series] = max(0, self.stock[series] + change)
            self._review(series, at_us)

    def _count_deals(self, receipt: Receipt) -> None:
        for deal in settled_deals(receipt.type, dict(receipt.data), receipt.postings):
            if not (deal.quantity and (shortfall := self.lasting.get(deal.asset))):
                continue
            if deal.kind in ("trade", "allotment"):
                shortfall = replace(shortfall, sold=shortfall.sold + deal.quantity)
            elif receipt.type == "COMMODITY_REDEEM":
                shortfall = replace(shortfall, redeemed=shortfall.redeemed + deal.quantity)
            self.lasting[deal.asset] = shortfall

    def _review(self, series: str, at_us: int | None) -> None:
        """Begin, deepen or end the shortfall of a series whose stock or supply has changed."""
        total = partial(AssetTotal, series, self._units[series])
        backing = backing_of(self.stock[series], self._supply[series], total)
        shortfall = self.lasting.pop(series, None)
        if backing.is_short:
            shortfall = shortfall or Shortfall(lowest=backing, max_missing=0, from_us=at_us)
            self.lasting[series] = replace(
                shortfall,
                lowest=min(shortfall.lowest, backing, key=lambda each: each.backed_ppm),
                max_missing=max(shortfall.max_missing, backing.missing.amount),
            )
        elif shortfall:
            self.ended.append(replace(shortfall, until_us=at_us, is_over=True))
