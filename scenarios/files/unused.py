"""Checks that the unread columns of a data file can't change the meaning of its rows.

Such a column is harmless by its header, or the options say what it means. Any other is a question
under schema 2, and a warning under schema 1. A column whose values contradict the default asset or
unit is a question under both.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from scenarios.errors import quoted
from scenarios.files import names
from scenarios.files.decoding.sheets import header_key, words
from scenarios.files.header import Column, match
from scenarios.files.headerless import counts_rows
from scenarios.files.meanings import meanings_needed, possible_fields
from scenarios.files.options import Reading
from scenarios.files.quantities.money_words import SCALES, is_unit, titles, unit_of
from scenarios.files.records import HARMLESS, SECTION, Table
from scenarios.support.short_lists import listed

_SAMPLED: Final = 1000
"""The number of a column's distinct values that are searched for assets and units."""


def account_for(
    found: Table,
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
    chosen = {header_key(it) for it in (*used, *options.where)}
    unread = {n: it for n, it in found.unread.items() if header_key(it) not in chosen}
    options.summary.ignored += unread.values()
    unused: dict[str, list[str]] = {}
    for index, header in unread.items():
        if options.ignores(header):
            continue
        name, cells = words(header), [record.at(index) for record in found.records]
        field = match(header, columns)  # another column is read as this field
        is_replaced = field and (name.endswith(" name") or field[0].key in options.columns)
        is_index = name in (f"column {index + 1}", "unnamed 0") and counts_rows(cells)
        is_harmless = HARMLESS.fullmatch(name) or (harmless and re.fullmatch(harmless, name))
        if not (is_harmless or is_replaced or is_index):
            unused[header] = cells
    headings = [record.section for record in found.records]
    if len(set(headings)) > 1 and SECTION not in (*chosen, *options.ignore):
        unused[SECTION] = headings
    read = "".join(f"; {quoted(it)} is the {key}" for key, it in found.headers.items())
    fields = [it for it in columns if it.key not in options.columns]
    asked = {name: unused[name] for name in unused if name == SECTION or not options.ignores_rest}
    if asked:
        fields = possible_fields(fields, asked, found.headers, options)
    question(asked, options, fields, read if columns else "")
    return [n for n, it in unread.items() if it not in unused and not options.ignores(it)]


def question(
    unused: Mapping[str, list[str]], options: Reading, fields: Iterable[Column], remark: str
) -> None:
    """Report unread columns: a warning under schema 1, ``OptionNeeded`` under schema 2, which
    has the ``remark`` and offers the ``fields`` as choices."""
    if unused and options.is_strict:
        text = f"nothing accounts for {listed(map(quoted, unused))}{remark}"
        raise meanings_needed(f"{text}; say what these columns mean", unused, fields)
    if unused:
        shown = (f"{quoted(it)} ({listed(_values(cells), 3)})" for it, cells in unused.items())
        text = f"these unread columns may change what the rows mean: {listed(shown, 4)}"
        options.summary.warn(f"{text}; account for each column with ignore, where or columns")


def _values(cells: Iterable[str]) -> list[str]:
    """The distinct filled cells, the commonest first."""
    return [it[:60] for it, _ in Counter(filter(None, cells)).most_common()]


def refuse_contradictions(found: Table, options: Reading, home: str, *keys: str) -> None:
    """Raises ``OptionNeeded`` if half the values of an unread column name another currency, asset
    or unit than applies to all rows. ``keys`` selects which of these to check; ``home`` is the
    default currency."""
    unit, directory = found.units.get("amount", ""), options.directory
    stated = unit_of(unit, found.codes).currency if is_unit(unit, found.codes) else ()
    usual = {*(stated or next(iter(titles(found.remarks, found.codes).currencies), (home,)))}
    usual |= {options.defaults.get("currency") or options.defaults.get("asset", ""), ""}

    def names_other(key: str, cell: str) -> bool:
        if key == "unit":
            is_scale = len(cell) > 3 and is_unit(cell) and bool(SCALES.keys() & words(cell).split())
            return is_scale and "amount" not in options.units
        name = options.names.get(cell, cell)
        if key == "asset":
            return "isin" not in found.headers and bool({*names.series_in(name, directory)} - usual)
        is_word = len(cell) == 3 and not cell.isupper()  # "Top" is no currency
        code = names.currency_code(name, directory, local_signs=False)
        return not is_word and (code or "") not in usual

    for index, header in found.unread.items():
        cells = [] if options.ignores(header) else [it.at(index) for it in found.records]
        values = _values(cells)[:_SAMPLED]
        for key in (it for it in keys if it not in found.headers):
            like = [it for it in values if names_other(key, it)]
            if like and 2 * len(like) >= len(values):
                text = f"{quoted(like[0])} in the column {quoted(header)} may be the {key}"
                question = meanings_needed(text, {header: cells}, [Column(key, ())])
                question.examples = [{"meanings": {header: key}}]
                raise question
