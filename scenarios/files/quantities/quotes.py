"""Reads the unit of a price or a rate, such as "dirty per unit" or "bp"."""

from __future__ import annotations

from collections.abc import Collection
from decimal import Decimal
from math import prod
from typing import Final

from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.quantities.money_words import CURRENCY_WORDS

PERCENT: Final = frozenset(
    ("%", "per", "100", "pct", "percent", "cent", "in", "of", "par", *CURRENCY_WORDS)
)
"""The words that may be part of the unit of a price per 100."""
FACTORS: Final = {
    **dict.fromkeys(("%", "100", "pct", "percent", "cent"), Decimal(1)),
    "fraction": Decimal(100), "unit": Decimal(100), "1000": Decimal("0.1"),
    "bp": Decimal("0.01"), "bps": Decimal("0.01"),
}  # fmt: skip
"""Multipliers that convert a quote to percent."""
BASES: Final = '"per 100" of face value, "per 1000", or "per unit", as for shares'


def factor_of(unit: str, counted: str = "") -> Decimal | None:
    """The multiplier that converts quotes in ``unit`` to percent; None if it names no basis.
    ``counted`` is the option that may give the face value of one bond, which is then the unit."""
    factors = {FACTORS[it] for it in unit.split() if it in FACTORS}
    if len(factors) > 1:
        text = f'the unit "{unit}" contradicts itself; use one of %, fraction, bp, per unit'
        raise FileError(text, remedy=Remedy.STATED)
    sizes = [int(it) for it in counted.split() if it.isdecimal() and len(it) < 14]
    size = (prod(sizes) or 1) if "unit" in unit.split() else 1
    return factors.pop() / size if factors else None


def unknown_word(unit: str, known: Collection[str]) -> str:
    """The first word of a quote's unit that is neither a basis nor ``known``; else ""."""
    return next((it for it in unit.split() if it not in known and it not in FACTORS), "")
