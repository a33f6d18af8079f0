"""Fixed-price sales and buy-backs, and cash tokens, on a bare ledger."""

from datetime import date
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import NO_BALANCE, Account, Balance
from tests.unit.ledger.support import (
    BILL,
    COUPON_DAY,
    GENESIS,
    MILLION,
    PIB,
    SETTLEMENT_DAY,
    Desk,
    money,
    party,
)

NAMES = tuple(f"client-{letter}" for letter in "abcdef")
CASH = 10 * MILLION
UNIT = BILL.denomination
COST = UNIT * 94 // 100
RETAIL = replace(
    GENESIS,
    currencies=("PKR", "PKRT"),
    parties=(*GENESIS.parties, *(party(id_, "investor", custodian="exchange-a") for id_ in NAMES)),
    accounts=(
        *GENESIS.accounts,
        *(Account(id=id_, owner=id_, custodian="exchange-a") for id_ in NAMES),
    ),
    balances=(
        *GENESIS.balances,
        *(OpeningBalance(account=id_, asset="PKR", amount=CASH) for id_ in NAMES),
    ),
)


def offered(face: int, series: str = BILL.id, **terms: Any) -> Desk:
    desk = Desk(RETAIL)
    desk.open_day()
    terms = {"price_e4": 940_000, "settlement_date": SETTLEMENT_DAY} | terms
    desk.ok("mof", "OFFER_OPEN", "sbp", id="o", amount=money(face, series), **terms)
    return desk


def order(desk: Desk, account: str, face: int, sender: str = "", series: str = BILL.id) -> str:
    kind = "TENDER" if desk.ledger.get("offer", "o").buyback else "SUBSCRIBE"
    accounts = {"cash_account": account, "securities_account": account}
    sender = sender or account.removesuffix("/main")
    return desk.do(sender, kind, offer="o", amount=money(face, series), **accounts).code


def close(desk: Desk, day: date = SETTLEMENT_DAY) -> None:
    desk.ok("sbp", "OFFER_CLOSE", offer="o")
    desk.skip_to(day)
    desk.ok("sbp", "FX_FIX", date=day, rate_e4=1_570_000)


def settle(desk: Desk, limit: int | None = None) -> Receipt:
    return desk.do("sbp", "OFFER_SETTLE", offer="o", limit=limit)


def held(desk: Desk, account: str, asset: str = "PKR") -> Balance:
    return desk.ledger.get("balance", account, asset) or NO_BALANCE


@pytest.mark.slow
@settings(max_examples=25, deadline=None)
@given(st.lists(st.integers(1, 20), max_size=6), st.integers(20, 60), st.integers(1, 7))
def test_offer_allots_pro_rata_and_refunds_the_rest_for_any_page_size(
    asked: list[int], size: int, limit: int
) -> None:
    desk = offered(size * UNIT)
    for name, units in zip(NAMES, asked, strict=False):
        assert order(desk, name, units * UNIT) == "OK"
        assert held(desk, name).reserved == units * COST
    close(desk)
    while (receipt := settle(desk, limit)).code == "OK":
        assert len({it.account for it in receipt.postings} - {"mof/proceeds"}) <= limit
    assert receipt.code == "E_DUP"
    got = [held(desk, name, BILL.id).free // UNIT for name in NAMES]
    assert sum(got) == min(size, sum(asked))
    assert held(desk, "mof/proceeds").free == sum(got) * COST
    for name, units, allotted in zip(NAMES, asked, got, strict=False):
        assert abs(allotted - units * min(1, Fraction(size, sum(asked)))) < 1
        assert held(desk, name) == Balance(CASH - allotted * COST)


def test_a_subscriber_pays_interest_accrued_to_the_settlement_date() -> None:
    desk = offered(MILLION, PIB.id, price_e4=1_000_000)
    assert order(desk, "client-a", MILLION, "exchange-a", PIB.id) == "OK"
    close(desk, date(2021, 3, 10))
    # 12 of the 181 days from 20 February, on a half-yearly coupon of 3.5 %.
    assert dict(settle(desk).data)["paid"] == str(MILLION + round(3_500_000 * 12 / 181))


@pytest.mark.parametrize(
    ("account", "face", "sender", "series", "code"),
    [
        ("client-a", UNIT, "client-b", BILL.id, "E_ROLE"),
        ("client-a", UNIT, "exchange-b", BILL.id, "E_ROLE"),
        ("client-a", UNIT + 1, "", BILL.id, "E_DENOM"),
        ("client-a", UNIT, "", "PKR", "E_TERMS"),
        ("client-a", 21 * MILLION, "", BILL.id, "E_TERMS"),
        ("client-a", 20 * MILLION, "", BILL.id, "E_FUNDS"),
    ],
)
def test_an_invalid_subscription_is_refused(
    account: str, face: int, sender: str, series: str, code: str
) -> None:
    assert order(offered(20 * MILLION), account, face, sender, series) == code


def test_subscription_is_refused_if_duplicate_late_or_sent_through_another_exchange() -> None:
    assert order(offered(UNIT, exchanges=["exchange-b"]), "client-a", UNIT) == "E_CUSTODY"
    desk = offered(UNIT, exchanges=["exchange-a"])
    assert [order(desk, "client-a", UNIT) for _ in range(2)] == ["OK", "E_DUP"]
    assert settle(desk).code == "E_STATE"
    desk.ok("sbp", "OFFER_CLOSE", offer="o")
    assert (order(desk, "client-b", UNIT), settle(desk).code) == ("E_LATE", "E_DATE")


def test_the_allotment_of_a_barred_investor_lapses_and_is_refunded() -> None:
    desk = offered(2 * UNIT)
    for name in NAMES[:2]:
        order(desk, name, 2 * UNIT)
    desk.ok("pvara", "PARTY_BAR", party="client-a", order="decision 1")
    close(desk)
    assert dict(settle(desk).data)["lapsed.client-a"] == f"{UNIT} E_UNVERIFIED"
    assert held(desk, "client-a") == Balance(CASH)
    assert held(desk, "client-b", BILL.id).free == UNIT


def test_a_freeze_that_needs_reserved_cash_withdraws_the_subscription() -> None:
    desk = offered(UNIT)
    for name in NAMES[:2]:
        order(desk, name, UNIT)
    desk.ok("pvara", "FREEZE", account="client-b", amount=money(CASH), order="court 1")
    close(desk)
    settle(desk)
    assert held(desk, "client-b") == Balance(frozen=CASH)
    assert held(desk, "client-a", BILL.id).free == UNIT


def test_cancelling_after_one_page_refunds_the_other_orders() -> None:
    desk = offered(2 * UNIT)
    for name in NAMES[:2]:
        order(desk, name, UNIT)
    close(desk)
    settle(desk, 1)
    desk.ok("sbp", "OFFER_CLOSE", offer="o", cancel=True)
    settle(desk)
    assert [held(desk, name) for name in NAMES[:2]] == [Balance(CASH - COST), Balance(CASH)]


def test_oversubscribed_buyback_on_a_coupon_date_is_pro_rata_without_accrued_interest() -> None:
    desk = offered(10 * MILLION, PIB.id, buyback=True)
    assert order(desk, "dealer-1/main", 10 * MILLION, series=PIB.id) == "OK"
    assert order(desk, "exchange-a/main", 10 * MILLION, series=PIB.id) == "OK"
    programme = desk.ledger.get("programme").locked_cents
    close(desk, COUPON_DAY)
    assert settle(desk).code == "E_FUNDS"
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(100 * MILLION))
    assert dict(settle(desk).data)["paid"] == str(9_400_000 * 100), "nothing has accrued today"
    assert held(desk, "dealer-1/main", PIB.id).free == 95 * MILLION
    assert desk.ledger.get("programme").locked_cents == programme * 95 // 100
    declared = desk.ok("sbp", "COUPON_DECLARE", series=PIB.id, number=2)
    assert dict(declared.data)["total"] == str(7 * MILLION)


def test_an_exchange_mints_and_burns_only_its_token_within_its_limit_until_revoked() -> None:
    desk = Desk(RETAIL)

    def send(kind: str, amount: int, asset: str = "PKRT", *cosigners: str) -> str:
        fields = {"account": "client-a", "amount": money(amount, asset)}
        return desk.do("exchange-a", kind, *cosigners, **fields).code

    assert send("CASH_MINT", 1) == "E_ROLE"
    desk.ok("sbp", "MINTER_AUTHORISE", party="exchange-a", limit=money(100, "PKRT"))
    assert [send("CASH_MINT", amount) for amount in (100, 1)] == ["OK", "E_CAP"]
    assert send("CASH_MINT", 1, "PKR") == send("CASH_BURN", 1, "PKR", "client-a") == "E_ROLE"
    assert (send("CASH_BURN", 40), send("CASH_BURN", 40, "PKRT", "client-a")) == ("E_ROLE", "OK")
    desk.ok("sbp", "MINTER_REVOKE", party="exchange-a", currency="PKRT")
    assert send("CASH_MINT", 1) == "E_ROLE"
    assert held(desk, "client-a", "PKRT").free == 60


@pytest.mark.parametrize(
    ("sender", "price_e4", "code"),
    [("mof", 10**9, "OK"), ("mof", 10**9 + 1, "E_TERMS"), ("province", 940_000, "E_ROLE")],
)
def test_offer_is_refused_from_another_ministry_or_above_the_price_limit(
    sender: str, price_e4: int, code: str
) -> None:
    desk = Desk(replace(GENESIS, parties=(*GENESIS.parties, party("province", "mof"))))
    desk.open_day()
    terms = {"price_e4": price_e4, "settlement_date": SETTLEMENT_DAY}
    assert (
        desk.do(sender, "OFFER_OPEN", "sbp", id="o", amount=money(UNIT, BILL.id), **terms).code
        == code
    )


def test_series_is_not_redeemed_while_a_buy_back_is_open() -> None:
    desk = offered(UNIT, buyback=True)
    desk.skip_to(BILL.maturity_date)
    receipt = desk.do("sbp", "REDEEM", series=BILL.id)
    assert (receipt.code, receipt.detail) == (
        "E_NOT_DUE",
        "buy-back o is settled or cancelled first",
    )
