"""Reads and parses a scenario file, together with the files that it ``extends``."""

from __future__ import annotations

import re
import tomllib
from decimal import Decimal
from functools import cached_property
from pathlib import Path
from typing import Any, Final, NoReturn

import msgspec

from scenarios.data_files import shipped, shipped_text
from scenarios.errors import ScenarioError, ScenarioErrors, did_you_mean
from scenarios.files.references import data_file_advice, move_files
from scenarios.syntax import shorthands
from scenarios.syntax.extension import Extension
from scenarios.syntax.line_numbers import key_lines, line_of

MAX_BYTES: Final = 25_000_000
"""The maximum size of a scenario file; enough to inline the largest transaction table."""
MAX_LOG_BYTES: Final = 400_000_000
"""The maximum size of the stored scenario of a run that replays a log."""

MAX_DEPTH: Final = 64
_KEY: Final = r"""(?:[\w-]++|"[^"\n]*+"|'[^'\n]*+')"""
_DEEP_KEY: Final = re.compile(
    rf"""(?:^|[{{,])[ \t\[]*+(?:{_KEY}[ \t]*+\.[ \t]*+){{{MAX_DEPTH}}}""",
    re.MULTILINE,
)
_TOML_LINE: Final = re.compile(r"^(.*) \(at line ([0-9]+), column ([0-9]+)\)$", re.DOTALL)
MAX_BASES: Final = 10
"""The maximum length of a chain of files that extend one another."""


class Source:
    """The parsed ``document`` of a scenario's text, merged over its bases. Raises
    ``ScenarioErrors``."""

    def __init__(self, text: str, name: str, folder: Path, depth: int = 0) -> None:
        self._text, self._name = text.removeprefix("\ufeff"), name
        self._base: Source | None = None
        self._mixed: list[str] = []
        self.document = _parse(self._text, name)
        check_depth(self.document, name)
        if "extends" in self.document:
            self._extend(folder, depth)
        shorthands.expand_validator_count(self.document)

    def _extend(self, folder: Path, depth: int) -> None:
        named, replaced = self.document.pop("extends"), self.document.pop("replace", [])
        if not isinstance(named, str):
            self._refuse(ScenarioError("extends", "expected a file, or a shipped scenario's name"))
        if not isinstance(replaced, list) or not all(isinstance(it, str) for it in replaced):
            self._refuse(ScenarioError("replace", 'expected a list of fields, like ["validators"]'))
        if depth >= MAX_BASES:
            text = f"the files extend one another in a circle, or more than {MAX_BASES} deep"
            self._refuse(ScenarioError("extends", text))
        path = (folder / named).absolute() if "/" in named or named.endswith(".toml") else None
        try:
            text = read_text(str(path or named))
        except ScenarioErrors as found:
            self._refuse(ScenarioError("extends", f"{named}: {found.errors[0].message}"))
        self._base = Source(text, named, path.parent if path else folder, depth + 1)
        move_files(self._base.document, Path(named).parent)
        extension = Extension(replaced)
        self.document = extension.merged(self._base.document, self.document)
        if extension.errors:
            self._refuse(*extension.errors)
        self._mixed = extension.mixed

    def _refuse(self, *errors: ScenarioError) -> NoReturn:
        raise ScenarioErrors(self._name, map(self.located, errors))

    @cached_property
    def _lines(self) -> dict[str, int]:
        return key_lines(self._text)

    def located(self, error: ScenarioError) -> ScenarioError:
        """Add the line number to an error and, for an inherited value, the base file's name."""
        _, source, line = self._origin(error.path)
        if source is self or line is None:
            return msgspec.structs.replace(error, line=line)
        return msgspec.structs.replace(error, line=line, file=source._name)  # noqa: SLF001

    def _origin(self, path: str) -> tuple[int, Source, int | None]:
        """Find the file that defines most of ``path``; return (matched length, source, line)."""
        if any(path.startswith(f"{it}[") for it in self._mixed):
            return len(path), self, None
        steps = [it.start() for it in re.finditer(r"[.\[]|$", path)]
        known = max((end for end in steps if path[:end] in self._lines), default=0)
        own = known, self, line_of(path, self._lines)
        if self._base is None or ("[" in path and known >= path.index("[")):  # a replaced array
            return own
        return max(own, self._base._origin(path), key=lambda it: it[0])  # noqa: SLF001


def check_depth(document: dict[str, Any], source: str) -> None:
    """Raises ``ScenarioErrors`` if a document is nested too deeply."""
    if _depth(document) > MAX_DEPTH:
        _fail(source, f"tables and arrays are nested too deeply (at most {MAX_DEPTH} levels)")


def read_text(argument: str) -> str:
    """The text of a shipped scenario or a file. Raises ``ScenarioErrors``."""
    if advice := data_file_advice(argument):
        _fail(argument, advice)
    if "/" not in argument and not argument.endswith(".toml"):
        if argument in shipped():
            return shipped_text(argument)
        hint = did_you_mean(argument, shipped())
        file = "; a file's name has a / or ends in .toml"
        _fail(argument, f'no shipped scenario is called "{argument}"{hint}{file}')
    try:
        data = Path(argument).read_bytes()
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        _fail(argument, f"can't read the file: {reason}")
    limit = MAX_LOG_BYTES if b"\n[[workload.rows]]\n" in data[:MAX_BYTES] else MAX_BYTES
    if len(data) > limit:
        _fail(argument, f"{len(data)} bytes is too large for a scenario (at most {limit})")
    from scenarios.files.sheets import FileError, unicode_text

    try:
        return unicode_text(data)
    except FileError as error:
        _fail(argument, f"{error.message}; save the scenario as UTF-8", error.line)


def _fail(source: str, message: str, line: int | None = None) -> NoReturn:
    raise ScenarioErrors(source, [ScenarioError("", message, line)])


def _parse(text: str, source: str) -> dict[str, Any]:
    if deep := _DEEP_KEY.search(text):  # tomllib needs memory quadratic in a key's length
        _fail(source, "a key is nested too deeply", text.count("\n", 0, deep.start()) + 1)
    try:
        # TOML allows CRLF; a lone CR is an error that tomllib reports.
        return tomllib.loads(text, parse_float=Decimal)
    except tomllib.TOMLDecodeError as error:
        found = _TOML_LINE.match(str(error))
        if found is None:  # "at end of document"
            _fail(source, f"not valid TOML: {error}", text.count("\n") + 1)
        else:
            where = f"not valid TOML: {found[1]} (column {found[3]})"
            _fail(source, where, int(found[2]))
    except RecursionError:
        _fail(source, "not valid TOML: nested too deeply")
    except (ValueError, ArithmeticError) as error:
        # Impossible dates, and integers with thousands of digits.
        _fail(source, f"not valid TOML: {error}")


def _depth(document: dict[str, Any]) -> int:
    """The nesting depth of a document's tables and arrays, which later stages recurse through."""
    depth = 0
    level: list[Any] = [document]
    while level:
        depth += 1
        values = (v for it in level for v in (it.values() if isinstance(it, dict) else it))
        level = [value for value in values if isinstance(value, dict | list)]
    return depth
