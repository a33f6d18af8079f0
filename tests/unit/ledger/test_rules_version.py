"""Rules versions: the upgrade, and the results that version 2 corrects."""

from datetime import date
from itertools import pairwise

import pytest
from msgspec.structs import replace

from chainsim.checks.money.versions import AuditRules
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import RulesUpgrade, body_of
from nodes.ledger.values.records import FederalAsset
from nodes.ledger.versions import LATEST_RULES
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.coupon_steps import (
    COUPON,
    LOT,
    QUORUM,
    income,
    on_record_day,
    pay_coupon,
    propose,
)
from tests.unit.ledger.samples import bid_body
from tests.unit.ledger.support import COUPON_DAY, GENESIS, PIB, Desk, money

# Old version: the tests compare rules 1 with what version 2 changed.
OLD = replace(GENESIS, rules_version=1)


def test_rule_flag_is_true_from_the_rules_version_that_introduces_it():
    assert [RuleSet(version).banks_subscribe for version in (1, 2, 3, 4)] == [0, 0, 1, 1]
    assert RuleSet.banks_subscribe.since == 3


@pytest.mark.parametrize("version", range(1, LATEST_RULES + 1))
def test_ledger_and_audit_agree_on_every_rule_flag_that_they_share(version):
    audited = vars(AuditRules(version))
    del audited["strict_outcomes"]
    assert {name: getattr(RuleSet(version), name) for name in audited} == audited


@pytest.mark.parametrize(
    ("sender", "version", "cosigners"),
    [
        ("node-1", 2, QUORUM[:2]),
        ("sbp", 2, QUORUM),
        ("node-1", LATEST_RULES + 1, QUORUM),
        ("node-1", 1, QUORUM),
    ],
)
def test_failed_upgrade_has_the_outcome_of_an_unknown_transaction(sender, version, cosigners):
    desk, other = Desk(OLD), Desk(OLD)
    receipt = desk.send(sender, RulesUpgrade(version=version), *cosigners)
    assert receipt == other.send(sender, b"unknown", *cosigners)
    assert desk.roots() == other.roots()


def test_upgrade_applies_from_the_next_transaction_of_its_block():
    desk = TracedDesk(OLD)
    holiday = body_of("HOLIDAYS_ADD", {"dates": [date(2022, 3, 23)]})
    outcome = desk.block(
        desk.request("sbp", holiday),
        desk.request("node-1", RulesUpgrade(version=2), QUORUM),
        desk.request("sbp", holiday),
    )
    assert [receipt.code for receipt in outcome.receipts] == ["E_SCHEMA", "OK", "OK"]
    assert desk.violations() == {}


def chain_of_fails(version: int, paid_after: int = 3) -> TracedDesk:
    """exchange-a adds its own lot to the one that passes through it."""
    links = [
        ("dealer-1", "dealer-2", LOT),
        ("dealer-2", "exchange-a", LOT),
        ("exchange-a", "exchange-b", 2 * LOT),
    ]
    desk = on_record_day(version)
    for link in links:
        propose(desk, *link)
    desk.ok("dealer-2", "DVP_ACCEPT", id="dealer-1")
    desk.open_day(COUPON_DAY)
    for count, (seller, buyer, _) in enumerate(links, 1):
        if count > 1:
            desk.ok(buyer, "DVP_ACCEPT", id=seller)
        desk.ok(buyer, "DVP_SETTLE", id=seller)
        if count == paid_after:
            pay_coupon(desk)
    return desk


@pytest.mark.parametrize("paid_after", [1, 2, 3])
def test_coupon_reaches_the_last_buyer_in_a_chain_of_late_settling_trades(paid_after: int):
    desk = chain_of_fails(2, paid_after)
    assert income(desk) == {"exchange-b": 2 * COUPON}
    assert desk.violations() == {}


def test_coupon_reaches_the_last_buyer_of_a_chain_of_matched_trades_once():
    desk = on_record_day()
    propose(desk, "dealer-1", "dealer-2")
    propose(desk, "dealer-2", "exchange-b")
    desk.ok("dealer-2", "DVP_ACCEPT", id="dealer-1")
    desk.ok("exchange-b", "DVP_MATCH", id="dealer-2")
    desk.open_day(COUPON_DAY)
    desk.ok("dealer-2", "DVP_SETTLE", id="dealer-1")
    pay_coupon(desk)
    assert income(desk) == {"exchange-a": COUPON, "exchange-b": COUPON}
    assert desk.violations() == {}


def test_seller_pays_a_claim_in_cash_if_its_own_coupon_is_frozen():
    desk = on_record_day(12)  # Old version: from 13 on, lifting the order frees its coupon too.
    order = {"account": "dealer-1/main", "amount": money(LOT, PIB.id), "order": "o"}
    desk.ok("pvara", "FREEZE", **order)
    propose(desk, "dealer-1", "dealer-2")
    desk.open_day(COUPON_DAY)
    desk.ok("pvara", "UNFREEZE", **order)
    desk.ok("dealer-2", "DVP_ACCEPT", id="dealer-1")
    desk.ok("dealer-2", "DVP_SETTLE", id="dealer-1")
    pay_coupon(desk)
    assert income(desk) == {"dealer-2": COUPON, "exchange-a": COUPON}
    assert desk.ledger.balance("dealer-1/main", "PKR", "frozen") == COUPON
    assert desk.violations() == {}


def seized_in_turn(version: int, *accounts: str) -> TracedDesk:
    desk = on_record_day(version)
    desk.open_day(COUPON_DAY)
    for source, target in pairwise(("dealer-1/main", *accounts, "ali/main")):
        seize(desk, source, target, LOT)
    pay_coupon(desk)
    return desk


def seize(desk: Desk, source: str, target: str, amount: int) -> None:
    fields = {"source": source, "target": target, "amount": money(amount, PIB.id), "order": "o"}
    desk.ok("pvara", "FORCED_TRANSFER", "sbp", **fields, with_coupons=True)


@pytest.mark.parametrize(
    "accounts",
    [("sbp/main",), ("mof/proceeds",), ("sbp/main", "exchange-a/main", "dealer-2/main")],
)
def test_coupon_follows_a_holding_through_several_seizures(accounts: tuple[str, ...]):
    desk = seized_in_turn(2, *accounts)
    assert income(desk) == {"ali": COUPON, "exchange-a": COUPON}
    assert desk.violations() == {}


@pytest.mark.parametrize(
    "old", [lambda: chain_of_fails(1), lambda: seized_in_turn(1, "dealer-2/main")]
)
def test_coupon_kept_by_an_intermediate_buyer_is_a_violation_only_under_rules_version_2(old):
    desk = old()
    assert income(desk)["dealer-2"] == COUPON
    assert desk.violations() == {}
    assert not desk.verdict("entitlements", replace(desk.ledger.genesis, rules_version=2)).ok


def sukuk_auction(version: int, coupon_e4: int, **quote: int | None) -> TracedDesk:
    """An auction with one bid, of a sukuk that has a holder and whose rental is due today."""
    sukuk = replace(PIB, id="s", instrument="sukuk", coupon_e4=coupon_e4, underlying="m")
    genesis = replace(
        GENESIS,
        rules_version=version,
        first_business_day=COUPON_DAY,
        series=(PIB, sukuk),
        assets=(FederalAsset(id="m", title="t", value=10**15),),
        balances=(
            *GENESIS.balances,
            OpeningBalance(account="dealer-2/main", asset="s", amount=LOT),
        ),
    )
    desk = TracedDesk(genesis)
    desk.open_day(COUPON_DAY)
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(LOT))
    desk.ok("sbp", "AUCTION_OPEN", id="a", series="s", target=LOT)
    assert desk.send("dealer-1", replace(bid_body("dealer-1", 1, LOT, None), **quote)).code == "OK"
    return desk


@pytest.mark.slow
@pytest.mark.parametrize(
    ("coupon_e4", "field", "quote", "cutoff"),
    [
        (70_000, "price_e4", 990_000, 0),
        (70_000, "price_e4", 990_000, 989_999),
        (0, "rate_e4", 70_000, 10**9),
        (0, "rate_e4", 70_000, 70_001),
    ],
)
def test_uniform_cut_off_must_be_that_of_the_last_accepted_bid(coupon_e4, field, quote, cutoff):
    desk, old = (sukuk_auction(version, coupon_e4, **{field: quote}) for version in (2, 1))
    closing = {"auction": "a", "amount": LOT, "cutoff_e4": cutoff}
    assert desk.do("sbp", "AUCTION_CLOSE", **closing).code == "E_PRICE"
    desk.ok("sbp", "AUCTION_CLOSE", **closing | {"cutoff_e4": quote})
    old.ok("sbp", "AUCTION_CLOSE", **closing)
    assert desk.violations() == old.violations() == {}
    assert not old.verdict("auctions", desk.ledger.genesis).ok


@pytest.mark.parametrize(("version", "code", "paid"), [(2, "E_STATE", 0), (1, "OK", 347_123_288)])
def test_rules_version_2_defers_a_rate_auction_allotment_until_the_due_rental_is_paid(
    version, code, paid
):
    """Version 1 pays 7 % for the 181 days before the auction; version 2 defers the allotment."""
    desk = sukuk_auction(version, 0, rate_e4=70_000)
    desk.ok("sbp", "COUPON_DECLARE", series="s", number=2)
    desk.ok("sbp", "AUCTION_CLOSE", auction="a", amount=LOT, cutoff_e4=70_000)
    allotment = {
        "auction": "a",
        "allotments": [{"dealer": "dealer-1", "reference": 1, "amount": LOT}],
    }
    assert desk.do("sbp", "AUCTION_ALLOT", **allotment).code == code
    assert dict(desk.ok("sbp", "COUPON_PAY", series="s", number=2).data)["paid"] == str(paid)
    assert (desk.do("sbp", "AUCTION_ALLOT", **allotment).code == "OK") == (version == 2)
    assert desk.violations() == {}
