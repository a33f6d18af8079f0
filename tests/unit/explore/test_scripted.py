"""The scripted runs of the default strategy reach their situations, and expose bugs in them."""

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.faults.rotation import turn_of
from chainsim.explore.generate.model import behaviours_of, model_of
from chainsim.explore.generate.strategies.scripted import PERIOD, scripted_runs
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.changes import LEADERS_REMOVED, READMISSION
from chainsim.explore.sweep.coverage import CHANGE
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import DEFAULT, STRATEGIES, drawn
from nodes.byzantine import behaviour_traits
from scenarios.loader import load, load_text, resolved_toml

pytestmark = pytest.mark.slow

BASE = load("explore-base")
MODEL = model_of(BASE)
ALL_ACTED = behaviours_of(MODEL)


def run_seed(seed):
    job = Job(base=BASE, strategy=DEFAULT, model=MODEL)
    return STRATEGIES[DEFAULT].run(job, seed, drawn(BASE, DEFAULT, MODEL, seed))


@pytest.mark.parametrize(
    ("mutant", "seed", "check"),
    [(121, PERIOD // 4, "agreement"), (322, PERIOD // 2, "liveness")],
)
def test_the_default_strategy_finds_the_mutant_and_saves_a_scenario_that_only_it_fails(
    mutant, seed, check
):
    with planted(Planted("tests.mutants.further", mutant)):
        outcome = run_seed(seed)
        saved = load_text(outcome.scenario)
        assert outcome.found[0].check == run_scenario(saved).found[0].check == check
    assert saved.faults == next(scripted_runs(BASE, MODEL, seed, ALL_ACTED)).faults
    assert run_scenario(saved).found == ()


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_an_attack_that_needs_the_lead_acts_in_the_run_that_its_turn_adds(protocol):
    base = load("explore-base", [f"consensus.protocol={protocol}"])
    model, acted = model_of(base), set()
    for seed in range(48):
        attack = turn_of(base, model, seed).attack
        if attack and behaviour_traits(attack).AS_PRIMARY:
            *others, scenario = scripted_runs(base, model, seed, ())
            assert list(scripted_runs(base, model, seed, (attack,))) == others
            outcome = run_scenario(scenario)
            assert outcome.found == ()
            assert f"attack:{attack}" in outcome.coverage
            acted.add(attack)
    assert acted >= {"equivocate", "censor", "bad-block-time", "reorder-transactions"}


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    ("seed", "change"), [(PERIOD // 3, READMISSION), (2 * PERIOD // 3, LEADERS_REMOVED)]
)
def test_each_period_has_a_run_in_which_a_rare_change_comes_into_force(seed, change, protocol):
    base = load("explore-base", [f"consensus.protocol={protocol}"])
    [scenario] = scripted_runs(base, MODEL, seed, ALL_ACTED)
    assert load_text(resolved_toml(scenario)) == scenario
    outcome = run_scenario(scenario)
    assert outcome.found == ()
    assert CHANGE + change in outcome.coverage


@pytest.mark.parametrize(("mutant", "seed"), [(902, PERIOD // 3), (903, 2 * PERIOD // 3)])
def test_the_scripted_run_of_a_rare_change_exposes_its_mutant(mutant, seed):
    [scenario] = scripted_runs(BASE, MODEL, seed, ALL_ACTED)
    with planted(Planted("tests.mutants.membership", mutant)):
        assert run_scenario(scenario, until_failed="liveness").found


def test_a_model_without_lost_messages_or_attackers_gets_no_scripted_run():
    model = replace(MODEL, kinds=("crash", "partition"))
    assert not [it for seed in range(48) for it in scripted_runs(BASE, model, seed, ())]
