"""The summary and the report of a programme of auctions in another currency than the rupee."""

import pytest
from rich.console import Console

import chainsim
from chainsim.report.pages.tables import bid_column_headings
from chainsim.report.terminal.timeline import workload_rows
from chainsim.report.terminal.timeline_chart import timeline
from chainsim.report.wording.settlements.obligations import result
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load_text
from tests.unit.cli.printed import full
from tests.unit.scenarios.bill_programme import TEXT

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def summary(tmp_path_factory):
    """Four auctions, of which the bidder can pay for three."""
    cash = 'genesis.accounts[1].balance=["3000000.00 USD"]'
    settings = [cash, "consensus.signatures=fast", "duration=2027-02-23T15:00:00"]
    scenario = load_text(TEXT.replace("2027-02-16", "2027-05-04"), overrides=settings)
    return run_recorded(scenario, tmp_path_factory.mktemp("runs"), "off")


@pytest.fixture
def auctions(summary):
    return summary.settlement.auctions


def test_summary_has_a_row_for_each_auction_and_bids_only_for_the_failed_one(summary):
    text = " ".join(full(summary).split())
    assert "BILL-03 settled USD 1.000 0.990 99.0000 3.9960 BILL-04 unsold USD" in text
    assert text.count("Auction BILL") == text.count("in millions of USD") == 1
    assert "Auction BILL-04" in text


def test_chart_of_the_plan_has_one_row_for_all_auctions():
    _, row = workload_rows(load_text(TEXT))
    assert (row.label, row.note) == ("4 auctions", "20 transactions")


def test_report_headings_name_the_currency_of_the_series_and_the_keys_stay(auctions):
    headings = bid_column_headings(auctions[0])
    assert headings["realised_pkr_m"] == "realised USD m"
    assert "pkr" not in " ".join(headings.values()).lower()


def test_chart_of_real_days_has_dates_and_the_period_of_a_fault():
    crash = 'faults=[{kind="crash", node="v1", at=2027-02-05T13:10:00, for="70h"}]'
    console = Console(width=120, record=True)
    console.print(timeline(load_text(TEXT, overrides=[crash]), 120, plain=True))
    text = console.export_text()
    assert text.split()[:2] == ["2027-02-01", "2027-02-08"]
    assert "v1, 2027-02-05 13:10 to 2027-02-08 11:10" in text


def capped(dollars):
    """A run of two auctions, each of which is worth 1,428,571.428... USD."""
    settings = [
        'genesis.accounts[1].balance=["3000000.00 EUR"]',
        f"genesis.policies.programme_cap={dollars}.00 USD",
        "workload[0].per_usd={EUR=0.7}",
        "workload[1].repeat.count=2",
        "validators=1",
        "consensus.signatures=fast",
        "duration=2027-02-09T18:00:00",
    ]
    return chainsim.run(load_text(TEXT.replace("USD", "EUR"), overrides=settings)).summary


def test_a_repetition_above_the_cap_names_its_entry_the_cap_and_the_total_of_the_check():
    refused = capped(2_000_000)
    (line,) = (it for it in refused.expectations if "E_CAP" in it.got)
    assert line.name == "workload[1] (weekly-02) AUCTION_SETTLE of central"
    (row,) = refused.money.details.worst
    assert result(row) == "unpaid for 3 h: refused at the programme's cap (E_CAP)"
    (check,) = (it for it in capped(3_000_000).checks if it.name == "programme-cap")
    assert "2,857,142.86 USD" in line.got
    assert "2,857,142.86 USD" in check.detail
