"""Real nodes get no probe, so there a fault that met no request fails a limit on the service.

The tests judge simulated runs by the rule for real ones.
"""

import json

import pytest
from msgspec.structs import replace

from chainsim.report.wording.story.result_line import result_line
from chainsim.results.figures.measures import Measures
from chainsim.results.judging.named_checks import unmet_limits
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text

MARKET = """
schema = 6
name = "untested"
duration = "60s"
validators = 4
consensus.signatures = "fast"
steps = [{{ at = "10s", pay = "10 USD", from = "east", to = "west" }}]
faults = {faults}

[genesis]
include = "none"
currencies = ["USD"]
parties = [{{ id = "east", role = "bank", balance = ["1m USD"] }}, {{ id = "west", role = "bank" }}]
"""
IDLE_CRASH = "crash node=primary at=20s for=10s"
MET_CRASH = "crash node=v3 at=9s for=3s"


def as_if_real(*faults):
    scenario = load_text(MARKET.format(faults=json.dumps(faults)))
    result = build(scenario, memoise=True).run()
    return scenario, replace(result, measures=Measures(result.measures.tables, is_real=True))


@pytest.mark.parametrize(
    ("faults", "untested"),
    [
        ([MET_CRASH], [False]),
        (["crash nodes=v2,v3 at=20s for=1s"], [False]),  # an outage without requests
        (["crash node=east at=9s for=3s"], [False]),  # a request that can't be sent
        (["rotate-key node=v3 at=20s"], [False]),  # It is a request itself.
        ([IDLE_CRASH], [True]),
        ([MET_CRASH, IDLE_CRASH], [False, True]),
        ([f"{MET_CRASH} every=20s until=40s"], [False, True]),
        # The request waits for its own client, and so doesn't reach the validators.
        (["crash node=east at=9s for=30s", IDLE_CRASH], [False, True]),
    ],
)
def test_a_period_of_a_fault_that_met_nothing_fails_a_limit_on_the_service(faults, untested):
    scenario, result = as_if_real(*faults)
    assert [bool(fault.untested) for fault in result.faults] == untested
    unmet = unmet_limits(result, scenario, ["longest outage <= 5s", "height >= 0"])
    assert [line.untested for line in unmet.values()] == [True] * any(untested)


def test_an_untested_fault_is_a_concern():
    scenario, result = as_if_real(IDLE_CRASH)
    summary = summarise(scenario, result, 0)
    assert summary.outcome.concerns == ("untested-faults",)
    assert result_line(summary) == "no violation found, but 1 fault met no request (untested)"
