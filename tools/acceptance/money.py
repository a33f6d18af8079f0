"""Recounts the figures of money on generated markets, and tries ever longer outages on them.

``python -m tools.acceptance.money FIRST END`` prints the results for other seeds.

The independent calculation starts from chainsim's table of settlements.
"""

import json
import sys
from collections.abc import Iterator
from datetime import datetime, timedelta
from functools import partial
from itertools import pairwise
from typing import Any, Final

import chainsim
from chainsim.results.values.money.figures import money_figure
from scenarios.support.rng import Stream
from tools.acceptance import money_recount
from tools.acceptance.command import Scale, Verdict
from tools.acceptance.screening import CLOSES, OPENS, stress_test
from tools.journal import Journal, Step

FIRST: Final = 9_000
MARKETS: Final = 50
START: Final = datetime.fromisoformat("2027-03-01")
TIMING: Final = {"block_interval": "300ms", "request_timeout": "2s"}
THRESHOLD_US: Final = 2_300_000
"""A settlement is delayed after the sum of ``TIMING``."""

Document = dict[str, Any]


def _time(day: int, minute: int) -> str:
    return (START + timedelta(days=day, minutes=minute)).isoformat()


def _us(time: str) -> int:
    return (datetime.fromisoformat(time) - START) // timedelta(microseconds=1)


def _market(seed: int) -> tuple[Document, dict[str, money_recount.Rates], list[Document]]:
    """A market of one to three days, the rates of each asset that has figures, and two outages."""
    rng = Stream(seed, "money")
    scenario, varied = stress_test(seed)
    days = rng.pick((1, 1, 2, 3))
    scenario["duration"] = _time(days - 1, CLOSES + rng.pick((10, 180)))
    scenario["consensus"] = {"signatures": "fast", "status_interval": "2m", **TIMING}
    units: dict[str, money_recount.Rates] = {"PKR": {"PKR": 1}}
    # The market states a rate for dollars, and none for euros.
    if currency := rng.pick(("", "USD", "EUR")):
        _add_payments(scenario, currency, days, rng)
        units |= {"PKR": {"PKR": 1, "USD": 280}} if currency == "USD" else {"EUR": {"EUR": 1}}
    outages = []
    for target in rng.sample(varied["faults[0].node"], 2):
        start = _time(rng.pick((0, *range(days))), rng.between(OPENS, CLOSES - 10))
        outages.append(scenario["faults"][0] | {"node": target, "at": start})
    return scenario, units, outages


def _add_payments(scenario: Document, currency: str, days: int, rng: Stream) -> None:
    genesis = scenario["genesis"]
    genesis["currencies"].append(currency)
    banks = [party["id"] for party in genesis["parties"] if party["role"] == "bank"]
    balance = [f"200000.00 {currency}"]
    genesis["accounts"] += ({"id": f"{id_}/fx", "owner": id_, "balance": balance} for id_ in banks)
    script = []
    for day in range(days):
        for minute in sorted(rng.sample(range(OPENS + 1, CLOSES), 10)):
            payer, payee = rng.sample(banks, 2)
            amount = f"{rng.between(1_000, 150_000)}.00 {currency}"
            body = {"source": f"{payer}/fx", "target": f"{payee}/fx", "amount": amount}
            script.append(
                {"at": _time(day, minute), "from": payer, "tx": "PAYMENT_QUEUE", "body": body}
            )
    scenario["workload"].append({"kind": "script", "steps": script})


def recounts(seed: int) -> Iterator[tuple[str, int | None, int | None]]:
    """Yield the name, the reported value and the recounted value of each figure of one market."""
    scenario, units, outages = _market(seed)
    run = chainsim.run(scenario, {"faults": outages, "expect.beside": "undisturbed"})
    rows = run.settlements.rows()
    baseline = chainsim.run(scenario, {"faults": []}).settlements.rows()
    [sale_us] = (_us(load["settles"]) for load in scenario["workload"] if "settles" in load)
    for unit, rates in units.items():
        recounted = {
            "value_held_up": money_recount.value_held_up(rows, baseline, rates, THRESHOLD_US),
            "mean_delay": money_recount.mean_delay(rows, rates, sale_us, _us(scenario["duration"])),
            "value_unsettled": money_recount.value_unsettled(rows, rates),
        }
        for name, value in recounted.items():
            figure = money_figure(name, run.summary.money, unit)
            yield f"{name}:{unit}", figure.value if figure else None, value


def _pairs(seed: int) -> Iterator[tuple[str, int, int, int]]:
    """Yield four pairs: an outage, the value that it holds up, that of a longer one and, if that
    is less, the value that the longer one saves."""
    scenario, units, outages = _market(seed)
    rng = Stream(seed, "lengths")
    for outage in outages:
        lengths = [f"{minutes}m" for minutes in sorted(rng.sample(range(2, 90), 3))]
        fixed = {"faults": [outage], "expect.beside": "undisturbed"}
        rows = chainsim.vary(scenario, {"faults[0].for": lengths}, fixed).rows
        values = [row.money.hold_ups[0].value_held_up for row in rows]
        for (short, long), pair in zip(pairwise(lengths), pairwise(values), strict=True):
            saved = 0
            if pair[1] < pair[0]:
                shorter, longer, baseline = (
                    chainsim.run(scenario, {"faults": faults}).settlements.rows()
                    for faults in ([outage | {"for": short}], [outage | {"for": long}], [])
                )
                saved = money_recount.value_saved(shorter, longer, baseline, units["PKR"])
            yield f"{outage['node']} from {outage['at']} for {short} and {long}", *pair, saved


def measure(seed: int) -> dict[str, Any]:
    """The recounted figures and the pairs of outages of one market."""
    return {"recounts": list(recounts(seed)), "pairs": list(_pairs(seed))}


def steps(scale: Scale) -> list[Step]:
    """One measurement for each market."""
    seeds = range(FIRST, FIRST + MARKETS)[: scale.sample]
    return [Step(f"market/{seed}", partial(measure, seed)) for seed in seeds]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The numbers of figures that differ, and of longer outages that hold up less."""
    differs, lowers = list[bool](), list[bool]()
    for step in steps(scale):
        market = journal[step.name]
        differs += (reported != recounted for _, reported, recounted in market["recounts"])
        for _, shorter, longer, saved in market["pairs"]:
            lowers.append(longer + saved < shorter)
    return [
        Verdict(figure, "0", f"{sum(cases)} of {len(cases)}", not any(cases))
        for figure, cases in (
            ("figures that differ from their recount", differs),
            ("longer outages that hold up less, beyond what they save", lowers),
        )
    ]


if __name__ == "__main__":
    for number in range(int(sys.argv[1]), int(sys.argv[2])):
        print(number, json.dumps(measure(number)), flush=True)
