"""Rounds amounts as people say them, for sentences, tiles, charts and summary tables."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from nodes.ledger.conventions.currencies import NO_DECIMALS, places_of
from scenarios.values.money import Decimals

_NAMES: Final = {10**6: "million", 10**9: "billion", 10**12: "trillion"}


class Scale(msgspec.Struct, frozen=True):
    """The multiple of an asset in which a table or an axis counts."""

    label: str
    """The text for the header: ``trillion IDR``, ``EUR`` or ``million PKR of PIB-5Y``."""
    minor: int
    """The minor units that a displayed 1 stands for."""
    places: int
    multiple: str = ""
    """The label without the asset: ``million``, or empty."""

    def number(self, minor: int) -> str:
        """An amount without its label, rounded half up. Only zero is shown as zero."""
        steps = (2 * abs(minor) * 10**self.places + self.minor) // (2 * self.minor)
        if minor and not steps:
            return "<0.01" if minor > 0 else ">-0.01"
        whole, part = divmod(steps, 10**self.places)
        digits = f"{whole:,}.{part:0{self.places}d}" if self.places else f"{whole:,}"
        return f"-{digits}" if minor < 0 else digits


def scale_of(
    amounts: Iterable[int], asset: str, unit: str = "", decimals: Decimals = NO_DECIMALS
) -> Scale:
    """The scale that suits the largest of ``amounts``, which are in minor units. Below a million
    it is exact. The other arguments are those of ``amount``."""
    largest, places = max(map(abs, amounts), default=0), places_of(unit or asset, decimals)
    label = f"{unit} of {asset}" if unit and asset else unit or asset
    scale = Scale(label, 10**places, places)
    for size, name in _NAMES.items():
        # An amount that would be rounded to 1,000.00 million is 1.00 billion.
        if largest + scale.minor // (2 * 10**scale.places) >= size * 10**places:
            scale = Scale(f"{name} {label}", size * 10**places, 2, name)
    return scale


def spoken(minor: int, asset: str, unit: str = "", decimals: Decimals = NO_DECIMALS) -> str:
    """Like ``amount``, but rounds a million or more: ``4.00 trillion IDR``."""
    scale = scale_of([minor], asset, unit, decimals)
    return f"{scale.number(minor)} {scale.label}"
