"""Draws faults for scenarios with assets, and verifies the summary's list of what they changed.

Each draw compares ``beside.changes`` with a calculation from the run's tables, and confirms each
cause. ``python -m tools.acceptance.outages FIRST END`` prints the objections to other draws, each
with the settings that reproduce it.

A cause is confirmed if it is true and connected to the difference. That doesn't show that the cause
was decisive, and is a weak test under dense random load. No draw has a fault that sends
transactions. Under dense unordered load, a refusal that follows only indirectly from an absence can
still be called a race.
"""

import json
import sys
from collections import Counter
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import chainsim
from scenarios.support.rng import Stream
from tools.acceptance.command import Scale, Verdict
from tools.acceptance.outage_causes import Comparison
from tools.journal import Journal, Step

FIRST, DRAWS = 20_000, 500
OWN: Final = sorted(Path(__file__).with_name("outage_scenarios").glob("*.toml"))
SCENARIOS: Final = {path.stem: str(path) for path in OWN} | {
    name: name
    for name in (
        "explore-money",
        "gridlock",
        "dollar-bill-and-floater",
        "sealed-sukuk-auction",
        "paused-over-record-date",
        "euro-retail-bond",
        "court-order",
    )
}
FAULTS: Final = ("quorum", "partition", "cut-clients", "leader", "client")
PROTOCOLS: Final = ("pbft", "qbft", "raft")
"""The three lengths have no common factor, so consecutive draws cover all combinations."""


class Draw(NamedTuple):
    """A scenario, a kind of fault and a protocol; the seed decides the rest."""

    scenario: str
    fault: str
    protocol: str
    seed: int


def draw(seed: int) -> Draw:
    """The combination that a seed stands for."""
    return Draw(*(it[seed % len(it)] for it in (list(SCENARIOS), FAULTS, PROTOCOLS)), seed)


def _fault(case: Draw, clean: Any) -> dict[str, Any]:
    """A fault of 1 to 60 business hours over a step; each type of step is equally likely."""
    rng, requests = Stream(case.seed, "outages"), clean.requests.rows()
    kind = rng.pick(sorted({it["type"] for it in requests}))
    step = rng.pick([it for it in requests if it["type"] == kind])
    length_ms = int(clean.scenario.calendar.day / 24_000 * 60 ** (rng.below(1001) / 1000))
    at_ms = max(0, step["planned_us"] // 1000 - rng.below(length_ms))
    validators = [it.id for it in clean.scenario.validators]
    half = rng.sample(validators, (len(validators) + 1) // 2)
    # A fault can't name the investors of a crowd.
    named = [it["client"] for it in requests if not it["client"][-5:].isdecimal()]
    client = step["client"] if step["client"] in named else rng.pick(named)
    clients = sorted({client, rng.pick(named)} - set(half[:1]))
    fault = {
        "quorum": {"kind": "crash", "nodes": half},
        "partition": {"kind": "partition", "groups": [half]},
        "cut-clients": {"kind": "partition", "groups": [[half[0], *clients]]},
        "leader": {"kind": "crash", "node": "primary"},
        "client": {"kind": "crash", "node": client},
    }[case.fault]
    return fault | {"at": f"{at_ms}ms", "for": f"{length_ms}ms"}


def compare(case: Draw) -> tuple[Comparison, Any, dict[str, Any]]:
    """Run a draw with and without its fault. Returns the comparison, the run and its settings."""
    source = SCENARIOS[case.scenario]
    settings = {"consensus.signatures": "fast", "consensus.protocol": case.protocol}
    settings |= {"faults": [], "expect.sometimes": []}
    clean = chainsim.run(source, settings, seed=case.seed)
    settings |= {"faults": [_fault(case, clean)], "expect.beside": "undisturbed"}
    run = chainsim.run(source, settings, seed=case.seed)
    (fault,) = run.summary.faults
    nodes = fault.groups[0] if fault.groups else fault.nodes
    parties = [it["party"] for it in run.requests.rows() if it["client"] in nodes]
    away = dict.fromkeys(parties, (fault.from_us, fault.until_us or sys.maxsize))
    return Comparison(clean, run, away), run, settings


def measure(case: Draw) -> dict[str, Any]:
    """The causes of a draw's differences, and every objection to them."""
    comparison, run, settings = compare(case)
    causes = list(comparison.causes())
    # A fault that outlasts the run rightly fails liveness.
    excused = "liveness" if run.service["state"][-1] == "no-quorum" else ""
    failed = [it for it in run.summary.checks if not it.ok and it.name != excused]
    return {
        **case._asdict(),
        "settings": settings,
        "confirmed": Counter(kind for kind, confirmed, _ in causes if confirmed),
        "unconfirmed": Counter(kind for kind, confirmed, _ in causes if not confirmed),
        "objections": {
            "wrong lists": list(comparison.wrong_lists()),
            "unconfirmed causes": [repr(row) for _, confirmed, row in causes if not confirmed],
            "steps out of order": list(comparison.overtakings()),
            "failed checks": [f"{it.name}: {it.detail}" for it in failed],
        },
    }


def steps(scale: Scale) -> list[Step]:
    """One step for each draw."""
    seeds = range(FIRST, FIRST + scale.of(DRAWS))
    return [Step(f"draw/{seed}", partial(measure, draw(seed))) for seed in seeds]


def verdicts(journal: Journal, _: Scale) -> list[Verdict]:
    """No draw may have an objection; the other rows say what the draws covered."""
    return _verdicts(list(journal.matching("draw/").values()))


def _verdicts(rows: list[dict[str, Any]]) -> list[Verdict]:
    result = []
    for column in ("scenario", "fault", "protocol"):
        for name, count in sorted(Counter(it[column] for it in rows).items()):
            differ = sum(
                bool(it["confirmed"] or it["unconfirmed"]) for it in rows if it[column] == name
            )
            result.append(
                Verdict(f"{name}: draws that differ", "any", f"{differ} of {count}", True)
            )
    confirmed, unconfirmed = (
        sum((Counter(it[name]) for it in rows), Counter()) for name in ("confirmed", "unconfirmed")
    )
    for kind, count in sorted((confirmed + unconfirmed).items()):
        got = f"{confirmed[kind]} of {count}"
        result.append(Verdict(f"{kind}: causes confirmed", "all", got, not unconfirmed[kind]))
    for name in rows[0]["objections"]:
        seeds = [it["seed"] for it in rows if it["objections"][name]]
        result.append(Verdict(f"draws with {name}", "0", f"{seeds} of {len(rows)}", not seeds))
    return result


def main(first: int, end: int) -> int:
    """Measure the draws from ``first`` up to ``end``, without a journal."""
    rows = []
    for seed in range(first, end):
        rows.append(row := measure(draw(seed)))
        lines = [f"  {name}: {it}" for name, found in row["objections"].items() for it in found]
        if lines:
            print(draw(seed), json.dumps(row["settings"]), *lines, sep="\n", flush=True)
    results = _verdicts(rows)
    print(*(f"{it.figure}: {it.got}" for it in results), sep="\n")
    return int(not all(it.ok for it in results))


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
