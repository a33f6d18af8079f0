"""Generates real days in which a party is away while investors deal and move.

The deals are small against the opening balances, and every fault ends a day before the run does.
So only a move or an absence can make a deal fail, and no step stays open.
"""

from datetime import date

from scenarios.support.rng import Stream

INVESTORS = ("fund", "saver")
VALIDATORS = ("v0", "v1", "v2", "v3")
HOUR = 60
"""Times are drawn in minutes."""
NEXT_DAY = 24 * HOUR


def _deal(draw: Stream) -> dict:
    investor = draw.pick(INVESTORS)
    giver, taker = draw.sample((investor, draw.pick(("bank", "bank", "other"))), 2)
    sides = {"from": giver, "to": taker}
    return draw.pick(
        (
            {"pay": draw.pick(("1000 EUR", "1000 EUR BOND"))} | sides,
            {"sell": "1000 EUR BOND", "for": "990 EUR"} | sides,
            {"sell": "1000 EUR BOND", "for": "990 EUR"} | sides,
            {"issue": "1000 EUR BILL", "to": investor},
        )
    )


def _move(draw: Stream, to: str) -> dict:
    by = draw.pick(({}, {"by": "licensor"}))
    return {"move": draw.pick(("east", "east", INVESTORS[0])), "to": to} | by


def _fault(draw: Stream, steps: list[dict]) -> dict:
    """An absence that begins just before a step, mostly of a party which that step needs."""
    step = draw.pick(steps)
    named = [step[key] for key in ("from", "to", "by") if key in step]
    party = draw.pick((*named, *named, "central", "treasury"))
    fault = draw.pick(
        (
            {"kind": "crash", "node": party},
            {"kind": "crash", "node": party},
            {"kind": "isolate", "node": party},
            {"kind": "partition", "groups": [[party], list(VALIDATORS)]},
            {"kind": "crash", "nodes": list(VALIDATORS[:2])},
        )
    )
    return fault | {"at": f"{step['at'] - 1}m", "for": f"{draw.pick((1, 5, 5, 30))}h"}


def overtaken_market(seed: int) -> dict:
    """The scenario file of a seed, as tables. Two in three are compared with a calm run."""
    draw = Stream(seed, "overtaken")
    steps = [_deal(draw) | {"at": draw.between(9 * HOUR, 13 * HOUR)} for _ in range(3)]
    steps.append(_move(draw, "west") | {"at": draw.between(10 * HOUR, 14 * HOUR)})
    faults = [_fault(draw, steps) for _ in range(draw.pick((1, 1, 2)))]
    if not draw.below(3):
        steps.append({"move": INVESTORS[0], "to": "bank", "at": NEXT_DAY + 9 * HOUR})
    steps.append(_deal(draw) | {"at": NEXT_DAY + 10 * HOUR})
    if draw.below(2):
        steps.append({"revoke": "east", "at": 3 * NEXT_DAY + 10 * HOUR})
    steps.sort(key=lambda step: step["at"])
    balance = {"balance": ["50000 EUR", "50000 EUR BOND"]}
    parties = [
        {"id": "treasury", "role": "ministry"},
        {"id": "central", "role": "central-bank"},
        {"id": "licensor", "role": "licensor"},
        *({"id": id_, "role": "exchange"} for id_ in ("east", "west")),
        {"id": "bank", "role": "bank"} | balance,
        {"id": "other", "role": "investor", "custodian": "bank"} | balance,
        *({"id": id_, "role": "investor", "custodian": "east"} | balance for id_ in INVESTORS),
    ]
    life = {"issue_date": date(2025, 9, 15), "maturity_date": date(2030, 9, 15)}
    series = [
        {"id": "BOND", "instrument": "bond", "coupon": "6%"} | life,
        {"id": "BILL", "instrument": "bill", "maturity_date": date(2027, 7, 6), "price": 98},
    ]
    return {
        "schema": 6,
        "name": "generated-overtakes",
        "seed": seed,
        "duration": "90h",
        "validators": len(VALIDATORS),
        "calendar": {"start": date(2027, 4, 5), "day": "24h", "hours": "08:30-15:30"},
        "consensus": {"protocol": ("pbft", "qbft")[seed % 2], "signatures": "fast"},
        "genesis": {"include": "none", "currencies": ["EUR"], "parties": parties, "series": series},
        "steps": [step | {"at": f"{step['at']}m"} for step in steps],
        "faults": faults,
        "expect": {"beside": "undisturbed"} if seed % 3 else {},
    }
