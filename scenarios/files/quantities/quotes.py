"""Reads the unit of a price or an interest rate in a data file, such as "dirty per unit" or "bp".

chainsim keeps such *quotes* in percent, so each unit's *basis* (%, bp, per 1000, …) gives a factor.
"""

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


def quote_to_percent_factor(unit: str, counted: str = "") -> Decimal | None:
    """The multiplier that converts quotes in ``unit`` to percent; None if it names no basis.

    ``counted`` is the option ``units.quantity``. A number in it is the face value of one bond, to
    which a price "per unit" refers.
    """
    factors = {FACTORS[word] for word in unit.split() if word in FACTORS}
    if len(factors) > 1:
        text = f'the unit "{unit}" contradicts itself; use one of %, fraction, bp, per unit'
        raise FileError(text, remedy=Remedy.STATED)
    sizes = [int(word) for word in counted.split() if word.isdecimal() and len(word) < 14]
    size = (prod(sizes) or 1) if "unit" in unit.split() else 1
    return factors.pop() / size if factors else None


def unknown_word(unit: str, known: Collection[str]) -> str:
    """The first word of a quote's unit that is neither a basis nor ``known``; else ""."""
    return next((word for word in unit.split() if word not in known and word not in FACTORS), "")
