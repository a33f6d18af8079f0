"""The opening paragraph mentions unsettled auctions and late answers."""

from __future__ import annotations

from msgspec.structs import replace

from chainsim.report.comparison_words import in_words
from chainsim.report.narrative import narrative
from chainsim.report.wording.names import Names
from chainsim.results.values.money.market import Auction, AuctionRow, LateBid, Settlement
from tests.unit.report.summaries import FORKED, PASSED, QUIET, STUCK, banner


def test_narrative_mentions_unsettled_auctions_and_lapsed_bids() -> None:
    row = AuctionRow(bid="1", bidder="a", price="", amount="", allotted="", figures={})
    unsettled = Auction(series="PIB", title="", state="ALLOTTED", source="", rows=(row,))
    unpaid = replace(unsettled, state="SETTLED", rows=(row, replace(row, outcome="lapsed")))
    run = replace(QUIET, settlement=Settlement(auctions=(unsettled, unpaid)))
    assert "An auction of PIB was not settled" in banner(run)
    assert "1 winning bid lapsed" in banner(run)


def test_remarks_give_the_extension_of_an_auction_and_name_late_bidders() -> None:
    auction = Auction(series="PIB", title="", state="SETTLED", source="", rows=())
    late = LateBid(bid="1", bidder="a", accepted=False)
    auction = replace(auction, extended_us=600_000_000, late_bids=(late,))
    remarks = "; ".join(Names(QUIET, {"a": "Bank A"}).remarks(auction))
    assert "extended by 10 min; 1 bid of Bank A missed the auction of PIB" in remarks


def test_narrative_mentions_answers_after_the_end_only_if_liveness_passed() -> None:
    late = replace(STUCK, checks=PASSED, settling_us=30_000_000)
    assert "within another 30 s" in narrative(late).answered
    assert "another" not in narrative(replace(late, checks=STUCK.checks)).answered


def test_narrative_does_not_count_never_sent_transactions_as_answered_later() -> None:
    unsent = replace(STUCK, checks=PASSED, settling_us=1, figures={"transactions_never_sent": 28})
    affected = narrative(unsent).answered
    assert "28 still waited at the end" in affected
    assert "another" not in affected


def test_a_comparison_does_not_hide_a_fork_that_both_runs_have() -> None:
    assert "ownership is uncertain" in in_words("ab", [FORKED, FORKED], [])
