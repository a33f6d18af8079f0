"""Lets coalitions among 4 to 13 validators try each goal, at its threshold and just below it.

The network is quiet, and each attempt has two minutes. The attackers were developed on the same
market and sizes, so the result is no score.
"""

from functools import partial
from typing import Any

from tests.simulation.attacks.thresholds import Attempt, attempts, succeeds
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST_SEED = 90_001
"""The behaviours were developed on seeds below 71,000."""


def steps(scale: Scale) -> list[Step]:
    """One step per attempt."""
    every = list(attempts(FIRST_SEED))
    chosen = every[: scale.of(len(every))]
    return [Step("/".join(map(str, attempt)), partial(_try, attempt)) for attempt in chosen]


def _try(attempt: Attempt) -> dict[str, Any]:
    return {"expected": attempt.expected, "succeeded": succeeds(attempt)}


def verdicts(journal: Journal, _scale: Scale) -> list[Verdict]:
    """All certain attacks must succeed, and no impossible one. Races are only counted."""
    runs = journal.matching("").values()
    rows = []
    for expected, wanted in (("certain", "all"), ("possible", "any"), ("impossible", "0")):
        results = [run["succeeded"] for run in runs if run["expected"] == expected]
        is_met = {"all": all(results), "any": True, "0": not any(results)}[wanted]
        got = f"{sum(results)} of {len(results)}"
        rows.append(Verdict(f"{expected} attacks that succeed", wanted, got, is_met))
    return rows
