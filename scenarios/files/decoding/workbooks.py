"""Loads the sheets of a workbook: xls with xlrd, and the zipped formats with python-calamine.

Those libraries return only values. Sizes, formats, errors and merged cells are collected separately
as ``Marks``; for zipped formats, a ``Scanner`` reads them first, and refuses oversized files.

A hidden sheet is read only if the option ``sheet`` names it or, with a warning, if no visible sheet
can be read. Special cells are read as follows:

- An error such as ``#N/A``, or a formula that was never calculated: refused with its place, if its
  column is read.
- Merged with cells below: repeated in each row; a merged amount is refused.
- A number: its 15 displayed digits, or all digits if rounding would change an amount.
- Formatted with a division, as ``#,##0.0,,`` shows millions: the stored number, if the file states
  no scale or that of the division; otherwise ``units`` must give the stored number's scale.
- Formatted with a sign, as ``0.00" Dr"`` or ``(0)``: a number with the sign that is shown. In ods
  files, a cell of the type currency keeps its stored sign.
- Formatted as a fraction: the stored number.
- Formatted with other text: a question, which ``units = { amount = "SEK units" }`` answers.
- Formatted with a currency: an amount in that currency. Formats are not read from xlsb files, nor
  if they only mean "the local currency".
"""

from collections.abc import Iterator
from contextlib import suppress
from io import BytesIO, StringIO
from xml.etree.ElementTree import ParseError, fromstring
from zipfile import ZipFile

from scenarios.errors import WithRemedy
from scenarios.files.decoding.extent import ALONE, Limits, Marks, Scanner

Grid = tuple[str, list[list[object]], Marks]
"""A sheet's name, its values from the first row and column on, and its special cells."""


def read_worksheets(data: bytes, limits: Limits) -> list[Grid]:
    """Read all worksheets. Raises ``ValueError`` for a damaged or oversized workbook."""
    try:
        return list(_zipped(data, limits) if data.startswith(b"PK") else _read_xls(data, limits))
    except ValueError, KeyboardInterrupt, MemoryError:
        raise
    except BaseException as error:  # the readers raise many types, and a panic is no Exception
        raise ValueError(str(error) or "the file is damaged") from None


def _zipped(data: bytes, limits: Limits) -> Iterator[Grid]:
    from python_calamine import CalamineWorkbook, SheetTypeEnum, SheetVisibleEnum

    scanner = Scanner(limits)
    with ZipFile(BytesIO(data)) as packed:
        size = sum(part.file_size for part in packed.infolist())
        if size > limits.unpacked_bytes:
            text = f"the file unpacks to {size:,} bytes, which is too large"
            raise WithRemedy(f"{text} (at most {limits.unpacked_bytes:,}); {ALONE}")
        names = _sheet_names(packed)
        for part in _scanned_parts(packed):
            with packed.open(part) as file:
                if part.startswith("xl/worksheets/sheet") and part.endswith(".bin"):
                    scanner.scan_binary(part, file.read())
                elif part.lower().endswith(".xml"):
                    scanner.scan(names.get(part, part), file)
    _check_cell_count(list(scanner.sheets.values()), limits)
    with CalamineWorkbook.from_filelike(BytesIO(data)) as book:
        # A chart has no cells, and doesn't count in the numbers of an xlsb file's worksheets.
        worksheets = (
            entry for entry in book.sheets_metadata if entry.typ != SheetTypeEnum.ChartSheet
        )
        for number, metadata in enumerate(worksheets, start=1):
            name = metadata.name
            marks = scanner.sheets.get(name) or scanner.sheets.get(
                f"xl/worksheets/sheet{number}.bin"
            )
            marks = marks or Marks(name, limits)
            marks.is_hidden = metadata.visible != SheetVisibleEnum.Visible
            sheet = book.get_sheet_by_name(name, load_merged_cells=False)
            marks.reach(*(last + 1 for last in sheet.end or (-1, -1)))
            rows: list[list[object]] = [[*row] for row in sheet.to_python(skip_empty_area=False)]
            yield name, _pad_rows(rows, marks), marks


def _scanned_parts(packed: ZipFile) -> list[str]:
    """The files in an archive that may describe cells, with the settings before the sheets."""
    # OpenOffice writes some parts with no bytes at all, which is not valid XML.
    parts = [part.filename for part in packed.infolist() if part.file_size]
    is_office_open_xml = any(part.lower().endswith(".rels") for part in parts)
    if "content.xml" in parts and not is_office_open_xml:
        # OpenDocument keeps toolbars and embedded charts, with tables of their own, in folders.
        parts = [part for part in parts if "/" not in part]
    return sorted(parts, key=lambda part: not part.endswith(("styles.xml", "workbook.xml")))


def _sheet_names(packed: ZipFile) -> dict[str, str]:
    """Map each worksheet file inside an xlsx archive to the sheet's name."""
    names = {}
    with suppress(KeyError, ParseError):
        links = fromstring(packed.read("xl/_rels/workbook.xml.rels"))
        parts = {link.get("Id"): link.get("Target", "").removeprefix("/xl/") for link in links}
        for sheet in fromstring(packed.read("xl/workbook.xml")).iterfind(".//{*}sheet"):
            link = next((value for key, value in sheet.items() if key.endswith("}id")), "")
            names[f"xl/{parts[link]}"] = sheet.get("name", "")
    return names


def _read_xls(data: bytes, limits: Limits) -> Iterator[Grid]:
    import xlrd

    book = xlrd.open_workbook(
        file_contents=data, logfile=StringIO(), formatting_info=True, ragged_rows=True
    )
    codes = {
        n: book.format_map[style.format_key].format_str or ""
        for n, style in enumerate(book.xf_list)
    }
    seen: list[Marks] = []
    for sheet in book.sheets():
        marks, rows = Marks(sheet.name, limits, is_hidden=bool(sheet.visibility)), []
        marks.hidden_rows = {n + 1 for n, row in sheet.rowinfo_map.items() if row.hidden}
        for line, cells in enumerate(sheet.get_rows(), start=1):
            rows.append(row := [cell.value for cell in cells])
            for column, cell in enumerate(cells, start=1):
                if cell.value != "":
                    marks.reach(line, column)
                if indent := book.xf_list[cell.xf_index].alignment.indent_level:
                    marks.indents[line, column] = indent
                if cell.ctype == xlrd.XL_CELL_ERROR:
                    marks.errors[line, column] = xlrd.error_text_from_code[cell.value]
                elif cell.ctype == xlrd.XL_CELL_BOOLEAN:
                    row[column - 1] = bool(cell.value)
                # Dates count days from 1900 or 1904, and the limit keeps them below the year 10000.
                elif cell.ctype == xlrd.XL_CELL_DATE and 0 <= cell.value < 2_957_000:
                    moment = xlrd.xldate_as_datetime(cell.value, book.datemode)
                    row[column - 1] = moment if cell.value >= 1 else moment.time()
                # Formats below 164 are built in, and their currency is only the local one.
                elif book.xf_list[cell.xf_index].format_key >= 164:
                    marks.set_format(line, column, codes[cell.xf_index])
        for top, bottom, left, _ in sheet.merged_cells:
            marks.merged.setdefault(top + 1, []).append((left + 1, bottom))
        seen.append(marks)
        _check_cell_count(seen, limits)
        yield sheet.name, _pad_rows(rows, marks), marks


def _check_cell_count(sheets: list[Marks], limits: Limits) -> None:
    if sum(sheet.height * sheet.width for sheet in sheets) > 4 * limits.cells:
        raise WithRemedy(f"the file has more than {4 * limits.cells:,} cells in total; {ALONE}")


def _pad_rows(rows: list[list[object]], marks: Marks) -> list[list[object]]:
    """Pad the rows with empty cells to cover all of the sheet's values and error cells."""
    rows = [*rows, *[[]] * (marks.height - len(rows))][: marks.height]
    return [[*row, *[""] * (marks.width - len(row))][: marks.width] for row in rows]
