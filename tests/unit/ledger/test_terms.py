"""Generic terms on the ledger: currencies, yield auctions, floating coupons and record dates."""

from datetime import date
from decimal import Decimal
from typing import Any

import pytest
from msgspec.structs import replace

from nodes.ledger.genesis import OpeningBalance, Policies
from nodes.ledger.issuance.auction_report import auction_reports
from nodes.ledger.values.receipts import Receipt
from tests.unit.ledger.support import AUCTION_DAY, GENESIS, SETTLEMENT_DAY, Desk

CASH = 10**12
MILLION = 10**8
"""In a currency with two decimals."""


def market(currency: str = "USD") -> Desk:
    """A ledger without PKR, on ``AUCTION_DAY``."""
    accounts = ("mof/proceeds", "dealer-1/main", "dealer-2/main", "sara/main")
    balances = tuple(OpeningBalance(account=it, asset=currency, amount=CASH) for it in accounts)
    genesis = replace(GENESIS, currencies=(currency,), series=(), balances=balances, fx_fixes=())
    desk = Desk(replace(genesis, policies=Policies(pro_rata_step=1)))
    desk.open_day()
    return desk


def define(desk: Desk, terms: dict[str, Any], **changes: Any) -> Receipt:
    fields = {"id": "s", "instrument": "bond", "issuer_account": "mof/proceeds", "terms": terms}
    fields |= {"issue_date": SETTLEMENT_DAY, "maturity_date": date(2023, 3, 4)}
    fields |= {"denomination": 10_000, "currency": desk.ledger.genesis.currency}
    return desk.do("mof", "SERIES_DEFINE", "sbp", **(fields | changes))


def bid(desk: Desk, dealer: str, owner: str = "", amount: int = MILLION, **quote: int) -> str:
    account = f"{owner or dealer}/main"
    fields = {"cash_account": account, "securities_account": account, "amount": amount}
    return desk.do(dealer, "BID", auction="a", reference=len(owner), **fields, **quote).code


def sell(desk: Desk, field: str, first: int, second: int, client: int = 0) -> Receipt:
    """Auction a million to each of two dealers, and settle on ``SETTLEMENT_DAY``."""
    desk.ok("sbp", "AUCTION_OPEN", id="a", series="s", target=2 * MILLION)
    rows = []
    for dealer, quote in (("dealer-1", first), ("dealer-2", second)):
        assert bid(desk, dealer, "", MILLION, **{field: quote}) == "OK"
        rows.append({"dealer": dealer, "reference": 0, "amount": MILLION})
    if client:
        assert bid(desk, "dealer-1", "sara", client) == "OK"
        rows.append({"dealer": "dealer-1", "reference": 4, "amount": client})
    desk.ok("sbp", "AUCTION_CLOSE", auction="a", cutoff_e4=second, amount=2 * MILLION)
    desk.ok("sbp", "AUCTION_ALLOT", auction="a", allotments=rows)
    desk.open_day(SETTLEMENT_DAY)
    return desk.do("sbp", "AUCTION_SETTLE", auction="a")


def costs(receipt: Receipt) -> list[int]:
    return [int(value) for name, value in receipt.data if name.startswith("bid.")]


def pay_coupon(desk: Desk, day: date, number: int) -> int:
    desk.skip_to(day)
    desk.ok("sbp", "COUPON_DECLARE", series="s", number=number)
    return int(dict(desk.ok("sbp", "COUPON_PAY", series="s", number=number).data)["paid"])


@pytest.mark.parametrize(
    ("pricing", "paid"),
    [("uniform", [98_097_500] * 3), ("multiple", [98_125_000, 98_097_500, 98_111_300])],
)
def test_discount_rate_bids_pay_the_price_of_their_rate(pricing: str, paid: list[int]) -> None:
    desk = market()
    terms = {"yield_basis": "discount", "bids": "yield", "pricing": pricing}
    assert define(desk, terms, instrument="bill", maturity_date=date(2021, 6, 2)).code == "OK"
    settled = sell(desk, "rate_e4", 75_000, 76_100, client=MILLION)
    assert costs(settled) == paid
    assert dict(settled.data)["programme_cents"] == str(3 * MILLION)
    (report,) = auction_reports(desk.receipts)
    assert [row.bid_price_per_100 for row in report.rows] == [Decimal("98.125"), Decimal("98.0975")]


def test_yield_auction_refuses_prices_and_rates_that_leave_no_price() -> None:
    desk = market()
    assert (
        define(desk, {"yield_basis": "discount", "bids": "yield"}, instrument="bill").code == "OK"
    )
    desk.ok("sbp", "AUCTION_OPEN", id="a", series="s", target=MILLION)
    assert bid(desk, "dealer-1", price_e4=990_000) == "E_PRICE"
    assert bid(desk, "dealer-1", rate_e4=600_000) == "E_PRICE"
    assert bid(desk, "dealer-1", rate_e4=0) == "OK"


@pytest.mark.parametrize(
    ("currency", "rate_e4", "cents"), [("JPY", 1_600_000, 125_000_000), ("KWD", 3_200, 62_500_000)]
)
def test_programme_cap_usage_is_converted_with_the_decimals_of_the_currency(
    currency: str, rate_e4: int, cents: int
) -> None:
    desk = market(currency)
    assert define(desk, {}).code == "OK"
    assert sell(desk, "price_e4", 990_000, 990_000).code == "E_FX_STALE"
    desk.ok("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=rate_e4)
    settled = desk.ok("sbp", "AUCTION_SETTLE", auction="a")
    assert dict(settled.data)["programme_cents"] == str(cents)


def test_floating_coupon_pays_its_fixing_plus_spread_until_the_next_fixing() -> None:
    desk = market()
    terms = {"coupon_type": "floating", "frequency": 4, "day_count": "ACT/360", "spread_e4": 6_000}
    assert define(desk, terms, coupon_e4=18_000).code == "OK"
    sell(desk, "price_e4", 1_000_000, 1_000_000)
    assert desk.do("sbp", "RATE_FIX", series="s", number=2, rate_e4=30_000).code == "E_DATE"
    assert pay_coupon(desk, date(2021, 6, 4), 1) == 920_000  # 1.8 % for 92 days
    assert desk.do("sbp", "RATE_FIX", series="s", number=1, rate_e4=30_000).code == "E_LATE"
    desk.ok("sbp", "RATE_FIX", series="s", number=2, rate_e4=30_000)
    assert desk.do("sbp", "RATE_FIX", series="s", number=2, rate_e4=1).code == "E_DUP"
    assert desk.do("sbp", "RATE_FIX", series="s", number=9, rate_e4=1).code == "E_TERMS"
    assert pay_coupon(desk, date(2021, 9, 6), 2) == 1_840_000
    assert pay_coupon(desk, date(2021, 12, 6), 3) == 1_820_000


def test_buyer_after_the_record_date_pays_negative_interest_and_gets_no_coupon() -> None:
    desk = market()
    dates = {"issue_date": date(2020, 9, 9), "maturity_date": date(2023, 3, 9)}
    terms = {"record_days": 7, "day_count": "ACT/360"}
    assert define(desk, terms, coupon_e4=36_000, **dates).code == "OK"
    assert costs(sell(desk, "price_e4", 1_000_000, 1_000_000)) == [MILLION - 50_000] * 2
    assert pay_coupon(desk, date(2021, 3, 9), 1) == 0


@pytest.mark.parametrize(
    ("terms", "each"),
    [
        ({}, 2_025_000),
        ({"round_per_unit": True, "rounding": "half-even"}, 2_020_000),
        ({"round_per_unit": True}, 2_030_000),
        ({"round_per_unit": True, "rounding": "down"}, 2_020_000),
    ],
)
def test_coupon_is_rounded_as_the_terms_say(terms: dict[str, Any], each: int) -> None:
    desk = market()
    assert define(desk, terms | {"frequency": 4}, coupon_e4=81_000).code == "OK"
    sell(desk, "price_e4", 1_000_000, 1_000_000)
    assert pay_coupon(desk, date(2021, 6, 4), 1) == 2 * each


def test_redemption_follows_the_business_day_rule() -> None:
    desk = market()
    sunday = date(2021, 10, 31)
    terms = {"business_day": "modified-following"}
    assert define(desk, terms, instrument="bill", maturity_date=sunday).code == "OK"
    desk.skip_to(date(2021, 10, 28))
    assert desk.do("sbp", "REDEEM", series="s").code == "E_NOT_MATURE"
    desk.skip_to(date(2021, 10, 29))
    desk.ok("sbp", "REDEEM", series="s")


@pytest.mark.parametrize(
    ("terms", "changes", "field"),
    [
        ({"coupon_type": "zero"}, {"coupon_e4": 1}, "coupon_e4"),
        ({"coupon_type": "floating"}, {}, "coupon_e4"),
        ({"spread_e4": 1}, {"coupon_e4": 1}, "terms.coupon_type"),
        ({"yield_basis": "simple"}, {"coupon_e4": 1}, "terms.yield_basis"),
        ({"day_count": "ACT/ACT-ICMA"}, {"instrument": "bill"}, "terms.day_count"),
        ({"bids": "coupon", "pricing": "multiple"}, {}, "terms.pricing"),
        ({}, {"maturity_date": date(2122, 1, 1)}, "maturity_date"),
        ({}, {"instrument": "pib", "coupon_e4": 1, "issue_date": AUCTION_DAY}, "maturity_date"),
    ],
)
def test_inconsistent_terms_are_refused(
    terms: dict[str, Any], changes: dict[str, Any], field: str
) -> None:
    receipt = define(market(), terms, **changes)
    assert (receipt.code, receipt.detail.partition(":")[0]) == ("E_TERMS", field)


# Old version: rules without custom terms must refuse them.
def test_rules_version_1_refuses_custom_series_terms_and_denominations() -> None:
    desk = Desk(replace(GENESIS, rules_version=1))
    assert define(desk, {}, instrument="pib", coupon_e4=1).code == "E_SCHEMA"
    fields = {"id": "s", "instrument": "pib", "issuer_account": "mof/proceeds", "coupon_e4": 1}
    fields |= {"issue_date": AUCTION_DAY, "maturity_date": date(2023, 3, 3), "denomination": 100}
    receipt = desk.do("mof", "SERIES_DEFINE", "sbp", **fields)
    assert receipt.detail == "denomination: of a PIB it is 10000000"
