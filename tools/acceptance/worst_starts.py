"""Compares the worst starts that ``chainsim stress`` finds with screening every minute.

``python -m tools.acceptance.worst_starts FIRST END`` prints the comparison for other seeds.
"""

from __future__ import annotations

import json
import sys
import tempfile
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from chainsim.api import loading
from chainsim.api.stress import Options, StressJob
from chainsim.explore.sweep.executors import LOCAL
from chainsim.stress_testing.findings.analysis import Analysis
from chainsim.stress_testing.ranking import HELD_UP, Ranking
from scenarios.rng import Stream
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST, MARKETS = 6_000, 20
MINUTE_US: Final = 60_000_000
CITIES: Final = ("north", "south", "west")
NEAR_PERCENT: Final = 95
NEAR_HOLD_UP: Final = f"that reach {NEAR_PERCENT} % of their worst hold-up"
NEAR_FAILURE: Final = f"markets that reach {NEAR_PERCENT} % of their largest failure"


def _millions(count: int) -> str:
    return f"{count}000000.00 PKR"


def _workloads(rng: Stream, banks: list[str], seed: int) -> list[dict[str, Any]]:
    # Every tenth market is so busy that its starts must be thinned out.
    rate = 600 if seed % 10 == 9 else rng.between(25, 90)
    payments = {"kind": "transfers", "arrivals": "random", "queue": True, "amounts": "log-normal"}
    payments |= {"shares": rng.pick(("equal", "zipf"))}
    payments |= {"smallest": "100000.00 PKR", "largest": _millions(400)}
    workloads = [{"kind": "days", "pkr_per_usd": 280}, payments | {"rate": f"{rate}/h"}]
    if seed % 2:
        deadline = {"deadline": rng.pick(("15m", "40m")), "urgent": rng.pick((True, False))}
        workloads.append(payments | deadline | {"rate": f"{rate // 8}/h"})
    if seed % 3 == 0:
        workloads.append({"kind": "intraday-credit", "haircut": rng.pick((80, 95))})
    if seed % 5 == 1:
        trades = {"kind": "dvp", "series": "PIB-5Y", "between": banks, "rate": "5/h", "units": 400}
        workloads.append(trades | {"queue": rng.pick((True, False)), "deadline": "30m"})
    if seed % 5 == 2:
        workloads.append({"kind": "transfers", "rate": "8/h", "largest": _millions(60)})
    return workloads


def market(seed: int) -> dict[str, Any]:
    """Five to seven banks with scarce cash. Every fourth market has a second day."""
    rng = Stream(seed, "worst starts")
    banks = [f"bank-{number}" for number in range(1, rng.between(6, 8))]
    cash = rng.pick((120, 250, 400))
    accounts: list[dict[str, Any]] = [{"id": "mof/cash", "owner": "mof"}]
    for bank in banks:
        own = {"cash": _millions(rng.between(cash // 3, cash)), "bonds": f"{_millions(300)} PIB-5Y"}
        accounts += ({"id": f"{bank}/{key}", "owner": bank, "balance": [own[key]]} for key in own)
    bond = {"id": "PIB-5Y", "instrument": "pib", "coupon": 8, "issuer_account": "mof/cash"}
    bond |= {"issue_date": "2025-01-15", "maturity_date": "2030-01-15"}
    seats = {"mof": "north", "sbp": "south", "v3": "north", "v4": "west"}
    return {
        "schema": 4,
        "name": f"market-{seed}",
        "seed": seed,
        "duration": "2027-03-02T18:00:00" if seed % 4 == 0 else "2027-03-01T18:00:00",
        "calendar": {"start": "2027-03-01", "day": "24h", "hours": "09:00-12:00"},
        "consensus": {"signatures": "fast"},
        "network": {"latency": {"kind": "constant", "value": "5ms"}},
        "validators": [{"id": id_, "city": city} for id_, city in seats.items()],
        "genesis": {
            "include": "none",
            "currencies": ["PKR"],
            "parties": [
                {"id": "mof", "role": "ministry"},
                {"id": "sbp", "role": "central-bank"},
                *({"id": bank, "role": "bank", "city": rng.pick(CITIES)} for bank in banks),
            ],
            "accounts": accounts,
            "series": [bond | {"denomination": "100000.00 PKR"}],
        },
        "workload": _workloads(rng, banks, seed),
    }


class _Screened(Exception):
    """Ends a test before its full runs."""


def screened(scenario: dict[str, Any], step_us: int) -> Ranking:
    """The screened rows of a stress test with outages of an hour."""
    rankings = []

    def stop(analysis: Analysis, _page: Path) -> None:
        rankings.append(analysis.ranking)
        raise _Screened

    # Screening every minute is slow, so only the two largest banks and the smallest are tested.
    banks = [party["id"] for party in scenario["genesis"]["parties"] if party["role"] == "bank"]
    options = Options(
        scenario="",
        overrides=(),
        varied=[],
        targets=("city:north", "city:south", *banks[:2], banks[-1]),
        length_us=60 * MINUTE_US,
        step_us=step_us,
        seeds=1,
        rank=HELD_UP,
        full=False,
    )
    with tempfile.TemporaryDirectory() as folder, suppress(_Screened):
        job = StressJob(options, partial(loading.load, scenario), Path(folder), preview=stop)
        job.run(1, LOCAL, None, resume=False)
    return rankings[0]


def _worst(ranking: Ranking, figure: str, *, with_added: bool) -> dict[str, int]:
    worst: dict[str, int] = {}
    for row in ranking.rows:
        outage = ranking.outage(row)
        if with_added or not outage.is_added:
            (target,) = outage.target
            worst[target] = max(worst.get(target, 0), row.money.amount("PKR", figure) or 0)
    return worst


def measure(seed: int) -> dict[str, Any]:
    """The share of each harmed target's worst hold-up that a default test finds, in per cent; also
    that of the target which the test ranks first, and that of the largest failure."""
    scenario = market(seed)
    every_minute, test = screened(scenario, MINUTE_US), screened(scenario, 120 * MINUTE_US)
    exact = _worst(every_minute, HELD_UP, with_added=False)
    found = _worst(test, HELD_UP, with_added=True)
    shares = {name: 100 * found[name] // value for name, value in exact.items() if value}
    exact_failure = max(_worst(every_minute, "value_failed", with_added=False).values())
    found_failure = max(_worst(test, "value_failed", with_added=True).values())
    return {
        "targets": shares,
        "first": shares[max(found, key=found.__getitem__)],
        "largest_failure": 100 * found_failure // exact_failure if exact_failure else None,
    }


def steps(scale: Scale) -> list[Step]:
    """One measurement for each market."""
    seeds = range(FIRST, FIRST + MARKETS)[: scale.sample]
    return [Step(f"market/{seed}", partial(measure, seed)) for seed in seeds]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Count how often the search finds at least 95 % of what screening every minute finds: of each
    target's worst hold-up, and of each market's largest failed value."""
    markets = [journal[step.name] for step in steps(scale)]
    targets = [share for result in markets for share in result["targets"].values()]
    firsts = [result["first"] for result in markets]
    lines = []
    for subject, shares, percent in (
        ("targets", targets, 98),
        ("first-ranked targets", firsts, 100),
    ):
        near = sum(share >= NEAR_PERCENT for share in shares)
        lines.append(
            Verdict(
                f"{subject} {NEAR_HOLD_UP}",
                f"{percent} %",
                f"{near} of {len(shares)}",
                100 * near >= percent * len(shares),
            )
        )
    failures = [it["largest_failure"] for it in markets if it["largest_failure"] is not None]
    near = sum(share >= NEAR_PERCENT for share in failures)
    return [
        *lines,
        Verdict.without_target("lowest share of a target's worst hold-up", f"{min(targets)} %"),
        Verdict.without_target(NEAR_FAILURE, f"{near} of {len(failures)}"),
        Verdict.without_target(
            "lowest share of a market's largest failure", f"{min(failures, default=100)} %"
        ),
    ]


if __name__ == "__main__":
    for number in range(*map(int, sys.argv[1:])):
        print(number, json.dumps(measure(number)), flush=True)
