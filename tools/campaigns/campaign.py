"""A mutation campaign: searches for every mutant with every strategy, and journals the results.

Every mutant gets its first sweep before any gets its second, so an interrupted campaign covers as
many as possible. A campaign with equal settings resumes from the journal.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor
from contextlib import AbstractContextManager
from hashlib import sha256
from pathlib import Path
from typing import Final

import msgspec

from chainsim import __version__
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.mutants import Mutant, Planted
from chainsim.explore.sweep.journal import WrongJournal, base_text, complete_lines, hashed
from chainsim.explore.sweep.outcome import judges
from chainsim.explore.sweep.runner import OnProgress
from scenarios.schema import Scenario
from tools.campaigns.search import Hunt, Small, hunt, shrunk
from tools.campaigns.table import BugTable, Row, row_of

NAME: Final = "hunts.jsonl"

Key = tuple[int, str, int]
"""(mutant, strategy, sweep)."""

Watch = Callable[[str, int], AbstractContextManager[OnProgress]]
"""Shows a title and the number of seeds while a sweep runs."""


class Base(msgspec.Struct, frozen=True):
    """A scenario to which random faults are added to detect mutants, with their limits and odds."""

    scenario: Scenario
    model: FaultModel


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """The settings for measuring how quickly random exploration detects deliberate bugs."""

    bases: dict[str, Base]
    """Base scenarios, keyed by ``Mutant.base``."""
    module: str
    strategies: tuple[str, ...]
    first: int = 0
    seeds: int
    """Maximum number of seeds per sweep."""
    sweeps: int = 1
    shrink: bool = False
    jobs: int = 1
    commit: str = ""

    def range(self, sweep: int) -> range:
        """The seeds of repetition number ``sweep``; no two repetitions share a seed."""
        start = self.first + sweep * self.seeds
        return range(start, start + self.seeds)

    @property
    def digest(self) -> str:
        """A digest of the settings that affect search results; it identifies the journal."""
        bases = [(n, base_text(b.scenario), hashed(b.model)) for n, b in sorted(self.bases.items())]
        judged = [judges(b.scenario) for _, b in sorted(self.bases.items())]
        parts = (__version__, bases, self.module, self.first, self.seeds, judged)
        return sha256(msgspec.json.encode(parts)).hexdigest()


class Line(msgspec.Struct, frozen=True, kw_only=True):
    """A journal entry: one search result for a mutant, or its shrunk scenario."""

    number: int
    hunt: Hunt | None = None
    small: Small | None = None


class HuntJournal:
    """Finished mutant searches, in memory and optionally in a file. Raises ``WrongJournal``."""

    def __init__(self, path: Path | None = None, *, fresh: bool = False) -> None:
        self.path: Final = path
        self.hunts: Final[dict[Key, Hunt]] = {}
        self.smalls: Final[dict[int, Small]] = {}
        if path is None:
            return
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            if fresh:
                path.unlink(missing_ok=True)
            elif path.exists():
                self._read(path.read_bytes())
        except OSError as error:
            raise WrongJournal(f"can't use {path}: {error.strerror}") from error

    def add(self, line: Line) -> None:
        """Record an entry and append it to the file."""
        self._keep(line)
        if self.path is not None:
            with self.path.open("ab") as file:
                file.write(msgspec.json.encode(line) + b"\n")

    def _read(self, data: bytes) -> None:
        for line in complete_lines(data.split(b"\n"), Line):
            self._keep(line)
        if data and not data.endswith(b"\n") and self.path is not None:
            with self.path.open("ab") as file:
                file.write(b"\n")

    def _keep(self, line: Line) -> None:
        if line.hunt is not None:
            self.hunts[line.number, line.hunt.strategy, line.hunt.sweep] = line.hunt
        if line.small is not None:
            self.smalls[line.number] = line.small

    def of(self, number: int, plan: Plan) -> tuple[Hunt, ...]:
        """Return a mutant's search results, ordered by strategy and then by sweep."""
        keys = [(number, name, k) for name in plan.strategies for k in range(plan.sweeps)]
        return tuple(self.hunts[key] for key in keys if key in self.hunts)


def folder_of(runs: Path, plan: Plan) -> Path:
    """Return the hidden folder in which finished mutant searches are saved for resuming."""
    return runs / f".mutants-{plan.module.rpartition('.')[2]}-{plan.digest[:8]}"


def hunt_all(
    plan: Plan, mutants: Iterable[Mutant], journal: HuntJournal, executor: Executor, watch: Watch
) -> Iterator[tuple[Mutant, Hunt]]:
    """Run and yield each mutant search that the journal lacks; stop at an interrupt."""
    planted = [mutant for mutant in mutants if mutant.apply is not None]
    for sweep in range(plan.sweeps):
        for mutant in planted:
            for strategy in plan.strategies:
                if (mutant.number, strategy, sweep) in journal.hunts:
                    continue
                found = _hunt(plan, mutant, strategy, sweep, executor, watch)
                if not found.interrupted:
                    journal.add(Line(number=mutant.number, hunt=found))
                yield mutant, found
                if found.interrupted:
                    return


def _hunt(
    plan: Plan, mutant: Mutant, strategy: str, sweep: int, executor: Executor, watch: Watch
) -> Hunt:
    title = f"{mutant.number} {mutant.name}, {strategy}"
    if plan.sweeps > 1:
        title += f", sweep {sweep + 1} of {plan.sweeps}"
    base = plan.bases[mutant.base]
    with watch(title, plan.seeds) as tell:
        return hunt(
            Planted(plan.module, mutant.number),
            base.scenario,
            base.model,
            strategy,
            plan.range(sweep),
            executor,
            plan.jobs,
            tell,
            number=sweep,
            commit=plan.commit,
        )


def shrink_all(
    plan: Plan, mutants: Iterable[Mutant], journal: HuntJournal
) -> Iterator[tuple[Mutant, Small]]:
    """For each detected mutant not yet shrunk, shrink the failure that took the fewest seeds."""
    for mutant in mutants:
        finds = [found for found in journal.of(mutant.number, plan) if found.seed is not None]
        if not finds or mutant.number in journal.smalls:
            continue
        best = min(finds, key=lambda found: found.runs)
        base = plan.bases[mutant.base]
        small = shrunk(Planted(plan.module, mutant.number), base.scenario, base.model, best)
        journal.add(Line(number=mutant.number, small=small))
        yield mutant, small


def table_of(plan: Plan, mutants: Iterable[Mutant], journal: HuntJournal) -> BugTable:
    """Build the table of which mutants were detected, from the saved searches of this plan."""
    rows: list[Row] = [
        row_of(mutant, journal.of(mutant.number, plan), journal.smalls.get(mutant.number))
        for mutant in mutants
    ]
    commits = {found.commit: None for row in rows for found in row.hunts if found.commit}
    return BugTable(
        module=plan.module,
        version=__version__,
        commits=tuple(commits),
        strategies=plan.strategies,
        sweeps=plan.sweeps,
        seeds=plan.seeds,
        mutants=tuple(rows),
    )
