"""Shortens the lists of names in errors, warnings and summaries."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

MAX_LISTED: Final = 8
"""The maximum number of names in one list."""


def listed(names: Iterable[object], limit: int = MAX_LISTED) -> str:
    """Join the first ``limit`` names with commas, and count the rest."""
    texts = list(map(str, names))
    rest = f" and {len(texts) - limit:,} more" if len(texts) > limit else ""
    return ", ".join(texts[:limit]) + rest
