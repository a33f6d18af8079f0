"""Every screen calls a debt overdue exactly if the table of settlements calls it unpaid."""

import csv
from datetime import date

import pytest

import chainsim
from chainsim.cli.study_run.export import command
from tests.simulation.settlements.loans import market
from tests.unit.dashboard.support import finish, in_view, paused, screen

pytestmark = pytest.mark.slow


def at(time: str, text: str) -> dict[str, str]:
    return {"at": time, "call": f"loans.{text}", "by": "ash"}


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """It ends after the close of the day on which the first debt is due, but before midnight."""
    scenario = market(
        at("10h", "promise_for(name='a', to='elm', amount='100 USD', day='2027-03-01')"),
        at("11h", "promise_for(name='b', to='elm', amount='500 USD', day='2027-03-10')"),
        at("12h", "promise(name='c', to='elm', amount='700 USD', by='1h')"),
        at("14h", "repay(name='b', amount='200 USD')"),
        calendar={"start": date(2027, 3, 1), "hours": "09:00-17:00"},
        duration="18h",
        faults=["crash node=leader at=15h for=1m"],
        expect={"beside": "undisturbed"},
    )
    return chainsim.run(scenario, out=tmp_path_factory.mktemp("overdue"))


def test_the_screens_mark_the_debts_whose_deadlines_have_passed(run):
    expected = {1: "overdue", 2: "open", 3: "overdue"}
    assert {debt.number: debt.outcome for debt in run.chain.contract("loans").debts} == expected
    debts = (debt for each in run.chain.account("elm").statements for debt in each.debts)
    assert {debt.number: debt.outcome for debt in debts} == expected

    app = in_view(paused(run.scenario, 0), "contracts")
    finish(app.run)
    lines = screen(app, 200, 60).splitlines()
    assert any("100.00 USD  2027-03-01" in line and "overdue" in line for line in lines)
    assert any("300.00 USD  2027-03-10" in line and " open" in line for line in lines)


def test_the_open_rest_of_a_debt_has_no_planned_payment(run, tmp_path):
    command.main([str(run.folder), "--format", "csv", "-o", str(tmp_path)], standalone_mode=False)
    with (tmp_path / "settlements.csv").open(encoding="utf-8-sig") as file:
        rows = {row["amount"]: row for row in csv.DictReader(file)}
    assert [rows[amount]["outcome"] for amount in ("10000", "70000")] == ["unpaid", "unpaid"]
    rest = rows["30000"]
    assert (rest["outcome"], rest["planned_at"]) == ("open", "")
