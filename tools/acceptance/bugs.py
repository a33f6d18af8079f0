"""Acceptance of the search for deep bugs: ten published ones, and false alarms without them.

Each bug gets two minutes of CPU time, its child process included, with the defaults of ``chainsim
explore explore-protocol``. Needs Go and etcd's sources. ``--sample N`` runs N seeds of each
correct protocol.
"""

import shlex
import sys
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import psutil

from chainsim.examples import tendermint
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.users_protocols.external import setting
from scenarios.loader import load
from tests.etcd import TARGET, adapter
from tests.mutants import published, published_held_out
from tests.mutants.published_bugs import Bug, planted
from tools.acceptance.command import Scale, Verdict, chainsim_json
from tools.journal import Journal, Step

BASE: Final = "explore-protocol"
FIRST_SEED: Final = 500_000
ETCD_SEED: Final = 510_000
"""The seeds from ``FIRST_SEED`` are development seeds for etcd."""
LIMIT_S: Final = 120
SEEDS: Final = 1_000
CHUNK: Final = 200
SETS: Final = {"development": published.BUGS, "held-out": published_held_out.BUGS}
CORRECT: Final = {
    "raft": ("--set", "consensus.protocol=raft"),
    "etcd": ("--exec", TARGET),
    "tendermint": ("--exec", shlex.join([sys.executable, "-S", tendermint.__file__])),
}


def steps(scale: Scale) -> list[Step]:
    """A search for each bug, and sweeps of each correct protocol."""
    seeds = scale.sample or SEEDS
    return [
        *(Step(f"{name}/{it.name}", partial(_search, it)) for name in SETS for it in SETS[name]),
        *(
            Step(f"correct/{name}/{start}", partial(_sweep, name, start, min(seeds, start + CHUNK)))
            for name in CORRECT
            for start in range(0, seeds, CHUNK)
        ),
    ]


def _cpu_s() -> float:
    own = psutil.Process()
    return sum(sum(process.cpu_times()[:4]) for process in (own, *own.children()))


def _search(bug: Bug) -> dict[str, Any]:
    with TemporaryDirectory() as folder, planted(bug, Path(folder)) as protocol:
        command = protocol.removeprefix("exec:")
        override = f"consensus.protocol={protocol}" if command == protocol else setting(command)
        base = load(BASE, overrides=[override])
        job, start_s = Job(base=base, strategy="swarm", model=model_of(base)), _cpu_s()
        for seed in count(FIRST_SEED):
            chunk = run_chunk(job, seed, 1)
            if (used_s := _cpu_s() - start_s) > LIMIT_S or chunk.failures:
                break
    found = [(it.worst.check, "stages" if it.stage_runs else "swarm") for it in chunk.outcomes]
    return {"found": found, "seeds": seed + 1 - FIRST_SEED, "cpu_s": round(used_s)}


def _sweep(name: str, start: int, stop: int) -> dict[str, Any]:
    if name == "etcd":
        adapter()
    first = ETCD_SEED if name == "etcd" else FIRST_SEED
    seeds = f"{first + start}:{first + stop}"
    options = "--seeds", seeds, "--jobs", "1", "--no-shrink", *CORRECT[name]
    [sweep] = chainsim_json("explore", BASE, *options)[1]["sweeps"]
    alarms = [f"{group['check']} at seed {group['seed']}" for group in sweep["groups"]]
    return {"alarms": alarms, **{it: sweep[it] for it in ("runs", "stage_runs", "undecided_seeds")}}


def verdicts(journal: Journal, _scale: Scale) -> list[Verdict]:
    """Require nine of the ten bugs within the limit, and no alarm."""
    searches = [it for name in SETS for it in journal.matching(f"{name}/").values()]
    found = sum(bool(it["found"]) and it["cpu_s"] <= LIMIT_S for it in searches)
    alarms = [alarm for it in journal.matching("correct/").values() for alarm in it["alarms"]]
    return [
        Verdict("published bugs found", ">= 9", f"{found} of {len(searches)}", found >= 9),
        Verdict("false alarms", "none", ", ".join(alarms) or "none", not alarms),
    ]
