"""Refusals of the terms of rules version 6, by the ledger and by the money checks."""

from datetime import date
from decimal import Decimal

import msgspec
import pytest
from msgspec.structs import replace

from chainsim.checks.money.terms import Pricer, invalid_terms
from chainsim.checks.money.versions import AuditRules, readable
from nodes.ledger.conventions.terms import COUPON_TERMS, Terms
from nodes.ledger.instruments.bonds import yield_of
from nodes.ledger.instruments.validation import term_problems
from nodes.ledger.issuance.series import SeriesDefine, series_from_body
from nodes.ledger.transactions import RulesUpgrade, Transaction
from tests.unit.ledger.coupon_steps import QUORUM
from tests.unit.ledger.support import GENESIS, Desk

ISSUE, MATURITY = date(2021, 3, 4), date(2023, 3, 31)


def bond(coupon_e4: int = 50_000, instrument="bond", **terms) -> SeriesDefine:
    return SeriesDefine(
        id="s",
        instrument=instrument,
        issue_date=ISSUE,
        maturity_date=MATURITY,
        denomination=100,
        issuer_account="mof/proceeds",
        coupon_e4=coupon_e4,
        terms=Terms(**terms),
    )


# Old version: the test upgrades a chain from rules 5.
@pytest.mark.parametrize(
    ("name", "value"), list(zip(COUPON_TERMS, (False, "compound", MATURITY), strict=True))
)
def test_term_is_an_unknown_field_until_the_upgrade(name: str, value) -> None:
    desk, other = (Desk(replace(GENESIS, rules_version=5)) for _ in range(2))
    body = bond(**{name: value})
    assert desk.send("mof", body, "sbp") == other.send("mof", b"unknown", "sbp")
    assert desk.send("node-1", RulesUpgrade(version=6), *QUORUM).code == "OK"
    assert desk.send("mof", body, "sbp").code == "OK"
    assert [bool(readable(Transaction(body).encode(), version)) for version in (5, 6)] == [0, 1]
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert({name: None}, Terms)


@pytest.mark.parametrize(
    ("body", "is_valid"),
    [
        (bond(first_coupon_date=ISSUE), False),
        (bond(first_coupon_date=date.max), False),
        (bond(instrument="pib", first_coupon_date=MATURITY), True),
        (bond(0, first_coupon_date=MATURITY), False),
        (bond(0, equal_coupons=True), False),
        (bond(0, last_period_yield="simple"), True),
        (bond(0, "bill", last_period_yield="simple"), False),
    ],
)
def test_ledger_and_checks_accept_the_same_terms(body: SeriesDefine, is_valid: bool) -> None:
    assert (not term_problems(series_from_body(body))) == is_valid
    assert (not list(invalid_terms(series_from_body(body), AuditRules(6)))) == is_valid


@pytest.mark.parametrize(
    ("day", "price_e4", "skipped"),
    [(30, 1_000_000, 0), (1, 2_000_000, 0), (29, 1, 0), (1, 1, 1)],
    ids=["no time", "too high", "too low", "negative dirty price"],
)
def test_impossible_price_in_the_last_period_has_no_yield(day, price_e4, skipped) -> None:
    series = series_from_body(bond(day_count="30/360", last_period_yield="simple"))
    assert not Pricer(series, MATURITY.replace(day=day), skipped).has_yield(price_e4)
    with pytest.raises(ValueError, match="no yield"):
        yield_of(series, MATURITY.replace(day=day), Decimal(price_e4).scaleb(-4), skipped)
