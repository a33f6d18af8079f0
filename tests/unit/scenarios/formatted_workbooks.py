"""Writes Excel and OpenDocument workbooks with number formats, errors and merged cells."""

import zipfile
from pathlib import Path
from typing import Any

import xlsxwriter

ERROR, MERGED = object(), object()
"""A formula's error, and a cell that is merged with the one above."""
Rows = list[list[Any]]
"""Cells; a pair is a number with its currency or format."""


def _cells(rows: Rows) -> list[tuple[int, int, Any, bool]]:
    below = [*rows[1:], []]
    return [
        (line, n, cell, n < len(below[line]) and below[line][n] is MERGED)
        for line, row in enumerate(rows)
        for n, cell in enumerate(row)
    ]


def _code(unit: str) -> str:
    return f"[${unit}] #,##0.00" if unit.isupper() else unit


def xlsx(path: Path, rows: Rows) -> None:
    with xlsxwriter.Workbook(path) as book:
        sheet = book.add_worksheet("Held")
        for line, n, cell, is_merged in _cells(rows):
            if is_merged:
                sheet.merge_range(line, n, line + 1, n, cell)
            elif cell is ERROR:
                sheet.write_formula(line, n, "=NA()", None, "#N/A")
            elif isinstance(cell, tuple):
                sheet.write(line, n, cell[0], book.add_format({"num_format": _code(cell[1])}))
            elif cell is not MERGED:
                sheet.write(line, n, cell)


def ods(path: Path, rows: Rows) -> None:
    lines = [""] * len(rows)
    for line, _, cell, is_merged in _cells(rows):
        kind, text = f'"float" office:value="{cell}"', ""
        if cell is ERROR:
            kind = '"string" office:string-value="" calcext:value-type="error"'
        elif isinstance(cell, tuple):
            kind = f'"currency" office:currency="{cell[1]}" office:value="{cell[0]}"'
        elif isinstance(cell, str):
            kind, text = '"string"', cell
        span = f'table:number-rows-spanned="{1 + is_merged}"'
        own = f"<table:table-cell {span} office:value-type={kind}><text:p>{text}</text:p>"
        own += "</table:table-cell>"
        lines[line] += "<table:covered-table-cell/>" if cell is MERGED else own
    table = "".join(f"<table:table-row>{it}</table:table-row>" for it in lines)
    with zipfile.ZipFile(path, "w") as packed:
        packed.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        packed.writestr("META-INF/manifest.xml", "<manifest/>")
        packed.writestr(
            "content.xml", f'<a><table:table table:name="Held">{table}</table:table></a>'
        )
