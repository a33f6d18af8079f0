"""Refusals under rules version 4, and the advice on those of earlier versions."""

from datetime import date

import pytest
from msgspec.structs import replace

from nodes.ledger.conventions.terms import MAX_HOLDER_RATES
from nodes.ledger.outcomes.later_rules import upgrade_advice
from nodes.ledger.transactions import Transaction, body_of
from nodes.ledger.values.records import OPEN_ENDED, Party
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import GENESIS, PIB, SETTLEMENT_DAY, Desk, money

QUORUM = ("node-2", "node-3", "node-4")


# Old version: the tests compare earlier rules with what version 4 changed.
def test_ministry_opens_an_account_only_after_the_upgrade_and_only_for_itself() -> None:
    desk = Desk(replace(GENESIS, rules_version=3))
    refused = desk.do("mof", "ACCOUNT_OPEN", id="mof/levy", owner="mof")
    assert (refused.code, refused.detail) == ("E_ROLE", "mof may not send ACCOUNT_OPEN")
    desk.ok("node-1", "RULES_UPGRADE", *QUORUM, version=4)
    desk.ok("mof", "ACCOUNT_OPEN", id="mof/levy", owner="mof")
    assert desk.do("mof", "ACCOUNT_OPEN", "ali", id="ali/mof", owner="ali").code == "E_CUSTODY"
    assert desk.do("sbp", "ACCOUNT_OPEN", "mof", id="mof/other", owner="mof").code == "E_CUSTODY"


def taxed(*holders: str) -> dict:
    """The fields of a bond that exempts ``holders``."""
    tax = {"account": "mof/proceeds", "holders": [{"party": it, "rate_e4": 0} for it in holders]}
    dates = {"issue_date": date(2022, 3, 3), "maturity_date": date(2024, 3, 3)}
    fields = {"id": "B", "instrument": "bond", "denomination": 100, "coupon_e4": 70_000}
    return fields | dates | {"issuer_account": "mof/proceeds", "terms": {"tax": tax}}


def test_rate_needs_a_taxed_series_and_a_registered_party_that_is_listed_once() -> None:
    desk = TracedDesk(GENESIS)
    for holders in (["nobody"], ["ali", "ali"]):
        assert desk.do("mof", "SERIES_DEFINE", "sbp", **taxed(*holders)).code == "E_TERMS"
    desk.ok("mof", "SERIES_DEFINE", "sbp", **taxed("ali"))
    for series, party in (("B", "nobody"), ("none", "ali"), (PIB.id, "ali")):
        receipt = desk.do("mof", "TAX_RATE_SET", "sbp", series=series, party=party, rate_e4=0)
        assert receipt.code == "E_TERMS"
    assert desk.violations() == {}


def test_full_list_of_holders_takes_a_changed_rate_but_no_further_party() -> None:
    names = [f"f{it}" for it in range(MAX_HOLDER_RATES)]
    funds = (Party(id=it, role="dealer", public_key=it.encode().ljust(32)) for it in names)
    desk = Desk(replace(GENESIS, parties=(*GENESIS.parties, *funds)))
    desk.ok("mof", "SERIES_DEFINE", "sbp", **taxed(*names))
    desk.ok("mof", "TAX_RATE_SET", "sbp", series="B", party="f0", rate_e4=1)
    assert (
        desk.do("mof", "TAX_RATE_SET", "sbp", series="B", party="ali", rate_e4=1).code == "E_TERMS"
    )


def leg(asset: str) -> dict:
    return {"source": "a", "target": "b", "amount": {"asset": asset, "amount": 1}}


EXCHANGE = {"id": "x", "counterparty": "dealer-2", "deadline_us": 2**60}
EXCHANGE |= {"delivery": leg("USD"), "payment": leg("PKR")}


@pytest.mark.parametrize(
    ("version", "sender", "kind", "fields", "code", "needed"),
    [
        (1, "mof", "ACCOUNT_OPEN", {"id": "mof/levy", "owner": "mof"}, "E_ROLE", 4),
        (3, "mof", "SERIES_DEFINE", taxed(), "E_SCHEMA", 4),
        (3, "mof", "TAX_RATE_SET", {"series": "B", "party": "ali", "rate_e4": 0}, "E_SCHEMA", 4),
        (1, "sbp", "HOLIDAYS_ADD", {"dates": [date(2022, 3, 23)]}, "E_SCHEMA", 2),
        (2, "dealer-1", "DVP_PROPOSE", EXCHANGE, "E_STATE", 3),
        (3, "pvara", "ACCOUNT_OPEN", {"id": "pvara/a", "owner": "pvara"}, "E_ROLE", None),
        (1, "sbp", "ACCOUNT_OPEN", {"id": "mof/levy", "owner": "mof"}, "E_CUSTODY", None),
    ],
)
def test_advice_names_an_upgrade_only_if_that_lifts_the_refusal(
    version, sender, kind, fields, code, needed
) -> None:
    genesis = replace(GENESIS, rules_version=version, currencies=("PKR", "USD"))
    receipt = Desk(genesis).do(sender, kind, **fields)
    text = upgrade_advice(genesis, sender, Transaction(body_of(kind, fields)), receipt.detail)
    assert receipt.code == code
    assert text.endswith(f"RULES_UPGRADE with version = {needed}") if needed else not text
    upgraded = Desk(replace(genesis, rules_version=needed or 4)).do(sender, kind, **fields)
    assert (upgraded.detail != receipt.detail) == bool(needed)


def test_series_whose_tax_goes_to_an_unknown_account_is_refused() -> None:
    fields = taxed() | {"terms": {"tax": {"account": "lost"}}}
    receipt = Desk().do("mof", "SERIES_DEFINE", "sbp", **fields)
    assert receipt.detail == "terms.tax.account: there is no account lost"


GOLD = replace(
    PIB,
    id="gold",
    instrument="commodity",
    metal="gold",
    maturity_date=OPEN_ENDED,
    coupon_e4=0,
    denomination=1,
)
ONE_BOND = {"amount": money(PIB.denomination, PIB.id)}
OFFER = {"id": "new", "price_e4": 1_000_000, "settlement_date": SETTLEMENT_DAY, **ONE_BOND}
ORDER = {"offer": "o", "cash_account": "sara/main", "securities_account": "sara/main", **ONE_BOND}


@pytest.mark.parametrize(
    ("sender", "kind", "fields"),
    [
        ("mof", "OFFER_OPEN", OFFER | {"amount": money(1, "gold")}),
        ("mof", "OFFER_OPEN", OFFER | {"exchanges": ["dealer-1"]}),
        ("sara", "SUBSCRIBE", ORDER),
    ],
)
def test_advice_names_version_3_for_offers_of_metal_or_through_banks(sender, kind, fields) -> None:
    genesis = replace(GENESIS, rules_version=2, series=(PIB, GOLD))
    desk = Desk(genesis)
    desk.open_day()
    desk.ok("mof", "OFFER_OPEN", "sbp", **OFFER | {"id": "o"})
    detail = desk.do(sender, kind, "sbp", **fields).detail
    assert upgrade_advice(genesis, sender, Transaction(body_of(kind, fields)), detail).endswith(
        "version = 3"
    )
