"""Converts a pandas DataFrame to CSV, so that it can be loaded like a scenario's data file."""

import csv
import datetime
import io
from decimal import Decimal
from typing import Any

from scenarios.files.decoding.sheets import typed


def as_csv(frame: Any) -> str:
    """Formats a DataFrame as CSV. Its index becomes a column, unless it is unnamed and integer."""
    has_index = any(frame.index.names) or frame.index.dtype.kind not in "iu"
    table = frame.reset_index(allow_duplicates=True) if has_index else frame
    text = io.StringIO()
    # The quotation marks tell the reader that no comma has split a number into two cells.
    writer = csv.writer(text, lineterminator="\n", quoting=csv.QUOTE_ALL)
    # The name of a column with several levels is a tuple.
    writer.writerow(
        " ".join(map(str, name)) if isinstance(name, tuple) else name for name in table.columns
    )
    rows, gaps = (source.itertuples(index=False, name=None) for source in (table, table.isna()))
    for row, missing in zip(rows, gaps, strict=True):
        writer.writerow(
            "" if gap else _format_cell(value) for value, gap in zip(row, missing, strict=True)
        )
    return text.getvalue()


def _format_cell(value: Any) -> str:
    """Formats a value as a data file has it; a decimal number gets no exponent."""
    if isinstance(value, datetime.timedelta):
        return f"{value // datetime.timedelta(microseconds=1)}us"
    if isinstance(value, datetime.datetime):
        return value.isoformat(" ")
    cell = value if isinstance(value, Decimal) else typed(value)
    return f"{cell:f}" if isinstance(cell, Decimal) else str(cell)
