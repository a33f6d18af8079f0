"""Generates markets that usually fork, and that are cheap because they end soon after the opening.

All but two validators either conspire, or lose their votes in a crash and then join the other side
of a partition. The second kind lets both branches grow, and also forks Raft.
"""

from scenarios.support.rng import Stream
from tests.properties.attacks import add_conflicts
from tests.properties.settlement_markets import Table
from tests.properties.sites import OPENS, site_market

START = OPENS + 2
"""The minute in which business and faults begin."""


def fork_market(seed: int) -> Table:
    """The scenario file of a seed, as tables."""
    draw = Stream(seed, "forks")
    market = site_market(seed) | {"name": "generated-forks", "duration": f"{START + 3}m"}
    market["expect"] = {"safety": "ignore", "liveness": "ignore", "refusals": "ignore"}
    if not draw.below(4):
        market["expect"]["beside"] = "undisturbed"
    market["consensus"] |= {"checkpoint_interval": 2, "window": 4, "block_interval": "400ms"}
    days, transfers, *_ = market["workload"]
    load = {"rate": "10/m", "start": f"{START}m", "stop": f"{START + 2}m"}
    market["workload"] = [days, transfers | load]
    *culprits, left, right = (validator["id"] for validator in market["validators"])
    if market["consensus"]["protocol"] == "raft" or not draw.below(3):
        market["faults"] = _forgetting(draw, culprits, left, right)
    else:
        market["faults"] = _conspiring(draw, culprits, left, right)
    add_conflicts(draw, market, START)
    return market


def _forgetting(draw: Stream, culprits: list[str], left: str, right: str) -> list[Table]:
    turn = f"{60 * START + draw.between(3, 60)}s"
    return [
        {"kind": "lost-fsync", "nodes": culprits, "at": f"{START}m"},
        {"kind": "isolate", "node": right, "at": f"{START}m", "until": turn},
        {"kind": "crash", "nodes": culprits, "at": turn, "for": "100ms"},
        {"kind": "isolate", "node": left, "at": turn, "for": draw.pick(("1m", "3m"))},
    ]


def _conspiring(draw: Stream, culprits: list[str], left: str, right: str) -> list[Table]:
    leader, *helpers = culprits
    attack = {"kind": "byzantine", "at": f"{START}m", "for": "2m"}
    groups, changes = [[*helpers, left], [*helpers, right]], draw.pick(([], ["request"]))
    return [
        attack | {"behaviour": "equivocate", "node": leader, "groups": groups, "changes": changes},
        attack | {"behaviour": "accomplice", "nodes": helpers},
    ]
