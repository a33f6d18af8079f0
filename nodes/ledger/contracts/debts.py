"""The debts that contracts state, such as the repayment of a loan.

A debt moves nothing and binds nobody. The ledger only records it, so that results can tell whether
it was paid in time. Amounts are in minor units.
"""

import datetime
from typing import Literal

import msgspec
from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.contracts.holds import Payment, next_number, usual_account
from nodes.ledger.conventions.calendar import is_business_day, next_business_day
from nodes.ledger.store.kinds import OWED
from nodes.ledger.values.codes import E_AMOUNT, E_STATE, Refused
from nodes.ledger.values.contract_records import DEBT, DebtChange, Owed, note_of, serial_key

MICROSECOND = datetime.timedelta(microseconds=1)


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
    due_us, due_on = None, None
    if isinstance(due, datetime.timedelta):
        due_us = due // MICROSECOND
    elif type(due) is datetime.date:
        due_on = due if is_business_day(due, ctx.closed) else next_business_day(due, ctx.closed)
    else:
        raise TypeError(f"expected a time like self.now + term, or a date, got {due!r}")
    debtor, creditor = (usual_account(ctx, party, asset) for party in sides)
    owed = Owed(contract, debtor, creditor, asset, amount, due_us, due_on)
    debt = Debt(next_number(ctx, "debts"), *sides, asset)
    ctx.put((OWED, serial_key(debt.number)), owed)
    ctx.note(DEBT, note_of(DebtChange("opens", debt.number, owed)))
    return debt


def open_part(ctx: TxContext, contract: str, debt: Debt) -> Owed | None:
    """What is still owed; None if the debt has ended, or is another contract's."""
    owed = ctx.get((OWED, serial_key(debt.number)))
    return owed if owed is not None and owed.contract == contract else None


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
