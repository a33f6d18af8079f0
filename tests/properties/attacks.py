"""Adds Byzantine validators to the markets of ``sites``, and runs them.

Seeds take turns between PBFT and QBFT. Every third pair of seeds has an attack that can fork the
chain, and the others go through all behaviours. The market keeps its own faults. Most forks also
get jitter and conflicting payments, so that their branches overtake and contradict each other.
"""

from collections.abc import Callable
from itertools import permutations

from chainsim.api.loading import load
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.trace.recorder import Recorder
from consensus.declaring.lookup import declaration_of
from consensus.types import max_faulty
from nodes.byzantine import BEHAVIOURS, behaviour_traits
from scenarios.support.rng import Stream
from tests.own_attacks import SECOND_VOTE
from tests.properties.settlement_markets import Table
from tests.properties.sites import BANKS, CITIES, CLOSES, OPENS, PROTOCOLS, site_market

TIMEOUT_S = 20
"""Many behaviours keep idle time from being skipped, so they are cheap only with slow timers."""


def attack_market(seed: int, behaviour: str = "") -> Table:
    """The scenario file of a seed, as tables. ``behaviour`` replaces the one whose turn it is."""
    draw = Stream(seed, "attacks")
    turn, protocol = divmod(seed, 2)
    market = site_market(turn * len(PROTOCOLS) + protocol) | {"name": "generated-attacks"}
    market["consensus"] |= {
        "request_timeout": f"{TIMEOUT_S}s",
        "view_change_timeout": f"{TIMEOUT_S}s",
        "status_interval": f"{TIMEOUT_S // 2}s",
    }
    market["expect"] = {"safety": "ignore", "liveness": "ignore", "refusals": "ignore"}
    if not draw.below(4):
        market["expect"]["beside"] = "undisturbed"
    if not draw.below(3):  # only seven validators tolerate a group
        for number in range(len(market["validators"]), 7):
            market["validators"].append({"id": f"v{number}", "city": draw.pick(CITIES)})
    ids = [validator["id"] for validator in market["validators"]]
    if behaviour:
        attacks = [_attack(draw, market, ids, behaviour)]
    elif turn % 3 == 0:
        attacks = _forking(draw, ids)
    else:
        attacks = [_attack(draw, market, ids, _behaviour(market, turn - turn // 3 - 1))]
    start = draw.between(OPENS + 1, CLOSES - 30)
    period = {"at": f"{start}m", "for": f"{draw.pick((2, 10, 30))}m"}
    market["faults"] += [{"kind": "byzantine"} | attack | period for attack in attacks]
    _add_opportunities(draw, market, attacks, start)
    if turn % 3 == 0 or attacks[0]["behaviour"] == "spend-twice":
        add_conflicts(Stream(seed, "attacks/conflicts"), market, start)
    return market


def _behaviour(market: Table, turn: int) -> str:
    """The behaviour whose turn it is, among those that apply to the market's protocol."""
    protocol = declaration_of(market["consensus"]["protocol"])
    possible = [name for name, kind in BEHAVIOURS.items() if kind.fits(protocol)]
    possible.append(SECOND_VOTE)
    return possible[turn % len(possible)]


def _members(draw: Stream, ids: list[str], count: int) -> list[str]:
    """Some validators; two in three groups begin with the first leader."""
    if not draw.below(3):
        return list(draw.sample(ids[1:], count))
    return [ids[0], *draw.sample(ids[1:], count - 1)]


def _attack(draw: Stream, market: Table, ids: list[str], behaviour: str) -> Table:
    """One behaviour on a single validator, on f of them, or on one too many."""
    tolerated = max_faulty(len(ids))
    fewest = 2 if behaviour_traits(behaviour).NEEDS_PARTNER else 1
    count = max(draw.pick((1, tolerated, tolerated + 1)), fewest)
    attack: Table = {"behaviour": behaviour, "nodes": _members(draw, ids, count)}
    match behaviour:
        case "equivocate":
            attack["changes"] = draw.pick(([], ["order"], ["request"], ["certificate"]))
        case "censor":
            attack["clients"] = [draw.pick(BANKS)]
        case "veto" | "spend-twice" | "fake-payment":
            # Within f they achieve little, so most are large enough to win.
            attack["nodes"] = _members(draw, ids, tolerated + draw.pick((0, 1, 1, 2)))
            attack["clients"] = list(draw.sample(BANKS, draw.pick((0, 1, 1))))
            attack["transactions"] = draw.pick(([], ["TRANSFER"]))
        case "mutate-round":
            attack["field"] = draw.pick(("digest", "view", "batch", "prepared", "all"))
        case "silent" | "withhold" if draw.below(2):
            attack["types"] = [draw.pick(("commit", "checkpoint"))]
        case "bogus-new-view" | "usurp-view":  # they need a change of leader; v1 is next
            attack["nodes"] = ids[1 : 1 + count]
        case "false-proofs":
            market["observers"].append({"id": "watch", "city": draw.pick(CITIES), "light": True})
    return attack


def _forking(draw: Stream, ids: list[str]) -> list[Table]:
    """Validators that back two batches; most groups are large enough for both to be decided."""
    enough = len(ids) - 2 * max_faulty(len(ids))
    members = _members(draw, ids, max(2, enough - draw.pick((0, 0, 0, 1))))
    honest = [id_ for id_ in ids if id_ not in members]
    sides = [honest[: len(honest) // 2], honest[len(honest) // 2 :]]
    recipe = draw.pick(("accomplices", "accomplices", "collude", "twins"))
    if recipe == "collude":
        return [{"behaviour": "collude", "nodes": members}]
    groups = [members[1:] + side for side in sides]
    if recipe == "twins":
        return [{"behaviour": "twins", "nodes": members, "groups": [members + it for it in sides]}]
    changes = draw.pick(([], ["request"]))
    return [
        {"behaviour": "equivocate", "nodes": members[:1], "groups": groups, "changes": changes},
        {"behaviour": "accomplice", "nodes": members[1:]},
    ]


def _add_opportunities(draw: Stream, market: Table, attacks: list[Table], start: int) -> None:
    """Add what a thin market lacks, and some behaviours need: batches of several requests, a
    change of leader, and a validator that falls so far behind that it fetches a snapshot."""
    for minute in (start, start + 1):
        times = {"start": f"{60 * minute + 5}s", "stop": f"{60 * minute + 6}s"}
        amounts = {"smallest": "10.00 EUR", "largest": "900.00 EUR"}
        market["workload"].append({"kind": "transfers", "rate": "6/s"} | times | amounts)
    market["consensus"]["block_interval"] = draw.pick(("100ms", "400ms"))
    if attacks[0]["behaviour"] == "wrong-allotment":
        _add_auction(market, start)
    cheats = {node for attack in attacks for node in attack["nodes"]}
    honest = [it["id"] for it in market["validators"] if it["id"] not in cheats]
    if draw.below(2):
        market["consensus"] |= {"checkpoint_interval": 2, "window": 4}
    if attacks[0]["behaviour"] in ("bogus-new-view", "usurp-view"):
        crash = {"kind": "crash", "node": honest[0], "at": f"{60 * start + 30}s", "for": "3m"}
        market["faults"].append(crash)
    elif draw.below(2):
        crash = {"kind": "crash", "node": draw.pick(honest), "at": f"{start - draw.pick((0, 40))}m"}
        market["faults"].append(crash | {"until": f"{60 * start + 90}s"})


def add_conflicts(draw: Stream, market: Table, start: int) -> None:
    """Add jitter, and rounds of payments that all spend one sum, so that their order decides which
    of them settle."""
    if draw.below(4):
        high = f"{draw.pick((25, 80))}ms"
        market["network"]["latency"] = {"kind": "uniform", "low": "5ms", "high": high}
    amount = "900.00 EUR"
    for bank in BANKS:
        balance = [amount] if bank == BANKS[0] else []
        market["genesis"]["accounts"].append(
            {"id": f"{bank}/till", "owner": bank, "balance": balance}
        )
    steps = []
    for second in range(1, 1 + draw.pick((3, 6, 12))):
        for payer, payee in draw.sample(list(permutations(BANKS, 2)), 4):
            body = {"source": f"{payer}/till", "target": f"{payee}/till", "amount": amount}
            at = f"{60 * start + second}s"
            steps.append({"at": at, "from": payer, "tx": "TRANSFER", "wait": False, "body": body})
    market["workload"].append({"kind": "script", "steps": steps})


def _add_auction(market: Table, start: int) -> None:
    """Add an auction of the market's bond that is allotted one minute into the attack."""
    offsets_s = {"opens": -30, "first_bid": 0, "closes": 60, "allots": 70, "settles": 1200}
    times = {name: f"{60 * start + offset_s}s" for name, offset_s in offsets_s.items()}
    bids = [{"dealer": bank, "amount": "2000.00 EUR", "price": 95} for bank in BANKS]
    auction = {"kind": "auction", "id": "tap", "series": "BOND", "target": "6000.00 EUR"}
    market["workload"].append(auction | times | {"bid_interval": "1s", "bids": bids})


class Trial:
    """One run of a market. ``listen`` may subscribe to its trace."""

    def __init__(self, market: Table, listen: Callable[[Recorder], None]) -> None:
        self.market = market
        self.scenario = load(market)
        recorder = Recorder()
        listen(recorder)
        simulation = build(self.scenario, recorder, memoise=True)
        self.context = simulation.context
        self.result = simulation.run()
        simulation.discard()
        self.summary = summarise(self.scenario, self.result, 0)
