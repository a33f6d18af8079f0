"""Errors in a scenario file, with place and message."""

from __future__ import annotations

import datetime
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from difflib import get_close_matches
from typing import Any, Final

import msgspec

MAX_LISTED = 20
"""Maximum number of valid names that an error lists when none is a close match."""


class ScenarioError(msgspec.Struct, frozen=True):
    """One error in a scenario: field path (``faults[2].node``), message, and line if known."""

    path: str
    message: str
    line: int | None = None
    has_remedy: bool = False
    """Whether the message says what to do; if not, the loader suggests skipping a file's row."""
    file_option: str = ""
    """The option of a data file, as TOML, that the message suggests with ``option_advice``."""
    only_new_runs: bool = False
    """Whether the error stops only new runs, so that a stored run with it still opens."""
    has_lines: bool = False
    """Whether the message consists of lines that are each safe to print."""
    file: str = ""
    """The base scenario file that contains ``line``; empty for the scenario itself."""

    def __str__(self) -> str:
        where = f"{self.path}: " if self.path else ""
        line = (
            f" (line {self.line}{self.file and ' of '}{self.file})" if self.line is not None else ""
        )
        first, *rest = self.message.split("\n") if self.has_lines else [self.message]
        head = f"{self.path}{line}: {first}" if rest else f"{where}{first}{line}"
        return "\n    ".join(map(printable, (head, *rest)))


class ScenarioErrors(Exception):
    """Raised for an invalid scenario; ``errors`` lists all errors in file order.

    ``source`` is the file or shipped name that was asked for.
    """

    def __init__(self, source: str, errors: Iterable[ScenarioError]) -> None:
        self.source = source
        self.errors = tuple(errors)
        super().__init__("\n".join(str(error) for error in self.errors))

    def __reduce__(self) -> tuple[type[ScenarioErrors], tuple[object, ...]]:
        return type(self), (self.source, self.errors)


class Advisory(str):
    """A warning of the loader about files that earlier releases loaded in silence. The Python API
    and the test kit issue it as a ``ScenarioWarning``, which a blanket filter doesn't raise."""


class AdviceText(str):
    """Advice on a valid scenario: the type of every warning that is new since release 0.17.0.

    The command line prints it like any warning, and Python callers get it as ``Advice``. Unlike
    the older warnings, it can't fail a program that passed before: it is never stored in a
    scenario or in ``Run.warnings``, and no exit code depends on it.
    """


class WithRemedy(ValueError):
    """An invalid value whose message says what to do."""


def option_advice(option: str) -> str:
    """The end of an error message that tells the user to add ``option`` to a data file's entry."""
    return f", add {option} beside the file"


def nearest(wrong: str, known: Iterable[str]) -> str:
    """A hint such as ``; did you mean "mof"?``, or "" if no name has or resembles the word."""
    names = {name.lower(): name for name in sorted(known, reverse=True)}
    longer = [name for name in sorted(names, key=len) if wrong.lower() in name.split()]
    near = longer or get_close_matches(wrong.lower(), names, n=1, cutoff=0.6)
    return f'; did you mean "{names[near[0]]}"?' if near else ""


def did_you_mean(wrong: str, known: Iterable[str]) -> str:
    """A hint for a misspelt name: the closest match, or else all known names if they are few."""
    names = sorted(set(known))
    listed = f"; known: {', '.join(names)}" if 0 < len(names) <= MAX_LISTED else ""
    return nearest(wrong, names) or listed


def typing_hint(wrong: str, commands: Iterable[str]) -> str:
    """A hint like that of ``nearest``, if exactly one command is one typing error away. A looser
    match can mean the opposite, as ``revoke`` does for ``revive``."""
    near = {command for command in commands if is_mistyped(wrong, command)}
    return f'; did you mean "{near.pop()}"?' if len(near) == 1 else ""


def is_mistyped(wrong: str, right: str) -> bool:
    """Whether words differ, apart from case, in at most one letter or one swap of neighbours."""
    wrong, right = wrong.lower(), right.lower()
    while wrong and wrong[:1] == right[:1]:
        wrong, right = wrong[1:], right[1:]
    swapped = wrong[:2][::-1] + wrong[2:]
    return right in (wrong[1:], swapped) or right[1:] in (wrong, wrong[1:])


def by_group(groups: Mapping[str, Sequence[str]]) -> list[str]:
    """A line for each group of valid words that is not empty."""
    return [f"{title}: {', '.join(words)}" for title, words in groups.items() if words]


def unknown(path: str, what: str, name: object, known: Collection[str]) -> Iterator[ScenarioError]:
    """Yield an "unknown name" error with a spelling hint unless ``name`` is in ``known``.

    Non-string values are skipped: they were omitted or have already been reported.
    """
    if isinstance(name, str) and name not in known:
        yield ScenarioError(path, f"unknown {what} {quoted(name)}{did_you_mean(name, known)}")


_JOINER: Final = re.compile("(?<=[\u0600-\u0dff])[\u200c\u200d]")
"""A zero-width joiner or non-joiner in Arabic or Indic script, where it is part of the spelling."""


def printable(text: str) -> str:
    """Escape newlines and control characters, so that ``text`` is safe to print."""
    if text.isprintable():
        return text
    joiners = {it.start() for it in _JOINER.finditer(text)}
    return "".join(
        c if c.isprintable() or n in joiners else c.encode("unicode_escape").decode()
        for n, c in enumerate(text)
    )


BARE_KEY: Final = re.compile(r"[A-Za-z0-9_-]+")


def join(path: str, key: str) -> str:
    """Append a key to a field path, as in ``faults[2].node``, quoting it if TOML would."""
    name = key if BARE_KEY.fullmatch(key) else quoted(key)
    return f"{path}.{name}" if path else name


def kind_of(value: Any) -> str:
    """The name of a TOML value's type for error messages, such as "an integer"."""
    for types, name in (
        (bool, "a boolean"),
        (int, "an integer"),
        (Decimal, "a number"),
        (str, "a string"),
        (datetime.datetime, "a date with time"),
        (datetime.date, "a date"),
        (dict, "a table"),
        (list, "an array"),
    ):
        if isinstance(value, types):
            return name
    return "that"


def quoted(value: Any) -> str:
    """Format a value for an error message: truncated, with strings in quotes."""
    if isinstance(value, dict | list):
        return kind_of(value)
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, datetime.datetime):
        return value.isoformat()
    text = f'"{value}"' if isinstance(value, str) else str(value)
    return text if len(text) <= 60 else text[:57] + "…" + ('"' if isinstance(value, str) else "")
