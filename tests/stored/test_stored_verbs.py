"""Scenario files of schemas 5 and 6 that a release ran or saved keep their results."""

import shutil
from functools import cache
from pathlib import Path

import pytest

import chainsim as api
from chainsim.trace.recorder import read_trace
from chainsim.trace.records import AccessChanged, LaneEnded
from nodes.ledger.versions import LATEST_RULES
from tests.stored.releases import STORED
from tests.stored.runs import (
    ADVISED,
    COUPONS,
    GOVERNED,
    HELD,
    LIMITED,
    MOVED,
    OUTSIDER,
    OVERTAKEN,
    RETIRED,
    RUNS,
    TRADING,
    UNSEATED,
    VERBS,
)

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore:.*may not repeat"),
    pytest.mark.usefixtures("without_summary_runs"),
]

SAMPLES = STORED / "54e9525"
LATER_SAMPLES = STORED / "696ca9d"


@cache
def run_today(file: Path) -> api.Run:
    return api.run(file)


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
    file: str, name: str
) -> None:
    repeated = run_today(LATER_SAMPLES / file)
    # Only a run folder's copy keeps the rules that it ran with.
    version = 9 if file.endswith("/scenario.toml") else LATEST_RULES
    assert (repeated.exit_code, repeated.summary.rules_version) == (0, version)
    assert holdings(repeated) == holdings(api.open_run(RUNS[name]))


def test_released_governance_admits_one_validator_and_then_expels_another() -> None:
    for run in (api.open_run(RUNS[GOVERNED]), run_today(RUNS[GOVERNED] / "scenario.toml")):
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
    assert api.load(file).expect.changed_by_hand
    recorded, repeated = api.open_run(RUNS[OUTSIDER]).summary, api.run(file).summary
    assert recorded.rejected
    assert (repeated.exit_code, repeated.rejected.keys()) == (0, recorded.rejected.keys())


@pytest.mark.parametrize(
    ("file", "name", "exit_code"),
    [
        ("moved.toml", MOVED, 0),
        (f"{MOVED}/scenario.toml", MOVED, 0),
        ("unseated.toml", UNSEATED, 0),  # the run missed a limit of its command line
        (f"{UNSEATED}/scenario.toml", UNSEATED, 1),
        ("retired.toml", RETIRED, 1),
    ],
    ids=["moved", "moved-resolved", "unseated", "unseated-resolved", "retired"],
)
def test_released_moves_admissions_and_travel_data_end_with_their_recorded_balances(
    file: str, name: str, exit_code: int
) -> None:
    repeated = run_today(STORED / "a97a702" / file)
    assert repeated.exit_code == exit_code
    assert holdings(repeated) == holdings(api.open_run(RUNS[name]))


def test_a_released_trace_keeps_the_access_of_a_candidate_and_the_leftovers_of_a_move() -> None:
    records = list(read_trace(RUNS[MOVED] / "trace.jsonl.gz"))
    access = [(each.node, each.granted) for each in records if isinstance(each, AccessChanged)]
    assert access == [("exchange-c", True), ("exchange-c", False)]
    frozen, complete = (each for each in records if isinstance(each, LaneEnded))
    assert [(each.account, each.amount) for each in frozen.leftovers] == [("ann/cash", 700_00)]
    assert complete.leftovers == ()


def test_a_released_move_leaves_a_frozen_customer_at_the_revoked_custodian() -> None:
    for run in (api.open_run(RUNS[MOVED]), run_today(RUNS[MOVED] / "scenario.toml")):
        (old,) = run.summary.highlights.custody
        (new,) = run.summary.highlights.taken_over
        assert (old.custodian, old.customers, old.is_stranded) == ("exchange-a", 1, True)
        assert (new.custodian, new.customers, new.is_stranded) == ("exchange-c", 1, False)


def test_released_faults_keep_their_nodes_their_rejected_votes_and_their_root_cause() -> None:
    for run in (api.open_run(RUNS[RETIRED]), api.run(RUNS[RETIRED] / "scenario.toml")):
        (link,) = (fault for fault in run.summary.faults if fault.kind == "link")
        assert set(link.nodes) == {"exchange-a", "exchange-b"}
        assert set(run.summary.rejected) == {"bad-signature"}
        cause = next(each.root_cause for each in run.summary.expectations if not each.ok)
        assert (cause.kind, cause.party) == ("absent", "bank-a")


@pytest.mark.slow
@pytest.mark.parametrize("name", [ADVISED, HELD, LIMITED, OVERTAKEN, COUPONS])
def test_a_run_since_0_15_0_repeats_its_digest(name: str) -> None:
    file = RUNS[name] / "scenario.toml"
    assert api.run(file).summary.digest == api.open_run(RUNS[name]).summary.digest
