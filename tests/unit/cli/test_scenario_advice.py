"""The way of advice on a data file to the command line, the Python API and the test kit."""

import warnings

import pytest

from chainsim import ScenarioWarning, run
from chainsim.testing import cluster

# Old version: the tests follow a warning about a data file, which schema 6 would refuse.
SCENARIO = """
schema = 5
name = "market"
duration = "2s"
validators = 4
consensus.signatures = "fast"
[genesis]
include = "none"
currencies = ["TRY"]
parties = [{ id = "bank", role = "bank" }]
balances = { file = "table.csv", defaults = { custodian = "bank" } }
"""


@pytest.fixture
def market(tmp_path, monkeypatch):
    """A scenario file whose register gets a warning."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "table.csv").write_text("Holder,Country,Asset,Amount\nOak,T.C.,TRY,15\n")
    (tmp_path / "market.toml").write_text(SCENARIO)
    return "market.toml"


def test_a_run_gives_advice_once_and_stores_it(market):
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = run(market)
    assert [(each.category, each.filename) for each in caught] == [(ScenarioWarning, __file__)]
    assert len(result.warnings) == 1


def test_a_cluster_gives_advice(market):
    with warnings.catch_warnings(record=True, action="always") as caught:
        cluster(scenario=market)
    assert [each.category for each in caught] == [ScenarioWarning]


def test_the_command_line_prints_advice_once_and_passes(market, chainsim):
    done = chainsim("run", market, "--vary", "seed=1,2", "--jobs", "1", "--json")
    assert done.returncode == 0
    assert done.stderr.count('warning: table.csv: "T.C."') == 1
    assert "T.C." not in done.stdout
