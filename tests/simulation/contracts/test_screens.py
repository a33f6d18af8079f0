"""A contract's tables, holds and debts on the dashboard, in exports and in statements."""

import cProfile
import csv
import pstats
import zipfile

import pytest
from msgspec.structs import asdict

import chainsim
from chainsim.chain.browse.statement_values import StatementDebt
from chainsim.cli.study_run.export import command
from chainsim.support.exit_codes import Refused
from nodes.ledger.execution import Ledger
from scenarios.loader import load
from tests.cases import sized
from tests.simulation.contracts.notebook import FORMULA, notebook
from tests.unit.dashboard.support import FAST, box, finish, in_view, paused, press, screen, until

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
TITLE = "holds, debts and tables"


def export(folder, format_, target):
    command.main([str(folder), "--format", format_, "-o", str(target)], standalone_mode=False)


def read(file):
    with file.open(encoding="utf-8-sig", newline="") as lines:
        return list(csv.DictReader(lines))


@pytest.fixture(scope="module")
def open_loan(tmp_path_factory):
    """The market of ``repo-default`` with one loan, which is still open at the end."""
    offer = (
        'repo.offer(name="a", to="bank-b", bonds="10m USD BOND", loan="9m USD", repay="9.1m USD"'
    )
    steps = (
        f"""{{ at = "1s", call = '{offer}, term="1h")', by = "bank-a" }}""",
        """{ at = "2s", call = 'repo.lend(name="a")', by = "bank-b" }""",
    )
    changes = [*FAST, f"steps=[{', '.join(steps)}]", "faults=[]", "expect={}"]
    return chainsim.run(load("repo-default", changes), out=tmp_path_factory.mktemp("runs"))


def test_the_dashboard_follows_a_table_while_it_plays_and_after_a_rewind():
    app = in_view(paused(notebook(100), 2 * SECOND_US), "contracts")
    app.player.playing = True
    before = box(screen(app, 80, 24), TITLE)
    assert before[-1] == "88 more are not shown; :show book --all lists them."
    assert not app.holds_clock()
    until(app.run, 4 * SECOND_US)
    after = box(screen(app, 80, 24), TITLE)
    assert after[2].startswith(r'0 "<img src=x>[bold]\u001b[31mred" 2')
    assert after[3].startswith("2 ")
    press(app, "g", "2", "s", "enter")
    assert box(screen(app, 80, 24), TITLE) == before


@pytest.mark.parametrize("view", ["market", "contracts"])
def test_a_frame_after_a_block_costs_the_same_whatever_the_length_of_a_table(view, monkeypatch):
    def calls(rows):
        app = in_view(paused(notebook(rows), 2 * SECOND_US), view)
        app.frame(80, 24)
        until(app.run, 4 * SECOND_US)
        app.run.simulation.suite.catch_up()
        with monkeypatch.context() as patch, cProfile.Profile() as profile:
            patch.delattr(Ledger, "entries")  # Copying the whole state would count as one call.
            app.frame(80, 24)
        return pstats.Stats(profile).total_calls

    short = calls(100)
    assert calls(sized(2_000, 20_000)) < short + 500


def test_the_dashboard_and_the_exports_have_the_values_of_show(open_loan, tmp_path):
    contract = open_loan.chain.contract("repo")
    [hold], [debt] = contract.holds, contract.debts
    app = in_view(paused(open_loan.scenario, 0), "market")
    finish(app.run)
    assert "9.10m USD debt, bank-a to bank-b" in box(screen(app, 80, 24), "due")[0]
    live = app.scene().register.contents.of("repo")
    assert list(live.holds) == [hold]
    assert [StatementDebt(**asdict(each), contract="repo") for each in live.debts] == [debt]
    assert {name: list(rows) for name, rows in live.tables.items()} == contract.tables

    export(open_loan.folder, "csv", tmp_path)
    [held], [owed] = (read(tmp_path / f"contract_{name}.csv") for name in ("holds", "debts"))
    assert (held["account"], int(held["amount"])) == (hold.account, hold.amount.minor)
    assert (owed["debtor"], int(owed["amount"])) == (debt.debtor, debt.amount.minor)
    assert read(tmp_path / "repo.deals.csv")[0]["debt.number"] == owed["debt"]


def test_the_statements_of_both_sides_have_an_open_debt(open_loan):
    for party, expected in (("bank-a", ["open"]), ("bank-b", ["open"]), ("bank-c", [])):
        statements = open_loan.chain.account(party).statements
        assert [debt.outcome for each in statements for debt in each.debts] == expected


def test_a_statement_has_a_written_off_debt_but_not_a_paid_one(shipped_run):
    account = chainsim.open_run(shipped_run("repo-default").run_dir).chain.account("bank-b")
    [debt] = (debt for statement in account.statements for debt in statement.debts)
    assert (debt.outcome, debt.debtor, debt.amount.major) == ("written-off", "bank-a", 9_501_000)
    assert "9,501,000.00 USD  written off  bank-a owed it to bank-b" in repr(account)


def test_a_contracts_page_and_export_have_its_written_off_debt(shipped_run, tmp_path):
    folder = shipped_run("repo-default").run_dir
    contract = chainsim.open_run(folder).chain.contract("repo")
    [debt] = contract.debts
    assert (debt.outcome, debt.amount.major) == ("written-off", 9_501_000)
    assert "written off" in repr(contract)
    export(folder, "csv", tmp_path)
    [row] = read(tmp_path / "contract_debts.csv")
    assert (row["outcome"], int(row["amount"])) == (debt.outcome, debt.amount.minor)


def test_exports_are_whole_keep_text_as_text_and_replace_no_edited_table(tmp_path):
    folder = chainsim.run(notebook(131), out=tmp_path).folder
    export(folder, "csv", tmp_path / "csv")
    file = tmp_path / "csv" / "book.notes.csv"
    rows = read(file)
    assert len(rows) == 130
    assert rows[0]["text"] == "<img src=x>[bold][31mred"
    assert (rows[1]["text"], rows[1]["change"]) == (f"'{FORMULA}", "-1.50")
    file.write_text("edited")
    with pytest.raises(Refused):
        export(folder, "csv", tmp_path / "csv")
    assert file.read_text() == "edited"

    export(folder, "xlsx", tmp_path / "run.xlsx")
    with zipfile.ZipFile(tmp_path / "run.xlsx") as book:
        xml = "".join(book.read(name).decode() for name in book.namelist())
    assert 'name="book.notes"' in xml
    assert xml.count("as the contract stores them") == 1
    assert xml.count(f"<t>{FORMULA}</t>") == xml.count("<v>-1.50</v>") == 129
