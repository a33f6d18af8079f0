"""Messages that are held for a later view, and the strategy ``stale``, which draws such faults."""

import pytest

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.strategies.stale import Holder, run_to_hold
from chainsim.explore.sweep.aimed_run import aim
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.trace.records import MessageMoved
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text, resolved_toml
from tests.cases import sized
from tests.unit.explore.support import job

pytestmark = pytest.mark.slow

LEADER_CRASH = '{kind="crash", node="n1", at="500ms"}'


def held(*faults, until='"commit"', transport="datagram", for_="4s"):
    """When n3 gets the first PREPARE of n2, which is held, and sends its later COMMITs."""
    hold = 'kind="mangle", at="0s", type="prepare", from="n2", to="n3", view=0, sequence=1'
    listed = ",".join((f"{{{hold}, for='{for_}', hold_until={until}}}", *faults))
    overrides = [f"faults=[{listed}]", 'duration="6s"', f"network.transport={transport}"]
    moved = []
    outcome = run_scenario(
        load("explore-protocol", overrides=overrides),
        listen=lambda recorder: recorder.subscribe(MessageMoved, moved.append),
    )
    assert not outcome.found
    arrivals_us, commits_us = [], []
    for each in moved:
        match each.what, each.node, each.peer, each.message.TYPE, each.message.slot():
            case "delivered", "n3", "n2", "prepare", (0, 1):
                arrivals_us.append(each.at_us)
            case "sent", "n3", _, "commit", (1, _):
                commits_us.append(each.at_us)
    return min(arrivals_us), commits_us


def test_held_message_arrives_just_after_its_receiver_has_voted_in_a_later_view():
    arrival_us, commits_us = held(LEADER_CRASH)
    assert 0 < arrival_us - commits_us[0] < 1_000


def test_held_message_arrives_when_the_fault_ends_if_the_view_stays():
    assert held() == (4_000_000, [])


def test_held_message_waits_over_tcp_too():
    assert held(transport="tcp", for_="500ms")[0] >= 500_000


@pytest.mark.parametrize(("until", "error"), [("[]", "at least one"), ('"vote"', "no message has")])
def test_hold_without_a_known_type_is_refused(until, error):
    with pytest.raises(ScenarioErrors, match=error):
        held(until=until)


@pytest.mark.parametrize("protocol", sized(["qbft"], ["pbft", "qbft"]))
def test_saved_scenario_repeats_a_run_with_drawn_holds(protocol):
    own = job(protocol)
    outcome, scenario = aim(own, run_to_hold(own.base, own.model, 3), Holder)
    assert {fault.nth for fault in scenario.faults if getattr(fault, "hold_until", ())} == {1, None}
    again = run_scenario(load_text(resolved_toml(scenario)))
    assert (again.found, again.deliveries) == ((), outcome.deliveries)


def test_leaders_stall_only_if_the_fault_model_allows_it():
    def stalls(**model):
        own = job("pbft", **model)
        scenarios = (run_to_hold(own.base, own.model, seed) for seed in range(10))
        return sum(fault.kind == "byzantine" for each in scenarios for fault in each.faults)

    assert 0 < stalls() < stalls(kinds=("byzantine",)) == 10
    assert stalls(kinds=("mangle",)) == stalls(behaviours=("silent",)) == stalls(byzantine=0) == 0
    with pytest.raises(CantDraw, match="it needs stall-view"):
        stalls(kinds=("crash",))
