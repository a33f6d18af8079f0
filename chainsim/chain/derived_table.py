"""The tables that a chain doesn't store, but which ``browse`` derives and ``export`` writes."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from chainsim.chain.schema import Row


class DerivedTable(NamedTuple):
    """A table that is exported, but not stored. Its ``name`` is valid for a file."""

    name: str
    header: tuple[str, ...]
    rows: Sequence[Row]
    unit: str | None = None
    """The unit of its amounts, if they aren't in minor units as those of the stored tables."""


def distinct_name(wanted: str, taken: set[str], max_length: int) -> str:
    """Makes a name that is valid for a file and a worksheet, and adds it to ``taken``. Both may
    ignore case. A name that is too long loses its middle."""
    name = re.sub(r"[^\w. -]", "_", wanted)
    fitted, number = _shortened(name, max_length), 1
    while fitted.casefold() in taken:
        number += 1
        suffix = f"~{number}"
        fitted = _shortened(name, max_length - len(suffix)) + suffix
    taken.add(fitted.casefold())
    return fitted


def _shortened(name: str, max_length: int) -> str:
    half = (max_length - 1) // 2
    return name if len(name) <= max_length else f"{name[:half]}~{name[-half:]}"
