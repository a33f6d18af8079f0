"""The debts that contracts state, such as the repayment of a loan.

A debt moves nothing and binds nobody. The ledger records it, so that results can tell whether it
was paid in time, and so that a late trade passes its coupons on. Amounts are in minor units.
"""

import datetime
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.contracts.holds import next_number, usual_account
from nodes.ledger.contracts.spending import Payment
from nodes.ledger.conventions.calendar import (
    is_business_day,
    next_business_day,
    previous_business_day,
)
from nodes.ledger.store.kinds import DAY_OPENED, OWED
from nodes.ledger.values.codes import E_AMOUNT, E_DATE, E_STATE, Refused
from nodes.ledger.values.contract_records import DEBT, DebtChange, Owed, note_of, serial_key
from nodes.ledger.values.records import MAX_SUPPLY

MICROSECOND = datetime.timedelta(microseconds=1)
MAX_TERM: Final = datetime.timedelta(days=5_000 * 365)
"""The maximum time between the chain's start and a debt's due time. Results show a due time as a
date, and Python's dates end with the year 9999."""


class Debt(msgspec.Struct, frozen=True):
    """What one party owes another. Keep it in a row to settle it in a later call."""

    number: int
    debtor: str
    creditor: str
    asset: str


def owe(
    ctx: TxContext,
    contract: str,
    sides: tuple[str, str],
    asset: str,
    amount: int,
    due: datetime.timedelta | datetime.date,
) -> Debt:
    """Record that the first of ``sides`` owes the second an amount."""
    if amount <= 0:
        raise Refused(E_AMOUNT, "a debt must be above zero")
    if amount > MAX_SUPPLY:
        raise Refused(E_AMOUNT, "the debt is larger than any balance can be")
    due_us, due_on = None, None
    if isinstance(due, datetime.timedelta):
        if abs(due) > MAX_TERM:
            raise Refused(E_DATE, "the debt's due time is thousands of years away")
        due_us = due // MICROSECOND
    elif type(due) is datetime.date:
        due_on = due if is_business_day(due, ctx.closed) else next_business_day(due, ctx.closed)
    else:
        raise TypeError(f"expected a time like self.now + term, or a date, got {due!r}")
    debtor, creditor = (usual_account(ctx, party, asset) for party in sides)
    opened_on = ctx.today_or_first() if ctx.rules.debts_carry_claims else msgspec.UNSET
    owed = Owed(contract, debtor, creditor, asset, amount, due_us, due_on, opened_on)
    debt = Debt(next_number(ctx, "debts"), *sides, asset)
    ctx.put((OWED, serial_key(debt.number)), owed)
    ctx.note(DEBT, note_of(DebtChange("opens", debt.number, owed)))
    return debt


def open_part(ctx: TxContext, contract: str, debt: Debt) -> Owed | None:
    """What is still owed; None if the debt has ended, or is another contract's."""
    owed = ctx.get((OWED, serial_key(debt.number)))
    return owed if owed is not None and owed.contract == contract else None


def settlement_date(ctx: TxContext, debt: Debt) -> datetime.date | None:
    """The business day for which a trade that settles an open debt was meant, as far as it has
    come. None if the debt is older than the rule that gives such a trade a market claim."""
    owed = ctx.existing((OWED, serial_key(debt.number)))
    if not owed.opened_on:
        return None
    # A debt can't be backdated, or a contract could claim coupons from before the deal.
    if owed.due_on:
        return max(owed.due_on, owed.opened_on)
    assert owed.due_us is not None
    day = ctx.today_or_first()
    while day > owed.opened_on and ctx.existing((DAY_OPENED, str(day))) > owed.due_us:
        day = previous_business_day(day, ctx.closed)
    return day


def after_payment(ctx: TxContext, contract: str, debt: Debt, payment: Payment) -> Owed | None:
    """The debt as a payment would leave it; None if nothing would be left. A caller may choose
    the amount, so too much is refused. Another creditor or asset is a bug, and a ``ValueError``."""
    owed = open_part(ctx, contract, debt)
    if owed is None:
        raise Refused(E_STATE, f"debt {debt.number} has ended already")
    if (payment.to, payment.hold.asset) != (debt.creditor, owed.asset):
        raise ValueError(f"debt {debt.number} is settled by paying {owed.asset} to {debt.creditor}")
    if payment.amount > owed.amount:
        raise Refused(E_AMOUNT, f"the payment exceeds what is left of debt {debt.number}")
    rest = replace(owed, amount=owed.amount - payment.amount)
    return rest if rest.amount else None


def end(ctx: TxContext, contract: str, debt: Debt, how: Literal["cancelled", "defaulted"]) -> None:
    """End a debt without its payment, unless it has ended already."""
    if owed := open_part(ctx, contract, debt):
        ctx.put((OWED, serial_key(debt.number)), None)
        ctx.note(DEBT, note_of(DebtChange(how, debt.number, owed)))
