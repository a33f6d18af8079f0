"""Rules version 12: an attestation says when the vault counted, and nothing is accepted that names
no commodity, currency or series of the ledger."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from nodes.ledger.transactions import body_of
from tests.unit.ledger.support import AUCTION_DAY, GENESIS, PIB, Desk
from tests.unit.ledger.vault import attested, bar, mint, minted, redeem, report

RULES_11 = replace(GENESIS, rules_version=11)


def attest(desk: Desk, units: int, **fields: Any) -> str:
    return desk.do("vault", "VAULT_ATTEST", series="gold", bars=[bar("b", units)], **fields).code


def stock(desk: Desk) -> int:
    return desk.ledger.get("attestation", "gold").fine_units


def test_late_attestation_brings_back_nothing_that_was_redeemed_after_its_count() -> None:
    desk = minted()
    assert redeem(desk, 50_000, "vault") == redeem(desk, 100_000, "vault") == "OK"
    assert attest(desk, 450_000, redeemed=50_000) == "OK"
    assert stock(desk) == int(dict(desk.receipts[-1].data)["fine_units"]) == 350_000
    assert mint(desk, 1) == "E_BACKING"


def test_attestation_must_cover_the_tokens_with_what_is_left_of_its_count() -> None:
    desk = minted()
    assert redeem(desk, 100_000, "vault") == "OK"
    assert attest(desk, 499_999, redeemed=0) == "E_BACKING"
    assert attest(desk, 500_000, redeemed=100_001) == "E_AMOUNT"
    assert attest(desk, 500_000, redeemed=0) == "OK"


def test_earlier_count_replaces_no_later_one_of_either_kind() -> None:
    desk = minted()
    report(desk, 200_000, counted_us=20)
    assert (attest(desk, 900_000, redeemed=0, counted_us=19), stock(desk)) == ("E_LATE", 200_000)
    assert attest(desk, 600_000, redeemed=0, counted_us=30) == "OK"
    assert (report(desk, 1, counted_us=29).code, stock(desk)) == ("E_LATE", 600_000)


def test_time_of_a_count_without_the_total_of_redemptions_is_malformed() -> None:
    with pytest.raises(msgspec.ValidationError, match="together with `redeemed`"):
        body_of("VAULT_ATTEST", {"series": "gold", "bars": [], "counted_us": 1})


def test_earlier_rules_know_no_dated_attestation() -> None:
    assert attest(minted(Desk(RULES_11)), 900_000, redeemed=0) == "E_SCHEMA"


CLAIM = {"subject": "exchange-a", "amount": 1}


@pytest.mark.parametrize(
    ("sender", "type_name", "fields"),
    [
        ("sbp", "PRICE_FIX", {"date": AUCTION_DAY, "metal": "GOLD", "price_e4": 1}),
        ("sbp", "FX_FIX", {"date": AUCTION_DAY, "currency": "PHP", "rate_e4": 1}),
        ("pvara", "CLAIM_ADD", CLAIM | {"topic": "approval", "scope": "no-series"}),
        ("pvara", "CLAIM_ADD", CLAIM | {"topic": "approval"}),
        ("pvara", "CLAIM_ADD", CLAIM | {"topic": "identity", "scope": PIB.id}),
    ],
)
def test_transaction_that_nothing_could_use_is_refused(sender, type_name, fields) -> None:
    assert attested().do(sender, type_name, **fields).code == "E_TERMS"
    assert attested(Desk(RULES_11)).do(sender, type_name, **fields).code == "OK"
