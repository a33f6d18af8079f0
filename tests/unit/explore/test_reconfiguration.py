"""Drawn reconfigurations are valid, keep the fault budget and start new epochs."""

from functools import cache

import msgspec
import pytest

from chainsim.explore.generate.faults.reconfiguration import JOINERS, LEAVING
from chainsim.explore.generate.model import FaultModel, hostile_in
from chainsim.explore.shrink.passes import PASSES
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.runs.build import build
from consensus.types import max_faulty
from scenarios.faults.membership import MembershipFault
from scenarios.loader import load
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Scenario
from tests.cases import sized
from tests.unit.explore.support import quick_base, run_seed, shipped_base

pytestmark = pytest.mark.slow

CHANGES = ("add-validator", *LEAVING, "rotate-key", "proactive-recovery")
ONLY = FaultModel(kinds=(*CHANGES, "crash", "bit-rot", "byzantine"), sizes=(4, 5, 6, 7, 10))
SEEDS = range(sized(100, 200))


@cache
def reconfigured(seed: int) -> Scenario:
    return STRATEGIES["random"].draw(shipped_base(), ONLY, seed)


def test_generated_reconfigurations_pass_scenario_validation() -> None:
    together = 0
    for seed in SEEDS:
        scenario = reconfigured(seed)
        assert not problems(scenario), seed
        kinds = [fault.kind for fault in scenario.faults]
        assert kinds.count("proactive-recovery") <= 1
        observers = [observer.id for observer in scenario.observers]
        added = [fault.about for fault in scenario.faults if fault.kind == "add-validator"]
        assert [observers.count(id_) for id_ in JOINERS] == [added.count(id_) for id_ in JOINERS]
        together += len([kind for kind in kinds if kind in CHANGES]) > 1
    assert together > len(SEEDS) // 2


def test_the_byzantine_budget_holds_in_the_smallest_validator_set() -> None:
    spent = 0
    for seed in SEEDS:
        scenario = reconfigured(seed)
        n = len(scenario.validators)
        leaving = len({fault.selectors() for fault in scenario.faults if fault.kind in LEAVING})
        smallest = min(n, max(4, n - leaving))
        assert len(hostile_in(scenario)) <= max_faulty(smallest), seed
        spent += bool(leaving) and len(hostile_in(scenario)) == max_faulty(smallest)
    assert spent, "the budget never matters"


def test_a_removed_validator_has_no_other_membership_change_than_its_return() -> None:
    for seed in SEEDS:
        changes = [
            fault for fault in reconfigured(seed).faults if isinstance(fault, MembershipFault)
        ]
        for gone in (fault.about for fault in changes if fault.CHANGE == "remove"):
            own = [fault.CHANGE for fault in changes if fault.about == gone]
            assert own in (["remove"], ["remove", "add"])


@pytest.mark.parametrize("kind", CHANGES)
def test_each_kind_of_reconfiguration_starts_a_new_epoch(kind: str) -> None:
    model = FaultModel(kinds=(kind,), sizes=(5,), byzantine=0, min_faults=1, max_faults=1)
    base = msgspec.structs.replace(quick_base(), duration=40_000_000)
    outcomes = [run_seed(base, "random", model, seed) for seed in range(sized(2, 3))]
    assert not [outcome.found for outcome in outcomes if outcome.found]
    assert any("epoch-entered" in outcome.coverage for outcome in outcomes)


def test_committees_shrink_to_four_and_no_further() -> None:
    """Among seeds in which nothing else goes wrong: of six, two leave, and one is refused."""
    model = FaultModel(kinds=LEAVING, sizes=(6,), byzantine=0, min_faults=0, max_faults=0)
    draws = {seed: STRATEGIES["random"].draw(shipped_base(), model, seed) for seed in SEEDS}
    rows = {seed: drawn for seed, drawn in draws.items() if drawn.faults}
    assert 2 <= len(rows) <= len(SEEDS) // 10
    assert all(len({it.selectors() for it in drawn.faults}) == 3 for drawn in rows.values())
    assert {fault.kind for drawn in rows.values() for fault in drawn.faults} == set(LEAVING)
    smallest = set()
    for drawn in list(rows.values())[: sized(2, 5)]:
        simulation = build(drawn)
        result = simulation.run()
        assert all(check.ok for check in result.checks)
        smallest.add(min(host.node.committee.n for host in simulation.world.validators))
    assert min(smallest) == 4


def test_shrinking_drops_an_observer_that_no_fault_names() -> None:
    scenario = load("add-and-remove-validator")
    kept = next(PASSES["fewer validators"](msgspec.structs.replace(scenario, faults=())))
    assert kept.observers == ()
    with_faults = next(PASSES["fewer validators"](scenario), None)
    assert with_faults is None or with_faults.observers == scenario.observers
