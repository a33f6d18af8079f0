"""A stall is skipped after a short sample, with the results of simulating all of it."""

from itertools import product

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from consensus.idle import Idle, shorten
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.cases import sized
from tests.properties.relations import as_if_long

SECOND = 1_000_000
SCENARIO = """
schema = 6
name = "stall"
calendar.day = "20s"
duration = "5h"
ends_with_work = true
cities = ["islamabad", "karachi", "dubai"]
network.jitter = 0
consensus.signatures = "fast"
workload = [
  { kind = "transfers", arrivals = "even", rate = "1/s", start = "1s", stop = "3s" },
  { kind = "transfers", arrivals = "even", rate = "1/s", start = "21s", stop = "22s" },
]
"""
PROTOCOLS = {
    "pbft": 'consensus.protocol = "pbft"',
    "qbft": 'consensus.protocol = "qbft"',
    "raft": 'consensus.protocol = "raft"',
    "capped-qbft": 'consensus.protocol = "qbft"\nconsensus.max_view_timeout = "10s"',
}
STALLS = {
    "split": 'kind = "partition", groups = [["v0", "v1"], ["v2", "v3"]]',
    "crash": 'kind = "crash", nodes = ["v1", "v2"]',
    "outage": 'kind = "crash", node = "city:islamabad"',
}


@pytest.fixture(autouse=True)
def _long_at_once():
    with as_if_long():
        yield


def stalled(protocol: str, stall: str, length: str) -> Scenario:
    faults = f'faults = [{{ {STALLS[stall]}, at = "10s", for = "{length}" }}]'
    return load_text("\n".join((SCENARIO, "validators = 4", PROTOCOLS[protocol], faults)))


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize(("stall", "seed"), sized([("split", 1)], list(product(STALLS, range(5)))))
def test_a_skipped_stall_keeps_verdict_receipts_and_views(protocol, stall, seed) -> None:
    given = replace(stalled(protocol, stall, f"{200_000 + 7300 * seed}ms"), seed=seed)
    simulation = build(given, memoise=True)
    fast = simulation.run()
    slow = build(replace(given, skip_idle=False), memoise=True).run()
    assert simulation.world.network.skipped > 0
    assert fast.ok
    assert slow.ok
    assert fast.measures.tables.requests.rows == slow.measures.tables.requests.rows
    assert fast.measures.history.views_entered == slow.measures.history.views_entered
    assert fast.measures.history.views_attempted == slow.measures.history.views_attempted


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "max_share"), [("pbft", 0.01), ("qbft", 0.03), ("capped-qbft", 0.02)]
)
def test_few_messages_of_a_stall_of_four_hours_are_simulated(protocol, max_share) -> None:
    simulation = build(stalled(protocol, "split", "4h"), memoise=True)
    sent = sum(simulation.run().messages.sent.values())
    assert sent - simulation.world.network.skipped < max_share * sent


@pytest.mark.slow
def test_no_time_is_skipped_while_a_lagging_validator_awaits_its_only_peers_turn() -> None:
    """v23 is the last to take its turn for v24, after about 15 STATUS without a change."""
    others = [f"v{index}" for index in range(23)]
    lines = f"""
        validators = 25
        faults = [
          {{ kind = "isolate", node = "v24", at = "0s", until = "60s" }},
          {{ kind = "crash", nodes = {others}, at = "10s", until = "1h" }},
        ]
    """
    world = build(load_text(SCENARIO + lines), memoise=True).world
    world.run(200 * SECOND)
    peer, laggard = (host.node.replica for host in world.validators[23:])
    assert laggard.executed == peer.executed > 0
    assert world.skipper.is_suspended


@pytest.mark.parametrize(("retry_us", "period_us"), [(400, 400), (600, 1200), (4500, 3200)])
def test_a_short_period_fits_every_timer_a_whole_number_of_times(retry_us, period_us) -> None:
    replica = Idle(state=0, timers={("status",): 101}, period_us=3200, short_period_us=400)
    client = Idle(state=0, timers={("retransmit",): retry_us})
    assert shorten({"replica": replica, "client": client})["replica"].period_us == period_us
