"""Doubts the dates in a data file that can be parsed, but are probably wrong.

Either a weekday in the file contradicts the date, or the column looks as if a spreadsheet had
swapped day and month.
"""

import re
from collections.abc import Iterator, Sequence
from datetime import date
from itertools import pairwise
from typing import Final

from scenarios.errors import quoted
from scenarios.files.formats import date_and_weekdays, match_year_last
from scenarios.files.locales.cldr import Codes
from scenarios.files.locales.moments import weekdays_named
from scenarios.files.options import Reading
from scenarios.files.records import CellEntry, Table
from scenarios.support.short_lists import join_capped

_MANY: Final = 8
"""The number of dates that a column needs before their order counts as evidence of a swap. Half as
many suffice if their formats suggest a swap too."""
WEEKDAY_HEADER: Final = re.compile(
    r"(?i)(week|wochen|uge|uke|vecko)?.?(days?|tag|dag)(.?name|.?of.*week)?"
    r"|(jour|d[ií]a|giorno)(.*(semaine|semana|settimana))?"
)
"""Matches a header that means "weekday", in several European languages."""


def check_dates(table: Table, options: Reading) -> None:
    """Check each column of dates that has been read."""
    for column in table.read_dates.values():
        dated = sorted(column.values(), key=lambda pair: pair[0].line)
        _check_weekdays(dated, table, options)
        _check_swaps(dated, table.codes, options)


def _doubt(cause: str, correction: str, lines: list[int], options: Reading) -> None:
    if options.unconfirmed(lines):
        options.doubt_reading(cause, correction, lines)
        options.summary.date_doubt = f"{cause}; {correction}"


def _check_weekdays(
    dated: Sequence[tuple[CellEntry, date]], table: Table, options: Reading
) -> None:
    """Doubt the dates that a weekday contradicts, in their cell or in another column."""
    wrong = dict(_wrong_weekday_cells(dated, table))
    for cell, day in dated:
        _, weekdays = date_and_weekdays(cell.text, table.codes)
        if weekdays and day.weekday() not in weekdays:
            wrong[cell.line] = f"{quoted(cell.text)} on line {cell.line} is read as {day:%A}, {day}"
    cause = f"a weekday contradicts its date: {join_capped(wrong.values(), 3)}"
    _doubt(cause, "correct the weekday or the date", list(wrong), options)


def _wrong_weekday_cells(
    dated: Sequence[tuple[CellEntry, date]], table: Table
) -> Iterator[tuple[int, str]]:
    """Yield (line, description) for each cell in a column of weekdays that contradicts its date.
    ``dated`` has each distinct date once, so only the first row with that date is compared."""
    days = {(cell.line, cell.column): day for cell, day in dated}
    for index in (n for n, header in table.unread.items() if WEEKDAY_HEADER.fullmatch(header)):
        for record in table.records:
            cell = record.cells.get("date") or record.cells.get("time")
            day = days.get((cell.line, cell.column)) if cell else None
            word = record.at(index)
            if day is None or word.isdecimal() or f"{day:%A}".startswith(word.title()):
                continue  # English names are tested first, which spares loading all languages.
            if (meant := weekdays_named(word)) and day.weekday() not in meant:
                yield (
                    record.line,
                    f"line {record.line} says {quoted(word)}, but {day} is a {day:%A}",
                )


def _check_swaps(dated: Sequence[tuple[CellEntry, date]], codes: Codes, options: Reading) -> None:
    """Doubt the dates if a spreadsheet seems to have swapped day and month.

    A spreadsheet that expects the day first misreads the American 5/3/2027 as 5 March. It can't
    read 5/31/2027, and leaves that as text. So *early* dates (days 1 to 12) get swapped and perhaps
    reformatted, while *late* ones stay. The test is whether swapping back improves the order.
    """
    early = [(cell, day) for cell, day in dated if _swapped(day) != day]
    late = [cell for cell, day in dated if day.day > 12]
    if not early or not late:
        return  # monthly dates, for example, make sense either way
    days = [day for _, day in dated]
    restored = list(map(_swapped, days))
    disorder, if_restored = _count_out_of_order(days), _count_out_of_order(restored)
    late_formats = {_date_separator(cell, codes) for cell in late}
    early_formats = {_date_separator(cell, codes) for cell, _ in early}
    if None not in late_formats and late_formats.isdisjoint(early_formats):
        evidence = f"only days above 12 are written like {quoted(late[0].text)}"
        # The formats may also differ because two exports were joined at the 12th of a month. In
        # that case swapping would scatter the dates, so require that it doesn't.
        is_swapped = (if_restored, _total_gap_days(restored)) <= (disorder, _total_gap_days(days))
        if len(days) < _MANY // 2:
            is_swapped = 4 * _total_gap_days(restored) < _total_gap_days(days)
        elif disorder:
            # The list is unsorted anyway, so trust the formats unless a swap makes it far worse.
            is_swapped = if_restored <= 2 * disorder
    else:
        evidence = "swapping them back puts the dates in order"
        # A list sorted by the day of the month would look swapped too, but it has all late dates at
        # its end. So require that an early date follows a late one more than once.
        returns = sum(day.day > 12 >= following.day for day, following in pairwise(days))
        is_swapped = len(days) >= _MANY and returns > 1 and disorder > max(1, 4 * if_restored)
    if not is_swapped:
        return
    cell, day = early[0]
    cause = (
        f"a spreadsheet may have swapped day and month in {len(early):,} of the {len(days):,} "
        f"different dates in column {cell.column}, because {evidence}: {day} on line {cell.line} "
        f"may mean {_swapped(day)}"
    )
    _doubt(cause, "use the original file", [cell.line], options)


def _date_separator(cell: CellEntry, codes: Codes) -> str | None:
    """The separator in a numeric date that ends with the year, such as "/"; None for other
    formats."""
    numbers = match_year_last(cell.text, codes)
    return numbers[2] if numbers else None


def _swapped(day: date) -> date:
    return date(day.year, day.day, day.month) if day.day <= 12 else day


def _count_out_of_order(days: Sequence[date]) -> int:
    """The number of neighbouring pairs that are out of order, whether the list mostly rises or
    falls."""
    back = sum(following < day for day, following in pairwise(days))
    return min(back, len(days) - 1 - back)


def _total_gap_days(days: Sequence[date]) -> int:
    """The sum of the days between neighbours."""
    return sum(abs((following - day).days) for day, following in pairwise(days))
