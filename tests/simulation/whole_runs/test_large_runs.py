"""Tests that idle parties, crashed validators and long tables cost no more than their work."""

import io
import weakref
from pathlib import Path
from unittest.mock import patch

import pytest
from rich.console import Console

import chainsim
from chainsim.api.loading import load_recorded
from chainsim.chain.browse import reserves
from chainsim.report.terminal.auction import AuctionView
from chainsim.results.figures import measures
from chainsim.results.values.money.market import Auction, AuctionRow, Figure
from chainsim.runs.build import build
from chainsim.simulation.scheduler import INSTANCES, gc_disabled
from chainsim.testing.control import Cluster
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.plan.clients import FEW_PARTIES, MAX_NODES
from scenarios.plan.order import body_of
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.verbs.planner import Planner
from scenarios.verbs.register import Register
from tools.growth import measure, networks, parts, workloads


def _loaded(files: parts.Files) -> Scenario:
    return load_text(files[parts.SCENARIO], "test")


def _listed(count: int, *tables: str) -> Scenario:
    """A genesis of ``count`` dealers, of which ``d0`` and ``d1`` pay each other."""
    plan = parts.steady("transfers", 8, between=["d0/cash", "d1/cash"])
    return _loaded(parts.scenario(1, parts.dealers(count), plan, *tables, genesis="none"))


@pytest.mark.slow
def test_every_party_gets_a_client_if_the_scenario_has_few_parties() -> None:
    assert len(build(_listed(FEW_PARTIES)).clients) == FEW_PARTIES


@pytest.mark.slow
def test_only_senders_and_targets_of_faults_have_a_client_among_many_parties() -> None:
    crash = parts.table("faults", kind="crash", node="d7", at="1s", for_="1s")
    cut = parts.table("faults", kind="link", to=["d9"], loss=0.5, at="1s", for_="1s")
    simulation = build(_listed(FEW_PARTIES + 1, crash, cut))
    assert set(simulation.clients) == {"d0", "d1", "d7", "d9"}
    assert simulation.run().exit_code == 0


@pytest.mark.slow
def test_cluster_submits_from_a_party_that_had_no_client() -> None:
    cluster = Cluster(_listed(FEW_PARTIES + 1))
    cluster.run_for("2s")
    assert "d50" in cluster.clients
    cluster.submit("late", client="d50")
    cluster.run_for("2s")
    assert cluster.reproduces()
    assert "late" in cluster.history("v0")


@pytest.mark.slow
def test_loader_refuses_more_senders_than_the_simulator_has_room_for() -> None:
    assert MAX_NODES == INSTANCES - 1
    investors = MAX_NODES - 6  # four validators; the ministry and the central bank also send
    _loaded(workloads.clients(investors))
    with pytest.raises(ScenarioErrors, match=r"workload\[1\]: more than 4,091 .*sent_by"):
        _loaded(workloads.clients(investors + 1))


def test_crashed_validator_is_freed_without_the_garbage_collector() -> None:
    simulation = build(_loaded(networks.view_changes(1)))
    with gc_disabled():
        simulation.world.run(1_500_000)
        ledger = weakref.ref(simulation.world.node("v0").ledger)
        simulation.world.run(3_000_000)
        assert ledger() is None
    simulation.discard()


@pytest.mark.slow
def test_auction_table_reads_each_figure_a_fixed_number_of_times(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    reads: list[Figure] = []
    monkeypatch.setattr(Figure, "equal", property(reads.append))
    figures = {"bid_yield_pct": Figure(ours="9.1")}
    row = AuctionRow(bid="1", bidder="a", price="99", amount="1", allotted="1", figures=figures)
    auction = Auction(series="B", title="", state="settled", source="", rows=(row,) * 50)
    Console(file=io.StringIO()).print(AuctionView(auction, "ok", "X"))
    assert len(reads) <= 5 * 50


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "message"),
    [
        (
            workloads.bids(3_600),
            r"workload\[1\].bids: AUCTION_ALLOT exceeds the limit of 65,536 bytes",
        ),
        (
            {parts.SCENARIO: workloads.commodity(1)[parts.SCENARIO] + "bars = 2000"},
            "bars: VAULT_ATTEST",
        ),
        (
            parts.scenario(
                1,
                parts.script([parts.step("sbp", "EVIDENCE", f'misbehaviour = "{"00" * 65_536}"')]),
            ),
            r"steps\[0\].body: EVIDENCE exceeds",
        ),
    ],
)
def test_loader_refuses_a_transaction_that_validators_would_ignore(
    files: parts.Files, message: str
) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        _loaded(files)


def test_run_folder_opens_although_its_scenario_has_a_transaction_that_is_too_large(tmp_path):
    step = parts.step("sbp", "EVIDENCE", f'misbehaviour = "{"00" * 65_536}"')
    text = parts.scenario(1, parts.script([step]))[parts.SCENARIO]
    (tmp_path / "scenario.toml").write_text(text, encoding="utf-8")
    assert load_recorded(tmp_path).workload[-1].steps[0].tx == "EVIDENCE"


def test_all_warnings_share_one_plan_of_the_verbs() -> None:
    def plans(**options: object) -> int:
        with patch.object(Planner, "plan", autospec=True, side_effect=Planner.plan) as plan:
            load_text(workloads.mints(5)[parts.SCENARIO], **options)
        return plan.call_count

    assert plans(report=lambda _: None) - plans() == 5


def test_issue_attests_the_earlier_deposits_of_all_lists_of_verbs() -> None:
    def issue(at: str, tonnes: int) -> str:
        return parts.table("workload.steps", at=at, issue=f"{tonnes} tonnes M", to="bank-a/cash")

    steps = issue("2s", 1), issue("6s", 2), parts.workload("verbs"), issue("4s", 4), issue("8s", 8)
    plan = plan_of(
        _loaded(parts.verb_scenario(10, steps, parts.metal("M"), parts.workload("days")))
    )
    stated = [body_of(step).bars[0].fine_units for step in plan if step.type == "VAULT_ATTEST"]
    assert stated == [1_000, 5_000, 7_000, 15_000]


@pytest.mark.slow
def test_page_of_a_party_with_many_tokens_reads_the_statements_together(tmp_path: Path) -> None:
    chain = chainsim.run(measure.write("tokens", 6, tmp_path), out=tmp_path / "runs").chain
    with patch.object(reserves, "statement_of", wraps=reserves.statement_of) as read:
        chain.find("bank-a")
    assert read.call_count in range(6, 13)  # Reading them for each token would take 36.


def test_planning_enters_each_change_of_settings_a_fixed_number_of_times() -> None:
    def entries(count: int) -> int:
        with patch.object(Register, "enter", autospec=True, side_effect=Register.enter) as enter:
            _loaded(workloads.epochs(count))
        return enter.call_count

    assert 0 < entries(20) <= 5 * entries(5)


@pytest.mark.slow
def test_check_of_a_cluster_goes_through_its_faults_once() -> None:
    cluster = Cluster(_listed(2))
    with cluster.crash("v3"):
        cluster.run_for("2s")
    with patch.object(measures, "fault_periods", wraps=measures.fault_periods) as listed:
        cluster.check()
    assert listed.call_count == 1
