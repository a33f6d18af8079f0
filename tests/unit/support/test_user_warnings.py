"""A doubt about a scenario is one ordinary ``ScenarioWarning``, wherever the scenario is used."""

import warnings

import pytest

import chainsim
from chainsim.testing import cluster

DOUBTS = {
    "an unmeetable limit": {"expect.metric": ["uptime > 100%"]},
    "too few leaders": {"consensus.leaders": ["r0"]},
}
SCENARIO = """
schema = 6
name = "doubtful"
duration = "1s"
validators = [{ id = "r0" }, { id = "r1" }, { id = "r2" }, { id = "r3" }]
consensus.signatures = "fast"
"""


def start_cluster(scenario, settings):
    return cluster(scenario=scenario, settings=settings)


@pytest.mark.parametrize("use", [chainsim.load, chainsim.run, start_cluster])
@pytest.mark.parametrize("doubt", DOUBTS)
def test_a_doubt_is_one_scenario_warning_at_the_users_line(use, doubt):
    with warnings.catch_warnings(record=True, action="always") as caught:
        use(SCENARIO, DOUBTS[doubt])
    shown = [(each.category, each.filename) for each in caught]
    assert shown == [(chainsim.ScenarioWarning, __file__)]


@pytest.mark.parametrize("category", [Warning, UserWarning, chainsim.ScenarioWarning])
@pytest.mark.parametrize("doubt", DOUBTS)
def test_any_error_filter_that_covers_the_warning_raises_it(category, doubt):
    with warnings.catch_warnings(action="ignore"):
        warnings.simplefilter("error", category)
        with pytest.raises(chainsim.ScenarioWarning):
            chainsim.load(SCENARIO, DOUBTS[doubt])
