"""Sorts the tokens (*series*) for every table, so that a shortened table keeps the important ones.

Tokens that are halted, or whose vault holds too little to back them, come first. Repaid tokens come
last. Within each group, the token with the highest outstanding value comes first, at the ledger's
latest prices and exchange rates. A token that the ledger can't value follows those that it can.
"""

from fractions import Fraction

from chainsim.chain.browse.reserves import LastStatements, recorded_backing, refused_backing
from chainsim.chain.state import LedgerState
from chainsim.support.text.amounts import unit_of
from nodes.ledger.conventions.currencies import USD, decimal_places_of
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.instruments.quotes import fixing_at_rate
from nodes.ledger.store import kinds
from nodes.ledger.store.state import latest_fx_key
from nodes.ledger.values.exchange_rates import DOLLAR_RATE
from nodes.ledger.values.records import Series, Supply


def series_in_order(state: LedgerState, statements: LastStatements) -> list[Series]:
    """All series in the order of tables. The vaults' ``statements`` show the shortfalls that the
    ledger refused to record."""

    def rank(series: Series) -> tuple[bool, bool, Fraction, Fraction, str]:
        supply = state.get(kinds.SUPPLY, series.id) or Supply()
        places = decimal_places_of(unit_of(series), dict(state.genesis.decimals))
        outstanding = Fraction(supply.issued - supply.redeemed, 10**places)
        has_matured = state.get(kinds.REDEEMED, series.id) is not None
        is_repaid = not outstanding and (has_matured or supply.issued > 0)
        value = outstanding * _unit_value(state, series)
        is_troubled = _is_troubled(state, series.id, statements)
        return is_repaid, not is_troubled, -value, -outstanding, series.id

    return sorted(state.entries(kinds.SERIES).values(), key=rank)


def _is_troubled(state: LedgerState, series: str, statements: LastStatements) -> bool:
    """Whether a series is halted, or its vault has stated too small a stock."""
    backing = refused_backing(statements, series, int) or recorded_backing(state, series, int)
    return bool(state.get(kinds.HALTED, series) or (backing and backing.is_short))


def _unit_value(state: LedgerState, series: Series) -> Fraction:
    """The value in the home currency of one unit of a commodity, or of a debt's currency. It is
    zero if a price or an exchange rate is missing."""
    if series.metal:
        price = state.get(kinds.PRICE, series.metal)
        price_e4 = fixing_at_rate(price, state.get(kinds.FX)).price_e4 if price else 0
        return Fraction(price_e4, UNIT_E4)
    home, currency = state.genesis.currency, unit_of(series)
    if currency == home:
        return Fraction(1)
    rate = _per_usd(state, currency)
    return _per_usd(state, home) / rate if rate else Fraction(0)


def _per_usd(state: LedgerState, currency: str) -> Fraction:
    """The units of a currency that a US dollar buys; zero if none was fixed."""
    if currency == USD:
        return DOLLAR_RATE
    fix = state.get(*latest_fx_key(state.genesis, currency))
    return fix.per_usd if fix else Fraction(0)
