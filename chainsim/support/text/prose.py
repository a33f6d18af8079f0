"""Joins words into lists, and clauses into sentences."""

from collections.abc import Iterable
from typing import Final

from chainsim.support.text.foreign import sanitise_text
from scenarios.support.short_lists import capped

MAX_NAMED: Final = 3
"""The number of items that ``first_few`` lists by name; the rest are only counted."""


def abridge_list(words: list[str], limit: int) -> list[str]:
    """Keeps the first ``limit`` phrases, and replaces the rest by a count such as "4 more". A
    single extra phrase is kept, since "1 more" would save no space."""
    return capped(words, limit, "{:,} more") if len(words) > limit + 1 else words


def first_few(words: Iterable[str]) -> list[str]:
    """Keeps the first few distinct phrases, and appends the number of the omitted ones."""
    return abridge_list(list(dict.fromkeys(words)), MAX_NAMED)


def join_with_and(words: list[str]) -> str:
    """Joins words as ``a, b and c``."""
    return " and ".join(filter(None, (", ".join(words[:-1]), *words[-1:])))


def describe_implied(things: Iterable[str] | None) -> str:
    """A sentence on what a scenario's top-level ``parties`` implied; empty without that field."""
    return sanitise_text(f"Implied: {join_with_and(list(things))}.") if things else ""


def sentences(clauses: Iterable[str]) -> str:
    """Turns clauses into sentences, and skips empty ones."""
    return " ".join(f"{text[0].upper()}{text[1:]}." for text in clauses if text)


def format_times(count: int) -> str:
    """Words a number of occurrences as ``once``, ``twice`` or ``3 times``."""
    return {1: "once", 2: "twice"}.get(count, f"{count:,} times")


def ordinal(number: int) -> str:
    """Words a position as ``1st``, ``2nd``, ``11th`` or ``21st``."""
    if number % 100 in (11, 12, 13):
        return f"{number:,}th"
    return f"{number:,}" + {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")


def spell_count(count: int) -> str:
    """A count in words up to ten, and in digits above."""
    words = ("none", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten")
    return words[count] if count < len(words) else f"{count:,}"


def collapse_spaces(text: str) -> str:
    """Collapses runs of white space, such as the gaps that empty fields of a template leave."""
    return " ".join(text.split())
