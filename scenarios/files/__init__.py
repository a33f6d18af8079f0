"""Imports the data files of a scenario: bids, latencies, holidays, balances and transactions.

``sheets`` decodes a file into rows of cells, ``formats`` parses numbers and dates, ``header`` and
``table`` find the columns and records, and the readers in ``kinds`` convert them to scenario
values, with units from ``amounts`` and names from ``directory``. ``totals`` accounts for the rows
that are left out, and ``unused`` for the columns. A reader records its work in a ``FileSummary``,
and raises ``OptionNeeded`` where an option would help; ``questions`` collects these in one message.
``references`` and ``substitution`` insert the values before validation. They thus get the same
checks as inline ones, and a resolved scenario no longer depends on the files.

Start at ``table``, and then read one reader, such as ``holdings.balances``. Each module's docstring
has the rules for its rare cases, such as ``workbooks`` for merged cells.

A misread file gives wrong figures without any alarm. So a reader that is in doubt asks a
*question*: it refuses the file, and prints the options to add, with a "?" for each answer. A
scenario of an older schema must still load, so most questions that came with a later schema are
only warnings there.
"""

from pathlib import Path
from typing import Any

from scenarios.errors import ScenarioError
from scenarios.files.references import Located, file_fields
from scenarios.files.summary import Report
from scenarios.syntax.earlier_amounts import EarlierReading


def expand(
    document: dict[str, Any],
    folder: Path,
    report: Report | None = None,
    earlier: EarlierReading | None = None,
) -> tuple[list[ScenarioError], Located]:
    """Replace file references in ``document`` with the contents of the files in ``folder``."""
    named = file_fields(document)
    if not named:
        return [], lambda errors: errors
    from scenarios.files.substitution import fill  # the readers are slow to import

    return fill(named, folder, document, report or (lambda _: None), earlier or EarlierReading({}))
