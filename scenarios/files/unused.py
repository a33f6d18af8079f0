"""Checks the columns of a user's data file, such as a CSV log of payments, that no reader uses.

Skipping such a column can be wrong: "Status", for example, may say that some payments were
cancelled. A column is *accounted for* if its header is harmless, such as "Notes", or if the
scenario's options for the file (``ignore``, ``where``, ``columns``) say what to do with it.

Any other column raises ``OptionNeeded``, an error that asks the user what the column means. In the
oldest format of scenario files (``schema = 1``), it only causes a warning. A column that seems to
name another asset or unit than the one assumed for all rows is an error in every format.
"""

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from scenarios.errors import quoted
from scenarios.files import names
from scenarios.files.column_questions import column_meanings_error, possible_fields
from scenarios.files.decoding.sheets import header_key, words
from scenarios.files.header import Column, match
from scenarios.files.headerless import are_row_numbers
from scenarios.files.options import Reading
from scenarios.files.quantities.money_words import SCALES, is_unit, titles, unit_of
from scenarios.files.records import HARMLESS, SECTION, Table, are_links
from scenarios.support.short_lists import join_capped

_SAMPLED: Final = 1000
"""The number of a column's distinct values that are searched for assets and units."""


def check_unused_columns(
    table: Table,
    columns: tuple[Column, ...],
    options: Reading,
    *,
    used: Iterable[str] = (),
    harmless: str = "",
) -> list[int]:
    """Check that a table's unread columns and section headings are harmless or ignored.

    ``columns`` are the fields that the caller can read, and ``used`` the headers of other columns
    that it handles itself. ``harmless`` is a regular expression for further harmless headers.
    Returns the indexes of the harmless columns. Raises ``OptionNeeded``.
    """
    chosen = {header_key(header) for header in (*used, *options.where)}
    unread = {n: header for n, header in table.unread.items() if header_key(header) not in chosen}
    options.summary.ignored += unread.values()
    unused: dict[str, list[str]] = {}
    for index, header in unread.items():
        if options.ignores(header):
            continue
        name, cells = words(header), [record.at(index) for record in table.records]
        # A column that matches a field is unread only if another column supplies that field. That
        # is fine if the user chose the other one, or if this one only has names ("Payer name").
        field = match(header, columns)
        is_replaced = field and (name.endswith(" name") or field[0].key in options.columns)
        # Spreadsheets and pandas export row numbers in a column without a header.
        is_index = name in (f"column {index + 1}", "unnamed 0") and are_row_numbers(cells)
        is_harmless = HARMLESS.fullmatch(name) or (harmless and re.fullmatch(harmless, name))
        if not (is_harmless or is_replaced or is_index or are_links(cells)):
            unused[header] = cells
    headings = [record.section for record in table.records]
    if len(set(headings)) > 1 and SECTION not in (*chosen, *options.ignore):
        unused[SECTION] = headings
    remark = "".join(f"; {quoted(header)} is the {key}" for key, header in table.headers.items())
    fields = [column for column in columns if column.key not in options.columns]
    to_ask = {name: unused[name] for name in unused if name == SECTION or not options.ignores_rest}
    if to_ask:
        fields = possible_fields(fields, to_ask, table.headers, options)
    question(to_ask, options, fields, remark if columns else "")
    return [
        n for n, header in unread.items() if header not in unused and not options.ignores(header)
    ]


def question(
    unused: Mapping[str, list[str]], options: Reading, fields: Iterable[Column], remark: str
) -> None:
    """Ask the user what the ``unused`` columns (header -> cells) mean.

    Raises ``OptionNeeded``, whose message includes ``remark`` and offers ``fields`` as possible
    meanings. Under ``schema = 1``, it only adds a warning.
    """
    if unused and options.is_strict:
        text = f"nothing accounts for {join_capped(map(quoted, unused))}{remark}"
        raise column_meanings_error(f"{text}; say what these columns mean", unused, fields)
    if unused:
        shown = (
            f"{quoted(header)} ({join_capped(_values_by_frequency(cells), 3)})"
            for header, cells in unused.items()
        )
        text = f"these unread columns may change what the rows mean: {join_capped(shown, 4)}"
        options.summary.warn(f"{text}; account for each column with ignore, where or columns")


def _values_by_frequency(cells: Iterable[str]) -> list[str]:
    """The distinct filled cells, the commonest first."""
    return [cell[:60] for cell, _ in Counter(filter(None, cells)).most_common()]


def refuse_contradictions(table: Table, options: Reading, home: str, *keys: str) -> None:
    """Raises ``OptionNeeded`` if an unread column contradicts what is assumed for all rows.

    For example, all amounts are taken to be in the ``home`` currency, but an unread column says
    "USD" and "EUR". At least half of the column's distinct values must disagree. ``keys`` selects
    what is checked: "currency", "asset" or "unit" (a scale, such as millions).
    """
    unit, directory = table.units.get("amount", ""), options.directory
    stated = unit_of(unit, table.codes).currency if is_unit(unit, table.codes) else ()
    usual = {*(stated or next(iter(titles(table.remarks, table.codes).currencies), (home,)))}
    usual |= {options.defaults.get("currency") or options.defaults.get("asset", ""), ""}

    def contradicts(key: str, cell: str) -> bool:
        if key == "unit":
            is_scale = len(cell) > 3 and is_unit(cell) and bool(SCALES.keys() & words(cell).split())
            return is_scale and "amount" not in options.units
        name = options.names.get(cell, cell)
        if key == "asset":
            return "isin" not in table.headers and bool({*names.series_in(name, directory)} - usual)
        is_word = len(cell) == 3 and not cell.isupper()  # "Top" is no currency
        code = names.currency_code(name, directory, local_signs=False)
        return not is_word and (code or "") not in usual

    for index, header in table.unread.items():
        cells = [] if options.ignores(header) else [record.at(index) for record in table.records]
        values = _values_by_frequency(cells)[:_SAMPLED]
        for key in (field for field in keys if field not in table.headers):
            contrary = [value for value in values if contradicts(key, value)]
            if contrary and 2 * len(contrary) >= len(values):
                text = f"{quoted(contrary[0])} in the column {quoted(header)} may be the {key}"
                question = column_meanings_error(text, {header: cells}, [Column(key, ())])
                question.examples = [{"meanings": {header: key}}]
                raise question
