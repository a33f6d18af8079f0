"""Ledger, second model and checks agree on who gets a coupon, whatever straddles a record date."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from chainsim.simulation.swaps import swapped
from nodes.ledger.servicing import days
from nodes.ledger.settlement import entitlement, restraint
from scenarios.rng import Stream
from tests.properties.record_dates import RecordDates
from tests.simulation.broken_guards import Patch, claims_forgotten, late_issues_lose

JUDGES = ("entitlements", "coupons", "delivery-versus-payment", "conservation", "restraints")


def walk(seed: int, count: int) -> RecordDates:
    """So many acts, one to a block; then the checks read the trace."""
    both, stream = RecordDates(), Stream(seed, "walk")
    for _ in range(count):
        both.block([both.act(stream)], 1 + stream.below(2_000))
    for check in JUDGES:
        result = both.told.verdict(check)
        assert result.ok, result.detail
    return both


def test_they_agree_and_claims_were_settled() -> None:
    claimed = {
        receipt.type
        for seed in range(4)
        for receipt in walk(seed, 400).desk.receipts
        for name, _ in receipt.data
        if name.startswith("claim")
    }
    assert claimed == {"DVP_SETTLE", "AUCTION_SETTLE"}


def test_they_agree_on_trades_that_outlive_their_series() -> None:
    both = walk(5, 500)
    sold = {value for r in both.desk.receipts for name, value in r.data if name == "transformed"}
    statuses = {both.desk.ledger.get("dvp", id_).status for id_ in sold}
    assert statuses >= {"SETTLED", "CANCELLED"}


def no_claims() -> Patch:
    return swapped((days, "close_day", lambda act, day: None))


def frozen_now() -> Patch:
    """The orders that count are today's."""

    def frozen(income: entitlement.Income, account: str) -> tuple[int, object]:
        orders = restraint.orders_on(income._act, account, income.series.id)
        return (income.owed(account) if orders else 0), orders

    return swapped((entitlement.Income, "frozen", frozen))


@pytest.mark.parametrize("broken", [no_claims, claims_forgotten, late_issues_lose, frozen_now])
def test_a_broken_ledger_differs(broken: Callable[[], Patch]) -> None:
    with broken(), pytest.raises(AssertionError):
        for seed in range(12):
            walk(seed, 400)
