"""Rounds large amounts to millions, billions or trillions, for sentences, charts and tables.

Amounts arrive as integers in minor units, such as cents. A ``Scale`` lets all numbers of a column
or an axis share one multiple, which the header names.
"""

from collections.abc import Iterable
from typing import Final

import msgspec

from nodes.ledger.conventions.currencies import NO_DECIMALS, decimal_places_of
from scenarios.values.money import Decimals

_NAMES: Final = {10**6: "million", 10**9: "billion", 10**12: "trillion"}


class Scale(msgspec.Struct, frozen=True):
    """The unit in which a table column or a chart axis shows amounts, such as millions of EUR."""

    label: str
    """The text for the header: ``trillion IDR``, ``EUR`` or ``million PKR of PIB-5Y``."""
    minor: int
    """The number of minor units in one displayed unit: 100,000,000 cents for ``million EUR``."""
    places: int
    """The number of decimal places shown."""
    multiple: str = ""
    """The label without the asset: ``million``, or empty."""

    def number(self, minor: int) -> str:
        """Formats an amount without its label, rounded half up. An amount that would be rounded to
        zero is shown as ``<0.01``."""
        # The amount in units of the last digit shown.
        steps = (2 * abs(minor) * 10**self.places + self.minor) // (2 * self.minor)
        if minor and not steps:
            return "<0.01" if minor > 0 else ">-0.01"
        whole, part = divmod(steps, 10**self.places)
        digits = f"{whole:,}.{part:0{self.places}d}" if self.places else f"{whole:,}"
        return f"-{digits}" if minor < 0 else digits


def scale_of(
    amounts: Iterable[int], asset: str, unit: str = "", decimals: Decimals = NO_DECIMALS
) -> Scale:
    """Returns the scale that suits the largest of ``amounts``. Below a million, nothing is rounded.

    ``unit`` is the unit of a security's or commodity's quantity, such as the currency of its face
    value. ``decimals`` has the decimal places of the currencies that the scenario defines.
    """
    largest, places = max(map(abs, amounts), default=0), decimal_places_of(unit or asset, decimals)
    label = f"{unit} of {asset}" if unit and asset else unit or asset
    scale = Scale(label, 10**places, places)
    for size, name in _NAMES.items():
        # An amount that would be rounded to 1,000.00 million is 1.00 billion.
        if largest + scale.minor // (2 * 10**scale.places) >= size * 10**places:
            scale = Scale(f"{name} {label}", size * 10**places, 2, name)
    return scale


def spoken(minor: int, asset: str, unit: str = "", decimals: Decimals = NO_DECIMALS) -> str:
    """Formats one amount with its asset, rounded if it is a million or more: ``4.00 trillion IDR``.
    The other arguments are those of ``scale_of``."""
    scale = scale_of([minor], asset, unit, decimals)
    return f"{scale.number(minor)} {scale.label}"
