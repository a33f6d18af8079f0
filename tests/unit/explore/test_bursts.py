"""The drawn faults of a scenario in real days lie around one burst of its traffic."""

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.model import BYZANTINE, FaultModel
from chainsim.explore.sweep.strategies import drawn
from scenarios.loader import load_text
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.values.units import HOUR_US

pytestmark = pytest.mark.slow

DAYS = """
schema = 6
name = "days"
duration = "72h"
validators = 4
calendar = { start = 2026-01-05, day = "24h" }
genesis = { include = "cash" }
workload = [
  { kind = "transfers", rate = "2/s", arrivals = "even", start = "9h", stop = "9h3s" },
  { kind = "transfers", rate = "2/s", arrivals = "even", start = "33h", stop = "33h3s" },
]
"""
MINUTE_US = HOUR_US // 60
MODEL = FaultModel(byzantine=1_000_000, steady_traffic=1_000_000)


def hour_of(at_us: int) -> int:
    return (at_us + MINUTE_US) // HOUR_US


@pytest.mark.parametrize("strategy", ["swarm", "twins", "byzzfuzz", "pct"])
def test_byzantine_validators_and_link_faults_of_a_seed_stay_around_one_burst(strategy) -> None:
    base, hours = load_text(DAYS), set()
    for seed in range(6):
        scenario = drawn(base, strategy, MODEL, seed)
        assert not problems(scenario)
        timed = [
            it for it in scenario.faults if it.kind in (BYZANTINE, "mangle", "link") and not it.when
        ]
        assert all(it.for_ < 3 * MINUTE_US for it in timed)
        own = {hour_of(it.at) for it in timed}
        own |= {hour_of(it.stop) for it in scenario.workload[2:] if it.rate > 1 and it.stop}
        assert len(own) <= 1
        hours |= own
    assert hours == {9, 33}


def test_faults_before_limits_the_choice_of_a_burst() -> None:
    base, model = load_text(DAYS), replace(MODEL, faults_before=20 * HOUR_US)
    faults = [it for seed in range(6) for it in drawn(base, "twins", model, seed).faults]
    assert {hour_of(it.at) for it in faults} == {9}
