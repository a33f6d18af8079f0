"""Statements, lists and a contract's own page tell what contracts did."""

from decimal import Decimal

import pytest

import chainsim
from chainsim.support.text.amounts import Units
from chainsim.support.text.calls import arguments_text
from tests.simulation.settlements.loans import called, market

STEPS = (
    called(1, "ash", "book.sell(face='100 USD BOND', price=99)"),
    called(2, "fir", "book.sell(face='200 USD BOND', price=100)"),
    called(3, "elm", "book.buy(price=100.5, face='300 USD BOND')"),
    called(4, "ash", "book.sell(face='400 USD BOND', price=101)"),
    called(
        5, "ash", "loans.trade_alone(bonds='100 USD BOND', price='101 USD')", expect_code="E_ROLE"
    ),
    called(6, "ash", "fee.send(amount='50 USD', to='elm')"),
    called(7, "ash", "loans.promise(name='a b', to='elm', amount='100 USD', by='10h')"),
    called(8, "fir", "book.sell(face='300 USD BOND', price=102)"),
    called(8, "elm", "fee.send(amount='1m USD', to='ash')", expect_code="E_FREE_BAL"),
    {"at": "9s", "seize": "9,800 USD BOND", "from": "fir", "to": "elm"},
)


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return chainsim.run(market(*STEPS), out=tmp_path_factory.mktemp("contracts"))


def test_each_fill_and_payment_of_a_call_is_a_row(run):
    assert run.ok
    rows = [row for row in run.settlements.rows() if row["reference"]]
    cents = {kind: [] for kind in ("trade", "transfer", "debt")}
    for row in rows:
        cents[row["kind"]].append(row["amount_minor"])
    assert cents == {"trade": [99_00, 200_00], "transfer": [50_00, 1_00], "debt": [100_00]}


def test_turnover_counts_all_fills_between_two_parties(run):
    [bond] = run.chain.programme().tokens
    assert (bond.trades, [cash.major for cash in bond.turnover]) == (2, [299])


def test_a_statement_has_a_line_for_each_deal_and_adds_up(run):
    bonds, cash = run.chain.account("elm").statements
    assert [(line.kind, line.counterparty, line.price) for line in bonds.deals] == [
        ("trade", "ash", 99), ("trade", "fir", 100), ("seizure", "fir", None),
    ]  # fmt: skip
    assert [line.kind for line in cash.deals] == ["trade", "trade", "transfer"]
    for party in ("ash", "elm", "fir"):
        for statement in run.chain.account(party).statements:
            assert statement.deals[-1].balance == statement.closing


def test_a_reserved_balance_names_its_contract(run):
    [held] = run.chain.account("ash").statements[0].reservations
    assert (held.kind, held.reference, held.amount.major) == ("contract", "book", 400)


def test_a_call_reads_as_it_was_written_with_its_result(run):
    [entry, *_] = run.chain.find("trades").transactions
    assert entry.line == (
        "elm calls book.buy(price=100.5, face=300.00 USD of BOND), which returns 3"
    )


def test_a_contracts_page_has_its_rows_holds_and_debts(run):
    book, loans = run.chain.find("book"), run.chain.contract("loans")
    assert [row.key for row in book.tables["asks"]] == [(101, 4)]
    assert [(hold.account, hold.amount.major) for hold in book.holds] == [("ash/cash", 400)]
    [debt] = loans.debts
    assert (debt.debtor, debt.creditor, debt.amount.major) == ("ash", "elm", Decimal(100))
    assert "{" not in f"{book!r}{loans!r}"


def test_a_contracts_page_counts_the_accepted_and_refused_calls_of_each_method(run):
    calls = (*run.chain.contract("book").calls, *run.chain.contract("fee").calls)
    assert [(each.method, each.accepted, each.refused) for each in calls] == [
        ("buy", 1, {}), ("sell", 4, {}), ("send", 1, {"E_FREE_BAL": 1}),
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ('{"term":"PT90S","to":["a b",null,true]}', 'term=90s, to=["a b", none, true]'),
        ('{"fee":{"amount":"0.125","asset":"USD"}}', "fee=0.125 USD"),
        ('{"fee":{"amount":"1E+999999","asset":"USD"}}', "fee=(amount=1E+999999, asset=USD)"),
        ("[1) and more", '"[1) and more"'),
    ],
)
def test_any_arguments_can_be_worded(arguments, text):
    assert arguments_text(arguments, Units()) == text
