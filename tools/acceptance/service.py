"""Compares the timeline and figures of generated scenarios with independently computed answers."""

from collections import Counter
from functools import partial
from typing import Any

from tests.properties.figures import survey
from tests.properties.service import fault_free, littles_law, quorum_loss
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST, SEEDS, PART = 30_000, 300, 10
FIGURE_SEEDS = 500
NEEDED = ("no-quorum periods", "client downtime", "open requests", "never-sent requests")
"""Situations that the comparison of figures must cover; a sample may miss them."""


def steps(scale: Scale) -> list[Step]:
    """One step per chunk of seeds; Little's law is tested on the first seed of each."""
    firsts = range(FIRST, FIRST + scale.of(SEEDS), PART)
    recounted = range(FIRST, FIRST + scale.of(FIGURE_SEEDS), PART)
    return [
        *(Step(f"seeds/{first}", partial(_measure, first)) for first in firsts),
        *(Step(f"figures/{first}", partial(_recount, first)) for first in recounted),
    ]


def _recount(first: int) -> dict[str, Any]:
    outcomes = dict(survey(range(first, first + PART)))
    return {
        "mismatches": {seed: it.mismatches for seed, it in outcomes.items() if it.mismatches},
        "covered": Counter(name for it in outcomes.values() for name in it.covered),
    }


def _measure(first: int) -> dict[str, Any]:
    seeds = range(first, first + PART)
    losses = {seed: quorum_loss(seed) for seed in seeds}
    healthy = {seed: result.metrics for seed in seeds if (result := fault_free(seed)) is not None}
    below = {seed: it for seed, it in healthy.items() if it["availability_ppm"] < 1_000_000}
    sampled, reported = littles_law(first)
    return {
        "lost": [seed for seed, (_, expected) in losses.items() if expected],
        "differ": [seed for seed, (found, expected) in losses.items() if found != expected],
        "healthy": [*healthy],
        "replaced": [seed for seed, it in below.items() if it["view_changes_attempted"]],
        "unavailable": [seed for seed, it in below.items() if not it["view_changes_attempted"]],
        "errors": [abs(reported / sampled - 1) if reported else 1.0],
    }


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """A fault-free run may be unavailable only while short time-outs replace healthy leaders."""
    parts = journal.matching("seeds/").values()
    lost, differ, healthy, replaced, unavailable, errors = (
        [item for part in parts for item in part[name]]
        for name in ("lost", "differ", "healthy", "replaced", "unavailable", "errors")
    )
    worst = max(errors, default=1.0)
    return [
        Verdict("other no-quorum periods", "0", f"{differ} of {len(lost)}", not differ),
        Verdict(
            "fault-free, unavailable", "0", f"{unavailable} of {len(healthy)}", not unavailable
        ),
        Verdict("fault-free, healthy leader replaced", "any", str(len(replaced)), True),
        Verdict(
            "worst error of Little's law", "5 %", f"{worst:.1%} in {len(errors)}", worst <= 0.05
        ),
        *_figure_verdicts(journal, scale),
    ]


def _figure_verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    parts = journal.matching("figures/").values()
    total = len(parts) * PART
    differ = [int(seed) for part in parts for seed in part["mismatches"]]
    covered: Counter[str] = Counter(dict.fromkeys(NEEDED, 0))
    for part in parts:
        covered.update(part["covered"])
    rows = [Verdict("figures differ from the recount", "0", f"{differ} of {total}", not differ)]
    for name, count in covered.items():
        least = int(name in NEEDED and scale.sample is None)
        wanted = "some" if least else "any"
        rows.append(Verdict(f"recounted with {name}", wanted, str(count), count >= least))
    return rows
