"""A scenario written without its defaults loads as the same scenario, and runs the same."""

import tomllib

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.model import FaultModel
from chainsim.explore.shrink.passes import spelt_out
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.runs.build import build
from chainsim.testing.random_scenarios.generator import generate, validated
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import brief_toml, load, load_text, shipped
from scenarios.market.genesis import rules_version
from scenarios.schema import Scenario
from tests.cases import sized

BARE = 'name = "bare"\nduration = "1s"\nvalidators = 4\n'


def assert_round_trip(scenario: Scenario) -> None:
    genesis = replace(scenario.genesis, rules_version=rules_version(scenario))
    text = brief_toml(scenario)
    again = load_text(text)
    assert again == replace(scenario, genesis=genesis)
    assert brief_toml(again) == text


@pytest.mark.parametrize("name", shipped())
def test_a_shipped_scenario_round_trips(name: str) -> None:
    assert_round_trip(load(name))


@pytest.mark.parametrize("seed", range(sized(10, 40)))
def test_a_generated_scenario_round_trips(seed: int) -> None:
    assert_round_trip(generate(seed))


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["random", "swarm", "twins", "byzzfuzz", "pct"])
def test_randomly_generated_faults_round_trip_through_brief_toml(strategy: str) -> None:
    base = load("explore-base")
    for seed in range(8):
        assert_round_trip(validated(STRATEGIES[strategy].draw(base, FaultModel(), seed)))


@pytest.mark.slow
def test_market_workload_expanded_into_a_script_round_trips_through_brief_toml() -> None:
    assert_round_trip(spelt_out(load("explore-money")))


@pytest.mark.parametrize(
    "settings",
    [
        ['cities=["karachi", "dubai"]', "validators[1].city=islamabad"],
        ["consensus.protocol=besu"],
        ["consensus.protocol=besu", "consensus.block_interval=200ms"],
        # Old version: version 1 reads amounts differently, so a copy must write them differently.
        ["genesis.rules_version=1", 'genesis.currencies=["PKR", "EUR"]'],
    ],
)
def test_explicit_values_that_differ_from_derived_defaults_round_trip(settings: list[str]) -> None:
    assert_round_trip(load_text(BARE, overrides=settings))


def test_brief_toml_adds_only_schema_seed_rules_version_and_start_date_to_the_input() -> None:
    scenario = load_text(BARE)
    assert tomllib.loads(brief_toml(scenario)) == tomllib.loads(BARE) | {
        "schema": 6,
        "seed": 1,
        "calendar": {"start": scenario.calendar.start},
        "genesis": {"rules_version": LATEST_RULES},
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    "source", ["explore-money", "explore-twins", *sized([1], ["quick", *range(6)])]
)
def test_the_written_scenario_gives_the_same_digest(source: str | int) -> None:
    scenario = load(source) if isinstance(source, str) else generate(source)
    assert build(load_text(brief_toml(scenario))).run().digest == build(scenario).run().digest
