"""Reads how far a commodity is backed, and words what a page must say beside a token."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from chainsim.chain import lookup
from chainsim.chain.browse.values import Amount
from chainsim.chain.database import Database
from chainsim.chain.state import LedgerState
from chainsim.results.figures.money.shortfalls import STATEMENT_TYPES, StockStatement, statement_of
from chainsim.results.values.reserves import Backing, backing_of
from chainsim.support.text.quantities import ppm_percent
from nodes.ledger.store import kinds
from nodes.ledger.values.records import Supply


def stored_statements(database: Database) -> Iterator[StockStatement]:
    """The statements of all vaults in a stored chain, in their order."""
    rows = [row for type_ in STATEMENT_TYPES for row in lookup.receipts(database, type=type_)]
    for row in sorted(rows, key=lambda row: row.order):
        if statement := statement_of(row.body, row.code, row.detail, row.data):
            yield statement


def recorded_backing(
    state: LedgerState, series: str, amount: Callable[[int], Amount]
) -> Backing[Amount] | None:
    """The backing as the ledger records it; None unless a vault has stated the series' stock."""
    attestation = state.get(kinds.ATTESTATION, series)
    if attestation is None:
        return None
    supply = state.get(kinds.SUPPLY, series) or Supply()
    return backing_of(attestation.fine_units, supply.issued - supply.redeemed, amount)


def refused_backing(
    statements: Iterable[StockStatement], series: str, amount: Callable[[int], Amount]
) -> Backing[Amount] | None:
    """The backing by the vault's last statement, if the ledger refused that as too small. The
    ledger's state has no trace of such a statement."""
    own = [statement for statement in statements if statement.series == series]
    if not own or own[-1].refused_for is None:
        return None
    return backing_of(own[-1].stock, own[-1].refused_for, amount)


def overdrawn_quantity(statements: Iterable[StockStatement], series: str, redeemed: int) -> int:
    """By how much the total ``redeemed`` exceeds what the vault had by its last count. The
    ledger's state shows only an empty vault then."""
    own = [statement for statement in statements if statement.series == series]
    if not own or own[-1].redeemed is None:
        return 0
    return max(0, redeemed - own[-1].redeemed - own[-1].stock)


def shortfall_text(backing: Backing[Amount] | None, unit: str) -> str:
    """The share that is backed and the quantity that is missing; empty if nothing is."""
    if not (backing and backing.is_short):
        return ""
    share = ppm_percent(backing.backed_ppm)
    return f"{share} backed, with {backing.missing.major:,f} {unit} missing"


def refusal_text(backing: Backing[Amount] | None, unit: str) -> str:
    """A clause on the value of ``refused_backing``; empty without one."""
    if backing is None:
        return ""
    stated = f"{backing.stock.major:,f} of {backing.outstanding.major:,f} {unit}"
    share = ppm_percent(backing.backed_ppm)
    return f"the vault last reported only {stated} ({share}), but the ledger refused that"
