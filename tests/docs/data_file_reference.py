"""The options of data files and the columns of a log, for docs/fields/data-files.md."""

from scenarios.files.logs.log_columns import COLUMNS
from scenarios.files.options import FileTable
from tests.docs.fields import section, table

MAX_HEADERS = 4
"""The number of a column's recognised headers that the page shows."""
SUFFIXES = (" id", " name", " bic", " lei", " bank", " participant", " account")
"""Endings that any header of a party may have, and that the page leaves out."""


def options() -> str:
    return section("## Options", FileTable)


def log_columns() -> str:
    rows = []
    for column in COLUMNS:
        assert column.description, f"the column {column.key} of a log needs a description"
        headers = [name for name in column.names if not name.endswith(SUFFIXES)][:MAX_HEADERS]
        shown = ", ".join(headers) or "none; name it in `meanings`"
        rows.append((f"`{column.key}`", shown, column.description))
    return table(("field", "some recognised headers", "meaning"), rows)
