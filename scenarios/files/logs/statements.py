"""Reads the direction of payments from a log that is laid out like a bank statement.

The party ``from`` is then the statement's own account. The direction lies in the sign of the
amount, whose meaning the option ``negative`` gives, or in which of the columns ``paid`` and
``received`` (the two *ways*) is filled.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.follow_ups import SIGNS
from scenarios.files.options import IGNORE, OPEN, OptionNeeded, Reading
from scenarios.files.quantities.amounts import readable_numbers
from scenarios.files.quantities.money_words import is_unit, unit_of
from scenarios.files.records import NIL, CellEntry, Record, Table

WAYS: Final = {"paid": ("debit", "buy"), "received": ("credit", "sell")}
"""For each column of amounts, the side of ``from`` (in a payment, in a trade)."""


def split_by_direction(table: Table, options: Reading) -> Table:
    """Turn each amount in the columns ``paid`` and ``received`` into a record with a side."""
    keys = [key for key in WAYS if key in table.headers]
    if not keys:
        return table
    stated_units = (table.units.get(key, "") for key in keys)
    units = {unit_of(text) if is_unit(text) else None for text in stated_units}
    if len(units) > 1 and "amount" not in options.units:
        raise OptionNeeded("the columns of amounts differ in their units", units={"amount": OPEN})
    if options.negative:
        for key in keys:
            _refuse_reversal(table, key)
    records = []
    for record in table.records:
        ways = [key for key in keys if key in record.cells and _sign(table, record.cells[key]) != 0]
        is_trade = "quantity" in record.cells
        if is_trade and len(ways) > 1:
            raise FileError("the trade has both an amount paid and one received", record.line)
        for key in ways:
            cell = record.cells[key]
            own = {"amount": cell, "side": CellEntry(WAYS[key][is_trade], cell.line, cell.column)}
            records.append(replace(record, cells=record.cells | own))
        records += [] if ways else [record]
    unit = options.units.get("amount") or table.units.get(keys[0])
    return replace(
        table,
        records=tuple(records),
        headers=table.headers | {"amount": table.headers[keys[0]]},
        units=table.units | ({"amount": unit} if unit else {}),
    )


def _refuse_reversal(table: Table, key: str) -> None:
    """Raises ``FileError`` if a column of amounts paid or received has both signs."""
    by_sign = {_sign(table, cell): cell for cell in reversed(table.column(key))}
    if 1 in by_sign and (cell := by_sign.get(-1)):
        text = f'"{table.headers[key]}" has both positive and negative amounts; '
        text += "move each reversal to the other column, or give all one sign"
        raise FileError(text, cell.line, cell.column, Remedy.STATED)


def _sign(table: Table, cell: CellEntry) -> int | None:
    """The sign of a cell's number as -1, 0 or 1; None if it has no number."""
    number = 0 if cell.value in NIL else next(readable_numbers(table, [cell]), None)
    return None if number is None else (number > 0) - (number < 0)


def is_debit(table: Table, record: Record, options: Reading) -> bool:
    """Whether the sign of a record's amount says that ``from`` pays."""
    cell = record.required("amount")
    if cell.format and options.negative == "credit" and table.figure(cell)[0] != cell.value:
        text = f"the number format reverses the sign of {cell.value}; if from pays the amounts "
        text += 'that are shown as negative or with "Dr"'
        raise OptionNeeded(text, cell.line, cell.column, negative="debit")
    return (_sign(table, cell) == -1) == (options.negative == "debit")


def check_signs(table: Table, options: Reading) -> None:
    """Raises ``OptionNeeded`` if nothing says what negative amounts mean, or if their signs would
    reverse parties that already stand in the direction of the money."""
    if options.negative is None:
        cells = table.column("amount") + table.column("quantity")
        marked = (cell for cell in cells if cell.format or str(cell.value).strip("0123456789.,"))
        first = next((cell for cell in marked if _sign(table, cell) == -1), None)
        if first and options.unreadable and not options.is_strict:
            options.summary.warn(f"rows with negative amounts are skipped; to read them, {SIGNS}")
        elif first:
            raise signs_needed(
                f"{first.value} is shown as negative; say what the sign means", first
            )
    elif options.negative != IGNORE:
        rows = [record for record in table.records if "amount" in record.cells]
        # For each row, the party that would be the statement's own account. If one party fills this
        # part from both columns, the columns already give the direction.
        owners = {
            (key, cell.value)
            for record in rows
            if (
                cell := record.cells.get(
                    key := "from" if is_debit(table, record, options) else "to"
                )
            )
            and cell.line
        }
        if len(owners) == 2 and len(names := {name for _, name in owners}) == 1:
            text = f'"{names.pop()}" is the from of each debit and the to of each credit, so the '
            raise signs_needed(f"{text}columns may give the direction", rows[0].cells["amount"])


def signs_needed(text: str, cell: CellEntry) -> OptionNeeded:
    """The question what the sign of an amount means."""
    question = OptionNeeded(text, cell.line, cell.column, negative=OPEN)
    question.details, question.examples = [SIGNS], [{"negative": "debit"}, {"negative": IGNORE}]
    return question
