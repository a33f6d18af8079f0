"""Skipping idle time gives the results of simulating it, also in a watched or stepped run."""

import json
from functools import cache
from itertools import product
from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.runs.build import build
from chainsim.runs.replay import replay
from chainsim.simulation.patching import swapped
from chainsim.studies.planning import costs
from chainsim.testing import Cluster
from chainsim.trace.recorder import Recorder, read_trace
from chainsim.trace.records import Reached, Skipped
from consensus.common import back_off
from scenarios.faults.process import Crash
from scenarios.loader import load_text
from scenarios.market.genesis import rules_version
from scenarios.schema import Scenario
from tests.cases import sized
from tests.properties.relations import as_if_long

pytestmark = pytest.mark.slow

SECOND = 1_000_000
NEVER_NS = 1 << 62
SCENARIO = """
schema = 6
name = "idle"
calendar.day = "20s"
duration = "900s"
ends_with_work = true
validators = 4
cities = ["islamabad", "karachi", "dubai"]
network.jitter = 0
consensus.signatures = "fast"
consensus.checkpoint_interval = 2
consensus.request_timeout = "500ms"
consensus.view_change_timeout = "500ms"
workload = [
  { kind = "transfers", arrivals = "even", rate = "1/s", start = "1s", stop = "4s" },
  { kind = "transfers", arrivals = "even", rate = "1/s", start = "21s", stop = "22s" },
  { kind = "transfers", arrivals = "even", rate = "20/s", start = "501s", stop = "502s" },
]
"""


def fault(kind: str, fields: str) -> str:
    return f'faults = [{{ kind = "{kind}", {fields}, at = "10s", until = "500300ms" }}]'


SKIPPED = {
    "quiet": "",
    "full-observer": 'validators = 7\nobservers = [{ id = "watch" }]',
    "light-observer": 'observers = [{ id = "watch", light = true }]',
    "crash": fault("crash", 'node = "v0"'),
    "isolation": fault("isolate", 'node = "v3"'),
    "outage": fault("crash", 'node = "city:islamabad"'),
    "split": fault("partition", 'groups = [["v0", "v1"], ["v2", "v3"]]'),
    "skew": fault("skew", 'node = "v1", by = "300ms"'),
    "drift": fault("drift", 'node = "v1", rate = 1.001'),
    "pause": fault("pause", 'node = "v1"'),
}
NOT_SKIPPED = {
    "off": "skip_idle = false",
    "loss": "network.loss = 0.001",
    "byzantine": fault("byzantine", 'node = "v1", behaviour = "silent"'),
    "flapping": fault("flapping", 'from = "v1", down = "3s", up = "4s"'),
    "triggered": 'faults = [{ kind = "crash", node = "v1", '
    'when = { event = "timer-fired", count = 100000 } }]',
    "undeclared": 'consensus.protocol = "chainsim.examples.two_phase:TwoPhase"',
    "empty-blocks": 'consensus.protocol = "qbft"\nconsensus.qbft.empty_block_interval = "20s"',
}


@cache
def scenario(*lines: str) -> Scenario:
    """The scenario with further lines, which may replace the number of validators."""
    text = "\n".join((SCENARIO, *lines))
    return load_text(text.replace("validators = 4", "", text.count("validators =") - 1))


def outcome(of: Scenario):
    simulation = build(of, memoise=True)
    return simulation.run(), simulation.world.network.skipped


def cases():
    """Every case under PBFT, two also under QBFT over TCP; at full size, all combinations."""
    for case, protocol, transport in product(SKIPPED, ("pbft", "qbft"), ("datagram", "tcp")):
        is_second = (protocol, transport) == ("qbft", "tcp") and case in ("quiet", "isolation")
        if sized((protocol, transport) == ("pbft", "datagram") or is_second, True):
            yield case, protocol, transport


@pytest.mark.parametrize(("case", "protocol", "transport"), list(cases()))
def test_skipping_idle_time_keeps_the_chain_finality_and_message_counts(
    case, protocol, transport
) -> None:
    settings = f'consensus.protocol = "{protocol}"', f'network.transport = "{transport}"'
    given = scenario(SKIPPED[case], *settings)
    fast, skipped = outcome(given)
    slow, _ = outcome(replace(given, skip_idle=False))
    assert skipped > 0
    assert fast.ok
    assert [it.header for it in fast.chain] == [it.header for it in slow.chain]
    assert fast.measures.tables.requests.rows == slow.measures.tables.requests.rows
    assert fast.service == slow.service
    assert fast.virtual_time_us == slow.virtual_time_us
    share = 0 if case in ("quiet", "crash", "skew") else 0.1
    assert fast.messages.sent == pytest.approx(slow.messages.sent, rel=share)
    assert fast.messages.dropped == pytest.approx(slow.messages.dropped, rel=share)
    for one, other in zip(fast.resources, slow.resources, strict=True):
        assert one.busy_ppm == pytest.approx(other.busy_ppm, rel=share, abs=1)


@pytest.mark.parametrize("case", NOT_SKIPPED)
def test_time_is_not_skipped_where_the_result_could_differ(case: str) -> None:
    world = build(scenario(NOT_SKIPPED[case])).world
    world.run(200 * SECOND)
    assert world.network.skipped == 0


@pytest.fixture
def _long_at_once():
    with as_if_long():
        yield


@pytest.mark.parametrize(
    "line",
    [
        NOT_SKIPPED["byzantine"],
        (
            'faults = [{ kind = "crash", node = "v1", for = "1s", '
            'when = { event = "sent", type = "commit", count = 30 } }]'
        ),
    ],
)
@pytest.mark.usefixtures("_long_at_once")
def test_a_long_run_skips_exactly_under_a_silent_validator_or_a_waiting_trigger(line: str) -> None:
    fast, skipped = outcome(scenario(line))
    slow, _ = outcome(replace(scenario(line), skip_idle=False))
    assert skipped > 0
    assert fast.ok
    assert fast.measures.tables.requests.rows == slow.measures.tables.requests.rows


@pytest.mark.parametrize(
    ("protocol", "faults"),
    [
        ("pbft", '{ kind = "byzantine", node = "v1", behaviour = "conflicting-votes" }'),
        ("qbft", '{ kind = "byzantine", node = "v1", behaviour = "accomplice" }'),
        ("pbft", '{ kind = "byzantine", node = "v0", behaviour = "wrong-allotment" }'),
        ("pbft", '{ kind = "byzantine", nodes = ["v0", "v1"], behaviour = "collude", at = "99s" }'),
    ],
)
@pytest.mark.usefixtures("_long_at_once")
def test_a_long_run_skips_idle_time_under_false_votes_and_after_a_fork(
    protocol: str, faults: str
) -> None:
    lines = f'consensus.protocol = "{protocol}"', f"faults = [{faults}]", 'expect.safety = "ignore"'
    world = build(scenario(*lines)).world
    world.run(800 * SECOND)
    assert any(host.node.halted for host in world.validators) == ("collude" in faults)
    assert world.skipper.is_suspended


@pytest.mark.parametrize(
    ("line", "skips"),
    [
        (NOT_SKIPPED["loss"], True),
        (fault("link", 'to = "v1", loss = 0.01'), True),
        ('network.loss = "40%"', True),  # the losses pause for the sample
        (fault("link", 'to = "v1", loss = 0.9'), False),
        (NOT_SKIPPED["triggered"], False),
        (fault("byzantine", 'node = "v1", behaviour = "stale-replay"'), False),
    ],
)
@pytest.mark.usefixtures("_long_at_once")
def test_a_long_run_skips_only_after_a_period_without_random_events(line: str, skips: bool) -> None:
    world = build(scenario(line)).world
    world.run(200 * SECOND)
    world.skipper.count(world.now_us)
    assert (world.network.skipped > 0) == skips


def test_a_short_lossy_scenario_skips_only_if_it_is_run_beyond_an_hour() -> None:
    world = build(scenario(NOT_SKIPPED["loss"])).world
    world.run(3600 * SECOND)
    assert world.network.skipped == 0
    world.run(7200 * SECOND)
    assert world.network.skipped > 0


def test_an_idle_year_takes_no_more_events_than_an_idle_hour() -> None:
    world = build(scenario()).world
    world.run(3600 * SECOND, stop=lambda: False)
    events, sent = world.scheduler.events, world.messages().sent["status"]
    world.run(3600 * SECOND + 365 * 86_400 * SECOND, stop=lambda: False)
    assert world.scheduler.events < events + 5
    assert world.messages().sent["status"] - sent == 365 * 86_400 // 32 * 4 * 3


def test_a_light_observer_stops_at_the_same_poll_when_its_trust_expires() -> None:
    def stops(skip_idle: bool) -> list[Reached]:
        found: list[Reached] = []
        recorder = Recorder()
        recorder.subscribe(Reached, found.append, ["observer-stopped"])
        given = scenario('observers = [{ id = "watch", light = true, max_age = "300s" }]')
        build(replace(given, skip_idle=skip_idle), recorder).world.run(450 * SECOND)
        return found

    assert stops(True) == stops(False) != []


@pytest.mark.parametrize(("case", "validators"), [("crash", 4), ("crash", 16), ("pause", 16)])
def test_the_digest_depends_on_neither_the_trace_level_nor_pauses(
    case, validators, tmp_path
) -> None:
    """With 16 validators, CPUs work ahead unless messages are traced."""
    given = scenario(SKIPPED[case], f"validators = {validators}")
    whole, _ = outcome(given)
    recorder = Recorder("messages", tmp_path / "trace")
    simulation = build(given, recorder)
    for at_us in range(0, 500 * SECOND, 7_300_000):
        simulation.world.run(at_us, stop=simulation.settled)
    cut = simulation.run()
    recorder.close()
    assert (cut.digest, cut.messages, cut.resources) == (
        whole.digest,
        whole.messages,
        whole.resources,
    )
    records = list(read_trace(tmp_path / "trace"))
    assert [it.at_us for it in records] == sorted(it.at_us for it in records)
    (gap,) = (it for it in records if isinstance(it, Skipped))
    assert gap.at_us - gap.since_us > 300 * SECOND
    assert not [it for it in records if gap.since_us < it.at_us < gap.at_us]


def test_live_fault_injected_during_skipped_idle_time_reproduces_from_the_saved_scenario() -> None:
    live = LiveRun(scenario(), Recorder)
    live.advance(300 * SECOND, NEVER_NS)
    assert live.simulation.world.skipper.is_suspended
    live.inject(Crash(node="v0", at=301 * SECOND, for_=SECOND))
    live.step()
    assert live.now_us == 301 * SECOND
    live.advance(900 * SECOND, NEVER_NS)
    assert live.leave().digest == outcome(live.scenario)[0].digest


def test_crash_injected_into_a_test_cluster_during_skipped_idle_time_is_reproducible() -> None:
    cluster = Cluster(scenario())
    cluster.run_for("300s")
    cluster.crash("v0")
    cluster.run_until("timer-fired")
    assert cluster.now_us >= 300 * SECOND
    cluster.run_for("300s")
    cluster.check()
    assert cluster.reproduces()


def test_costs_include_the_skipped_traffic_and_work() -> None:
    given = scenario(SKIPPED["isolation"])
    fast, slow = costs.measure(given), costs.measure(replace(given, skip_idle=False))
    assert fast.lines == slow.lines
    assert fast.work == slow.work


def test_run_of_an_earlier_release_is_replayed_without_skipping_idle_time(tmp_path: Path) -> None:
    digest = outcome(replace(scenario(), skip_idle=False))[0].digest
    assert digest != outcome(scenario())[0].digest
    summary = {"digest": digest, "ended": "settled", "version": "0.3.0"}
    summary["rules_version"] = rules_version(scenario())
    (tmp_path / "summary.json").write_text(json.dumps(summary), "utf-8")
    assert replay(scenario(), tmp_path).equal


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_back_off_of_an_hour_violates_liveness(protocol: str) -> None:
    """v3 misses a block, and no later request makes it ask before its next STATUS."""
    given = scenario(SKIPPED["isolation"], f'consensus.protocol = "{protocol}"')
    given = replace(given, workload=given.workload[:2], duration=7200 * SECOND)
    assert outcome(given)[0].ok
    with swapped((back_off, "IDLE_INTERVALS", 3600), (back_off, "VALID_INTERVALS", 3604)):
        result, _ = outcome(given)
    (liveness,) = (check for check in result.checks if not check.ok)
    stalls = [each for each in liveness.findings if each.category != "broken-invariant"]
    assert [(each.node, each.category) for each in stalls] == [("v3", "laggard")]
