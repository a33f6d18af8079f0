"""Finds the column of a log that gives the deadlines of its queued payments.

No header has this meaning by itself, since a log that ignores such a column must keep its result.
"""

from __future__ import annotations

import re
from typing import Final

from scenarios.errors import quoted
from scenarios.files.options import Reading
from scenarios.files.records import Entry, Record, Table, is_placeholder
from scenarios.files.sheets import words
from scenarios.files.summary import Proposal

_HEADER: Final = re.compile(r"deadline|expir|cut ?off|latest|reject time|valid (until|till|to)")


def deadline_of(record: Record) -> Entry | None:
    """The cell with a row's deadline; None if it is blank or a placeholder such as "-"."""
    cell = record.cells.get("deadline")
    if cell is None or ("0" not in cell.text and is_placeholder(cell.text)):
        return None
    return cell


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
            options.summary.propose(Proposal(cause, condition, setting, is_hint=True))
