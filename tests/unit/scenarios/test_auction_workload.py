"""The ``auction`` workload: its bids, cut-off and allotments."""

from decimal import Decimal
from pathlib import Path

import pytest

from nodes.ledger.transactions import AuctionAllot, AuctionClose, Bid
from scenarios.loader import ScenarioErrors, load, load_text
from scenarios.workload.auction import Auction, bid_log
from tests.unit.scenarios.bare_market import bodies, plan
from tests.unit.scenarios.files.sovereign_market import AUCTION, BASE

DATA = Path(__file__).parents[3] / "scenarios" / "data"


class TestAuction:
    def test_shipped_bid_log_has_the_published_totals(self) -> None:
        bids = bid_log("pib-51-3y")
        assert len(bids) == 14
        assert sum(bid.amount for bid in bids) == 1_160_100_000_000
        assert bids[0].amount == 100_000_000
        assert bids[13].price_e4 == 949_435

    @pytest.mark.slow
    def test_auction_workload_fills_all_bids_at_the_published_target(self) -> None:
        (close,) = bodies(load("sovereign-day"), "AUCTION_CLOSE")
        assert isinstance(close, AuctionClose)
        assert (close.cutoff_e4, close.amount) == (949_435, 1_160_100_000_000)
        (allot,) = bodies(load("sovereign-day"), "AUCTION_ALLOT")
        assert isinstance(allot, AuctionAllot)
        assert [a.amount for a in allot.allotments] == [b.amount for b in bid_log("pib-51-3y")]

    def test_smaller_target_allots_the_tied_bids_pro_rata(self) -> None:
        scenario = load("sovereign-day", ["workload[1].target=10130000000.00 PKR"])
        (allot,) = bodies(scenario, "AUCTION_ALLOT")
        assert isinstance(allot, AuctionAllot)
        millions = {a.reference: a.amount // 100_000_000 for a in allot.allotments}
        assert (millions[13], millions[14]) == (800, 200)
        assert sum(millions.values()) == 10_130 - 29

    def test_cut_off_and_accept_settings_override_the_computed_auction_result(self) -> None:
        scenario = load("sovereign-day", ["workload[1].cut_off=94.9853"])
        auction = scenario.workload[1]
        assert isinstance(auction, Auction)
        assert auction.decision() == (949_853, 735_100_000_000)
        scenario = load("sovereign-day", ["workload[1].accept=10000000000.00 PKR"])
        auction = scenario.workload[1]
        assert isinstance(auction, Auction)
        assert auction.decision()[1] == 1_000_000_000_000

    def test_auction_workload_that_accepts_no_bids_allots_nothing(self) -> None:
        (allot,) = bodies(load("sovereign-day", ["workload[1].accept=0 PKR"]), "AUCTION_ALLOT")
        assert allot.allotments == ()

    @pytest.mark.parametrize(
        ("settings", "path"),
        [
            (["accept=5000000000 PKR"], "accept"),
            (["target=5000000000 PKR", "cut_off=90"], "cut_off"),
            (['bids=[{amount="100000 PKR", price=95, dealer="pd-x"}]'], "bids[0].dealer"),
        ],
    )
    def test_impossible_allotment_or_unknown_bidder_is_a_scenario_error(self, settings, path):
        with pytest.raises(ScenarioErrors) as caught:
            load("sovereign-day", [f"workload[1].{setting}" for setting in settings])
        assert [error.path for error in caught.value.errors] == [f"workload[1].{path}"]

    @pytest.mark.slow
    def test_bids_go_to_the_dealers_in_turn(self) -> None:
        found = [s.party for s in plan(load("sovereign-day")) if s.type == "BID"]
        assert found == [f"pd-{1 + index % 7}" for index in range(14)]
        bids = bodies(load("sovereign-day"), "BID")
        assert all(isinstance(bid, Bid) and bid.cash_account.endswith("/cash") for bid in bids)


def test_shipped_bid_log_keeps_the_published_row_format() -> None:
    text = (DATA / "pib-51-3y-bids.csv").read_text(encoding="utf-8")
    assert text.splitlines()[13].startswith("13,2000.000,94.9435,11101.000,1898.870")


def test_inline_bids_are_parsed_and_validated() -> None:
    rows = '[{ amount = "1500000000.00 PKR", price = 95.6713 }, { amount = "1.00 PKR", price = 0 }]'
    with pytest.raises(ScenarioErrors, match=r"bids\[1\].price: expected a price"):
        load_text(BASE + AUCTION.replace("FILE", rows))
    made = load_text(BASE + AUCTION.replace("FILE", rows.replace("price = 0", "price = 90")))
    assert made.workload[0].bids[0].price == Decimal("95.6713")
