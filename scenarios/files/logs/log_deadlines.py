"""Reads the deadlines in a log of payments: the times at which queued payments expire.

A column is read as the deadline only if an option of the scenario says so, for example
``meanings = { Cutoff = "deadline" }``. A header that merely looks like a deadline gives a hint to
the user, because reading it unasked would change the results of existing scenarios.
"""

import re
from typing import Final

from scenarios.errors import quoted
from scenarios.files.decoding.sheets import FileError, words
from scenarios.files.options import IGNORE, OptionNeeded, Reading
from scenarios.files.records import CellEntry, Record, Table, is_placeholder

_HEADER: Final = re.compile(r"deadline|expir|cut ?off|latest|reject time|valid (until|till|to)")
_MAX_TRANSLATED: Final = 20
"""The option ``names`` replaces cell texts one by one. It is suggested as the remedy for at most
this many different unreadable deadlines."""


def deadline_of(record: Record, options: Reading) -> CellEntry | None:
    """The cell with a row's deadline; None if it is blank or a placeholder such as "-"."""
    cell = record.cells.get("deadline")
    if cell is not None and cell.text in options.names:
        cell = CellEntry(options.names[cell.text], cell.line, cell.column)
    # A text such as "00:00" also looks like a placeholder, but is a time.
    if cell is None or ("0" not in cell.text and is_placeholder(cell.text)):
        return None
    return cell


def refuse_bad_deadlines(errors: dict[str, FileError], table: Table) -> None:
    """Raises ``OptionNeeded`` if there are ``errors``, which map unreadable deadlines to the
    reason.

    The usual advice for unreadable cells, to skip their rows, would lose the payments too. So this
    suggests an option that keeps them; that option is printed at the end of the message.
    """
    if not errors:
        return
    first = next(iter(errors.values()))
    if len(errors) > _MAX_TRANSLATED:
        text = f'{first.message}; write the deadlines like "17:00" or "17:00 -05:00" or, to keep '
        text += "all payments without a deadline"
        meanings = {table.headers["deadline"]: IGNORE}
        raise OptionNeeded(text, first.line, first.column, meanings=meanings)
    text = f'{first.message}; in names, give each such deadline a time like "17:00" or '
    text += '"17:00 -05:00" or, to keep its payments without a deadline'
    raise OptionNeeded(text, first.line, first.column, names=dict.fromkeys(errors, "nil"))


def hint_at_deadlines(table: Table, options: Reading) -> None:
    """Point out each unread column whose header suggests deadlines."""
    if "deadline" in table.headers:
        return
    condition = "to let payments expire then"
    if not options.parent.get("queue"):
        condition += " (with queue = true in the workload)"
    for header in table.unread.values():
        if _HEADER.search(words(header)):
            cause = f"hint: {quoted(header)} is not read, so no payment has a deadline"
            setting = {"meanings": {header: "deadline"}}
            options.summary.note(
                f"{cause}; {condition}{options.summary.advice.ending(cause, setting)}"
            )
