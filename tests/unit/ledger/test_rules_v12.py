"""Rules version 12: an attestation says when the vault counted, a halt can stop redemptions,
and nothing is accepted that names no commodity, currency or series of the ledger."""

from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from nodes.ledger.transactions import SeriesHalt, body_of
from nodes.ledger.values import details
from nodes.ledger.versions import LATEST_RULES
from tests.unit.ledger.holders import desk_with, leg, propose, transfer
from tests.unit.ledger.samples import dvp_body
from tests.unit.ledger.support import AUCTION_DAY, GENESIS, MILLION, PIB, Desk, money
from tests.unit.ledger.vault import attested, bar, mint, minted, redeem, report

# Old version: the tests compare rules 11 with what version 12 changed.
RULES_11 = replace(GENESIS, rules_version=11)


def attest(desk: Desk, units: int, **fields: Any) -> str:
    return desk.do("vault", "VAULT_ATTEST", series="gold", bars=[bar("b", units)], **fields).code


def halt(desk: Desk, redemptions: str = "", series: str = "gold") -> str:
    fields = {"redemptions": redemptions} if redemptions else {}
    return desk.do("sbp", "SERIES_HALT", "mof", series=series, **fields).code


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


def shortfall(desk: Desk, seller: str) -> details.Detail:
    """The refusal that ``seller`` gets when Ann lacks the cash for their trade."""
    legs = {"delivery": leg(seller, "ann", 10), "payment": leg("ann", seller, 901, "PKR")}
    assert desk.send("ann", dvp_body(id="t", counterparty=seller, **legs)).code == "OK"
    return details.parse(desk.do(seller, "DVP_ACCEPT", id="t").detail)


@pytest.mark.parametrize(
    ("version", "seller", "is_told"),
    [(12, "dealer-1", False), (12, "exchange-a", True), (11, "dealer-1", True)],
    ids=["stranger", "custodian", "earlier rules"],
)
def test_refusal_states_a_balance_only_to_one_who_may_read_it(version, seller, is_told) -> None:
    fields = details.Fields(amount=900 * MILLION if is_told else 0, asset="PKR", name="ann/main")
    assert shortfall(desk_with(version), seller) == (details.ONLY_FREE, fields, not is_told)


def test_validator_is_told_any_balance() -> None:
    genesis = desk_with().ledger.genesis
    first, *others = genesis.validators
    desk = Desk(replace(genesis, validators=(replace(first, id="dealer-1"), *others)))
    desk.open_day()
    assert shortfall(desk, "dealer-1").fields.amount == 900 * MILLION


@pytest.mark.parametrize("version", [11, LATEST_RULES])
@pytest.mark.parametrize(
    ("rules", "template"),
    [
        ({"max_balance": 10 * MILLION}, details.WOULD_HOLD),
        ({"max_share_e4": 50_000}, details.SHARE),
        ({"max_abroad_e4": 50_000}, details.ABROAD),
    ],
)
def test_limit_gives_no_holding_of_the_buyer_away(version, rules, template) -> None:
    # The exchange keeps only one of Ann's two accounts.
    found = details.parse(transfer(desk_with(version, **rules), "exchange-a", "ann", 20).detail)
    assert (found.template, found.is_private) == (template, version >= 12)


@pytest.mark.parametrize(
    ("rules", "template"),
    [
        ({"hold_days": 5}, details.LOCKED),
        ({"window_limit": 25 * MILLION, "window_days": 5}, details.OVER_WINDOW),
    ],
)
def test_limit_on_a_seller_states_its_figure_only_to_that_seller(rules, template) -> None:
    desk = desk_with(**rules)
    for bank in ("dealer-1", "exchange-a"):
        assert transfer(desk, bank, "bob", 20).code == "OK"
    propose(desk, "t", "bob", "ann", 30)
    refused = transfer(desk, "bob", "ann", 30), desk.do("ann", "DVP_ACCEPT", id="t")
    found = [details.parse(receipt.detail) for receipt in refused]
    assert [(it.template, it.is_private) for it in found] == [(template, False), (template, True)]


def test_order_beyond_a_balance_does_not_state_the_rest() -> None:
    moved = leg("ann", "bob", 901, "PKR")
    refused = desk_with().do("pvara", "FORCED_TRANSFER", "sbp", order="court", **moved)
    assert refused.detail == "ann/main has too little PKR"


@pytest.mark.parametrize(
    ("first", "second", "code", "redemption"),
    [
        ("", "", "E_STATE", "OK"),
        ("", "allow", "E_STATE", "OK"),
        ("", "stop", "OK", "E_HALTED"),
        ("allow", "stop", "OK", "E_HALTED"),
        ("stop", "", "E_STATE", "E_HALTED"),
        ("stop", "stop", "E_STATE", "E_HALTED"),
        ("stop", "allow", "OK", "OK"),
    ],
)
def test_second_halt_changes_only_redemptions_that_it_names(first, second, code, redemption):
    desk = minted()
    assert (halt(desk, first), halt(desk, second)) == ("OK", code)
    assert (redeem(desk, 1, "vault"), mint(desk, 1)) == (redemption, "E_HALTED")
    desk.ok("sbp", "SERIES_RESUME", "mof", series="gold")
    assert redeem(desk, 1, "vault") == halt(desk) == redeem(desk, 1, "vault") == "OK"


@pytest.mark.parametrize(
    ("genesis", "order", "frozen"),
    [(GENESIS, "one", 200), (GENESIS, "three", 500), (RULES_11, "one", 500)],
)
def test_seizure_takes_its_own_freeze_before_the_free_balance(genesis, order, frozen) -> None:
    desk = Desk(genesis)
    for sender, cited, amount in (("pvara", "one", 300), ("sbp", "two", 200)):
        desk.ok(sender, "FREEZE", account="ali/main", order=cited, amount=money(amount))
    accounts = {"source": "ali/main", "target": "sbp/main"}
    desk.ok("pvara", "FORCED_TRANSFER", "sbp", **accounts, order=order, amount=money(400))
    assert desk.ledger.balance("ali/main", "PKR", "frozen") == frozen


def test_no_halt_stops_the_repayment_of_debt() -> None:
    desk = Desk()
    assert (halt(desk, "stop", PIB.id), halt(desk, "allow", PIB.id)) == ("E_TERMS", "OK")


def test_earlier_rules_stop_no_redemptions_and_keep_the_bytes_of_a_halt() -> None:
    desk = minted(Desk(RULES_11))
    assert (halt(desk, "stop"), halt(desk, "allow"), halt(desk)) == ("E_SCHEMA", "E_SCHEMA", "OK")
    assert msgspec.to_builtins(desk.ledger.get("halted", "gold")) == {"by": ("sbp", "mof")}
    assert msgspec.to_builtins(SeriesHalt(series="g")) == {"type": "SERIES_HALT", "series": "g"}
