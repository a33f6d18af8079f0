"""Finds names that differ only by accents, punctuation or one typing mistake.

The scenario loader uses this to notice that two spellings probably mean the same city or party.
"""

import re
import unicodedata
from collections.abc import Iterable, Iterator
from typing import Final

from scenarios.errors import is_mistyped
from scenarios.syntax.party_names import letters

_TYPO_LENGTHS: Final = range(4, 40)
"""The lengths of the words that are searched for typos. Shorter ones are labels, as in "site-a"."""
_LABEL: Final = re.compile(r"(?<![A-Z])[A-Z]{1,5}(?![A-Za-z])|\b[a-z]\b|[\W_]")
"""Matches punctuation, and what tells "bank-a" from "bank-b", "BankA" from "BankB", or "ICBC" from
"OCBC". More than five capitals are a name, such as "LONDON"."""
_MAX_NAME: Final = 200
"""Longer names are not searched, since the work grows with the square of a name's length."""


def similar_pairs(names: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield (earlier name, name) for each name that resembles an earlier one."""
    # There may be thousands of names, too many to compare each pair. So only the names that share
    # one of their ``_typo_patterns`` are compared.
    seen: dict[str, list[str]] = {}
    for name in dict.fromkeys(names):
        patterns = list(_typo_patterns(name[:_MAX_NAME]))
        near = (other for pattern in patterns for other in seen.get(pattern, ()))
        if earlier := next((other for other in near if not differ_by_label(other, name)), None):
            yield earlier, name
        for pattern in patterns:
            seen.setdefault(pattern, []).append(name)


def differ_by_label(one: str, other: str) -> bool:
    """Whether two names that are one letter apart tell the members of a group apart on purpose."""
    if re.findall(r"\d+", one) != re.findall(r"\d+", other):
        return True
    if letters(one) == letters(other):
        return False
    if _LABEL.sub("", one) == _LABEL.sub("", other):
        return True
    # A last letter may count too, as in "zonea" and "zoneb".
    return one[:-1] == other[:-1] and {one[-1], other[-1]} <= set("abcdef")


class TypoIndex:
    """Finds the party whose name another name misspells, however many parties there are."""

    def __init__(self) -> None:
        self._by_pattern: Final[dict[str, tuple[str, str]]] = {}

    def add(self, name: str, id_: str) -> None:
        """Record a name of the party ``id_``."""
        for pattern in _typo_patterns(name[:_MAX_NAME]):
            self._by_pattern.setdefault(pattern, (name, id_))

    def meant_by(self, name: str) -> str | None:
        """The id of a party whose name is one typing mistake away from ``name``."""
        if len(name) > _MAX_NAME or re.fullmatch("[A-Z0-9]+", name):  # codes differ by a letter
            return None
        for other, id_ in filter(None, map(self._by_pattern.get, _typo_patterns(name))):
            wrong, right = letters(name), letters(other)
            is_label = name.isalpha() and wrong[:-1] == right[:-1]  # as in "BankA" and "BankB"
            if wrong != right and not is_label and is_mistyped(wrong, right):
                return id_
        return None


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
