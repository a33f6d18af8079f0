"""The scenario and the run that a command uses if it names none, or names one indirectly."""

import json
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("options", [(), ("--set", "network.loss=1%"), ("--seed", "3")])
@pytest.mark.usefixtures("without_summary_runs")
def test_run_without_a_scenario_uses_the_sandbox(chainsim, options):
    summary = json.loads(chainsim("run", *options, "--json").stdout)
    assert summary["scenario"] == "sandbox"


def test_each_page_of_a_run_that_is_named_indirectly_names_it_except_in_json(chainsim):
    name = Path(json.loads(chainsim("run", "sandbox", "--json").stdout)["run_dir"]).name
    for run in ("@last", "last", "sand"):
        for page in ((), ("refused",), ("1",), ("bank-a",)):
            assert name in chainsim("show", run, *page).stdout
    direct = chainsim("show", name, "refused", "--json").stdout
    assert chainsim("show", "@last", "refused", "--json").stdout == direct
