"""Consecutive seeds of the default strategy take the attacks in turn."""

import pytest
from msgspec.structs import replace

from chainsim import load
from chainsim.explore.generate.faults.rotation import turn_of
from chainsim.explore.generate.model import behaviours_of, model_of, possible
from chainsim.explore.sweep.strategies import drawn
from scenarios.derived_facts import protocol_declaration
from tests.cases import sized


def base_of(protocol):
    return load("explore-base", {"consensus.protocol": protocol})


@pytest.mark.parametrize("first", [0, 31, 2**62])
def test_each_attack_has_one_turn_before_any_has_two(first):
    base = base_of("pbft")
    turns = (turn_of(base, model_of(base), seed).attack for seed in range(first, first + 200))
    attacks = [attack for attack in turns if attack]
    count = len(set(attacks))
    assert count > 20
    assert len(set(attacks[:count])) == count
    assert attacks[count:] == attacks[:-count]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "first"), [("pbft", 7_013), ("qbft", 500), *sized([], [("pbft", 0)])]
)
def test_48_consecutive_seeds_draw_every_attack(protocol, first):
    base = base_of(protocol)
    model, behaviours = model_of(base), set()
    for seed in range(first, first + 48):
        faults = drawn(base, "swarm", model, seed).faults
        behaviours |= {fault.behaviour for fault in faults if fault.kind == "byzantine"}
    assert behaviours >= {"collude", *possible(behaviours_of(model), protocol_declaration(base))}


@pytest.mark.parametrize(("share_ppm", "turns"), [(0, 0), (250_000, 25), (1_000_000, 100)])
def test_the_model_sets_the_share_of_seeds_with_an_attack(share_ppm, turns):
    base = base_of("pbft")
    model = replace(model_of(base), kinds=("byzantine",), byzantine=share_ppm)
    assert sum(bool(turn_of(base, model, seed).attack) for seed in range(100)) == turns
