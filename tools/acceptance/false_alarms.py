"""Counts the alarms that the checks raise on correct code, in sweeps and generated scenarios.

Needs Go and etcd's sources. ``--sample N`` runs N seeds of each kind.
"""

import shlex
import sys
from collections.abc import Callable
from functools import partial
from typing import Final

from chainsim.examples import tendermint
from tests.etcd import TARGET, adapter
from tests.known_bugs import CORRECT, name_of
from tools.acceptance import generated
from tools.acceptance.command import ROOT, Scale, Verdict, chainsim_json
from tools.journal import Journal, Result, Step

FIRST_SEED: Final = 9_600_000
"""Once a check has been changed because of one of these seeds, they must be replaced."""
CHUNK: Final = 50


def _explore(*arguments: str, seeds: range) -> Result:
    if TARGET in arguments:
        adapter()
    options = "--seeds", f"{seeds.start}:{seeds.stop}", "--jobs", "1", "--no-shrink"
    [sweep] = chainsim_json("explore", *arguments, *options)[1]["sweeps"]
    return {
        "seeds": sweep["runs"],
        "failed": sweep["failures"],
        "not_judged": len(sweep["undecided_seeds"]),
        "alarms": [f"seed {group['seed']}: {group['check']}" for group in sweep["groups"]],
    }


def _explore_nodes(*, seeds: range) -> Result:
    """Sweep one of the correct ``Node`` classes; each chunk of seeds takes the next."""
    protocol = name_of(CORRECT[(seeds.start - FIRST_SEED) // CHUNK % len(CORRECT)])
    return _explore("explore-protocol", "--set", f"consensus.protocol={protocol}", seeds=seeds)


def _generate(family: str, *relations: str, seeds: range) -> Result:
    folder = ROOT / ".acceptance" / "generated"
    folder.mkdir(parents=True, exist_ok=True)
    rows = [generated.measure(seed, list(relations), folder, family) for seed in seeds]
    return {
        "seeds": len(rows),
        "failed": sum(bool(row["alarms"]) for row in rows),
        "not_judged": sum(bool(row["not_judged"]) for row in rows),
        "alarms": [f"seed {row['seed']}: {alarm}" for row in rows for alarm in row["alarms"]],
    }


_BASE: Final = partial(_explore, "explore-base", "--set")
_PROGRAM: Final = partial(_explore, "explore-protocol", "--exec")
KINDS: Final[dict[str, tuple[int, Callable[..., Result]]]] = {
    "PBFT": (300, partial(_BASE, "consensus.protocol=pbft")),
    "QBFT": (300, partial(_BASE, "consensus.protocol=qbft")),
    "Raft": (300, partial(_explore, "explore-protocol", "--set", "consensus.protocol=raft")),
    "etcd's raft": (100, partial(_PROGRAM, TARGET)),
    "the Tendermint example": (
        100,
        partial(_PROGRAM, shlex.join([sys.executable, "-S", tendermint.__file__])),
    ),
    "the correct protocols of the known bugs": (CHUNK * len(CORRECT), _explore_nodes),
    "the ledger's rules": (100, partial(_explore, "explore-money")),
    "generated scenarios, with and without skipping idle time": (
        50,
        partial(_generate, "plain", "unskipped"),
    ),
    "generated scenarios under the preset besu": (50, partial(_generate, "besu")),
    "generated markets in real days": (50, partial(_generate, "days", *generated.DAY_RELATIONS)),
}
"""Kind of run -> its number of seeds, and the function that runs a range of them."""


def steps(scale: Scale) -> list[Step]:
    """One step for each chunk of seeds."""
    found = []
    for kind, (count, run) in KINDS.items():
        seeds = range(FIRST_SEED, FIRST_SEED + scale.of(count))
        for start in range(0, len(seeds), CHUNK):
            found.append(Step(f"{kind}/{start}", partial(run, seeds=seeds[start : start + CHUNK])))
    return found


def verdicts(journal: Journal, _scale: Scale) -> list[Verdict]:
    """Require that no seed fails. A seed without a verdict on liveness is only counted."""
    lines = []
    for kind in KINDS:
        chunks = journal.matching(f"{kind}/").values()
        seeds, failed, not_judged = (
            sum(chunk[key] for chunk in chunks) for key in ("seeds", "failed", "not_judged")
        )
        remark = f"; liveness not judged in {not_judged}" if not_judged else ""
        lines.append(Verdict(kind, "none", f"{failed} of {seeds}{remark}", not failed))
    return lines
