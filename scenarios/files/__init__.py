"""Imports the data files of a scenario: bids, latencies, holidays, balances and transactions.

``sheets`` decodes a file into rows of cells, ``formats`` parses numbers and dates, ``header`` and
``table`` find the columns and records, and the readers in ``kinds`` convert them to scenario
values, with units from ``amounts`` and names from ``directory``. ``totals`` accounts for the rows
that are left out, and ``unused`` for the columns. A reader records its work in a ``FileSummary``,
and raises ``OptionNeeded`` where an option would help; ``questions`` collects these in one message.
``references`` and ``substitution`` insert the values before validation. They thus get the same
checks as inline ones, and a resolved scenario no longer depends on the files.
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
