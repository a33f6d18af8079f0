"""Measurements that ``tools.goals`` rates. Each returns a dict for an acceptance journal."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from chainsim._packages import ROOT
from chainsim.benchmark.runner import measured
from chainsim.checks.suite import CHECKS, ON_REQUEST
from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import MODULE, Planted, planted
from chainsim.explore.mutants import load as load_mutants
from chainsim.explore.shrink.passes import size_of
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.pools import executor_for
from chainsim.explore.sweep.runner import sweep
from chainsim.explore.sweep.strategies import WITH_NETWORK
from chainsim.support import wall_clock
from scenarios.loader import load, load_text
from tests.mutants.by_hand import BY_HAND
from tools.acceptance.forks import judged
from tools.campaigns.search import hunt, shrunk

Result = dict[str, Any]
Step = tuple[str, Callable[[], Result]]
"""A measurement's name and the function that takes it."""

BASE: Final = "explore-base"
TWICE: Final = "swarm"
"""Strategy whose seeds are repeated to test determinism."""
BEST: Final = "swarm"
"""Strategy used to search for mutants."""
MAX_SEEDS: Final = 2_000
"""Seed limit of the search for one mutant."""
SHRINK_S: Final = 120.0
"""Shrinking is cut off here: twice what the goal allows."""
BENCH_ROWS: Final = ("explore", "twins")
"""Rows of the benchmark that a goal asks for."""
OTHER_HASH_SEED: Final = "12345"


def clean(strategy: str, first: int, last: int, jobs: int) -> Result:
    """Sweeps unmodified code and returns the run count, digest and alarms."""
    base = load(BASE)
    job = Job(base=base, strategy=strategy, model=model_of(base), further=tuple(ON_REQUEST))
    with executor_for(jobs) as executor:
        found = sweep(job, first, last, executor, jobs=jobs)
    return {
        "runs": found.runs,
        "failures": found.failures,
        "digest": found.digest,
        "python": version_of(sys.executable),
        "alarms": [f"{group.check} at seed {group.seed}" for group in found.findings.groups],
        "checks": [*CHECKS, *ON_REQUEST],
        "wall_s": round(found.wall_ns / 1e9, 1),
        "seeds_per_core_s": found.seeds_per_core_second,
    }


def bench(name: str) -> Result:
    """Measures one benchmark row in a subprocess."""
    row: Result = msgspec.to_builtins(measured(name))
    return row


def determinism(
    first: int,
    last: int,
    *,
    hash_seed: str = "0",
    python: str = sys.executable,
    jobs: int = 1,
) -> Result:
    """Sweeps a seed range in a subprocess; the digest must equal that of ``clean``."""
    with tempfile.TemporaryDirectory(prefix="chainsim-goals-") as folder:
        printed = _command("explore", BASE, "--seeds", f"{first}:{last}", "--jobs", str(jobs),
                           "--strategy", TWICE, "--no-shrink", "--json", "--out", folder,
                           python=python, hash_seed=hash_seed)  # fmt: skip
    found = printed["sweeps"][0]
    return {"runs": found["runs"], "digest": found["digest"], "python": version_of(python)}


def _command(*arguments: str, python: str = sys.executable, hash_seed: str = "0") -> Any:
    """Runs a chainsim command in a subprocess and returns its parsed JSON output."""
    done = subprocess.run(
        [python, "-m", "chainsim", *arguments],
        cwd=ROOT,
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode == 130:
        raise KeyboardInterrupt
    try:
        return json.loads(done.stdout)
    except ValueError:
        tail = done.stderr[-1000:]
        raise RuntimeError(f"{python} ended with {done.returncode}:\n{tail}") from None


def version_of(python: str) -> str:
    """Returns an interpreter's version, such as ``3.15``."""
    if python == sys.executable:
        return f"{sys.version_info.major}.{sys.version_info.minor}"
    asked = "import sys; print('%d.%d' % sys.version_info[:2])"
    done = subprocess.run([python, "-c", asked], capture_output=True, text=True, check=True)
    return done.stdout.strip()


def environments() -> dict[str, tuple[str, str]]:
    """Returns the environments in which seeds are repeated: name -> (interpreter, hash seed)."""
    found = {"other-hash-seed": (sys.executable, OTHER_HASH_SEED)}
    for python in map(str, sorted(ROOT.glob(".venv-*/bin/python"))):  # other versions
        found[f"python-{version_of(python)}"] = (python, "0")
    return found


def forensics(first: int, last: int, jobs: int) -> Result:
    """Runs attacks by more than f validators and lists the seeds on which forensics is wrong."""
    with executor_for(jobs) as executor:
        futures = [executor.submit(judged, seed) for seed in range(first, last)]
        found = [future.result() for future in futures]
    return {
        "seeds": len(found),
        "forks": sum(each.forked for each in found),
        "escaped": [each.seed for each in found if not each.enough],
        "innocents": [each.seed for each in found if each.innocents],
        "refused": [each.seed for each in found if each.refused],
    }


def shrinking(number: int, jobs: int) -> Result:
    """Finds and shrinks a failure of a mutant, and compares its size with a reference scenario."""
    mutant = load_mutants()[number]
    base, hand = load(mutant.base), load_text(BY_HAND[number])
    model, what = model_of(base), Planted(MODULE, number)
    with planted(what):
        wanted = {found.check for found in run_scenario(hand).found}
    found, check = None, ""
    first = 0
    with executor_for(jobs) as executor:
        while first < MAX_SEEDS and not check:
            found = hunt(what, base, model, BEST, range(first, MAX_SEEDS), executor, jobs)
            if found.seed is None:
                break
            first = found.seed + 1
            check = next((name for name in found.violated if name in wanted), "")
    if found is None or not check:
        return {"check": ""}
    found = msgspec.structs.replace(found, check=check, also=())
    small = shrunk(what, base, model, found, limit_s=SHRINK_S)
    return {
        "check": check,
        "seed": found.seed,
        "size": small.sizes[1],
        "before": small.sizes[0],
        "by_hand": size_of(hand),
        "of": len(BY_HAND),
        "wall_s": small.wall_s,
    }


def quick_pass(numbers: list[int], jobs: int) -> Result:
    """Measures the wall time of one sweep for each of the given mutants."""
    mutants = load_mutants()
    start_ns = wall_clock.now_ns()
    found = 0
    with executor_for(jobs) as executor:
        for number in numbers:
            base = load(mutants[number].base)
            what = Planted(MODULE, number)
            model = model_of(base)
            result = hunt(what, base, model, BEST, range(MAX_SEEDS), executor, jobs)
            found += result.seed is not None
    seconds = wall_clock.seconds_since(start_ns)
    plantable = sum(mutant.apply is not None for mutant in mutants.values())
    return {
        "wall_s": seconds,
        "cores": jobs,
        "found": found,
        "of": len(numbers),
        "planted": plantable,
    }


EQUIVOCATOR: Final = '[[faults]]\nkind = "byzantine"\nnode = "v0"\nbehaviour = "equivocate"\n'
EXHAUSTIVE: Final = {
    "view 0, one equivocator": (("--views", "1"), EQUIVOCATOR),
    "two views": (("--views", "2", "--timeouts", "1"), ""),
}
"""Options and faults of each exhaustive search, all with four validators and one request."""
FOUR: Final = 'schema = 1\nname = "four"\nduration = "60s"\nvalidators = 4\n'


def exhaustive(name: str, limit: str = "12h") -> Result:
    """Runs ``chainsim exhaust`` on the bound ``name`` for at most ``limit``."""
    options, faults = EXHAUSTIVE[name]
    with tempfile.TemporaryDirectory(prefix="chainsim-goals-") as folder:
        path = Path(folder) / "four.toml"
        path.write_text(FOUR + faults, encoding="utf-8")
        found = _command("exhaust", path.as_posix(), *options, "--time", limit, "--json",
                         "--out", folder)  # fmt: skip
    kept = ("bound", "complete", "stop", "states", "states_per_min", "violations")
    return {name: found[name] for name in kept}


def samples(size: int, jobs: int) -> Iterator[Step]:
    """Yields a small version of each measurement, with ``size`` seeds per sweep."""
    for strategy in WITH_NETWORK:
        yield f"sweep/{strategy}/0", partial(clean, strategy, 0, size, jobs)
    for name in BENCH_ROWS:
        yield f"bench/{name}", partial(bench, name)
    for name, (python, hash_seed) in environments().items():
        yield (
            f"determinism/{name}/0",
            partial(determinism, 0, size, hash_seed=hash_seed, python=python, jobs=jobs),
        )
    yield "forensics/0", partial(forensics, 0, size, jobs)
    yield "shrink/23", partial(shrinking, 23, jobs)
    for name in EXHAUSTIVE:
        yield f"exhaust/{name}", partial(exhaustive, name, "20s")
