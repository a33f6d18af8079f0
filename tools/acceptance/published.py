"""Prints the predictions of docs/reference/measurements.md beside the published figures."""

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
BESU_BURSTS = (
    ("fitted", 1000, (), 1.354, 442.5),
    ("100/s", 100, (), 0.678, 93.7),
    ("400/s", 400, (), 0.973, 323.0),
    ("4 validators", 1000, ("validators=4",), 1.519, 397.6),
    ("16 validators", 1000, ("validators=16",), 1.836, 321.9),
    ("24 validators", 1000, ("validators=24",), 2.300, 266.9),
    ("1 core", 1000, ("cpu.cores=1",), 2.169, 266.1),
    ("16 cores", 1000, ("cpu.cores=16",), 1.121, 496.5),
)
"""Case, offered rate, settings, mean latency in seconds and transactions per second: the rows
"open" in ``src/plotdata/`` of github.com/CaixiangFan/besu-benchmark, commit 6b9f704."""
BURST = 1000
BURST_STARTS_MS = (2000, 2250, 2500, 2750)
"""A burst's latency depends on when it starts within the block period of 1 s."""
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


def besu_burst(rate: int, *settings: str) -> tuple[float, float]:
    """The mean latency in seconds, and the transactions per second from the first submission to
    the last result, as Caliper counts them. Both are means over ``BURST_STARTS_MS``."""
    latencies_s, rates = [], []
    for start_ms in BURST_STARTS_MS:
        burst = (
            f"workload[0].rate={rate}/s",
            f"workload[0].start={start_ms}ms",
            f"workload[0].stop={start_ms + 1000 * BURST // rate}ms",
        )
        scenario = load(str(FOLDER / "besu-caliper.toml"), (*burst, *settings))
        simulation = build(scenario, memoise=True)
        finals: list[records.Final] = []
        simulation.recorder.subscribe(records.Final, finals.append)
        simulation.world.run(scenario.duration, stop=simulation.settled)
        simulation.discard()
        assert len(finals) == BURST
        latencies_s.append(mean(final.latency_us for final in finals) / 1e6)
        rates.append(1e6 * BURST / (finals[-1].at_us - 1000 * start_ms))
    return mean(latencies_s), mean(rates)


def besu_served() -> float:
    """The rate that a load test reports for the setup of Besu's wiki, with the fitted cost."""
    result = build(load(str(FOLDER / "besu-wiki-fitted.toml")), memoise=True).run()
    (overload,) = result.measures.tables.loads
    assert overload.keeps_up is False
    assert overload.served_per_hour
    return overload.served_per_hour / 3600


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
    elif source == "besu-fitted":
        yield "n = 4", BESU, besu_served()
    elif source == "besu-bursts":
        for case, rate, settings, published_s, published_rate in BESU_BURSTS:
            latency_s, served = besu_burst(rate, *settings)
            yield f"{case}, ms", 1000 * published_s, 1000 * latency_s
            yield f"{case}, per second", published_rate, served
    elif source == "testbed":
        yield from testbed.rows()


def main() -> None:
    sources = ["bft-smart", "themis", "themis-payload", "hotstuff", "testbed"]
    sources += ["besu", "besu-fitted", "besu-bursts"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=sources, default=sources)
    for source in parser.parse_args().only:
        for case, published, predicted in rows(source):
            error = 100 * (predicted / published - 1)
            print(f"{source:15} {case:28} {published:10,.1f} {predicted:10,.1f} {error:+6.1f} %")


if __name__ == "__main__":
    main()
