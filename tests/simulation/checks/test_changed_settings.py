"""The checks judge each epoch by its own settings and leaders."""

import pytest
from msgspec.structs import replace

from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.runs.build import build
from chainsim.simulation.patching import swapped
from chainsim.trace.recorder import Recorder
from consensus.common.core import Core
from consensus.common.replica import Replica
from consensus.messages import Message, Request
from consensus.pbft.proposing import Proposer
from scenarios.faults import When
from scenarios.faults.process import Crash, Restart
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.cases import sized
from tests.mutants.edits import table

pytestmark = pytest.mark.slow

SECOND = 1_000_000
BASE = """
schema = 6
duration = "5m"
calendar.day = "1h"
validators = 4
genesis.include = "cash"
consensus = {{ signatures = "fast", checkpoint_interval = 2, window = 4, {first} }}
workload = [{{ kind = "transfers", rate = "1/s", start = "1s", stop = "{stop}" }}]
steps = [{{ at = "2s", by = "v3", wait = false, configure = {{ {change} }} }}]
faults = {faults}
"""
SLOW = 'request_timeout = "20s", view_change_timeout = "20s"'
QUICK = 'request_timeout = "300ms", view_change_timeout = "300ms"'
PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft"])


def scenario(first: str, change: str, *faults: str, protocol="pbft", stop="30s") -> Scenario:
    first += f', protocol = "{protocol}"'
    return load_text(BASE.format(first=first, change=change, faults=list(faults), stop=stop))


def failures(of: Scenario) -> set[tuple[str, str]]:
    return {(found.check, found.category) for found in run_scenario(of, further=judges(of)).found}


def edited(*edit):
    return table(1, [("", "", (edit,))])[1].apply()


@pytest.mark.diagonal
@PROTOCOLS
@pytest.mark.parametrize(
    ("first", "change"),
    [
        (SLOW, QUICK),
        (QUICK, SLOW),
        (QUICK, f'{SLOW}, block_interval = "8s", block_max_txs = 1'),
        (f'{SLOW}, block_interval = "4s"', f'{QUICK}, block_interval = "10ms"'),
    ],
)
def test_a_failed_leader_after_a_large_change_raises_no_alarm(protocol, first, change):
    of = scenario(first, change, "crash node=v0 at=25s for=40s", protocol=protocol)
    assert failures(of) == set()


@pytest.mark.parametrize("event", ["state-transferred", "epoch-entered"])
def test_a_restart_just_after_fetching_the_state_of_a_later_epoch_raises_no_alarm(event):
    base = scenario(QUICK, 'request_timeout = "1s"', "isolate node=v2 at=1s for=9s", stop="15s")
    restart = Restart(node="v2", when=When(event=event, node="v2"), downtime=10_000)
    crash = Crash(node="v0", at=13 * SECOND)
    assert failures(replace(base, faults=(*base.faults, restart, crash))) == set()


def bounds_after(of: Scenario):
    simulation = build(of, Recorder(), memoise=True)
    simulation.run()
    return simulation.suite.cluster.bounds


def test_deadlines_tighten_after_a_change_but_not_for_a_wait_that_began_before_it():
    timings = bounds_after(scenario(SLOW, QUICK)).timings
    assert timings.since(SECOND).timeout_us == 20 * SECOND
    assert timings.since(SECOND).min_timeout_us == 300_000
    assert timings.since(10 * SECOND).timeout_us == 300_000


def test_a_stall_that_the_first_time_outs_would_excuse_fails_after_they_are_lowered():
    """For 15 s, all replicas drop the requests that they receive."""

    def _receive(self: Replica, message: Message) -> None:
        if not (isinstance(message, Request) and 40 * SECOND < self.core.now_us < 55 * SECOND):
            original(self, message)

    original = Replica._receive
    with swapped((Replica, "_receive", _receive)):
        assert ("liveness", "deadlock") in failures(scenario(SLOW, QUICK, stop="60s"))
        assert failures(scenario(SLOW, "block_max_txs = 9", stop="60s")) == set()


@PROTOCOLS
@pytest.mark.parametrize(
    "change", [QUICK, 'block_interval = "50ms"', "block_max_txs = 9", "block_max_bytes = 9000"]
)
def test_replicas_that_ignore_a_change_are_found_although_nothing_stalls(protocol, change):
    edit = Core, "set_committee", "parameters != self.parameters", "False"
    with edited(*edit):
        found = failures(scenario(SLOW, change, protocol=protocol, stop="5s"))
    assert ("liveness", "broken-invariant") in found


@pytest.mark.parametrize("name", ['""', "core.others[0]"])
def test_a_primary_that_hands_the_lead_to_another_validator_is_found(name):
    with edited(Proposer, "_propose", "batch.requests, core.id)", f"batch.requests, {name})"):
        found = failures(scenario(SLOW, QUICK, stop="5s"))
    assert found == {("liveness", "broken-invariant")}


@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_a_chain_whose_new_leaders_are_all_down_fails_as_with_that_list_in_the_genesis(protocol):
    leaders, crash = 'leaders = ["v1"]', "crash node=v1 at=8s"
    changed = failures(scenario(QUICK, leaders, crash, protocol=protocol, stop="10s"))
    from_genesis = scenario(f"{QUICK}, {leaders}", QUICK, crash, protocol=protocol, stop="10s")
    assert changed == failures(from_genesis)
    assert ("liveness", "no-leader") in changed


def test_delays_are_measured_and_blocks_count_as_full_by_the_settings_of_their_epoch():
    simulation = build(scenario(SLOW, f"{QUICK}, block_max_txs = 1", stop="8s"), Recorder())
    simulation.run()
    batch = simulation.suite.cluster.last_batch
    assert simulation.context.block_limit(batch, simulation.suite.cluster.top) == "block_max_txs"
    assert simulation.context.block_limit(batch, 1) == ""
    meter, emitted = simulation.world.validators[0].cpu_meter, []
    meter._emit = emitted.append
    now_us = simulation.world.now_us
    meter.lasts(now_us, now_us + 10_000)
    assert len(emitted) == 1


def test_a_primary_that_delays_its_proposals_stays_within_the_lowered_time_out():
    attack = "byzantine node=v0 behaviour=delay-proposals"
    of = scenario('request_timeout = "4s"', 'request_timeout = "1s"', attack, stop="40s")
    simulation = build(of, Recorder(), memoise=True)
    simulation.run()
    state = simulation.suite.cluster.validators["v1"]
    assert (state.epoch, state.view) == (1, 0)
