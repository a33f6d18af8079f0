"""A contract mints and burns the series that names it, under the controls of built-in business."""

import pytest

from chainsim.contracts import Money
from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.store import kinds
from tests.unit.ledger.contracts.market import BOND, bonds
from tests.unit.ledger.contracts.minting import BEYOND_CAP, BOTH, CASES, NOTES, SHARES, Governed
from tests.unit.ledger.support import MILLION, money


@pytest.mark.parametrize(("amount", "minor"), [(SHARES, 5_000), (NOTES, MILLION)])
def test_private_series_is_minted_and_burnt_outside_the_cap(amount: Money, minor: int) -> None:
    market = Governed()
    assert market.mint(amount, "ann", "dealer-1") == "OK"
    assert market.ledger.balance("ann/main", amount.asset) == minor
    assert market.cap_cents() == 0
    assert market.burn(market.keep("ann", amount)) == "OK"
    supply = market.ledger.get(kinds.SUPPLY, amount.asset)
    assert supply is not None
    assert (supply.issued, supply.redeemed) == (2 * minor, minor)
    assert market.alarms() == {}


def test_series_of_the_state_counts_towards_the_cap_until_it_is_burnt() -> None:
    market = Governed()
    assert market.mint(bonds(10), "ann", "dealer-2", by="mof", **BOTH) == "OK"
    fix = market.ledger.genesis.fx_fixes[-1]
    assert market.cap_cents() == -(-20 * MILLION * 10_000 // fix.rate_e4)
    assert market.burn(market.keep("ann", bonds(10)), by="sbp", cosigners=["mof"]) == "OK"
    assert market.cap_cents() == -(-10 * MILLION * 10_000 // fix.rate_e4)
    assert market.alarms() == {}


def test_mint_of_a_taxed_bill_has_the_discount_of_its_issue_price() -> None:
    tax = Tax(account="mof/proceeds", rate_e4=100_000, issue_price_e4=900_000)
    market = Governed(instrument="bill", coupon_e4=0, terms=Terms(tax=tax))
    assert market.mint(NOTES) == "OK"
    assert market.ledger.get(kinds.DISCOUNT, "ann/main", "NOTE") == MILLION // 10
    assert market.alarms() == {}


@pytest.mark.parametrize("case", CASES)
def test_mint_and_burn_obey_the_controls_of_built_in_business(case: str) -> None:
    play, code = CASES[case]
    assert play() == code


def test_mint_that_the_cap_blocks_changes_nothing() -> None:
    market = Governed()
    receipt = market.call("mof", "keeper.issue", amount=BEYOND_CAP, to=["ann"], **BOTH)
    assert (receipt.code, receipt.postings, receipt.minted) == ("OK", (), ())
    assert market.ledger.balance("ann/main", BOND) == market.cap_cents() == 0


def test_the_state_neither_issues_nor_cancels_a_private_series() -> None:
    market = Governed()
    market.mint(NOTES, "dealer-2")
    own = {"account": "dealer-2/main", "amount": money(MILLION, "NOTE")}
    assert market.do("mof", "SECURITIES_CANCEL", "sbp", **own).code == "E_ROLE"
    assert market.do("sbp", "AUCTION_OPEN", id="a", series="NOTE", target=MILLION).code == "E_ROLE"
    minted = market.do("mof", "COMMODITY_MINT", "sbp", series="FUND", account="ann/main", amount=1)
    assert minted.code == "E_BACKING"
    assert market.alarms() == {}


def test_private_issuer_neither_pledges_its_own_debt_nor_proposes_a_trade_of_it() -> None:
    market = Governed()
    market.mint(NOTES, "dealer-2")
    market.ok("sbp", "COLLATERAL_SET", series="NOTE", haircut_e4=0)
    accounts = {"cash_account": "dealer-2/main", "securities_account": "dealer-2/main"}
    assert market.do("dealer-2", "CREDIT_DRAW", series="NOTE", **accounts).code == "E_ROLE"
    legs = {
        "delivery": {
            "source": "dealer-2/main",
            "target": "ann/main",
            "amount": money(MILLION, "NOTE"),
        },
        "payment": {"source": "ann/main", "target": "dealer-2/main", "amount": money(MILLION)},
    }
    trade = market.do(
        "ann", "DVP_PROPOSE", id="t", counterparty="dealer-2", deadline_us=10**12, **legs
    )
    assert trade.code == "E_ROLE"
    assert market.alarms() == {}
