"""Generated scenarios get the correct verdict, and keep it under the metamorphic relations."""

from functools import cache

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from chainsim.testing.random_scenarios.generator import generate
from tests.cases import sized
from tests.mutants.further import MUTANTS
from tests.properties.generated import CAPPED, Run, alarms, run
from tests.properties.relations import RELATIONS, ten_times_slower, violation

pytestmark = pytest.mark.slow

SLOW_NETWORK = 1017
"""A seed without faults or loss, whose PBFT time-outs are shorter than the time of a block."""


@cache
def baseline(seed: int) -> Run:
    return run(generate(seed))


@pytest.mark.parametrize(
    "seed", [1, 2, 4, 21, 64, 121, 534, *sized([], [0, 3, *range(5, 11), 32, 585])]
)
def test_generated_scenario_gets_the_verdict_that_its_faults_imply(seed: int) -> None:
    assert alarms(generate(seed), baseline(seed)) == []
    assert baseline(seed).not_judged == ""


@pytest.mark.parametrize("relation", RELATIONS)
@pytest.mark.parametrize("seed", sized([1], [1, 2, 7, 8, 30]))
def test_verdict_is_unchanged_under_a_metamorphic_relation(seed: int, relation: str) -> None:
    is_comparable = relation != "unskipped" or seed not in (7, 8)  # they skip no time
    assert violation(relation, generate(seed), baseline(seed)) == ("" if is_comparable else None)


def test_timeout_mutant_raises_an_alarm_in_a_scenario_that_correct_code_passes() -> None:
    scenario = generate(SLOW_NETWORK)
    assert alarms(scenario, baseline(SLOW_NETWORK)) == []
    with MUTANTS[308].apply():
        assert alarms(scenario, run(scenario))


@pytest.mark.acceptance
def test_timeout_mutant_gets_the_same_verdict_with_negligible_loss() -> None:
    scenario = generate(SLOW_NETWORK)
    with MUTANTS[308].apply():
        assert violation("loss", scenario, run(scenario)) == ""


@pytest.mark.parametrize("seed", sized([12, 19], [2, 12, 19]))
def test_scaling_time_by_ten_multiplies_finality_by_ten(seed: int) -> None:
    scenario = generate(seed)
    # The timers and the window of connections are no settings, so they don't scale.
    scenario = replace(scenario, network=replace(scenario.network, transport=None))
    before, after = (
        build(each).run().metrics["finality_max"] for each in (scenario, ten_times_slower(scenario))
    )
    assert after == pytest.approx(10 * before, rel=0.01)


def test_run_that_reaches_the_event_cap_is_not_judged() -> None:
    scenario = generate(9)
    capped = run(scenario, max_events=0)
    assert (capped.not_judged, capped.live, alarms(scenario, capped)) == (CAPPED, None, [])
    assert run(scenario, max_events=0) == capped
