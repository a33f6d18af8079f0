"""The words for the unit of a commodity, such as "bbl", and the conversion between weights."""

import re
from fractions import Fraction
from typing import Final

from nodes.ledger.conventions.currencies import OUNCES, UNIT_PLURALS, UnitName

_OTHER_WORDS: Final[dict[UnitName, tuple[str, ...]]] = {
    "ounce": ("oz", "ozt", "ounces", "fine ounce", "troy ounce", "troy ounces"),
    "carat": ("ct",),
    "gram": ("g", "gramme", "grammes"),
    "kilogram": ("kg", "kilo", "kilos"),
    "tonne": ("t", "mt", "metric ton", "metric tons"),  # a plain ton has three sizes
    "pound": ("lb", "lbs"),
    "barrel": ("bbl", "bbls"),
    "bushel": ("bu",),
    "gallon": ("gal",),
    "litre": ("liter", "liters"),
    "cubic metre": ("cubic meter", "cubic meters"),
    "MWh": ("megawatt-hour",),
}
_UNITS: Final = {
    word.casefold(): unit
    for unit, plural in UNIT_PLURALS.items()
    for word in (unit, plural, *_OTHER_WORDS.get(unit, ()))
}
_LONGEST_FIRST: Final = "|".join(sorted(_UNITS, key=len, reverse=True))
_ANY_UNIT: Final = re.compile(rf"(?ai)(?<![a-z])(?:{_LONGEST_FIRST})(?![a-z])")
UNIT_WORDS: Final = frozenset(re.findall("[a-z]+", " ".join(_UNITS)))

_GRAMS: Final = {
    OUNCES: Fraction("31.1034768"),
    "carats": Fraction(1, 5),
    "grams": Fraction(1),
    "pounds": Fraction("453.59237"),
    "kilograms": Fraction(1_000),
    "tonnes": Fraction(1_000_000),
}
"""The plural of each unit of weight -> its grams."""


def unit_named(word: object) -> UnitName | None:
    """The ledger's name of a unit such as "tonnes" or "kg"; None if it has no such unit."""
    return _UNITS.get(word.casefold()) if isinstance(word, str) else None


def split_unit(text: str) -> tuple[str, str]:
    """Split the unit off the end: "5 million bbl" gives ("5 million", "barrels"). The unit is ""
    if there is none."""
    for match in _ANY_UNIT.finditer(text):
        if match.end() == len(text):
            return text[: match.start()].rstrip(), _plural(match[0])
    return text, ""


def replace_units_with_oz(text: str) -> tuple[str, set[str]]:
    """Replace each unit in ``text`` by "oz", so that the parser for weights accepts it. Return the
    new text, and the plurals of the replaced units."""
    return _ANY_UNIT.sub("oz", text), set(map(_plural, _ANY_UNIT.findall(text)))


def size_in(own: str, other: str) -> Fraction | None:
    """The size of one ``other`` in the unit ``own``: ``size_in("grams", "kilograms")`` is 1000.
    None if the units differ and are not both weights."""
    if other == own:
        return Fraction(1)
    return _GRAMS[other] / _GRAMS[own] if other in _GRAMS and own in _GRAMS else None


def _plural(word: str) -> str:
    return UNIT_PLURALS[_UNITS[word.casefold()]]
