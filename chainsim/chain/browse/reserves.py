"""Works out how far a commodity token is backed by its vault, and describes any shortfall.

A vault reports its stock to the ledger in *statements*, and the ledger keeps the last accepted one
as its *attestation*. The *backing* compares that stock with the tokens outstanding. A *series* is
one token, such as GOLD.

Quantities are in minor units. A parameter ``amount`` is a function that converts such a quantity to
the caller's type, such as ``Amount``. "ppm" is parts per million.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from fractions import Fraction

from chainsim.chain import lookup
from chainsim.chain.browse.values import Amount, Holding, Uncovered
from chainsim.chain.database import Database
from chainsim.chain.state import LedgerState
from chainsim.results.figures.money.shortfalls import STATEMENT_TYPES, StockStatement, statement_of
from chainsim.results.values.reserves import Backing, backing_of
from chainsim.support.text.quantities import format_ppm_percent
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.issuance.commodity import CommodityRedeem
from nodes.ledger.store import kinds
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import PriceFix, Supply

LastStatements = Mapping[str, StockStatement]
"""Series -> the last statement of its vault, whether the ledger accepted it or not."""


def last_statements(statements: Iterable[StockStatement]) -> LastStatements:
    """Keeps the last statement of each series. ``statements`` must be in the chain's order."""
    return {statement.series: statement for statement in statements}


def stored_statements(database: Database) -> LastStatements:
    """Reads each series' last statement from a stored chain. One call serves all series."""
    rows = [row for type_ in STATEMENT_TYPES for row in lookup.receipts(database, type=type_)]
    rows.sort(key=lambda row: row.order)
    statements = (statement_of(row.body, row.code, row.detail, row.data) for row in rows)
    return last_statements(filter(None, statements))


def stock_changes(database: Database, opening: Mapping[str, int]) -> Iterator[tuple[int, str, int]]:
    """Yields (height, series, stock) each time that a vault's stock changes.

    The stock is the quantity that the vault last stated, less later redemptions. A statement counts
    even if the ledger refused it as too small. ``opening`` has the stocks before the first block.
    """
    stock, types = dict(opening), (*STATEMENT_TYPES, "COMMODITY_REDEEM")
    receipts = [row for type_ in types for row in lookup.receipts(database, type=type_)]
    for row in sorted(receipts, key=lambda row: row.order):
        if change := _new_stock(row, stock):
            series, stock[series] = change
            yield row.height, series, stock[series]


def _new_stock(row: lookup.ReceiptRow, stock: dict[str, int]) -> tuple[str, int] | None:
    """(series, new stock) after the statement or redemption in ``row``; None if the receipt changes
    no stock. ``stock`` has each series' stock before the receipt."""
    if isinstance(row.body, CommodityRedeem):
        series = row.body.series
        return (series, max(0, stock.get(series, 0) - row.body.amount)) if row.code == OK else None
    statement = statement_of(row.body, row.code, row.detail, row.data)
    if statement and statement.refused_for is not None:
        return statement.series, statement.stock
    # The ledger's figure is the vault's count, less what has been redeemed since that count.
    if row.code == OK and (statement or row.data["series"] not in stock):
        return row.data["series"], int(row.data["fine_units"])
    return None


def stated_backing[A](
    database: Database, state: LedgerState, series: str, amount: Callable[[int], A]
) -> Backing[A]:
    """The present backing of a series whose vault has stated a stock in the stored blocks."""
    stock = {id_: quantity for _, id_, quantity in stock_changes(database, {})}[series]
    supply = state.get(kinds.SUPPLY, series) or Supply()
    return backing_of(stock, supply.issued - supply.redeemed, amount)


def recorded_backing[A](
    state: LedgerState, series: str, amount: Callable[[int], A]
) -> Backing[A] | None:
    """The backing as the ledger records it; None unless a vault has stated the series' stock."""
    attestation = state.get(kinds.ATTESTATION, series)
    if attestation is None:
        return None
    supply = state.get(kinds.SUPPLY, series) or Supply()
    return backing_of(attestation.fine_units, supply.issued - supply.redeemed, amount)


def refused_backing[A](
    statements: LastStatements, series: str, amount: Callable[[int], A]
) -> Backing[A] | None:
    """The backing according to the vault's last statement, if the ledger refused that statement
    because the stock was too small. The ledger's state has no trace of such a statement."""
    last = statements.get(series)
    # ``refused_for`` is the quantity outstanding that the stock failed to cover.
    if last is None or last.refused_for is None:
        return None
    return backing_of(last.stock, last.refused_for, amount)


def overdrawn_quantity(statements: LastStatements, series: str, redeemed: int) -> int:
    """The quantity that holders have redeemed beyond the vault's stock at its last count.

    ``redeemed`` is the total redeemed so far. The ledger's state doesn't show such an excess, but
    only an empty vault.
    """
    last = statements.get(series)
    if last is None or last.redeemed is None:
        return 0
    # A statement's ``redeemed`` is the total that had been redeemed at the time of its count.
    return max(0, redeemed - last.redeemed - last.stock)


def uncovered_shares(
    holders: Sequence[Holding],
    missing: Amount,
    price: PriceFix | None,
    amount: Callable[[int, str], Amount],
    currency: str,
) -> tuple[Uncovered, ...]:
    """Each holding's share of the ``missing`` quantity, and its value at ``price``, which is in
    ``currency``. Rounding preserves both the total quantity and the total value."""
    shares = _apportion(missing.minor, [holding.balance.minor for holding in holders])
    values: list[Amount | None] = [None] * len(shares)
    if price:
        minor_unit = Fraction(amount(1, currency).major)
        total = round(Fraction(missing.major) * Fraction(price.price_e4, UNIT_E4) / minor_unit)
        values = [amount(minor, currency) for minor in _apportion(total, shares)]
    return tuple(
        Uncovered(holding.account, holding.owner, amount(share, missing.asset), value)
        for holding, share, value in zip(holders, shares, values, strict=True)
    )


def _apportion(total: int, weights: Sequence[int]) -> list[int]:
    """Splits ``total`` in proportion to ``weights``, and rounds up the largest remainders."""
    whole = sum(weights) or 1  # Only a damaged database has a shortfall without holdings.
    parts = [total * weight // whole for weight in weights]
    by_remainder = sorted(range(len(parts)), key=lambda index: -(total * weights[index] % whole))
    for index in by_remainder[: total - sum(parts)]:
        parts[index] += 1
    return parts


def shortfall_text(backing: Backing[Amount] | None, unit: str) -> str:
    """The share that is backed and the quantity that is missing; empty if nothing is."""
    if not (backing and backing.is_short):
        return ""
    share = format_ppm_percent(backing.backed_ppm)
    return f"{share} backed, with {backing.missing.major:,f} {unit} missing"


def refusal_text(backing: Backing[Amount] | None, unit: str) -> str:
    """Describes a result of ``refused_backing`` in a clause; "" for None."""
    if backing is None:
        return ""
    stated = f"{backing.stock.major:,f} of {backing.outstanding.major:,f} {unit}"
    share = format_ppm_percent(backing.backed_ppm)
    return f"the vault last reported only {stated} ({share}), but the ledger refused that"
