"""Strategies draw deterministic, loadable scenarios within the fault budget."""

import msgspec
import pytest

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.faults.rare_faults import RARE
from chainsim.explore.generate.faults.single_faults import DRAWERS, NO_DRAWER, drawn_kinds
from chainsim.explore.generate.model import (
    BYZANTINE,
    FaultModel,
    cast_of,
    hostile_in,
    model_of,
    resized,
)
from chainsim.explore.generate.strategies import timed
from chainsim.explore.sweep.strategies import STRATEGIES, WITH_NETWORK
from consensus.types import max_faulty, quorum_size
from nodes.byzantine import BEHAVIOURS
from scenarios.faults import FAULTS
from scenarios.faults.byzantine import ALTER
from scenarios.loader import load, load_text, resolved_toml
from tests.cases import sized
from tests.unit.explore.support import quick_base, shipped_base, shipped_draw

pytestmark = pytest.mark.slow

SEEDS = range(20)


@pytest.mark.parametrize("strategy", sorted(WITH_NETWORK))
def test_generated_scenario_is_deterministic_and_round_trips_through_toml(strategy: str) -> None:
    base = shipped_base()
    model = model_of(base)
    draw = STRATEGIES[strategy].draw
    for seed in sized(SEEDS[:3], SEEDS):
        scenario = draw(base, model, seed)
        assert scenario == draw(base, model, seed)
        assert load_text(resolved_toml(scenario)) == scenario
    assert len({draw(base, model, seed).faults for seed in range(8)}) > 1


@pytest.mark.parametrize("strategy", sorted(WITH_NETWORK))
def test_every_generated_scenario_stays_within_the_fault_budget(strategy: str) -> None:
    for seed in range(sized(25, 300)):
        scenario = shipped_draw(strategy, seed)
        n = len(scenario.validators)
        hostile = hostile_in(scenario)
        assert len(hostile) <= max_faulty(n) <= n - quorum_size(n)
        for fault in scenario.faults:
            only_shapes_crashes = (
                strategy in ("stages", "aimed", "locks", "stale") and fault.kind == "torn-write"
            )
            if fault.kind == "crash" and not (fault.length_us() or fault.until):
                assert Usage(scenario).keeps_progress, f"seed {seed}: {fault} leaves no quorum"
            elif fault.kind not in (BYZANTINE, "late-start", "diverge") and not only_shapes_crashes:
                assert fault.length_us() or fault.until, f"seed {seed}: {fault} never ends"


def test_a_byzantine_validator_of_the_base_uses_up_the_budget() -> None:
    base = quick_base()
    crash = FAULTS["crash"](node="v2", mode="amnesia", at=1000, for_=1000)  # type: ignore[call-arg]
    base = msgspec.structs.replace(base, faults=(crash,))
    for seed in SEEDS:
        scenario = STRATEGIES["random"].draw(base, FaultModel(byzantine=1_000_000), seed)
        assert hostile_in(scenario) == ("v2",)
        assert scenario.faults[0] == crash


def test_the_random_strategy_reaches_every_fault_kind_behaviour_and_size() -> None:
    seen: set[str] = set()
    sizes: set[int] = set()
    for seed in range(400):
        scenario = shipped_draw("random", seed)
        seen |= {getattr(fault, "behaviour", fault.kind) for fault in scenario.faults}
        sizes.add(len(scenario.validators))
    assert sizes == {4, 5, 6, 7, 10}
    drawn = {*DRAWERS, *RARE, *BEHAVIOURS}
    forgers = {"wrong-allotment", "forge-payment"}
    assert seen == drawn - {"accomplice", "mutate-round", "stall-view", ALTER, *forgers}


def test_every_fault_kind_has_one_generator_or_a_stated_reason_for_having_none() -> None:
    assert sorted([*DRAWERS, *RARE, *NO_DRAWER]) == sorted(FAULTS)
    assert all(NO_DRAWER.values())
    kinds = {
        kind
        for strategy in WITH_NETWORK
        for kind in STRATEGIES[strategy].kinds(shipped_base(), FaultModel())
    }
    assert kinds == {*DRAWERS, *RARE, "byzantine", "priorities", "stage"}


def test_view_aligned_faults_drop_messages_in_successive_views() -> None:
    base = shipped_base()
    only = msgspec.structs.replace(
        model_of(base), aligned=1_000_000, kinds=("mangle",), min_faults=0
    )
    for seed in SEEDS:
        scenario = STRATEGIES["random"].draw(base, only, seed)
        views = [fault.view for fault in scenario.faults]  # type: ignore[attr-defined]
        assert None not in views
        assert views == sorted(views)
        assert all(fault.drop for fault in scenario.faults)  # type: ignore[attr-defined]
    never = msgspec.structs.replace(only, aligned=0, max_faults=8)
    faults = [f for seed in SEEDS for f in STRATEGIES["random"].draw(base, never, seed).faults]
    assert all(fault.view is None for fault in faults)  # type: ignore[attr-defined]


def test_an_equivocators_target_groups_sometimes_overlap() -> None:
    base = shipped_base()
    model = FaultModel(sizes=(4, 7), behaviours=("equivocate",), byzantine=1_000_000)
    shared = apart = 0
    for seed in range(100):
        for fault in STRATEGIES["random"].draw(base, model, seed).faults:
            if fault.kind == BYZANTINE and fault.groups:
                first, second = fault.groups
                assert first != second
                assert fault.node not in (*first, *second)  # type: ignore[attr-defined]
                shared += not set(first).isdisjoint(second)
                apart += set(first).isdisjoint(second)
    assert shared > 10
    assert apart > 10


def test_swarm_uses_fewer_fault_kinds_per_run_than_random(monkeypatch) -> None:
    monkeypatch.setattr(timed, "draw_other_nodes", lambda _draw, _base, drawn: drawn)
    monkeypatch.setattr(timed, "draw_bare_quorum", lambda *_arguments: None)
    base = shipped_base()
    # A few faults rarely repeat a kind, under either strategy.
    model = msgspec.structs.replace(model_of(base), min_faults=12, max_faults=12)
    several = [
        {fault.kind for fault in STRATEGIES["swarm"].draw(base, model, seed).faults}
        for seed in range(sized(30, 100))
    ]
    by_random = [
        {fault.kind for fault in STRATEGIES["random"].draw(base, model, seed).faults}
        for seed in range(sized(30, 100))
    ]
    assert sum(map(len, several)) < sum(map(len, by_random))
    assert sum(BYZANTINE in kinds for kinds in several) < sum(BYZANTINE in k for k in by_random)
    for kinds in several[:10]:
        assert kinds <= {*drawn_kinds(model_of(base)), *RARE, "crash"}


def test_restricted_fault_model_generates_only_its_fault_kinds_and_cluster_sizes() -> None:
    model = FaultModel(kinds=("partition",), sizes=(6,))
    for seed in SEEDS:
        scenario = STRATEGIES["random"].draw(quick_base(), model, seed)
        assert {fault.kind for fault in scenario.faults} == {"partition"}
        assert len(scenario.validators) == 6


def test_generated_scenario_keeps_the_validators_of_its_base_by_default() -> None:
    day = load("sovereign-day")
    assert resized(day, len(day.validators)) is day
    assert STRATEGIES["random"].draw(day, FaultModel(), 3).validators == day.validators
    assert cast_of(day).ids == tuple(validator.id for validator in day.validators)
