"""Draws markets in real days with every verb, and an absence of each of their parties.

All verbs fall into one afternoon. That day is the record date of the bond ``LONG`` and the last day
before ``SHORT`` matures, or else the day before that. Nothing is due for the bond ``FAR``. So one
absence crosses a close, a record date and a maturity, and a market needs one run for each party.

Every deal has its own quantity, by which the ledger shows whether it has settled. Faces are whole
thousands, so that no coupon is rounded, however a holding is divided between accounts.
"""

from datetime import date, datetime, time, timedelta
from itertools import count
from typing import NamedTuple

from scenarios.support.rng import Stream

HOLDERS = ("bank", "ida", "joe")
DEALERS = ("ministry", "cb", *HOLDERS)
"""The parties of the deals that every market has."""
VALIDATORS = ("ministry", "cb", "east", "bank")
PROTOCOLS = ("pbft", "pbft", "pbft", "qbft")
"""Raft can't change seats, and QBFT costs more."""


class Market(NamedTuple):
    """A scenario without faults, and the fault that makes each party absent."""

    scenario: dict
    absences: dict[str, dict]


class Business(NamedTuple):
    """Verbs that keep their order, and their parties other than ``DEALERS``."""

    verbs: list[dict]
    parties: tuple[str, ...] = ()


def _deals(draw: Stream) -> list[Business]:
    """Deals in debt and cash, which the opening balances cover in any order."""
    quantities = count(11)
    deals = []
    for series in ("LONG", draw.pick(("SHORT", "FAR", "LONG"))):
        seller, buyer = draw.sample(HOLDERS, 2)
        thousands = next(quantities)
        price = draw.pick(({}, {}, {"for": f"{990 * thousands} USD"}))
        deals.append({"sell": f"{thousands}000 USD {series}", "from": seller, "to": buyer} | price)
    face = f"{next(quantities)}000 USD {draw.pick(('LONG', 'LONG', 'SHORT', 'FAR'))}"
    deals.append({"issue": face, "to": draw.pick(HOLDERS), "price": 99})
    # A late payment of other debt would rightly leave the coupon with the payer.
    amount = f"{next(quantities)}000 {draw.pick(('USD', 'USD FAR'))}"
    payer, payee = draw.sample(HOLDERS, 2)
    deals.append({"pay": amount, "from": payer, "to": payee})
    for deal in deals:
        if not draw.below(4):
            deal["reference"] = f"deal{next(quantities)}"
    return [Business([deal]) for deal in deals]


def _other_business(draw: Stream) -> list[Business]:
    """The remaining verbs. No two sequences change the same party, licence or seat."""
    frozen = draw.pick(HOLDERS)
    candidate = draw.pick(("west", "stranger"))
    stage = draw.pick(({}, {}, {"as": "noc"}))
    forced = draw.pick(({}, {"by": "regulator"}))
    move = {"move": draw.pick(("east", "ida")), "to": draw.pick(("west", "bank"))} | forced
    gold = [
        {"issue": "50 oz GOLD", "to": "bank", "price": 10},
        {"redeem": "7 oz GOLD", "from": "bank"},
    ]
    cash = [{"issue": "8 USD", "to": "bank"}, {"redeem": "9 USD", "from": "bank"}]
    reserves = [{"attest": "45 oz GOLD"}, {"halt": "GOLD"}, {"resume": "GOLD"}]
    firm = [{"onboard": "firm", "as": "exchange"}, {"license": "firm"} | stage]
    seats = [{"admit": candidate}, {"expel": draw.pick((candidate, candidate, "ministry"))}]
    change = draw.pick(({"request_timeout": "3s"}, {"leaders": ["cb", "bank", "ministry"]}))
    seats.insert(draw.below(3), {"configure": change})
    limit = {"restrict": "LONG", "max_investors": 2}  # which Ida and Joe meet in any order
    fixing = {"fix": "FAR", "yield": "7%"}
    credential = [{verb: "joe", "as": "accredited"} for verb in ("certify", "decertify")]
    seizure = {"seize": "5 USD", "from": "joe", "to": "bank"}
    return [
        Business(draw.pick((gold, cash)) + reserves, ("vault",)),
        Business([{"freeze": frozen}, {"unfreeze": frozen}, limit, fixing]),
        Business(firm, ("regulator", draw.pick(("registrar", "firm")))),
        Business(
            [{"onboard": "saver", "by": "west"}, {"suspend": "idle"}, *credential, seizure],
            ("regulator", "west"),
        ),
        Business([move, {"revoke": "east"}], ("regulator", "east", move["to"])),
        Business(seats, (candidate,)),
    ]


def _steps(draw: Stream, business: list[Business], at: datetime) -> list[dict]:
    """Interleaves the sequences of verbs, beginning at ``at``."""
    queues, steps = [list(each.verbs) for each in business], []
    while queues := [queue for queue in queues if queue]:
        verb = draw.pick(queues).pop(0)
        steps.append({"at": at} | verb | {"expect_code": "any", "origin": f"#{len(steps)}"})
        at += timedelta(milliseconds=draw.pick((0, 0, 200, 500)))
    return steps


def _absence(draw: Stream, party: str, steps: list[dict], next_day: date) -> dict:
    """A fault that begins before or during a verb, and ends in the next business day."""
    during = draw.pick(steps)["at"] + timedelta(milliseconds=draw.between(0, 300))
    before = steps[0]["at"] - timedelta(milliseconds=100)
    at = draw.pick((before, during))
    # Verbs give up after 24 hours. Only the late return exceeds that, unless there is a weekend.
    until = datetime.combine(next_day, draw.pick((time(9), time(9), time(9), time(16))))
    seconds = (until - at) // timedelta(seconds=1) + 10  # so that the party misses the opening
    node = party
    if party in VALIDATORS and draw.below(2):
        node = f"{party}.desk"
    kind = draw.pick(("crash", "isolate"))
    return {"kind": kind, "node": node, "at": at, "for": f"{seconds}s"}


def _genesis(draw: Stream, payday: date) -> dict:
    balance = ["900000 USD", *(f"200000 USD {series}" for series in ("LONG", "SHORT", "FAR"))]

    def bond(id_: str, coupon_day: date, last_year: int) -> dict:
        return {
            "id": id_,
            "instrument": "bond",
            "coupon": "6%",
            "issue_date": coupon_day.replace(year=2025),
            "maturity_date": coupon_day.replace(year=last_year),
        }

    bill = {"id": "SHORT", "instrument": "bill", "maturity_date": payday}
    return {
        "include": "none",
        "currencies": ["USD"],
        "parties": [
            {"id": "ministry", "role": "ministry", "balance": ["9000000 USD"]},
            {"id": "cb", "role": "central-bank"},
            {"id": "regulator", "role": "licensor"},
            {"id": "registrar", "role": "registrar"},
            {"id": "vault", "role": "vault"},
            *({"id": id_, "role": "exchange"} for id_ in ("east", "west", "idle")),
            {"id": "bank", "role": "bank", "balance": balance},
            {"id": "ida", "role": "investor", "custodian": "east", "balance": balance},
            {"id": "joe", "role": "investor", "custodian": "west", "balance": balance},
        ],
        "series": [
            bond("LONG", payday, 2030),
            draw.pick((bill, bond("SHORT", payday, payday.year))),
            bond("FAR", payday.replace(month=9), 2030),
            {"id": "GOLD", "instrument": "commodity", "metal": "gold"},
        ],
    }


def draw_market(seed: int) -> Market:
    """The market of a seed. It begins on any weekday, so a weekend may prolong the absences."""
    draw = Stream(seed, "absent markets")
    first = date(2027, 6, draw.between(7, 11))
    week = (first + timedelta(days=number) for number in range(7))
    days = [day for day in week if day.weekday() < 5]
    payday = draw.pick((1, 1, 1, 2))
    # Three seeds in a row have every verb. One market with all would cost far more.
    business = _deals(draw) + _other_business(draw)[seed % 3 :: 3]
    steps = _steps(draw, business, datetime.combine(first, time(draw.between(12, 15))))
    scenario = {
        "schema": 6,
        "name": f"absent-{seed}",
        "seed": seed,
        "duration": datetime.combine(days[payday], time(18)),
        "calendar": {"start": first, "hours": "09:00-16:00"},
        "consensus": {
            "protocol": draw.pick(PROTOCOLS),
            "signatures": "fast",
            "checkpoint_interval": 4,  # A change of seats fills the blocks up to a checkpoint.
            "window": 8,
        },
        "network": {"latency": "15ms"},
        "validators": list(VALIDATORS),
        "genesis": _genesis(draw, days[payday]),
        "steps": steps,
        "workload": [{"kind": "coupons"}],
    }
    parties = [*DEALERS, *(party for each in business for party in each.parties)]
    absences = {party: _absence(draw, party, steps, days[1]) for party in dict.fromkeys(parties)}
    return Market(scenario, absences)
