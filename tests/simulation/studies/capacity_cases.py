"""Networks that are bound by one resource or setting each, with their capacity by arithmetic."""

from functools import partial
from typing import NamedTuple

from chainsim.api import capacity as api
from chainsim.explore.sweep.executors import workers
from chainsim.runs.build import build
from chainsim.studies.planning.capacity.bisection import Bisection
from chainsim.studies.planning.capacity.limit import parse_limit
from chainsim.studies.planning.capacity.search import Capacity, CapacitySearch
from chainsim.studies.planning.capacity.trials import Trials
from chainsim.studies.planning.variation import Point
from scenarios.loader import load_text
from scenarios.schema import Scenario

RATE = "workload[0].rate"
LIMIT_US = 5_000_000
NETWORK = """
schema = 6
name = "bound"
calendar.day = "20s"
duration = "1h"
ends_with_work = true
validators = 4
network = { latency = { kind = "constant", value = "5ms" }, jitter = 0 }
disk.fsync = "0s"
workload = [{ kind = "transfers", arrivals = "even", rate = "10/s", stop = "6s" }]

[consensus]
signatures = "fast"
block_max_txs = 10
block_interval = "1s"
request_timeout = "10s"
status_interval = "10s"
"""
REQUEST_BYTES, REPLY_BYTES, VOTE_BYTES = 292, 143, 156
"""Sizes with fast signatures; a proposal without its requests is as large as a vote."""


class Case(NamedTuple):
    """A network, its capacity in transfers per second, and its bottleneck."""

    settings: tuple[str, ...]
    capacity: float
    resource: str
    work: str
    setting: str


CASES = {
    # A block takes ten replies and two votes.
    "signing": Case(("cpu.sign=20ms",), 10 / (12 * 0.020), "cpu", "signing", "cpu.sign"),
    "execution": Case(("cpu.execute=40ms",), 1 / 0.040, "cpu", "executing", "cpu.execute"),
    # For a block, the primary sends the proposal and a COMMIT to three backups, and ten replies.
    "bandwidth": Case(
        ("network.bandwidth=256kbit",),
        10 * 256_000 / 8 / (3 * (10 * REQUEST_BYTES + 2 * VOTE_BYTES) + 10 * REPLY_BYTES),
        *("link", "pre-prepare", "network.bandwidth"),
    ),
    # One block of ten at a time, in three trips of 100 ms.
    "block-size": Case(
        ("consensus.protocol=qbft", "network.latency.value=100ms"),
        10 / 0.300,
        *("setting", "", "consensus.block_max_txs"),
    ),
}


def network(settings: tuple[str, ...], point: Point = ()) -> Scenario:
    return load_text(NETWORK, overrides=(*settings, *point))


def search(settings: tuple[str, ...], low: str, high: str) -> Capacity:
    """Searches for the highest rate with 99 % of the transfers final within ``LIMIT_US``."""
    limit = parse_limit(f"finality_p99 <= {LIMIT_US}us")
    return finished(CapacitySearch(Trials(partial(network, settings), RATE, limit)), low, high)


def finished(searching: CapacitySearch, low: str, high: str) -> Capacity:
    """Runs a whole search in this process."""
    with workers(1) as (executor, _):
        [found] = api._run_seed_searches(executor, [searching.steps(Bisection(low, high))])
    return found


def p99_us(settings: tuple[str, ...], rate: str, load_us: int) -> int:
    """The finality of an ordinary run with another seed than the search's."""
    point = (f"{RATE}={rate}", f"workload[0].stop={1_000_000 + load_us}us", "seed=2")
    result = build(network(settings, point), memoise=True).run()
    assert result.ok
    return result.metrics["finality_p99"]
