"""The summary mentions unsettled auctions and late answers."""

from msgspec.structs import replace

from chainsim.report.comparison.comparison_words import comparison_text
from chainsim.report.wording.names import Names
from chainsim.results.values.money.market import Auction, AuctionRow, LateBid, Settlement
from tests.unit.cli.printed import full, told
from tests.unit.report.summaries import FORKED, PASSED, QUIET, STUCK


def test_summary_mentions_unsettled_auctions_and_lapsed_bids() -> None:
    row = AuctionRow(bid="1", bidder="a", price="", amount="", allotted="", figures={})
    unsettled = Auction(series="PIB", title="", state="ALLOTTED", source="", rows=(row,))
    unpaid = replace(unsettled, state="SETTLED", rows=(row, replace(row, outcome="lapsed")))
    run = replace(QUIET, settlement=Settlement(auctions=(unsettled, unpaid)))
    assert "auction PIB: not settled |" in told(run)
    assert "auction PIB: 1 winning bid lapsed |" in told(run)


def test_remarks_give_the_extension_of_an_auction_and_name_late_bidders() -> None:
    auction = Auction(series="PIB", title="", state="SETTLED", source="", rows=())
    late = LateBid(bid="1", bidder="a", accepted=False)
    auction = replace(auction, extended_us=600_000_000, late_bids=(late,))
    remarks = "; ".join(Names(QUIET, {"a": "Bank A"}).remarks(auction))
    assert "extended by 10 min; 1 bid of Bank A missed the auction of PIB" in remarks


def test_summary_mentions_answers_after_the_end() -> None:
    late = replace(STUCK, checks=PASSED, settling_us=30_000_000)
    assert "went on for 30 s after its end to settle what was open" in full(late)
    assert "went on for" not in full(STUCK)


def test_summary_does_not_count_never_sent_transactions_as_answered_later() -> None:
    unsent = replace(STUCK, checks=PASSED, settling_us=1, figures={"transactions_never_sent": 28})
    assert "with 12 of 40 user transactions final |" in told(unsent)
    assert "note 28 transactions could never be sent |" in told(unsent)


def test_a_comparison_does_not_hide_a_fork_that_both_runs_have() -> None:
    assert "ownership is uncertain" in comparison_text("ab", [FORKED, FORKED], [])
