"""Reads and parses a scenario file, together with the files that it ``extends``.

The extending file is a *variant* of its *base*, which may have a base in turn. A ``Source`` keeps
this chain, so that an error at a *path* such as ``faults[0].at`` can name the right file and line.
Each file is read under its own ``schema``, the version of the file format. A file that states no
schema has that of its base, or else the latest. A *shipped* scenario comes with chainsim, and is
referred to by name.
"""

import re
import tomllib
from decimal import Decimal
from functools import cached_property
from pathlib import Path
from typing import Any, Final, NoReturn

import msgspec

from scenarios.errors import ScenarioError, ScenarioErrors, did_you_mean
from scenarios.files.references import data_file_advice, prefix_file_paths
from scenarios.loading.reading.merge_with_base import Extension
from scenarios.loading.reading.saved_by import (
    looks_saved_by_chainsim,
    migrate_saved_file,
    names_release,
    states_defaults,
    summary_of_run,
)
from scenarios.support.data_files import shipped, shipped_text
from scenarios.support.paths import has_folder, with_slashes
from scenarios.syntax import shorthands
from scenarios.syntax.toml_remedies import explain_toml_error
from scenarios.tables.meanings import Meanings, Schema

MAX_BYTES: Final = 25_000_000
"""The maximum size of a scenario file; enough to inline the largest transaction table."""
MAX_SAVED_BYTES: Final = 2_500_000_000
"""The maximum size of a scenario that chainsim saved, with its data files: 250 bytes for each of
the ten million transactions that a workload may have."""

MAX_DEPTH: Final = 64
_PYTHON_NAME: Final = re.compile(r".*\.py(:\w+)?|[\w.]{2,}:[A-Z]\w*")
_PYTHON_CODE: Final = (
    "this is Python code, not a scenario. Name a contract in a scenario file, as in "
    'contracts.fee.code = "fee:Fee"; give a protocol with --protocol module:Class; run tests with '
    "pytest"
)
_TOO_DEEP: Final = f"tables and arrays are nested too deeply (at most {MAX_DEPTH} levels)"
_KEY: Final = r"""(?:[\w-]++|"[^"\n]*+"|'[^'\n]*+')"""
_DEEP_KEY: Final = re.compile(
    rf"""(?:^|[{{,])[ \t\[]*+(?:{_KEY}[ \t]*+\.[ \t]*+){{{MAX_DEPTH}}}""",
    re.MULTILINE,
)
"""Matches a dotted key with more than ``MAX_DEPTH`` parts."""
MAX_BASES: Final = 10
"""The maximum length of a chain of files that extend one another."""


class Source:
    """One scenario file, whose ``document`` is its parsed text merged over its bases. The
    constructor raises ``ScenarioErrors`` if that fails."""

    def __init__(
        self,
        text: str,
        name: str,
        folder: Path,
        variants: tuple[Path, ...] = (),
        *,
        assumed_schema: Schema | None = None,
    ) -> None:
        """``variants`` are the files that extend this one, the outermost first. ``assumed_schema``
        applies to this file and its bases wherever they state no schema."""
        self.text: Final = text.removeprefix("\ufeff").replace("\r\n", "\n")
        self.name: Final = name
        self.folder: Final = folder
        self.depth: Final = len(variants)
        self._base: Source | None = None
        self._extension = Extension([])
        self.document = _parse(self.text, name)
        check_depth(self.document, name)
        self.top_level: Final = {
            key for key, value in self.document.items() if not isinstance(value, dict)
        }
        """The keys that this file itself sets at the top level, other than tables."""
        self._path: Final = folder / Path(name).name
        self.warnings = migrate_saved_file(self.document, self.text, self._path)
        """The warnings from reading this file and its bases."""
        self._states_schema: Final = "schema" in self.document
        if assumed_schema:
            self.document.setdefault("schema", assumed_schema)
        # A variant's runs must not pass for those of its base, so a file never inherits its name.
        if not variants and (has_folder(name) or name.endswith(".toml")):
            self.document.setdefault("name", shorthands.name_from_file(name))
        # This comes before the merge, so that a variant with other code keeps its base's settings.
        shorthands.expand_contracts(self.document)
        if "extends" in self.document:
            self._merge_over_base(folder, (*variants, self._path.resolve()), assumed_schema)
        elif "replace" in self.document:
            self._refuse(ScenarioError("replace", "there is no base; add extends, or remove this"))
        self.meanings: Final = Meanings.of(self.document)
        """How this file's schema reads text, before any variant or override changes the schema."""
        if not variants or name in shipped():  # Text without a file has its base's name, if any.
            self.document.setdefault("name", shorthands.name_from_file(name))
        self.document.setdefault("validators", shorthands.DEFAULT_VALIDATORS)
        shorthands.expand_validators(self.document)
        shorthands.expand_latency(self.document)
        self.node_ids: Final = shorthands.node_ids(self.document)
        """The ids of the validators and observers, before a variant or override changes them."""

    @property
    def names_release(self) -> bool:
        """Whether the file's header or folder names the release of chainsim that saved it. Such a
        file is certainly the record of a run, or of a failure that a search found."""
        return names_release(self.text, self._path)

    @property
    def files(self) -> list[Path]:
        """This file and its bases, apart from shipped scenarios."""
        own = [] if self.name in shipped() else [self._path]
        return own + (self._base.files if self._base else [])

    def _merge_over_base(
        self, folder: Path, chain: tuple[Path, ...], assumed_schema: Schema | None
    ) -> None:
        """Load the base and merge this file over it. ``chain`` has this file and its variants."""
        named, replaced = self.document.pop("extends"), self.document.pop("replace", [])
        if not isinstance(named, str):
            text = 'expected one file or shipped scenario, like "base.toml" or "quick"'
            self._refuse(ScenarioError("extends", text))
        if not isinstance(replaced, list) or not all(isinstance(field, str) for field in replaced):
            self._refuse(ScenarioError("replace", 'expected a list of fields, like ["validators"]'))
        named = with_slashes(named, folder)
        path = (folder / named).absolute() if "/" in named or named.endswith(".toml") else None
        stem = Path(named).stem
        hint = f'; for the shipped scenario, write "{stem}"' if path and stem in shipped() else ""
        try:
            text = read_text(str(path or named))
        except ScenarioErrors as failure:
            self._refuse(ScenarioError("extends", f"{named}: {failure.errors[0].message}{hint}"))
        if path and path.resolve() in chain:
            circle = " -> ".join(
                file.name for file in (*chain[chain.index(path.resolve()) :], path)
            )
            text = f"the files extend one another in a circle ({circle}); remove one extends"
            self._refuse(ScenarioError("extends", text + hint))
        if len(chain) > MAX_BASES:
            text = f"a scenario can have at most {MAX_BASES} bases in a row; merge some of them"
            self._refuse(ScenarioError("extends", text))
        self._base = Source(
            text, named, path.parent if path else folder, chain, assumed_schema=assumed_schema
        )
        prefix_file_paths(self._base.document, Path(named).parent)
        self._extension = extension = Extension(replaced)
        self.document = extension.merged(self._base.document, self.document)
        if extension.errors:
            self._refuse(*extension.errors)
        self.warnings += (f"in {named}, {warning}" for warning in self._base.warnings)

    @property
    def misspelt_ids(self) -> dict[str, tuple[str, str]]:
        """Path -> (an id that this file adds, the id of its base that it may misspell)."""
        return self._extension.misspelt_ids

    def _refuse(self, *errors: ScenarioError) -> NoReturn:
        raise ScenarioErrors(self.name, map(self.located, errors))

    def bases(self) -> list[Source]:
        """The files that this one extends, the nearest first."""
        return [self._base, *self._base.bases()] if self._base else []

    def file_without_schema(self) -> Source | None:
        """The deepest file, this one or a base, that states no schema. A ``schema`` added there
        would also apply to the files that extend it."""
        sources = (self, *self.bases())
        return next((file for file in reversed(sources) if not file._states_schema), None)  # noqa: SLF001

    @cached_property
    def is_shipped(self) -> bool:
        return self.text in map(shipped_text, shipped())

    @cached_property
    def is_in_run_folder(self) -> bool:
        return bool(summary_of_run(self._path))

    @cached_property
    def is_by_user(self) -> bool:
        """Whether the file is neither shipped with chainsim nor saved by it."""
        return not (looks_saved_by_chainsim(self.text) or self.is_shipped)

    @cached_property
    def _lines(self) -> dict[str, int]:
        from scenarios.syntax.line_numbers import key_lines

        return key_lines(self.text)

    def located(self, error: ScenarioError) -> ScenarioError:
        """Add the line number to an error and, for an inherited value, the base file's name."""
        _, source, line = self._origin(error.path)
        if source is self or line is None:
            return msgspec.structs.replace(error, line=line)
        return msgspec.structs.replace(error, line=line, file=source.name)

    def defining(self, path: str) -> Source:
        """The file, this one or a base, that gives the value at ``path``."""
        return self._origin(path)[1] if self._base else self

    def defaulting(self, path: str) -> Source:
        """Return the file whose schema decides the default of ``path``, which no file sets. That is
        the deepest base from which the value would be inherited, or else this file."""
        if self._base and self._extension.inherits(path):
            return self._base.defaulting(path)
        return self

    def _origin(self, path: str) -> tuple[int, Source, int | None]:
        """Find the file, this one or a base, that defines the longest prefix of ``path``.

        Return (the number of keys and indexes in that prefix, the file, the line in it).
        """
        from scenarios.syntax.line_numbers import line_of

        own_path = self._extension.own_path(path)
        ends = [match.start() for match in re.finditer(r"[.\[]|$", own_path)]
        known = sum(own_path[:end] in self._lines for end in ends)
        own = known, self, line_of(own_path, self._lines)
        if self._base is None or not self._extension.inherits(path):
            return own
        return max(own, self._base._origin(path), key=lambda origin: origin[0])  # noqa: SLF001


def check_depth(document: dict[str, Any], source: str) -> None:
    """Raises ``ScenarioErrors`` if a document is nested too deeply."""
    if _depth(document) > MAX_DEPTH:
        _fail(source, _TOO_DEEP)


def read_text(argument: str) -> str:
    """The text of a shipped scenario or a file. Raises ``ScenarioErrors``."""
    if advice := data_file_advice(argument):
        _fail(argument, advice)
    if argument in shipped():
        return shipped_text(argument)
    saved = Path(argument, "scenario.toml")
    if argument and saved.is_file():
        _fail(argument, f"this is a folder; give its scenario instead: {saved}")
    if _PYTHON_NAME.fullmatch(argument):
        _fail(argument, _PYTHON_CODE)
    if not has_folder(argument) and not argument.endswith(".toml"):
        if Path(f"{argument}.toml").is_file():
            _fail(
                argument, f"no shipped scenario has this name; for your file, write {argument}.toml"
            )
        hint = did_you_mean(argument, shipped())
        file = "; a file's name has a / or ends in .toml"
        _fail(argument, f'no shipped scenario is called "{argument}"{hint}{file}')
    try:
        # A pipe or a device has no size, so the reading itself must stop at the limit.
        with Path(argument).open("rb") as stream:
            size = Path(argument).stat().st_size
            limit = MAX_BYTES
            data = stream.read(limit + 1)
            if len(data) > limit and _may_be_saved(data):
                limit = MAX_SAVED_BYTES
                if size <= limit:
                    data += stream.read(limit + 1 - len(data))
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        _fail(argument, f"can't read the file: {reason}")
    if max(size, len(data)) > limit:
        problem = f"the file is too large for a scenario (at most {limit:,} bytes)"
        _fail(argument, f"{problem}; move its long lists into data files")
    from scenarios.files.decoding.sheets import FileError, decoded

    try:
        return decoded(data)
    except FileError as error:
        _fail(argument, f"{error.message}; save the scenario as UTF-8", error.line)


def _may_be_saved(start: bytes) -> bool:
    """Whether the beginning of a file looks as if chainsim saved it, which allows a larger size."""
    text = start.decode(errors="replace")
    return "\n[[workload.rows]]\n" in text or states_defaults(text) or looks_saved_by_chainsim(text)


def _fail(source: str, message: str, line: int | None = None) -> NoReturn:
    raise ScenarioErrors(source, [ScenarioError("", message, line)])


def _parse(text: str, source: str) -> dict[str, Any]:
    # Refuse very deep keys before parsing: tomllib's memory grows with the square of a key's depth.
    if deep := _DEEP_KEY.search(text):
        _fail(source, _TOO_DEEP, text.count("\n", 0, deep.start()) + 1)
    try:
        # TOML allows CRLF; a lone CR is an error that tomllib reports.
        return tomllib.loads(text, parse_float=Decimal)
    except tomllib.TOMLDecodeError as error:
        _fail(source, *explain_toml_error(text, error))
    except RecursionError:
        _fail(source, _TOO_DEEP)
    except ValueError, ArithmeticError:  # thousands of digits, or a huge exponent
        _fail(source, "not valid TOML: a number is too large (at most 10^18)")


def _depth(document: dict[str, Any]) -> int:
    """The nesting depth of a document's tables and arrays, which later phases recurse through."""
    depth = 0
    level: list[Any] = [document]
    while level:
        depth += 1
        values: list[Any] = []
        for container in level:
            values += container.values() if isinstance(container, dict) else container
        level = [value for value in values if isinstance(value, dict | list)]
    return depth
