"""A mutation campaign: searches for every mutant with every strategy, and journals the results.

Every mutant gets its first sweep before any gets its second, so an interrupted campaign covers as
many as possible. A campaign with equal settings resumes from the journal.
"""

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor
from contextlib import AbstractContextManager
from functools import partial
from hashlib import sha256
from itertools import product
from pathlib import Path
from typing import Final

import msgspec

from chainsim._version import __version__
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.mutants import Mutant, Planted
from chainsim.explore.sweep.journal import base_text
from chainsim.explore.sweep.outcome import judges
from chainsim.explore.sweep.runner import OnProgress
from scenarios.schema import Scenario
from tools.campaigns.search import Hunt, Small, hunt, shrunk
from tools.campaigns.table import BugTable, Row, row_of
from tools.journal import Journal, Result, Step

NAME: Final = "hunts.jsonl"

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
        bases = [(n, base_text(b.scenario), b.model) for n, b in sorted(self.bases.items())]
        judged = [judges(b.scenario) for _, b in sorted(self.bases.items())]
        parts = (__version__, bases, self.module, self.first, self.seeds, judged)
        return sha256(msgspec.json.encode(parts)).hexdigest()


def folder_of(runs: Path, plan: Plan) -> Path:
    """Return the hidden folder in which finished mutant searches are saved for resuming."""
    return runs / f".mutants-{plan.module.rpartition('.')[2]}-{plan.digest[:8]}"


def hunt_all(
    plan: Plan, mutants: Iterable[Mutant], journal: Journal, executor: Executor, watch: Watch
) -> Iterator[tuple[Mutant, Hunt]]:
    """Run and yield each mutant search that the journal lacks. Raises ``KeyboardInterrupt``."""
    planted = [mutant for mutant in mutants if mutant.apply is not None]
    for sweep, mutant, strategy in product(range(plan.sweeps), planted, plan.strategies):
        search = partial(_hunt, plan, mutant, strategy, sweep, executor, watch)
        for step in journal.resume([Step(_hunt_name(mutant, strategy, sweep), search)]):
            yield mutant, msgspec.convert(journal[step.name], Hunt)


def _hunt_name(mutant: Mutant, strategy: str, sweep: int) -> str:
    return f"hunt/{mutant.number}/{strategy}/{sweep}"


def _hunts_of(mutant: Mutant, plan: Plan, journal: Journal) -> tuple[Hunt, ...]:
    """Return a mutant's search results, ordered by strategy and then by sweep."""
    names = [_hunt_name(mutant, *it) for it in product(plan.strategies, range(plan.sweeps))]
    return tuple(msgspec.convert(journal[name], Hunt) for name in names if name in journal)


def _small_of(mutant: Mutant, journal: Journal) -> Small | None:
    name = f"shrink/{mutant.number}"
    return msgspec.convert(journal[name], Small) if name in journal else None


def _hunt(
    plan: Plan, mutant: Mutant, strategy: str, sweep: int, executor: Executor, watch: Watch
) -> Result:
    title = f"{mutant.number} {mutant.name}, {strategy}"
    if plan.sweeps > 1:
        title += f", sweep {sweep + 1} of {plan.sweeps}"
    base = plan.bases[mutant.base]
    with watch(title, plan.seeds) as tell:
        found = hunt(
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
    if found.interrupted:
        raise KeyboardInterrupt
    return msgspec.structs.asdict(found)


def shrink_all(
    plan: Plan, mutants: Iterable[Mutant], journal: Journal
) -> Iterator[tuple[Mutant, Small]]:
    """For each detected mutant not yet shrunk, shrink the failure that took the fewest seeds."""
    for mutant in mutants:
        finds = [found for found in _hunts_of(mutant, plan, journal) if found.seed is not None]
        if finds:
            shrink = partial(_shrink, plan, mutant, min(finds, key=lambda found: found.runs))
            for step in journal.resume([Step(f"shrink/{mutant.number}", shrink)]):
                yield mutant, msgspec.convert(journal[step.name], Small)


def _shrink(plan: Plan, mutant: Mutant, found: Hunt) -> Result:
    base = plan.bases[mutant.base]
    small = shrunk(Planted(plan.module, mutant.number), base.scenario, base.model, found)
    return msgspec.structs.asdict(small)


def table_of(plan: Plan, mutants: Iterable[Mutant], journal: Journal) -> BugTable:
    """Build the table of which mutants were detected, from the saved searches of this plan."""
    rows: list[Row] = [
        row_of(mutant, _hunts_of(mutant, plan, journal), _small_of(mutant, journal))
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
