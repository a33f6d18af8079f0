"""Prints the predictions of docs/reference/measurements.md beside the published figures."""

from __future__ import annotations

import argparse
from collections import defaultdict
from collections.abc import Iterator
from statistics import mean

from chainsim.runs.build import build
from chainsim.trace import records
from scenarios.loader import load
from tools.acceptance import testbed
from tools.acceptance.command import ROOT

FOLDER = ROOT / "docs/examples/validation"
BFT_SMART_MS = {
    "consensus": 237.1,
    "oregon": 353.9,
    "ireland": 415.9,
    "saopaulo": 414.5,
    "sydney": 437.6,
}
THEMIS = {4: (292_985, 2800), 8: (146_533, 1600), 16: (73_333, 800)}
"""Validators -> (requests per second, open requests)."""
HOTSTUFF = {4: 114_833, 16: 120_154, 32: 61_385}
BESU = 645
CLIENTS = 4
FULL_PAYLOADS = ("clients.payload_bytes=1024", "clients.reply_payload_bytes=1024")


def bft_smart_ms() -> dict[str, float]:
    """The mean time from proposal to commit at the leader, and each client's mean latency."""
    simulation = build(load(str(FOLDER / "bft-smart.toml")), memoise=True)
    leader = simulation.scenario.validators[0].id
    times_us: dict[str, list[int]] = defaultdict(list)
    proposed_us = {}

    def on_step(record: records.Reached) -> None:
        if record.node == leader and record.event == "committed":
            times_us["consensus"].append(record.at_us - proposed_us[record.sequence])
        elif record.node == leader:
            proposed_us[record.sequence] = record.at_us

    simulation.recorder.subscribe(records.Reached, on_step, ("pre-prepare-accepted", "committed"))
    simulation.recorder.subscribe(records.Final, lambda it: times_us[it.node].append(it.latency_us))
    assert simulation.run().exit_code == 0
    return {name: mean(times_us[name]) / 1000 for name in BFT_SMART_MS}


def throughput(name: str, open_requests: int, *settings: str) -> float:
    """Results per second while clients keep ``open_requests`` open. Of six times that many, the
    second to fourth lots count, which leaves out the start and the end."""
    burst = (
        f"genesis.policies.request_window={open_requests // CLIENTS}",
        f'workload[0].stop="{1_000_000 + 6 * open_requests // 10}us"',
    )
    simulation = build(load(str(FOLDER / f"{name}.toml"), (*burst, *settings)), memoise=True)
    assert len({submission.party for submission in simulation.plan}) == CLIENTS
    finals_us: list[int] = []
    simulation.recorder.subscribe(records.Final, lambda it: finals_us.append(it.at_us))
    simulation.world.run(simulation.scenario.duration, stop=simulation.settled)
    simulation.discard()
    return 3e6 * open_requests / (finals_us[4 * open_requests] - finals_us[open_requests])


def themis(n: int, *settings: str) -> float:
    """Requests per second with ``n`` validators."""
    return throughput("themis", THEMIS[n][1], f"validators={n}", *settings)


def rows(source: str) -> Iterator[tuple[str, float, float]]:
    """Yield (case, published, predicted)."""
    if source == "bft-smart":
        yield from ((name, BFT_SMART_MS[name], ms) for name, ms in bft_smart_ms().items())
    elif source == "themis":
        yield from ((f"n = {n}", THEMIS[n][0], themis(n)) for n in THEMIS)
    elif source == "themis-payload":
        yield from ((f"n = {n}", THEMIS[n][0], themis(n, *FULL_PAYLOADS)) for n in THEMIS)
    elif source == "hotstuff":
        links = 'network.bandwidth="9600Mbit"', 'network.downlink="9600Mbit"'
        for n, published in HOTSTUFF.items():
            yield f"n = {n}", published, throughput("themis", 1600, f"validators={n}", *links)
    elif source == "besu":
        yield "n = 4", BESU, throughput("besu-wiki", 2000)
    elif source == "testbed":
        yield from testbed.rows()


def main() -> None:
    sources = ["bft-smart", "themis", "themis-payload", "hotstuff", "besu", "testbed"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=sources, default=sources)
    for source in parser.parse_args().only:
        for case, published, predicted in rows(source):
            error = 100 * (predicted / published - 1)
            print(f"{source:15} {case:28} {published:10,.1f} {predicted:10,.1f} {error:+6.1f} %")


if __name__ == "__main__":
    main()
