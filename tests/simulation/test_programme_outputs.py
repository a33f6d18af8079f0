"""The summary and the report of a programme of auctions in another currency than the rupee."""

import pytest
from rich.console import Console

from chainsim.report.tables import figure_names
from chainsim.runs.recorded import run_recorded
from chainsim.terminal.auction import auction_sections
from chainsim.terminal.timeline import loads
from scenarios.loader import load_text
from tests.unit.scenarios.test_programmes import TEXT


@pytest.fixture(scope="module")
def auctions(tmp_path_factory):
    """Four auctions, of which the bidder can pay for three."""
    cash = 'genesis.accounts[1].balance=["3000000.00 USD"]'
    settings = [cash, "consensus.signatures=fast", "duration=2027-02-23T15:00:00"]
    scenario = load_text(TEXT.replace("2027-02-16", "2027-05-04"), overrides=settings)
    return run_recorded(scenario, tmp_path_factory.mktemp("runs"), "off").settlement.auctions


def test_summary_has_a_row_for_each_auction_and_bids_only_for_the_failed_one(auctions):
    console = Console(width=80, record=True)
    console.print(*auction_sections(auctions, "+", "-"))
    text = " ".join(console.export_text().split())
    assert "BILL-03 settled USD 1.000 0.990 99.0000 BILL-04 unsold USD" in text
    assert text.count("Auction BILL") == text.count("in millions of USD") == 1
    assert "Auction BILL-04" in text


def test_chart_of_the_plan_has_one_row_for_all_auctions():
    _, row = loads(load_text(TEXT))
    assert (row.label, row.note) == ("4 auctions", "20 transactions")


def test_report_headings_name_the_currency_of_the_series_and_the_keys_stay(auctions):
    headings = figure_names(auctions[0])
    assert headings["realised_pkr_m"] == "realised USD m"
    assert "pkr" not in " ".join(headings.values()).lower()
