"""Generates small markets in real days, with faults, as the tables of a scenario file."""

from collections.abc import Iterator
from datetime import date, datetime, time, timedelta
from typing import Any

from scenarios.support.rng import Stream
from scenarios.values.units import parse_duration

Table = dict[str, Any]

BANKS = ("alder", "birch", "cedar")
CURRENCIES = ("EUR", "JPY")
START = date(2027, 3, 8)
"""A Monday, so that all simulated days are business days."""
HOUR, DAY = 60, 24 * 60
"""Times are drawn in minutes."""


def market(seed: int) -> Table:
    """Three days of payments, trades, sales and coupons; for every fourth seed, five days of the
    ``market`` workload. Both have exchanges of currencies. Some banks are short of cash."""
    draw = Stream(seed, "market")
    days = 5 if seed % 4 == 3 else 3
    found = _base(seed, draw, days, cash=(3_000, 40_000, 2_000_000, 2_000_000))
    if days == 5:
        found["workload"].append({"kind": "market", "stop": "119h", "cycles": draw.between(3, 8)})
    else:
        found["workload"] += draw.sample([*_payments(draw), *_issues(draw)], draw.between(4, 7))
    found["faults"] = [_fault(draw, day) for day in range(3) if draw.below(4)]
    if draw.below(2):
        found["expect"]["beside"] = "undisturbed"
    found["workload"].append({"kind": "script", "steps": list(_exchanges(draw))})
    return over_long_weekend(found) if seed % 3 == 2 else found


def over_long_weekend(found: Table) -> Table:
    """The same market with three closed days after its first.

    Workloads keep their business days. Faults keep their times, so some fall on the weekend.
    """

    def moved(value: Any, key: str = "") -> Any:
        if isinstance(value, dict):
            return {name: moved(it, name) for name, it in value.items()}
        if isinstance(value, list):
            return [*map(moved, value)]
        if key in ("duration", "at", "start", "stop", "close", "settles"):
            minutes = parse_duration(value) // 60_000_000
            return f"{minutes + 3 * DAY * (minutes >= DAY)}m"
        return value

    return found | {
        "calendar": found["calendar"] | {"start": START - timedelta(3)},
        "genesis": found["genesis"] | {"calendar": [START]},
        **{key: moved(found[key], key) for key in ("duration", "workload")},
    }


def nested_outages(seed: int) -> list[Table]:
    """One market of independent, funded payments and trades, without an outage and then with ever
    longer ones, each of which contains the one before."""
    draw = Stream(seed, "outages")
    calm = _base(seed, draw, 3, cash=(2_000_000,))
    calm["workload"] += _payments(draw)
    found, start = [calm], draw.between(12 * HOUR, 15 * HOUR)
    end = start
    for longest in (HOUR, 4 * HOUR, 12 * HOUR):
        start, end = start - draw.below(HOUR), end + draw.between(5, longest)
        crash = {"kind": "crash", "nodes": ["v0", "v1"], "at": f"{start}m", "until": f"{end}m"}
        found.append(calm | {"faults": [crash]})
    return found


def _base(seed: int, draw: Stream, days: int, cash: tuple[int, ...]) -> Table:
    hours = {"hours": "09:00-16:00"} if draw.below(2) else {}
    timeouts = dict.fromkeys(("request_timeout", "view_change_timeout"), "2m")
    return {
        "schema": 6,
        "name": "generated-market",
        "seed": seed,
        "duration": f"{days * DAY - 1}m",
        "validators": 4,
        "calendar": {"start": START, "day": "24h", **hours},
        # Slow timers keep hours of outage cheap to simulate.
        "consensus": {"signatures": "fast", "status_interval": "10m", **timeouts},
        "genesis": _genesis(draw, cash),
        "workload": [{"kind": "days", "start": "0s", "per_usd": {"EUR": 0.9, "JPY": 150}}],
        "expect": {"refusals": "ignore"},
    }


def _genesis(draw: Stream, cash: tuple[int, ...]) -> Table:
    roles = {"treasury": "ministry", "central": "central-bank", "court": "licensor"}
    roles |= dict.fromkeys(BANKS, "bank")
    balances = {"treasury/cash": [f"{draw.pick(cash)}.00 EUR"], "treasury/tax": []}
    for bank in BANKS:
        balances[f"{bank}/cash"] = [
            f"{draw.pick(cash)}.00 EUR",
            f"{draw.pick(cash)} JPY",
            "300000.00 EUR BOND",
        ]
        balances[f"{bank}/bonds"] = ["7000.00 EUR BOND", "5000.00 EUR OLD"]
    bond = {"coupon": 5.37, "terms": {"tax": {"account": "treasury/tax", "rate": 15}}}
    return {
        "include": "none",
        "currencies": list(CURRENCIES),
        "parties": [{"id": id_, "role": role} for id_, role in roles.items()],
        "accounts": [
            {"id": id_, "owner": id_.partition("/")[0], "balance": balance}
            for id_, balance in balances.items()
        ],
        "series": [
            _series("BOND", "bond", date(2026, 3, 9), date(2031, 3, 9)) | bond,
            _series("OLD", "bill", date(2026, 12, 9), date(2027, 3, 10)),
            _series("NEW", "bill", date(2027, 3, 9), date(2027, 6, 8)),
        ],
    }


def _series(id_: str, instrument: str, issued: date, matures: date) -> Table:
    return {
        "id": id_,
        "instrument": instrument,
        "issue_date": issued,
        "maturity_date": matures,
        "denomination": "1000.00 EUR",
        "issuer_account": "treasury/cash",
    }


def _payments(draw: Stream) -> Iterator[Table]:
    steady = {"rate": "1/h", "arrivals": "random", "start": "9h"}
    for queue in ({}, {"queue": True} | draw.pick(({}, {"deadline": "20m"}, {"deadline": "9h"}))):
        amounts = draw.pick((("10.00 EUR", "9000.00 EUR"), ("10 JPY", "9000 JPY")))
        yield steady | queue | {
            "kind": "transfers",
            "between": [f"{bank}/cash" for bank in BANKS],
            "smallest": amounts[0],
            "largest": amounts[1],
            "stop": draw.pick(("16h", "24h", "38h")),
        }  # fmt: skip
    yield steady | {
        "kind": "dvp",
        "series": "BOND",
        "between": list(BANKS),
        "securities": "cash",
        "stop": draw.pick(("16h", "26h")),
        "step": draw.pick(("2s", "8m")),
        "deadline": draw.pick(("20m", "3h", "30h")),
        "cancel_one_in": draw.pick((0, 4)),
        "queue": not draw.below(2),
    }


def _exchanges(draw: Stream) -> Iterator[Table]:
    """The steps of trades of one currency against the other, in either direction."""
    for number in range(draw.between(1, 4)):
        seller, buyer = draw.sample(BANKS, 2)
        euros, at = draw.between(10, 4000), draw.below(2) * DAY + draw.between(9 * HOUR, 15 * HOUR)
        sold, paid = draw.sample((f"{euros}.00 EUR", f"{160 * euros} JPY"), 2)
        deadline = timedelta(minutes=at + draw.pick((20, 3 * HOUR, 30 * HOUR)))
        trade = {"id": f"exchange-{number}"}
        terms = {
            "counterparty": buyer,
            "delivery": {"source": f"{seller}/cash", "target": f"{buyer}/cash", "amount": sold},
            "payment": {"source": f"{buyer}/cash", "target": f"{seller}/cash", "amount": paid},
            "deadline": datetime.combine(START, time()) + deadline,
        }
        yield {"at": f"{at}m", "from": seller, "tx": "DVP_PROPOSE", "body": trade | terms}
        yield {"at": f"{at + 5}m", "from": buyer, "tx": "DVP_MATCH", "body": trade}


def _issues(draw: Stream) -> Iterator[Table]:
    yield {
        "kind": "auction",
        "id": "weekly",
        "series": "NEW",
        "target": "30000.00 EUR",
        "opens": "9h",
        "first_bid": "10h",
        "bid_interval": "30m",
        "closes": "13h",
        "allots": "14h",
        "settles": "37h",
        "bids": [
            {"dealer": bank, "amount": f"{draw.between(5, 20)}000.00 EUR", "price": 95 + place}
            for place, bank in enumerate((*BANKS, draw.pick(BANKS)))
        ],
    }
    yield {
        "kind": "coupons",
        "start": "0s",
        "declare_after": "10h",
        "pay_after": "12h",
        "redeem_after": "14h",
        **draw.pick(({}, {"page": 2, "page_interval": "20m"}, {"attempts": 2})),
    }
    for is_buyback in (False, True):
        yield {
            "kind": "offer",
            "series": "BOND",
            "buyback": is_buyback,
            "amount": f"{draw.pick((8, 12, 50))}000.00 EUR",
            "accounts": [f"{bank}/cash" for bank in BANKS],
            "max_order": "8000.00 EUR",
            "start": "33h",
            "close": "39h",
            "settle_after": "12h",
        }


def _fault(draw: Stream, day: int) -> Table:
    censor = {"kind": "byzantine", "node": "v0", "behaviour": "censor"}
    kinds: tuple[Table, ...] = (
        {"kind": "crash", "nodes": ["v0", "v1"]},
        {"kind": "crash", "node": f"v{draw.below(4)}"},
        {"kind": "crash", "node": draw.pick(BANKS)},
        {"kind": "crash", "node": draw.pick(("central", "treasury"))},
        {"kind": "partition", "groups": [["v0", "v2"], ["v1", "v3"]]},
        censor | {"clients": [draw.pick((*BANKS, "central"))]},
    )
    start = day * DAY + draw.between(8 * HOUR, 15 * HOUR)
    length = draw.between(5, draw.pick((HOUR, 6 * HOUR, 16 * HOUR)))
    return draw.pick(kinds) | {"at": f"{start}m", "for": f"{length}m"}
