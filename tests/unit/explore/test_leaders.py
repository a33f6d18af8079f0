"""Sweeps follow a scenario's list of leaders, and draw one where it can't raise a false alarm."""

import json

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage, scenario_for_search
from chainsim.explore.generate.environment import size_problem
from chainsim.explore.generate.model import cast_of, hostile_in, model_of, resized
from chainsim.explore.shrink.passes import default_protocol_options, fewer_validators
from chainsim.explore.sweep.coverage import LEADERS
from chainsim.explore.sweep.strategies import WITH_NETWORK, drawn
from chainsim.explore.sweep.untried import faults_not_drawn, never_seen
from chainsim.testing.random_scenarios.generator import generate
from consensus.pbft.replica import Replica
from scenarios.errors import ScenarioErrors
from scenarios.loader import resolved_toml
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.market.committee import keyless_committee
from tests.cases import sized
from tests.options import load, load_text
from tests.unit.explore.support import a_job

pytestmark = pytest.mark.slow

SPARE = 'observers=[{id="spare"}]'


def listing(leaders, *faults, settings=()):
    """Seven validators, which tolerate two faulty ones, with a list of leaders."""
    lines = [f"--fault={fault}" for fault in faults]
    leaders = f"consensus.leaders={json.dumps(leaders.split())}"
    return load("explore-base", ["validators=7", leaders, *settings, *lines])


@pytest.mark.parametrize(
    ("leaders", "faults", "keeps_progress"),
    [
        ("v5 v6", ["crash node=v5"], True),
        ("v5 v6", ["crash node=v0", "crash node=v1"], True),
        ("v5 v6", ["crash node=v5", "crash node=v6"], False),
        ("v5 v6", ["crash node=v5", "crash node=v6 for=1s"], True),
        ("v5 v6", ["crash node=v5", "byzantine node=v6 behaviour=silent"], False),
        ("v5 v6", ["crash node=v5", "crash node=random:1"], False),
        ("v5 v6", ["crash node=primary"], True),
        ("v5", ["crash node=primary"], False),
        ("v5 v6", ["crash node=v5", "remove-validator node=v6"], False),
        ("v5", ["crash node=v0", "remove-validator node=v5"], True),  # all may lead then
        ("v5 spare", ["crash node=v5", "add-validator node=spare"], False),  # it may never join
        ("spare", ["crash node=v0", "add-validator node=spare"], True),
        ("spare", ["crash node=spare", "add-validator node=spare"], False),
    ],
)
def test_progress_needs_an_honest_running_leader_in_every_set(leaders, faults, keeps_progress):
    usage = Usage(listing(leaders, *faults, settings=[SPARE]))
    assert usage.quorum_margin >= 0
    assert usage.keeps_progress == keeps_progress


def test_liveness_is_not_judged_if_some_seeds_crash_the_only_leader():
    crash = 'faults=[{kind="crash", node="random:1", at="1s"}]'
    assert scenario_for_search(listing("v5", settings=[crash])).expect.liveness == "ignore"
    assert scenario_for_search(listing("v5 v6", settings=[crash])).expect.liveness == "recovers"


@pytest.mark.parametrize("strategy", WITH_NETWORK)
def test_every_strategy_keeps_the_list_and_spares_the_only_leader(strategy):
    base = listing("v6 spare", settings=[SPARE])
    for seed in range(sized(4, 12)):
        scenario = drawn(base, strategy, model_of(base), seed)
        assert keyless_committee(scenario).leaders == ("v6",)
        assert "v6" not in hostile_in(scenario)
        assert load_text(resolved_toml(scenario)) == scenario


def test_attacks_are_aimed_at_the_listed_leaders_in_their_order():
    assert cast_of(listing("v6 v2")).leaders[:3] == ("v6", "v2", "v6")


def test_a_smaller_size_drops_the_listed_leaders_last():
    smaller = resized(listing("v6 v2"), 4)
    assert [validator.id for validator in smaller.validators] == ["v0", "v1", "v2", "v6"]
    assert smaller.consensus.leaders == ("v6", "v2")
    assert resized(listing("v6 v5 v4 v3 v2"), 4).consensus.leaders == ("v5", "v4", "v3", "v2")


def test_a_size_is_refused_if_only_a_crashed_leader_would_remain():
    base = listing("v0 v6", "crash node=v0")
    assert size_problem(base, 4) == ""
    assert size_problem(base, 1) != ""


def test_the_option_validators_refuses_to_remove_a_listed_leader():
    with pytest.raises(ScenarioErrors, match='--validators removes "v6"'):
        listing("v0 v6", settings=["--validators=4"])


def test_shrinking_can_drop_a_listed_validator_or_the_whole_list():
    scenario = listing("v6 v2")
    candidates = list(fewer_validators(scenario))
    assert not any(map(problems, candidates))
    assert {each.consensus.leaders for each in candidates} == {("v6", "v2"), ("v6",), ("v2",)}
    assert [each.consensus.leaders for each in default_protocol_options(scenario)] == [None]


def all_backwards(committee, view, _last):
    return committee.ids[(-1 - view) % committee.n]


class AllLeadBackwards(Replica):
    DECLARATION = replace(Replica.DECLARATION, leader=all_backwards, follows_leader=True)


def runs_with_list(*settings):
    base = load("explore-base", settings)
    runs = (drawn(base, "twins", model_of(base), seed) for seed in range(40))
    return [run for run in runs if run.consensus.leaders]


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "tests.mutants.variants:OmitsPrepared"])
def test_some_seeds_draw_more_than_f_leaders_but_not_all_validators(protocol):
    runs = runs_with_list(f"consensus.protocol={protocol}")
    assert 0 < len(runs) < 20
    for run in runs:
        assert cast_of(run).f < len(run.consensus.leaders) < len(run.validators)


@pytest.mark.parametrize(
    "setting",
    [
        f"consensus.protocol={__name__}:AllLeadBackwards",
        "consensus.protocol=besu",
        'expect.checks=["tests.own_checks:Bookkeeper"]',
        "expect.within=10s",
        'faults=[{kind="pause", node="v0", at="1s", for="1s"}]',
    ],
)
def test_no_list_is_drawn_for_a_base_that_may_rely_on_its_leaders(setting):
    assert runs_with_list(setting) == []


def test_a_sweep_of_a_variant_says_that_it_tried_no_list():
    def job(protocol):
        base = load("explore-base", [f"consensus.protocol={protocol}"])
        return replace(a_job(), base=base)

    following, ignoring = (
        job("tests.mutants.membership:Variant"),
        job(f"{__name__}:AllLeadBackwards"),
    )
    assert LEADERS in never_seen(following, {})
    assert LEADERS not in never_seen(following, {LEADERS: 1})
    assert "lists of leaders" not in faults_not_drawn(following)
    assert "lists of leaders" in faults_not_drawn(ignoring)


def test_generated_scenarios_with_a_list_keep_an_honest_leader():
    listed = [each for each in map(generate, range(40)) if each.consensus.leaders]
    assert listed
    assert all(Usage(scenario).keeps_leader for scenario in listed)
