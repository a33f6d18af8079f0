"""Generates small markets in which a bond has limits on its holders, which ``restrict`` changes.

Deals of every kind compete for headroom amid moves, seizures, freezes, a coupon, perhaps the
redemption, and faults. All parties have ample cash, and no offer is oversubscribed, so an allotment
lapses only at a limit or at maturity. Amounts are a few units, so that limits are reached exactly.
"""

from datetime import date

from scenarios.support.rng import Stream

HOME = "PK"
UNIT = 1000
"""The bond's denomination, in dollars."""
DEAL_UNITS = (1, 1, 2, 2, 3)
BANKS = {"north": HOME, "south": "GB"}
INVESTORS = {"ann": "AE", "bob": "DE", "ida": HOME, "joe": HOME, "zed": None}
"""Parties with their countries; that of the last investor is unknown."""
TRADERS = (*BANKS, "east", *INVESTORS, *INVESTORS)
LIMITS = {
    "max_abroad": ("0%", "20%", "25%", "30%", "37.5%", "40%", "50%", "100%"),
    "max_share": ("0%", "5%", "10%", "12.5%", "15%", "20%"),
    "max_investors": (0, 2, 3, 3, 4),
    "hold_days": (1, 1, 2, 4),
}
DAY_MS = 10_000
DAYS = (date(2027, 3, 11), date(2027, 3, 12), *(date(2027, 3, day) for day in (15, 16, 17, 18)))
LAST_MS = 47_000
"""The end of the business, on the fifth day."""


def _bonds(units: int) -> str:
    return f"{units * UNIT} USD BOND"


def _step(at_ms: int, sender: str, type_name: str, body: dict, *cosigners: str) -> dict:
    return {"at": at_ms, "from": sender, "tx": type_name, "body": body, "cosigners": [*cosigners]}


def _limits(draw: Stream) -> dict:
    names = draw.sample(list(LIMITS), draw.pick((1, 1, 2, 2, 4)))
    if not draw.below(3):  # Only a resale meets this limit, so it needs more chances.
        names.append("hold_days")
    return {name: draw.pick(LIMITS[name]) for name in names}


def _restrict(draw: Stream, at_ms: int) -> list[dict]:
    lifted = dict.fromkeys(draw.sample(list(LIMITS), draw.pick((0, 1, 2, 4))), "none")
    changes = lifted if len(lifted) == len(LIMITS) else lifted | _limits(draw)
    return [{"at": at_ms, "restrict": "BOND"} | changes]


def _sides(draw: Stream) -> tuple[str, str]:
    seller = draw.pick((*BANKS, *TRADERS))
    return seller, draw.pick([id_ for id_ in TRADERS if id_ != seller])


def _deal(draw: Stream, at_ms: int) -> list[dict]:
    """A transfer or a sale, which the buyer may try to pass on."""
    seller, buyer = _sides(draw)
    bonds = _bonds(draw.pick(DEAL_UNITS))
    verb = draw.pick(({"pay": bonds}, {"sell": bonds, "for": "950 USD"}))
    steps = [verb | {"at": at_ms, "from": seller, "to": buyer}]
    if draw.below(2):
        later_ms = min(LAST_MS, at_ms + draw.pick((500, DAY_MS, 2 * DAY_MS)))
        third = draw.pick([id_ for id_ in TRADERS if id_ != buyer])
        steps.append(verb | {"at": later_ms, "from": buyer, "to": third})
    return steps


def _slow_trade(draw: Stream, at_ms: int) -> list[dict]:
    """A trade that is matched and waits, or is accepted well before its settlement."""
    seller, buyer = _sides(draw)
    bonds, deal = _bonds(draw.pick(DEAL_UNITS)), {"id": f"trade{at_ms}"}
    terms = {
        "counterparty": buyer,
        "delivery": {"source": f"{seller}/cash", "target": f"{buyer}/cash", "amount": bonds},
        "payment": {"source": f"{buyer}/cash", "target": f"{seller}/cash", "amount": "950 USD"},
        "deadline": "1h",
    }
    proposal = _step(at_ms, seller, "DVP_PROPOSE", deal | terms)
    if draw.below(2):
        return [proposal, _step(at_ms + 1, buyer, "DVP_MATCH", deal)]
    settling = _step(draw.between(at_ms + 2, LAST_MS + 2), buyer, "DVP_SETTLE", deal)
    return [proposal, _step(at_ms + 1, buyer, "DVP_ACCEPT", deal), settling]


def _offer(draw: Stream, at_ms: int) -> list[dict]:
    """A sale or buy-back that settles on the next day, perhaps in pages."""
    day, name = at_ms // DAY_MS + 1, f"offer{at_ms}"
    at_ms = min(at_ms, day * DAY_MS - 1500)
    is_buyback = not draw.below(3)
    terms = {"id": name, "amount": _bonds(20), "price": 100, "settlement_date": DAYS[day]}
    steps = [_step(at_ms, "ministry", "OFFER_OPEN", terms | {"buyback": is_buyback}, "cb")]
    for id_ in draw.sample((*BANKS, *INVESTORS), 3):
        accounts = {"cash_account": f"{id_}/cash", "securities_account": f"{id_}/cash"}
        order = {"offer": name, "amount": _bonds(draw.between(1, 4))} | accounts
        steps.append(_step(at_ms + 1, id_, "TENDER" if is_buyback else "SUBSCRIBE", order))
    steps.append(_step(at_ms + 2, "cb", "OFFER_CLOSE", {"offer": name}))
    due_ms = day * DAY_MS + 1000
    for page in range(draw.below(3)):
        steps.append(_step(due_ms + page, "cb", "OFFER_SETTLE", {"offer": name, "limit": 1}))
    return [*steps, _step(due_ms + draw.pick((5, 4000)), "cb", "OFFER_SETTLE", {"offer": name})]


def _auction(draw: Stream, at_ms: int) -> list[dict]:
    """An auction in which all bids win. Their references follow their prices, best first."""
    name = {"auction": f"auction{at_ms}"}
    bids, allotments, total = [], [], 0
    for reference in range(3):
        bank, units = draw.pick(("north", "south", "south")), draw.between(1, 4)
        share = {"reference": reference, "amount": f"{units * UNIT} USD"}
        accounts = {"cash_account": f"{bank}/cash", "securities_account": f"{bank}/cash"}
        bid = name | share | accounts | {"price": 100 - reference}
        bids.append(_step(at_ms + 1, bank, "BID", bid))
        allotments.append(share | {"dealer": bank})
        total += units * UNIT
    terms = {"id": name["auction"], "series": "BOND", "target": f"{total} USD"}
    return [
        _step(at_ms, "cb", "AUCTION_OPEN", terms | {"settlement_days": 0}),
        *bids,
        _step(at_ms + 2, "cb", "AUCTION_CLOSE", name | {"cutoff": 98, "amount": f"{total} USD"}),
        _step(at_ms + 3, "cb", "AUCTION_ALLOT", name | {"allotments": allotments}),
        _step(at_ms + draw.pick((4, 3000)), "cb", "AUCTION_SETTLE", name),
    ]


def _issue(draw: Stream, at_ms: int) -> list[dict]:
    return [{"at": at_ms, "issue": _bonds(draw.pick(DEAL_UNITS)), "to": draw.pick(TRADERS)}]


def _seizure(draw: Stream, at_ms: int) -> list[dict]:
    source, target = (f"{id_}/cash" for id_ in _sides(draw))
    body = {"source": source, "target": target, "amount": _bonds(draw.pick(DEAL_UNITS))}
    return [_step(at_ms, "regulator", "FORCED_TRANSFER", body | {"order": "writ"}, "cb")]


def _freeze(draw: Stream, at_ms: int) -> list[dict]:
    body = {"account": f"{draw.pick(TRADERS)}/cash", "amount": _bonds(1), "order": f"writ{at_ms}"}
    return [_step(at_ms, "cb", "FREEZE", body)]


def _move(draw: Stream, at_ms: int) -> list[dict]:
    by = draw.pick(({}, {"by": "regulator"}))
    return [{"at": at_ms, "move": draw.pick(list(INVESTORS)), "to": draw.pick(list(BANKS))} | by]


EVENTS = (
    *[_deal] * 6,
    *[_slow_trade] * 3,
    _offer,
    _offer,
    _auction,
    _issue,
    _seizure,
    _seizure,
    _freeze,
)


def _fault(draw: Stream, near_ms: int) -> dict:
    outage = {"at": f"{max(1, near_ms - draw.below(1500))}ms", "for": f"{draw.between(1, 8)}s"}
    node = draw.pick(("ministry", "cb", "primary", *BANKS, *INVESTORS))
    return draw.pick(
        (
            outage | {"kind": "crash", "node": node},
            outage | {"kind": "isolate", "node": node},
            outage | {"kind": "crash", "nodes": ["v1", "v2"]},
        )
    )


def _genesis(draw: Stream) -> dict:
    def trader(id_: str, role: str, country: str | None, units: int) -> dict:
        balance = ["900000 USD", *([_bonds(units)] if units else [])]
        party = {"id": id_, "role": role, "balance": balance}
        return party | {"country": country} if country else party

    held = {id_: draw.pick((0, 0, 2, 3, 4)) for id_ in INVESTORS} | {"south": 4, "east": 5}
    held["north"] = 40 - sum(held.values())
    parties = [
        {"id": "ministry", "role": "ministry", "country": HOME, "balance": ["900000 USD"]},
        {"id": "cb", "role": "central-bank"},
        {"id": "regulator", "role": "licensor"},
        trader("east", "exchange", "SG", held["east"]),
        *(trader(id_, "bank", country, held[id_]) for id_, country in BANKS.items()),
    ]
    for id_, country in INVESTORS.items():
        parties.append(trader(id_, "investor", country, held[id_]) | {"custodian": "east"})
    # Either a coupon is due on the third day, or the last one and the principal on the fifth.
    maturity = draw.pick((date(2030, 9, 15), date(2030, 9, 15), DAYS[4]))
    bond = {
        "id": "BOND",
        "instrument": "bond",
        "coupon": "6%",
        "denomination": f"{UNIT} USD",
        "issue_date": maturity.replace(year=2025),
        "maturity_date": maturity,
        "rules": _limits(draw) if draw.below(4) else {},
    }
    return {
        "include": "none",
        "currencies": ["USD"],
        "parties": parties,
        "series": [bond],
        "policies": {"forced_transfer_exceeds": draw.pick(([], ["limits"]))},
    }


def limited_market(seed: int) -> dict:
    """The scenario file of a seed, as tables."""
    draw = Stream(seed, "limits")
    events = [_restrict, _restrict, _move, *(draw.pick(EVENTS) for _ in range(14))]
    times_ms = draw.sample(range(1000, LAST_MS - 3000, 10), len(events))
    steps = []
    for event, at_ms in zip(events, times_ms, strict=True):
        steps += event(draw, at_ms)
    steps.sort(key=lambda step: step["at"])
    for step in steps:
        if "tx" not in step:
            step["expect_code"] = "any"
    faults = [_fault(draw, draw.pick(times_ms)) for _ in range(draw.below(3))]
    if not draw.below(3):
        faults.append({"kind": "byzantine", "node": "v0", "behaviour": "reorder-transactions"})
    protocol = ("pbft", "qbft")[seed % 2]
    return {
        "schema": 6,
        "name": "generated-limits",
        "seed": seed,
        "duration": "80s",
        "validators": 4,
        "calendar": {"start": DAYS[0], "day": f"{DAY_MS}ms"},
        "consensus": {"protocol": protocol, "signatures": "fast"},
        "genesis": _genesis(draw),
        "steps": [step | {"at": f"{step['at']}ms"} for step in steps],
        "workload": [{"kind": "days"}, {"kind": "coupons"}],
        "faults": faults,
        "expect": {"refusals": "ignore"},
    }
