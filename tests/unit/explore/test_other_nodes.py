"""Sweeps draw observers, and faults of every kind of node."""

from collections import Counter
from functools import cache
from typing import get_args

import pytest
from msgspec.structs import replace

from chainsim.checks.liveness.observers import STOPPED
from chainsim.explore.generate.faults.other_nodes import (
    NODE_KINDS,
    node_kinds_drawn,
    node_kinds_hit,
)
from chainsim.explore.generate.model import hostile_in, model_of
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.runs.build import build
from chainsim.simulation.host_base import Kind
from chainsim.trace.records import Reached
from nodes.observer import blamed_node
from scenarios.faults.process import Crash
from scenarios.loader import load
from scenarios.schema import Scenario
from tests.unit.explore.support import shipped_draw

pytestmark = pytest.mark.slow

NAMES = {
    ("validator", True): "validator",
    ("validator", False): "observer",
    ("client", False): "client",
    ("observer", False): "light-observer",
}
"""(a host's kind in the simulator, whether it is in the first committee) -> its name in sweeps."""


def draws(base: Scenario, count: int) -> list[Scenario]:
    return [drawn(base, "swarm", model_of(base), seed) for seed in range(count)]


@cache
def sample() -> list[Scenario]:
    return [shipped_draw("swarm", seed) for seed in range(150)]


def test_every_kind_of_node_is_hit_by_faults_in_a_tenth_of_the_seeds() -> None:
    # The twins that sweeps draw have no names, and share the faults of their validators.
    kinds = set(get_args(Kind)) - {"twin"}
    assert {kind for kind, _ in NAMES} == kinds, "a kind of node has no generator"
    assert sorted(NAMES.values()) == sorted(NODE_KINDS)
    base = load("explore-base")
    seen = Counter(name for scenario in sample() for name in node_kinds_hit(scenario))
    assert set(seen) == set(node_kinds_drawn(base, model_of(base)))
    assert all(seen[f"fault-on:{kind}"] >= 15 for kind in NODE_KINDS)


def test_node_kinds_in_coverage_names_match_the_nodes_that_the_simulator_builds() -> None:
    scenario = next(it for it in sample() if len(node_kinds_hit(it)) == len(NODE_KINDS))
    simulation = build(scenario)
    for host in simulation.world.hosts[1:]:
        name = NAMES[host.kind, host.id in simulation.context.committee]
        alone = replace(scenario, faults=(Crash(node=host.id, at=1),))
        assert node_kinds_hit(alone) == (f"fault-on:{name}",)


def test_some_seeds_remove_and_revoke_one_validator() -> None:
    def leaving(scenario: Scenario, kind: str) -> set[tuple[str, ...]]:
        return {fault.selectors() for fault in scenario.faults if fault.kind == kind}

    assert any(leaving(it, "remove-validator") & leaving(it, "revoke-licence") for it in sample())


def milestones(scenario: Scenario, event: str) -> list[Reached]:
    """The milestones of one kind in a run, which must pass."""
    found: list[Reached] = []
    outcome = run_scenario(
        scenario, listen=lambda it: it.subscribe(Reached, found.append, (event,))
    )
    assert outcome.found == ()
    return found


def test_some_light_observers_outlive_their_trust_and_stop_without_an_alarm() -> None:
    short = (it for it in sample() if any(node.max_age < it.duration for node in it.observers))
    assert any(milestones(scenario, STOPPED) for scenario in short)


def test_some_light_observer_catches_two_forgers() -> None:
    def catches_two(scenario: Scenario) -> bool:
        caught = {(it.node, blamed_node(it.cause)) for it in milestones(scenario, "liar-caught")}
        return len(caught) > len({observer for observer, _ in caught})

    forged = [it for it in sample() if it.observers and len(hostile_in(it)) > 1]
    forged.sort(key=lambda it: it.seed != 95)  # trying this one first saves the search
    assert any(map(catches_two, forged))


def test_sweep_of_an_opaque_protocol_injects_client_faults_and_adds_no_observer() -> None:
    base = load("explore-base", ("consensus.protocol=tests.simulation.consensus.raft:Raft",))
    scenarios = draws(base, 20)
    names = ("fault-on:validator", "fault-on:client")
    assert not any(scenario.observers for scenario in scenarios)
    assert {name for scenario in scenarios for name in node_kinds_hit(scenario)} == set(names)
    assert node_kinds_drawn(base, model_of(base)) == names
