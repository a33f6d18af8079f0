"""Edge cases in the figures and messages of small runs."""

from __future__ import annotations

import pytest

from chainsim.results.run_result import RunResult
from chainsim.runs.build import build
from scenarios.cities import client_cities
from scenarios.loader import ScenarioErrors, load_text

SMALL = """
name = "small"
duration = "8s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "1/s", stop = "4s" }]
"""


def run(*settings: str) -> RunResult:
    return build(load_text(SMALL, "small", settings)).run()


def test_unfinished_outage_fails_an_upper_bound_on_recovery() -> None:
    result = run(
        'faults=[{kind="pause",nodes=["v0","v1"],at="2s"}]',
        'expect.metric=[{name="longest_recovery",op="<=",value="10s"}]',
    )
    assert [row.got for row in result.expectations if not row.ok] == ["stalls", "at least 6 s"]


def test_a_network_that_never_answered_was_never_available() -> None:
    assert run('faults=[{kind="crash",nodes=["v0","v1"],at="0s"}]').market["availability_ppm"] == 0


def test_step_refused_for_a_missing_calendar_shows_the_remedy() -> None:
    step = '{at="1s",from="sbp",tx="DAY_OPEN",expect_code="OK",body={date=2022-03-22}}'
    script = f'workload=[{{kind="script",steps=[{step}]}}]'
    result = run("genesis.include=market", "calendar.start=2022-03-22", script)
    [row] = [row for row in result.expectations if not row.ok]
    assert row.got.startswith("E_CALENDAR (")
    assert "genesis.calendar" in row.got


def test_cities_of_a_matrix_match_in_any_letter_case() -> None:
    pairs = '[{from="Abu Dhabi",to="Karachi",ms=5}]'
    matrix = f'network.latency={{kind="matrix",measured="one-way",pairs={pairs}}}'
    for cities in ('cities=["abu-dhabi"]', 'cities=["Abu Dhabi","KARACHI"]'):
        scenario = load_text(SMALL, "small", (matrix, cities))
        assert client_cities(scenario)["dealer-a"].lower() == "karachi"


def test_two_invalid_ids_are_not_reported_as_duplicates() -> None:
    with pytest.raises(ScenarioErrors) as wrong:
        run('genesis.accounts=[{id="A"},{id="B"}]')
    assert "already" not in str(wrong.value)
