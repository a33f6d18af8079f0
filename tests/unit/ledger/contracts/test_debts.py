"""A contract's debts: their dates, and payments that don't fit them."""

from datetime import date

import pytest

from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.values.contract_records import DEBT, DebtChange, notes_in
from tests.simulation.settlements.loans import Loans
from tests.unit.ledger.contracts.market import Market, cash

LOANS = ContractProgram(Loans, "loans", {})
FRIDAY, SATURDAY, MONDAY = date(2021, 3, 5), date(2021, 3, 6), date(2021, 3, 8)


def promise(market, day=FRIDAY):
    return market.call("ali", "loans.promise_for", name="a", to="sara", amount=cash(2), day=day)


@pytest.mark.parametrize(("stated", "due"), [(FRIDAY, FRIDAY), (SATURDAY, MONDAY)])
def test_a_debt_of_a_closed_day_is_due_on_the_next_business_day(stated, due):
    [change] = notes_in(promise(Market(LOANS), stated).data, DEBT, DebtChange)
    assert change.owed.due_on == due


def test_a_payment_above_a_debt_or_after_its_end_is_refused():
    market = Market(LOANS)
    promise(market)
    codes = [market.call("ali", "loans.repay", name="a", amount=cash(n)).code for n in (3, 2, 1)]
    assert (codes, market.alarms()) == (["E_AMOUNT", "OK", "E_STATE"], {})


def test_business_days_skip_the_weekend():
    loans = Market(LOANS).contract("loans")  # on a Wednesday
    assert [loans.business_day(n) for n in (0, 2, 3)] == [loans.today, FRIDAY, MONDAY]
