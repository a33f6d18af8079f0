"""Keeps the finished results of a stress test on disk, so that it can resume.

A *row* is the result of one outage, either *screened* (estimated without consensus) or from a full
run. Its settings are stored as ``PATH=VALUE`` texts. A second file keeps the results of the
*search*, which looks for the most harmful time at which each target's outage could start.
"""

from collections.abc import Callable
from glob import escape
from hashlib import sha256
from itertools import chain, count
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import asdict

from chainsim._version import __version__
from chainsim.explore.sweep.journal_file import NAME, JournalFile
from chainsim.studies.planning.variation import Point, RunRow, texts_of
from chainsim.studies.stress.outages.planned import Target
from chainsim.studies.stress.outages.variants import Variants
from chainsim.support.exit_codes import writing
from chainsim.support.text.quantities import plural
from chainsim.users_protocols.external.protocol_code import UNKNOWN, running_digest
from scenarios.loader import resolved_toml
from scenarios.user_code.users_code import users_code, users_code_of_all

Texts = tuple[str, ...]
FORMAT: Final = 1
STARTS: Final = "starts.jsonl"
"""The file beside the journal that keeps the results of the search."""


class StoredRow(RunRow, frozen=True, kw_only=True):
    """A row as it is stored."""

    settings: Texts = msgspec.field(name="point")  # type: ignore[assignment]


class Searched(msgspec.Struct, frozen=True):
    """The result of the search among some targets of one market."""

    settings: Texts
    seed: int
    targets: tuple[Target, ...]
    picks: tuple[tuple[Target, int], ...]
    """The worst starts, each with its target."""
    sketched: int
    """The number of starts that were tried."""
    beyond_budget: tuple[Target, ...] = ()
    """The targets for which the search ran out of budget before it had tried all starts."""


class _Header(msgspec.Struct, frozen=True):
    """Everything that decides a row, apart from the row's own settings and seed."""

    format: int
    version: str
    inputs: str
    """A hash of the scenarios and of the user's code."""


class Journal:
    """The screened and the full rows of one test. Raises ``Refused`` if it can't be opened.

    The journal is only a cache. A resumed test starts from the beginning, but looks up each row
    before running it. So it gives the same result wherever the first attempt stopped.
    """

    def __init__(self, folder: Path, variants: Variants, *, resume: bool) -> None:
        """If ``folder`` holds a test with other inputs, a numbered folder beside it is used.
        ``variants`` has the scenario of each outage."""
        names = users_code_of_all(variants.scenarios.values())
        code = {name: running_digest(name) for name in names}
        # If the digest of some code is unknown, that code may have changed, so nothing is reused.
        resume = resume and UNKNOWN not in code.values()
        header = _Header(FORMAT, __version__, _inputs_digest(variants, code))
        self._rows: Final[dict[tuple[Texts, int, bool], StoredRow]] = {}
        """The saved rows by (point, seed, whether screened)."""
        self._searches: Final[dict[tuple[Texts, int, tuple[Target, ...]], Searched]] = {}
        with writing(folder):
            self.folder: Final = _own_folder(folder, header)
            self._file: Final = JournalFile(self.folder)
            self._starts: Final = JournalFile(self.folder, STARTS)
            is_begun = self._file.header(_Header) == header
            if resume and is_begun:
                for row in self._file.entries(StoredRow):
                    self._rows[row.settings, row.seed, row.is_screened] = row
                self._file.resume()
            else:
                self._file.restart(header)
            if resume and is_begun and self._starts.header(_Header) == header:
                for search in self._starts.entries(Searched):
                    self._searches[search.settings, search.seed, search.targets] = search
                self._starts.resume()
            else:
                self._starts.restart(header)
        self.note = ""
        """A sentence on any earlier test with the same options."""
        if self.folder != folder and not is_begun:
            self.note = (
                "The scenario, one of its files or chainsim's version has changed, so the test "
                f"starts again in a new folder. The earlier one stays in {folder}."
            )
        elif resume and is_begun:
            self.note = f"The test resumes after {plural(len(self._rows), 'finished run')}."
        elif resume:
            self.note = (
                "No test with these options was begun here, so it starts from the beginning."
            )

    def row(self, point: Point, seed: int, *, is_screened: bool) -> RunRow | None:
        """The row of an earlier attempt, if there is one."""
        stored = self._rows.get((texts_of(point), seed, is_screened))
        return None if stored is None else _as_kind(RunRow, stored, point)

    def add(self, row: RunRow) -> None:
        self._file.append(_as_kind(StoredRow, row, row.point))

    def searched(self, settings: Texts, seed: int, targets: tuple[Target, ...]) -> Searched | None:
        """The search of an earlier attempt, if there is one."""
        return self._searches.get((settings, seed, targets))

    def add_search(self, search: Searched) -> None:
        self._starts.append(search)

    def close(self) -> None:
        try:
            self._file.close()
        finally:
            self._starts.close()


def _as_kind[T](kind: Callable[..., T], row: RunRow, settings: Point | Texts) -> T:
    """Copy a row to or from its stored form, which differs only in its ``settings``."""
    return kind(**asdict(row) | {"settings": settings})


def _own_folder(first: Path, header: _Header) -> Path:
    """The folder in which this test was begun, or else one that doesn't exist yet."""
    for journal in sorted(first.parent.glob(f"{escape(first.name)}*/{NAME}")):
        if JournalFile(journal.parent).header(_Header) == header:
            return journal.parent
    numbered = (first.with_name(f"{first.name}-{number}") for number in count(2))
    return next(folder for folder in chain([first], numbered) if not folder.exists())


def _inputs_digest(variants: Variants, code: dict[str, str]) -> str:
    """A hash of the test's inputs: one scenario for each combination of settings, including its
    data files, and the user's ``code`` (the digest of each protocol, behaviour and check)."""
    markets = {}
    for point, outage in variants.outages.items():
        markets[outage.settings] = variants.scenarios[point]
    digest = sha256()
    for scenario in markets.values():
        digest.update(resolved_toml(scenario).encode())
        for name in users_code(scenario):
            digest.update(code[name].encode())
    return digest.hexdigest()
