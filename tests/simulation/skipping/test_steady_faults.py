"""Each fault and behaviour that is declared steady has the same results with skipped idle time."""

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from chainsim.runs.legacy import RELEASES
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Skipped
from nodes.byzantine import BEHAVIOURS
from tests.cases import sized
from tests.properties.relations import as_if_long
from tests.simulation.skipping.idle_faults import EXAMPLES, SPAN, is_steady, scenario_with

pytestmark = pytest.mark.slow

PROTOCOLS = ("pbft", "qbft", "raft")
VARIANTS = {
    "drift/millionth": ['kind = "drift", node = "primary", rate = 0.999999'],
    "drift/slow-leader": ['kind = "drift", node = "primary", rate = 0.45'],
    "drift/fast-follower": ['kind = "drift", node = "v2", rate = 2.7'],
    "drift/several": [
        'kind = "drift", nodes = ["v0", "v1"], rate = 1.003',
        'kind = "drift", node = "v2", rate = 0.95',
    ],
    "drift/waiting-client": [
        'kind = "drift", node = "dealer-a", rate = 1.3',
        'kind = "isolate", node = "dealer-a"',
    ],
    "pause/follower": ['kind = "pause", node = "v2"'],
    "pause/quorum": ['kind = "pause", nodes = ["v1", "v2"]'],
    "pause/client": ['kind = "pause", node = "dealer-a"'],
    "mangle/drop": ['kind = "mangle", from = "v1", drop = true'],
    "mangle/copy": ['kind = "mangle", to = "v1", duplicate = 2'],
    "mangle/damage": ['kind = "mangle", from = "v1", corrupt = "signature"'],
    "mangle/nth": ['kind = "mangle", from = "v1", to = "v0", nth = 14, drop = true'],
}


def outcome(scenario):
    """A run's result, and the times at which its skips began."""
    recorder, skips_us = Recorder(), []
    recorder.subscribe(Skipped, lambda record: skips_us.append(record.since_us))
    with as_if_long():
        return build(scenario, recorder, memoise=True).run(), skips_us


def facts(result):
    rows = result.measures.tables.requests.rows
    return {
        "verdicts": [(check.name, check.ok) for check in result.checks],
        "receipts": [(row.client, row.number, row.code, row.position) for row in rows],
        "views": [block.certificate.view for block in result.chain],
        "view changes": result.metrics["view_changes"],
        "effects": [(sorted(line.touched), line.nothing) for line in result.faults],
    }


def compare(scenario):
    fast, skips_us = outcome(scenario)
    slow, _ = outcome(replace(scenario, skip_idle=False))
    assert facts(fast) == facts(slow), "the results differ"
    for one, other in zip(fast.faults, slow.faults, strict=True):
        # The counts include idle messages, of which a drifting node sends no whole number a period.
        share = 0.5 if any(fault.DRIFTS for fault in scenario.faults) else 0.1
        assert one.touched == pytest.approx(other.touched, rel=share), "the results differ"
    finals_us = [
        [row.final_us for row in run.measures.tables.requests.rows] for run in (fast, slow)
    ]
    assert finals_us[0] == pytest.approx(finals_us[1], abs=1000)
    assert any(since_us in SPAN for since_us in skips_us), "no time was skipped during the fault"


def cases():
    """The examples under PBFT, and every second variant. At full size, five seeds of all of them,
    with the protocols taking turns."""
    for seed in range(sized(1, 5)):
        for name in filter(is_steady, EXAMPLES):
            yield pytest.param([EXAMPLES[name]], PROTOCOLS[seed % 2], seed, id=f"{name}-{seed}")
        for turn, (name, faults) in enumerate(VARIANTS.items(), seed):
            if sized(turn % 2 == 0, False):
                continue
            # Raft's connections resend mangled messages, so its network is never at rest.
            protocol = PROTOCOLS[turn % (2 if name.startswith("mangle") else 3)]
            yield pytest.param(faults, protocol, seed, id=f"{name}-{protocol}-{seed}")


@pytest.mark.parametrize(("faults", "protocol", "seed"), list(cases()))
def test_skipping_keeps_verdicts_receipts_views_and_effects(faults, protocol, seed):
    settings = [f"consensus.protocol={protocol}", f"seed={seed}"]
    settings.append(f"network.latency.value={7 + 3 * seed}ms")
    if protocol == "raft":  # fewer heartbeats make the unskipped run cheap
        settings.append("consensus.view_change_timeout=8s")
    compare(scenario_with(faults, *settings))


@pytest.mark.parametrize("limit", [20, 55, 200])
def test_skipped_messages_fill_the_queues_of_a_paused_node(monkeypatch, limit):
    monkeypatch.setattr("chainsim.simulation.backlog.SENDER_LIMIT", limit)
    monkeypatch.setattr("chainsim.simulation.devices.cpu.SENDER_LIMIT", limit)
    scenario = scenario_with(VARIANTS["pause/follower"])
    fast, slow = (build(replace(scenario, skip_idle=skips)).world for skips in (True, False))
    for world in (fast, slow):
        world.run(SPAN.stop - 1)
    assert fast.network.skipped
    assert fast.validators[2].ingress.waiting == slow.validators[2].ingress.waiting
    assert fast.messages() == slow.messages()


def test_no_time_is_skipped_while_an_idle_leader_draws_whether_to_stall():
    fault = 'kind = "byzantine", behaviour = "stall-view", node = "v0", chance = 0.000001'
    _, skips_us = outcome(scenario_with([fault]))
    assert skips_us == []


def test_replay_of_an_earlier_release_simulates_the_idle_time_of_a_pause():
    scenario = scenario_with(VARIANTS["pause/follower"])
    replayed = build(scenario, legacy=RELEASES["0.10.0"]).run()
    assert replayed.digest == build(replace(scenario, skip_idle=False)).run().digest


@pytest.mark.parametrize("name", ["twins", "stale-replay"])
def test_comparison_fails_for_a_wrong_declaration(monkeypatch, name):
    monkeypatch.setattr(BEHAVIOURS[name], "STEADY", True)
    assert is_steady(name)
    with pytest.raises(AssertionError, match="the results differ"):
        compare(scenario_with([EXAMPLES[name]]))
