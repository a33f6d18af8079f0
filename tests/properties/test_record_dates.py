"""The ledger, the reference model and the checks agree on coupons around record dates."""

from collections.abc import Callable

import pytest

from chainsim.simulation.patching import swapped
from nodes.ledger.servicing import days
from nodes.ledger.settlement import entitlement, restraint
from tests.properties.record_dates import walk
from tests.simulation.shipped.broken_guards import Patch, claims_forgotten, late_issues_lose

pytestmark = pytest.mark.slow


def test_ledger_matches_the_model_on_coupon_claims_of_trades_and_auctions() -> None:
    claimed = {
        receipt.type
        for seed in range(4)
        for receipt in walk(seed, 400).desk.receipts
        for name, _ in receipt.data
        if name.startswith("claim")
    }
    assert claimed == {"DVP_SETTLE", "AUCTION_SETTLE"}


def test_ledger_matches_the_model_on_trades_pending_at_redemption() -> None:
    both = walk(5, 500)
    sold = {value for r in both.desk.receipts for name, value in r.data if name == "transformed"}
    statuses = {both.desk.ledger.get("dvp", id_).status for id_ in sold}
    assert statuses >= {"SETTLED", "CANCELLED"}


def no_claims() -> Patch:
    return swapped((days, "create_market_claims", lambda act, day: None))


def frozen_now() -> Patch:
    """A mutant that freezes coupons by today's orders instead of those at the record date."""

    def frozen(income: entitlement.Income, account: str) -> tuple[int, object]:
        orders = restraint.orders_on(income._ctx, account, income.series.id)
        return (income.owed(account) if orders else 0), orders

    return swapped((entitlement.Income, "frozen", frozen))


@pytest.mark.acceptance
@pytest.mark.parametrize("broken", [no_claims, claims_forgotten, late_issues_lose, frozen_now])
def test_random_walks_detect_coupon_entitlement_mutants(broken: Callable[[], Patch]) -> None:
    with broken(), pytest.raises(AssertionError):
        for seed in range(12):
            walk(seed, 400)
