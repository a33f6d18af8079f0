"""Scenario files of schema 5 that release 0.12.0 ran or saved keep their results."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

import chainsim as api
from tests.stored.releases import STORED
from tests.stored.runs import OUTSIDER, RUNS, VERBS

SAMPLES = STORED / "54e9525"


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
