"""Measures how long a node that was away for a minute takes to catch up while the load goes on.

A validator has caught up when it signs a COMMIT, a full observer when it has a block that is at
most three seconds old, and a light one when it has verified a checkpoint from after its return.
Exits 1 if a node has not, or if a check fails.
"""

import argparse
import sys
import time  # noqa: TID251 - CPU time is reported, never asserted
from typing import NamedTuple

from chainsim.runs.build import build
from chainsim.trace.records import Executed, Installed, Proven, Signed
from scenarios.loader import load_text

SECOND = 1_000_000
RECENT_US = 3 * SECOND


class Point(NamedTuple):
    """One point of the grid. ``load_s`` is how long the load goes on after the node's return."""

    protocol: str
    kind: str
    accounts: int
    rate: int
    round_trip_ms: int
    link_kbit: int = 100_000
    load_s: int = 40
    away_s: int = 60

    def toml(self) -> str:
        """The scenario: the node ``far`` is behind the link, and all others are 2 ms apart."""
        far = f'id = "far", downlink = "{self.link_kbit}kbit/s"'
        near = '{ id = "v0" }, { id = "v1" }, { id = "v2" }'
        nodes = f"validators = [{near}, {{ {far} }}]"
        if self.kind != "validator":
            light = ', light = true, watch = ["dealer-a/cash", "dealer-b/cash"]'
            nodes = f"validators = 4\nobservers = [{{ {far}{light * (self.kind == 'light')} }}]"
        stop_s, latency = 2 + self.away_s + self.load_s, f'latency = "{self.round_trip_ms // 2}ms"'
        return f"""
schema = 2
name = "catch-up"
duration = "{stop_s + 60}s"
{nodes}
network = {{ latency = {{ kind = "constant", value = "1ms" }} }}
consensus = {{ signatures = "fast", protocol = "{self.protocol}" }}
cpu.execute = "20us"
workload = [{{ kind = "transfers", rate = "{self.rate}/s", start = "500ms", stop = "{stop_s}s" }}]
faults = [
  {{ kind = "link", at = "0s", from = "far", {latency} }},
  {{ kind = "link", at = "0s", to = "far", {latency} }},
  {{ kind = "crash", node = "far", at = "2s", for = "{self.away_s}s" }},
]
[genesis]
include = "cash"
crowds = [{{ id = "b", owner = "dealer-a", count = {self.accounts}, balance = ["50000.00 PKR"] }}]
"""


GRID = (
    Point("pbft", "validator", 1_000, 10, 2, load_s=15),
    Point("qbft", "validator", 1_000, 200, 300, load_s=15),
    Point("besu", "validator", 100_000, 10, 300, load_s=20),
    Point("qbft", "validator", 20_000, 50, 150, load_s=15),
    Point("pbft", "validator", 100_000, 200, 300, load_s=25),
    Point("besu", "validator", 100_000, 200, 2, load_s=15),
    Point("qbft", "full", 100_000, 200, 300, load_s=25),
    Point("besu", "full", 20_000, 50, 300, load_s=15),
    Point("pbft", "full", 1_000, 10, 300, load_s=15),
    Point("pbft", "light", 1_000, 200, 300, load_s=15),
    Point("besu", "light", 20_000, 50, 150, load_s=20),
    Point("qbft", "light", 100_000, 10, 300, load_s=15),
    Point("pbft", "validator", 20_000, 50, 300, link_kbit=1_000, load_s=100),
    Point("pbft", "validator", 20_000, 50, 300, link_kbit=500, load_s=300),
)


def measure(point: Point, overrides: tuple[str, ...] = ()) -> tuple[float | None, list[str]]:
    """The seconds from the node's return until it has caught up, or None if the load ended first,
    and the findings of the checks."""
    simulation = build(load_text(point.toml(), "catch-up", overrides))
    back_us = (2 + point.away_s) * SECOND
    made_us: dict[int, int] = {}
    times_us: list[int] = []

    def on_record(record: Executed | Installed | Proven | Signed) -> None:
        if isinstance(record, Executed):
            made_us.setdefault(record.sequence, record.at_us)
        if record.node != "far" or not 0 <= record.at_us - back_us < point.load_s * SECOND:
            return
        if isinstance(record, Signed):
            has_caught_up = record.type == "commit" and record.sequence >= max(made_us) - 20
        else:
            recent_us = back_us if point.kind == "light" else record.at_us - RECENT_US
            has_caught_up = point.kind != "validator" and made_us[record.sequence] >= recent_us
        if has_caught_up:
            times_us.append(record.at_us)

    for kind in (Executed, Installed, Proven, Signed):
        simulation.recorder.subscribe(kind, on_record)
    result = simulation.run()
    findings = [str(check.findings[0]) for check in result.checks if not check.ok]
    return (times_us[0] - back_us) / SECOND if times_us else None, findings


def main(argv: list[str] | None = None) -> int:
    """Print one row of a table for each point."""
    parser = argparse.ArgumentParser("python -m tools.acceptance.catch_up", description=__doc__)
    parser.add_argument("points", nargs="*", help=f"default: the grid; {','.join(Point._fields)}")
    parser.add_argument("--set", action="append", default=[], help="as for chainsim run")
    arguments = parser.parse_args(argv)
    given = [[int(x) if x.isdigit() else x for x in it.split(",")] for it in arguments.points]
    failed = False
    for point in [Point(*fields) for fields in given] or GRID:
        started = time.process_time()
        took_s, findings = measure(point, tuple(arguments.set))
        failed |= took_s is None or bool(findings)
        cells = (*point[:6], "never" if took_s is None else f"{took_s:.1f} s")
        cpu = f"(CPU {time.process_time() - started:.0f} s)"
        print("|", " | ".join(map(str, cells)), "|", cpu, *findings, flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
