"""Formats amounts, which the ledger counts in minor units, in the major units that people use."""

from __future__ import annotations

from typing import Final

from nodes.ledger.currencies import CURRENCIES
from nodes.ledger.genesis import Genesis
from nodes.ledger.records import Series
from nodes.ledger.transactions import SeriesDefine
from scenarios.units import NO_DECIMALS, Decimals, places_of

OUNCES: Final = "fine ounces"
"""The unit of a commodity, which the ledger counts in thousandths."""


def unit_of(series: Series | SeriesDefine) -> str:
    """The unit of a series' quantities: the currency of its face value, or ``OUNCES``."""
    return OUNCES if series.metal else series.currency


def tokens_of(genesis: Genesis) -> Decimals:
    """The decimal places of every token of a chain, including those in whole units."""
    stated = dict(genesis.decimals)
    return {code: stated.get(code, 0) for code in genesis.currencies if code not in CURRENCIES}


def amount(minor: int, asset: str, unit: str = "", decimals: Decimals = NO_DECIMALS) -> str:
    """Formats cash as ``1,000.00 PHP``. A series needs its ``unit``, a currency or ``OUNCES``:
    ``1,000,000.00 PHP of RTB-31``. A token needs the chain's ``decimals``."""
    places = 3 if unit == OUNCES else places_of(unit or asset, decimals)
    whole, part = divmod(abs(minor), 10**places)
    number = f"{'-' if minor < 0 else ''}{whole:,}" + (f".{part:0{places}d}" if places else "")
    return f"{number} {unit} of {asset}" if unit and asset else f"{number} {unit or asset}"
