"""The schedule-based strategies: twins, byzzfuzz and pct."""

import re
from pathlib import Path

import msgspec
import pytest

import chainsim
from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.model import (
    BYZANTINE,
    FaultModel,
    cast_of,
    hostile_in,
    model_of,
)
from chainsim.explore.generate.strategies.byzzfuzz import MAX_NETWORK, MAX_PROCESS, mutable_fields
from chainsim.explore.generate.strategies.priorities import DEPTH, MAX_OTHERS
from chainsim.explore.generate.strategies.twin_rounds import ROUNDS
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import STRATEGIES
from consensus.declaring.lookup import DEFAULT, declaration_of
from nodes.byzantine.sampling import Drawn
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle, Priorities
from tests.cases import sized
from tests.unit.explore.support import quick_base, run_seed, shipped_base

pytestmark = pytest.mark.slow

SEEDS = range(60)
SCHEDULES = ("twins", "byzzfuzz", "pct")


def is_additional(fault) -> bool:
    return fault.traits.SAMPLING.drawn is Drawn.IN_ADDITION


def test_no_source_file_but_the_registry_compares_the_name_of_a_strategy() -> None:
    compared = re.compile(r"strategy (==|!=|(not )?in \()|match \S*strategy")
    root = Path(chainsim.__file__).parent
    lines = (line for file in root.rglob("*.py") for line in file.read_text("utf-8").splitlines())
    assert [it.strip() for it in lines if compared.search(it)] == [
        "if plan.sizes or plan.strategy != DEFAULT:"  # --worst excludes the option --strategy
    ]


# twins


@pytest.mark.parametrize("n", [4, 7])
def test_twins_assigns_every_process_to_one_of_two_partitions_per_view(n: int) -> None:
    model = FaultModel(sizes=(n,))
    both = taken = 0
    for seed in SEEDS:
        scenario = STRATEGIES["twins"].draw(quick_base(), model, seed)
        ids = cast_of(scenario).ids
        doubled = {f.node: f for f in scenario.faults if isinstance(f, ByzantineFault)}
        assert 1 <= len(doubled) <= (n - 1) // 3
        single = [id_ for id_ in ids if id_ not in doubled]
        mangled = [f for f in scenario.faults if isinstance(f, Mangle)]
        assert len(doubled) + len(mangled) == len(scenario.faults)
        cuts = [f for f in mangled if f.from_]
        turns = [(f.type, f.view) for f in mangled if not f.from_]
        assert turns in ([], [("pre-prepare", view) for view in range(ROUNDS)])
        taken += bool(turns)
        for fault in doubled.values():
            assert len(fault.groups) == 2 * (ROUNDS + 1)
            assert set(fault.groups[-1]) == set(fault.groups[-2]) == set(ids) - {fault.node}
            for view in range(ROUNDS):
                first, second = fault.groups[2 * view : 2 * view + 2]
                parts = _sides(cuts, view)
                alone = [set(part) & set(single) for part in (first, second)]
                # Both copies in one partition, or each with the part of the others it is in.
                assert all(side in parts or side in ([], set(), set(single)) for side in alone)
                both += alone[0] == alone[1] != set()
    assert both, "at times both copies are in one partition"
    assert 0 < taken < len(SEEDS), "in some seeds each leader has its turn"


def _sides(cuts: list[Mangle], view: int) -> list[set[str]]:
    here = [cut for cut in cuts if cut.view == view]
    assert len(here) in (0, 2), "a cut is in both directions"
    if here:
        assert (here[0].from_, here[0].to) == (here[1].to, here[1].from_)
    return [set(cut.to) for cut in here]


@pytest.mark.acceptance
def test_twins_detects_an_undersized_quorum_and_passes_correct_code() -> None:
    base, model = quick_base(), FaultModel()
    with planted(Planted("tests.mutants", 2)):
        found = [run_seed(base, "twins", model, seed).found for seed in range(12)]
    assert "agreement" in {each.check for several in found for each in several}
    for seed in range(12):
        assert run_seed(base, "twins", model, seed).found == ()


def test_twins_rejects_a_network_that_tolerates_no_byzantine_validator() -> None:
    with pytest.raises(CantDraw, match="3 validators tolerate none"):
        STRATEGIES["twins"].draw(quick_base(), FaultModel(sizes=(3,)), 1)


# byzzfuzz


def test_byzzfuzz_generates_few_faults_and_confines_each_to_one_round() -> None:
    base = shipped_base()
    fields, network, known = set(), 0, mutable_fields(declaration_of(DEFAULT))
    for seed in SEEDS:
        scenario = STRATEGIES["byzzfuzz"].draw(base, model_of(base), seed)
        byzantine = [fault for fault in scenario.faults if isinstance(fault, ByzantineFault)]
        cuts = [fault for fault in scenario.faults if isinstance(fault, Mangle)]
        assert len(byzantine) + len(cuts) == len(scenario.faults) > 0
        assert len([fault for fault in byzantine if not is_additional(fault)]) <= MAX_PROCESS
        assert len(cuts) <= 2 * MAX_NETWORK
        assert len(hostile_in(scenario)) <= 1
        assert all(cut.view is not None and isinstance(cut.type, str) for cut in cuts)
        for fault in byzantine:
            if is_additional(fault):
                continue
            (kind,) = fault.types
            assert fault.field in known[kind]
            assert (fault.view is None) == (kind == "checkpoint")
            fields.add(fault.field)
        network += len(cuts)
    assert fields == {field for several in known.values() for field in several}
    assert network


# pct


def test_pct_strategy_ranks_all_validators_and_has_few_priority_change_points() -> None:
    base = shipped_base()
    points = set()
    for seed in SEEDS:
        scenario = STRATEGIES["pct"].draw(base, model_of(base), seed)
        (order,) = (fault for fault in scenario.faults if isinstance(fault, Priorities))
        assert sorted(order.order) == sorted(cast_of(scenario).ids)
        points.add(len(order.changes))
        others = [f for f in scenario.faults if f.kind not in (BYZANTINE, "priorities")]
        assert len(others) <= MAX_OTHERS
    assert points == set(range(DEPTH))


def test_priorities_and_change_points_each_change_the_run_digest() -> None:
    base = quick_base()
    fields = {"order": ("v2", "v0", "v3", "v1"), "step": 20_000, "at": 1, "for_": 2_000_000}
    plain = run_scenario(base).digest
    orders = [Priorities(**fields), Priorities(**fields, changes=(40,))]  # type: ignore[arg-type]
    changed = [
        run_scenario(msgspec.structs.replace(base, faults=(order,))).digest for order in orders
    ]
    assert len({plain, *changed}) == 3


@pytest.mark.parametrize("strategy", SCHEDULES)
def test_schedule_strategies_find_no_violation_in_correct_code(strategy: str) -> None:
    base = shipped_base()
    for seed in range(sized(1, 3)):
        assert run_seed(base, strategy, model_of(base), seed, memoise=True).found == (), seed
