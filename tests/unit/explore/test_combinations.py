"""Sweeps draw two conditions at once, within the fault model, and each pair exposes its mutant."""

from collections.abc import Callable, Iterator

import pytest

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.faults import combinations
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.model import cast_of, model_of
from chainsim.explore.generate.strategies.timed import ADDITIONS
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import DEFAULT, drawn
from scenarios.derived_facts import protocol_declaration
from scenarios.loader import load
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from tests.cases import sized

Addition = Callable[[Draw, Scenario], Scenario]
BYZANTINE_ADDITIONS = (combinations.with_two_alterations, combinations.with_one_type_sent)


def extended(add: Addition, *settings: str, seeds: int = 40, first: int = 0) -> Iterator[Scenario]:
    """The scenarios in which ``add`` has added faults to ``explore-base``."""
    base = load("explore-base", settings)
    cast, model = cast_of(base), model_of(base)
    for seed in range(first, first + seeds):
        scenario = add(Draw(Stream(seed, "test"), cast, model), base)
        if scenario is not base:
            yield scenario


def test_a_nearly_silent_validator_sends_exactly_one_type_of_message():
    sent = [
        set(protocol_declaration(scenario).types) - set(scenario.faults[0].types)
        for scenario in extended(combinations.with_one_type_sent)
    ]
    assert {len(types) for types in sent} == {1}
    assert len(set().union(*sent)) > 3


@pytest.mark.parametrize(
    ("setting", "count"), [("validators=4", 1), ("validators=6", 2), ("consensus.protocol=raft", 1)]
)
def test_the_crashes_leave_a_bare_quorum_with_the_laggard(setting, count):
    scenarios = list(extended(combinations.with_needed_laggard, setting))
    assert scenarios
    for scenario in scenarios:
        away, *crashes = scenario.faults
        usage = Usage(scenario)
        assert (usage.quorum_margin, len(crashes)) == (0, count)
        assert away.node not in usage.faulty
        assert {crash.when.node for crash in crashes} == {away.node}


@pytest.mark.parametrize("add", BYZANTINE_ADDITIONS)
@pytest.mark.parametrize(
    "setting",
    [
        "consensus.protocol=raft",
        'explore.kinds=["crash"]',
        'explore.behaviours=["censor"]',
        "explore.byzantine=0.0",
    ],
)
def test_a_model_without_the_behaviour_gets_no_byzantine_combination(add, setting):
    assert not list(extended(add, setting))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "number", "check", "known_seed"),
    [
        ("two-alterations", 801, "validity", 0),
        ("one-type-sent", 802, "liveness", 33),
        ("needed-laggard", 803, "liveness", 158),
    ],
)
def test_each_combination_alone_exposes_its_mutant(name, number, check, known_seed):
    for scenario in extended(ADDITIONS[name], seeds=400, first=known_seed):
        with planted(Planted("tests.mutants.combined", number)):
            violations = run_scenario(scenario).found
        if check in (violation.check for violation in violations):
            assert not run_scenario(scenario).found
            return
    pytest.fail(f"no draw exposed mutant {number}")


def test_a_sweep_without_small_limits_keeps_the_window_of_its_base():
    base = load("explore-base", ("explore.small_limits=0",))
    model = model_of(base)
    windows = {drawn(base, DEFAULT, model, seed).consensus.window for seed in range(sized(30, 150))}
    assert windows == {base.consensus.window}
