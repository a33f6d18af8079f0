"""The summary's table of an auction, compared with amounts that are computed by hand."""

from pathlib import Path

import pytest

from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.results.values.money.market import Auction
from chainsim.runs.folder_writing.recorded import run_recorded
from tests.simulation.stories.money_stories import auction, bid, story

pytestmark = pytest.mark.slow

NEW = "issue_date = 2026-03-03, maturity_date = 2027-03-03"
M = 1_000_000


def realised(table: Auction) -> list[str]:
    return [row.figures["realised_pkr_m"].ours for row in table.rows]


def test_auction_settled_late_shows_its_cut_off_rate_both_dates_and_the_cash_paid(
    tmp_path: Path,
) -> None:
    bids = bid("bank-a", 10 * M, "rate = 6.4") + bid("bank-b", 20 * M, "rate = 6.5")
    series = NEW + ', terms = { coupon_type = "fixed", bids = "coupon" }'
    summary = run_recorded(story(auction(bids, 22, 15 * M), series=series), tmp_path, "off")
    [table] = summary.settlement.auctions
    assert table.title == "auc, settled 2026-03-04 (due 2026-03-03)"
    assert (table.totals["cut-off rate"], realised(table)) == ("6.5000", ["10.000", "5.000"])


@pytest.mark.parametrize(
    ("pricing", "second", "wanted"),
    [
        ("multiple", 2, ["1.980", "1.960"]),
        ("uniform", 2, ["1.960", "1.960"]),
        ("multiple", 6, ["1.980", "0.000"]),
    ],
    ids=["own prices", "one price", "a bidder without the cash"],
)
def test_auction_table_shows_the_cash_that_each_bid_paid(
    pricing: str, second: int, wanted: list[str], tmp_path: Path
) -> None:
    bids = bid("bank-a", 2 * M, "price = 99") + bid("bank-b", second * M, "price = 98")
    series = NEW + f', coupon = 5, terms = {{ pricing = "{pricing}" }}'
    scenario = story(auction(bids, 12, (2 + second) * M), series=series)
    [table] = run_recorded(scenario, tmp_path, "off").settlement.auctions
    assert realised(table) == wanted
    assert table.rows[-1].figures["cum_realised_final_pkr_m"].ours == table.totals["paid"]


def test_the_notes_name_accepted_bids_that_rounding_leaves_unsold(tmp_path: Path) -> None:
    bids = bid("bank-a", 6000) + bid("bank-b", 6000)
    # Old version: from rules version 3, such small allotments are rounded to denominations.
    settings = ('genesis.policies.pro_rata_step="5000.00 USD"', "genesis.rules_version=2")
    summary = run_recorded(story(auction(bids, 12, 4000), settings=settings), tmp_path, "off")
    assert realised(summary.settlement.auctions[0]) == ["0.000", "0.000"]
    assert "the auction of B left 4,000.00 USD of accepted bids unsold" in full_verdict(summary)


def test_auction_table_shows_the_exact_price_of_a_bid_quoted_as_a_simple_yield(
    tmp_path: Path,
) -> None:
    series = NEW.replace("2027-03", "2026-06") + ', terms = { bids = "yield", '
    series += 'yield_basis = "simple", day_count = "ACT/360" }'
    scenario = story(auction(bid("bank-a", 10 * M, "rate = 4"), 12, 10 * M), series=series)
    summary = run_recorded(scenario, tmp_path, "off")
    [table] = summary.settlement.auctions
    assert summary.obligations.totals[0].amount == 989_881_214  # 10 million / (1 + 4 % x 92/360)
    assert (realised(table), table.rows[0].figures["accrued_pkr_m"].ours) == (["9.899"], "0.000")
