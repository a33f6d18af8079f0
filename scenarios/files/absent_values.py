"""Checks the options for values that a data file lacks: defaults, and placeholders for balances.

The option ``defaults`` fills missing cells. The option ``names`` can translate a placeholder such
as "N/A" to "nil", which means no balance. ``OptionNeeded`` refuses a file, and tells the user which
option to add.
"""

import re
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from scenarios.errors import quoted
from scenarios.files.decoding.sheets import SheetRow
from scenarios.files.header import Header
from scenarios.files.options import IGNORE, OptionNeeded, Reading
from scenarios.files.records import NIL, Record, Table
from scenarios.support.short_lists import join_capped

_PARTIES: Final = ("from", "to", "buyer", "seller", "owner", "account", "dealer")
_FOOTER: Final = re.compile(
    r"(?i)[:©]|^[*#]|\d{4}|(\S+ ){7}"
    r"|\b(end of|page|report|confidential|generated|printed|exported)\b"
)
"""Matches a note or a footer, which no institution is named like."""


def check_unused_defaults(table: Table, options: Reading) -> None:
    """Doubt a column of parties that was recognised by its header, and overrides a default in all
    rows. For example, "Source" is read as the payer, but may name the payment's channel."""
    for key, default in options.defaults.items():
        if key not in _PARTIES or key not in table.headers or key in options.columns:
            continue
        cells = table.column(key)
        is_used = any(not cell.line for cell in cells)  # A cell made from a default has no line.
        if is_used or all(cell.text.casefold() == default.casefold() for cell in cells):
            continue
        header = table.headers[key]
        cause = f"no row uses defaults.{key} = {quoted(default)}, because the column "
        cause += f"{quoted(header)} overrides it"
        question = f'if the column is right, answer "{key}"; if it means something else'
        options.doubt(cause, question, meanings={header: IGNORE})


def apply_nil_names(records: Iterable[Record], options: Reading) -> None:
    """Replace each amount that the option ``names`` maps to "nil", such as "N/A", by "nil"."""
    texts = {text for text, name in options.names.items() if name in NIL}
    if not texts:
        return
    for record in records:
        cell = record.cells.get("amount")
        if cell is not None and cell.value in texts:
            record.cells["amount"] = replace(cell, value="nil")


def ask_about_missing_balances(table: Table, options: Reading) -> None:
    """Raises ``OptionNeeded`` for balances such as "N/A", and advises mapping them to "nil". The
    usual advice for an unreadable cell is to skip its row, but that would drop the holder too."""
    if options.unreadable:
        return
    cells = [cell for cell in table.column("amount") if _is_missing(cell.text)]
    if not cells:
        return
    texts = list(dict.fromkeys(cell.text for cell in cells))
    text = f"expected a number, got {join_capped(map(quoted, texts))} "
    text += f"(line {join_capped(cell.line for cell in cells)}); enter the balance or, to keep the "
    text += "participant without an opening balance"
    raise OptionNeeded(text, cells[0].line, cells[0].column, names=dict.fromkeys(texts, "nil"))


def name_only_rows(table: Table, header: Header, name_column: int) -> list[SheetRow]:
    """The rows that were skipped as headings, but may be parties whose other cells are blank."""
    rows = (row for row in table.remarks if row.line > header.sheet.rows[header.index].line)
    named = (row for row in rows if len(row.cells) > name_column + 1 and row.cells[name_column])
    return [row for row in named if not _FOOTER.search(row.text)]


def _is_missing(text: str) -> bool:
    return text not in NIL and not any(map(str.isdigit, text))
