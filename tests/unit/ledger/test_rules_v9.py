"""Rules version 9: direct offers, an exchange's own subscriptions, new names, and units."""

from datetime import date

import pytest
from msgspec.structs import asdict, replace

from nodes.ledger.due import steps_due
from nodes.ledger.outcomes.later_rules import upgrade_advice
from nodes.ledger.transactions import SeriesDefine, Transaction, body_of
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import COUPON_DAY, GENESIS, MILLION, PIB, RECORD_DAY, key, money

# Old version: the tests compare rules 8 with what version 9 changed.
OLD = replace(GENESIS, rules_version=8)
MONDAY, TUESDAY = date(2021, 8, 23), date(2021, 8, 24)
"""The two business days after ``COUPON_DAY``."""
COUPON = MILLION * 35 // 1000


def desk_on(day, genesis=GENESIS):
    desk = TracedDesk(replace(genesis, first_business_day=date(2021, 8, 16)))
    advance(desk, day)
    return desk


def advance(desk, day):
    desk.skip_to(day)
    desk.ok("sbp", "FX_FIX", date=day, rate_e4=1_570_000)


def offer(desk, due, series=PIB.id, **terms):
    terms = {"amount": money(5 * MILLION, series), "price_e4": 100_0000, "direct": True} | terms
    return desk.do("mof", "OFFER_OPEN", "sbp", id="o", settlement_date=due, **terms).code


def subscription(account):
    accounts = {"cash_account": account, "securities_account": account}
    return body_of("SUBSCRIBE", {"offer": "o", "amount": money(MILLION, PIB.id), **accounts})


def order(desk, account):
    return desk.send(account.partition("/")[0], subscription(account)).code


def settle(desk):
    desk.ok("sbp", "OFFER_CLOSE", offer="o")
    desk.ok("sbp", "OFFER_SETTLE", offer="o")


def pay_coupon(desk):
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(100 * MILLION))
    desk.ok("sbp", "COUPON_DECLARE", series=PIB.id, number=2)
    desk.ok("sbp", "COUPON_PAY", series=PIB.id, number=2)


def spent(desk, investor):
    return 1_000 * MILLION - desk.ledger.balance(f"{investor}/main", "PKR")


def test_a_direct_offer_settles_on_the_day_on_which_it_opens():
    desk = desk_on(MONDAY)
    assert (offer(desk, MONDAY), order(desk, "ali/main")) == ("OK", "OK")
    settle(desk)
    assert desk.ledger.balance("ali/main", PIB.id) == MILLION
    assert spent(desk, "ali") == MILLION + round(COUPON * 3 / 184)  # since 20 August
    assert desk.violations() == {}


@pytest.mark.parametrize("direct", [True, False])
def test_version_8_cannot_read_the_field_direct(direct):
    desk = desk_on(MONDAY, OLD)
    assert offer(desk, TUESDAY, direct=direct) == "E_SCHEMA"
    assert desk.violations() == {}


@pytest.mark.parametrize(
    ("due", "terms", "code"),
    [
        (TUESDAY, {}, "E_TERMS"),
        (date(2021, 8, 22), {}, "OK"),
        (COUPON_DAY, {}, "OK"),
        (RECORD_DAY, {}, "E_TERMS"),
        (MONDAY, {"buyback": True}, "E_TERMS"),
        (MONDAY, {"direct": False}, "E_TERMS"),
        (TUESDAY, {"direct": False}, "OK"),
    ],
)
def test_a_direct_offer_is_a_sale_that_opens_on_its_date_or_the_next_business_day(due, terms, code):
    desk = desk_on(MONDAY)
    assert offer(desk, due, **terms) == code
    assert desk.violations() == {}


@pytest.mark.slow
@pytest.mark.parametrize("is_paid_first", [False, True])
def test_an_order_after_the_record_date_costs_and_earns_as_much_as_one_on_it(is_paid_first):
    desk = desk_on(RECORD_DAY)
    assert (offer(desk, RECORD_DAY), order(desk, "ali/main")) == ("OK", "OK")
    advance(desk, COUPON_DAY)
    if is_paid_first:
        pay_coupon(desk)
    assert order(desk, "sara/main") == "OK"
    settle(desk)
    if not is_paid_first:
        pay_coupon(desk)
    accrued = round(COUPON * 180 / 181)
    assert spent(desk, "ali") == spent(desk, "sara") == MILLION + accrued - COUPON
    assert desk.violations() == {}


def test_a_direct_offer_refuses_an_order_two_business_days_after_its_date():
    desk = desk_on(RECORD_DAY)
    assert offer(desk, RECORD_DAY) == "OK"
    advance(desk, MONDAY)
    assert order(desk, "ali/main") == "E_LATE"
    assert desk.violations() == {}


@pytest.mark.parametrize(("defined", "code"), [(RECORD_DAY, "OK"), (COUPON_DAY, "E_TERMS")])
def test_a_direct_offer_includes_no_coupon_that_a_new_series_never_pays(defined, code):
    desk = desk_on(defined)
    fields = {name: asdict(PIB)[name] for name in SeriesDefine.__struct_fields__}
    assert desk.send("mof", SeriesDefine(**fields | {"id": "new"}), "sbp").code == "OK"
    if defined < COUPON_DAY:
        advance(desk, COUPON_DAY)
    assert offer(desk, RECORD_DAY, "new") == code
    assert desk.violations() == {}


def test_the_close_of_a_direct_offer_is_due_once_it_takes_no_more_orders():
    def due(until):
        steps = steps_due(desk.ledger, until)
        return [(step.type, step.due) for step in steps if step.type.startswith("OFFER")]

    desk = desk_on(COUPON_DAY)
    assert offer(desk, COUPON_DAY) == "OK"
    assert due(MONDAY) == []
    assert due(TUESDAY) == [("OFFER_CLOSE", TUESDAY), ("OFFER_SETTLE", TUESDAY)]
    desk.ok("sbp", "OFFER_CLOSE", offer="o")
    assert due(COUPON_DAY) == [("OFFER_SETTLE", COUPON_DAY)]


@pytest.mark.slow
@pytest.mark.parametrize(("genesis", "code"), [(OLD, "E_CUSTODY"), (GENESIS, "OK")])
def test_an_exchange_subscribes_for_an_account_that_it_opened_from_version_9(genesis, code):
    desk, account = desk_on(MONDAY, genesis), "exchange-b/new"
    desk.ok("exchange-b", "ACCOUNT_OPEN", id=account, owner="exchange-b")
    desk.ok("sbp", "CASH_MINT", account=account, amount=money(2 * MILLION))
    terms = {"amount": money(MILLION, PIB.id), "price_e4": 100_0000, "exchanges": ["exchange-b"]}
    desk.ok("mof", "OFFER_OPEN", "sbp", id="o", settlement_date=TUESDAY, **terms)
    assert order(desk, account) == code
    sent = Transaction(subscription(account))
    hint = upgrade_advice(genesis, "exchange-b", sent, desk.receipts[-1].detail)
    assert ("needs rules version 9" in hint) == (code != "OK")
    advance(desk, TUESDAY)
    settle(desk)
    assert desk.ledger.balance(account, PIB.id) == (MILLION if code == "OK" else 0)
    assert desk.violations() == {}


def test_an_exchange_without_a_licence_cannot_subscribe_for_itself():
    desk = desk_on(MONDAY)
    assert (offer(desk, MONDAY), order(desk, "exchange-n/main")) == ("OK", "E_LICENCE")
    assert desk.violations() == {}


@pytest.mark.parametrize(
    ("id_", "owner", "code"),
    [
        ("dealer-1/usd", "dealer-1", "OK"),
        ("dealer-1/for-sara", "sara", "OK"),
        ("sara/usd", "sara", "OK"),
        ("sara/usd", "dealer-1", "E_TERMS"),
        ("dealer-2/usd", "dealer-1", "E_TERMS"),
        ("dealer-2", "dealer-1", "E_TERMS"),
        ("dealer-10/usd", "dealer-1", "E_TERMS"),
        ("Sara/usd", "sara", "E_TERMS"),
        ("sara", "sara", "E_TERMS"),
    ],
)
def test_a_new_account_is_named_after_its_owner_or_custodian(id_, owner, code):
    for genesis, expected in ((OLD, "OK"), (GENESIS, code)):
        desk = TracedDesk(genesis)
        assert desk.do("dealer-1", "ACCOUNT_OPEN", id=id_, owner=owner).code == expected
        assert desk.violations() == {}


def registration(id_):
    return body_of("PARTY_REGISTER", {"id": id_, "role": "investor", "public_key": key(id_)})


@pytest.mark.parametrize(
    ("id_", "code"),
    [
        ("Omar", "OK"),
        ("dealer-2/usd", "E_TERMS"),
        ("dealer-2\n", "E_TERMS"),
        ("Dealer-2", "E_DUP"),
        ("elm", "E_DUP"),
        ("ELM", "E_DUP"),
        ("pool", "E_DUP"),
        ("POOL", "E_DUP"),
        ("reserve", "E_DUP"),
    ],
)
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_a_new_party_differs_from_all_parties_and_accounts_after_an_upgrade(id_, code, is_upgraded):
    desk = TracedDesk(OLD)
    assert desk.send("dealer-1", registration("Elm")).code == "OK"
    for account in ("pool", "Reserve"):
        desk.ok("dealer-1", "ACCOUNT_OPEN", id=account, owner="dealer-1")
    if is_upgraded:
        desk.ok("node-1", "RULES_UPGRADE", "node-2", "node-3", "node-4", version=9)
    assert desk.send("dealer-1", registration(id_)).code == (code if is_upgraded else "OK")
    assert desk.violations() == {}


def test_two_parties_of_one_block_differ_in_more_than_case():
    desk = TracedDesk()
    outcome = desk.block(*(desk.request("dealer-1", registration(id_)) for id_ in ("Elm", "ELM")))
    assert [receipt.code for receipt in outcome.receipts] == ["OK", "E_DUP"]
    assert desk.violations() == {}


def define(desk, id_, **terms):
    wheat = {"instrument": "commodity", "metal": "wheat", "denomination": 1}
    common = {"issue_date": MONDAY, "issuer_account": "mof/proceeds"}
    return desk.do("mof", "SERIES_DEFINE", "sbp", id=id_, **common, **wheat | terms).code


@pytest.mark.parametrize(("genesis", "code"), [(OLD, "E_SCHEMA"), (GENESIS, "OK")])
def test_a_commodity_states_its_unit_from_version_9(genesis, code):
    desk = TracedDesk(genesis)
    assert define(desk, "WHEAT", unit="tonne") == code
    assert desk.violations() == {}


def test_only_a_commodity_has_a_unit_and_all_its_series_have_the_same():
    desk = TracedDesk()
    bill = {"instrument": "bill", "metal": "", "maturity_date": date(2022, 1, 3)}
    assert define(desk, "BILL", unit="tonne", **bill) == "E_TERMS"
    assert define(desk, "WHEAT", unit="tonne") == "OK"
    assert define(desk, "MORE", unit="kilogram") == define(desk, "MORE") == "E_TERMS"
    assert define(desk, "MORE", unit="tonne") == "OK"
    assert define(desk, "RICE", metal="rice", unit="kilogram") == "OK"
    assert desk.violations() == {}


@pytest.mark.parametrize(("genesis", "noun"), [(OLD, "bar"), (GENESIS, "lot")])
def test_only_the_receipts_of_earlier_rules_speak_of_bars(genesis, noun):
    desk = desk_on(MONDAY, genesis)
    assert define(desk, "WHEAT") == "OK"
    lots = [{"serial": "silo-1", "fine_units": 5}] * 2
    receipt = desk.do("vault", "VAULT_ATTEST", series="WHEAT", bars=lots)
    assert receipt.detail == f"a {noun} is listed twice"


def test_the_refusal_to_redeem_a_commodity_names_no_date():
    desk = desk_on(MONDAY)
    assert define(desk, "WHEAT") == "OK"
    assert desk.do("sbp", "REDEEM", series="WHEAT").detail.endswith("never matures")
