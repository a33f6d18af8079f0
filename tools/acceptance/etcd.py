"""Acceptance of external protocols, with etcd's raft: no false alarm, one real one, and speed.

Needs Go and etcd's sources. ``--sample N`` runs N seeds of each strategy on the correct
adapter.
"""

from functools import partial
from typing import Any, Final

from tests.etcd import TARGET, adapter
from tools.acceptance.command import Scale, Verdict, chainsim_json
from tools.acceptance.measure import bench
from tools.acceptance.sweeps import BASE, sweep_steps, sweep_verdicts
from tools.journal import Journal, Step

SEEDS: Final = 1_000
"""Seeds per strategy."""
MUST_SEE: Final = ("view-change", "restart", "dropped:reset", "disk-repaired")
MAX_COST: Final = 2
"""The CPU time of a seed, relative to one of PBFT."""


def steps(scale: Scale) -> list[Step]:
    """The measurements: benchmarks, the search for the deliberate bug, and the long sweeps."""
    found = [
        *(Step(f"bench/{row}", partial(bench, row)) for row in ("explore", "explore-etcd")),
        Step("send-before-sync", _search),
        *sweep_steps(SEEDS, scale, "--exec", TARGET),
    ]
    return [Step(step.name, partial(_with_adapter, step)) for step in found]


def _with_adapter(step: Step) -> Any:
    adapter()
    return step.run()


def _search() -> dict[str, Any]:
    _, printed = chainsim_json(
        "explore", BASE, "--exec", f"{TARGET} -send-before-sync", "--seeds", str(SEEDS),
        "--stop-on-failure", "--no-shrink",
    )  # fmt: skip
    groups = printed["sweeps"][0]["groups"]
    return {"alarms": [f"{group['check']} at seed {group['seed']}" for group in groups]}


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Require no alarm for etcd, with progress judged; one for the bug; and the cost limit."""
    unjudged = sum(len(chunk["undecided_seeds"]) for chunk in journal.matching("sweep/").values())
    alarms = journal["send-before-sync"]["alarms"]
    cost = journal["bench/explore-etcd"]["ms_each"] / journal["bench/explore"]["ms_each"]
    return [
        *sweep_verdicts(journal, SEEDS, scale, MUST_SEE),
        Verdict("runs without a verdict on progress", "0", str(unjudged), not unjudged),
        Verdict("sending before the sync", "found", ", ".join(alarms) or "missed", bool(alarms)),
        Verdict("cost of a seed against PBFT", f"<= {MAX_COST}", f"{cost:.2f}", cost <= MAX_COST),
    ]
