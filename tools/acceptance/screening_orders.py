"""Adds orders of authorities to the markets of ``screening``, and compares each outage that is
still screened with its full run.

``python -m tools.acceptance.screening_orders FIRST END`` prints the comparison for other seeds.
"""

import json
import sys
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

import chainsim
from chainsim.studies.planning.measuring import measure
from chainsim.studies.stress.screening.refusals import NeedsFullRuns
from chainsim.studies.stress.screening.rows import screen_tasks
from scenarios.support.rng import Stream
from scenarios.syntax.overrides import setting_of
from tools.acceptance.command import Scale, Verdict
from tools.acceptance.screening import (
    CITIES,
    CLOSES,
    EXACT_PERCENT,
    NETWORKS,
    OPENS,
    clock_time,
    exact_hold_ups,
    has_tight_cash,
    millions,
    share,
    stress_test,
)
from tools.journal import Journal, Step

FIRST, MARKETS = 7_204, 40
AMOUNTS: Final = ("value_failed_or_late", "value_failed", "value_held_up", "value_escaped")


def _orders(rng: Stream, banks: list[str]) -> list[list[dict[str, Any]]]:
    """For each kind of order: the order, a step that it stops, and its lifting."""
    suspect, other = rng.sample(banks, 2)
    payment = {"pay": millions(2), "from": f"{suspect}/cash", "to": f"{other}/cash"}
    purchase = {"sell": "10 oz GOLD", "from": banks[0], "to": "fund", "for": millions(1)}
    sale = {"sell": "10 oz GOLD", "from": banks[0], "to": banks[1], "for": millions(1)}
    redemption = {"redeem": "50 oz GOLD", "from": banks[0]}
    return [
        [{"freeze": suspect}, payment, {"unfreeze": suspect}],
        [{"suspend": "exchange"}, purchase, {"license": "exchange"}],
        [{"halt": "GOLD"}, sale, {"resume": "GOLD"}],
        [{"attest": "20 oz GOLD"}, redemption, {"attest": "100 oz GOLD"}],
    ]


def market_with_orders(seed: int) -> tuple[dict[str, Any], list[int]]:
    """The market of ``stress_test`` with two kinds of order, and the seconds at which the orders
    and their liftings are due. Half of the markets of each network have ten times the payments."""
    scenario, _ = stress_test(seed)
    rng = Stream(seed, "orders")
    genesis = scenario["genesis"]
    banks = [party["id"] for party in genesis["parties"] if party["role"] == "bank"]
    if _is_busy(seed):
        scenario["workload"][1]["rate"] = f"{rng.between(150, 350)}/h"
    scenario["workload"][1]["between"] = [f"{bank}/cash" for bank in banks]
    genesis["parties"] += [
        {"id": "secp", "role": "licensor", "city": rng.pick(CITIES)},
        {"id": "vault", "role": "vault", "city": rng.pick(CITIES)},
        {"id": "exchange", "role": "exchange", "licence": "LICENSED", "city": rng.pick(CITIES)},
        {"id": "fund", "role": "investor", "custodian": "exchange", "balance": [millions(9)]},
    ]
    genesis["series"].append(
        {"id": "GOLD", "instrument": "commodity", "unit": "oz", "price": "100000 PKR"}
    )
    verbs = {60 * OPENS + 30: {"issue": "100 oz GOLD", "to": banks[0]}}
    orders_s = []
    for order, stopped, lifting in rng.sample(_orders(rng, banks), 2):
        order_s = rng.between(60 * 45, 60 * 90)
        lifting_s = order_s + rng.between(60 * 5, 60 * 30)
        verbs |= {order_s: order, order_s + rng.between(10, 200): stopped, lifting_s: lifting}
        orders_s += [order_s, lifting_s]
    scenario["steps"] = [{"at": f"{second}s"} | verbs[second] for second in sorted(verbs)]
    scenario["schema"] = 6
    scenario["duration"] = clock_time(CLOSES + 70)
    scenario["expect"] = {"beside": "undisturbed"}
    scenario["calendar"]["held_up_after"] = "1m"
    return scenario, sorted(orders_s)


def _is_busy(seed: int) -> bool:
    """Whether a market is busy, which is independent of its network and of its cash."""
    return seed // (2 * len(NETWORKS)) % 2 == 0


def compare_at_orders(seed: int) -> dict[str, Any]:
    """Screen outages of a market with orders, and run in full those that get a row. Most end
    shortly before an order or begin just after one, where a wrong margin would show."""
    settings, orders_s = market_with_orders(seed)
    rng = Stream(seed, "outages at orders")
    market = chainsim.load(settings)
    targets = [*stress_test(seed)[1]["faults[0].node"], rng.pick(("secp", "vault"))]
    targets += ["city:islamabad"] * 2  # it halts the network, which leaves the longest backlog
    tasks = {}
    for number in range(12):
        length_s = rng.between(3 * 60, 35 * 60)
        start_s = rng.between(60 * OPENS, 60 * CLOSES)
        if number < 7:
            start_s = rng.pick(orders_s) - rng.pick((2, 10, 20, 40, 90, 300)) - length_s
        elif number < 10:
            start_s = rng.pick(orders_s) + rng.pick((1, 5, 30))
        fault = replace(
            market.faults[0], node=rng.pick(targets), at=start_s * 10**6, for_=length_s * 10**6
        )
        title = f"{fault.kind} of {fault.node} at {start_s} s for {length_s} s"
        tasks[number] = replace(market, faults=(fault,)), (setting_of("outage", title),)
    network = list(NETWORKS)[seed % len(NETWORKS)]
    if network == "besu":  # its empty blocks make a full run several times as slow
        tasks = {number: tasks[number] for number in range(0, len(tasks), 3)}
    try:
        rows = screen_tasks(tasks)
    except NeedsFullRuns:
        rows = {}
    harmed, different, hold_ups = 0, {}, []
    for number, row in rows.items():
        full = measure(*tasks[number])
        pair = [[run.money.amount("PKR", name) for name in AMOUNTS] for run in (row, full)]
        harmed += any(map(any, pair))
        hold_ups.append([run.money.amount("PKR", "value_held_up") for run in (row, full)])
        if pair[0] != pair[1]:
            different[row.settings[0].value] = pair
    return {
        "network": network,
        "is_tight": has_tight_cash(seed),
        "is_busy": _is_busy(seed),
        "outages": len(tasks),
        "screened": len(rows),
        "harmed": harmed,
        "different": different,
        "hold_ups": list(filter(any, hold_ups)),
    }


def steps(scale: Scale) -> list[Step]:
    """One measurement for each market."""
    seeds = range(FIRST, FIRST + MARKETS)[: scale.sample]
    return [Step(f"market/{seed}", partial(compare_at_orders, seed)) for seed in seeds]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The share of outages that are screened, and the share of exact rows among the harmful."""
    markets = [journal[step.name] for step in steps(scale)]
    outages, kept, harmed = (
        sum(market[key] for market in markets) for key in ("outages", "screened", "harmed")
    )
    exact = harmed - sum(len(market["different"]) for market in markets)
    return [
        Verdict.without_target("outages that are screened", f"{kept} of {outages}"),
        share(
            "harmful ones among those whose failed, late, held-up and escaped values are exact",
            EXACT_PERCENT,
            exact,
            harmed,
        ),
        share(*exact_hold_ups(markets)),
    ]


if __name__ == "__main__":
    for number in range(*map(int, sys.argv[1:])):
        print(number, json.dumps(compare_at_orders(number)), flush=True)
