"""Shortens the lists of names in errors, warnings and summaries."""

from collections.abc import Iterable
from typing import Final

MAX_LISTED: Final = 8
"""The maximum number of names in one list."""


def capped(items: Iterable[str], limit: int, rest: str = "and {:,} more") -> list[str]:
    """The first ``limit`` items, followed by ``rest`` with the number of the others, if any."""
    every = list(items)
    if len(every) <= limit:
        return every
    return [*every[:limit], rest.format(len(every) - limit)]


def join_capped(
    names: Iterable[object], limit: int = MAX_LISTED, rest: str = " and {:,} more"
) -> str:
    """Join the first ``limit`` names with commas, and append ``rest`` as ``capped`` does."""
    texts = capped(map(str, names), limit, rest)
    return ", ".join(texts[:limit]) + "".join(texts[limit:])
