"""A fault names the same node, whether the admitted party is in the genesis or new."""

import pytest

from chainsim.dashboard.actions.commands import execute
from chainsim.runs.build import build
from chainsim.studies.stress.outages.targets import target_selectors
from chainsim.testing import cluster
from chainsim.trace.records import NodeChanged
from scenarios.loader import load_text, resolved_toml
from tests.cases import sized
from tests.unit.dashboard.support import live, until

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "market"
duration = "8s"
stop_early = false
consensus = {{ checkpoint_interval = 1, window = 4, signatures = "fast" }}
validators = 4
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  {{ id = "v0", role = "ministry" }},
  {{ id = "v1", role = "central-bank" }},
  {{ id = "north", role = "bank", name = "North Bank" }},
]
steps = [
  {{ at = "100ms", onboard = "east", as = "bank" }},
  {{ at = "2s", admit = "{party}", expect_code = "any" }},
  {{ at = "6s", onboard = "west", as = "bank" }},
]
"""
OVER_ADMISSION = 'at = "1s", until = "3800ms"'
both_origins = pytest.mark.parametrize("party", ["north", "east"])


def market(party, *faults, setting=""):
    tables = ", ".join(f"{{ {fault.replace('NAME', party)} }}" for fault in faults)
    return load_text(f"{MARKET.format(party=party)}faults = [{tables}]\n{setting}")


def nodes_hit(scenario):
    run = build(scenario)
    run.world.run(4_000_000)
    (fault,) = run.finish("interrupted").faults
    assert fault.touched
    return set(fault.nodes)


def boots_us(network, node):
    changes = (record for record in network.records if isinstance(record, NodeChanged))
    return [change.at_us for change in changes if (change.node, change.state) == (node, "up")]


NAMING = [
    'kind = "crash", node = "NAME"',
    'kind = "partition", groups = [["NAME"]]',
    'kind = "link", to = "NAME", latency = "50ms"',
    'kind = "pause", node = "NAME"',
    'kind = "isolate", node = "NAME"',
    'kind = "mangle", from = "NAME", drop = true',
    'kind = "slow", node = "NAME", factor = 9',
    'kind = "skew", node = "NAME", by = "1s"',
    'kind = "byzantine", behaviour = "silent", node = "NAME"',
]


@pytest.mark.diagonal
@both_origins
@pytest.mark.parametrize("fault", sized(NAMING[:3], NAMING))
def test_fault_that_lasts_into_the_admission_hits_the_node(party, fault):
    assert nodes_hit(market(party, f"{fault}, {OVER_ADMISSION}")) == {party}


@pytest.mark.diagonal
@both_origins
@pytest.mark.parametrize(
    "timing", ['at = "1s", for = "1s"', 'at = "500ms", for = "100ms", every = "1s", until = "2s"']
)
def test_fault_that_is_over_before_the_admission_hits_the_client(party, timing):
    run = build(market(party, f'kind = "crash", node = "NAME", {timing}'))
    run.world.run(4_000_000)
    faults = run.finish("interrupted").faults
    assert {(fault.nodes, bool(fault.touched)) for fault in faults} == {((f"{party}.desk",), True)}


@both_origins
def test_fault_on_the_owner_hits_the_node_and_the_client(party):
    scenario = market(party, f'kind = "crash", node = "owner:NAME", {OVER_ADMISSION}')
    assert nodes_hit(scenario) == {party, f"{party}.desk"}


@both_origins
def test_attack_that_begins_before_its_receiver_has_started_spares_the_others(party):
    withhold = 'kind = "byzantine", behaviour = "withhold", node = "v3", receivers = ["NAME"]'
    run = build(market(party, f'{withhold}, at = "0s"'))
    run.world.run(1_500_000)
    (window,) = run.world.faults.active
    assert not window.touched.counts
    run.world.run(7_000_000)
    assert window.touched.counts


def test_run_that_0_13_0_saved_keeps_its_fault_on_the_client():
    crash = f'kind = "crash", node = "NAME", {OVER_ADMISSION}'
    saved = "# Violated liveness, version 0.13.0.\n" + resolved_toml(market("north", crash))
    assert nodes_hit(load_text(saved)) == {"north.desk"}


@pytest.mark.diagonal
@both_origins
@pytest.mark.parametrize(("healed_after", "boot_us"), [("2s", 3_000_002), ("500ms", 2_000_000)])
def test_crash_in_the_kit_keeps_the_node_down_until_it_is_healed(party, healed_after, boot_us):
    network = cluster(scenario=market(party))
    network.run_for("1s")
    network.crash(party)
    network.run_for(healed_after)
    network.heal()
    network.run_for("1s")
    assert boots_us(network, party) == [boot_us]
    assert network.reproduces()


@both_origins
def test_crash_at_the_prompt_keeps_the_node_down(party):
    run = live(market(party))
    until(run, 1_000_000)
    execute(run, f"crash {party}", None)
    until(run, 3_000_000)
    hosts = run.simulation.world.network.hosts
    assert (hosts[party].up, hosts[f"{party}.desk"].up) == (False, True)


def test_name_of_an_admitted_institution_is_still_its_client_in_a_stress_test():
    assert target_selectors(market("north"), ["North Bank"]) == ["north.desk"]
