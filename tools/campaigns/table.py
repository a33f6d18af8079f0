"""The mutation table, computed from recorded searches.

Each detection records every violated check, so the table can show which mutants would survive
without a given check.
"""

from collections.abc import Iterable, Sequence
from math import inf
from statistics import median

import msgspec

from chainsim.explore.mutants import BASE, Mutant
from chainsim.explore.statistics import wilson
from tools.campaigns.search import Hunt, Small


class Cell(msgspec.Struct, frozen=True, kw_only=True):
    """Detection statistics of one strategy for one mutant, over all sweeps."""

    strategy: str
    sweeps: int
    finds: int
    """Sweeps that found the bug."""
    runs: int
    """Seeds of all sweeps together."""
    median: float | None
    """Median of the seeds needed; None if more than half of the sweeps found nothing."""
    rate: tuple[float, float]
    """The 95 % Wilson interval of the detection probability per seed."""
    checks: tuple[str, ...]
    """The checks that detected the mutant, in order of first detection."""


class Row(msgspec.Struct, frozen=True, kw_only=True):
    """All search results for one mutant."""

    number: int
    name: str
    breaks: str
    applicable: bool
    note: str = ""
    base: str = BASE
    """The scenario that exploring started from."""
    hunts: tuple[Hunt, ...] = ()
    cells: tuple[Cell, ...] = ()
    shrunk: str = ""
    """The smallest scenario that detects the mutant, as TOML."""
    sizes: tuple[int, int] | None = None
    """Size of the first scenario that showed the bug, before and after shrinking."""
    small: Small | None = None
    """Statistics of the shrinking."""
    unseen: str = ""
    """Why exploring doesn't find the bug, if that is known."""

    @property
    def found(self) -> bool:
        """Whether any strategy detected the mutant."""
        return any(hunt.seed is not None for hunt in self.hunts)

    @property
    def checks(self) -> tuple[str, ...]:
        """The checks that detected the mutant in any search."""
        return tuple(dict.fromkeys(name for hunt in self.hunts for name in hunt.violated))


class BugTable(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a mutation campaign, with one row per mutant."""

    base: str = BASE
    """The default base scenario of rows."""
    module: str
    version: str
    commits: tuple[str, ...]
    """The commits under test; ``+`` marks uncommitted changes."""
    strategies: tuple[str, ...]
    sweeps: int
    seeds: int
    """Maximum number of seeds per sweep."""
    mutants: tuple[Row, ...]

    @property
    def applicable(self) -> tuple[Row, ...]:
        """The rows whose mutant can be applied."""
        return tuple(row for row in self.mutants if row.applicable)

    def without(self, checks: frozenset[str]) -> BugTable:
        """Return the table as it would be with ``checks`` disabled."""
        rows = tuple(
            _with_searches(row, [h.without(checks) for h in row.hunts]) for row in self.mutants
        )
        return msgspec.structs.replace(self, mutants=rows)


class Share(msgspec.Struct, frozen=True, kw_only=True):
    """One check's contribution to detecting mutants."""

    check: str
    alone: tuple[int, ...]
    """Mutants that this check detects without any other."""
    lost: tuple[int, ...]
    """Mutants that no other check detects."""


def row_of(mutant: Mutant, hunts: Sequence[Hunt], small: Small | None = None) -> Row:
    """Build a mutant's table row from its search results."""
    return Row(
        number=mutant.number,
        name=mutant.name,
        breaks=mutant.breaks,
        applicable=mutant.apply is not None,
        note=mutant.note,
        base=mutant.base,
        unseen=mutant.unseen,
        hunts=tuple(hunts),
        cells=cells(hunts),
        shrunk=small.toml if small is not None else "",
        sizes=small.sizes if small is not None else None,
        small=None if small is None else msgspec.structs.replace(small, toml=""),
    )


def _with_searches(row: Row, hunts: Sequence[Hunt]) -> Row:
    return msgspec.structs.replace(row, hunts=tuple(hunts), cells=cells(hunts))


def cells(hunts: Iterable[Hunt]) -> tuple[Cell, ...]:
    """Summarise a mutant's completed searches as detection statistics for each strategy."""
    by_strategy: dict[str, list[Hunt]] = {}
    for hunt in hunts:
        if not hunt.interrupted:
            by_strategy.setdefault(hunt.strategy, []).append(hunt)
    return tuple(_cell(strategy, found) for strategy, found in by_strategy.items())


def _cell(strategy: str, hunts: list[Hunt]) -> Cell:
    finds = sum(hunt.seed is not None for hunt in hunts)
    runs = sum(hunt.runs for hunt in hunts)
    low, high = wilson(finds, runs)
    return Cell(
        strategy=strategy,
        sweeps=len(hunts),
        finds=finds,
        runs=runs,
        median=median_seeds([hunt.runs if hunt.seed is not None else None for hunt in hunts]),
        rate=(round(low, 7), round(high, 7)),
        checks=tuple(dict.fromkeys(name for hunt in hunts for name in hunt.violated)),
    )


def shares(rows: Iterable[Row]) -> tuple[Share, ...]:
    """Return each check's contribution, ordered by the number of mutants that it detects."""
    found = [row for row in rows if row.found]
    names = dict.fromkeys(name for row in found for name in row.checks)
    made = [
        Share(
            check=name,
            alone=tuple(row.number for row in found if name in row.checks),
            lost=tuple(
                row.number
                for row in found
                if all(hunt.violated in ((), (name,)) for hunt in row.hunts)
            ),
        )
        for name in names
    ]
    return tuple(sorted(made, key=lambda share: (-len(share.alone), share.check)))


def best_strategy(rows: Iterable[Row]) -> str:
    """The strategy that finds most bugs; if equal, the one with the lowest median. Empty if there
    is none."""
    medians: dict[str, list[float | None]] = {}
    for row in rows:
        for cell in row.cells:
            medians.setdefault(cell.strategy, []).append(cell.median)

    def rank(name: str) -> tuple[int, float, str]:
        needed = [None if seeds is None else int(seeds) for seeds in medians[name]]
        middle = median_seeds(needed)
        found = sum(seeds is not None for seeds in medians[name])
        return -found, float("inf") if middle is None else middle, name

    return min(medians, key=rank, default="")


def encoded(table: BugTable) -> bytes:
    """Serialise the table as JSON, omitting failure details that a rerun reproduces."""
    rows = []
    for row in table.mutants:
        hunts = tuple(
            msgspec.structs.replace(h, detail="", faults=(), scenario="") for h in row.hunts
        )
        rows.append(msgspec.structs.replace(row, hunts=hunts))
    whole = msgspec.json.encode(msgspec.structs.replace(table, mutants=tuple(rows)))
    return msgspec.json.format(whole, indent=1) + b"\n"


def median_seeds(needed: list[int | None]) -> float | None:
    """The median number of seeds that sweeps needed; None stands for a sweep without a failure.
    Returns None if the median lies beyond the seeds that were tried."""
    if not needed:
        return None
    middle = median([inf if seeds is None else float(seeds) for seeds in needed])
    return None if middle == inf else middle
