"""Generates scenarios as users write them: markets in real days, under every kind of protocol."""

import shlex
import sys
from collections.abc import Sequence
from importlib.resources import files

from chainsim.api.loading import load
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from tests.properties.settlement_markets import (
    BANKS,
    DAY,
    HOUR,
    Table,
    _base,
    _exchanges,
    _issues,
    _payments,
    over_long_weekend,
)

TENDERMINT = shlex.join([sys.executable, str(files("chainsim") / "examples" / "tendermint.py")])
PROTOCOLS = ("pbft", "qbft", "raft", "child")
PARTIES = (*BANKS, "central", "treasury")


def in_real_days(seed: int) -> Scenario:
    """One to three business days with faults that end, so the run must be safe and live.

    The protocols take turns by seed. The Tendermint example is allowed and started here, so call
    this within ``commands.temporary_permissions()``.
    """
    draw, protocol = Stream(seed, "real-days"), PROTOCOLS[seed % len(PROTOCOLS)]
    days = draw.pick((1, 1, 2) if protocol == "child" else (1, 2, 2, 3))
    market = _small_market(seed, draw, days)
    # The child's gossip is never skipped, so it gets few validators and long time-outs.
    size = market["validators"] = 4 if protocol == "child" else draw.between(4, 9)
    market["faults"] = _faults(draw, days, size)
    if market["faults"] and draw.below(3):
        market["expect"]["beside"] = "undisturbed"
    # Random delays depend on names and on skipped time, and figures are compared exactly.
    market["network"] = {
        "jitter": 0,
        "latency": {"kind": "constant", "value": f"{draw.between(1, 80)}ms"},
    }
    if protocol == "child":
        timeout = draw.pick(("20m", "30m"))
        market["consensus"] |= dict.fromkeys(("request_timeout", "view_change_timeout"), timeout)
    else:
        market["consensus"] = {"protocol": protocol, "signatures": "fast"}
        market["faults"] += _mild_faults(Stream(seed, "mild-faults"), market)
    if days > 1 and seed % 3 == 2:
        market = over_long_weekend(market)
    return load(market, command=TENDERMINT if protocol == "child" else None)


def _small_market(seed: int, draw: Stream, days: int) -> Table:
    """A few hours of payments or trades and, in a longer run, a sale, coupons or exchanges."""
    found = _base(seed, draw, days, cash=(3_000, 40_000, 2_000_000, 2_000_000))
    steady, start = draw.pick(list(_payments(draw))), draw.between(8, 14)
    hours = draw.between(2, 4 if steady["kind"] == "dvp" else 8)
    found["workload"].append(steady | {"start": f"{start}h", "stop": f"{start + hours}h"})
    if days > 1:
        exchanges = {"kind": "script", "steps": list(_exchanges(draw))}
        issues = [it for it in _issues(draw) if days > 2 or it["kind"] != "offer"]
        found["workload"].append(draw.pick([*issues, exchanges]))
    return found


def _faults(draw: Stream, days: int, size: int) -> list[Table]:
    """Up to three outages. Most begin while there is traffic, and many during the one before."""
    faults: list[Table] = []
    start = end = 0
    for _ in range(draw.pick((0, 1, 1, 2, 2, 2, 3, 3))):
        if faults and draw.below(3):
            start = draw.between(start, end - 1)
        elif draw.below(3):
            start = draw.between(8 * HOUR, 15 * HOUR)
        else:
            start = draw.below(days * DAY - HOUR)
        length = draw.between(5, draw.pick((HOUR, 4 * HOUR, 12 * HOUR)))
        end = min(start + length, days * DAY - 2)
        kind = draw.pick(("crash", "crash", "isolate", "partition", "pause"))
        outage = stopping(kind, _victims(draw, size), size)
        faults.append(outage | {"at": f"{start}m", "for": f"{end - start}m"})
    return faults


def _mild_faults(draw: Stream, market: Table) -> list[Table]:
    """At most one fault of several hours that stops no node, and lets idle time be skipped."""
    one, other = draw.sample([f"v{number}" for number in range(market["validators"])], 2)
    delay = f"{draw.between(1, 50)}ms"
    # In twelve hours, these clocks stay within the drift bound.
    rate = draw.pick((0.99999, 0.999999, 1.000001, 1.00001))
    choices: list[Table] = [{"kind": "drift", "nodes": [one, other], "rate": rate}]
    if market["consensus"]["protocol"] != "raft":
        choices.append({"kind": "priorities", "order": [one, other], "step": delay})
        choices.append({"kind": "mangle", "from": one, "delay": delay})
        if not market["faults"]:  # with an outage, it could cost the quorum
            choices += 3 * [{"kind": "byzantine", "node": one, "behaviour": "stall-view"}]
    times = {"at": f"{draw.between(6, 11)}h", "for": f"{draw.between(1, 12)}h"}
    return [draw.pick(choices) | times] if draw.below(2) else []


def _victims(draw: Stream, size: int) -> list[str]:
    """Some validators, often with the first leader; some parties' clients; or some of both."""
    validators = draw.sample([f"v{number}" for number in range(size)], size)
    one = [draw.pick(("v0", validators[0]))]
    several = validators[: draw.between(2, draw.pick((size // 2, size)))]
    clients = draw.sample(PARTIES, draw.pick((1, 1, 2, 4, len(PARTIES))))
    return draw.pick((one, several, several, clients, clients, one + clients, several + clients))


def stopping(kind: str, nodes: Sequence[str], size: int) -> Table:
    """A fault that takes ``nodes`` out of a network of ``size`` validators. A partition keeps them
    together unless they could be a quorum."""
    if kind != "partition":
        return {"kind": kind, "nodes": list(nodes)}
    is_minority = sum(node not in PARTIES for node in nodes) <= size // 2
    return {"kind": kind, "groups": [list(nodes)] if is_minority else [[node] for node in nodes]}
