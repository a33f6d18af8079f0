"""Finds the column of dates and the column of values in a published series.

    1  "",SERIES.M.XAU,SERIES.M.XAU_FLAGS
    2  "",Monthly mean of the price of gold,
    3  unit,USD,
    4  2020-01,1560.70,

Publishers name their columns freely, so the table is recognised by its cells: it begins at the
first date that has a number beside it (line 4). The rows above are its *preamble*. One of them is
the header (line 1), and the cells of a column from there on are its *labels*. A table whose dates
run along a row is turned, so that they run down a column.
"""

import re
from itertools import zip_longest
from typing import Final, NamedTuple

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import USD
from scenarios.errors import did_you_mean, quoted
from scenarios.files.decoding.sheets import Cell, FileError, Remedy, Sheet, SheetRow, same, words
from scenarios.files.formats import normalise_sign, split_number
from scenarios.files.header import Header
from scenarios.files.locales.cldr import Codes
from scenarios.files.options import OptionNeeded, Reading, SkippedLines
from scenarios.files.prices.periods import is_date
from scenarios.support.short_lists import join_capped

THIRTY_SECONDS: Final = re.compile(r"(\d{2,3})[-'](\d\d)(\+?)")
"""Matches a bond's price in 32nds, such as 99-16+."""
_DEEPEST_START: Final = 500
"""The number of rows in which the first date is sought."""
_SAMPLED_ROWS: Final = 100
"""The number of rows, spread over the table, that show which columns have numbers."""
_LONGEST_UNIT: Final = 12
_MAX_LISTED: Final = 60
_DOLLAR_HEADERS: Final = (USD, "US dollar", "US dollar (USD)", "United States dollar")
_DATE_HEADER: Final = re.compile(
    r".*\b(dates?|datum|fecha|data|tarih|tanggal|period|time|day|month|quarter|year)\b.*"
)
_VALUE_HEADERS: Final = (
    re.compile(r"(obs |observation )?value"),
    re.compile(r"(close|closing|last|settle|settlement)( last| price)?|schluss(kurs)?"),
    re.compile(r"price"),
)
"""The headers that mark the values among several columns of numbers, in order of preference."""


class Layout(NamedTuple):
    """The place of a series in a file."""

    header: Header
    """The table without its preamble and notes; its columns are ``date`` and ``value``, and
    ``dollar`` for rates against a third currency."""
    labels: list[str]
    """The labels of the column of values, beginning with its header."""
    titles: list[str]
    """The texts above the header."""


class _Start(NamedTuple):
    """The first date of a table, as indexes."""

    sheet: Sheet
    row: int
    column: int


def find_layout(sheets: list[Sheet], options: Reading) -> Layout:
    """Locate the series that the options choose. Raises ``FileError``."""
    sheet, first, dated = _table_start(sheets, options)
    preamble, below = sheet.rows[:first], sheet.rows[first:]
    # A row with neither a date nor a number beside it is a note.
    rows = [row for row in below if _is_observation(row, dated)]
    lines = {row.line for row in rows}
    if notes := [quoted(row.text) for row in below if row.line not in lines and row.text]:
        options.summary.note(f"skipped as notes: {join_capped(notes)}")
    numeric = _numeric_columns(rows, dated)
    top = _header_index(preamble, dated, numeric)
    width = max(len(row.cells) for row in (*preamble, *rows))
    title = preamble[top] if top < len(preamble) else SheetRow(0, ())
    rows = _with_whole_dates(title, rows, dated)
    numeric = _numeric_columns(rows, dated) or numeric
    labels = {
        index: [str(_cell(title, index)) or f"column {index + 1}"]
        + [str(cell) for row in preamble[top + 1 :] if (cell := _cell(row, index)) != ""]
        for index in range(width)
        if index != dated
    }
    chosen = _chosen_column(labels, numeric, title.line, options)
    table = replace(sheet, rows=(title, *rows))
    places = {dated: ("date", ""), chosen: ("value", "")}
    if (dollar := _dollar_column(labels, numeric, chosen, options)) is not None:
        places[dollar] = ("dollar", "")
    header = Header(table, 0, places)
    return Layout(header, labels[chosen], [row.text for row in preamble[:top]])


def _cell(row: SheetRow, index: int) -> Cell:
    return row.cells[index] if index < len(row.cells) else ""


def _is_number(cell: Cell) -> bool:
    """Whether a cell is a number, perhaps with a short unit."""
    if THIRTY_SECONDS.fullmatch(str(cell)):
        return True
    number = split_number(normalise_sign(str(cell)))
    return number is not None and len(number.unit) <= _LONGEST_UNIT


def _is_observation(row: SheetRow, dated: int) -> bool:
    """Whether a row is meant to have a date and values, even if they can't be read."""
    if row.unclosed or str(_cell(row, dated))[:1].isdigit():
        return sum(cell != "" for cell in row.cells) > 1 or len(str(_cell(row, dated))) < 30
    return any(_is_number(cell) for index, cell in enumerate(row.cells) if index != dated)


def _table_start(sheets: list[Sheet], options: Reading) -> _Start:
    """Choose the worksheet, or a text's separator, that gives a table of dates and numbers."""
    skipped = SkippedLines(options)
    starts = []
    for whole in sheets:
        sheet = replace(whole, rows=tuple(row for row in whole.rows if row.line not in skipped))
        if start := _first_date(_turned(sheet, options.codes) or sheet, options):
            starts.append(start)
    if not any(sheet.rows for sheet in sheets):
        raise FileError("is empty", remedy=Remedy.EXPORT)
    if not starts:
        text = "no row has a date and a number; expected a table with rows like 2020-03-02,1599.65"
        raise FileError(text, remedy=Remedy.STATED)
    if len(starts) > 1 and starts[0].sheet.name:
        names = join_capped(quoted(start.sheet.name) for start in starts)
        text = f"the sheets {names} all have dates and numbers; to read the first"
        raise OptionNeeded(text, sheet=starts[0].sheet.name)
    return min(starts, key=lambda start: start.row)


def _first_date(sheet: Sheet, options: Reading) -> _Start | None:
    """Find where a table begins. A date in the preamble, such as that of the last update, doesn't
    count, because no run of dates with numbers follows it."""
    rows = sheet.rows
    for number, row in enumerate(rows[:_DEEPEST_START]):
        for index in _date_columns(rows, number, options):
            following = rows[number + 1 : number + 3]
            dates = sum(is_date(_cell(lower, index), options.codes) for lower in following)
            if _has_number(row, index):
                is_start = dates > 0 or not following
            else:  # A series may begin with gaps.
                is_start = dates == len(following) > 0
            if is_start and _numeric_columns(list(rows[number:]), index):
                return _Start(sheet, number, index)
    return None


def _has_number(row: SheetRow, dated: int) -> bool:
    return any(_is_number(cell) for index, cell in enumerate(row.cells) if index != dated)


def _date_columns(rows: tuple[SheetRow, ...], number: int, options: Reading) -> list[int]:
    """The columns in which a row has a date, the likeliest first."""
    cells, above = rows[number].cells, rows[number - 1] if number else SheetRow(0, ())
    if len(cells) < 2:
        return []
    if (stated := options.columns.get("date")) is not None:
        indexes = [
            n for n in range(len(cells)) if stated == n + 1 or same(_cell(above, n), str(stated))
        ]
    else:
        indexes = list(range(len(cells)))

    def rank(index: int) -> tuple[bool, bool]:
        """A number such as 1950 may be a year, but any other date is preferred."""
        is_named = _DATE_HEADER.fullmatch(words(_cell(above, index)))
        return len(str(cells[index])) == len("2020"), not is_named

    dated = [index for index in indexes if is_date(cells[index], options.codes)]
    # Without a header that says so, only the first column may have years or months as numbers.
    plausible = (n for n in dated if n == 0 or not _is_plain(cells[n]) or not rank(n)[1] or stated)
    return sorted(plausible, key=rank)


def _is_plain(cell: Cell) -> bool:
    return str(cell).replace(".", "", 1).isdecimal()


def _turned(sheet: Sheet, codes: Codes) -> Sheet | None:
    """If a sheet's dates run along a row, return it with rows and columns exchanged."""
    for number, row in enumerate(sheet.rows[:20]):
        cells = [cell for cell in row.cells if cell != ""]
        if any(is_date(cell, codes) for cell in row.cells[:1]):
            return None
        dates = [cell for cell in cells if is_date(cell, codes)]
        # A date beside values that look like years is no row of dates.
        is_uniform = len({(_is_plain(cell), len(str(cell)) > 4) for cell in dates}) == 1
        if is_uniform and len(set(dates)) > 2 and dates == cells[-len(dates) :]:
            columns = zip_longest(*(lower.cells for lower in sheet.rows[number:]), fillvalue="")
            rows = (SheetRow(line, column) for line, column in enumerate(columns, 1))
            return replace(sheet, rows=tuple(rows))
    return None


def _with_whole_dates(title: SheetRow, rows: list[SheetRow], dated: int) -> list[SheetRow]:
    """If the columns Year, Month and perhaps Day share a date, join them in the column of years."""
    names = [words(cell) for cell in title.cells]
    months = [n for n, name in enumerate(names) if name in ("month", "quarter", "period")]
    if words(_cell(title, dated)) != "year" or not months:
        return rows
    parts = [dated, months[0], *(n for n, name in enumerate(names) if name == "day")]
    joined = []
    for row in rows:
        cells = ["" if index in parts else cell for index, cell in enumerate(row.cells)]
        if dated < len(cells):
            cells[dated] = "-".join(str(_cell(row, index)) for index in parts)
        joined.append(replace(row, cells=tuple(cells)))
    return joined


def _numeric_columns(rows: list[SheetRow], dated: int) -> list[int]:
    """The columns that have a number in a sample of the rows."""
    sample = [*rows[:: len(rows) // _SAMPLED_ROWS + 1], rows[-1]]
    cells = {(index, cell) for row in sample for index, cell in enumerate(row.cells)}
    return sorted({index for index, cell in cells if index != dated and _is_figure(cell)})


def _is_figure(cell: Cell) -> bool:
    """Whether a cell is a number, and not a code such as "SP00" or "P1D"."""
    return _is_number(cell) and not re.match(r"[A-Za-z_.]+\d+[A-Za-z]*$", str(cell))


def _header_index(preamble: tuple[SheetRow, ...], dated: int, numeric: list[int]) -> int:
    """The index of the header in the preamble; the preamble's length if there is no header."""
    counts = [sum(_cell(row, index) != "" for index in numeric) for row in preamble]
    if not any(counts):
        return len(preamble)
    filled = [index for index, count in enumerate(counts) if 2 * count > max(counts)]
    for index in reversed(filled):
        name = words(_cell(preamble[index], dated))
        if _DATE_HEADER.fullmatch(name) and not _has_digits_only(preamble[index], numeric):
            return index
    return filled[0]


def _has_digits_only(row: SheetRow, columns: list[int]) -> bool:
    """Whether a row's cells have no words, as in "Publication date,2020-04-01"."""
    return not any(re.search(r"(?i)[a-z]{4}|^\D|\d ?[a-z]", str(_cell(row, n))) for n in columns)


def _chosen_column(
    labels: dict[int, list[str]], numeric: list[int], line: int, options: Reading
) -> int:
    """The index of the column of values. Raises ``FileError`` if that is unknown."""
    names = [labels[index][0] for index in numeric]
    stated = options.parent.get("column", options.columns.get("value"))
    if stated is not None:
        return _named_column(stated, labels, numeric, line)
    offered = [index for index in numeric if not options.ignores(labels[index][0])] or numeric
    if len(offered) == 1:
        return offered[0]
    for pattern in _VALUE_HEADERS:
        matches = [index for index in offered if pattern.fullmatch(words(labels[index][0]))]
        if len(matches) == 1:
            return matches[0]
    question = OptionNeeded("several columns have numbers; to read the first", line)
    question.options["column"] = labels[offered[0]][0]
    question.details.append(f"column is one of {join_capped(map(quoted, names), _MAX_LISTED)}")
    raise question


def _dollar_column(
    labels: dict[int, list[str]], numeric: list[int], chosen: int, options: Reading
) -> int | None:
    """The column of the US dollar's rates beside those of a currency, like "USD" beside "INR" or
    "EUR/USD" beside "EUR/INR". It shows that all rates are against some other currency."""
    currency, name = str(options.parent.get("series")), labels[chosen][0]
    if currency not in options.directory.genesis.currencies:
        return None
    if any(same(name, dollar) for dollar in _DOLLAR_HEADERS):
        return None
    names = (name.upper().replace(currency, USD), *_DOLLAR_HEADERS)
    for index in numeric:
        header = labels[index][0]
        if not same(header, name) and any(same(header, dollar) for dollar in names):
            return index
    return None


def _named_column(
    stated: object, labels: dict[int, list[str]], numeric: list[int], line: int
) -> int:
    """The column with a number from 1, or with a label. Raises ``FileError``."""
    if isinstance(stated, int) and stated - 1 in labels:
        return stated - 1
    name = str(stated)
    matches = [index for index, texts in labels.items() if texts[0] == name]
    matches = matches or [n for n, texts in labels.items() if any(same(t, name) for t in texts)]
    if len(matches) == 1:
        return matches[0]
    if matches:
        numbers = join_capped(index + 1 for index in matches)
        text = f"the columns {numbers} are all called {quoted(name)}; give the number as `column`"
    else:
        names = [labels[index][0] for index in numeric]
        text = f"no column {quoted(name)}{did_you_mean(name, names)}"
    raise FileError(text, line, remedy=Remedy.STATED)
