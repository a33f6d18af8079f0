"""Runs ``chainsim attack`` with a random coalition on each shipped market and on generated ones.

Each market gets one coalition, and no remedies are tried above 16 validators.
"""

import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

from chainsim.results.figures.validators.coalitions import ANALYSED
from scenarios.loader import load
from scenarios.market.genesis import has_assets
from scenarios.schema import Scenario
from scenarios.support.data_files import shipped
from tests.simulation.studies.attacked_markets import examine, generated, random_members
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST_SEED: Final = 81_000
"""The command was developed on seeds below 1,000."""
MARKETS: Final = 30
MAX_NOT_SHOWN_PERCENT: Final = 5
MAX_REMEDIED: Final = 16
"""Remedies can triple the validators, so they are not run for larger networks."""


def steps(scale: Scale) -> list[Step]:
    """One step per market, the largest last."""
    chosen = []
    for seed in range(FIRST_SEED, FIRST_SEED + scale.of(MARKETS)):
        chosen.append(Step(f"generated/{seed}", partial(_examine, partial(generated, seed), seed)))
    markets = sorted(filter(has_assets, map(load, shipped())), key=lambda it: len(it.validators))
    names = [market.name for market in markets if market.consensus.protocol in ANALYSED]
    for name in names[: scale.of(len(names))]:
        chosen.append(Step(f"shipped/{name}", partial(_examine, partial(load, name), FIRST_SEED)))
    return chosen


def _examine(market: Callable[[], Scenario], seed: int) -> dict[str, Any]:
    scenario = market()
    remedies = len(scenario.validators) <= MAX_REMEDIED
    with tempfile.TemporaryDirectory() as out:
        return examine(scenario, random_members(scenario, seed), Path(out), remedies=remedies)


def verdicts(journal: Journal, _scale: Scale) -> list[Verdict]:
    """Few goals may stay undecided, and nothing may contradict an answer or a remedy."""
    tests = list(journal.matching("").values())

    def values(key: str) -> list[Any]:
        return [value for test in tests for value in test[key].values()]

    def share(name: str, hits: list[bool], max_percent: int = 0) -> Verdict:
        is_met = 100 * sum(hits) <= max_percent * len(hits)
        return Verdict(name, f"at most {max_percent} %", f"{sum(hits)} of {len(hits)}", is_met)

    undecided = [answer == "not shown" for answer in values("answers") if answer != "n/a"]
    return [
        share("goals that are not shown", undecided, MAX_NOT_SHOWN_PERCENT),
        share("markets with an impossible success", [test["is_bug"] for test in tests]),
        share("saved files with another result", [not same for same in values("repeats")]),
        share(
            "goals that a remedy leaves open",
            [answer not in ("no", "n/a") for answer in values("promises")],
        ),
    ]
