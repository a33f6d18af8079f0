"""Wrong clocks and hostile clients, drawn beside all else."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import msgspec
import pytest

from chainsim.explore.generate import rare_faults
from chainsim.explore.generate.model import FaultModel, hostile_in, model_of
from chainsim.explore.generate.rare_faults import INTRUDER, RARE
from chainsim.explore.generate.strategies import STRATEGIES
from chainsim.explore.shrink.passes import fewer_validators
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.simulation.swaps import swapped
from consensus.types import max_faulty
from nodes.hostile_clients import ATTACKS
from scenarios.faults import Fault
from scenarios.loader import load, load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.validation.rules import problems
from tests.mutants import further

BASE = load("explore-base")
DRAWING = ("random", "swarm", "coverage")


@contextmanager
def chance(ppm: int) -> Iterator[None]:
    with swapped((rare_faults, "CHANCE", ppm)):
        yield


def drawn(strategy: str, seed: int, model: FaultModel | None = None) -> Scenario:
    return STRATEGIES[strategy](BASE, model or model_of(BASE), seed)


def others(scenario: Scenario) -> list[Fault]:
    return [fault for fault in scenario.faults if fault.kind not in RARE]


@pytest.mark.parametrize("strategy", DRAWING)
def test_what_else_a_seed_draws_stays_as_it_is(strategy: str) -> None:
    for seed in range(40):
        with chance(0):
            without = drawn(strategy, seed)
        with chance(1_000_000):
            beside = drawn(strategy, seed)
        assert others(beside) == list(without.faults)
        assert len(beside.faults) > len(without.faults)
        assert not any(party.id == INTRUDER for party in without.genesis.parties)


@pytest.mark.parametrize("strategy", DRAWING)
def test_it_is_within_the_budget_ends_and_loads(strategy: str) -> None:
    with chance(1_000_000):
        for seed in range(40):
            scenario = drawn(strategy, seed)
            assert len(hostile_in(scenario)) <= max_faulty(len(scenario.validators))
            for fault in scenario.faults:
                assert fault.kind not in RARE or fault.for_
            assert problems(scenario) == []
    assert load_text(resolved_toml(scenario)) == scenario


def test_few_seeds_have_any() -> None:
    with_some = sum(
        len(others(s)) < len(s.faults) for s in (drawn("random", i) for i in range(300))
    )
    assert 20 < with_some < 100


def test_a_model_of_nothing_else_always_draws_them() -> None:
    model = FaultModel(kinds=("skew", "flood"))
    for seed in range(10):
        kinds = {fault.kind for fault in drawn("swarm", seed, model).faults}
        assert kinds == {"skew", "flood"}


def test_only_what_the_model_allows_is_drawn() -> None:
    with chance(1_000_000):
        for seed in range(20):
            assert others(s := drawn("random", seed, FaultModel(kinds=("crash",)))) == list(
                s.faults
            )


def test_where_nobody_keeps_accounts_no_client_attacks() -> None:
    bare = msgspec.structs.replace(
        BASE, genesis=msgspec.structs.replace(BASE.genesis, include="none", parties=(), accounts=())
    )
    with chance(1_000_000):
        for seed in range(10):
            kinds = {f.kind for f in STRATEGIES["random"](bare, FaultModel(), seed).faults}
            assert not kinds & set(ATTACKS)


def test_who_attacks_no_more_is_taken_out_of_a_smaller_scenario() -> None:
    with chance(1_000_000):
        scenario = drawn("random", 1)
    assert any(party.id == INTRUDER for party in scenario.genesis.parties)
    calmer = msgspec.structs.replace(scenario, faults=tuple(others(scenario)))
    assert next(iter(fewer_validators(calmer))).genesis == BASE.genesis
    assert next(iter(fewer_validators(scenario))).genesis == scenario.genesis


@pytest.mark.parametrize("loss", [0, 1])
@pytest.mark.parametrize(("bug", "seed"), [(320, 382), (321, 1)])
def test_a_view_that_a_locked_out_client_costs_shows_once_all_is_calm(
    bug: int, seed: int, loss: int
) -> None:
    """On lines that may lose a request, only the replaced key shows that nothing waits."""
    scenario = drawn("random", seed, FaultModel(kinds=tuple(ATTACKS), begin_us=1_500_000))
    network = msgspec.structs.replace(scenario.network, loss=loss)
    scenario = msgspec.structs.replace(scenario, network=network)
    with further.MUTANTS[bug].apply():
        assert [each.check for each in run_scenario(scenario).found] == ["no-needless-view-change"]
    assert not run_scenario(scenario).found
