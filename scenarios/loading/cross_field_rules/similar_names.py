"""Finds names that differ only by accents, punctuation or one typing mistake.

The scenario loader uses this to notice that two spellings probably mean the same city.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Iterator
from typing import Final

_TYPO_LENGTHS: Final = range(4, 40)
"""The lengths of the words that are searched for typos. Shorter ones are labels, as in "site-a"."""


def similar_pairs(names: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield (earlier name, name) for each name that resembles an earlier one."""
    # There may be thousands of names, too many to compare each pair. So two names count as similar
    # if they share one of their ``_typo_patterns``.
    seen: dict[str, str] = {}
    for name in dict.fromkeys(names):
        patterns = list(_typo_patterns(name))
        if earlier := next((seen[pattern] for pattern in patterns if pattern in seen), None):
            yield earlier, name
        for pattern in patterns:
            seen.setdefault(pattern, name)


def _typo_patterns(name: str) -> Iterator[str]:
    """Yield the name without case, accents and punctuation, and then its variants with one mistake.
    "?" stands for any letter."""
    decomposed = unicodedata.normalize("NFKD", name.casefold())
    plain = "".join(char for char in decomposed if not unicodedata.combining(char))
    words = re.findall(r"\d+|[^\W\d_]+", plain)
    bare = "".join(words)
    yield bare
    end = 0
    for word in words:
        start = end
        end += len(word)
        if word.isdecimal() or len(word) not in _TYPO_LENGTHS:
            continue
        for at in range(start, end + 1):  # a missing letter
            yield f"{bare[:at]}?{bare[at:]}"
        for at in range(start, end):  # a wrong or extra letter
            yield f"{bare[:at]}?{bare[at + 1 :]}"
        for at in range(start, end - 1):  # two swapped letters
            yield bare[:at] + bare[at + 1] + bare[at] + bare[at + 2 :]
