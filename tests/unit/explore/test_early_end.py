"""Most seeds of a long scenario end soon after their last fault, as valid scenarios."""

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.early_end import COMPLETE_EVERY
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from scenarios.loader import load, load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US

pytestmark = pytest.mark.slow

DAY_US = 24 * HOUR_US
MONTHS = """
schema = 6
name = "months"
duration = 2026-03-06T18:00:00
validators = 4
consensus.signatures = "fast"
calendar = { start = 2026-01-05, day = "24h", hours = "09:00-17:00" }
genesis.include = "cash"
[[workload]]
kind = "days"
start = "0s"
"""
PAYMENT = 'time = "10:00", from = "dealer-a/cash", to = "dealer-b/cash", amount = "1.00 PKR"'
STEP = """from = "dealer-a", tx = "TRANSFER", expect_code = "OK", body = { \
source = "dealer-a/cash", target = "dealer-b/cash", amount = "1.00 PKR" }"""
WORKLOADS = {
    "random arrivals": 'kind = "transfers"\nrate = "1/h"\narrivals = "random"',
    "late load": 'kind = "transfers"\nrate = "1/h"\nstart = 2026-03-02T09:00:00',
    "script": f'kind = "script"\nsteps = [{{ at = "10h", {STEP} }}, {{ at = "1378h", {STEP} }}]',
    "log": f'kind = "log"\nrows = [{{ {PAYMENT} }}, {{ date = 2026-03-03, {PAYMENT} }}]',
}
EARLY = FaultModel(faults_before=10 * DAY_US)


def seeds_of(base: Scenario, model: FaultModel = EARLY, count: int = 3) -> list[Scenario]:
    return [drawn(base, "swarm", model, seed) for seed in range(count)]


def test_seeds_end_within_days_of_their_last_fault_except_one_in_eleven() -> None:
    base = load_text(MONTHS)
    *short, complete = seeds_of(base, count=COMPLETE_EVERY)
    assert complete.duration == base.duration
    for scenario in short:
        last_us = max(it.at or 0 for it in scenario.faults)
        assert last_us < scenario.duration < 20 * DAY_US


@pytest.mark.parametrize("workload", WORKLOADS)
def test_workload_is_cut_and_the_saved_scenario_equals_the_drawn_one(workload: str) -> None:
    text = f"{MONTHS}[[workload]]\n{WORKLOADS[workload]}\n[expect]\nmin_height = 40\n"
    for scenario in seeds_of(load_text(text)):
        assert scenario.duration < 20 * DAY_US
        assert resolved_toml(load_text(resolved_toml(scenario))) == resolved_toml(scenario)


@pytest.mark.parametrize(
    ("timing", "days"),
    [
        ('at = "720h"', range(31, 45)),
        ('at = "1h"\nevery = "24h"', range(60, 61)),
        ('when = { event = "executed", sequence = 80 }', range(60, 61)),
    ],
)
def test_seed_outlasts_the_scenarios_own_faults(timing: str, days: range) -> None:
    base = load_text(f'{MONTHS}[[faults]]\nkind = "pause"\nnode = "v1"\nfor = "1s"\n{timing}')
    assert all(it.duration // DAY_US in days for it in seeds_of(base))


@pytest.mark.parametrize("name", ["weekly-bills-egypt", "overseas-investors"])
def test_shortened_market_passes_all_checks_and_its_saved_file_gives_the_same_run(name) -> None:
    base = load(name, ["consensus.signatures=fast"])
    scenario = drawn(replace(base, faults=()), "swarm", EARLY, 0)
    assert scenario.duration < base.duration / 2
    outcome = run_scenario(scenario, memoise=True)
    assert (outcome.found, outcome.unjudged) == ((), ())
    assert run_scenario(load_text(resolved_toml(scenario)), memoise=True) == outcome
