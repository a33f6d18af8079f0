"""Finds the rows in a user's data file that may be counted twice, and asks the user about them.

``totals.py`` removes the rows with a label such as "Total". This module looks at amounts and layout
instead. It finds subtotals in any language, and rows that may be a part of another row, such as an
indented "of which: banks". The user settles each case in the scenario: the option
``lines`` declares a line of the file to be a "total" or a "record", and ``skip`` leaves it out.

To *doubt* a row is to refuse the file with such a question or, under an old version of the scenario
format, to warn of it (see ``Reading.doubt``).
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from decimal import Decimal
from functools import partial
from typing import Final

from scenarios.files.decoding.sheets import words
from scenarios.files.header import Header
from scenarios.files.options import Reading
from scenarios.files.records import Record, Table
from scenarios.files.row_totals.sums import (
    Sums,
    agrees,
    amount_of,
    is_declared,
    mismatch,
    possible_sums,
)
from scenarios.files.row_totals.totals import ANSWERS, STATISTIC
from scenarios.support.short_lists import join_capped

_PARTIES: Final = ("owner", "account", "dealer", "from")
"""The columns that name a party, and whose indentation therefore matters."""
_GROUPING: Final = ("asset", "isin", "currency", "custodian")
"""The columns by which a file may group its rows, with a subtotal for each group."""
_OF_WHICH: Final = re.compile(
    r"(of wh(ich|om)|o w|thereof|incl(uding)?|davon|darunter|dont|di cui"
    r"|de l[oa]s cuales|d[oa]s quais"
    r"|waarvan|varav|heraf|hvora[fv]|herav|josta|joista|w tym|z toho|din care|ebből|od toga"
    r"|в том числе|в т ч|из них)\b|其中|うち"
)
"""Matches "of which" in several languages."""


def check_double_counting(
    table: Table,
    totals: list[Record],
    skipped: list[Record],
    read: set[int],
    header: Header,
    options: Reading,
) -> None:
    """Doubt rows that may be sums or parts of other rows, and totals that don't add up.

    ``totals`` and ``skipped`` are the rows that were left out as totals and by the user's options.
    ``read`` has the line numbers of the rows that were read as data.
    """
    value, rows = partial(amount_of, table, "amount"), list(table.records)
    indented = {line: (parent, step) for line, parent, step in _indented_lines(header, read)}
    parents = {line: parent for line, (parent, _) in indented.items()}
    _check_heading_sums(table, parents, options)
    parts = set(_indented_parts(table, indented))  # the lines that may repeat a part of another
    totals = list(filter(value, totals))
    # A list of timed events is searched for subtotals only if it is known to have totals.
    if totals or "time" not in table.headers:
        # A group of rows begins at a heading, after a total, or with a new asset or custodian.
        firsts = {
            row.cells[key].value: row.line - 1
            for row in rows[::-1]
            for key in _GROUPING
            if key in row.cells
        }
        bounds = [remark.line for remark in table.remarks]
        bounds += [*(total.line for total in totals), *firsts.values()]
        all_sums = possible_sums(rows, skipped, bounds, value)
        sums = all_sums[0]  # without the skipped rows
        totals = [total for total in totals if _adds_up(total, all_sums, options)]
        verified = sums.included(totals)
        if lines := [line for line in sums.subtotals(verified, options) if line in read]:
            cause = (
                "a row that equals the sum of rows above it may be a total (line "
                f"{join_capped(lines)})"
            )
            options.doubt(cause, ANSWERS, lines[0], lines={str(line): "total" for line in lines})
        # Rows below a total may be notes that break it down, unless a correct total includes them.
        first = min((total.line for total in totals), default=rows[-1].line)
        below = [line for line in read if line > max([first, *lines[-1:]])]
        parts |= {*below, *_worded_as_parts(table, options)} - verified - {*lines}
    if "time" not in table.headers:  # a row with its own time is an event, wherever it stands
        cause = "a row below a total, or set off from the one above, may repeat a part of "
        options.doubt_rows(f"{cause}other rows", read & parts)


def _indented_parts(table: Table, indented: dict[int, tuple[int, int]]) -> Iterator[int]:
    """Yield the indented lines that may be a part of their *parent*, the row that they are under.

    ``indented`` maps each line to (its parent's line, the number of spaces by which it is indented
    further). A single space is taken for a typing slip if the row is its parent's only child, and
    their amounts differ.
    """
    if not indented:
        return
    amounts = {row.line: amount_of(table, "amount", row) for row in table.records}
    children = Counter(parent for parent, _ in indented.values())
    for line, (parent, step) in indented.items():
        if step > 1 or children[parent] > 1 or amounts.get(line) == amounts.get(parent):
            yield line


def _check_heading_sums(table: Table, parents: dict[int, int], options: Reading) -> None:
    """Doubt each row that equals the sum of the rows indented under it, if the user has confirmed
    the indented rows as records. ``parents`` maps each indented line to the line that it is
    under."""
    sums = defaultdict[int, Decimal](Decimal)
    confirmed = parents.keys() - options.unconfirmed(parents)
    for row in table.records:
        if row.line in confirmed:
            sums[parents[row.line]] += amount_of(table, "amount", row) or 0
    headings = (row for row in table.records if row.line in sums)
    lines = [row.line for row in headings if amount_of(table, "amount", row) == sums[row.line]]
    cause = "a row that equals the sum of the rows indented under it may be a total"
    options.doubt_rows(cause, lines)


def _adds_up(record: Record, all_sums: list[Sums], options: Reading) -> bool:
    """Whether the total ``record`` equals the sum of its rows. If it doesn't, and the user has
    declared it a total in ``lines``, also doubt the file."""
    if any(sums.rows_of(record) or agrees(*sums.difference(record)) for sums in all_sums):
        return True
    is_average = any(STATISTIC.fullmatch(words(cell)) for cell in record.row)
    if str(record.line) in options.lines and record.line not in options.skip and not is_average:
        total, expected, _ = all_sums[0].difference(record)
        cause = f"the total {mismatch(total, expected)}; look for missing or repeated rows"
        options.doubt(cause, "to accept the difference", record.line, skip=[record.line])
    return False


def _worded_as_parts(table: Table, options: Reading) -> Iterator[int]:
    """Yield the lines whose wording suggests that they are a part of a row above (their parent).

    An example is "of which: banks" below "Residents". Such a row has a sign that its parent lacks:
    a colon, an opening bracket, a word like "thereof", or an empty cell in a column of ids.
    Its amount is no larger than the parent's, and the scenario doesn't know it as a holder.
    """
    ids = [record.at(0) for record in table.records if record.at(0)]
    has_ids = len(set(ids)) == len(ids) > 1 and all(re.search(r"\d$", id_) for id_ in ids)
    parent, parent_marks = None, set[int]()
    for row in (record for record in table.records if "owner" in record.cells):
        name = row.cells["owner"].text
        is_part = _OF_WHICH.match(words(name))
        signs = (":" in name, name.startswith("("), is_part, has_ids and not row.at(0))
        marks = {n for n, is_present in enumerate(signs) if is_present}
        if not parent or marks <= parent_marks or is_declared(name, options):
            parent, parent_marks = row, marks
        elif (
            0 < (amount_of(table, "amount", row) or 0) <= (amount_of(table, "amount", parent) or 0)
        ):
            yield row.line


def _indented_lines(header: Header, read: set[int]) -> Iterator[tuple[int, int, int]]:
    """Yield (line, parent line, spaces) for each row whose party is indented under a row that was
    ``read``. If a row has several parents, the nearest comes last."""
    columns = [n for n, (key, _) in header.places.items() if key in _PARTIES]
    parents: list[tuple[int, int]] = []  # (indentation, line)
    for row in header.sheet.rows[header.index + 1 :]:
        depth = sum(indent for n, indent in enumerate(row.indents) if n in columns)
        parents = [parent for parent in parents if parent[0] < depth]
        yield from ((row.line, line, depth - indent) for indent, line in parents if line in read)
        parents.append((depth, row.line))
