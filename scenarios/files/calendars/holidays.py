"""Reads a market's holidays from a table with a column of dates, or from a bare list of dates.

A scenario names the file in ``genesis.calendar``, with options such as ``where``, which selects
rows (for example of one region). An unknown column may mean that some rows aren't holidays of this
market, so the user must filter by it or list it in the option ``ignore``. The exception is one
column that evidently has the holidays' names.
"""

import datetime
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from scenarios.files import table
from scenarios.files.calendars import regions
from scenarios.files.date_doubts import WEEKDAY_HEADER
from scenarios.files.decoding.sheets import Cell, FileError, Remedy, Sheet, same, words
from scenarios.files.formats import AmbiguousOrder, Dates, Unclear
from scenarios.files.header import Column, Header, find
from scenarios.files.locales.moments import weekdays_named
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.records import SECTION, Record, Table
from scenarios.files.remedies import convert_records
from scenarios.files.unused import check_unused_columns
from scenarios.syntax.toml_writer import to_inline_toml

LONGEST: Final = 60
"""The maximum length of one holiday in days; a longer one is treated as an input error."""

Days = list[tuple[datetime.date, int]]
"""Holiday dates, each with its line number in the source file."""

_COLUMNS: Final = (
    Column("date", ("date", "dates", "holiday date", "start date", "start", "from", "from date")),
    Column(
        "until",
        ("end date", "end", "to", "until", "to date"),
        required=False,
        meaning="its last day",
    ),
)
_KIND_HEADER: Final = re.compile(r"\b(types?|typ|tipo|kind|category|status|class)\b")
"""Matches the header of a column that gives the kind of holiday, such as "public" or "optional"."""
_NAMES: Final = (
    r"((public|bank) )?holidays?( name| description)?|((local|english) )?name|event|occasion|title"
    r"|summary|(week ?)?days?( name| of( the)? week)?|month|year"
)
"""The headers of columns that only name a holiday or repeat its date."""
_FLAG: Final = re.compile(
    r".{0,2}|yes|true|nein|non|não|nee|nej|nie|open|closed|.*(work|trad|business|werk|ouvr).*"
)
"""Matches a cell that says whether a day is a holiday."""
OBSERVANCE: Final = re.compile(
    r"(?im)(?:^|\()(?:observances?|(?:optional|restricted) holiday|not a public holiday|season"
    r"|gedenktag|journée d.observance|célébration|celebración|ricorrenza|data comemorativa)"
    r"(?:$|[).:]| in\b)|补班|補班"
)
"""Matches the label of a day that is marked, but is no public holiday."""
_CLOCK: Final = r"\b(?:\d\d?(?:[:.]\d\d)? ?[ap]\.?m\b|\d\d?[:h]\d\d\b|\d\d? uhr\b|noon\b|midday\b)"
HALF_DAY: Final = re.compile(
    r"(?i)\b(?:half|short|shortened|partial|reduced)[- ](?:(?:trading|business|working) )?"
    r"(?:day|session|hours|trading)|\bhalf[- ]holiday|\bearly[- ](?:market )?clos(?:e|ing|ure)"
    r"|\bclos(?:es?|ing) early|\b(?:mornings?|afternoons?)(?: session| trading)? only"
    rf"|\b(?:clos(?:es?|ing)|ends)(?: at|:)? {_CLOCK}|{_CLOCK}\.?(?: [a-z]{{2,4}})? close\b"
    r"|\bhalber (?:handels)?tag|\bverkürzter handel|\bdemi-(?:journée|séance)"
    r"|\bmedia (?:jornada|sesión)"
)
"""Matches the label of a day on which the market is open for fewer hours."""
_PART_OF_DAY: Final = re.compile(rf"(?i){_CLOCK}|\b(?:morning|afternoon)\b")
"""Matches a time of day, with which a label may say that the market closes for only some hours."""
_OPEN: Final = re.compile(r"(?i)\bopen\b")


def holidays(sheets: list[Sheet], options: Reading) -> Days:
    """Read holiday dates from a table, in file order. Raises ``FileError``."""
    try:
        header = find(sheets, _COLUMNS, options)
    except FileError as error:
        bare = _bare_list_header(sheets, may_be_table=isinstance(error, OptionNeeded))
        if bare is None:
            raise
        header = bare
    # Filter by regions here, because a cell such as "national" matches every region. The table
    # reader applies the other filters.
    chosen = _chosen_regions(header, options)
    others = {name: wanted for name, wanted in options.where.items() if name not in chosen}
    parsed = table.read(header, _COLUMNS, replace(options, where=others))
    records, summary = list(parsed.records), options.summary
    for name, index in chosen.items():
        wanted = options.where[name]
        regions.check_choice(name, [record.at(index) for record in records], wanted, options)
        regions.check_dropped_national(name, list(_dated(parsed, records, index)), options)
        records = [record for record in records if regions.applies(record.at(index), wanted)]
    if not records:
        raise FileError("no holiday is left; choose another region in where", remedy=Remedy.STATED)
    summary.rows = len(records)
    summary.hidden_lines &= {record.line for record in records}
    parsed = replace(parsed, records=tuple(records))
    # Refuse the remaining columns, unless they are harmless or the user has chosen to ignore them.
    harmless = [_NAMES]
    naming = [header for index, header in parsed.unread.items() if _names_holidays(parsed, index)]
    if len(naming) == 1:  # A second such column may name regions.
        harmless.append(re.escape(words(naming[0])))
    for index in check_unused_columns(parsed, _COLUMNS, options, harmless="|".join(harmless)):
        _check_yes_no_column(parsed, index, options)
        _check_open_days(parsed, index, options)

    days_of = partial(_days_of, parsed=parsed, options=options)
    entries = convert_records(parsed, days_of, options, records)[0]
    # Most holidays last one day. If none does, the end dates are probably exclusive.
    if options.ends is None and all(len(entry) > 1 for entry in entries):
        cause = "no holiday ends on its first day, and each end date is taken to be closed too"
        question = 'if it is, write "inclusive"; if it is the day after the holiday'
        options.doubt(cause, question, records[0].line, ends="exclusive")
    days = [day for entry in entries for day in entry]
    summary.note(extent(day for day, _ in days))
    for line, cause in closed_weeks(days, options):
        if str(line) not in options.lines:
            question = "list only holidays, or select them with where; if the market does close"
            options.doubt(cause, question, line, lines={str(line): "record"})
    return days


def _days_of(record: Record, parsed: Table, options: Reading) -> Days:
    """The days of one row's holiday, from its first to its last. Raises ``FileError``."""
    if "date" not in record.cells and record.at(0) and not any(record.row[1:]):
        text = "the date is missing; if this is a heading, select its rows with where = "
        raise FileError(text + to_inline_toml({SECTION: record.at(0)}), record.line)
    first = parsed.date(record.required("date"))
    last = parsed.date(record.cells["until"]) if "until" in record.cells else first
    if options.ends == "exclusive" and "until" in record.cells:
        if last <= first:
            text = 'with ends = "exclusive", a holiday must end after its first day'
            raise FileError(f"{text}; correct the row or the option", record.line, 0, Remedy.STATED)
        last -= datetime.timedelta(1)
    return list(days_in_span(first, last, record.line))


def _names_holidays(parsed: Table, index: int) -> bool:
    """Guess from its values whether an unused column has the holidays' names, in any language.

    A name occurs once a year, perhaps on consecutive days, whereas kinds and regions recur.
    """
    header, rows = parsed.unread[index], list(_dated(parsed, list(parsed.records), index))
    cells = [cell for cell, _ in rows]
    if _KIND_HEADER.search(words(header)) or regions.is_region_column(header, cells):
        return False
    for cell in cells:
        if not any(map(str.isalpha, cell)) or regions.is_code(cell) or regions.is_all(cell):
            return False
    in_year = [(cell.casefold(), day.year) for cell, day in rows]
    # A yes/no column has at most two values, which repeat within a year.
    is_flag = len(set(cells)) <= 2 and len(set(in_year)) < len(rows)
    if is_flag or all(map(weekdays_named, cells)):
        return False
    # Count consecutive equal cells as one holiday. At least 3/4 of those must be distinct.
    return 4 * len(set(in_year)) >= 3 * len(list(groupby(in_year)))


def _check_yes_no_column(parsed: Table, index: int, options: Reading) -> None:
    """Doubt an unused column with exactly two values, which may tell holidays from other days.
    A column that only repeats the date's year, month or weekday is harmless, and so is one
    with the names of two holidays."""
    rows, header = list(_dated(parsed, list(parsed.records), index)), parsed.unread[index]
    values = sorted({cell.casefold() for cell, _ in rows})
    repeats_date = all(cell.title() in f"{day:%Y %B %b %A %a}".split() for cell, day in rows)
    in_year = [(cell.casefold(), day.year) for cell, day in rows]
    # A holiday's name occurs once a year, perhaps on consecutive rows.
    are_names = len(set(in_year)) == len(list(groupby(in_year)))
    are_names &= not any(map(_FLAG.fullmatch, values))
    if len(values) == 2 < len(rows) and not (repeats_date or are_names):
        if WEEKDAY_HEADER.fullmatch(header) and all(map(weekdays_named, values)):
            return  # weekday names, which are checked against the dates elsewhere
        cause = f'every row closes the market, whether "{header}" is "{values[0]}" or "{values[1]}"'
        question = (
            f"select the holidays with where = {to_inline_toml({header: 'VALUE'})}; if all rows are"
        )
        options.doubt(cause, f"{question} holidays", parsed.records[0].line, ignore=[header])


def _check_open_days(parsed: Table, index: int, options: Reading) -> None:
    """Doubt the rows that an unused column labels as open, as a half day or as an observance."""
    labels, lines = (_OPEN, HALF_DAY, _PART_OF_DAY, OBSERVANCE), []
    for record in parsed.records:
        if any(label.search(record.at(index)) for label in labels):
            lines.append(record.line)
    cause = f'every row closes the market, but "{parsed.unread[index]}" says that it may be open'
    options.doubt_rows(cause, lines)


def closed_weeks(days: Days, options: Reading) -> Iterator[tuple[int, str]]:
    """Yield (line, description) for the first two-week period without a business day, if any."""
    lines = {day.toordinal(): line for day, line in days}
    for day, line in sorted(days):
        weekdays = (n for n in range(14) if (day.weekday() + n) % 7 not in options.weekend)
        if all(day.toordinal() + n in lines for n in weekdays):
            yield line, f"the file closes the market for two weeks or more from {day}"
            return


def _dated(parsed: Table, records: list[Record], index: int) -> Iterator[tuple[str, datetime.date]]:
    """Yield the cell at ``index`` and the date of each record that has a readable one."""
    for record in records:
        with suppress(FileError):
            yield record.at(index), parsed.date(record.required("date"))


def _chosen_regions(header: Header, options: Reading) -> dict[str, int]:
    """Return header -> column index for the filters in ``where`` that select regions."""
    rows, chosen = header.sheet.rows[header.index + 1 :], {}
    for name in options.where:
        for index in (n for n, cell in enumerate(header.title) if same(cell, name)):
            cells = [str(row.cells[index]) for row in rows if index < len(row.cells)]
            has_general = not _KIND_HEADER.search(words(name)) and any(map(regions.is_all, cells))
            if has_general or regions.is_region_column(name, cells):
                chosen[name] = index
    return chosen


def _bare_list_header(sheets: list[Sheet], *, may_be_table: bool) -> Header | None:
    """Recognise a list of dates without a header row, and make up a ``Header`` for it.

    Returns None if there is no such list. A row with two dates raises ``FileError``, unless
    ``may_be_table`` says that an option could name the columns instead.
    """
    for sheet in sheets:
        dates = [[n for n, cell in enumerate(row.cells) if _is_date(cell)] for row in sheet.rows]
        first = next((index for index, indexes in enumerate(dates) if indexes), None)
        above = (str(cell) for row in sheet.rows[:first] for cell in row.cells)
        if first is None or any(re.search(r"(?<!\d)\d\d?(?!\d)", text) for text in above):
            continue  # a line with a day number is an unreadable date, not a title
        for row, date_indexes in zip(sheet.rows, dates, strict=True):
            if len(date_indexes) > 1 and first and may_be_table:
                return None  # a table whose headers are unknown
            if len(date_indexes) > 1:
                text = 'a second date; put one in each row, or add the header "date, end date"'
                raise FileError(text, row.line, date_indexes[1] + 1, Remedy.STATED)
        return Header(sheet, first - 1, {dates[first][0]: ("date", "")})
    return None


def _is_date(cell: Cell) -> bool:
    try:
        # The second date makes the parser read the day first, unless the cell rules that out.
        Dates((str(cell), "31/1/2000"), None).date(str(cell))
    except Unclear as error:
        return isinstance(error, AmbiguousOrder)
    return True


def extent(days: Iterable[datetime.date]) -> str:
    """Describe a calendar by its number of holidays, and its first and last."""
    distinct = sorted(set(days))
    return f"closed days: {len(distinct):,}" + (
        f", from {distinct[0]} to {distinct[-1]}" if distinct else ""
    )


def days_in_span(
    first: datetime.date, last: datetime.date, line: int
) -> Iterator[tuple[datetime.date, int]]:
    """Yield (date, line) for each day from ``first`` to ``last``. Raises ``FileError``."""
    length = (last - first).days + 1
    if not 1 <= length <= LONGEST:
        raise FileError(f"a holiday of {length} days ({first} to {last}) is implausible", line)
    for number in range(length):
        yield first + datetime.timedelta(number), line
