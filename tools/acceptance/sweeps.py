"""Steps and verdicts that acceptance areas share: seed sweeps and mutation runs."""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any, Final

from chainsim.explore.mutants import Mutant
from tests.mutants import MUTANTS
from tools.acceptance.command import CORES, Scale, Verdict, chainsim_json
from tools.journal import Journal, Step

STRATEGIES: Final = ("random", "swarm")
CHUNK: Final = 500
"""Seeds per journal entry; an interrupt loses at most this many."""
MUTANT_SEEDS: Final = 10_000
"""The maximum number of seeds per strategy in which a mutant must be found."""
SHOWN: Final = 5

MUST_SEE: Final = ("view-change", "checkpoint", "null-request", "state-transfer", "epoch-entered")
"""Events that must occur in at least one run of a sweep."""


BASE: Final = "explore-base"


def sweep_steps(seeds: int, scale: Scale, *options: str, base: str = BASE) -> list[Step]:
    """Seeds 0 to ``seeds`` - 1 of each strategy, on all cores."""
    last = scale.of(seeds)
    return [
        Step(
            f"sweep/{strategy}/{first}",
            partial(_sweep, strategy, first, min(first + CHUNK, last), options, base),
        )
        for first in range(0, last, CHUNK)
        for strategy in STRATEGIES
    ]


def _sweep(
    strategy: str, first: int, last: int, options: Sequence[str], base: str
) -> dict[str, Any]:
    _, printed = chainsim_json(
        "explore", base, "--seeds", f"{first}:{last}", "--strategy", strategy,
        "--jobs", str(CORES), "--no-shrink", *options,
    )  # fmt: skip
    found = printed["sweeps"][0]
    kept = (
        "undecided_seeds",
        "runs",
        "failures",
        "digest",
        "coverage",
        "wall_s",
        "seeds_per_core_s",
    )
    alarms = [f"{group['check']} at seed {group['seed']}" for group in found["groups"]]
    return {**{name: found[name] for name in kept}, "alarms": alarms}


def sweep_verdicts(
    journal: Journal, seeds: int, scale: Scale, must_see: Sequence[str] = MUST_SEE
) -> Iterable[Verdict]:
    """For each strategy, require no alarm and the coverage events of ``must_see``."""
    for strategy in STRATEGIES:
        chunks = list(journal.matching(f"sweep/{strategy}/").values())
        runs = sum(chunk["runs"] for chunk in chunks)
        alarms = [alarm for chunk in chunks for alarm in chunk["alarms"]]
        failures = sum(chunk["failures"] for chunk in chunks)
        wanted = scale.of(seeds)
        said = f"{runs - failures} of {runs}{_some(alarms)}"
        yield Verdict(
            f"{strategy}: seeds without an alarm", str(wanted), said, runs == wanted and not alarms
        )
        seen: dict[str, int] = {}
        for chunk in chunks:
            for name, count in chunk["coverage"].items():
                seen[name] = seen.get(name, 0) + count
        said = ", ".join(f"{name} {seen.get(name, 0)}" for name in must_see)
        happened = all(seen.get(name) for name in must_see)
        yield Verdict(f"{strategy}: in how many", "each above 0", said, happened)


def speed_verdict(journal: Journal, goal: int) -> Verdict:
    """Compare the seeds per CPU second, over all sweeps, with ``goal``."""
    chunks = list(journal.matching("sweep/").values())
    busy_s = sum(chunk["runs"] / chunk["seeds_per_core_s"] for chunk in chunks)
    per_s = round(sum(chunk["runs"] for chunk in chunks) / busy_s, 1)
    return Verdict("seeds per second and core", f"at least {goal}", f"{per_s}", per_s >= goal)


def rows_of(mutants: Iterable[Mutant], scale: Scale) -> list[Mutant]:
    """The applicable mutants, limited to the sample size."""
    planted = [mutant for mutant in mutants if mutant.apply is not None]
    return planted[: scale.of(len(planted))]


def mutation_steps(mutants: Iterable[Mutant], scale: Scale, *options: str) -> list[Step]:
    """One step per mutant, which explores with each strategy until the first failure."""
    return [
        Step(f"mutant/{mutant.number}", partial(_mutation_run, mutant.number, options))
        for mutant in rows_of(mutants, scale)
    ]


def _mutation_run(number: int, options: Sequence[str]) -> dict[str, Any]:
    each = [word for strategy in STRATEGIES for word in ("--strategy", strategy)]
    _, printed = chainsim_json(
        "--only", str(number), "--seeds", str(MUTANT_SEEDS), "--jobs", str(CORES), *each, *options,
        out=False, program="tools.campaigns",
    )  # fmt: skip
    (row,) = printed["mutants"]
    return {
        search["strategy"]: {name: search[name] for name in ("seed", "runs", "check", "wall_s")}
        for search in row["hunts"]
    }


def mutation_verdicts(
    journal: Journal, mutants: Sequence[Mutant], scale: Scale
) -> Iterable[Verdict]:
    """Require that some strategy finds each mutant: a summary, then one row per mutant."""
    selected = rows_of(mutants, scale)
    results = {m.number: journal.matching("mutant/").get(f"mutant/{m.number}") for m in selected}
    missed = [str(number) for number, result in results.items() if not _seeds(result)]
    soon = sum(1 for result in results.values() if min(_seeds(result), default=MUTANT_SEEDS) < 500)
    said = f"{len(selected) - len(missed)} of {len(selected)}{_some(missed)}; {soon} within 500"
    yield Verdict(f"mutants found within {MUTANT_SEEDS} seeds", "all", said, not missed)
    for mutant in selected:
        result = results[mutant.number] or {}
        said = "; ".join(
            f"{strategy} {search['check']} at {search['seed']}"
            if search["seed"] is not None
            else f"{strategy} not in {search['runs']}"
            for strategy, search in result.items()
        )
        figure = f"  {mutant.number} {mutant.name}"
        yield Verdict(figure, mutant.breaks, said or "not run", bool(_seeds(result)))


def applicable_verdict(mutants: Sequence[Mutant]) -> Verdict:
    """Require that every mutant can be applied, and list those that can't."""
    missing = [f"{mutant.number}: {mutant.note}" for mutant in mutants if mutant.apply is None]
    return Verdict("mutants that can't be applied", "0", _list(missing), not missing)


def consensus_mutants() -> list[Mutant]:
    """The mutants that don't target a money property."""
    return [mutant for mutant in MUTANTS.values() if mutant.breaks != "money"]


def money_mutants() -> list[Mutant]:
    """The mutants that target a money property."""
    return [mutant for mutant in MUTANTS.values() if mutant.breaks == "money"]


def _seeds(result: dict[str, Any] | None) -> list[int]:
    return [search["seed"] for search in (result or {}).values() if search["seed"] is not None]


def _some(items: Sequence[str]) -> str:
    return f" ({', '.join(items[:SHOWN])}{' …' if len(items) > SHOWN else ''})" if items else ""


def _list(items: Sequence[str]) -> str:
    return f"{len(items)}{_some(items)}" if items else "0"
