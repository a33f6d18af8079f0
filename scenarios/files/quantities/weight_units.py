"""Parses units of weight, such as "kg" or "EUR per 10 g", in a data file's cells, headers and
options.

All sizes are in troy ounces, in which the ledger counts precious metals.
"""

import re
from collections.abc import Callable
from fractions import Fraction
from functools import lru_cache
from typing import Final

import msgspec

from scenarios.files.decoding.extent import CURRENCY_SIGNS
from scenarios.files.quantities.money_words import CURRENCY_WORDS, MONEY, SCALES

_GRAM: Final = 1 / Fraction("31.1034768")
_NAMES: Final = {
    Fraction(1): "oz ozs ozt toz ounce ounces",
    _GRAM / 1000: "mg milligram milligrams",
    _GRAM: "g gm gms gram grams gramme grammes",
    _GRAM * 1000: "kg kgs kilo kilos kilogram kilograms kilogramme kilogrammes",
    _GRAM * 10**6: "tonne tonnes",
    Fraction(3, 8): "tola tolas",
}
_OUNCES: Final = {word: size for size, names in _NAMES.items() for word in names.split()}
WEIGHT: Final = frozenset((*_OUNCES, "fine", "troy", "t"))
"""The words that may occur in a unit of weight. "t" is accepted only as in "oz t" (troy): alone, it
could mean a tonne or a tola (3/8 of a troy ounce)."""
CHOICES: Final = '"oz" (troy), "g", "kg", "tola", or a multiple like "10 g"'

_TOKEN: Final = re.compile(rf"\d+(?:[.,]\d+)*s?|[^\W\d_]+|[/{CURRENCY_SIGNS}]")
_FACTOR: Final = re.compile(r"(?=.*[1-9])[0-9]{1,13}(\.[0-9]{1,9})?")
_BRACKETS: Final = re.compile(r"[(\[](.*?)[)\]]")
_FILLERS: Final = frozenset(("in", "of", "units"))


class WeightUnit(msgspec.Struct, frozen=True):
    """The parts of a text such as "thousand oz" or "EUR per 10 g"."""

    ounces: Fraction | None
    """The named unit in troy ounces; None if the text names none."""
    factor: Fraction
    """The product of the text's numbers, such as the 10 of "10 g"."""
    scale: int | None
    """The value of a word such as "thousand"; None if there is none."""
    currency: tuple[str, ...]
    """The currency codes that the text may mean; empty if it names no currency."""
    is_clear: bool
    """Whether the text has no unknown word and no second unit."""

    @property
    def multiple(self) -> Fraction:
        return self.factor * (self.scale or 1)

    @property
    def symbol(self) -> str:
        return _NAMES[self.ounces or Fraction(1)].split()[0]


def _tokens(text: str) -> list[str]:
    return _TOKEN.findall(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text).casefold())


@lru_cache(maxsize=256)
def weight_unit(text: str) -> WeightUnit:
    """Parse a text that should be a unit and nothing else."""
    sizes: list[Fraction] = []
    factor = Fraction(1)
    scale: int | None = None
    currency: tuple[str, ...] = ()
    is_clear = True
    is_after_per = False
    for word in _tokens(text):
        if word in ("per", "/"):
            is_after_per = True
        elif word in _OUNCES:
            sizes.append(_OUNCES[word])
        elif SCALES.get(word) and is_after_per and not sizes:  # "per thousand oz"
            factor *= SCALES[word]
        elif word in SCALES:
            scale = (scale or 1) * SCALES[word]
        elif _FACTOR.fullmatch(word) and not sizes:  # a number after the unit may be a purity
            factor *= Fraction(word)
        elif word in CURRENCY_WORDS or word == "us":
            currency = currency or CURRENCY_WORDS.get(word, ("USD",))
        elif word not in _FILLERS and word not in WEIGHT:
            is_clear = False
    is_clear = is_clear and len(set(sizes)) < 2
    return WeightUnit(sizes[0] if sizes else None, factor, scale, currency, is_clear)


@lru_cache(maxsize=32)
def header_unit(header: str) -> WeightUnit:
    """Parse the unit in a column's header, such as "Price (EUR per g)". Words outside brackets are
    ignored unless they are a weight or money."""
    inside = _tokens(" ".join(_BRACKETS.findall(header)))
    unit_words = []
    previous = ""
    for word in _tokens(header):
        if word[0].isdigit() and word not in SCALES:
            # A number is a quantity only after "per"; in "Gold 999 g" it may be the purity. The
            # unknown word "unclear" makes the result's ``is_clear`` false.
            unit_words.append(word if previous in ("per", "/") else "unclear")
        elif word in WEIGHT or word in MONEY or word in (*inside, "per", "/"):
            unit_words.append(word)
        previous = word
    return weight_unit(" ".join(unit_words))


def is_weight(text: str) -> bool:
    """Whether a text is a unit of weight, and nothing else."""
    unit = weight_unit(text)
    return unit.is_clear and unit.ounces is not None


def split_units_by_asset(text: str, rewrite: Callable[[str], str] = str) -> tuple[str, str]:
    """Split a unit such as "clean per 100, per g" into its parts for securities and for metal."""
    parts = re.split(r",(?!\d{3})", text)
    of_metal = [part for part in parts if weight_unit(rewrite(part)).ounces]
    return ",".join(part for part in parts if part not in of_metal), " ".join(of_metal)
