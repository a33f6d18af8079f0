"""Works out who pays whom in an imported payment log (a spreadsheet) laid out as a bank statement.

In an ordinary log, the column ``from`` names the payer. In a statement it names the account holder,
who pays in some rows and receives in others. A statement shows the direction in one of two ways:

- by the sign of the amount. The user's option ``negative`` says whether a negative amount is a
  "debit" or a "credit" of the account holder, or whether to "ignore" signs;
- by having two columns of amounts, ``paid`` and ``received``.

``OptionNeeded`` asks the user to set an import option, and ``OPEN`` marks the value to fill in.
"""

from typing import Final

from msgspec.structs import replace

from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.follow_ups import SIGNS
from scenarios.files.options import IGNORE, OPEN, OptionNeeded, Reading
from scenarios.files.quantities.amounts import readable_numbers
from scenarios.files.quantities.money_words import is_unit, unit_of
from scenarios.files.records import NIL, CellEntry, Record, Table

WAYS: Final = {"paid": ("debit", "buy"), "received": ("credit", "sell")}
"""Column -> the account holder's side if it has an amount, as (in a payment, in a trade)."""


def split_by_direction(table: Table, options: Reading) -> Table:
    """Replace each row by one record for each of its ``paid`` and ``received`` amounts. The new
    records have the cells ``amount`` and ``side``. Rows without such an amount are kept."""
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
        used = [key for key in keys if key in record.cells and _sign(table, record.cells[key]) != 0]
        is_trade = "quantity" in record.cells
        if is_trade and len(used) > 1:
            raise FileError("the trade has both an amount paid and one received", record.line)
        for key in used:
            cell = record.cells[key]
            side = CellEntry(WAYS[key][is_trade], cell.line, cell.column)
            records.append(replace(record, cells=record.cells | {"amount": cell, "side": side}))
        records += [] if used else [record]
    unit = options.units.get("amount") or table.units.get(keys[0])
    return replace(
        table,
        records=tuple(records),
        headers=table.headers | {"amount": table.headers[keys[0]]},
        units=table.units | ({"amount": unit} if unit else {}),
    )


def _refuse_reversal(table: Table, key: str) -> None:
    """Raises ``FileError`` if the column ``key`` mixes positive and negative amounts."""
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
    # A spreadsheet's number format can show 5 as "-5" or "5 Dr". It is then unclear whether the
    # user means the stored sign or the shown one.
    if cell.format and options.negative == "credit" and table.figure(cell)[0] != cell.value:
        text = f"the number format reverses the sign of {cell.value}; if from pays the amounts "
        text += 'that are shown as negative or with "Dr"'
        raise OptionNeeded(text, cell.line, cell.column, negative="debit")
    return (_sign(table, cell) == -1) == (options.negative == "debit")


def check_signs(table: Table, options: Reading) -> None:
    """Raises ``OptionNeeded`` if the option ``negative`` is missing or seems wrong.

    It is missing if the log has negative amounts. It seems wrong if ``from`` and ``to`` already
    name payer and payee, because applying the signs would then reverse some payments.
    """
    if options.negative is None:
        cells = table.column("amount") + table.column("quantity")
        # To save time, parse only cells that could be negative: not the plain digits.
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
        # Collect (column, party) for the ``from`` of each debit and the ``to`` of each credit. If
        # that is always the same party, the columns already name payer and payee.
        owners = set()
        for record in rows:
            key = "from" if is_debit(table, record, options) else "to"
            if (cell := record.cells.get(key)) and cell.line:  # line 0 marks a default value
                owners.add((key, cell.value))
        if len(owners) == 2 and len(names := {name for _, name in owners}) == 1:
            text = f'"{names.pop()}" is the from of each debit and the to of each credit, so the '
            raise signs_needed(f"{text}columns may give the direction", rows[0].cells["amount"])


def signs_needed(text: str, cell: CellEntry) -> OptionNeeded:
    """Build the error that asks the user to set the option ``negative``."""
    question = OptionNeeded(text, cell.line, cell.column, negative=OPEN)
    question.details, question.examples = [SIGNS], [{"negative": "debit"}, {"negative": IGNORE}]
    return question
