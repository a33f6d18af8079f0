"""The coupons and entitlements checks detect wrong amounts, holders and repeated payments."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from nodes.ledger.values.market_records import Upcoming
from nodes.ledger.values.receipts import Posting, Receipt
from tests.unit.checks.ledger_story import TracedDesk, with_postings
from tests.unit.ledger.support import COUPON_DAY, GENESIS, MILLION, RECORD_DAY, money

STARTS_LATE = replace(GENESIS, first_business_day=RECORD_DAY)
COUPON = {"series": "pib-51-3y", "number": 2}


def paid() -> TracedDesk:
    """Sales on both sides of the record date's close, and the coupon in two pages."""
    desk = TracedDesk(STARTS_LATE)
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(100 * MILLION))
    sale = {"source": "exchange-a/main", "target": "exchange-b/main"}
    desk.open_day(RECORD_DAY)
    desk.ok("exchange-a", "TRANSFER", **sale, amount=money(30 * MILLION, "pib-51-3y"))
    desk.open_day(COUPON_DAY)
    desk.ok("exchange-a", "TRANSFER", **sale, amount=money(10 * MILLION, "pib-51-3y"))
    desk.ok("pvara", "FREEZE", account="exchange-a/main", order="x",
            amount=money(20 * MILLION, "pib-51-3y"))  # fmt: skip
    desk.ok("sbp", "COUPON_DECLARE", **COUPON)
    desk.ok("sbp", "COUPON_PAY", **COUPON, limit=1)
    desk.ok("sbp", "COUPON_PAY", **COUPON)
    return desk


def verdict_after(check: str, change: Callable[[list[Posting]], list[Posting]]) -> CheckResult:
    desk = paid()
    desk.falsify("COUPON_PAY", with_postings(change))
    return desk.verdict(check)


@pytest.mark.parametrize(
    ("check", "detail"),
    [
        ("coupons", "3 payments of 1 coupons, none repeated"),
        ("entitlements", "no payment differs from its entitlement, 0 market claims"),
    ],
)
def test_correct_coupon_payments_pass_both_checks(check: str, detail: str) -> None:
    result = paid().verdict(check)
    assert result.ok, result.detail
    assert result.detail == detail


def one_paisa_more(postings: list[Posting]) -> list[Posting]:
    first, *rest = (p for p in postings if p.delta > 0)
    debit = next(p for p in postings if p.delta < 0)
    return [
        replace(debit, delta=debit.delta - 1),
        replace(first, delta=first.delta + 1),
        *rest,
    ]


def one_left_out(postings: list[Posting]) -> list[Posting]:
    gone = postings[-1]
    debit = replace(postings[0], delta=postings[0].delta + gone.delta)
    return [debit, *postings[1:-1]]


def one_again(postings: list[Posting]) -> list[Posting]:
    """Pay dealer-1 again, which the first page has paid."""
    extra = Posting("dealer-1/main", "PKR", "free", 350 * MILLION // 100)
    debit = replace(postings[0], delta=postings[0].delta - extra.delta)
    return [debit, *postings[1:], extra]


def wrong_payer(postings: list[Posting]) -> list[Posting]:
    return [replace(postings[0], account="sbp/main"), *postings[1:]]


def out_of_the_freeze(postings: list[Posting]) -> list[Posting]:
    """Pay frozen cash for a holding that was still free at the record date."""
    return [replace(p, partition="frozen") if p.delta > 0 else p for p in postings]


@pytest.mark.parametrize(
    ("check", "change", "message"),
    [
        ("entitlements", one_paisa_more, "2,450,000.01 PKR to the free balance of exchange-a/main"),
        ("entitlements", one_left_out, "of exchange-b/main, and 1,050,000.00 PKR is right"),
        ("entitlements", out_of_the_freeze, "frozen balance of exchange-a/main, and 0.00 PKR is"),
        ("coupons", one_again, "pays dealer-1/main again"),
        ("coupons", wrong_payer, "took"),
    ],
)
def test_a_falsified_coupon_payment_is_detected(
    check: str, change: Callable[[list[Posting]], list[Posting]], message: str
) -> None:
    result = verdict_after(check, change)
    assert not result.ok
    assert any(message in finding.what for finding in result.findings), result.findings


def test_paying_an_entire_coupon_twice_is_detected() -> None:
    desk = paid()
    first = desk.ledger._state.values["coupon", "pib-51-3y", "2"]
    desk.ledger._state.apply(
        {
            ("coupon", "pib-51-3y", "2"): replace(first, paid=0, last="", paid_on=None),
            ("upcoming", "pib-51-3y"): Upcoming(2, RECORD_DAY),
        }
    )
    before = [p.delta for r in desk.receipts if r.type == "COUPON_PAY" for p in r.postings]
    receipt: Receipt = desk.do("sbp", "COUPON_PAY", **COUPON)
    assert receipt.code == "OK"
    assert before
    result = desk.verdict("coupons")
    assert any("again" in finding.what for finding in result.findings)
