"""Compares screened stress tests of generated markets with the same rows run in full.

``python -m tools.acceptance.screening FIRST END [STEP]`` prints the comparison for other seeds. A
step of 4 keeps to one network. With ``paths`` before the seeds, it compares the fast path of
screening with the ordinary one instead, on busier markets.
"""

import json
import sys
from collections import Counter
from functools import partial
from itertools import product
from typing import Any, Final

from msgspec.structs import replace

import chainsim
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.planning.money import Money
from chainsim.studies.stress.screening.estimates import Undisturbed
from chainsim.studies.stress.screening.market import Market
from chainsim.studies.stress.screening.probe import FaultProbe
from chainsim.studies.stress.screening.refusals import pace_under_light_load
from chainsim.studies.stress.screening.rows import fresh_markets
from chainsim.support.stopping import checkpoint
from scenarios.support.rng import Stream
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST, MARKETS = 4_800, 20
NETWORKS: Final = {
    "pbft": {"protocol": "pbft"},
    "qbft": {"protocol": "qbft"},
    "raft": {"protocol": "raft"},
    "besu": {"protocol": "besu"},
}
CITIES: Final = ("islamabad", "karachi", "dubai")
OPENS, CLOSES = 5, 125
"""The opening hours, in minutes after midnight. A short day keeps Besu's empty blocks few."""
FIGURE: Final = "value_failed_or_late"
EXACT_PERCENT: Final = 97
"""The share of harmful outages whose estimate must be exact, in markets with or without orders."""


def clock_time(minute: int) -> str:
    """The date and time of a minute after the first midnight."""
    return f"2027-03-01T{minute // 60:02}:{minute % 60:02}:00"


def millions(count: int) -> str:
    """An amount of so many million rupees."""
    return f"{count}000000.00 PKR"


def has_tight_cash(seed: int) -> bool:
    """Whether cash is scarce and no payment queues, as in half the markets, of every network."""
    return sum(divmod(seed, len(NETWORKS))) % 2 == 0


def _genesis(rng: Stream, banks: list[str], *, is_tight: bool) -> dict[str, Any]:
    cash = 50 if is_tight else rng.pick((50, 100, 300))
    bond = {"instrument": "pib", "coupon": 8, "maturity_date": "2030-03-01"}
    bond |= {"denomination": "100000.00 PKR", "issuer_account": "mof/cash"}
    accounts = [{"id": "mof/cash", "owner": "mof", "balance": [millions(rng.pick((1, 500)))]}]
    for bank in banks:
        own = {"cash": millions(rng.between(cash // 2, cash)), "bonds": f"{millions(200)} PIB-5Y"}
        accounts += ({"id": f"{bank}/{key}", "owner": bank, "balance": [own[key]]} for key in own)
    return {
        "include": "none",
        "currencies": ["PKR"],
        "parties": [
            {"id": "mof", "role": "ministry"},
            {"id": "sbp", "role": "central-bank"},
            *({"id": bank, "role": "bank", "city": rng.pick(CITIES)} for bank in banks),
        ],
        "accounts": accounts,
        "series": [
            bond | {"id": "PIB-3Y", "issue_date": "2027-03-01"},
            bond | {"id": "PIB-5Y", "issue_date": "2025-03-01"},
        ],
    }


def _workloads(rng: Stream, banks: list[str], *, is_tight: bool) -> list[dict[str, Any]]:
    payments = {"kind": "transfers", "rate": f"{rng.between(15, 35)}/h", "arrivals": "random"}
    payments |= {"amounts": "log-normal", "shares": rng.pick(("equal", "zipf"))}
    payments |= {"smallest": "100000.00 PKR", "largest": millions(200)}
    if not is_tight:
        payments |= rng.pick(({"queue": True}, {"queue": True, "deadline": "20m"}))
    minutes = sorted(rng.sample(range(OPENS + 2, CLOSES, 5), 6))
    names = "opens", "first_bid", "closes", "allots", "settles"
    auction = {"kind": "auction", "id": "a", "series": "PIB-3Y", "target": millions(60)}
    auction |= dict(zip(names, map(clock_time, minutes), strict=False))
    auction |= {"bid_interval": "1m", "settlement_days": 0}
    auction["bids"] = [
        {"dealer": bank, "amount": millions(rng.between(15, 40)), "price": 100 - number}
        for number, bank in enumerate(rng.sample(banks, 3))
    ]
    coupons = {"kind": "coupons", "start": "0s", "series": ["PIB-5Y"], "declare_after": "10m"}
    coupons |= {"pay_after": f"{minutes[-1]}m", "redeem_after": f"{CLOSES - 1}m"}
    return [{"kind": "days", "start": "0s", "pkr_per_usd": 280}, payments, auction, coupons]


def stress_test(seed: int) -> tuple[dict[str, Any], dict[str, list[str]]]:
    """A market with payments, an auction and a coupon, and the targets and starts of its outage."""
    rng = Stream(seed, "screening")
    banks = [f"bank-{number}" for number in range(1, rng.between(4, 7))]
    seats = {"mof": CITIES[0], "sbp": CITIES[1], "v3": CITIES[0], "v4": CITIES[2]}
    kind, minutes = rng.pick(("crash", "crash", "isolate", "pause")), rng.between(25, 50)
    scenario = {
        "schema": 4,
        "name": f"market-{seed}",
        "seed": seed,
        "duration": clock_time(CLOSES + 180),
        "calendar": {"start": "2027-03-01", "day": "24h", "hours": "00:05-02:05"},
        "consensus": {"signatures": "fast", **list(NETWORKS.values())[seed % len(NETWORKS)]},
        "cpu": {"execute": "20us"},  # the same for every protocol
        "network": {"latency": "pakistan-gulf"},
        "validators": [{"id": id_, "city": city} for id_, city in seats.items()],
        "genesis": _genesis(rng, banks, is_tight=has_tight_cash(seed)),
        "workload": _workloads(rng, banks, is_tight=has_tight_cash(seed)),
        "faults": [{"kind": kind, "node": "mof", "at": clock_time(OPENS), "for": f"{minutes}m"}],
    }
    targets = ["city:islamabad", "city:karachi", "sbp.desk", rng.pick(banks)]
    starts = f"{clock_time(OPENS + rng.between(10, 40))}..{clock_time(CLOSES)}/75m"
    return scenario, {"faults[0].node": targets, "faults[0].at": [starts]}


def measure(seed: int) -> dict[str, Any]:
    """The screened and the full value of each row that is harmed in either run."""
    scenario, varied = stress_test(seed)
    scenario["calendar"]["held_up_after"] = "1m"  # as in a stress test
    screened = chainsim.vary(scenario, varied, screen=True).rows
    full_rows = chainsim.vary(scenario, varied).rows
    full = {row.point: row.money.impact("PKR").figure(FIGURE) for row in full_rows}
    pairs = {
        row.title: [(row.estimate or row.money).impact("PKR").figure(FIGURE), full[row.point]]
        for row in screened
    }
    held = {row.point: row.money.amount("PKR", "value_held_up") for row in full_rows}
    hold_ups = [
        [(row.estimate or row.money).amount("PKR", "value_held_up"), held[row.point]]
        for row in screened
    ]
    confirmed = [full[row.point] for row in screened if not row.is_screened]
    return {
        "network": list(NETWORKS)[seed % len(NETWORKS)],
        "is_tight": has_tight_cash(seed),
        "harmed": sum(map(any, pairs.values())),
        "different": {title: pair for title, pair in pairs.items() if pair[0] != pair[1]},
        "hold_ups": list(filter(any, hold_ups)),
        "confirms_worst": max(full.values()) in confirmed,
    }


def busy_market(seed: int, *, has_credit: bool) -> dict[str, Any]:
    """The market of ``stress_test`` with hundreds of queued payments, some of them urgent or from
    a log, and with trades. Every third has a second day."""
    scenario, _ = stress_test(seed)
    rng = Stream(seed, "paths")
    banks = [party["id"] for party in scenario["genesis"]["parties"] if party["role"] == "bank"]
    days, payments, *others = scenario["workload"]
    payments |= {"queue": True, "rate": f"{rng.between(40, 120)}/h", "ordered": seed % 5 > 0}
    urgent = payments | {"rate": "15/h", "urgent": True, "deadline": "15m"}
    transfers = {"kind": "transfers", "rate": "5/h", "largest": millions(30)}
    trades = {"kind": "dvp", "series": "PIB-5Y", "between": banks, "rate": "4/h", "units": 400}
    trades |= {"queue": rng.pick((True, True, False)), "deadline": "30m"}
    rows = []
    for minute in sorted(rng.sample(range(OPENS, CLOSES), 8) * 4):  # four share each block
        payer, payee = rng.sample(banks, 2)
        amount = millions(rng.between(1, 20))
        rows.append({"time": clock_time(minute)[-8:], "from": payer, "to": payee, "amount": amount})
    log = {"kind": "log", "queue": True, "rows": rows}
    scenario["workload"] = [days, payments, urgent, transfers, trades, log, *others]
    if has_credit:
        scenario["workload"].append({"kind": "intraday-credit", "haircut": rng.pick((50, 80, 95))})
    if seed % 3 == 0:
        scenario["duration"] = "2027-03-02T05:00:00"
    return scenario


def both_paths(seed: int, *, has_credit: bool) -> tuple[str, list[tuple[Money, Money]]]:
    """The path that screening chooses for a busy market, and its and the ordinary path's estimates
    of twelve outages."""
    scenario = chainsim.load(busy_market(seed, has_credit=has_credit))
    setup = build(undisturbed(scenario))
    probe = FaultProbe(setup)
    pace = pace_under_light_load(setup, probe.health())
    baseline = Undisturbed(setup, pace)
    path = next(fresh_markets(setup, pace, baseline))
    market = Market(setup, pace)
    chosen: list[Money] = []
    ordinary: list[Money] = []
    minutes = (seed % 10, 40 + seed % 30, CLOSES - 20)
    with Forks[Money](1, checkpoint) as forks:
        for minute, target in product(minutes, stress_test(seed)[1]["faults[0].node"]):
            start_us = minute * 60_000_000
            schedule = probe.schedule([replace(scenario.faults[0], node=target, at=start_us)])
            path.advance(start_us)
            market.run(start_us)
            forks.start(partial(path.estimate, schedule), chosen.append)
            forks.start(partial(baseline.estimate, market, schedule), ordinary.append)
        forks.wait()
    setup.discard()
    return path.name, list(zip(chosen, ordinary, strict=True))


def compare_paths(seed: int) -> dict[str, Any]:
    """Count the rows of a market, with and without credit, on which the two paths agree."""
    counts = Counter[str]()
    for has_credit in (False, True):
        name, pairs = both_paths(seed, has_credit=has_credit)
        for pair in pairs:
            counts["rows"] += 1
            counts["with_failures"] += any(money.amount("PKR", "value_failed") for money in pair)
            counts["fast"] += name == "fast"
            counts["identical"] += name == "fast" and pair[0] == pair[1]
    return dict(counts)


def steps(scale: Scale) -> list[Step]:
    """Two measurements for each market."""
    seeds = range(FIRST, FIRST + MARKETS)[: scale.sample]
    return [
        *(Step(f"market/{seed}", partial(measure, seed)) for seed in seeds),
        *(Step(f"paths/{seed}", partial(compare_paths, seed)) for seed in seeds),
    ]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The shares of exact rows and of markets whose worst row is confirmed."""
    markets = []
    paths = Counter[str]()
    for step in steps(scale):
        if step.name.startswith("paths/"):
            paths.update(journal[step.name])
        else:
            markets.append(journal[step.name])
    harmed = sum(market["harmed"] for market in markets)
    exact = harmed - sum(len(market["different"]) for market in markets)
    confirmed = sum(market["confirms_worst"] for market in markets)
    figures = (
        (
            "markets whose worst outage by failed and late value ran in full",
            95,
            confirmed,
            len(markets),
        ),
        ("harmful outages whose failed and late value is exact", EXACT_PERCENT, exact, harmed),
        exact_hold_ups(markets),
        ("outages of the busier markets that take the fast path", 0, paths["fast"], paths["rows"]),
        ("those that have the ordinary path's figures", 100, paths["identical"], paths["fast"]),
    )
    return [share(*figure) for figure in figures]


def exact_hold_ups(markets: list[dict[str, Any]]) -> tuple[str, int, int, int]:
    """The arguments of ``share`` for the hold-ups of these measurements."""
    pairs = [pair for market in markets for pair in market["hold_ups"]]
    return "hold-ups that are exact", 98, sum(one == other for one, other in pairs), len(pairs)


def share(figure: str, percent: int, count: int, total: int) -> Verdict:
    """The verdict on whether ``count`` is at least that percentage of ``total``."""
    return Verdict(figure, f"{percent} %", f"{count} of {total}", 100 * count >= percent * total)


if __name__ == "__main__":
    compare = compare_paths if "paths" in sys.argv else measure
    for number in range(*(int(word) for word in sys.argv[1:] if word != "paths")):
        print(number, json.dumps(compare(number)), flush=True)
