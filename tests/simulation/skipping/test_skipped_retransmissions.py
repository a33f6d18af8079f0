"""Skipping a busy market's retransmissions in an outage gives the results of simulating them."""

import pytest
from msgspec.structs import replace

from chainsim.checks.liveness.diagnosis import Failure
from chainsim.report.replay.workload import Workload
from chainsim.runs.build import build
from chainsim.studies.planning.usage import Meter
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MessageMoved, Repeated
from scenarios.loader import load_text
from tests.cases import sized
from tests.properties.relations import as_if_long

pytestmark = pytest.mark.slow

SECOND = 1_000_000
SCENARIO = """
schema = 6
name = "busy-outage"
calendar.day = "20s"
duration = "900s"
ends_with_work = true
validators = 4
cities = ["islamabad", "karachi", "dubai"]
network.jitter = 0.000001  # random, but less than a microsecond
consensus.signatures = "fast"
genesis.include = "cash"
workload = [{ kind = "transfers", rate = "6/m", arrivals = "random", stop = "200s" }]
faults = [{ kind = "crash", node = "city:islamabad", at = "20s", until = "400300ms" }, FAULT]
"""


@pytest.fixture(autouse=True)
def _long_at_once():
    with as_if_long():
        yield


def scenario(*settings: str, fault: str = ""):
    return load_text(SCENARIO.replace("FAULT", fault), overrides=settings)


def second_fault(kind: str, fields: str) -> str:
    return f'{{ kind = "{kind}", {fields}, at = "100s", for = "30s" }}'


@pytest.mark.parametrize(
    ("setting", "fault"),
    [
        ("consensus.protocol=pbft", ""),
        ("consensus.protocol=qbft", ""),
        ("consensus.protocol=raft", ""),
        ("network.transport=tcp", ""),
        ("genesis.policies.request_window=2", ""),
        ("seed=2", second_fault("crash", 'node = "dealer-a"')),
        ("seed=3", second_fault("crash", 'node = "v1"')),
        ("seed=5", second_fault("skew", 'node = "dealer-a", by = "3s"')),
        *sized(
            [],
            [
                ("consensus.view_change_timeout=5s", ""),
                ("seed=4", second_fault("isolate", 'node = "v1"')),
            ],
        ),
    ],
)
def test_skipped_retransmissions_keep_the_results_and_message_counts(setting, fault) -> None:
    given = scenario(setting, fault=fault)
    skipping = build(given, memoise=True)
    fast, slow = skipping.run(), build(replace(given, skip_idle=False), memoise=True).run()
    assert skipping.world.skipper.retransmissions.changes
    assert fast.ok
    assert fast.state_root == slow.state_root
    finals_us = [
        [row.final_us for row in run.measures.tables.requests.rows] for run in (fast, slow)
    ]
    assert finals_us[0] == pytest.approx(finals_us[1], abs=1000)
    for counts in ("sent", "dropped"):
        requests = [getattr(run.messages, counts)["request"] for run in (fast, slow)]
        assert requests[0] == pytest.approx(requests[1], rel=0.02)


@pytest.mark.parametrize(
    ("setting", "skips"),
    [
        ("seed=1", True),
        ("network.jitter=0", False),
        ("network.loss=0.01", False),
        ("faults[0].node=v0", False),
    ],
)
def test_retransmissions_are_skipped_while_new_requests_keep_arriving(setting, skips) -> None:
    world = build(scenario(setting)).world
    world.run(150 * SECOND)
    assert (world.network.skipped > world.messages().sent["request"] / 2) == skips


def test_pauses_and_observers_change_neither_the_digest_nor_the_counts() -> None:
    whole = build(scenario()).run()
    recorder, traffic = Recorder(), Workload(whole.virtual_time_us, (1, 1, 1))
    recorder.subscribe(MessageMoved, traffic.on_message)
    recorder.subscribe(Repeated, traffic.on_repeated)
    simulation = build(scenario(), recorder)
    for at_us in range(0, 400 * SECOND, 7_300_000):
        simulation.world.run(at_us, stop=simulation.settled)
    paused = simulation.run()
    assert (paused.digest, paused.messages) == (whole.digest, whole.messages)
    assert sum(traffic.sent["request"]) == whole.messages.sent["request"]
    assert traffic.lost["request", "down"] == whole.messages.dropped["request"]


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_run_that_ends_in_the_outage_accuses_no_client_of_silence(is_interrupted) -> None:
    crash = 'faults=[{ kind = "crash", node = "city:islamabad", at = "20s" }]'
    simulation = build(scenario(crash, "duration=200s"))
    simulation.world.run(200 * SECOND)
    result = simulation.finish("interrupted") if is_interrupted else simulation.conclude()
    assert simulation.world.skipper.retransmissions.changes
    categories = {finding.category for check in result.checks for finding in check.findings}
    assert Failure.SILENT_CLIENT not in categories


def test_skipped_retransmissions_count_as_received_by_the_running_validators() -> None:
    received = []
    for given in (scenario(), replace(scenario(), skip_idle=False)):
        meter = Meter(given)
        build(given, meter.recorder).run()
        received.append({id_: work.received_bytes for id_, work in meter.work.items()})
    assert received[0] == pytest.approx(received[1], rel=0.02)
