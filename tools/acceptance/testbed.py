"""Predicts the measurements of a running etcd and BFT-SMaRt in docs/reference/measurements.md.

All members ran on one machine, behind a TCP proxy on loopback. Their tail latencies were too noisy
to use.
"""

import json
from collections.abc import Iterator
from statistics import median

from chainsim.runs.build import build
from chainsim.trace import records
from scenarios.loader import load
from tools.acceptance.command import ROOT

LATENCIES_MS = {
    ("etcd", "abc"): (86, 170, 370),
    ("etcd", "cab"): (569, 589, 287),
    ("etcd", "abcde"): (130, 213, 413, 252, 293),
    ("etcd", "cabde"): (555, 574, 270, 516, 535),
    ("bft-smart", "abcd"): (224, 255, 456, 294),
}
"""(system, sites with the leader's first) -> the median latencies of clients at a, b, c …"""
RECOVERIES_S = {
    ("etcd", "abc", "leader"): 2.63,
    ("etcd", "abcde", "leader"): 1.93,
    ("etcd", "abc", "quorum"): 0.92,
    ("etcd", "abcde", "quorum"): 1.38,
    ("bft-smart", "abcd", "leader"): 5.04,
}
"""(system, sites, what is lost) -> the median time to recover."""
CRASH_S = 5
NO_QUORUM_S = 5
SEEDS = range(1, 201)
"""Elections are random, so the median of only 20 seeds varies by tens of per cent."""


def results(system: str, sites: str, *settings: str) -> list[records.Final]:
    """The clients' results in a run with one member and one client at each of the ``sites``."""
    placement = (
        f"validators={len(sites)}",
        f"cities={json.dumps(list(sites))}",
        f"workload[0].between={json.dumps([f'{site}/cash' for site in sorted(sites)])}",
    )
    path = ROOT / f"docs/examples/validation/testbed-{system}.toml"
    simulation = build(load(str(path), (*placement, *settings)), memoise=True)
    finals: list[records.Final] = []
    simulation.recorder.subscribe(records.Final, finals.append)
    assert simulation.run().exit_code == 0
    return finals


def latencies_ms(system: str, sites: str) -> list[float]:
    """The median latency of each client, in alphabetical order."""
    finals = results(system, sites)
    return [
        median(it.latency_us for it in finals if it.node == site) / 1000 for site in sorted(sites)
    ]


def recovery_s(system: str, sites: str, lost: str, seed: int) -> float:
    """The time from the leader's crash, or from the quorum's return, to the first result of a
    request that was sent after the crash."""
    crash, since_s = 'node = "v0"', CRASH_S
    if lost == "quorum":
        followers = [f"v{n}" for n in range(len(sites) // 2, len(sites))]
        crash = f'nodes = {json.dumps(followers)}, for = "{NO_QUORUM_S}s"'
        since_s += NO_QUORUM_S
    finals = results(
        system,
        sites,
        f"seed={seed}",
        'workload[0].rate="5/s"',
        'workload[0].stop="14s"',
        f'faults=[{{ kind = "crash", at = "{CRASH_S}s", {crash} }}]',
    )
    later = (it.at_us for it in finals if it.at_us - it.latency_us >= CRASH_S * 1e6)
    return min(later) / 1e6 - since_s


def median_recovery_s(system: str, sites: str, lost: str) -> float:
    """The median of ``recovery_s`` over ``SEEDS``."""
    return median(recovery_s(system, sites, lost, seed) for seed in SEEDS)


def rows() -> Iterator[tuple[str, float, float]]:
    """Yield (case, measured, predicted), in milliseconds."""
    for (system, sites), measured in LATENCIES_MS.items():
        cases = (f"{system} {sites}, client at {site}" for site in sorted(sites))
        yield from zip(cases, measured, latencies_ms(system, sites), strict=True)
    for (system, sites, lost), measured_s in RECOVERIES_S.items():
        predicted_s = median_recovery_s(system, sites, lost)
        yield f"{system} {sites}, {lost} lost", 1000 * measured_s, 1000 * predicted_s
