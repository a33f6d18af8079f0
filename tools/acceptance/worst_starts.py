"""Compares the worst starts that ``chainsim stress`` finds with screening every minute.

``python -m tools.acceptance.worst_starts FIRST END`` prints the comparison for other seeds.
"""

import json
import sys
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from chainsim.api import loading
from chainsim.api.stress import Options, StressJob
from chainsim.explore.sweep.executors import LOCAL
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.outages.ranges import expand_starts_us
from chainsim.studies.stress.ranking import HELD_UP
from chainsim.studies.stress.screening.rows import screen_tasks
from chainsim.studies.stress.selection import group_by_target
from scenarios.support.rng import Stream
from scenarios.syntax.changes import Changes
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST, MARKETS = 7_000, 20
MINUTE_US: Final = 60_000_000
CITIES: Final = ("north", "south", "west")
ENTRY_NODE: Final = "v3"
FAILED: Final = "value_failed"
FIGURES: Final = (HELD_UP, FAILED)
NEAR_PERCENT: Final = 95
NEAR_HOLD_UP: Final = f"that reach {NEAR_PERCENT} % of their worst hold-up"
NEAR_FAILURE: Final = f"targets that reach {NEAR_PERCENT} % of their largest failure"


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
    """Five to seven banks with scarce cash. Every fourth market has a second day, and half have
    standby sites or entry nodes."""
    scenario = _plain_market(seed)
    # This choice is independent of the remainders that decide the workloads and the second day.
    if (seed + seed // 4) % 2:
        _add_sites(scenario, Stream(seed, "worst starts: sites"))
    return scenario


def _banks(scenario: dict[str, Any]) -> list[dict[str, Any]]:
    return [party for party in scenario["genesis"]["parties"] if party["role"] == "bank"]


def _add_sites(scenario: dict[str, Any], rng: Stream) -> None:
    """Give a market standby sites, entry nodes, or both."""
    design = rng.pick(("standby", "entry nodes", "both"))
    banks = _banks(scenario)
    if design != "entry nodes":
        # The validator's move ends the halt that the loss of the north causes.
        for node in (scenario["validators"][0], *rng.sample(banks, 2)):
            city = rng.pick([city for city in CITIES if city != node["city"]])
            node["standby"] = {"city": city, "after": f"{rng.between(5, 45)}m"}
    if design != "standby":
        first, *others = rng.sample(banks, 3)
        first["via"] = [ENTRY_NODE]
        for bank in others:
            bank["via"] = rng.pick(([ENTRY_NODE], [ENTRY_NODE, "v4"], ["sbp"]))


def _plain_market(seed: int) -> dict[str, Any]:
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


def _targets(scenario: dict[str, Any]) -> tuple[str, ...]:
    """Screening every minute is slow, so only five targets are tested: two cities, the largest and
    the smallest bank, and the entry node or else the second bank."""
    banks = _banks(scenario)
    fifth = ENTRY_NODE if any("via" in bank for bank in banks) else banks[1]["id"]
    return "city:north", "city:south", banks[0]["id"], banks[-1]["id"], fifth


def searched(scenario: dict[str, Any]) -> Analysis:
    """A stress test with outages of an hour, up to its screened rows."""
    analyses = []

    def stop(analysis: Analysis, _page: Path) -> None:
        analyses.append(analysis)
        raise _Screened

    options = Options(
        scenario="",
        overrides=Changes(),
        varied=[],
        targets=_targets(scenario),
        length_us=60 * MINUTE_US,
        step_us=120 * MINUTE_US,
        seeds=1,
        rank=HELD_UP,
        full=False,
    )
    with tempfile.TemporaryDirectory() as folder, suppress(_Screened):
        job = StressJob(options, partial(loading.load, scenario), Path(folder), preview=stop)
        job.run(1, LOCAL, None, resume=False)
    return analyses[0]


def _largest(rows: Sequence[RunRow]) -> dict[str, int]:
    return {name: max(row.money.amount("PKR", name) or 0 for row in rows) for name in FIGURES}


def every_minute(seed: int) -> dict[str, Any]:
    """Each target's largest figures among the outages from every minute of the opening hours."""
    document = market(seed)
    largest = {}
    for target in _targets(document):
        fault = {"kind": "crash", "node": target, "at": "0s", "for": "1h"}
        scenario = loading.load(document | {"faults": [fault]}, ())
        tasks = {}
        for start_us in expand_starts_us("every:1m", scenario):
            moved = replace(scenario.faults[0], at=start_us)
            tasks[start_us] = replace(scenario, faults=(moved,)), ()
        largest[target] = _largest(list(screen_tasks(tasks).values()))
    return largest


def search(seed: int) -> dict[str, Any]:
    """Each target's largest figures in a default test, in the order of that test."""
    ranking = searched(market(seed)).ranking
    found = {}
    for rows in group_by_target(ranking, ranking.orders["PKR"]):
        (target,) = ranking.outage(rows[0]).target
        found[target] = _largest(rows) | {"is_beyond_budget": ranking.is_beyond_budget(rows[0])}
    return found


def shares_of(found: dict[str, Any], reference: dict[str, Any], figure: str) -> dict[str, int]:
    """The share of the reference that the search finds for each harmed target, in per cent."""
    return {
        target: 100 * own[figure] // reference[target][figure]
        for target, own in found.items()
        if reference[target][figure]
    }


def _seeds(scale: Scale) -> range:
    return range(FIRST, FIRST + MARKETS)[: scale.sample]


def steps(scale: Scale) -> list[Step]:
    """Two measurements for each market."""
    return [
        *(Step(f"minutes/{seed}", partial(every_minute, seed)) for seed in _seeds(scale)),
        *(Step(f"search/{seed}", partial(search, seed)) for seed in _seeds(scale)),
    ]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Count how often the search finds at least 95 % of what screening every minute finds: of each
    target's worst hold-up, and of its largest failed value."""
    hold_ups: list[int] = []
    failures: list[int] = []
    firsts = []
    beyond_budget = 0
    for seed in _seeds(scale):
        found, reference = journal[f"search/{seed}"], journal[f"minutes/{seed}"]
        held = list(shares_of(found, reference, HELD_UP).values())
        hold_ups += held
        firsts.append(held[0])
        failures += shares_of(found, reference, FAILED).values()
        beyond_budget += sum(own["is_beyond_budget"] for own in found.values())
    lines = []
    for figure, shares, percent in (
        (f"targets {NEAR_HOLD_UP}", hold_ups, 98),
        (f"first-ranked targets {NEAR_HOLD_UP}", firsts, 100),
        (NEAR_FAILURE, failures, 95),
    ):
        near = sum(share >= NEAR_PERCENT for share in shares)
        is_met = 100 * near >= percent * len(shares)
        lines.append(Verdict(figure, f"{percent} %", f"{near} of {len(shares)}", is_met))
    for subject, shares in (("worst hold-up", hold_ups), ("largest failure", failures)):
        lowest = f"{min(shares, default=100)} %"
        lines.append(Verdict.without_target(f"lowest share of a target's {subject}", lowest))
    return [*lines, Verdict.without_target("targets beyond the budget", str(beyond_budget))]


if __name__ == "__main__":
    for number in range(*map(int, sys.argv[1:])):
        results = search(number), every_minute(number)
        print(number, json.dumps({name: shares_of(*results, name) for name in FIGURES}), flush=True)
