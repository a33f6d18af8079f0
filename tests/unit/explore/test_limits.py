"""Drawn limits: each gets small in some seeds, stays live, and shrinks back to its default."""

import pytest
from msgspec.structs import asdict, replace

from chainsim.explore.generate.faults import transfers
from chainsim.explore.generate.limits import minimum_limits, with_small_limits
from chainsim.explore.generate.model import FaultModel, model_of
from chainsim.explore.shrink.passes import default_limits
from chainsim.runs.assembly.settings import parameters
from consensus.parameters import DEFAULT_LIMITS
from nodes.tree_pieces import TreeAssembler
from scenarios.loader import load
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Scenario
from tests.mutants.edits import table
from tests.unit.explore.support import run_seed

ALWAYS = FaultModel(small_limits=1_000_000)


def drawn(*settings: str, model: FaultModel = ALWAYS) -> list[Scenario]:
    base = load("explore-base", settings)
    return [with_small_limits(replace(base, seed=seed), model) for seed in range(40)]


@pytest.mark.slow
def test_every_limit_is_lowered_in_some_seed_but_never_below_its_minimum() -> None:
    lowered = set()
    for scenario in drawn():
        assert not problems(scenario)
        least, limits = minimum_limits(scenario), asdict(parameters(scenario).limits)
        small = {name for name, value in limits.items() if value < getattr(DEFAULT_LIMITS, name)}
        assert all(limits[name] >= least[name] for name in small)
        lowered |= small
    assert lowered == set(asdict(DEFAULT_LIMITS))


def test_sweep_lowers_limits_in_some_seeds_and_in_none_if_that_is_switched_off() -> None:
    some = drawn(model=model_of(load("explore-base")))
    assert 5 < sum(it.consensus.limits is not None for it in some) < 25
    assert all(it.consensus.limits is None for it in drawn(model=FaultModel(small_limits=0)))


def test_sweep_keeps_explicit_limits_and_keeps_window_sizes_if_a_deadline_is_expected() -> None:
    for scenario in drawn("consensus.limits.replies_kept=77", "expect.within=9s"):
        assert parameters(scenario).limits.replies_kept == 77
        assert (scenario.consensus.window, scenario.genesis.policies.request_window) == (8, None)


@pytest.mark.acceptance
def test_faults_during_state_transfer_expose_a_mutant_that_accepts_forged_branches(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(transfers, "CHANCE", 1_000_000)
    base = load("explore-base")
    check = "is_expected_hash(branch_hash(piece.bitmap, piece.children), wanted)"
    (mutant,) = table(
        0, [("forged", "liveness", ((TreeAssembler, "add", check, "True"),))]
    ).values()
    model = replace(model_of(base), sizes=(4,), kinds=("isolate", "mangle", "byzantine"))
    assert mutant.apply is not None
    with mutant.apply():
        seed = next(it for it in range(40) if run_seed(base, "random", model, it).found)
    assert not run_seed(base, "random", model, seed).found


def test_shrinking_keeps_only_the_limit_that_a_failure_needs() -> None:
    scenario = next(it for it in drawn() if parameters(it).limits.replies_kept == 1)
    while simpler := [
        it for it in default_limits(scenario) if parameters(it).limits.replies_kept == 1
    ]:
        scenario = simpler[0]
    assert parameters(scenario).limits == replace(DEFAULT_LIMITS, replies_kept=1)
