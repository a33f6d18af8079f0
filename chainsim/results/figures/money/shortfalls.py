"""Finds the *shortfalls* of a run: periods in which a vault held too little to back its tokens.

A *series* of tokens stands for a commodity in a vault, such as gold. The vault states its stock in
two ways. The ledger records a VAULT_REPORT of any size, but refuses a VAULT_ATTEST that is below
the supply of tokens. The refused attestation still tells what the vault has, so it counts here.

A report takes effect here at the time when the vault counted, even if it reached the ledger late or
never. So trades made in the meantime belong to the shortfall. An attestation counts on its arrival,
less what was redeemed on its way. If redemptions overtake a report, the ledger can allow more than
the vault has. The excess counts as missing until the next count.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.results import all_receipts, transaction_body_of
from chainsim.results.history.request_log import Position, RequestRow
from chainsim.results.values.acts import AssetTotal
from chainsim.results.values.reserves import Shortfall, backing_of
from chainsim.results.values.spans import NEVER_US
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import COMMODITY_UNITS
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.outcomes.settled_deals import settled_deals
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_LATE, OK
from nodes.ledger.values.contract_records import data_by_name
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.order import body_of
from scenarios.verbs.spec import ANY_CODE

STATEMENT_TYPES: Final = ("VAULT_ATTEST", "VAULT_REPORT")


class StockStatement(NamedTuple):
    """A vault's statement of its stock of one series. Quantities are in minor units."""

    series: str
    stock: int
    refused_for: int | None = None
    """If the ledger refused the statement as too small: the quantity that was outstanding."""
    redeemed: int | None = None
    """The total that had been redeemed when the vault counted ``stock``; None if it is unstated."""


class _Count(NamedTuple):
    """A statement with the time at which the vault made it."""

    statement: StockStatement
    at_us: int
    is_recorded: bool = False
    """Whether the ledger knows of the statement."""
    is_undelivered: bool = False
    """Whether it is a planned report that never got into a block."""


def statement_of(
    body: tx.Body | None, code: str, detail: str, data: Mapping[str, str]
) -> StockStatement | None:
    """Extracts the vault's statement from a transaction and its receipt. Returns None if it was
    refused for any reason other than the quantity, since its sender may not even be the vault."""
    if isinstance(body, tx.VaultReport):
        # A report without an amount only confirms the ledger's figure, and so is no new count.
        if body.amount is None or code != OK:
            return None
        return StockStatement(body.series, body.amount, redeemed=body.redeemed)
    if code == OK:
        return StockStatement(data["series"], int(data["fine_units"]))
    match body, decode_refusal(detail):
        case tx.VaultAttest(series=series), details.Detail(details.NOT_COVERED, fields):
            return StockStatement(series, fields.amount, fields.other)
    return None


def stock_statements_in(blocks: Iterable[Block]) -> Iterator[StockStatement]:
    """The statements of all vaults in some blocks, in their order."""
    for block in blocks:
        yield from filter(None, (_statement_at(block, receipt) for receipt in block.receipts))


def _statement_at(block: Block, receipt: Receipt) -> StockStatement | None:
    if receipt.type not in STATEMENT_TYPES:
        return None
    body = transaction_body_of(block.batch.requests[receipt.index])
    return statement_of(body, receipt.code, receipt.detail, dict(receipt.data))


def shortfalls_of(
    chain: Sequence[Block],
    rows: Sequence[RequestRow],
    units: Mapping[str, str],
) -> tuple[Shortfall, ...] | None:
    """A run's shortfalls, the worst backed first; None if no vault has stated a stock."""
    # Skip runs without a commodity, because reading a long chain from its file is slow.
    if not any(unit in COMMODITY_UNITS for unit in units.values()):
        return None
    row_at = {row.position: row for row in rows}
    vaults = _Vaults(units, _reported_counts(chain, rows, row_at))
    for block in chain:
        for receipt in all_receipts(block):
            row = row_at.get((receipt.height, receipt.index))
            at_us = row.executed_us if row else None
            vaults.take_counts(block.header.time_us if at_us is None else at_us)
            statement = _statement_at(block, receipt) if receipt.type == "VAULT_ATTEST" else None
            if statement:
                made_us = row.start_us if row else block.header.time_us
                count = _Count(statement, made_us, is_recorded=receipt.code == OK)
                vaults.on_attestation(count, at_us)
            elif vaults.stock and receipt.code == OK:
                vaults.on_business(receipt, at_us)
    vaults.take_counts(NEVER_US)
    if not vaults.stock:
        return None
    shortfalls = (*vaults.lasting.values(), *vaults.ended)
    return tuple(sorted(shortfalls, key=lambda shortfall: shortfall.lowest.backed_ppm))


def _reported_counts(
    chain: Iterable[Block], rows: Iterable[RequestRow], row_at: Mapping[Position | None, RequestRow]
) -> Iterator[_Count]:
    """Yields the counts of the reports in the chain, and then of the planned reports that never got
    into a block."""
    keepers: dict[str, str] = {}  # series -> its vault
    for block in chain:
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            # A count that a later one has overtaken is refused, but it was true in its time.
            if receipt.type not in STATEMENT_TYPES or receipt.code not in (OK, E_LATE):
                continue
            body, row = transaction_body_of(request), row_at.get((receipt.height, receipt.index))
            if isinstance(body, tx.VaultAttest | tx.VaultReport):
                keepers[body.series] = request.sender
            if isinstance(body, tx.VaultReport) and body.amount is not None:
                at_us = _counted_us(body, row.start_us if row else block.header.time_us)
                statement = StockStatement(body.series, body.amount, redeemed=body.redeemed)
                yield _Count(statement, at_us, is_recorded=True)
    for row in rows:
        if row.position or row.is_superseded or not (row.plan and row.plan.type == "VAULT_REPORT"):
            continue
        body = body_of(row.plan)
        if not isinstance(body, tx.VaultReport) or body.amount is None:
            continue
        if keepers.get(body.series) == row.client and row.plan.expect_code in ("", OK, ANY_CODE):
            # For the action `attest`, the redeemed total is only filled in when the report is sent.
            redeemed = None if row.plan.verb else body.redeemed
            statement = StockStatement(body.series, body.amount, redeemed=redeemed)
            yield _Count(statement, _counted_us(body, row.start_us), is_undelivered=True)


def _counted_us(report: tx.VaultReport, due_us: int) -> int:
    """A vault counts when its report is due, unless the report states an earlier time."""
    return due_us if report.counted_us is None else min(report.counted_us, due_us)


class _Vaults:
    """Follows the stock and the supply of each commodity through the receipts of a chain."""

    def __init__(self, units: Mapping[str, str], counts: Iterable[_Count]) -> None:
        self._units: Final = units
        self._pending: Final = defaultdict[str, deque[_Count]](deque)
        """Series -> the reported counts that have not taken effect yet, in order of time."""
        for count in sorted(counts, key=lambda count: count.at_us):
            self._pending[count.statement.series].append(count)
        self._counted_us: Final = Counter[str]()
        """Series -> the time of the last reported count that has taken effect."""
        self._latest: Final[dict[str, _Count]] = {}
        self.stock: Final[dict[str, int]] = {}
        """Series -> its stock; negative if holders have redeemed more than the vault had."""
        self._redeemed: Final = Counter[str]()
        self._changed_us: Final = Counter[str]()
        """Series -> when its stock or supply last changed."""
        # The supply starts at 0: a genesis has no commodity tokens, and minting needs a statement.
        self._supply: Final = Counter[str]()
        self.lasting: Final[dict[str, Shortfall]] = {}
        """Series -> its shortfall that is not over yet."""
        self.ended: Final[list[Shortfall]] = []

    def take_counts(self, now_us: int) -> None:
        """Applies the reported counts up to ``now_us``. A count waits until the chain has reached
        the redemptions that it includes."""
        for series, counts in self._pending.items():
            while counts and counts[0].at_us <= now_us:
                included = counts[0].statement.redeemed or 0
                if included > self._redeemed[series] and now_us < NEVER_US:
                    break
                count = counts.popleft()
                self._counted_us[series] = count.at_us
                self._apply(count, max(count.at_us, self._changed_us[series]))

    def on_attestation(self, count: _Count, at_us: int | None) -> None:
        """Apply an attestation, unless a later count has already been applied."""
        if count.at_us >= self._counted_us[count.statement.series]:
            self._apply(count, at_us)

    def _apply(self, count: _Count, at_us: int | None) -> None:
        series, stock, _, redeemed = count.statement
        if redeemed is not None:
            stock -= self._redeemed[series] - redeemed
        self._latest[series], self.stock[series] = count, stock
        self._update_shortfall(series, at_us)

    def on_business(self, receipt: Receipt, at_us: int | None) -> None:
        """Follow a successful transaction's effect on the supply, the stock and the shortfalls."""
        if any(posting.asset in self.lasting for posting in receipt.postings):
            self._count_deals(receipt)
        for series, change in receipt.minted:
            if series not in self.stock:
                continue
            self._supply[series] += change
            if receipt.type == "COMMODITY_REDEEM":
                self.stock[series] += change
                self._redeemed[series] -= change
            self._update_shortfall(series, at_us)

    def _count_deals(self, receipt: Receipt) -> None:
        """Add what a receipt sold or redeemed to the totals of the ongoing shortfalls."""
        for deal in settled_deals(receipt.type, data_by_name(receipt.data), receipt.postings):
            if not (deal.quantity and (shortfall := self.lasting.get(deal.asset))):
                continue
            if deal.kind in ("trade", "allotment"):
                shortfall = replace(shortfall, sold=shortfall.sold + deal.quantity)
            elif receipt.type == "COMMODITY_REDEEM":
                position = receipt.height, receipt.index
                shortfall = replace(
                    shortfall,
                    redeemed=shortfall.redeemed + deal.quantity,
                    first_redemption=shortfall.first_redemption or position,
                    last_redemption=position,
                )
            self.lasting[deal.asset] = shortfall

    def _update_shortfall(self, series: str, at_us: int | None) -> None:
        """Begin, deepen or end the shortfall of a series whose stock or supply has changed."""
        total = partial(AssetTotal, series, self._units[series])
        stock, supply, count = self.stock[series], self._supply[series], self._latest[series]
        backing = backing_of(max(0, stock), supply, total)
        self._changed_us[series] = at_us or self._changed_us[series]
        shortfall = self.lasting.pop(series, None)
        if stock < supply:
            shortfall = shortfall or Shortfall(lowest=backing, max_missing=0, from_us=at_us)
            self.lasting[series] = replace(
                shortfall,
                lowest=min(shortfall.lowest, backing, key=lambda candidate: candidate.backed_ppm),
                max_missing=max(shortfall.max_missing, supply - stock),
                overdrawn=max(shortfall.overdrawn, -stock),
                is_recorded=shortfall.is_recorded or count.is_recorded,
                is_undelivered=shortfall.is_undelivered or count.is_undelivered,
            )
        elif shortfall:
            is_undelivered = shortfall.is_undelivered or count.is_undelivered
            self.ended.append(
                replace(shortfall, until_us=at_us, is_over=True, is_undelivered=is_undelivered)
            )
