"""Draws small markets of verbs with short faults, and judges their runs.

A seed has one of three styles:

- ``strict``: verbs without times, so that none races. Some ask for too much, exceed the cap, meet a
  freeze, or fall into a pause.
- ``timed``: verbs with times. All are affordable in their order, but often only with money that an
  earlier one brings.
- ``racing``: verbs of every order, with freezes and a pause among them. Faults may change their
  outcomes, so only each run on its own is judged.

Faults last at most 30 seconds, and end long before any deadline.
"""

import datetime
import json
import warnings
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

import chainsim
from scenarios.support.rng import Stream

BANKS, INVESTORS = ("north", "south", "west"), ("ida", "joe")
HOLDERS = (*BANKS, *INVESTORS)
UNITS = {"USD": "USD", "BILL": "USD BILL", "GOLD": "oz GOLD"}
MINOR = {"USD": 100, "BILL": 100, "GOLD": 1000}
CASH, CAP, PRICE, DAY_S = 3000, 1_000_000, 99, 86_400
PROTOCOLS = ("pbft", "qbft", "raft")
STYLES = ("strict", "timed", "strict", "racing")
OPENS = ("DVP_PROPOSE", "AUCTION_OPEN", "OFFER_OPEN")
ENDS = ("DVP_SETTLE", "DVP_CANCEL", "AUCTION_SETTLE", "OFFER_SETTLE")


def moves_of(verb: dict) -> Counter:
    """The minor units by which a verb that succeeds changes each (party, asset)."""
    moves = Counter()
    text = next(filter(None, map(verb.get, ("issue", "pay", "sell", "redeem"))), "")
    if not text:
        return moves
    asset, giver, taker = text.split()[-1], verb.get("from"), verb.get("to")
    minor = int(text.split()[0]) * MINOR[asset]
    moves[giver, asset] -= minor
    moves[taker, asset] += minor
    cash = int(verb["for"].split()[0]) * 100 if "for" in verb else 0
    if "issue" in verb and asset == "BILL":
        giver, cash = "ministry", minor * PRICE // 100
    moves[taker, "USD"] -= cash
    moves[giver, "USD"] += cash
    return Counter({key: change for key, change in moves.items() if key[0] and change})


def _opening() -> Counter:
    return Counter({(party, "USD"): CASH * 100 for party in HOLDERS})


def _draw_verb(draw: Stream, held: Counter, kind: str, excess: int) -> dict | None:
    """A verb that the holdings cover, apart from ``excess``; None if the draw has no such verb."""
    giver, taker = draw.sample(HOLDERS, 2)
    asset = draw.pick(("BILL", "BILL", "GOLD", "GOLD", "USD"))
    cash = held[taker, "USD"] // 100
    cash = cash + 100 + excess if excess else cash * draw.between(20, 95) // 100
    if cash < 20:
        return None
    if kind == "issue" and asset == "BILL":
        return {"issue": f"{cash} USD BILL", "to": taker, "price": PRICE}
    if kind == "issue":
        amount = CAP if excess and asset == "GOLD" else draw.between(5, 50)
        return {"issue": f"{amount} {UNITS[asset]}", "to": taker} | (
            {"price": 10} if asset == "GOLD" else {}
        )
    owned = held[giver, asset] // MINOR[asset]
    if owned < 1 or (kind, asset) in (("sell", "USD"), ("redeem", "BILL")):
        return None
    amount = owned + excess if excess and kind != "sell" else draw.between((owned + 1) // 2, owned)
    verb = {kind: f"{amount} {UNITS[asset]}", "from": giver}
    if kind != "redeem":
        verb["to"] = taker
    if kind == "sell":
        verb["for"] = f"{cash} USD"
    return verb


def _draw_verbs(draw: Stream, style: str) -> list[dict]:
    held, verbs, frozen, offers = _opening(), [], "", 0
    kinds = ["issue", "sell", "sell", "pay", "pay", "redeem", "repeat"]
    if style != "timed":
        kinds.append("freeze")
    count = draw.between(7, 11)
    while len(verbs) < count:
        kind = "issue" if len(verbs) < 3 else draw.pick(kinds)
        referenced = [verb for verb in verbs if "reference" in verb]
        if kind == "repeat":
            verbs += [dict(draw.pick(referenced))] if referenced else []
            continue
        if kind == "freeze":
            target = frozen or draw.pick(HOLDERS)
            verbs.append({"unfreeze" if frozen else "freeze": target})
            frozen = "" if frozen else target
            continue
        excess = draw.between(1, 500) if style != "timed" and not draw.below(5) else 0
        if (verb := _draw_verb(draw, held, kind, excess)) is None:
            continue
        moves = moves_of(verb)
        if verb.get("issue", "").endswith("BILL") and verb["to"] in INVESTORS:
            if offers == 2:  # Each may postpone the later verbs by a day.
                continue
            offers += 1
            del moves[verb["to"], "BILL"]  # It may come only on the next day.
        if not draw.below(3):
            verb["reference"] = f"r{len(verbs)}"
        verbs.append(verb)
        spenders = [key for key, change in moves.items() if change < 0]
        if not excess and all(key[0] != frozen for key in spenders):
            held.update(moves)
    return verbs


def _pause(from_ms: int, until_ms: int) -> list[dict]:
    order = {"from": "ministry", "cosigners": ["cb"], "body": {}}
    return [
        order | {"at": f"{from_ms}ms", "tx": "PAUSE"},
        order | {"at": f"{until_ms}ms", "tx": "UNPAUSE"},
    ]


def _draw_fault(draw: Stream, times_s: list[int]) -> dict:
    party = draw.pick((*HOLDERS, "cb", "cb", "vault", "ministry"))
    fault = draw.pick((
        {"kind": "isolate", "node": party},
        {"kind": "isolate", "node": party},
        {"kind": "crash", "node": party},
        {"kind": "crash", "node": "v0"},
        {"kind": "pause", "node": f"v{draw.below(4)}"},
        {"kind": "partition", "groups": [["v0", "v1"], ["v2", "v3"]]},
    ))  # fmt: skip
    near_s = draw.pick(times_s) if draw.below(6) else DAY_S
    return fault | {
        "at": f"{1000 * near_s + draw.between(0, 3000) - 1500}ms",
        "for": f"{draw.between(2, 30)}s",
    }


class Market(NamedTuple):
    """A scenario without faults, and the faults."""

    style: str
    scenario: dict
    faults: list[dict]


def draw_market(seed: int) -> Market:
    """The market of a seed. Protocols and styles take turns."""
    draw, style = Stream(seed, "verb markets"), STYLES[seed % len(STYLES)]
    verbs, times_s, script = _draw_verbs(draw, style), [10], []
    verbs[0] |= {"at": "10s", "wait": style == "strict" or None}
    for verb in verbs[1:]:
        order = draw.pick(("strict", "timed", "free")) if style == "racing" else style
        if order != "strict":
            times_s.append(times_s[-1] + draw.pick((0, 0, 1, 3, 8)))
            verb["at"] = f"{times_s[-1]}s"
        if order == "free":
            verb["wait"] = False
    if style == "racing":
        from_ms = draw.between(10_000, 1000 * times_s[-1] + 2000)
        script = _pause(from_ms, from_ms + draw.between(100, 20_000))
    elif style == "strict" and not draw.below(3):
        # It refuses an offer's settlement and the verbs after that, and no fault reaches its ends.
        script = _pause(1000 * (DAY_S - 600), 1000 * (DAY_S + 600))
    # A party has a client only if it sends something, so every party does.
    for party in (*HOLDERS, "vault", "ministry"):
        script.append({"at": "2s", "from": party, "tx": "NOOP", "body": {}})
    faults = {}
    for _ in range(draw.between(1, 3)):
        fault = _draw_fault(draw, times_s)
        faults[fault.get("node")] = fault
    steps = [
        {key: value for key, value in verb.items() if value is not None}
        | {"expect_code": "any", "origin": f"#{number}"}
        for number, verb in enumerate(verbs)
    ]
    scenario = {
        "schema": 6,
        "name": f"verbs-{seed}",
        "seed": seed,
        "validators": 4,
        "duration": "49h",
        "consensus": {"protocol": PROTOCOLS[seed % len(PROTOCOLS)], "signatures": "fast"},
        "calendar": {"start": datetime.date(2027, 3, 1), "day": "24h"},
        "workload": [
            {"kind": "days"},
            {"kind": "script", "steps": script},
            {"kind": "verbs", "steps": steps},
        ],
        "genesis": _genesis(),
    }
    return Market(style, scenario, list(faults.values()))


def _genesis() -> dict:
    balance = [f"{CASH} USD"]
    investor = {"role": "investor", "custodian": "north", "balance": balance}
    return {
        "include": "none",
        "currencies": ["USD"],
        "policies": {"programme_cap": f"{CAP} USD"},
        "parties": [
            {"id": "ministry", "role": "ministry"},
            {"id": "cb", "role": "central-bank"},
            {"id": "vault", "role": "vault"},
            *({"id": bank, "role": "bank", "balance": balance} for bank in BANKS),
            *({"id": party} | investor for party in INVESTORS),
        ],
        "series": [
            {"id": "BILL", "instrument": "bill", "maturity_date": datetime.date(2027, 9, 1)},
            {"id": "GOLD", "instrument": "commodity", "metal": "gold"},
        ],
    }


class Observed(NamedTuple):
    """The end of a run."""

    balances: Counter
    codes: list[str]
    """The outcome of each verb, in the order of the file."""
    problems: list[str]


def _rows(table: dict) -> list[dict]:
    return [dict(zip(table, values, strict=True)) for values in zip(*table.values(), strict=True)]


def observe(scenario: dict) -> Observed:
    """Run a scenario, and find what is wrong with that run on its own."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # such as that a verb waits for an offer's settlement
        run = chainsim.run(chainsim.load(scenario))
    verbs = scenario["workload"][-1]["steps"]
    lines = [line for line in run.summary.expectations if line.subject == "verb"]
    lines.sort(key=lambda line: int(line.name.rpartition("#")[2].rstrip(")")))
    balances, is_reserved = Counter(), False
    for row in _rows(run.balances):
        balances[row["account"].partition("/")[0], row["asset"]] += row["amount_minor"]
        is_reserved |= row["partition"] == "reserved" and row["amount_minor"] > 0
    codes = [line.got.partition(" (")[0] for line in lines]
    problems = [line.name for line in run.summary.expectations if not line.ok]
    problems += _unexplained(verbs, codes, balances)
    problems += [f"no outcome: {line.got}" for line in lines if line.got.startswith("no ")]
    if is_reserved and not any("reserved" in line.got for line in lines):
        problems.append("something stays reserved")
    if len(_open_deals(run)) != sum(" stay" in line.got for line in lines) - _repeats(verbs, lines):
        problems.append(f"open deals differ from the outcomes: {_open_deals(run)}")
    return Observed(+balances, codes, problems)


def _repeats(verbs: list[dict], lines: list) -> int:
    """The number of outcomes that tell once more what the first verb of their reference left."""
    told = [
        v["reference"]
        for v, it in zip(verbs, lines, strict=True)
        if " stay" in it.got and "reference" in v
    ]
    return len(told) - len(set(told))


def _open_deals(run) -> set[str]:
    """The trades, auctions and offers that no transaction has ended."""
    deals = set()
    for row in _rows(run.transactions):
        if row["code"] == "OK" and row["type"] in OPENS + ENDS and row["body"]:
            body = json.loads(row["body"])["body"]
            name = body.get("id") or body.get("auction") or body.get("offer")
            (deals.add if row["type"] in OPENS else deals.discard)(name)
    return deals


def _unexplained(verbs: list[dict], codes: list[str], balances: Counter) -> Iterator[str]:
    """The verbs that are reported as done, each reference once, must add up to the balances."""
    expected, first_codes = _opening(), {}
    for number, (verb, code) in enumerate(zip(verbs, codes, strict=True)):
        key = verb.get("reference", number)
        if code == "OK" and key not in first_codes:
            expected.update(moves_of(verb))
        if first_codes.setdefault(key, code) != code:
            yield f"the repetition of {key} got {code}, not {first_codes[key]}"
    for key in expected.keys() | balances.keys():
        if expected[key] != balances[key]:
            yield f"{key} is {balances[key]}, but the outcomes give {expected[key]}"


def breaches(market: Market) -> tuple[list[str], list[str]]:
    """The outcomes of a market's verbs under its faults, and all that is wrong with its runs."""
    calm = observe(market.scenario)
    disturbed = observe(market.scenario | {"faults": market.faults})
    problems = calm.problems + disturbed.problems
    if market.style == "timed" and set(calm.codes) != {"OK"}:
        problems.append(f"an affordable verb failed without faults: {calm.codes}")
    if market.style != "racing":
        if disturbed.codes != calm.codes:
            problems.append(f"the faults changed the outcomes {calm.codes} to {disturbed.codes}")
        if disturbed.balances != calm.balances:
            problems.append("the faults changed the balances")
    return disturbed.codes, problems
