"""Rules version 13: lifting an order frees all that it froze."""

from datetime import date
from typing import Any

import pytest

from nodes.ledger.settlement.restraint import lifted_accounts
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.coupon_steps import COUPON, LOT, on_record_day, pay_coupon
from tests.unit.ledger.support import COUPON_DAY, MILLION, PIB, money

HOLDER = "exchange-a/main"
CASH = 7 * MILLION


def send(desk: TracedDesk, type_name: str, amount: int, asset: str = PIB.id, **more: Any) -> None:
    fields = {"account": HOLDER, "order": "court", "amount": money(amount, asset)}
    desk.ok("pvara", type_name, **fields | more)


def seize(desk: TracedDesk, amount: int, asset: str = PIB.id) -> None:
    moved = {"source": HOLDER, "target": "dealer-2/main", "amount": money(amount, asset)}
    desk.ok("pvara", "FORCED_TRANSFER", "sbp", order="court", **moved)


def frozen_over_record_date(version: int = 13) -> TracedDesk:
    """The order "court" has frozen all of the holder's bonds, and their coupon is due today."""
    desk = on_record_day(version)
    send(desk, "FREEZE", LOT)
    desk.skip_to(COUPON_DAY)
    return desk


def frozen_cash(desk: TracedDesk) -> int:
    """The holder's frozen cash, once the audit has agreed with everything that the ledger did."""
    assert desk.violations() == {}
    return desk.ledger.balance(HOLDER, "PKR", "frozen")


@pytest.mark.parametrize(("version", "left"), [(12, COUPON), (13, 0)])
@pytest.mark.parametrize("is_paid_first", [True, False])
def test_releasing_a_holding_releases_its_coupon(version, left, is_paid_first) -> None:
    desk = frozen_over_record_date(version)
    if is_paid_first:
        pay_coupon(desk)
    send(desk, "UNFREEZE", LOT)
    if not is_paid_first:
        pay_coupon(desk)
    assert frozen_cash(desk) == left
    assert not desk.ledger.values("frozen-coupons")


def test_coupon_stays_frozen_until_the_last_of_the_holding_is_released() -> None:
    desk = frozen_over_record_date()
    pay_coupon(desk)
    send(desk, "UNFREEZE", LOT // 2)
    assert frozen_cash(desk) == COUPON
    send(desk, "UNFREEZE", LOT // 2)
    assert frozen_cash(desk) == 0


@pytest.mark.parametrize(
    ("releases", "left"),
    [
        ([(LOT, PIB.id)], CASH),
        ([(CASH, "PKR")], COUPON),
        ([(CASH, "PKR"), (LOT, PIB.id)], 0),
        ([(CASH + 1, "PKR"), (LOT, PIB.id)], 0),
        ([(1, "PKR"), (LOT, PIB.id)], CASH - 1),
    ],
)
def test_cash_that_the_order_named_is_released_apart_from_coupons(releases, left) -> None:
    desk = frozen_over_record_date()
    send(desk, "FREEZE", CASH, "PKR")
    pay_coupon(desk)
    for amount, asset in releases:
        send(desk, "UNFREEZE", amount, asset)
    assert frozen_cash(desk) == left


def test_another_orders_share_of_the_coupon_stays_frozen() -> None:
    desk = on_record_day(13)
    send(desk, "FREEZE", LOT // 2)
    send(desk, "FREEZE", LOT // 4, order="tax")
    desk.skip_to(COUPON_DAY)
    send(desk, "UNFREEZE", LOT // 2)
    pay_coupon(desk)
    assert frozen_cash(desk) == COUPON // 4


def test_seized_coupon_is_not_released_again() -> None:
    desk = frozen_over_record_date()
    pay_coupon(desk)
    seize(desk, COUPON - 1, "PKR")
    send(desk, "FREEZE", CASH, "PKR")
    send(desk, "UNFREEZE", LOT)
    assert frozen_cash(desk) == CASH


def test_releasing_the_proceeds_of_a_redemption_releases_its_coupons() -> None:
    desk = frozen_over_record_date()
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(3 * LOT))
    desk.skip_to(date(2023, 8, 21))
    for number in range(2, 7):
        desk.ok("sbp", "COUPON_DECLARE", series=PIB.id, number=number)
        desk.ok("sbp", "COUPON_PAY", series=PIB.id, number=number)
    desk.ok("sbp", "REDEEM", series=PIB.id)
    assert frozen_cash(desk) == LOT + 5 * COUPON
    send(desk, "UNFREEZE", LOT, "PKR")
    assert frozen_cash(desk) == 0


@pytest.mark.parametrize("target", [{"party": "exchange-a"}, {"account": HOLDER}])
def test_lifting_without_an_amount_frees_all_of_that_order_only(target) -> None:
    desk = frozen_over_record_date()
    pay_coupon(desk)
    send(desk, "FREEZE", CASH, "PKR")
    send(desk, "FREEZE", 1, "PKR", order="tax")
    desk.ok("sbp", "FREEZE", account=HOLDER, amount=money(2), order="court")
    desk.ok("pvara", "FREEZE", account=HOLDER, order="court")
    receipt = desk.ok("pvara", "UNFREEZE", order="court", **target)
    assert lifted_accounts(receipt.data) == ([HOLDER] if "party" in target else [])
    assert desk.do("pvara", "UNFREEZE", order="court", **target).code == "E_NO_ORDER"
    assert (frozen_cash(desk), desk.ledger.balance(HOLDER, PIB.id)) == (3, LOT)
    assert not desk.ledger.values("frozen")


def test_lifting_from_one_account_leaves_the_freeze_of_its_owner() -> None:
    desk = frozen_over_record_date()
    desk.ok("pvara", "FREEZE", party="exchange-a", order="court")
    desk.ok("pvara", "UNFREEZE", account=HOLDER, order="court")
    assert (frozen_cash(desk), len(desk.ledger.values("frozen"))) == (0, 1)


def test_lifting_frees_the_unpaid_coupon_of_seized_bonds() -> None:
    desk = frozen_over_record_date()
    seize(desk, LOT)
    desk.ok("pvara", "UNFREEZE", party="exchange-a", order="court")
    pay_coupon(desk)
    assert frozen_cash(desk) == 0


def test_lifting_frees_a_coupon_that_was_frozen_under_earlier_rules() -> None:
    desk = frozen_over_record_date(12)
    pay_coupon(desk)
    assert desk.do("pvara", "UNFREEZE", party="exchange-a", order="court").code == "E_NO_ORDER"
    desk.ok("node-1", "RULES_UPGRADE", "node-2", "node-3", "node-4", version=13)
    desk.ok("pvara", "UNFREEZE", party="exchange-a", order="court")
    assert frozen_cash(desk) == 0
