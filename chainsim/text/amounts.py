"""Formats amounts, which the ledger counts in minor units, in the major units that people use."""

from __future__ import annotations

from typing import Final

from nodes.ledger.currencies import CURRENCIES
from nodes.ledger.records import Series
from nodes.ledger.transactions import SeriesDefine

OUNCES: Final = "fine ounces"
"""The unit of a commodity, which the ledger counts in thousandths."""


def unit_of(series: Series | SeriesDefine) -> str:
    """The unit of a series' quantities: the currency of its face value, or ``OUNCES``."""
    return OUNCES if series.metal else series.currency


def amount(minor: int, asset: str, unit: str = "") -> str:
    """Formats cash as ``1,000.00 PHP``. A series needs its ``unit``, a currency or ``OUNCES``:
    ``1,000,000.00 PHP of RTB-31``. An asset that is neither has no decimal places."""
    places = 3 if unit == OUNCES else CURRENCIES.get(unit or asset, 0)
    whole, part = divmod(abs(minor), 10**places)
    number = f"{'-' if minor < 0 else ''}{whole:,}" + (f".{part:0{places}d}" if places else "")
    return f"{number} {unit} of {asset}" if unit else f"{number} {asset}"
