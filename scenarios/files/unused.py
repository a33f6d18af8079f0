"""Checks that the unread columns of a data file can't change the meaning of its rows.

An unread column "Status", for example, may say that some payments were cancelled. A column is
*accounted for* if its header is harmless, such as "Notes", or the file's options say what it means.
Any other gets a warning in a scenario with ``schema = 1``; later schemas refuse the file with a
question. A column that contradicts the default asset or unit is a question under every schema.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from scenarios.errors import quoted
from scenarios.files import names
from scenarios.files.column_questions import meanings_needed, possible_fields
from scenarios.files.decoding.sheets import header_key, words
from scenarios.files.header import Column, match
from scenarios.files.headerless import counts_rows
from scenarios.files.options import Reading
from scenarios.files.quantities.money_words import SCALES, is_unit, titles, unit_of
from scenarios.files.records import HARMLESS, SECTION, Table
from scenarios.support.short_lists import listed

_SAMPLED: Final = 1000
"""The number of a column's distinct values that are searched for assets and units."""


def account_for(
    table: Table,
    columns: tuple[Column, ...],
    options: Reading,
    *,
    used: Iterable[str] = (),
    harmless: str = "",
) -> list[int]:
    """Check that a table's unread columns and section headings are harmless or ignored.

    The reader has ``used`` some of them in its own way. The pattern ``harmless`` adds headers to
    ``HARMLESS``. Return the indexes of the harmless columns. Raises ``OptionNeeded``.
    """
    chosen = {header_key(header) for header in (*used, *options.where)}
    unread = {n: header for n, header in table.unread.items() if header_key(header) not in chosen}
    options.summary.ignored += unread.values()
    unused: dict[str, list[str]] = {}
    for index, header in unread.items():
        if options.ignores(header):
            continue
        name, cells = words(header), [record.at(index) for record in table.records]
        field = match(header, columns)  # another column is read as this field
        is_replaced = field and (name.endswith(" name") or field[0].key in options.columns)
        is_index = name in (f"column {index + 1}", "unnamed 0") and counts_rows(cells)
        is_harmless = HARMLESS.fullmatch(name) or (harmless and re.fullmatch(harmless, name))
        if not (is_harmless or is_replaced or is_index):
            unused[header] = cells
    headings = [record.section for record in table.records]
    if len(set(headings)) > 1 and SECTION not in (*chosen, *options.ignore):
        unused[SECTION] = headings
    read = "".join(f"; {quoted(header)} is the {key}" for key, header in table.headers.items())
    fields = [column for column in columns if column.key not in options.columns]
    asked = {name: unused[name] for name in unused if name == SECTION or not options.ignores_rest}
    if asked:
        fields = possible_fields(fields, asked, table.headers, options)
    question(asked, options, fields, read if columns else "")
    return [
        n for n, header in unread.items() if header not in unused and not options.ignores(header)
    ]


def question(
    unused: Mapping[str, list[str]], options: Reading, fields: Iterable[Column], remark: str
) -> None:
    """Report the ``unused`` columns (header -> cells), by a warning under schema 1.

    Later schemas raise ``OptionNeeded``, with the ``remark`` and with the ``fields`` as choices.
    """
    if unused and options.is_strict:
        text = f"nothing accounts for {listed(map(quoted, unused))}{remark}"
        raise meanings_needed(f"{text}; say what these columns mean", unused, fields)
    if unused:
        shown = (
            f"{quoted(header)} ({listed(_values(cells), 3)})" for header, cells in unused.items()
        )
        text = f"these unread columns may change what the rows mean: {listed(shown, 4)}"
        options.summary.warn(f"{text}; account for each column with ignore, where or columns")


def _values(cells: Iterable[str]) -> list[str]:
    """The distinct filled cells, the commonest first."""
    return [cell[:60] for cell, _ in Counter(filter(None, cells)).most_common()]


def refuse_contradictions(table: Table, options: Reading, home: str, *keys: str) -> None:
    """Raises ``OptionNeeded`` if an unread column contradicts the default of all rows.

    It does if at least half its distinct values name another currency, asset or unit. ``keys``
    selects which of these three to check; ``home`` is the default currency.
    """
    unit, directory = table.units.get("amount", ""), options.directory
    stated = unit_of(unit, table.codes).currency if is_unit(unit, table.codes) else ()
    usual = {*(stated or next(iter(titles(table.remarks, table.codes).currencies), (home,)))}
    usual |= {options.defaults.get("currency") or options.defaults.get("asset", ""), ""}

    def names_other(key: str, cell: str) -> bool:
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
        values = _values(cells)[:_SAMPLED]
        for key in (field for field in keys if field not in table.headers):
            contrary = [value for value in values if names_other(key, value)]
            if contrary and 2 * len(contrary) >= len(values):
                text = f"{quoted(contrary[0])} in the column {quoted(header)} may be the {key}"
                question = meanings_needed(text, {header: cells}, [Column(key, ())])
                question.examples = [{"meanings": {header: key}}]
                raise question
