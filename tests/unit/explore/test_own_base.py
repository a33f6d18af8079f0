"""Drawing faults for a user's scenario: the [explore] table and the shared fault budget."""

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.budget import Budget, scenario_for_search
from chainsim.explore.generate.environment import size_problem
from chainsim.explore.generate.faults.fault_changes import mutated
from chainsim.explore.generate.model import MODELS, FaultModel, hostile_in, model_of, resized
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.explore.support import QUICK, shipped_base


def fault(kind, node="", at="100ms", more=""):
    fields = (f'kind="{kind}"', node and f'node="{node}"', at and f'at="{at}"', more)
    return "{" + ",".join(filter(None, fields)) + "}"


def base_with(n, *faults, settings=()):
    return load_text(
        QUICK, overrides=[f"validators={n}", f"faults=[{','.join(faults)}]", *settings]
    )


CRASH = fault("crash", "v0")
SILENT = 'behaviour="silent"'


# Old version: under schema 1, the name of a base implied its table `explore`.
@pytest.mark.parametrize("name", MODELS)
def test_a_base_of_schema_1_without_an_explore_table_gets_the_shipped_one(name):
    base = load(name)
    released = load_text(f'schema = 1\nname = "{name}"\nduration = "9s"\nvalidators = 4')
    assert model_of(released) == model_of(base) != FaultModel()
    assert model_of(base) == model_of(replace(base, name="mine"))


@pytest.mark.slow
def test_renaming_a_base_scenario_changes_neither_generated_faults_nor_verdict():
    bases = shipped_base(), load("explore-base", ["name=explore-money"])
    for seed in range(10):
        one, other = (drawn(base, "swarm", model_of(base), seed) for base in bases)
        assert replace(other, name=one.name) == one
    assert run_scenario(one).found == run_scenario(other).found


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("name", ["explore-base", "explore-protocol"])
@pytest.mark.parametrize("protocol", ["qbft", "raft"])
def test_renaming_a_base_scenario_changes_neither_cluster_sizes_nor_protocol_variants(
    name, protocol
):
    own = load(name, [f"consensus.protocol={protocol}"])
    renamed, variants = replace(own, name="mine"), 0
    for seed in range(12):
        one, other = (drawn(base, "swarm", model_of(base), seed) for base in (own, renamed))
        assert replace(other, name=name) == one
        variants += one.consensus.qbft is not None
    assert bool(variants) == (protocol == "qbft")


def test_the_explore_table_of_a_scenario_sets_the_fields_of_the_fault_model():
    table = 'kinds=["crash"],behaviours=["silent"],min_faults=1,max_faults=2,byzantine=0.0'
    base = base_with(4, settings=[f"explore={{{table},triggered=1.0,aligned=0.5,fsyncs=[]}}"])
    expected = FaultModel(
        kinds=("crash",), behaviours=("silent",), min_faults=1, max_faults=2, byzantine=0
    )
    assert model_of(base) == replace(expected, triggered=10**6, aligned=500_000, fsyncs=())


def test_a_maximum_below_the_minimum_number_of_faults_is_rejected():
    with pytest.raises(ScenarioErrors, match="at least `min_faults`"):
        base_with(4, settings=["explore.max_faults=1"])


@pytest.mark.parametrize(
    ("faults", "spare"),
    [
        ([], 2),
        ([CRASH], 1),
        ([CRASH, fault("pause", "v0")], 1),
        ([CRASH, fault("isolate", "primary")], 0),
        ([CRASH, fault("restart", "v0", "1s")], 2),
        ([fault("crash", "city:islamabad", more='for="1s"')], 2),
        ([fault("crash", "random:f")], 0),
        ([fault("crash", "dealer-a")], 2),
        ([fault("crash", "v0", more='for="1s",mode="amnesia"')], 1),
        ([fault("byzantine", "primary", more=SILENT)], 1),
        ([fault("skew", "v0", more='by="5s"')], 1),
        ([fault("remove-validator", "v6")], 1),
        ([fault("partition", more='groups=[["v0"],["v1"]]')], 0),
        ([fault("link", more='to="v0",loss=1.0')], 1),
        ([fault("link", more='to="v0",loss=0.1')], 2),
        ([fault("link", more='from="dealer-a",to="v0",loss=1.0')], 1),
        ([fault("mangle", more='from="v0",drop=true')], 1),
        ([fault("late-start", "v0")], 2),
        ([fault("late-start", "v0", "", 'when={event="new-view-entered"}')], 1),
    ],
)
def test_faults_in_the_base_scenario_reduce_how_many_more_validators_may_fail(faults, spare):
    base = base_with(7, *faults, settings=['cities=["islamabad"]'])
    assert Budget(base).spare == spare


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["random", "swarm", "byzzfuzz", "pct", "coverage"])
def test_with_f_permanent_crashes_no_other_validator_turns_byzantine_or_leaves(strategy):
    base, last = base_with(7, CRASH, fault("crash", "v1")), None
    for seed in range(sized(8, 25)):
        scenario = drawn(base, strategy, FaultModel(), seed)
        if strategy == "coverage" and last:
            scenario = mutated(base, last, scenario, FaultModel(), Stream(seed, "test"))
        last = scenario
        assert scenario.faults[:2] == base.faults != scenario.faults
        leaving = {f.node for f in scenario.faults if f.kind == "remove-validator"}
        assert {*hostile_in(scenario), *leaving} <= {"v0", "v1"}


def test_a_removal_is_rejected_if_the_smaller_set_lacks_a_quorum():
    own = CRASH, fault("crash", "v1"), fault("remove-validator", "v6")
    budget = Budget(base_with(7, *own))
    assert not budget.allows(base_with(7, *own, fault("remove-validator", "v5", "1s")))


@pytest.mark.slow
def test_random_faults_start_after_base_scenario_faults_whose_order_decides_the_quorum():
    own = CRASH, fault("remove-validator", "v0", "200ms"), fault("crash", "v1", "5s")
    base = base_with(5, *own)
    added = [f for seed in range(10) for f in drawn(base, "random", FaultModel(), seed).faults[3:]]
    assert min(f.begins_us() for f in added) > 5_000_000


def test_a_base_whose_quorum_depends_on_the_seed_is_explored_for_safety_only():
    own = CRASH, fault("crash", "random:1")
    base = base_with(4, *own)
    assert drawn(base, "random", FaultModel(), 0).expect.liveness == "ignore"
    assert Budget(scenario_for_search(base)).spare == 1
    assert scenario_for_search(base_with(7, *own)).expect.liveness == "recovers"


@pytest.mark.slow
def test_generated_scenarios_load_even_if_the_base_scenario_is_short_and_rotates_a_key():
    base = base_with(4, fault("rotate-key", "v1"), settings=["duration=300ms"])
    for seed in range(15):
        scenario = drawn(base, "random", FaultModel(), seed)
        assert load_text(resolved_toml(scenario)) == scenario


def test_resizing_a_cluster_keeps_validator_names_and_cities():
    base = load("quick")
    validators = resized(base, 6).validators
    assert validators[:4] == base.validators
    assert [(v.id, v.city) for v in validators[4:]] == [("v4", "islamabad"), ("v5", "karachi")]


def test_a_validator_count_that_conflicts_with_the_base_scenarios_faults_is_reported():
    assert "no honest quorum" in size_problem(base_with(7, CRASH, fault("crash", "v1")), 4)
    assert '"v6"' in size_problem(base_with(7, fault("crash", "v6")), 4)


def test_random_faults_start_only_after_a_permanent_client_crash_in_the_base_scenario():
    base = base_with(4, fault("crash", "dealer-a", "1s"))
    for strategy in ("random", "twins", "byzzfuzz", "pct"):
        scenario = drawn(base, strategy, FaultModel(slow_network=10**6, byzantine=10**6), 1)
        assert (scenario.network, scenario.disk) == (base.network, base.disk)
        assert min(f.begins_us() for f in scenario.faults[1:]) > 1_000_000


def test_no_membership_change_is_allowed_if_an_operator_is_partitioned_permanently():
    cut, change = (
        fault("partition", more='groups=[["v1"],["v0","v2","v3"]]'),
        fault("rotate-key", "v0", "1s"),
    )
    assert not Budget(base_with(4, cut)).allows(base_with(4, cut, change))
    assert Budget(base_with(4, CRASH)).allows(base_with(4, CRASH, change))


def test_no_traffic_is_added_if_a_client_crashes_permanently():
    base = base_with(4, fault("crash", "dealer-a", "1s"))
    assert drawn(base, "random", FaultModel(steady_traffic=10**6), 1).workload == base.workload
