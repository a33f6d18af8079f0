"""Generates scenarios as users write them: markets in real days, under every kind of protocol."""

from __future__ import annotations

import shlex
import sys
from importlib.resources import files

from chainsim.api.loading import load
from scenarios.rng import Stream
from scenarios.schema import Scenario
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


def in_real_days(seed: int) -> Scenario:
    """One to three business days with faults that end, so the run must be safe and live.

    The protocols take turns by seed. The Tendermint example is allowed and started here, so call
    this within ``commands.temporary_permissions()``.
    """
    draw, protocol = Stream(seed, "real-days"), PROTOCOLS[seed % len(PROTOCOLS)]
    days = draw.pick((1, 1, 2) if protocol == "child" else (1, 2, 2, 3))
    found = _small_market(seed, draw, days)
    found["faults"] = [_fault(draw, days) for _ in range(draw.pick((0, 1, 1, 1, 2, 2)))]
    if found["faults"] and not draw.below(3):
        found["expect"]["beside"] = "undisturbed"
    # Random delays depend on names and on skipped time, and figures are compared exactly.
    found["network"] = {
        "jitter": 0,
        "latency": {"kind": "constant", "value": f"{draw.between(1, 80)}ms"},
    }
    # Raft's heartbeats and the child's gossip follow the time-out, and would dominate the cost.
    timeout = draw.pick(("2m", "10m") if protocol in ("pbft", "qbft") else ("20m", "30m"))
    found["consensus"] |= dict.fromkeys(("request_timeout", "view_change_timeout"), timeout)
    if days > 1 and seed % 3 == 2:
        found = over_long_weekend(found)
    if protocol == "child":
        return load(found, command=TENDERMINT)
    found["consensus"]["protocol"] = protocol
    return load(found)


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


def _fault(draw: Stream, days: int) -> Table:
    """An outage of a validator, the quorum or a party; most begin while there is traffic."""
    ids = draw.sample(("v0", "v1", "v2", "v3"), 4)
    kind = draw.pick(("crash", "crash", "isolate", "pause"))
    faults: tuple[Table, ...] = (
        {"kind": kind, "node": draw.pick(("v0", ids[0]))},
        {"kind": kind, "nodes": ids[: draw.between(2, 4)]},
        {"kind": kind, "node": draw.pick((*BANKS, "central", "treasury"))},
        {"kind": "partition", "groups": [ids[:2], ids[2:]]},
    )
    start = draw.between(8 * HOUR, 15 * HOUR) if draw.below(3) else draw.below(days * DAY - HOUR)
    end = min(start + draw.between(5, draw.pick((HOUR, 4 * HOUR, 12 * HOUR))), days * DAY - 2)
    return draw.pick(faults) | {"at": f"{start}m", "for": f"{end - start}m"}
