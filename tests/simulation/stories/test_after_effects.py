"""Summary and dashboard tell of a validator that runs, but no longer votes after a fault."""

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.model.marks import LaneState
from chainsim.dashboard.model.vitals import Health, network_of, quorum_of
from chainsim.dashboard.panels.lanes import marks_of
from chainsim.dashboard.panels.time_axis import time_axis
from chainsim.report.replay.observed import read_summary
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.service.reasons import TEMPLATES, Reason
from scenarios.loader import load
from tests.unit.dashboard.support import live, press, until
from tests.unit.report.conftest import recorded

pytestmark = pytest.mark.slow

SILENT_LEADER = "byzantine node=primary behaviour=silent at=5s for=8s"
CASES = [
    ("programme", SILENT_LEADER, "ministry", LaneState.WAITS_ALONE),
    ("sandbox", "change-view node=exchange-a at=3s", "exchange-a", LaneState.WAITS_ALONE),
    ("sandbox", "diverge node=exchange-a at=6s", "exchange-a", LaneState.CANNOT_VOTE),
]


def scenario_of(name, *faults):
    return load(name, ["consensus.signatures=fast", f"faults={list(faults)}"])


def scene_at(app, at_s):
    until(app.run, at_s * 1_000_000)
    return app.scene()


def present_state(scene, node):
    return marks_of(scene, node, time_axis(scene, 60))[-1].state


@pytest.mark.parametrize(("name", "fault", "node", "state"), CASES)
def test_dashboard_is_degraded_by_a_validator_that_stopped_voting(name, fault, node, state):
    app = App(live(scenario_of(name, fault)), 1_000)
    assert network_of(scene_at(app, 2)).health is Health.HEALTHY
    scene = scene_at(app, 19)
    assert network_of(scene).health is Health.DEGRADED
    assert list(scene.troubles) == [node]
    assert present_state(scene, node) is state
    assert quorum_of(scene).spare == 0
    # Only a validator that waits alone returns after a change of leader.
    assert (scene.margin.more == 2) == (state is LaneState.WAITS_ALONE)


@pytest.mark.parametrize(("name", "fault", "node"), [case[:3] for case in CASES])
def test_summary_shows_a_validator_that_stopped_voting_as_absent(name, fault, node, tmp_path):
    summary = read_summary(recorded(tmp_path, scenario_of(name, fault)))
    overview = overview_of(summary)
    (lane,) = overview.timeline.faults
    assert overview.timeline.states(summary, lane, 20)[-1] == "absent"
    assert any(node in row.text for row in overview.figures if row.label == "validators")
    assert not summary.faults[0].untested


def test_network_is_healthy_again_once_its_attacker_is_expelled():
    fault = "byzantine node=exchange-b behaviour=silent at=3s"
    app = App(live(scenario_of("programme", fault)), 1_000)
    assert network_of(scene_at(app, 5)).health is Health.DEGRADED
    press(app, *":expel exchange-b", "enter")
    scene = scene_at(app, 9)
    assert network_of(scene).health is Health.HEALTHY
    assert present_state(scene, "exchange-b") is LaneState.REMOVED


def test_margin_does_not_rely_on_a_validator_whose_miscalculation_is_unnoticed():
    faults = "crash node=exchange-b at=3s", "diverge node=exchange-a at=6s"
    scene = scene_at(App(live(scenario_of("sandbox", *faults)), 1_000), 7)
    assert scene.margin.more == 0


@pytest.mark.parametrize("kind", TEMPLATES)
def test_reason_of_an_outage_that_is_over_has_no_verb_in_the_present_tense(kind):
    words = Reason(kind, ("v1",), states=("down",)).worded("; ", is_over=True).split()
    assert {"is", "are", "has", "becomes", "wait"}.isdisjoint(words)
