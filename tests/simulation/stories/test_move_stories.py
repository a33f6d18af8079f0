"""Every output tells a move as a move, and counts it as no payment, seizure or turnover."""

import pytest

import chainsim
from chainsim.chain.entries import read_chain
from chainsim.chain.export.beancount import journal
from chainsim.dashboard.app import App
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.custody import is_move, move_hash
from nodes.ledger.settlement.restraint import MOVE_ORDER
from tests.simulation.stories.event_table import events
from tests.unit.chain.browse.market import market
from tests.unit.chain.edits import execute
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import in_view, live, screen, until

BEFORE = (
    {"onboard": "joy", "by": "fir"},
    {"pay": "70 USD", "from": "ash", "to": "joy"},
    {"pay": "300 USD NOTE", "from": "ash/cash", "to": "ivy"},
    {"freeze": "joy"},
    {"revoke": "fir"},
)
MOVES = {"own": {"expect_code": "E_FROZEN"}, "ordered": {"by": "reg", "expect_code": "E_FROZEN"}}


@pytest.fixture(scope="module", params=MOVES)
def run(request, tmp_path_factory):
    move = {"move": "fir", "to": "elm"} | MOVES[request.param]
    late = {"pay": "5 USD", "from": "ivy/cash", "to": "ash", "expect_code": "any"}
    return chainsim.run(market(*BEFORE, move, late, schema=6), out=tmp_path_factory.mktemp("move"))


@pytest.mark.slow
def test_the_summary_says_what_moved_and_what_stayed(run):
    assert run.ok
    table = events(run.summary, run.scenario)
    moved = [row.rpartition(": ")[2] for row in table if row.startswith("move | ivy to Elm Bank")]
    assert moved == ["5.00 USD", "300.00 USD of NOTE"]
    assert "custody | 70.00 USD stranded at fir" in table
    text = told(run.summary, run.scenario)
    assert text.startswith("5.00 USD failed to settle")
    assert text.count("had emptied ivy/cash") == 1
    assert "stranded 70.00 USD at fir |" in text
    assert "seiz" not in f"{text} {table}"
    assert not run.summary.money.blocked  # No order has emptied the old account.


@pytest.mark.slow
def test_the_events_have_one_customers_moves_in_order_and_its_refused_transactions():
    steps = {"move": "ivy", "to": "elm"}, {"move": "ivy", "to": "ash"}, {"suspend": "fir"}
    refused = {"move": "ivy", "to": "fir", "expect_code": "E_LICENCE"}
    table = events(chainsim.run(market(*steps, refused, schema=6)).summary)
    assert table[:2] == ["move | ivy to elm: 5.00 USD", "move | ivy to ash: 5.00 USD"]
    assert table[3].startswith("refused move transaction | ")


@pytest.mark.slow
def test_a_move_is_no_settlement_payment_or_turnover(run):
    settlements = execute(run.folder, "SELECT kind, payer, payee FROM settlements")
    assert settlements == [
        ("transfer", "ash", "joy"),
        ("transfer", "ash", "ivy"),
        ("transfer", "ivy", "ash"),
    ]
    payees = execute(run.folder, "SELECT payee FROM requests WHERE payee IS NOT NULL")
    assert payees == [("joy/cash",), ("ivy/cash",), ("ash/cash",)]
    assert [each.sender for each in run.chain.find("payments").transactions] == [
        "ash",
        "ash",
        "ivy",
    ]
    assert len(run.chain.find("settled payments").transactions) == 2
    assert [token.turnover for token in run.chain.programme().tokens] == [(), ()]
    assert "ivy" not in {need.party for need in run.summary.money.liquidity}


@pytest.mark.slow
def test_statements_and_the_journal_name_the_move(run):
    deals = [deal for each in run.chain.account("ivy/elm").statements for deal in each.deals]
    assert [(deal.kind, deal.change.major) for deal in deals] == [("move", 300), ("move", 5)]
    line = run.chain.transaction(deals[1].transaction).line
    assert line.endswith(" moves 5.00 USD from ivy/cash to ivy/elm")
    text = journal(
        read_chain(run.folder / "chain.sqlite"), "", run.scenario.calendar.start, ["USD"]
    )
    assert (text.count('"move to another custodian"'), text.count("TRANSFER")) == (2, 2)


@pytest.mark.slow
def test_a_move_that_a_fault_prevents_costs_its_customer_nothing():
    move = {"move": "ivy", "to": "elm", "expect_code": "any"}
    crash = {"kind": "crash", "node": "elm", "at": "0s"}
    scenario = market(move, schema=6, faults=[crash], expect={"beside": "undisturbed"})
    changes = chainsim.run(scenario).summary.changes
    assert {(row.party, row.account) for row in changes.balances} == {
        ("ivy", "ivy/cash"),
        ("ivy", "ivy/elm"),
    }
    assert changes.costs == ()


@pytest.mark.slow
def test_the_dashboard_shows_a_move_without_its_placeholders():
    app = App(live(chainsim.load(market({"move": "ivy", "to": "elm"}, schema=6))), 1_000)
    until(app.run, 5_000_000)
    assert "ivy moves 5.00 USD from account ivy/cash" in screen(in_view(app, "programme"), 160, 40)
    text = screen(in_view(app, "market"), 100, 40)
    assert "move of USD from ivy/cash to ivy/elm" in text
    assert "move of NOTE" not in text


@pytest.mark.parametrize(
    ("target", "expected"), [("ivy/elm", True), ("joy/cash", False), ("x", False)]
)
def test_the_mark_of_a_move_counts_only_between_accounts_of_one_owner(target, expected):
    owner_of = {"ivy/cash": "ivy", "ivy/elm": "ivy", "joy/cash": "joy"}.get
    leg = {"source": "ivy/cash", "target": target, "amount": tx.Money("USD", 1)}
    assert is_move(tx.Transfer(**leg, travel_hash=move_hash("ivy", target)), owner_of) is expected
    assert is_move(tx.ForcedTransfer(**leg, order=MOVE_ORDER), owner_of) is expected
    assert not is_move(tx.Transfer(**leg), owner_of)
    assert not is_move(tx.ForcedTransfer(**leg, order="writ"), owner_of)
