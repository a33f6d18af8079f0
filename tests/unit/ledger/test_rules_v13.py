"""Rules version 13: lifting an order frees all that it froze, weak keys count for nothing, and
fixings price debt and replace each other."""

from datetime import date
from typing import Any

import pytest
from msgspec.structs import replace

from consensus.crypto import Ed25519Scheme
from consensus.messages import CoSignature
from nodes.ledger.execution import Ledger
from nodes.ledger.settlement.restraint import lifted_accounts
from nodes.ledger.transactions import Approval, Approvals, KeyRotate, Noop, Transaction
from nodes.ledger.values.records import DebtFix, FxFix, PriceFix
from nodes.ledger.versions import LATEST_RULES
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.coupon_steps import COUPON, LOT, QUORUM, on_record_day, pay_coupon
from tests.unit.ledger.samples import define_gold
from tests.unit.ledger.support import (
    AUCTION_DAY,
    COUPON_DAY,
    GENESIS,
    MILLION,
    PIB,
    Desk,
    key,
    money,
    with_party,
)

HOLDER = "exchange-a/main"
CASH = 7 * MILLION


def send(desk: TracedDesk, type_name: str, amount: int, asset: str = PIB.id, **more: Any) -> None:
    fields = {"account": HOLDER, "order": "court", "amount": money(amount, asset)}
    desk.ok("pvara", type_name, **fields | more)


def seize(desk: TracedDesk, amount: int, asset: str = PIB.id) -> None:
    moved = {"source": HOLDER, "target": "dealer-2/main", "amount": money(amount, asset)}
    desk.ok("pvara", "FORCED_TRANSFER", "sbp", order="court", **moved)


def frozen_over_record_date(version: int = LATEST_RULES) -> TracedDesk:
    """The order "court" has frozen all of the holder's bonds, and their coupon is due today."""
    desk = on_record_day(version)
    send(desk, "FREEZE", LOT)
    desk.skip_to(COUPON_DAY)
    return desk


def frozen_cash(desk: TracedDesk) -> int:
    """The holder's frozen cash, once the audit has agreed with everything that the ledger did."""
    assert desk.violations() == {}
    return desk.ledger.balance(HOLDER, "PKR", "frozen")


@pytest.mark.parametrize(("version", "left"), [(12, COUPON), (LATEST_RULES, 0)])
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
    desk = on_record_day()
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
    desk.ok("node-1", "RULES_UPGRADE", *QUORUM, version=13)
    desk.ok("pvara", "UNFREEZE", party="exchange-a", order="court")
    assert frozen_cash(desk) == 0


WEAK = bytes(32)
# Old version: the tests compare rules 12 with what version 13 changed.
RULES_12 = replace(GENESIS, rules_version=12)


@pytest.mark.parametrize(("version", "code"), [(12, "OK"), (LATEST_RULES, "E_KEY")])
@pytest.mark.parametrize(
    ("signers", "type_name", "fields"),
    [
        (["dealer-1"], "PARTY_REGISTER", {"id": "new", "role": "investor"}),
        (["dealer-1", "pvara"], "KEY_RECOVER", {"party": "sara"}),
        (["node-1", *QUORUM], "VALIDATOR_UPDATE", {"change": "add", "validator": "node-6"}),
        (["node-1", *QUORUM], "VALIDATOR_UPDATE", {"change": "rotate", "validator": "node-1"}),
    ],
)
def test_no_transaction_sets_a_weak_key(signers, type_name, fields, version, code) -> None:
    desk = TracedDesk(replace(GENESIS, rules_version=version))
    assert desk.do(signers[0], type_name, *signers[1:], public_key=WEAK, **fields).code == code
    assert desk.violations() == {}


def test_party_cannot_rotate_to_a_weak_key() -> None:
    desk, cosignatures = TracedDesk(), (CoSignature("sara", WEAK, b""),)
    receipt = desk.send("sara", KeyRotate(new_public_key=WEAK), cosignatures=cosignatures)
    assert (receipt.code, desk.violations()) == ("E_SIG", {})


def test_weak_key_of_earlier_rules_signs_nothing_until_it_is_replaced() -> None:
    desk = TracedDesk(replace(with_party("sara", public_key=WEAK), rules_version=12))

    def signed_and_cosigned() -> tuple[str, str]:
        cosigned = desk.send("ali", Noop(), cosignatures=(CoSignature("sara", WEAK, b""),))
        return desk.send("sara", Noop()).code, cosigned.code

    assert signed_and_cosigned() == ("OK", "OK")
    desk.ok("node-1", "RULES_UPGRADE", *QUORUM, version=13)
    assert signed_and_cosigned() == ("E_SIG", "E_SIG")
    desk.ok("dealer-1", "KEY_RECOVER", "pvara", party="sara", public_key=key("new"))
    assert (desk.send("sara", Noop()).code, desk.violations()) == ("OK", {})


@pytest.mark.parametrize(("version", "code"), [(12, "OK"), (LATEST_RULES, "E_KEY")])
def test_forged_approval_of_a_weak_key_is_invalid(version, code) -> None:
    identity = bytes([1]) + bytes(31)  # One signature is valid for every text under this key.
    desk = Desk(replace(with_party("sara", public_key=identity), rules_version=12))
    desk.ledger = Ledger(desk.ledger.genesis, None, Ed25519Scheme().verifier())
    desk.ok("node-1", "RULES_UPGRADE", *QUORUM, version=version)
    forged = Approval("sara", identity, identity + bytes(32))
    approvals = Approvals(nonce=bytes(16), deadline_us=10**12, signatures=(forged,))
    assert desk.send("ali", Transaction(Noop(), approvals=approvals).encode()).code == code


def test_rules_are_not_upgraded_while_a_validator_is_to_get_a_weak_key() -> None:
    desk = TracedDesk(RULES_12)
    update = {"change": "add", "validator": "node-6", "public_key": WEAK}
    desk.ok("node-1", "VALIDATOR_UPDATE", *QUORUM, **update)
    assert desk.do("node-1", "RULES_UPGRADE", *QUORUM, version=13).code == "E_KEY"
    assert desk.violations() == {}


def test_only_a_genesis_of_earlier_rules_may_have_weak_keys() -> None:
    seats = (replace(GENESIS.validators[0], public_key=WEAK), *GENESIS.validators[1:])
    genesis = replace(with_party("sara", public_key=WEAK), validators=seats)
    paths = [path for path, _ in genesis.problems_by_path()]
    assert paths == ["validators.public_key", "parties.public_key"]
    assert replace(genesis, rules_version=12).problems() == []


@pytest.mark.parametrize(
    ("version", "code", "kept_e4"), [(12, "E_DUP", 10), (LATEST_RULES, "OK", 20)]
)
def test_a_later_fixing_replaces_the_days_first(version: int, code: str, kept_e4: int) -> None:
    desk = Desk(replace(GENESIS, rules_version=version))
    desk.open_day()
    define_gold(desk)
    for value_e4, expected in ((10, "OK"), (20, code)):
        price = desk.do("sbp", "PRICE_FIX", date=AUCTION_DAY, metal="gold", price_e4=value_e4)
        rate = desk.do("sbp", "FX_FIX", date=AUCTION_DAY, rate_e4=value_e4)
        assert (price.code, rate.code) == (expected, expected)
    assert desk.ledger.get("price", "gold") == PriceFix(
        date=AUCTION_DAY, metal="gold", price_e4=kept_e4
    )
    assert desk.ledger.get("fx") == FxFix(date=AUCTION_DAY, rate_e4=kept_e4)


@pytest.mark.parametrize(("version", "code"), [(12, "E_SCHEMA"), (LATEST_RULES, "OK")])
def test_a_fixing_can_state_a_commoditys_dollar_price(version: int, code: str) -> None:
    desk = Desk(replace(GENESIS, rules_version=version))
    desk.open_day()
    define_gold(desk)
    fields = {"date": AUCTION_DAY, "metal": "gold", "price_e4": 2800, "usd_price_e4": 10}
    assert desk.do("sbp", "PRICE_FIX", **fields).code == code
    assert desk.ledger.get("price", "gold") == (PriceFix(**fields) if code == "OK" else None)


@pytest.mark.parametrize(
    ("version", "series", "code"),
    [
        (LATEST_RULES, PIB.id, "OK"),
        (LATEST_RULES, "gold", "E_TERMS"),
        (LATEST_RULES, "x", "E_TERMS"),
        (12, PIB.id, "E_SCHEMA"),
    ],
)
def test_a_fixing_can_state_the_yield_of_debt(version: int, series: str, code: str) -> None:
    desk = Desk(replace(GENESIS, rules_version=version))
    desk.open_day()
    define_gold(desk)
    receipt = desk.do("sbp", "PRICE_FIX", date=AUCTION_DAY, series=series, yield_e4=130_000)
    stored = DebtFix(date=AUCTION_DAY, yield_e4=130_000) if code == "OK" else None
    assert (receipt.code, desk.ledger.get("debt-price", series)) == (code, stored)
