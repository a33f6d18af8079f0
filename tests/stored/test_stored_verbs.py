"""Scenario files of schemas 5 and 6 that a release ran or saved keep their results."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

import chainsim as api
from tests.stored.releases import STORED
from tests.stored.runs import GOVERNED, OUTSIDER, RUNS, TRADING, VERBS

SAMPLES = STORED / "54e9525"
LATER_SAMPLES = STORED / "696ca9d"


def holdings(run: api.Run) -> dict[tuple[str, str, str], int]:
    """The minor units by account, asset and partition at the end of a run, without zeros."""
    return {
        (row["account"], row["asset"], row["partition"]): row["amount_minor"]
        for row in run.balances.rows()
        if row["amount_minor"]
    }


@pytest.mark.parametrize("file", ["verbs.toml", f"{VERBS}/scenario.toml"])
def test_released_verbs_end_with_their_recorded_balances(tmp_path: Path, file: str) -> None:
    repeated = api.run(SAMPLES / file, out=tmp_path)
    assert (repeated.exit_code, repeated.summary.rules_version) == (0, 8)
    assert holdings(repeated) == holdings(api.open_run(RUNS[VERBS]))


@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("governed.toml", GOVERNED),
        (f"{GOVERNED}/scenario.toml", GOVERNED),
        (f"{TRADING}/scenario.toml", TRADING),
    ],
    ids=["governed", "governed-resolved", "trading-resolved"],
)
def test_released_governance_and_trades_end_with_their_recorded_balances(
    tmp_path: Path, file: str, name: str
) -> None:
    repeated = api.run(LATER_SAMPLES / file, out=tmp_path)
    assert (repeated.exit_code, repeated.summary.rules_version) == (0, 9)
    assert holdings(repeated) == holdings(api.open_run(RUNS[name]))


def test_released_governance_admits_one_validator_and_then_expels_another() -> None:
    for run in (api.open_run(RUNS[GOVERNED]), api.run(RUNS[GOVERNED] / "scenario.toml")):
        changes = [
            (change.joined, change.left) for change in run.summary.highlights.reconfigurations
        ]
        assert changes == [(("exchange-c",), ()), ((), ("exchange-b",))]


def test_the_scenario_that_a_failed_test_saved_runs_to_its_end_and_pays_a_reference_once(
    tmp_path: Path,
) -> None:
    """``saving_test.py.txt`` sent bob's payment of 10 USD twice, on top of ``verbs.toml``."""
    file = Path(shutil.copy(SAMPLES / "saved-from-test.toml", tmp_path))
    scenario = api.load(file)
    assert (scenario.stop_early, scenario.plan_until) == (False, 60_000_000)
    run = api.run(file, out=tmp_path)
    assert (run.exit_code, run.summary.virtual_time_us) == (0, scenario.duration)
    expected = holdings(api.open_run(RUNS[VERBS]))
    expected["bob/cash", "USD", "free"] -= 10_00
    expected["alice/cash", "USD", "free"] += 10_00
    assert holdings(run) == expected


def test_a_released_outsider_is_still_rejected_for_the_recorded_reasons() -> None:
    file = RUNS[OUTSIDER] / "scenario.toml"
    assert api.load(file).expect.set_aside == ()
    recorded, repeated = api.open_run(RUNS[OUTSIDER]).summary, api.run(file).summary
    assert recorded.rejected
    assert (repeated.exit_code, repeated.rejected.keys()) == (0, recorded.rejected.keys())
