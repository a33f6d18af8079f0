"""Statements have one line for each deal, with its counterparty and its terms."""

import tomllib
from datetime import date
from decimal import Decimal
from typing import get_args

import pytest

import chainsim
from chainsim.support.text.deals import DEAL_LINES
from nodes.ledger.outcomes.settled_deals import SettledKind
from tests.cases import sized
from tests.properties.statements import deals_add_up, deals_agree
from tests.unit.chain.browse.scripts import BOND, FAST, payment, scripted

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "statement"
validators = 4
duration = "2027-03-05 17:00"
calendar = { start = 2027-03-01, hours = "09:00-17:00" }
workload = [{ kind = "days" }, { kind = "coupons" }]
steps = [
  { at = "10:00", issue = "50000 KZT BILL", to = "oasis", price = 99.5, reference = "order-7" },
  { at = "11:00", issue = "3 oz GOLD", to = "lotus" },
  { at = "2027-03-02 11:00", sell = "10000 KZT BILL", from = "oasis", to = "lotus", for = "9990 KZT" },
  { at = "2027-03-02 12:00", sell = "2 oz GOLD", from = "lotus", to = "oasis", for = "8001 KZT" },
]
[genesis]
include = "none"
currencies = ["KZT"]
parties = [
  { id = "ministry", role = "ministry", balance = ["100000 KZT"] },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "falcon", role = "exchange", balance = [] },
  { id = "oasis", role = "investor", custodian = "falcon", balance = ["90000 KZT"] },
  { id = "lotus", role = "bank", balance = ["90000 KZT"] },
]
[[genesis.series]]
id = "BILL"
instrument = "bill"
maturity_date = 2027-03-04
terms.tax = { rate = "10%", account = "lotus/cash" }
[[genesis.series]]
id = "GOLD"
instrument = "commodity"
metal = "gold"
"""  # noqa: E501


def test_every_kind_of_deal_has_a_line():
    assert DEAL_LINES.keys() == set(get_args(SettledKind))


def test_an_investors_lines_name_counterparty_asset_price_tax_and_reference(golden):
    chain = chainsim.run(tomllib.loads(MARKET), FAST).chain
    *_, cash = chain.account("oasis/cash").statements
    assert cash.custodian == "falcon"
    assert [(d.date, d.counterparty, d.asset, d.quantity.major, d.price) for d in cash.deals] == [
        (date(2027, 3, 1), "ministry", "BILL", 50_000, Decimal("99.5")),
        (date(2027, 3, 2), "lotus", "BILL", 10_000, Decimal("99.9")),
        (date(2027, 3, 2), "lotus", "GOLD", 2, Decimal("4000.5")),
        (date(2027, 3, 4), "ministry", "BILL", 40_000, 100),
    ]
    assert cash.deals[0].reference == "order-7"
    # The discount on 40,000 is 200, of which a tenth is withheld.
    assert (cash.deals[-1].tax.major, cash.deals[-1].change.major) == (20, 39_980)
    # The account that collects the tax is also a holder.
    *_, collector = chain.account("lotus/cash").statements
    last = [(line.kind, line.change.major) for line in collector.deals[-3:]]
    assert last == [("redemption", 9_995), ("tax", 5), ("tax", 20)]
    golden("browse-statement.txt", f"{chain.account('oasis')!r}\n")


def test_payments_that_net_to_nothing_have_their_lines_with_the_credit_first():
    chain = scripted(
        ("bank-b", "PAYMENT_QUEUE", payment("bank-b", "bank-a", "900.00") | {"id": "out"}),
        ("bank-a", "PAYMENT_QUEUE", payment("bank-a", "bank-b", "900.00") | {"id": "in"}),
    ).chain
    [statement] = chain.account("bank-b/cash").statements
    lines = [(line.reference, line.balance.major) for line in statement.deals]
    assert lines == [("in", 960), ("out", 60)]


def test_an_accepted_trade_is_a_reservation_and_no_line():
    bonds = {"source": "bank-a/bonds", "target": "bank-b/bonds", "amount": f"100000 PKR {BOND}"}
    trade = {"id": "t", "counterparty": "bank-b", "deadline": "500s", "delivery": bonds}
    trade["payment"] = payment("bank-b", "bank-a", "20.00")
    run = scripted(("bank-a", "DVP_PROPOSE", trade), ("bank-b", "DVP_ACCEPT", {"id": "t"}))
    account = run.chain.account("bank-b/cash")
    assert account.statements[0].deals == ()
    assert repr(account).endswith("20.00 PKR  trade t with Bank A (fictional) (bank-a)")


def bond_market(*steps):
    """A run whose taxed bond pays 5 on 100 on 3 March. Steps are (day, sender, type, body)."""
    scenario = tomllib.loads(MARKET)
    bond = {"id": "B", "instrument": "bond", "coupon": "10%", "issue_date": date(2026, 3, 3)}
    tax = {"rate": "10%", "account": "ministry/cash"}
    bond |= {"maturity_date": date(2028, 3, 3), "terms": {"frequency": 2, "tax": tax}}
    safe = {"id": "lotus/safe", "owner": "lotus", "cash_account": "lotus/cash"}
    scenario["genesis"] |= {"series": [bond], "accounts": [safe | {"balance": ["1000 KZT B"]}]}
    scenario["steps"] = [
        {"at": f"2027-03-0{day} 10:0{minute}", "from": sender, "tx": type_, "body": body}
        | {"cosigners": ["cb"] if type_ == "OFFER_OPEN" else []}
        for minute, (day, sender, type_, body) in enumerate(steps)
    ]
    run = chainsim.run(scenario, FAST)
    assert [entry.reason for entry in run.chain.find("refused").transactions] == []
    assert {*deals_add_up(run), *deals_agree(run)} == {""}
    return run.chain


def accounts(party):
    return dict.fromkeys(("cash_account", "securities_account"), f"{party}/cash")


def test_a_partly_frozen_coupon_is_one_deal_in_two_accounts():
    freeze = {"account": "lotus/safe", "amount": "400 KZT B", "order": "court"}
    statements = bond_market((1, "cb", "FREEZE", freeze)).account("lotus").statements
    free, frozen = (line for statement in statements for line in statement.deals)
    assert (free.id, free.cash.major, free.tax.major) == (frozen.id, 50, 5)
    assert (free.change.major, frozen.change.major) == (27, 18)


def test_a_scaled_order_that_settles_late_shows_its_share_and_its_taxed_coupon():
    offer = {"id": "o", "amount": "2000 KZT B", "price": 100}
    order = {"offer": "o", "amount": "2000 KZT B"}
    chain = bond_market(
        (1, "ministry", "OFFER_OPEN", offer | {"settlement_date": date(2027, 3, 2)}),
        *((1, party, "SUBSCRIBE", order | accounts(party)) for party in ("lotus", "oasis")),
        (1, "cb", "OFFER_CLOSE", {"offer": "o"}),
        (4, "cb", "OFFER_SETTLE", {"offer": "o"}),
    )
    assert chain.transaction("oasis#1").reason == "it was allotted 1,000.00 KZT of B"
    allotment, coupon = chain.account("oasis").statements[-1].deals
    assert allotment.quantity.major == 1000
    assert (coupon.kind, coupon.tax.major, coupon.change.major) == ("coupon", 5, 45)


def test_each_bid_has_its_own_line_and_a_partly_filled_one_shows_what_it_got():
    bid = {"auction": "a", "amount": "1000 KZT"} | accounts("lotus")
    shares = [{"dealer": "lotus", "reference": n, "amount": f"{500 * n} KZT"} for n in (1, 2)]
    chain = bond_market(
        (
            3,
            "cb",
            "AUCTION_OPEN",
            {"id": "a", "series": "B", "target": "1500 KZT", "settlement_days": 0},
        ),
        (3, "lotus", "BID", bid | {"reference": 1, "price": 98}),
        (3, "lotus", "BID", bid | {"reference": 2, "price": 99}),
        (3, "cb", "AUCTION_CLOSE", {"auction": "a", "cutoff": 98, "amount": "1500 KZT"}),
        (3, "cb", "AUCTION_ALLOT", {"auction": "a", "allotments": shares}),
        (3, "cb", "AUCTION_SETTLE", {"auction": "a"}),
    )
    deals = chain.account("lotus/cash").statements[0].deals
    assert [(line.change.major, line.price) for line in deals] == [(1000, 99), (500, 98)]
    assert "98: it was allotted 500.00 KZT of B" in " ".join(repr(chain.find("bids")).split())


@pytest.mark.filterwarnings("ignore:the opening balances of RULED")
@pytest.mark.parametrize("seed", sized([3, 13], range(50)))
def test_deals_of_a_generated_market_with_faults_agree_with_balances_and_settlements(seed):
    halves = [["v0", "v1"], ["v2", "v3"]]
    faults = [
        {
            "kind": "crash",
            "node": f"v{seed % 4}",
            "at": f"{500 + seed % 7 * 400}ms",
            "for": "600ms",
        },
        {"kind": "partition", "groups": halves, "at": f"{900 + seed % 5 * 700}ms", "for": "400ms"},
    ]
    run = chainsim.run("explore-money", {"faults": faults}, seed=seed)
    assert {*deals_add_up(run), *deals_agree(run)} == {""}
