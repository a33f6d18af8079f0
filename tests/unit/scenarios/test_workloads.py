"""Workloads: pure functions from genesis and seed to submissions in order of time."""

from __future__ import annotations

import datetime
import math
import statistics
from collections import Counter
from functools import partial
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from nodes.ledger.transactions import (
    AuctionAllot,
    AuctionClose,
    Bid,
    CashMint,
    DayOpen,
    DvpPropose,
    FxFixing,
    Money,
    Transfer,
    decode,
)
from scenarios.keys import Keys
from scenarios.loader import ScenarioErrors, load, load_text, shipped
from scenarios.schema import Scenario
from scenarios.workload.auction import Auction, bid_log
from scenarios.workload.bodies import read_body
from tests.unit.scenarios.bare_market import blocks_of, number, plan

DATA = Path(__file__).parents[3] / "scenarios" / "data"


def bodies(scenario: Scenario, type_name: str) -> list[object]:
    found: list[object] = []
    for submission in plan(scenario):
        transaction = decode(submission.operation)
        assert transaction is not None, submission
        assert transaction.type == submission.type
        if transaction.type == type_name:
            found.append(transaction.body)
    return found


@pytest.mark.parametrize("name", shipped())
def test_workload_plans_are_deterministic_sorted_by_time_and_end_within_the_duration(
    name: str,
) -> None:
    scenario = load(name)
    first = plan(scenario)
    comparable = partial(replace, revised=None)  # functions are equal only to themselves
    assert [*map(comparable, first)] == [*map(comparable, plan(scenario))]
    times = [submission.at_us for submission in first]
    assert times == sorted(times)
    assert times[-1] < scenario.duration


def test_request_numbers_count_from_1_for_each_client() -> None:
    numbers: dict[str, list[int]] = {}
    for submission, count in number(iter(plan(load("sovereign-day")))):
        numbers.setdefault(submission.party, []).append(count)
    assert all(counts == list(range(1, len(counts) + 1)) for counts in numbers.values())


@pytest.mark.slow
def test_cash_of_the_national_day_is_scarce_but_settles_everything_without_faults() -> None:
    scenario = load("national-day", ["workload[0].fx_after=1h"])
    blocks = blocks_of(scenario, interval_us=60_000_000)
    receipts = [each for block in blocks for each in (*block.receipts, *block.system_receipts)]
    types = Counter(receipt.type for receipt in receipts)
    assert {receipt.code for receipt in receipts} == {"OK"}
    assert types["PAYMENT_QUEUE"] == types["PAYMENT_SETTLE"] == 15_000
    assert types["AUCTION_SETTLE"] == types["COUPON_PAY"] == 1
    delayed = sum(
        int(dict(receipt.data)["queued_us"]) > 0
        for receipt in receipts
        if receipt.type == "PAYMENT_SETTLE"
    )
    assert 200 < delayed < 2_000


def transfers(**changes: str) -> Scenario:
    settings = "".join(f"{name} = {value}\n" for name, value in changes.items())
    return load_text(
        'name = "t"\nduration = "30s"\nvalidators = 4\n[[workload]]\nkind = "transfers"\n'
        + settings
    )


class TestTransfers:
    def test_transfers_are_evenly_spaced_from_start_to_stop(self) -> None:
        scenario = transfers(rate='"3/s"', start='"2s"', stop='"5s"')
        times = [submission.at_us for submission in plan(scenario)]
        assert times == [2_000_000 + k * 1_000_000 // 3 for k in range(9)]

    def test_fractional_transfer_interval_accumulates_no_rounding_error(self) -> None:
        scenario = transfers(rate='"7/m"', start='"0s"', stop='"30s"')
        assert [s.at_us for s in plan(scenario)] == [0, 8_571_428, 17_142_857, 25_714_285]

    def test_log_normal_amounts_span_six_standard_deviations(self) -> None:
        scenario = transfers(
            rate='"200/s"', stop='"11s"', amounts='"log-normal"', largest='"1000000.00 PKR"'
        )
        sent = [body for body in bodies(scenario, "TRANSFER") if isinstance(body, Transfer)]
        digits = [math.log10(body.amount.amount / 100) for body in sent]
        assert 0 <= min(digits) < max(digits) <= 6
        assert statistics.median(digits) == pytest.approx(3, abs=0.1)
        assert statistics.stdev(digits) == pytest.approx(1, abs=0.05)

    def test_zipf_shares_weight_payers_and_payees_alike(self) -> None:
        between = '["dealer-a/cash", "dealer-b/cash", "dealer-c/cash"]'
        scenario = transfers(rate='"240/s"', stop='"11s"', shares='"zipf"', between=between)
        sent = [body for body in bodies(scenario, "TRANSFER") if isinstance(body, Transfer)]
        pairs = Counter(body.source[7] + body.target[7] for body in sent)
        expected = {"ab": 600, "ba": 600, "ac": 400, "ca": 400, "bc": 200, "cb": 200}
        assert pairs == pytest.approx(expected, abs=50)

    def test_transfers_use_only_the_configured_amounts_and_accounts(self) -> None:
        scenario = transfers(
            rate='"50/s"',
            stop='"9s"',
            between='["dealer-a/cash", "dealer-c/cash"]',
            smallest='"0.01 PKR"',
            largest='"0.03 PKR"',
        )
        found = bodies(scenario, "TRANSFER")
        assert len(found) == 400
        pairs = set()
        for body in found:
            assert isinstance(body, Transfer)
            assert 1 <= body.amount.amount <= 3
            assert body.amount.asset == "PKR"
            pairs.add((body.source, body.target))
        accounts = ("dealer-a/cash", "dealer-c/cash")
        assert pairs == {accounts, accounts[::-1]}

    def test_another_seed_gives_other_transfers(self) -> None:
        scenario = transfers(rate='"5/s"', stop='"9s"')
        other = msgspec.structs.replace(scenario, seed=2)
        assert plan(scenario) != plan(other)

    def test_appending_a_workload_does_not_change_earlier_workloads(self) -> None:
        one = transfers(rate='"5/s"', stop='"9s"')
        twice = msgspec.structs.replace(one, workload=(*one.workload, *one.workload))
        alone = {s.operation for s in plan(one)}
        with_other = [s for s in plan(twice) if s.path.startswith("workload[0]")]
        assert [s.operation for s in with_other] == [s.operation for s in plan(one)]
        others = {s.operation for s in plan(twice) if s.path.startswith("workload[1]")}
        assert alone != others


class TestAuction:
    def test_shipped_bid_log_has_the_published_totals(self) -> None:
        bids = bid_log("pib-51-3y")
        assert len(bids) == 14
        assert sum(bid.amount for bid in bids) == 1_160_100_000_000
        assert bids[0].amount == 100_000_000
        assert bids[13].price_e4 == 949_435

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

    def test_bids_go_to_the_dealers_in_turn(self) -> None:
        found = [s.party for s in plan(load("sovereign-day")) if s.type == "BID"]
        assert found == [f"pd-{1 + index % 7}" for index in range(14)]
        bids = bodies(load("sovereign-day"), "BID")
        assert all(isinstance(bid, Bid) and bid.cash_account.endswith("/cash") for bid in bids)


class TestDays:
    TEXT = """
name = "d"
duration = "100s"
validators = 4
[calendar]
start = 2021-03-22
day = "20s"
[genesis]
calendar = "pakistan-2021"
[[workload]]
kind = "days"
pkr_per_usd = 157.1
"""

    def test_days_workload_skips_holidays_and_fixes_the_rate_after_each_opening(self) -> None:
        scenario = load_text(self.TEXT)
        opened = bodies(scenario, "DAY_OPEN")
        # 23 March is Pakistan Day; 27 and 28 are a weekend.
        expected = [22, 24, 25, 26, 29]
        assert opened == [DayOpen(date=datetime.date(2021, 3, day)) for day in expected]
        fixed = bodies(scenario, "FX_FIX")
        assert fixed[1] == FxFixing(date=datetime.date(2021, 3, 24), rate_e4=1_571_000)
        times = [s.at_us for s in plan(scenario) if s.type == "DAY_OPEN"]
        assert times == [500_000 + k * 20_000_000 for k in range(5)]

    def test_count_limits_the_number_of_opened_days(self) -> None:
        scenario = load_text(self.TEXT, overrides=["workload[0].count=2"])
        assert len(bodies(scenario, "DAY_OPEN")) == 2


class TestBodies:
    KEYS = Keys(1, "fast")

    def read(self, type_name: str, **fields: object) -> object:
        found: list[str] = []
        body = read_body(type_name, fields, self.KEYS, lambda path, _: found.append(path))
        assert (body is None) == bool(found)
        return body if body is not None else found

    def test_money_times_and_decimals_become_the_ledgers_integers(self) -> None:
        assert self.read("CASH_MINT", account="a", amount="1.50 PKR") == CashMint(
            account="a", amount=Money("PKR", 150)
        )
        close = self.read("AUCTION_CLOSE", auction="a", cutoff="94.9435", amount="10.00 PKR")
        assert close == AuctionClose(auction="a", cutoff_e4=949_435, amount=1000)
        leg = {"source": "a", "target": "b", "amount": "5 PIB"}
        dvp = self.read(
            "DVP_PROPOSE", id="d", counterparty="b", delivery=leg, payment=leg, deadline="30s"
        )
        assert isinstance(dvp, DvpPropose)
        assert dvp.deadline_us == 30_000_000
        assert dvp.delivery.amount == Money("PIB", 5)

    def test_all_errors_in_a_transaction_body_are_reported(self) -> None:
        assert self.read("CASH_MINT", acount="a", amount="1.505 PKR") == [
            "body.acount",
            "body.amount",
            "body.account",
        ]
        assert self.read("CASH_MINT", account="a", amount="0.00 PKR") == ["body.amount.amount"]
        assert self.read("NOTHING") == ["tx"]
        leg = {"source": "a", "target": "b", "amount": "5 PIB"}
        wrong = self.read(
            "DVP_PROPOSE", id=1, counterparty="b", delivery=leg, payment={}, deadline=-1
        )
        legs = [f"body.payment.{name}" for name in ("source", "target", "amount")]
        assert wrong == ["body.id", *legs]

    def test_omitted_public_key_defaults_to_the_partys_derived_key(self) -> None:
        body = self.read("PARTY_REGISTER", id="investor-1", role="investor")
        assert body.public_key == self.KEYS.party("investor-1").public_key  # type: ignore[attr-defined]


def test_shipped_bid_log_keeps_the_published_row_format() -> None:
    text = (DATA / "pib-51-3y-bids.csv").read_text(encoding="utf-8")
    assert text.splitlines()[13].startswith("13,2000.000,94.9435,11101.000,1898.870")
