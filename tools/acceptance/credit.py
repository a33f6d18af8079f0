"""Compares runs of generated markets with credit and an outage with the model in ``credit_model``.

``python -m tools.acceptance.credit FIRST END`` prints the comparison for other seeds.

The model has no trades, coupons or deadlines.
"""

import json
import sys
from collections import Counter
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final

import chainsim
from scenarios.support.rng import Stream
from tools.acceptance.command import Scale, Verdict
from tools.acceptance.credit_model import (
    CASH,
    CENTRAL_BANK,
    CLOSES,
    DAY,
    DENOMINATION,
    NETWORK,
    OPENS,
    Market,
    Model,
    Order,
    Outage,
)
from tools.journal import Journal, Step

FIRST: Final = 1_000
MARKETS: Final = 100
START: Final = datetime.fromisoformat("2027-03-01")
MINUTE_US: Final = 60_000_000
SERIES: Final = ("BOND-A", "BOND-B")

Document = dict[str, Any]


def _market(seed: int) -> Market:
    rng = Stream(seed, "credit")
    banks = [f"bank-{number}" for number in range(rng.between(3, 5))]
    days = rng.pick((1, 2, 2, 3))
    holdings = {}
    for bank in banks:
        holdings[bank, CASH] = rng.between(1, 20 * DENOMINATION)
        for series in SERIES:
            holdings[bank, series] = rng.between(5, 30) * DENOMINATION
    return Market(
        holdings=holdings,
        borrowers=sorted(rng.sample(banks, len(banks) - rng.pick((0, 0, 1)))),
        prices={series: rng.between(85, 110) for series in SERIES},
        haircut=rng.pick((0, 5, 20, 50, 90)),
        orders=[order for day in range(days) for order in _orders(rng, banks, day)],
        outage=_outage(rng, banks, days),
        days=days,
        end=(days - 1) * DAY + CLOSES + rng.pick((30, 180, 400)),
    )


def _orders(rng: Stream, banks: list[str], day: int) -> list[Order]:
    orders = []
    for minute in sorted(rng.sample(range(day * DAY + OPENS, day * DAY + CLOSES, 10), 16)):
        if rng.between(1, 6) == 1:
            # The receiver delivers nothing, so no refused delivery is ever sent again.
            face = rng.between(1, 8) * DENOMINATION
            orders.append(Order(minute, rng.pick(banks[1:]), banks[0], rng.pick(SERIES), face))
        else:
            payer, payee = rng.sample(banks, 2)
            amount = rng.between(1, 25 * DENOMINATION)
            orders.append(Order(minute, payer, payee, CASH, amount, rng.between(1, 5) == 1))
    return orders


def _outage(rng: Stream, banks: list[str], days: int) -> Outage:
    """An outage across a midnight, an opening, a noon or a close. It starts and ends between two
    planned steps, because the model knows no latency."""
    target = rng.pick((CENTRAL_BANK, NETWORK, rng.pick(banks)))
    middle = rng.between(0, days - 1) * DAY + rng.pick((0, OPENS, 12 * 60, CLOSES, CLOSES))
    start = max(0, middle - rng.pick((5, 65, 185)))
    return Outage(target, start, middle + rng.pick((15, 125, 605)))


def _time(minute: int) -> str:
    return (START + timedelta(minutes=minute)).isoformat()


def _amount(minor: int, asset: str) -> str:
    money = f"{minor // 100}.{minor % 100:02} {CASH}"
    return money if asset == CASH else f"{money} {asset}"


def _step(order: Order) -> Document:
    body: Document = {"source": f"{order.payer}/own", "target": f"{order.payee}/own"}
    body["amount"] = _amount(order.amount, order.asset)
    if order.is_urgent:
        body["urgent"] = True
    kind = "PAYMENT_QUEUE" if order.asset == CASH else "TRANSFER"
    return {"at": _time(order.minute), "from": order.payer, "tx": kind, "body": body}


def _genesis(market: Market) -> Document:
    balances: dict[str, list[str]] = {}
    for (bank, asset), amount in market.holdings.items():
        balances.setdefault(bank, []).append(_amount(amount, asset))
    bond = {"instrument": "bond", "coupon": 8, "issuer_account": "mof/own"}
    bond |= {"issue_date": "2025-06-02", "maturity_date": "2030-06-02"}
    bond["denomination"] = _amount(DENOMINATION, CASH)
    roles = {"mof": "ministry", CENTRAL_BANK: "central-bank"} | dict.fromkeys(balances, "bank")
    return {
        "include": "none",
        "currencies": [CASH],
        "parties": [{"id": party, "role": role} for party, role in roles.items()],
        "accounts": [
            {"id": f"{party}/own", "owner": party, "balance": balances.get(party, [])}
            for party in ("mof", *balances)
        ],
        "series": [bond | {"id": series} for series in SERIES],
    }


def _scenario(market: Market, seed: int) -> Document:
    outage = market.outage
    nodes = {NETWORK: ["mof", "v3"], CENTRAL_BANK: ["sbp", "sbp.desk"]}
    crash = {"kind": "crash", "at": _time(outage.start), "for": f"{outage.end - outage.start}m"}
    credit = {"haircut": market.haircut, "parties": market.borrowers, "prices": market.prices}
    return {
        "schema": 4,
        "name": f"credit-{seed}",
        "seed": seed,
        "duration": _time(market.end),
        "calendar": {"start": "2027-03-01", "day": "24h", "hours": "09:00-17:00"},
        "consensus": {"signatures": "fast", "status_interval": "2m"},
        "validators": [{"id": node} for node in ("mof", "sbp", "v3", "v4")],
        "genesis": _genesis(market),
        "workload": [
            {"kind": "days"},
            {"kind": "intraday-credit", **credit},
            {"kind": "script", "steps": [_step(order) for order in market.orders]},
        ],
        "faults": [crash | {"node": node} for node in nodes.get(outage.target, [outage.target])],
    }


def measure(seed: int) -> dict[str, Any]:
    """The results on which the run and the model differ, and the events that the market had."""
    market = _market(seed)
    model = Model(market)
    run = chainsim.run(_scenario(market, seed))
    balances = {"free": Counter[tuple[str, str]](), "pledged": Counter[tuple[str, str]]()}
    for row in run.balances.rows():
        bank = row["account"].removesuffix("/own")
        balances[row["partition"]][bank, row["asset"]] = row["amount_minor"]
    overnight = Counter[tuple[int, str]]()
    for row in run.credit.rows():
        overnight[(row["date"] - START.date()).days, row["party"]] = row["overnight_minor"]
    # No two orders share a minute.
    failed = {order.minute for order in market.orders if order not in model.settled}
    unsettled = {
        row["planned_us"] // MINUTE_US
        for row in run.settlements.rows()
        if row["settled_us"] is None
    }
    pairs = {
        "balances": (balances, {"free": model.free, "pledged": model.pledged}),
        "failures": (unsettled, failed),
        "overnight": (overnight, model.overnight),
    }
    return {
        "outage": str(market.outage),
        "has_failures": bool(failed),
        "has_overnight": any(model.overnight.values()),
        "different": {name: str(pair) for name, pair in pairs.items() if pair[0] != pair[1]},
    }


def steps(scale: Scale) -> list[Step]:
    """One measurement for each market."""
    seeds = range(FIRST, FIRST + MARKETS)[: scale.sample]
    return [Step(f"market/{seed}", partial(measure, seed)) for seed in seeds]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The number of markets in which the run and the model differ."""
    differs = [bool(journal[step.name]["different"]) for step in steps(scale)]
    measured = f"{sum(differs)} of {len(differs)}"
    return [
        Verdict("markets that differ from the model of credit", "0", measured, not any(differs))
    ]


if __name__ == "__main__":
    for number in range(int(sys.argv[1]), int(sys.argv[2])):
        print(number, json.dumps(measure(number)), flush=True)
