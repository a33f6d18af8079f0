"""Intraday credit, with amounts worked out by hand. The audit must agree with each test's chain."""

from collections.abc import Iterator
from datetime import date
from typing import Any

import pytest
from msgspec.structs import replace

from consensus.encoding import encode
from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.store.kinds import decode_entry
from nodes.ledger.store.state import key_bytes, value_bytes
from nodes.ledger.values.records import Account, Balance
from nodes.ledger.versions import LATEST_RULES
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import BILL, GENESIS, PIB, SETTLEMENT_DAY, Desk, money

BANK, CASH, BONDS = "dealer-1", "dealer-1/cash", "dealer-1/bonds"
ISSUER = "mof/proceeds"
BOND = replace(
    PIB,
    id="A",
    instrument="bond",
    denomination=100,
    issue_date=date(2020, 9, 4),
    maturity_date=date(2023, 9, 4),
)
"""Pays a coupon of 3.5 % on ``SETTLEMENT_DAY``."""
TAXED_BILL = replace(
    BILL,
    id="B",
    instrument="bill",
    denomination=100,
    maturity_date=SETTLEMENT_DAY,
    terms=Terms(tax=Tax(account=ISSUER, rate_e4=100_000, issue_price_e4=900_000)),
)
"""Pays 99 for each 100 on ``SETTLEMENT_DAY``."""
MARKET = replace(
    GENESIS,
    currencies=("PKR", "USD"),
    series=(BOND, TAXED_BILL, replace(BOND, id="C", currency="USD")),
    accounts=(
        *GENESIS.accounts,
        Account(id=CASH, owner=BANK),
        Account(id=BONDS, owner=BANK, cash_account=CASH),
    ),
    balances=(
        OpeningBalance(account=ISSUER, asset="PKR", amount=10_000),
        *(OpeningBalance(account=BONDS, asset=series, amount=1000) for series in "ABC"),
    ),
)


@pytest.fixture
def desk() -> Iterator[TracedDesk]:
    desk = TracedDesk(MARKET)
    desk.open_day()
    for series in "ABC":
        set_terms(desk, series, 10)
    yield desk
    assert desk.violations() == {}


def set_terms(desk: Desk, series: str, haircut: int, **fields: Any) -> str:
    fields |= {"series": series, "haircut_e4": haircut * 10_000}
    return desk.do("sbp", "COLLATERAL_SET", **fields).code


def draw(desk: Desk, series: str = "A", **fields: Any) -> str:
    accounts = {"cash_account": CASH, "securities_account": BONDS}
    return desk.do(BANK, "CREDIT_DRAW", series=series, **accounts | fields).code


def repay(desk: Desk, **fields: Any) -> str:
    return desk.do(BANK, "CREDIT_REPAY", **{"cash_account": CASH, "currency": "PKR"} | fields).code


def spend(desk: Desk, amount: int) -> None:
    desk.ok(BANK, "TRANSFER", source=CASH, target=ISSUER, amount=money(amount))


def position(desk: Desk) -> tuple[int, ...]:
    """The bank's free rupees, its debt in rupees, and its pledges of A and B."""
    ledger = desk.ledger
    pledges = (ledger.balance(BONDS, series, "pledged") for series in "AB")
    return ledger.balance(CASH, "PKR"), ledger.get("debt", BANK, "PKR") or 0, *pledges


@pytest.mark.parametrize(
    ("fields", "face", "cash"),
    [({}, 1000, 888), ({"keep": 101}, 800, 711), ({"face": 100}, 100, 88), ({"keep": 2000}, 0, 0)],
)
def test_draw_lends_the_rounded_down_value_and_repayment_undoes_it(desk, fields, face, cash):
    set_terms(desk, "A", 10, value_e4=987_654)
    before = desk.ledger.entries()
    assert draw(desk, **fields) == "OK"
    assert position(desk) == (cash, cash, face, 0)
    assert desk.ledger.get("programme") is None
    assert repay(desk) == "OK"
    assert desk.ledger.entries() | {("supply", "PKR"): before["supply", "PKR"]} == before


@pytest.mark.parametrize(
    ("spent", "first", "pledges"),
    [
        (900, 0, (0, 1000)),
        (901, 0, (100, 1000)),
        (1, 0, (0, 100)),
        (900, 350, (300, 700)),
        (1000, 5000, (1000, 200)),
        (1800, 100, (1000, 1000)),
    ],
)
def test_partial_repayment_frees_the_wished_pledges_and_then_by_series(desk, spent, first, pledges):
    for series in "CBA":
        draw(desk, series)
    spend(desk, spent)
    wishes = [{"account": BONDS, "amount": money(first, series)} for series in "CB" if first]
    assert repay(desk, first=wishes) == "OK"
    assert position(desk) == (0, spent, *pledges)
    assert desk.ledger.balance(BONDS, "C", "pledged") == 1000, "it secures the dollars"


def test_higher_haircut_frees_nothing_until_the_debt_is_covered(desk):
    draw(desk, "A")
    draw(desk, "B")
    set_terms(desk, "B", 100)
    assert draw(desk, "B") == "E_TERMS"
    repay(desk, amount=money(899))
    assert position(desk) == (901, 901, 1000, 1000)
    repay(desk, amount=money(1))
    assert position(desk) == (900, 900, 1000, 0)


@pytest.mark.parametrize(
    ("version", "value", "debt"),
    [(LATEST_RULES, 50, 1350), (LATEST_RULES, 0, 900), (LATEST_RULES, 120, 1800), (12, 50, 1800)],
)
def test_draw_first_secures_the_debt_that_a_revalued_pledge_leaves_uncovered(version, value, debt):
    desk = TracedDesk(replace(MARKET, rules_version=version))
    desk.open_day()
    for series in "AB":
        set_terms(desk, series, 10)
    draw(desk, "A")
    set_terms(desk, "A", 10, value_e4=value * 10_000)
    assert draw(desk, "B") == "OK"
    assert position(desk) == (debt, debt, 1000, 1000)
    assert desk.violations() == {}


def test_invalid_terms_draws_and_repayments_are_refused(desk):
    assert set_terms(desk, "PKR", 0) == draw(desk, "unknown") == "E_TERMS"
    assert draw(desk, face=150) == "E_DENOM"
    assert draw(desk, face=1100) == draw(desk, face=1000, keep=1) == "E_FREE_BAL"
    assert draw(desk, securities_account="sara/main") == "E_ROLE"
    assert draw(desk, cash_account=ISSUER) == repay(desk, cash_account=ISSUER) == "E_ROLE"
    draw(desk)
    spend(desk, 1)
    assert repay(desk, amount=money(901)) == "E_AMOUNT"
    assert repay(desk, amount=money(900)) == "E_FUNDS"
    assert repay(desk, amount=money(1, "USD")) == repay(desk, currency="A") == "E_CURRENCY"
    desk.ok("pvara", "PARTY_BAR", party=BANK, order="o")
    assert draw(desk) == repay(desk) == "E_UNVERIFIED"


def test_pledged_securities_cannot_be_sold_tendered_frozen_or_seized(desk):
    draw(desk, keep=100)
    amount = money(200, "A")
    moving = {"source": BONDS, "target": "dealer-2/main", "amount": amount}
    assert desk.do(BANK, "TRANSFER", **moving).code == "E_FREE_BAL"
    assert desk.do("pvara", "FORCED_TRANSFER", "sbp", order="o", **moving).code == "E_AMOUNT"
    assert desk.do("pvara", "FREEZE", account=BONDS, amount=amount, order="o").code == "E_AMOUNT"
    offer = {"amount": amount, "price_e4": 1_000_000, "settlement_date": date(2021, 3, 8)}
    desk.ok("mof", "OFFER_OPEN", "sbp", id="o", buyback=True, **offer)
    accounts = {"cash_account": CASH, "securities_account": BONDS}
    assert desk.do(BANK, "TENDER", offer="o", amount=amount, **accounts).code == "E_FREE_BAL"
    desk.ok("pvara", "FREEZE", account=BONDS, amount=money(100, "A"), order="o")
    assert desk.ledger.get("balance", BONDS, "A") == Balance(frozen=100, pledged=900)


@pytest.mark.parametrize(("account", "repayment"), [(CASH, "E_FROZEN"), (BONDS, "OK")])
def test_frozen_account_can_neither_draw_nor_repay(desk, account, repayment):
    draw(desk)
    desk.ok("pvara", "FREEZE", account=account, order="o")
    assert (draw(desk, "B"), repay(desk)) == ("E_FROZEN", repayment)


def test_coupon_of_pledged_securities_goes_to_the_owner(desk):
    draw(desk)
    desk.open_day(SETTLEMENT_DAY)
    desk.ok("sbp", "COUPON_DECLARE", series="A", number=1)
    desk.ok("sbp", "COUPON_PAY", series="A", number=1)
    assert position(desk) == (935, 900, 1000, 0)


@pytest.mark.parametrize(("haircut", "repaid"), [(10, 450), (0, 350), (50, 495)])
@pytest.mark.parametrize("is_frozen", [False, True])
def test_redeemed_pledge_repays_uncovered_debt_from_net_proceeds(desk, haircut, repaid, is_frozen):
    draw(desk, "A")
    draw(desk, "B", face=500)
    spend(desk, 1350)
    set_terms(desk, "A", haircut)
    if is_frozen:
        desk.ok("pvara", "FREEZE", party=BANK, order="o")
    desk.open_day(SETTLEMENT_DAY)
    desk.ok("sbp", "REDEEM", series="B")
    assert position(desk) == (990 - repaid, 1350 - repaid, 1000, 0)


def test_draw_settles_a_queued_payment(desk):
    desk.ok(BANK, "PAYMENT_QUEUE", source=CASH, target=ISSUER, amount=money(600))
    draw(desk)
    assert position(desk) == (300, 900, 1000, 0)


# Old version: rules without credit must refuse it.
def test_credit_needs_rules_version_7():
    desk = Desk(replace(MARKET, rules_version=6))
    assert set_terms(desk, "A", 0) == draw(desk) == repay(desk) == "E_SCHEMA"


def test_balance_encodes_its_pledged_part_only_if_it_has_one():
    key = ("balance", BONDS, "A")
    for fields in ((1, 2, 3, 4), (1, 2, 3, 4, 5)):
        assert value_bytes(Balance(*fields)) == encode(fields)
        assert decode_entry(key_bytes(key), encode(fields)) == (key, Balance(*fields))
