"""Reads the steps of a run, and the ends of its deals, from the tables of the Python API.

The tables have no receipts of the ledger's own entries, so this module infers from postings and
deadlines how each trade and queued payment ended. It shares no code with the product's comparison.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

NOT_EXECUTED, NOT_SETTLED = "", "not settled"
NEVER = float("inf")
DEALS = ("DVP_PROPOSE", "PAYMENT_QUEUE")
OPENINGS = (*DEALS, "OFFER_OPEN", "AUCTION_OPEN")
PAYING = ("NETTING", "PAYMENT_SETTLE")
Row = dict[str, Any]
Moves = dict[tuple[str, str], int]
"""Changes of balances in minor units, by account and asset."""


class Key(NamedTuple):
    """Identifies a planned step in both runs; with ``is_end``, the end of the deal it began."""

    party: str
    type: str
    source: str
    planned_us: int
    repeat: int
    is_end: bool = False


@dataclass
class Event:
    """The outcome of a step or a deal in one run, with its time and balance changes."""

    outcome: str
    time_us: float = NEVER
    """The timestamp of its block, against which the ledger tests deadlines."""
    place: tuple[float, int] = (NEVER, 0)
    """The height and position in the chain."""
    body: Row = field(default_factory=dict)
    moves: Moves = field(default_factory=dict)
    names: frozenset[str] = frozenset()
    """The accounts, deals, series, offers, auctions and parties that it names or changes."""
    deadlines: frozenset[int] = frozenset()
    reserves: Moves = field(default_factory=dict)
    """Its changes of reserved and frozen balances, which cancel out in ``moves``."""
    by_ledger: bool = False
    """Whether the ledger ended the deal by itself, and not at a party's request."""


def _leaves(value: Any, name: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict):
        for key, item in value.items():
            yield from _leaves(item, key)
    elif isinstance(value, list):
        for item in value:
            yield from _leaves(item, name)
    elif value is not None:
        yield name, value


def _names(body: Row) -> set[str]:
    fields = ("id", "series", "offer", "auction", "party", "subject", "source", "target")
    return {str(it) for name, it in _leaves(body) if name in fields or name.endswith("account")}


def _deadlines(body: Row) -> set[int]:
    return {it for name, it in _leaves(body) if name in ("deadline_us", "closes_at_us")}


def _net(postings: list[Row]) -> Moves:
    total: Counter[tuple[str, str]] = Counter()
    for it in postings:
        total[it["account"], it["asset"]] += it["delta_minor"]
    return {key: amount for key, amount in total.items() if amount}


def _legs(*bodies: Row) -> Moves:
    """The net effect of settling the given trades or payments."""
    legs = [
        leg
        for it in bodies
        for leg in ([it["delivery"], it["payment"]] if "payment" in it else [it])
    ]
    return _net(
        [
            {"account": leg[side], "asset": it["asset"], "delta_minor": sign * it["amount"]}
            for leg in legs
            for it in [leg["amount"]]
            for side, sign in (("source", -1), ("target", 1))
        ]
    )


def _is_posted(deal: Row, posted: set[tuple[str, str, int]]) -> bool:
    return "payment" in deal and all((*key, it) in posted for key, it in _legs(deal).items())


def execution_times(run: Any) -> dict[float, int]:
    """When a validator first executed each block, by height."""
    heights = {it["digest"]: it["height"] for it in run.transactions.rows()}
    executed = [it for it in run.requests.rows() if it["digest"] in heights]
    return {heights[it["digest"]]: it["executed_us"] for it in executed}


def events(run: Any, baseline: dict[Key, Event] | None = None) -> dict[Key, Event]:
    """The steps and ends of deals of a run. A step that was sent again has its last result."""
    chain = {it["digest"]: it for it in run.transactions.rows()}
    postings = defaultdict(list)
    for it in run.postings.rows():
        postings[it["height"], it["position"]].append(it)
    steps: dict[Key, Event] = {}
    for request in run.requests.rows():
        event = Event(NOT_EXECUTED)
        if row := chain.get(request["digest"]):
            whole, place = json.loads(row["body"]), (row["height"], row["position"])
            own = postings.pop(place, [])
            names = frozenset(_names(whole) | {it["account"] for it in own})
            event = Event(row["code"], row["time_us"], place, whole["body"], _net(own), names)
            event.deadlines = frozenset(_deadlines(whole))
            event.reserves = _net([it for it in own if it["partition"] != "free"])
        first = Key(*(request[name] for name in Key._fields[:4]), 0)
        steps[_key(first, event, steps, baseline)] = event
    _inherit(steps)
    blocks = {it["height"]: it["time_us"] for it in chain.values()}
    return steps | _ends(steps, postings, blocks)


def _key(first: Key, event: Event, steps: dict[Key, Event], baseline: dict | None) -> Key:
    """Tell apart the steps that one party planned for one instant, and their second attempts."""
    keys = [first]
    while keys[-1] in (steps if baseline is None else baseline):
        keys.append(first._replace(repeat=len(keys)))
    if baseline is None or len(keys) == 1:
        return keys[-1]
    same = [key for key in keys[:-1] if baseline[key].body == event.body] or keys[:-1]
    unused = [key for key in same if key not in steps]
    refused = [key for key in same if key in steps and steps[key].outcome != "OK"]
    return (unused or refused or same)[0]


def _inherit(steps: dict[Key, Event]) -> None:
    """Give each step the names and the deadline of the deal, offer or auction that it concerns."""
    openings = [it.body for key, it in steps.items() if key.type in OPENINGS and it.body.get("id")]
    for event in steps.values():
        for body in openings:
            if body["id"] in event.names:
                event.names |= _names(body)
                event.deadlines |= _deadlines(body)


def _ends(steps: dict[Key, Event], entries: dict, blocks: dict[int, int]) -> dict[Key, Event]:
    """Follow each deal through the blocks. ``entries`` has the postings of the ledger's own."""
    ends = {
        key._replace(is_end=True): replace(it, outcome=NOT_SETTLED, time_us=NEVER, place=(NEVER, 0))
        for key, it in steps.items()
        if key.type in DEALS
    }
    accepted = defaultdict(list)
    for key, it in sorted(steps.items(), key=lambda item: item[1].place):
        if it.outcome == "OK":
            accepted[it.place[0]].append((key, it))
    waiting: list[Event] = []

    def end(deals: list[Event], outcome: str, place: tuple[int, int], moved: bool = False) -> None:
        for deal in deals:
            waiting[:] = [it for it in waiting if it is not deal]
            deal.outcome, deal.place, deal.time_us = outcome, place, blocks[place[0]]
            deal.moves = _legs(deal.body) if moved else {}
            deal.by_ledger = moved or outcome == "expired"

    for height, now in blocks.items():
        expired = [it for it in waiting if (it.body.get("deadline_us") or NEVER) < now]
        end(expired, "expired", (height, -1))
        for key, step in accepted[height]:
            if key.type in DEALS:
                waiting.append(ends[key._replace(is_end=True)])
            elif key.type in ("DVP_SETTLE", "DVP_CANCEL", "PAYMENT_CANCEL"):
                named = [it for it in waiting if it.body["id"] == step.body["id"]]
                end(named, "settled" if key.type == "DVP_SETTLE" else "cancelled", step.place)
        own = {place: rows for place, rows in entries.items() if place[0] == height}
        paid = [it for rows in own.values() for it in rows if it["type"] in PAYING]
        place = (height, paid[0]["position"] if paid else len(steps))
        payments = [it for it in waiting if "payment" not in it.body]
        end(_settled(payments, _net(paid)), "settled", place, moved=True)
        for place, rows in own.items():
            if rows[0]["type"] == "DVP_SETTLE":
                posted = {(it["account"], it["asset"], it["delta_minor"]) for it in rows}
                trade = next(it for it in waiting if _is_posted(it.body, posted))
                end([trade], "settled", place, moved=True)
                trade.moves = _net(rows)  # includes a market claim
    return ends


def _settled(payments: list[Event], posted: Moves) -> list[Event]:
    """The most payments that have the posted net effect, if each payer's settle in their order."""
    while True:
        net = _legs(*(it.body for it in payments))
        too_many = [
            index
            for index, it in enumerate(payments)
            for payer in [(it.body["source"], it.body["amount"]["asset"])]
            if net.get(payer, 0) < posted.get(payer, 0)
        ]
        if not too_many:
            return payments
        del payments[too_many[-1]]
