"""What the dashboard says about the present holds in generated runs, by experiment."""

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.model.marks import LaneState
from chainsim.dashboard.model.vitals import Health, network_of, quorum_of
from chainsim.dashboard.panels.lanes import marks_of
from chainsim.dashboard.panels.time_axis import time_axis
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.trace.records import Signed
from scenarios.faults.process import Crash
from scenarios.loader import load_text
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.voter_relations import GOSSIP, PBFT, QBFT, RAFT, VIA_V3, impairment, text_of
from tests.unit.dashboard.support import live, until

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
SEEDS = range(sized(3, 50))
FAULTS_END_US = 6 * SECOND_US
SETTINGS = ("duration=90s", "workload[0].stop=80s", "workload[0].rate=2/s")
HEALTHY_LANES = (LaneState.IDLE, LaneState.EXECUTES, LaneState.VOTES, LaneState.LEADS)


def generated_app(stream, seed):
    """A run under steady load. Some of its faults end, some last, and some have after-effects."""
    protocol = stream.pick((PBFT, PBFT, PBFT + VIA_V3, QBFT, GOSSIP, RAFT))
    ids = [f"v{number}" for number in range(stream.pick((4, 5, 7, 7, 10)))]
    faults = []
    for _ in range(stream.pick((1, 2, 3))):
        at = f'at = "{stream.pick(range(300, 3_000))}ms"'
        length = stream.pick(("", ', for = "1s"', ', for = "2500ms"'))
        choices = [f"{impairment(stream, ids, protocol)}, {at}{length}"] * 3
        if protocol != RAFT:
            node = f'node = "{stream.pick(ids)}"'
            choices += [f'kind = "{kind}", {node}, {at}' for kind in ("change-view", "diverge")]
        faults.append(stream.pick(choices))
    text = text_of(protocol, len(ids), *faults, seed=seed)
    return App(live(load_text(text, overrides=SETTINGS)), 1_000)


@pytest.mark.parametrize("seed", SEEDS)
def test_service_survives_one_crash_fewer_than_the_stated_margin(seed):
    stream = Stream(seed, "health")
    app = generated_app(stream, seed)
    run = app.run
    # The margin says nothing about faults that are yet to begin.
    until(run, stream.pick(range(3 * SECOND_US, 12 * SECOND_US)))
    scene = app.scene()
    if scene.margin.halted:
        assert network_of(scene).health is not Health.HEALTHY
        return
    spare, health = quorum_of(scene).spare, network_of(scene).health
    spared, crashed = list(scene.margin.taking_part), []
    for _ in range(scene.margin.more - 1):
        crashed.append(stream.pick(spared))
        spared.remove(crashed[-1])
        run.inject(Crash(node=crashed[-1], at=scene.now_us + 1))
    height = run.model.height
    while run.model.height < height + 12 and not run.over:
        until(run, run.now_us + SECOND_US)
    assert run.model.height >= height + 12

    # Replacing a leader takes time, and with rounds every validator leads in turn.
    loses_leader = scene.info.protocol.rounds or scene.primary not in spared
    was_warned = len(crashed) > spare or health is Health.STOPPED
    if not (loses_leader or was_warned):
        assert not run.service().spans(*OUTAGE_STATES).within(scene.now_us, run.now_us)


@pytest.mark.parametrize("seed", SEEDS)
def test_no_lane_is_healthy_whose_validator_signs_nothing_while_the_others_decide(seed):
    app = generated_app(Stream(seed, "health"), seed)
    run, signers = app.run, set()
    protocol = run.model.info.protocol
    until(run, FAULTS_END_US + 4 * SECOND_US)
    height = run.model.height
    if protocol.shows_votes:
        run.simulation.recorder.subscribe(
            Signed, lambda record: signers.add(record.node), protocol.agreement
        )
    until(run, run.now_us + 4 * SECOND_US)
    scene = app.scene()
    if not protocol.shows_votes:  # all that shows of such a validator is that it follows
        signers = {node.id for node in scene.probe.nodes if node.executed > height}
    if run.model.height > height + 1:
        axis = time_axis(scene, 60)
        for node in set(scene.committee.ids) - signers:
            assert marks_of(scene, node, axis)[-1].state not in HEALTHY_LANES
            assert node in scene.troubles
            assert network_of(scene).health is not Health.HEALTHY
