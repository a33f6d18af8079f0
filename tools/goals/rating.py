"""Rates acceptance measurements and mutation results against the project's targets."""

from collections.abc import Iterator
from math import inf
from pathlib import Path
from statistics import median
from typing import Any, Final

import msgspec

from chainsim.support.exit_codes import Refused
from chainsim.support.text.json_input import decode_json
from tools import journal
from tools.campaigns.table import BugTable, best_strategy

REACHED, SHORT, PARTLY, MISSING = "reached", "falls short", "partly measured", "not measured"
HARNESS: Final = "make acceptance AREA=harness"
BENCH: Final = "chainsim bench"
TABLE: Final = "python -m tools.campaigns --full --jobs 2 --save tests/measured/mutants.json"

CLEAN_SEEDS: Final = 100_000
SEEDS: Final = 10_000
SEEDS_PER_CORE_S: Final = 35
MAX_SHRUNK_RATIO: Final = 1.5
PYTHONS: Final = {"3.14", "3.15"}

GOALS: Final = {
    "safety": ("planted bugs", "every safety bug within 10,000 seeds", TABLE),
    "median": ("planted bugs", "median of the medians at most 200", TABLE),
    "liveness": ("planted bugs", "all liveness bugs but one", TABLE),
    "quick": ("planted bugs", "a quick pass in at most 10 min on 2 cores", HARNESS),
    "full": ("planted bugs", "a full table: strategies x 5 sweeps", TABLE),
    "clean": ("correct code", "no alarm in 100,000 seeds of all strategies", HARNESS),
    "speed": ("speed", "at least 35 seeds/s/core, median at least 400 deliveries", BENCH),
    "twins": ("speed", "Twins: at least 100 schedules/s/core", BENCH),
    "twice": (
        "determinism",
        "10,000 seeds twice, another hash seed, Python 3.14, 3.15",
        HARNESS,
    ),
    "shrink": ("shrinking", "within 1.5 times the scenario by hand, at most 60 s", HARNESS),
    "exhaust": ("exhaustive", "n = 4, 1 request: view 0 with an equivocator; two views", HARNESS),
    "states": ("exhaustive", "at least 50,000 states/min/core", HARNESS),
    "accepts": ("specification", "accepts every trace of 100,000 seeds", HARNESS),
    "rejects": ("specification", "rejects at least 90% of the bugs' failing runs", TABLE),
    "forensics": ("forensics", "f+1 culprits in every fork, no innocent, 10,000 seeds", HARNESS),
}
"""Key -> area, target and measuring command. Saved files identify a goal by its target text."""

Results = dict[str, dict[str, Any]]
"""Acceptance measurements by step name, such as ``sweep/swarm/0``."""
Ratings = Iterator[tuple[str, bool, bool, str]]
"""Per measured goal: its key, target met, sample large enough, and the measurement as text."""


class Line(msgspec.Struct, frozen=True):
    """A goal with its rating, as printed by ``--json`` and stored by ``--save``."""

    area: str
    goal: str
    state: str
    got: str
    how: str
    commit: str = ""


def rate(results: Results, table: BugTable | None = None) -> dict[str, Line]:
    """Rates each project goal as reached, partly reached, short or unmeasured, from the results."""
    ratings = [*_sweeps(results), *_speed(results), *_tools(results)]
    ratings += _mutants(table) if table else ()
    rated = {
        key: (SHORT if not met else REACHED if complete else PARTLY, got)
        for key, met, complete, got in ratings
    }
    commits = {TABLE: ", ".join(table.commits)} if table else {}
    return {
        key: Line(area, goal, *rated.get(key, (MISSING, "")), how, commits.get(how, ""))
        for key, (area, goal, how) in GOALS.items()
    }


def read_journals(folder: Path) -> Results:
    """Reads the journals of ``make acceptance``, skipping sample runs and truncated lines."""
    paths = [path for path in sorted(folder.glob("*.jsonl")) if "-sample-" not in path.stem]
    return {name: result for path in paths for name, result in journal.read(path).items()}


def read_table(path: Path) -> BugTable | None:
    """Reads a file of ``tools.campaigns --save``; returns None if it is missing or invalid."""
    try:
        return decode_json(path.read_bytes(), BugTable)
    except OSError, msgspec.DecodeError:
        return None


def read_saved(path: Path) -> dict[str, Line]:
    """Reads a file of ``goals --save``, keyed by target text. Raises ``Refused`` if invalid."""
    try:
        return {line.goal: line for line in decode_json(path.read_bytes(), list[Line])}
    except FileNotFoundError:
        return {}
    except (OSError, msgspec.DecodeError, UnicodeDecodeError) as error:
        raise Refused(f"{path}: not written by tools.goals --save: {error}") from error


def _under(results: Results, prefix: str) -> Results:
    return {name.removeprefix(prefix): r for name, r in results.items() if name.startswith(prefix)}


def _listed(label: str, items: list[Any]) -> str:
    more = " …" if len(items) > 5 else ""
    return f"; {label} {', '.join(map(str, items[:5]))}{more}" if items else ""


def _mutants(table: BugTable) -> Ratings:
    for key, allowed in (("safety", 0), ("liveness", 1)):
        rows = [row for row in table.mutants if (row.breaks == "liveness") == (key == "liveness")]
        missed = [r.number for r in rows if all(h.seed is None or h.runs > SEEDS for h in r.hunts)]
        got = f"{len(rows) - len(missed)} of {len(rows)} within {table.seeds:,} seeds"
        done = len(missed) <= allowed  # Otherwise a longer sweep may still find the rest.
        yield key, bool(rows) if done else table.seeds < SEEDS, done, got + _listed("not", missed)
    rows = [row for row in table.applicable if row.breaks != "liveness"]
    best, repeated = best_strategy(rows), table.sweeps >= 5
    if seeds := [cell.median or inf for row in rows for cell in row.cells if cell.strategy == best]:
        got = f"{median(seeds):,.0f} with {best}, {table.sweeps} sweeps of each"
        yield "median", median(seeds) <= 200, repeated, got
    sweeps = [sweep for row in table.mutants for sweep in row.hunts]
    wanted = len(table.applicable) * len(table.strategies) * table.sweeps
    got = f"{len(table.strategies)} strategies, {len(sweeps)} of {wanted} sweeps"
    yield "full", True, repeated and len(table.strategies) > 1 and len(sweeps) == wanted, got
    if runs := [s.specification for s in sweeps if s.violated and s.specification is not None]:
        rejected = sum(map(bool, runs))
        got = f"{rejected} of {len(runs)} failing runs, {rejected / len(runs):.0%}"
        yield "rejects", rejected >= 0.9 * len(runs), True, got


def _sweeps(results: Results) -> Ratings:
    swept = _under(results, "sweep/").values()
    for key, check in (("clean", ""), ("accepts", "specification")):
        if chunks := [chunk for chunk in swept if not check or check in chunk.get("checks", ())]:
            runs = sum(chunk["runs"] for chunk in chunks)
            alarms = [a for chunk in chunks for a in chunk["alarms"] if a.startswith(check)]
            got = f"{len(alarms)} alarms in {runs:,} seeds{_listed('from', alarms)}"
            yield key, not alarms, runs >= CLEAN_SEEDS, got
    # Chunks with the same first seed must have one digest under every interpreter and hash seed.
    repeats = {first: [r] for first, r in _under(results, "sweep/swarm/").items() if "python" in r}
    for name, result in _under(results, "determinism/").items():
        repeats.setdefault(name.partition("/")[2], []).append(result)
    if repeats := {first: group for first, group in repeats.items() if len(group) > 1}:
        differ = [seed for seed, group in repeats.items() if len({r["digest"] for r in group}) > 1]
        runs = sum(group[0]["runs"] for group in repeats.values())
        versions = {r["python"] for group in repeats.values() for r in group}
        got = f"{runs:,} seeds under {', '.join(sorted(versions))}"
        got += _listed("digests differ in the chunks from", differ)
        yield "twice", not differ, runs >= SEEDS and versions >= PYTHONS, got


def _speed(results: Results) -> Ratings:
    rows = [*results.get("bench", {}).get("rows", ()), *_under(results, "bench/").values()]
    by_name = {row["name"]: row for row in rows}
    if row := by_name.get("explore"):
        deliveries = row["detail"]["median_deliveries"]
        got = f"{row['per_s']:,.0f} seeds/s, median {deliveries:,} deliveries"
        yield "speed", row["per_s"] >= SEEDS_PER_CORE_S and deliveries >= 400, True, got
    if row := by_name.get("twins"):
        yield "twins", row["per_s"] >= 100, True, f"{row['per_s']:,.0f} schedules/s"
    if r := results.get("mutants/quick"):
        got = f"{r['wall_s'] / 60:.1f} min on {r['cores']} cores, {r['found']} of {r['of']}"
        yield "quick", r["wall_s"] <= 600, r["cores"] == 2 and r["of"] == r["planted"], got
    searches = _under(results, "exhaust/").values()  # Start-up time dominates small searches.
    if rates := [int(s["states_per_min"]) for s in searches if s["states"] >= 10_000]:
        yield "states", min(rates) >= 50_000, True, f"{min(rates):,} at the slowest"


def _tools(results: Results) -> Ratings:
    tried = _under(results, "shrink/").values()
    if shrunk := [r for r in tried if r.get("by_hand")]:
        ratio = max(r["size"] / r["by_hand"] for r in shrunk)
        wall_s = max(r["wall_s"] for r in shrunk)
        got = f"{len(shrunk)} of {len(tried)} mutants: at most {ratio:.2f} times, {wall_s:.0f} s"
        complete = len(tried) == max(r["of"] for r in shrunk)
        yield "shrink", ratio <= MAX_SHRUNK_RATIO and wall_s <= 60, complete, got
    if searches := _under(results, "exhaust/"):
        states, found = (sum(s[key] for s in searches.values()) for key in ("states", "violations"))
        cut = [name for name, search in searches.items() if not search["complete"]]
        got = f"{states:,} states, {found} violations{_listed('cut short:', cut)}"
        yield "exhaust", not found, not cut, got
    if chunks := _under(results, "forensics/").values():
        seeds, forks = (sum(chunk[key] for chunk in chunks) for key in ("seeds", "forks"))
        labels = {"innocents": "innocents", "escaped": "too few", "refused": "proofs refused"}
        errors = "".join(
            _listed(f"{label} at", [seed for chunk in chunks for seed in chunk[key]])
            for key, label in labels.items()
        )
        yield "forensics", not errors, seeds >= SEEDS, f"{forks:,} forks in {seeds:,} seeds{errors}"
