"""Keeps the finished rows of a stress test, so that it can resume after any interruption."""

from __future__ import annotations

from hashlib import sha256
from pathlib import Path
from typing import Final

import msgspec

from chainsim import __version__
from chainsim.exit_codes import writing
from chainsim.explore.sweep.journal import program_digest
from chainsim.explore.sweep.journal_file import JournalFile
from chainsim.planning.variation import Point, Row
from chainsim.stress_testing.outages.points import roles_of
from chainsim.stress_testing.outages.variants import Variants
from chainsim.text.quantities import plural
from scenarios.loader import resolved_toml

FORMAT: Final = 1


class _Header(msgspec.Struct, frozen=True):
    """All that decides a row, apart from its own settings and seed."""

    format: int
    version: str
    inputs: str


class Journal:
    """The screened and the full rows of one test. Raises ``Refused`` if it can't be opened.

    It is only a cache. A resumed test takes the same steps as a new one and looks each row up, so
    both confirm the same outages, wherever the first attempt stopped.
    """

    def __init__(self, folder: Path, variants: Variants, *, resume: bool) -> None:
        header = _Header(FORMAT, __version__, _digest(variants))
        self._rows: Final[dict[tuple[Point, int, bool], Row]] = {}
        with writing(folder):
            self._file: Final = JournalFile(folder)
            saved = self._file.header(_Header)
            if resume and saved == header:
                for row in self._file.entries(Row):
                    self._rows[row.point, row.seed, row.is_screened] = row
                self._file.resume()
            else:
                self._file.restart(header)
        self.note: Final = self._on_resuming(saved, header) if resume else ""
        """A sentence on what the test resumes from, if it was asked to."""

    def _on_resuming(self, saved: _Header | None, header: _Header) -> str:
        if saved is None:
            return "No test with these options was begun here, so it starts from the beginning."
        if saved.version != header.version:
            return f"chainsim {saved.version} began this test, so it starts again."
        if saved != header:
            return "The scenario or one of its files has changed, so the test starts again."
        return f"The test resumes after {plural(len(self._rows), 'finished run')}."

    def row(self, point: Point, seed: int, *, is_screened: bool) -> Row | None:
        """The row of an earlier attempt, if there is one."""
        return self._rows.get((point, seed, is_screened))

    def add(self, row: Row) -> None:
        self._file.append(row)

    def close(self) -> None:
        self._file.close()


def _digest(variants: Variants) -> str:
    """A hash of one scenario for each setting. A resolved scenario contains its data files."""
    markets = {}
    for point, scenario in variants.scenarios.items():
        roles = roles_of(point)
        markets[roles.day + roles.remedy] = scenario
    digest = sha256()
    for scenario in markets.values():
        digest.update(resolved_toml(scenario).encode())
        digest.update(program_digest(scenario.consensus.protocol).encode())
    return digest.hexdigest()
