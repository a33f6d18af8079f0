"""Finds the urgent payments in a *log*, a user's table of payments that a scenario imports.

Payment systems disagree on whether "High" is above "Urgent", or 1 above 99. So nothing is guessed:
the user's options for the file must name the column of priorities, and its urgent values.
"""

from scenarios.errors import quoted
from scenarios.files.column_questions import commonest
from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.options import OPEN, OptionNeeded, Reading
from scenarios.files.records import Record, Table


def urgent_values(table: Table, options: Reading) -> frozenset[str]:
    """The texts in the column of priorities that mark a payment as urgent. Raises ``FileError``."""
    if "priority" not in table.headers and "priority" not in options.defaults:
        if options.urgent:
            text = "the option urgent needs a column of priorities; name it with "
            raise FileError(f'{text}meanings = {{ HEADER = "priority" }}', remedy=Remedy.STATED)
        return frozenset()

    cells = [priority_of(record) for record in table.records]
    column = commonest(table.headers.get("priority", "priority"), cells)  # describes it in messages
    if not options.urgent:
        # Refuse the file, and show the option to add; ``OPEN`` marks the value to fill in.
        question = OptionNeeded("say which priorities are urgent", urgent=[OPEN])
        question.details = [column]
        question.examples = [{"urgent": cells[:1]}]
        raise question

    distinct = set(cells)
    urgent: set[str] = set()
    for value in map(str, options.urgent):
        spellings = {cell for cell in distinct if cell.casefold() == value.casefold()}
        if not spellings:
            # It may be a typing error, but also a day without urgent payments.
            options.summary.warn(f"no row has the urgent priority {quoted(value)} in {column}")
        urgent |= spellings
    return frozenset(urgent)


def priority_of(record: Record) -> str:
    """The text of a row's priority; empty if it has none."""
    cell = record.cells.get("priority")
    return cell.text if cell else ""
