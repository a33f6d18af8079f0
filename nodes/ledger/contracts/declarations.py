"""Adds a contract's declaration of an income or a redemption to its series' list of payments.

``nodes.ledger.servicing.declared`` pays them. A contract states cash for one unit of its series,
such as 1 USD of face value, while the ledger stores minor units for one minor unit.
"""

import datetime
from decimal import Decimal
from fractions import Fraction
from typing import Final

from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.contracts.money import MAX_DIGITS, Money, minor_units
from nodes.ledger.conventions.calendar import previous_business_day
from nodes.ledger.instruments.registry import LATEST_YEAR
from nodes.ledger.instruments.schedule import payment_day
from nodes.ledger.settlement.entitlement import copy_last_close
from nodes.ledger.store.kinds import DECLARED, PAYABLE
from nodes.ledger.values.codes import E_AMOUNT, E_DATE, E_ROLE, Refused
from nodes.ledger.values.contract_records import (
    DECLARED_NOTE,
    Declared,
    Payable,
    note_of,
    serial_key,
)
from nodes.ledger.values.records import CENTRAL_BANK, MINISTRY, Series
from nodes.ledger.values.role_refusals import NoCosigner

type Exact = int | Decimal | Fraction

_TOO_LONG: Final = 10 ** (4 * MAX_DIGITS)
"""Bounds a numerator or denominator. Python won't write much longer integers as text."""


def series_to_declare_on(ctx: TxContext, contract: str, id_: str, *, is_call: bool) -> Series:
    """The series ``id_``; refuses unless the contract may now commit its issuer to a payment."""
    series = ctx.series(id_)
    if series is None or series.contract != contract:
        raise Refused(E_ROLE, f"{contract} does not govern {id_}")
    if is_call and ctx.owner_of(series.issuer_account).role == MINISTRY:
        signed = {party.role for party in (ctx.sender, *ctx.cosigners)}
        for role in (MINISTRY, CENTRAL_BANK):
            if role not in signed:
                raise Refused(E_ROLE, NoCosigner(role).detail)
    return series


def declare_income(
    ctx: TxContext,
    series: Series,
    per_unit: Exact,
    due: datetime.date,
    record: datetime.date | None,
) -> None:
    """Declare an income for the holders at the close of ``record``; None means the last close."""
    income, due = _in_minor_units(ctx, series, per_unit), _due_day(ctx, due)
    last_close = previous_business_day(ctx.today(), ctx.closed)
    if record is None:
        record = last_close
    elif not last_close <= _date(record) < due:
        raise Refused(E_DATE, f"the record date must be from {last_close} on, and before {due}")
    record = payment_day(record, ctx.closed, "preceding")
    if income:
        declared = _add(ctx, Declared(series.id, 0, "income", due, record, str(income)))
        if record == last_close:
            copy_last_close(ctx, series.id, declared.coupon_number)


def declare_redemption(
    ctx: TxContext,
    series: Series,
    fraction: Exact,
    price: Exact,
    interest: Exact,
    due: datetime.date,
) -> None:
    """Declare the redemption of a ``fraction`` of each holding."""
    share, due = _exact(fraction), _due_day(ctx, due)
    if share > 1:
        raise Refused(E_AMOUNT, "a redemption takes at most the whole of a holding")
    income, cash = (str(_in_minor_units(ctx, series, each)) for each in (interest, price))
    if share:
        _add(ctx, Declared(series.id, 0, "redemption", due, None, income, str(share), cash))


def _add(ctx: TxContext, draft: Declared) -> Declared:
    """Give a declaration its number, store it, and note it in the receipt."""
    payable = ctx.get((PAYABLE, draft.series)) or Payable()
    declared = replace(draft, number=payable.count + 1)
    # It is due today at the earliest, so it can't get ahead of a payment that has begun.
    unpaid = sorted((*payable.unpaid, declared), key=lambda each: (each.due, each.number))
    ctx.put((PAYABLE, draft.series), Payable(declared.number, tuple(unpaid), payable.last))
    ctx.put((DECLARED, draft.series, serial_key(declared.number)), declared)
    ctx.note(DECLARED_NOTE, note_of(declared))
    return declared


def _due_day(ctx: TxContext, due: datetime.date) -> datetime.date:
    """The business day on which a payment that is ``due`` is made."""
    if _date(due) < ctx.today() or due.year > LATEST_YEAR:
        raise Refused(E_DATE, f"a payment is due from {ctx.today()} to the end of {LATEST_YEAR}")
    return payment_day(due, ctx.closed)


def _date(day: datetime.date) -> datetime.date:
    if type(day) is not datetime.date:
        raise TypeError(f"expected a date, like self.business_day(1), got {day!r}")
    return day


def _in_minor_units(ctx: TxContext, series: Series, per_unit: Exact) -> Fraction:
    cash = minor_units(ctx, Money(Decimal(1), series.currency))
    return _exact(per_unit) * Fraction(cash, minor_units(ctx, Money(Decimal(1), series.id)))


def _exact(number: Exact) -> Fraction:
    if not isinstance(number, int | Decimal | Fraction):
        raise TypeError(f"expected an int, a Decimal or a Fraction, got {number!r}")
    # A caller's decimal may be infinite, or so large that converting it would take minutes.
    if isinstance(number, Decimal) and not (
        number.is_finite() and abs(number.adjusted()) <= MAX_DIGITS
    ):
        raise Refused(E_AMOUNT, "a declared number has too many digits")
    exact = Fraction(number)
    if exact < 0:
        raise Refused(E_AMOUNT, "a declared number can't be below zero")
    if max(exact.as_integer_ratio()) >= _TOO_LONG:
        raise Refused(E_AMOUNT, "a declared number has too many digits")
    return exact
