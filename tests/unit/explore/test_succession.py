"""Sweeps draw changes of the validator set that build on each other, and each exposes a mutant."""

from functools import cache

import pytest

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.explore.sweep.strategies import DEFAULT, drawn
from scenarios.loader import load, load_text, resolved_toml
from scenarios.plan.seats import planned_committees
from scenarios.schema import Scenario

pytestmark = pytest.mark.slow

KINDS = 'explore.kinds=["add-validator", "remove-validator", "crash"]'
VARIANT = "consensus.protocol=tests.mutants.membership:Variant"


@cache
def scenarios(*settings: str) -> list[Scenario]:
    base = load("explore-base", (KINDS, *settings))
    return [drawn(base, DEFAULT, model_of(base), seed) for seed in range(60)]


def sets(scenario: Scenario) -> list[set[str]]:
    return [set(committee.members) for committee in planned_committees(scenario)]


def admits_several(scenario: Scenario) -> bool:
    first, *_, last = sets(scenario) * 2
    return len(last) >= len(first) + 2


def admits_again(scenario: Scenario) -> bool:
    first, *_, last = planned = sets(scenario) * 2
    return any((first - between) & last for between in planned)


def loses_all_leaders(scenario: Scenario) -> bool:
    listed = scenario.consensus.leaders
    return bool(listed) and any(members.isdisjoint(listed) for members in sets(scenario))


@pytest.mark.diagonal
@pytest.mark.parametrize("settings", [(), ("consensus.protocol=qbft",), (VARIANT,)])
@pytest.mark.parametrize("is_wanted", [admits_several, admits_again, loses_all_leaders])
def test_each_succession_is_drawn_valid_and_within_the_fault_budget(is_wanted, settings):
    wanted = list(filter(is_wanted, scenarios(*settings)))
    assert wanted
    for scenario in wanted:
        assert load_text(resolved_toml(scenario)) == scenario
        assert Usage(scenario).keeps_progress


def test_a_succession_removes_no_validator_if_the_sweep_allows_only_admissions():
    only_admissions = scenarios('explore.kinds=["add-validator"]')
    assert any(map(admits_several, only_admissions))
    for scenario in only_admissions:
        assert Usage(scenario).leaving == set()


@pytest.mark.parametrize(
    ("is_wanted", "number", "settings"),
    [
        (admits_several, 901, ()),
        (admits_again, 902, ()),
        (loses_all_leaders, 903, ()),
        (lambda scenario: scenario.consensus.leaders, 904, (VARIANT,)),
    ],
)
def test_each_draw_exposes_its_mutant(is_wanted, number, settings):
    for scenario in filter(is_wanted, scenarios(*settings)):
        with planted(Planted("tests.mutants.membership", number)):
            violations = run_scenario(scenario, further=judges(scenario), gives_up=True).found
        if violations:
            assert not run_scenario(scenario, further=judges(scenario)).found
            return
    pytest.fail(f"no draw exposed mutant {number}")
