"""Sweeps draw changes of the consensus settings, shrink them, and find replicas that forget one."""

from functools import cache

import pytest

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.shrink.passes import fewer_changed_settings
from chainsim.explore.sweep.changes import LIMIT_REACHED
from chainsim.explore.sweep.coverage import CHANGE
from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.explore.sweep.strategies import DEFAULT, drawn
from consensus.settings import Settings
from scenarios.loader import load, load_text, resolved_toml
from scenarios.plan.seats import planned_retunings
from scenarios.schema import Scenario

pytestmark = pytest.mark.slow

ALWAYS = "explore.configure=1.0"
LARGE_BLOCKS = "consensus.block_max_txs=200"
SPARSE = ('explore.kinds=["crash"]', "explore.sizes=[4]")
PLANNED = """
schema = 6
duration = "20s"
validators = 4
genesis.include = "cash"
steps = [{ at = "2s", configure = { leaders = ["v1", "v2"], block_max_txs = 9 } }]
"""


@cache
def scenarios(*settings: str, seeds: int = 16) -> list[Scenario]:
    base = load("explore-base", settings)
    return [drawn(base, DEFAULT, model_of(base), seed) for seed in range(seeds)]


def changes(scenario: Scenario) -> list[Settings]:
    return [retuning.sent for retuning in planned_retunings(scenario)]


def test_all_six_settings_are_drawn_in_valid_scenarios_that_keep_a_leader():
    changed = set()
    for scenario in scenarios(ALWAYS):
        assert load_text(resolved_toml(scenario)) == scenario
        assert Usage(scenario).keeps_progress
        changed.update(*(change.stated for change in changes(scenario)))
    assert changed == set(Settings.__struct_fields__)


def test_changes_add_to_the_other_draws_of_a_seed_and_bring_faults_that_meet_them():
    added = set()
    for changed, plain in zip(scenarios(ALWAYS), scenarios("explore.configure=0"), strict=True):
        assert not changes(plain)
        assert (changed.validators, changed.disk) == (plain.validators, plain.disk)
        assert set(plain.faults) <= set(changed.faults)
        added.update(fault.kind for fault in set(changed.faults) - set(plain.faults))
    assert added == {"change-view", "isolate", "restart", "crash", "add-validator"}


@pytest.mark.parametrize("settings", [(), ("consensus.protocol=qbft",), (LARGE_BLOCKS,)])
def test_the_traffic_after_a_raised_limit_fills_a_block_that_the_old_limit_forbids(settings):
    def raises_limit(scenario: Scenario) -> bool:
        limits = [change.block_max_txs or 0 for change in changes(scenario)]
        return len(limits) == 1 and limits[0] > scenario.consensus.block_max_txs

    drawn_scenarios = scenarios(ALWAYS, *settings, *SPARSE, seeds=6)
    outcome = run_scenario(next(filter(raises_limit, drawn_scenarios)))
    assert outcome.found == ()
    assert {CHANGE + "block_max_txs", CHANGE + LIMIT_REACHED} <= set(outcome.coverage)


# Old version: rules 11 can't change settings, so no change may be drawn.
@pytest.mark.parametrize("setting", ["consensus.protocol=raft", "genesis.rules_version=11"])
def test_no_change_is_drawn_for_a_chain_that_would_refuse_it(setting):
    assert not any(map(changes, scenarios(ALWAYS, setting, seeds=4)))


def test_the_fault_budget_keeps_a_leader_of_a_planned_list():
    assert Usage(load_text(PLANNED + 'faults = ["crash node=v1 at=9s"]')).keeps_leader
    assert not Usage(load_text(PLANNED + 'faults = ["crash nodes=v1,v2 at=9s"]')).keeps_leader


def test_shrinking_drops_single_settings_and_leaders_of_a_change():
    assert [changes(simpler) for simpler in fewer_changed_settings(load_text(PLANNED))] == [
        [Settings(block_max_txs=9)],
        [Settings(leaders=("v1", "v2"))],
        [Settings(leaders=("v2",), block_max_txs=9)],
        [Settings(leaders=("v1",), block_max_txs=9)],
    ]


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize("number", [905, 906])
def test_a_drawn_change_exposes_a_replica_that_forgets_it(number, protocol):
    drawn_changes = filter(changes, scenarios(ALWAYS, f"consensus.protocol={protocol}"))
    known_seed = {"pbft": 2, "qbft": 3}[protocol]  # trying it first saves the search
    for scenario in sorted(drawn_changes, key=lambda it: it.seed != known_seed):
        with planted(Planted("tests.mutants.membership", number)):
            violations = run_scenario(scenario, further=judges(scenario), gives_up=True).found
        if violations:
            assert not run_scenario(scenario, further=judges(scenario)).found
            return
    pytest.fail(f"no draw exposed mutant {number}")
