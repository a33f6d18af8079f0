"""Generates markets with an order book and repos, amid all that can get in their way.

Authorities freeze, seize and halt, investors move, and validators and parties crash. A taxed coupon
is paid, and in half of the markets the bond matures. Holdings are only a few lots, so that an order
of an authority often needs what a contract has reserved. In a *governed* market, a further
contract mints, burns and vetoes the bond, and declares incomes and redemptions.
"""

from datetime import date

from scenarios.support.rng import Stream
from scenarios.workload.market.governed import GOVERNOR

PROTOCOLS = ("pbft", "qbft", "raft")
BANKS = ("north", "south")
INVESTORS = {"ann": ("east", "AE"), "bob": ("west", "DE"), "ida": ("east", "PK")}
"""Each investor's custodian and country."""
TRADERS = (*BANKS, "east", *INVESTORS)
EXAMPLES = "chainsim.examples.contracts"
DAY_MS = 10_000
LAST_MS = 47_000
"""The latest beginning of a deal, on the fifth day. The coupon is due on the fourth."""
DAYS = [date(2027, 3, day) for day in (11, 12, 15, 16, 17, 18)]


def _bonds(lots: int) -> str:
    return f"{lots * 1000} USD BOND"


def _later(draw: Stream, at_ms: int) -> int:
    """A time for the next step of a deal, which leaves the run time to execute it."""
    return min(at_ms + draw.pick((1, 300, 2_000, DAY_MS)), LAST_MS + DAY_MS)


def _order(draw: Stream, at_ms: int) -> list[dict]:
    side, face = draw.pick(("buy", "sell")), _bonds(draw.between(1, 6))
    price = draw.pick(("99", "99.9999", "100", "100.3333", "101"))
    call = f"book.{side}(face='{face}', price={price})"
    return [{"at": at_ms, "call": call, "by": draw.pick(TRADERS)}]


def _cancel(draw: Stream, at_ms: int) -> list[dict]:
    call = f"book.cancel(number={draw.between(1, 1 + at_ms // 2_000)})"
    return [{"at": at_ms, "call": call, "by": id_} for id_ in draw.sample(TRADERS, 2)]


def _repo(draw: Stream, at_ms: int) -> list[dict]:
    """An offer, which is mostly taken. Then the borrower may repay, and the lender close out."""
    borrower, lender = draw.sample(TRADERS, 2)
    lots, name = draw.between(1, 6), f"name='r{at_ms}'"
    amounts = f"bonds='{_bonds(lots)}', loan='{lots * 950} USD', repay='{lots * 951} USD'"
    terms = f"{name}, to='{lender}', {amounts}, term='{draw.pick((1, 4, 60))}s'"
    steps = [{"at": at_ms, "call": f"repo.offer({terms})", "by": borrower}]
    senders = {"lend": lender, "withdraw": borrower, "repay": borrower, "close_out": lender}
    endings = draw.sample(("withdraw", "repay", "close_out"), draw.below(4))
    for method in ["lend", *endings] if draw.below(6) else endings:
        at_ms = _later(draw, at_ms)
        steps.append({"at": at_ms, "call": f"repo.{method}({name})", "by": senders[method]})
    return steps


def _amount(draw: Stream) -> str:
    lots = draw.between(5, 9)
    return draw.pick((_bonds(lots), _bonds(lots), f"{lots * 1500} USD"))


def _freeze(draw: Stream, at_ms: int) -> list[dict]:
    party, order = draw.pick(TRADERS), {"order": f"writ{at_ms}"}
    amount = draw.pick(({}, {"amount": _amount(draw)}))
    lifted = [{"at": _later(draw, at_ms), "unfreeze": party} | order] if draw.below(3) else []
    return [{"at": at_ms, "freeze": party} | order | amount, *lifted]


def _seizure(draw: Stream, at_ms: int) -> list[dict]:
    source, target = draw.sample(TRADERS, 2)
    return [{"at": at_ms, "seize": _amount(draw), "from": source, "to": target}]


def _halt(draw: Stream, at_ms: int) -> list[dict]:
    subject = draw.pick(("BOND", "BOND", "ledger"))
    return [
        {"at": at_ms, "halt": subject},
        {"at": at_ms + draw.between(1, 3_000), "resume": subject},
    ]


def _move(draw: Stream, at_ms: int) -> list[dict]:
    by = draw.pick(({}, {"by": "regulator"}))
    return [{"at": at_ms, "move": draw.pick(("east", *INVESTORS)), "to": draw.pick(BANKS)} | by]


def _sale(draw: Stream, at_ms: int) -> list[dict]:
    seller, buyer = draw.sample(TRADERS, 2)
    return [{"at": at_ms, "sell": _bonds(2), "for": "1990 USD", "from": seller, "to": buyer}]


def _revocation(draw: Stream, at_ms: int) -> list[dict]:
    return [{"at": at_ms, "revoke": draw.pick(("east", "west"))}]


EVENTS = (*[_order] * 16, *[_repo] * 3, _cancel, _freeze, _freeze, _seizure, _seizure, _halt, _move)
RARE_EVENTS = (_sale, _sale, _move, _revocation)


def _as_issuer(at_ms: int, call: str) -> dict:
    return {"at": at_ms, "call": f"governor.{call}", "by": "ministry", "cosigner": "cb"}


def _due(draw: Stream, at_ms: int) -> date:
    return DAYS[at_ms // DAY_MS + draw.below(2)]


def _income(draw: Stream, at_ms: int) -> list[dict]:
    terms = f"series='BOND', per_unit='{draw.pick(('1/30', '7/2000'))}'"
    record = draw.pick(("", "", f", record='{DAYS[at_ms // DAY_MS]}'"))
    declaration = f"income({terms}, due='{_due(draw, at_ms)}'{record})"
    return [_as_issuer(at_ms, draw.pick((declaration, declaration, f"pay_daily({terms})")))]


def _redemption(draw: Stream, at_ms: int) -> list[dict]:
    fraction, price = draw.pick(("1/4", "1/3", "2/3", "1")), draw.pick(("1", "203/200", "2/3"))
    terms = f"fraction='{fraction}', price='{price}', interest='1/70', due='{_due(draw, at_ms)}'"
    return [_as_issuer(at_ms, f"redemption(series='BOND', {terms})")]


def _mint(draw: Stream, at_ms: int) -> list[dict]:
    return [_as_issuer(at_ms, f"issue(amount='{_bonds(3)}', to='{draw.pick(TRADERS)}')")]


def _burn(draw: Stream, at_ms: int) -> list[dict]:
    call = f"governor.cancel(amount='{_bonds(draw.between(1, 4))}')"
    return [{"at": at_ms, "call": call, "by": draw.pick(TRADERS)}]


def _veto(draw: Stream, at_ms: int) -> list[dict]:
    party = f"party='{draw.pick(TRADERS)}'"
    return [
        _as_issuer(at_ms, f"veto({party}, applies=True)"),
        _as_issuer(_later(draw, at_ms), f"veto({party}, applies=False)"),
    ]


GOVERNED_EVENTS = (*[_income] * 3, *[_redemption] * 2, _mint, _burn, _veto, _sale, _move, _freeze)


def _crash(draw: Stream, near_ms: int) -> dict:
    victims = draw.pick(
        ({"node": "primary"}, {"nodes": ["v1", "v2"]}, {"node": draw.pick(TRADERS)})
    )
    at_ms = max(1, near_ms + draw.between(-500, 50))
    return {"kind": "crash", "at": f"{at_ms}ms", "for": f"{draw.between(1, 6)}s"} | victims


def _genesis(draw: Stream) -> dict:
    def trader(id_: str, role: str, country: str = "PK") -> dict:
        balance = ["15000 USD", _bonds(draw.between(7, 9))]
        return {"id": id_, "role": role, "country": country, "balance": balance}

    parties = [
        {"id": "ministry", "role": "ministry", "country": "PK", "balance": ["900000 USD"]},
        {"id": "cb", "role": "central-bank"},
        {"id": "regulator", "role": "licensor"},
        *(trader(id_, "exchange") for id_ in ("east", "west")),
        *(trader(id_, "bank") for id_ in BANKS),
    ]
    for id_, (custodian, country) in INVESTORS.items():
        parties.append(trader(id_, "investor", country) | {"custodian": custodian})
    maturity = date(draw.pick((2027, 2030)), 3, 16)
    bond = {
        "id": "BOND",
        "instrument": "bond",
        "coupon": "6.37%",
        "denomination": "1000 USD",
        "issue_date": maturity.replace(year=2025),
        "maturity_date": maturity,
        "terms": {"tax": {"account": "cb/tax", "rate": "15%", "countries": {"AE": "10%"}}},
        "rules": draw.pick(({}, {}, {"max_abroad": "30%"}, {"max_share": "20%", "hold_days": 1})),
    }
    return {
        "include": "none",
        "currencies": ["USD"],
        "parties": parties,
        "accounts": [{"id": "cb/tax", "owner": "cb"}],
        "series": [bond],
        "policies": draw.pick(({}, {}, {"travel_rule_threshold": "3000 USD"})),
    }


def contract_market(seed: int, protocol: str, *, is_governed: bool = False) -> dict:
    """The scenario file of a seed, as tables. Each protocol has its own markets."""
    draw = Stream(seed, f"contracts under {protocol}")
    events = [draw.pick(RARE_EVENTS), *(draw.pick(EVENTS) for _ in range(32))]
    if is_governed:
        events += [draw.pick(GOVERNED_EVENTS) for _ in range(14)]
    times_ms = draw.sample(range(1000, LAST_MS, 10), len(events))
    steps = []
    for event, at_ms in zip(events, times_ms, strict=True):
        steps += event(draw, at_ms)
    book = {"code": f"{EXAMPLES}.order_book:OrderBook", "lot": _bonds(1)}
    if not draw.below(3):
        book["operator"] = "cb"
        steps += [{"at": at_ms + 5, "call": "book.clear()", "by": "cb"} for at_ms in times_ms[:6]]
    steps.sort(key=lambda step: step["at"])
    genesis, contracts = _genesis(draw), {"book": book, "repo": {"code": f"{EXAMPLES}.repo:Repo"}}
    if is_governed:
        genesis["series"][0]["contract"] = "governor"
        contracts["governor"] = {"code": GOVERNOR}
    return {
        "schema": 6,
        "name": "generated-contracts",
        "seed": seed,
        "duration": "70s",
        "validators": 4,
        "calendar": {"start": DAYS[0], "day": f"{DAY_MS}ms"},
        "consensus": {"protocol": protocol, "signatures": "fast"},
        "genesis": genesis,
        "contracts": contracts,
        "steps": [step | {"at": f"{step['at']}ms", "expect_code": "any"} for step in steps],
        "workload": [{"kind": "days"}, {"kind": "coupons"}],
        "faults": [_crash(draw, draw.pick(times_ms)) for _ in range(draw.below(3))],
        "expect": {"refusals": "ignore"},
    }
