"""Obligations of late and failed settlements, compared with amounts that are computed by hand."""

from collections.abc import Callable
from datetime import date
from typing import Any

import pytest

from chainsim.checks.base import CheckResult
from chainsim.checks.money import auctions
from chainsim.explore.sweep.ledger_run import run_on_ledger
from chainsim.results.figures.run_result import RunResult
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.rows import issuer, offers
from chainsim.runs.build import build
from nodes.ledger.issuance import auction_book
from nodes.ledger.versions import LATEST_RULES
from scenarios.schema import Scenario
from tests.simulation.stories.money_stories import (
    COUPONS,
    FLOATER,
    auction,
    bid,
    offer,
    step,
    story,
    trade,
)

pytestmark = pytest.mark.slow


def owed(result: RunResult, kind: str) -> list[tuple[object, ...]]:
    """(outcome, creditor, amount) of each obligation of one kind."""
    return [
        (batch.outcome, batch.sides(account)[1], amount)
        for batch in result.owed
        if batch.kind == kind
        for account, amount in batch.amounts.items()
    ]


@pytest.mark.parametrize(
    ("accepted", "settles", "outcome", "due"),
    [
        (3, 5, "on-time", date(2026, 3, 2)),
        (3, 12, "late", date(2026, 3, 2)),
        (12, None, "unpaid", date(2026, 3, 3)),
        (41, 43, "on-time", None),
    ],
    ids=["the same day", "the next day", "never", "after the last day"],
)
def test_an_undated_trade_is_due_on_the_day_of_its_acceptance(
    accepted: int, settles: int | None, outcome: str, due: date | None
) -> None:
    result = build(story(COUPONS, trade("10000.00 USD B", "10290.00 USD", accepted, settles))).run()
    assert [(it.outcome, it.due.date) for it in result.owed if it.kind == "trade"] == [
        (outcome, due)
    ]


def test_lapsed_subscription_reports_its_error_code_and_is_refunded() -> None:
    freeze = step(8, "pvara", "FREEZE", 'account = "ann/a", order = "court 7"')
    result = build(story(COUPONS, offer(12), freeze)).run()
    assert [it.reason for it in result.obligations.worst] == ["lapsed: E_FROZEN"]
    assert owed(result, "refund") == [("on-time", "ann/a", 1_029_834)]  # 10,000 + 300 x 180/181


def check(result: RunResult) -> CheckResult:
    return next(it for it in result.checks if it.name == "obligations")


def late_offer(*settings: str) -> Scenario:
    return story(COUPONS, offer(32), settings=settings)


def late_auction(*settings: str) -> Scenario:
    return story(COUPONS, auction(bid("bank-b", 10_000), 32), settings=settings)


def late_buyback(*settings: str) -> Scenario:
    return story(COUPONS, offer(32, buyback=True), settings=settings)


def fixed_after_allotment(*settings: str) -> Scenario:
    fixing = step(8, "sbp", "RATE_FIX", 'series = "B", number = 2, rate = 5.5')
    sale = auction(bid("bank-b", 1_000_000), 12, 1_000_000)
    return story(COUPONS, fixing, sale, series=FLOATER, settings=settings)


@pytest.mark.parametrize(("make", "buyer"), [(late_offer, "ann/a"), (late_auction, "bank-b/a")])
def test_coupon_owed_to_the_buyer_of_a_late_settled_issue_is_reported_as_late(
    make: Callable[[], Scenario], buyer: str
) -> None:
    result = build(make()).run()
    assert owed(result, "coupon") == [("on-time", "bank-a/a", 30_000), ("late", buyer, 30_000)]
    assert (result.ok, check(result).judged, check(result).notes) == (True, True, ())


@pytest.mark.parametrize(("settles", "outcome"), [(32, "late"), (None, "unpaid")])
def test_an_overdue_buy_back_owes_the_interest_since_the_last_coupon(
    settles: int | None, outcome: str
) -> None:
    result = build(story(COUPONS, offer(settles, buyback=True))).run()
    assert owed(result, "buy-back") == [(outcome, "bank-a/a", 1_000_163)]  # 10,000 + 300 x 1/184
    assert result.ok


def test_a_market_claim_that_is_paid_in_cash_is_an_obligation() -> None:
    result = build(story(COUPONS, trade("10000.00 USD B", "10290.00 USD", 3, 32))).run()
    assert (owed(result, "claim"), result.ok) == ([("on-time", "bank-b/a", 30_000)], True)


@pytest.mark.parametrize(("version", "cents"), [(LATEST_RULES, 100_262_500), (2, 100_412_500)])
def test_allotment_obligation_shows_the_cash_amount_that_was_actually_paid(
    version: int, cents: int
) -> None:
    """27 days of 360 at 3.5 %, or under earlier rules at the 5.5 % of the later fixing."""
    result = build(fixed_after_allotment(f"genesis.rules_version={version}")).run()
    assert (owed(result, "allotment"), result.ok) == ([("on-time", "mof/cash", cents)], True)
    note = "cash of bank-b/a by -1,004,125.00 USD, but its obligations by -1,002,625.00 USD"
    assert [note in it for it in check(result).notes] == [True] * (version == 2)


def test_a_floating_coupon_without_a_fixing_is_noted() -> None:
    result = build(story(COUPONS, series=FLOATER)).run()
    assert owed(result, "coupon") == [("on-time", "bank-a/a", 2_722)]  # 10,000 x 3.5 % x 28/360
    assert check(result).notes == (
        "the rate fixing for coupon 2 of B is missing, so the previous rate applies",
    )


def unlisted_late_coupons(patch: pytest.MonkeyPatch) -> None:
    paid = issuer.paid
    patch.setattr(issuer, "paid", lambda books, it: paid(books, [i for i in it if not i.is_claim]))


def buyback_priced_at_opening(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(offers, "buyback_price", lambda books, offer, today: offer.price)


def interest_at_settlement(patch: pytest.MonkeyPatch) -> None:
    """Ledger and audit both charge the later fixing, as under rules version 2."""
    settle, cost_of = auction_book.Quotes.__init__, auctions._delivery

    def quotes(self: Any, series: Any, auction: Any) -> None:
        settle(self, series, auction)
        self._series = series

    def delivery(books: Any, auction: Any, entry: Any) -> Any:
        auction.opened = auction.security.terms
        return cost_of(books, auction, entry)

    patch.setattr(auction_book.Quotes, "__init__", quotes)
    patch.setattr(auctions, "_delivery", delivery)


def unlisted_refunds(patch: pytest.MonkeyPatch) -> None:
    of_shares = offers.allotment_and_refund_rows

    def without(*arguments: Any) -> list[Movement]:
        return [it for it in of_shares(*arguments) if it.kind != "refund"]

    patch.setattr(offers, "allotment_and_refund_rows", without)


def cancelled_offer(*settings: str) -> Scenario:
    cancel = step(8, "sbp", "OFFER_CLOSE", 'offer = "o", cancel = true')
    return story(COUPONS, offer(12), cancel, settings=settings)


@pytest.mark.parametrize(
    ("bug", "make", "words"),
    [
        (unlisted_late_coupons, late_offer, "by -9,998.34 USD, but its obligations by -10,298.34"),
        (unlisted_late_coupons, late_auction, "AUCTION_SETTLE"),
        (
            buyback_priced_at_opening,
            late_buyback,
            "1.63 USD, but its obligations by 10,298.34",
        ),
        (interest_at_settlement, fixed_after_allotment, "-1,004,125.00 USD, but"),
        (unlisted_refunds, cancelled_offer, "releases 10,298.34 USD of ann/a"),
    ],
)
@pytest.mark.parametrize("version", [LATEST_RULES, 2])
def test_wrong_obligation_fails_only_the_obligations_check_and_only_from_rules_version_3(
    bug: Callable[[pytest.MonkeyPatch], None],
    make: Callable[[str], Scenario],
    words: str,
    version: int,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    bug(monkeypatch)
    result = build(make(f"genesis.rules_version={version}")).run()
    assert words in check(result).detail
    assert [it.name for it in result.checks if not it.ok] == ["obligations"] * (version >= 3)
    assert (result.ok, len(check(result).notes)) == (version == 2, version == 2)


def test_obligations_check_also_works_in_a_run_without_consensus(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert run_on_ledger(late_offer()).found == ()
    unlisted_late_coupons(monkeypatch)
    assert [it.check for it in run_on_ledger(late_offer()).found] == ["obligations"]
