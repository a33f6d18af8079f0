"""Generates markets in which investors move during freezes, open trades, coupons and faults.

Every market has a twin without its moves. Faces are whole thousands, so that no coupon is rounded,
however a holding is divided between accounts.
"""

from datetime import date

from scenarios.support.rng import Stream

CUSTODIANS = ("east", "west", "north", "south")
INVESTORS = tuple(f"saver{number}" for number in range(5))
LAST_MS = 70_000
"""The end of the business. The coupon's record date and its payment come before."""


def _party(id_: str, role: str, thousands: int = 0, **more: str) -> dict:
    balance = [f"{thousands}000 USD", f"{thousands}000 USD BOND"]
    return {"id": id_, "role": role, **more} | ({"balance": balance} if thousands else {})


def _freeze(draw: Stream, at_ms: int) -> list[dict]:
    """A freeze of a party, an account or an amount, which may be lifted later."""
    investor = draw.pick(INVESTORS)
    account = {"account": f"{investor}/cash"}
    amount = {"amount": draw.pick(("3000 USD", "3000 USD BOND"))}
    body = draw.pick(({"party": investor}, account, account | amount)) | {"order": f"writ{at_ms}"}
    steps = [{"at": at_ms, "from": "cb", "tx": "FREEZE", "body": body}]
    if draw.below(2):
        steps.append(steps[0] | {"at": draw.between(at_ms + 1, LAST_MS), "tx": "UNFREEZE"})
    return steps


def _open_trade(draw: Stream, at_ms: int) -> list[dict]:
    """A trade that keeps both sides reserved for a while, or to the end."""
    seller, buyer = draw.sample((draw.pick(INVESTORS), "north"), 2)
    delivery = {"source": f"{seller}/cash", "target": f"{buyer}/cash", "amount": "2000 USD BOND"}
    payment = {"source": f"{buyer}/cash", "target": f"{seller}/cash", "amount": "1900 USD"}
    deal = {"id": f"open{at_ms}"}
    terms = {"counterparty": buyer, "delivery": delivery, "payment": payment, "deadline": "1h"}
    steps = [
        {"at": at_ms, "from": seller, "tx": "DVP_PROPOSE", "body": deal | terms},
        {"at": at_ms + 1, "from": buyer, "tx": "DVP_ACCEPT", "body": deal},
    ]
    if end := draw.pick(("DVP_SETTLE", "DVP_CANCEL", "")):
        steps.append(
            {"at": draw.between(at_ms + 2, LAST_MS), "from": buyer, "tx": end, "body": deal}
        )
    return steps


def _deal(draw: Stream, at_ms: int) -> list[dict]:
    giver, taker = draw.sample((*INVESTORS, "south"), 2)
    verb = draw.pick(({"pay": "70 USD"}, {"sell": "1000 USD BOND", "for": "950 USD"}))
    return [verb | {"at": at_ms, "from": giver, "to": taker, "expect_code": "any"}]


def _move(draw: Stream, at_ms: int) -> list[dict]:
    # Every investor begins at an exchange, and may go anywhere else.
    subject = draw.pick(("east", "east", "west", *INVESTORS[:2]))
    to = draw.pick(("north", "south") if subject != "east" else CUSTODIANS[1:])
    style = draw.pick(({}, {}, {"wait": True}, {"wait": False}))
    by = draw.pick(({}, {"by": "regulator"}))
    return [{"at": at_ms, "move": subject, "to": to, "expect_code": "any"} | style | by]


def _fault(draw: Stream, near_ms: int) -> dict:
    node = draw.pick((*INVESTORS, *CUSTODIANS, "regulator", "cb", "primary"))
    fault = draw.pick(
        (
            {"kind": "crash", "node": node},
            {"kind": "isolate", "node": node},
            {"kind": "crash", "nodes": ["v0", "v1"]},
        )
    )
    at_ms = max(1, near_ms + draw.between(-1500, 400))
    return fault | {"at": f"{at_ms}ms", "for": f"{draw.between(1, 25)}s"}


def moving_market(seed: int, *, with_moves: bool = True) -> dict:
    """The scenario file of a seed, as tables."""
    draw = Stream(seed, "moves")
    moves_ms = [draw.between(5000, LAST_MS - 5000) for _ in range(draw.between(1, 3))]
    steps = [step for at_ms in moves_ms for step in _move(draw, at_ms)]
    for _ in range(10):
        near_ms = draw.pick(moves_ms) + draw.between(-300, 300)
        at_ms = draw.pick((near_ms, draw.between(2000, LAST_MS - 100)))
        steps += draw.pick((_freeze, _open_trade, _deal, _deal))(draw, at_ms)
    if draw.below(3) == 0:
        steps.append({"at": draw.between(2000, LAST_MS), "revoke": "east"})
    steps.sort(key=lambda step: step["at"])
    parties = [
        {"id": "ministry", "role": "ministry", "balance": ["900000 USD"]},
        _party("cb", "central-bank"),
        _party("regulator", "licensor"),
        *(_party(id_, "exchange", 10) for id_ in CUSTODIANS[:2]),
        *(_party(id_, "bank", 100) for id_ in CUSTODIANS[2:]),
    ]
    for number, id_ in enumerate(INVESTORS):
        custodian = CUSTODIANS[number % 2]
        parties.append(_party(id_, "investor", draw.between(10, 40), custodian=custodian))
    dates = {"issue_date": date(2025, 9, 15), "maturity_date": date(2030, 9, 15)}
    bond = {"id": "BOND", "instrument": "bond", "coupon": "6%"} | dates
    return {
        "schema": 6,
        "name": "generated-moves",
        "seed": seed,
        "duration": "150s",
        "validators": 4,
        "calendar": {"start": date(2027, 3, 11), "day": "20s"},
        # The drawn trades may meet a freeze or a revoked licence.
        "expect": {"refusals": "report"},
        "consensus": {"protocol": ("pbft", "qbft")[seed % 2], "signatures": "fast"},
        "genesis": {"include": "none", "currencies": ["USD"], "parties": parties, "series": [bond]},
        "steps": [
            step | {"at": f"{step['at']}ms"} for step in steps if with_moves or "move" not in step
        ],
        "workload": [{"kind": "days"}, {"kind": "coupons"}],
        "faults": [_fault(draw, draw.pick(moves_ms)) for _ in range(draw.between(0, 2))],
    }
