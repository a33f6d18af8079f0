"""Tokenised gold: never more than the vault attests, at the price of the day, and redeemable."""

from datetime import date
from decimal import Decimal
from typing import Any

import pytest

from nodes.ledger.instruments import bonds
from tests.unit.ledger.samples import (
    GOLD_E4,
    attest_vault,
    define_gold,
    mint_commodity,
    redeem_commodity,
)
from tests.unit.ledger.support import (
    AUCTION_DAY,
    MILLION,
    SETTLEMENT_DAY,
    Desk,
    money,
    with_policies,
)
from tests.unit.ledger.vault import attest, attested, bar, mint, redeem

FRIDAY = date(2021, 3, 5)


def test_supply_never_exceeds_unencumbered_metal() -> None:
    desk = attested()
    assert mint(desk, 800_001) == "E_BACKING", "the third bar is somebody else's"
    assert mint(desk, 500_000) == "OK"
    assert mint(desk, 300_001) == "E_BACKING"
    assert mint(desk, 300_000) == "OK"
    assert attest(desk, bar("b-1"), bar("b-2", 399_999)) == "E_BACKING", "a bar shrank"
    assert attest(desk, bar("b-1"), bar("b-4", 400_000)) == "OK", "one was exchanged"


def test_a_bar_backs_one_series_and_one_vault_keeps_it() -> None:
    desk = attested()
    define_gold(desk, id="gold-b")
    assert attest(desk, bar("b-9"), bar("b-2"), series="gold-b") == "E_BACKING"
    assert attest(desk, bar("b-9"), bar("b-9"), series="gold-b") == "E_DUP"
    assert attest(desk, bar("b-9"), series="gold-b") == "OK"
    assert attest(desk, bar("b-1")) == "OK", "b-2 left the first series …"
    assert attest(desk, bar("b-9"), bar("b-2"), series="gold-b") == "OK", "… for the second"
    assert attest(desk, bar("b-9"), series="pib-51-3y") == "E_BACKING"
    key = {"public_key": b"k" * 32}
    desk.ok("sbp", "PARTY_REGISTER", "mof", id="vault-2", role="vault", **key)
    desk.numbers["vault-2"] = 0
    assert attest(desk, bar("b-1"), who="vault-2") == "E_BACKING"


def test_a_stale_attestation_stops_minting_but_not_redemption() -> None:
    desk = attested()
    assert mint(desk, 1_000) == "OK"
    for day in (SETTLEMENT_DAY, FRIDAY):
        desk.open_day(day)
        desk.ok("sbp", "FX_FIX", date=day, rate_e4=1_570_000)
        desk.ok("sbp", "PRICE_FIX", date=day, metal="gold", price_e4=GOLD_E4)
        expected = "OK" if day == SETTLEMENT_DAY else "E_STALE_ATTEST"
        assert mint(desk, 1_000) == expected
    assert redeem(desk, 500, "vault") == "OK"
    assert attest(desk, bar("b-1")) == "OK"
    assert mint(desk, 1_000) == "OK"


def test_before_the_first_attestation_nothing_is_minted() -> None:
    desk = Desk()
    desk.open_day()
    define_gold(desk)
    desk.ok("sbp", "PRICE_FIX", date=AUCTION_DAY, metal="gold", price_e4=GOLD_E4)
    assert mint(desk, 1) == "E_STALE_ATTEST"


def test_redeemed_metal_cannot_back_new_tokens() -> None:
    desk = attested()
    assert mint(desk, 800_000) == "OK"
    assert redeem(desk, 300_000, "vault") == "OK"
    assert mint(desk, 1) == "E_BACKING", "it left the vault"
    assert attest(desk, bar("b-1"), bar("b-2", 100_001)) == "OK"
    assert [mint(desk, 1), mint(desk, 1)] == ["OK", "E_BACKING"]


def test_metal_redemption_needs_owner_vault_signature_and_free_balance() -> None:
    desk = attested()
    mint(desk, 1_000)
    assert redeem(desk, 5) == "E_ROLE", "the vault must hand it out"
    assert redeem(desk, 1_001, "vault") == "E_FREE_BAL"
    fields = {"series": "gold", "account": "exchange-a/main", "amount": 5}
    assert desk.do("dealer-1", "COMMODITY_REDEEM", "vault", **fields).code == "E_ROLE"
    frozen = {"account": "exchange-a/main", "order": "x", "amount": money(1_000, "gold")}
    desk.ok("pvara", "FREEZE", **frozen)
    assert redeem(desk, 5, "vault") == "E_FROZEN"


def test_minting_metal_counts_against_the_programme_cap_until_it_is_redeemed() -> None:
    """500 ounces at PKR 272,000 and 157: USD 866,242.03 and a bit, rounded up."""
    desk = attested(Desk(with_policies(programme_cap_cents=12_500_000 * 10 + 86_624_203)))
    before = desk.ledger.get("programme").locked_cents
    assert mint(desk, 500_001) == "E_CAP"
    assert mint(desk, 500_000) == "E_CAP", "a fraction of a cent too much"
    desk = attested()
    assert desk.send(*mint_commodity_again()).code == "OK"
    taken = desk.ledger.get("programme").locked_cents - before
    assert taken == -(-500 * 272_000 * 100 // 157) == 86_624_204
    assert redeem(desk, 250_000, "vault") == "OK"
    assert desk.ledger.get("programme").locked_cents - before == taken - taken // 2
    assert redeem(desk, 250_000, "vault") == "OK"
    assert desk.ledger.get("programme").locked_cents == before


def mint_commodity_again() -> Any:
    """The sample COMMODITY_MINT as arguments for ``send``."""
    sender, body, cosigners = mint_commodity(Desk())
    return sender, body, *cosigners


def define_silver(desk: Desk) -> None:
    fields = {"id": "silver", "instrument": "commodity", "denomination": 1, "metal": "silver"}
    fields |= {"issue_date": AUCTION_DAY, "issuer_account": "mof/proceeds"}
    desk.ok("mof", "SERIES_DEFINE", "sbp", **fields)


def test_metal_mint_needs_a_fresh_price_and_exchange_rate() -> None:
    desk = attested()
    for day in (SETTLEMENT_DAY, FRIDAY):
        desk.open_day(day)
    attest(desk, bar("b-1"))
    assert mint(desk, 1) == "E_FX_STALE"
    desk.ok("sbp", "FX_FIX", date=FRIDAY, rate_e4=1_570_000)
    assert mint(desk, 1) == "E_FX_STALE", "the price too"
    define_silver(desk)
    desk.ok("sbp", "PRICE_FIX", date=FRIDAY, metal="silver", price_e4=1)
    assert mint(desk, 1) == "E_FX_STALE", "of that metal"
    desk.ok("sbp", "PRICE_FIX", date=FRIDAY, metal="gold", price_e4=GOLD_E4)
    assert mint(desk, 1) == "OK"


@pytest.mark.parametrize(
    ("day", "code"), [(AUCTION_DAY, "OK"), (date(2021, 3, 2), "E_LATE"), (FRIDAY, "E_DATE")]
)
def test_metal_price_can_be_fixed_only_for_the_current_day(day: date, code: str) -> None:
    desk = attested()
    fields = {"date": day, "metal": "gold", "price_e4": 1}
    assert desk.do("sbp", "PRICE_FIX", **fields).code == code


@pytest.mark.parametrize(
    "terms",
    [{"metal": ""}, {"denomination": 1_000}, {"maturity_date": FRIDAY}, {"coupon_e4": 1},
     {"instrument": "mtb"}],
)  # fmt: skip
def test_commodity_with_invalid_terms_is_refused(terms: dict[str, Any]) -> None:
    desk = Desk()
    desk.open_day()
    fields = {"id": "gold", "instrument": "commodity", "metal": "gold", "denomination": 1}
    fields |= {"issue_date": AUCTION_DAY, "issuer_account": "mof/proceeds"}
    assert desk.do("mof", "SERIES_DEFINE", "sbp", **(fields | terms)).code == "E_TERMS"


def test_metal_can_be_transferred_but_not_auctioned_or_redeemed_at_maturity() -> None:
    desk = attested()
    mint(desk, 1_000)
    sale = {"source": "exchange-a/main", "target": "exchange-b/main"}
    desk.ok("exchange-a", "TRANSFER", **sale, amount=money(7, "gold"))
    auction = {"id": "g", "series": "gold", "target": 10 * MILLION}
    assert desk.do("sbp", "AUCTION_OPEN", **auction).code == "E_TERMS"
    assert desk.do("sbp", "REDEEM", series="gold").code == "E_NOT_MATURE"
    assert desk.send(*redeem_sample()).code == "OK"


def redeem_sample() -> Any:
    sender, body, cosigners = redeem_commodity(Desk())
    from msgspec.structs import replace

    return sender, replace(body, amount=1), *cosigners


def test_gold_is_minted_without_a_price_if_the_programme_has_no_cap() -> None:
    desk = Desk(with_policies(programme_cap_cents=None))
    desk.send(*attest_vault(desk)[:2])
    assert mint(desk, 1_000) == "OK"
    assert desk.ledger.balance("exchange-a/main", "gold") == 1_000


def test_gold_has_neither_a_coupon_nor_a_yield() -> None:
    gold = attested().ledger.get("series", "gold")
    with pytest.raises(ValueError, match="has no coupon"):
        bonds.coupon_e4(gold, 1)
    with pytest.raises(ValueError, match="has no yield"):
        bonds.yield_of(gold, SETTLEMENT_DAY, Decimal(100))
