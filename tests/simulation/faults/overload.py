"""Networks whose capacity is known by calculation, and measurements of them under overload."""

from bisect import bisect_right
from typing import NamedTuple

from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Final, Offered, Reached
from scenarios.loader import load_text

SECOND = 1_000_000
PROTOCOLS = ("pbft", "qbft")


class Bottleneck(NamedTuple):
    setting: str
    capacity: int
    """Requests per second if blocks and votes cost nothing, so no real run reaches it."""
    sustained: int
    """A rate that PBFT carried without flow control."""


BOTTLENECKS = {
    # Each validator signs one reply per request.
    "signing": Bottleneck('cpu.sign = "10ms"', 100, 85),
    # The leader sends 64,000 B/s: three copies of a request of 286 B, and a reply of 138 B.
    "link": Bottleneck('network.bandwidth = "512kbit"', 64, 45),
}
FAULTS = {
    "failover": '{ kind = "crash", node = "v0", at = "4s", for = "5s" }',
    "partition": (
        '{ kind = "partition", groups = [["v0", "v1"], ["v2", "v3"]], at = "4s", for = "10s" }'
    ),
}


class Load:
    """A finished run in which clients offer ``rate`` transfers a second for ``seconds`` from 1 s.
    It ends ``grace`` seconds later, and goes on from there only for the checks."""

    def __init__(
        self,
        protocol: str,
        setting: str,
        rate: int,
        seconds: int,
        *,
        clients: int = 4,
        fault: str = "",
        grace: int = 0,
        validators: int = 4,
    ) -> None:
        self.seconds, self.stop_us = seconds, (1 + seconds) * SECOND
        ids = [f"d{index}" for index in range(clients)]
        parties = ", ".join(f'{{ id = "{id_}", role = "dealer" }}' for id_ in ids)
        accounts = ", ".join(
            f'{{ id = "{id_}/cash", owner = "{id_}", balance = ["100000000.00 PKR"] }}'
            for id_ in ids
        )
        text = f"""
            schema = 6
            name = "overload"
            calendar.day = "20s"
            duration = "{1 + seconds + grace}s"
            validators = {validators}
            consensus.protocol = "{protocol}"
            consensus.signatures = "fast"
            {setting}
            workload = [
              {{ kind="transfers", arrivals="even", rate="{rate}/s", stop="{1 + seconds}s" }},
            ]
            faults = [{fault}]
            genesis.include = "none"
            genesis.parties = [{{ id = "sbp", role = "sbp" }}, {parties}]
            genesis.accounts = [{accounts}]
        """
        self.offered_us: list[int] = []
        self.final_us: list[int] = []
        self.views_left: list[Reached] = []
        recorder = Recorder()
        recorder.subscribe(Offered, lambda record: self.offered_us.append(record.at_us))
        recorder.subscribe(Final, lambda record: self.final_us.append(record.at_us))
        recorder.subscribe(Reached, self.views_left.append, ("view-change-started",))
        result = build(load_text(text), recorder, memoise=True).run()
        self.failed = [f"{it.name}: {it.detail}" for it in result.checks if not it.ok]

    @property
    def goodput(self) -> float:
        """Results per second while the load lasted."""
        return bisect_right(self.final_us, self.stop_us) / self.seconds

    def backlog(self, at_us: int) -> int:
        """The requests that were offered and had no result at that time."""
        return bisect_right(self.offered_us, at_us) - bisect_right(self.final_us, at_us)

    def drain(self) -> tuple[int, float]:
        """The largest backlog beyond one second of load, which may be in flight at any time, and
        the seconds from then until it was gone; infinite if that did not happen under load."""
        usual = len(self.offered_us) // self.seconds
        peak_us = max(self.offered_us, key=self.backlog)
        drained = (it for it in self.offered_us if it > peak_us and self.backlog(it) <= usual)
        took_us = next(drained, float("inf")) - peak_us
        return self.backlog(peak_us) - usual, took_us / SECOND


def goodput_share(protocol: str, name: str, clients: int, seconds: int) -> tuple[float, Load]:
    """Goodput under twice the capacity, as a share of the capacity."""
    setting, capacity, _ = BOTTLENECKS[name]
    load = Load(protocol, setting, 2 * capacity, seconds, clients=clients)
    return load.goodput / capacity, load


def drain_factor(
    protocol: str, name: str, fault: str, clients: int, seconds: int
) -> tuple[float, Load]:
    """The time to drain a fault's backlog at 70 % load, in units of backlog / (capacity - rate)."""
    setting, capacity, _ = BOTTLENECKS[name]
    rate = round(0.7 * capacity)
    load = Load(protocol, setting, rate, seconds, clients=clients, fault=FAULTS[fault])
    backlog, took = load.drain()
    return took * (capacity - rate) / backlog, load
