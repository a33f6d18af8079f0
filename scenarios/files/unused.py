"""Checks that the unread columns of a data file can't change the meaning of its rows.

Such a column is harmless by its header, or named in ``ignore`` or ``where``. Any other may change
what its rows mean, so it is refused under schema 2, and a warning under schema 1. A column that
contradicts the default asset or unit is refused under both.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from scenarios.errors import quoted
from scenarios.files import names
from scenarios.files.header import Column, commonest, match
from scenarios.files.headerless import counts_rows
from scenarios.files.money_words import SCALES, is_unit, titles, unit_of
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.records import SECTION, Table
from scenarios.files.sheets import words
from scenarios.files.summary import listed
from scenarios.syntax.toml_writer import inline

HARMLESS: Final = re.compile(
    r"(notes?|remarks?|comments?|description|memo|narrative"
    r"|#|no|nr|(s|sr|sl|serial|row|line)( no| number)?|rank|index"
    r"|(street |postal |e ?mail )?address( line)?|street|post ?code|postal code|zip( code)?"
    r"|e ?mail|(tele)?phone)( ?\d)?"
)
"""The headers of notes, descriptions, serial numbers and addresses."""

_SAMPLED: Final = 1000
"""The number of a column's distinct values that are searched for assets and units."""
_FEW: Final = 12
"""The maximum number of distinct values in a column that is suggested for ``where``."""


def account_for(
    found: Table,
    columns: tuple[Column, ...],
    options: Reading,
    *,
    used: Iterable[str] = (),
    harmless: str = "",
) -> None:
    """Check that a table's unread columns and section headings are harmless or ignored.

    The reader has ``used`` some of them in its own way. The pattern ``harmless`` adds headers to
    ``HARMLESS``. Raises ``OptionNeeded``.
    """
    chosen = {words(it).replace(" ", "") for it in (*used, *options.where)}
    unread = {n: it for n, it in found.unread.items() if words(it).replace(" ", "") not in chosen}
    options.summary.ignored += unread.values()
    absent = [it for it in columns if not (it.required or it.key in found.headers)]
    amounts = [it.value for it in found.column("amount")]
    if len(amounts) > 2 and len(set(amounts)) == 1 and "amount" not in options.columns:
        absent += [it for it in columns if it.key == "amount"]  # it may be the value of one share
    unused: dict[str, list[str]] = {}
    proposed: dict[str, str] = {}
    for index, header in unread.items():
        name, cells = words(header), [record.at(index) for record in found.records]
        is_label = name.endswith(" name") and match(header, columns)  # beside an id that is read
        is_index = name in (f"column {index + 1}", "unnamed 0") and counts_rows(cells)
        is_harmless = HARMLESS.fullmatch(name) or (harmless and re.fullmatch(harmless, name))
        if not (options.ignores(header) or is_harmless or is_label or is_index):
            unused[header] = cells
            if (key := _hinted(header, absent)) and not _is_given(key, found, options):
                proposed.setdefault(key, header)
    headings = [record.section for record in found.records]
    if len(set(headings)) > 1 and SECTION not in (*chosen, *options.ignore):
        unused[SECTION] = headings
    question(unused, options, proposed)


def question(
    unused: Mapping[str, list[str]], options: Reading, proposed: Mapping[str, str] = {}
) -> None:
    """Report unread columns: a warning under schema 1, ``OptionNeeded`` under schema 2.
    ``proposed`` maps fields to the unread headers that may hold them."""
    if not unused:
        return
    if not options.is_strict:
        shown = (f"{quoted(it)} ({listed(_values(cells), 3)})" for it, cells in unused.items())
        text = f"these unread columns may change what the rows mean: {listed(shown, 4)}"
        options.summary.warn(f"{text}; account for each column with ignore, where or columns")
        return
    rest = [it for it in unused if it not in proposed.values()]
    text = f"nothing accounts for {listed(map(quoted, unused))}; "
    sizes = {it: size for it in rest if 1 < (size := len(set(unused[it]))) <= _FEW}
    if choice := min(sizes, key=sizes.__getitem__, default=""):
        example = inline({choice: _values(unused[choice])[0]})
        text += f"to read only some rows, write where = {example} in place of ignore; "
    assumed = [f"{quoted(header)} is the {key}" for key, header in proposed.items()]
    assumed += ["nothing that is left out changes what the rows mean"] if rest else []
    text += f"if {' and '.join(assumed)}"
    error = OptionNeeded(text, columns=proposed, ignore=rest)
    error.details = [commonest(*it) for it in unused.items()]
    raise error


def _values(cells: Iterable[str]) -> list[str]:
    """The distinct filled cells, the commonest first."""
    return [it[:60] for it, _ in Counter(filter(None, cells)).most_common()]


def _hinted(header: str, columns: Iterable[Column]) -> str:
    """The field that a header's last word suggests, as in "Payment currency code"; or ""."""
    stem = re.sub(r"( (name|code|id))+$", "", words(header)).rpartition(" ")[2]
    return next((it.key for it in columns if stem in it.hints.split() and stem != "name"), "")


def _is_given(key: str, found: Table, options: Reading) -> bool:
    """Whether a column or an option already gives a field."""
    keys = {"asset": ("asset", "isin"), "amount": ()}.get(key, (key,))
    return any(it in found.headers or it in options.defaults for it in keys)


def refuse_contradictions(found: Table, options: Reading, home: str, *keys: str) -> None:
    """Raises ``OptionNeeded`` if an unread column names another currency, asset or unit than the
    one that applies to all rows. ``keys`` selects which of these to check; ``home`` is the default
    currency."""
    unit = found.units.get("amount", "")
    stated = unit_of(unit).currency if is_unit(unit) else ()
    usual = {*(stated or next(iter(titles(found.remarks).currencies), (home,))), _default(options)}
    for index, header in found.unread.items():
        if options.ignores(header):
            continue
        values = [it for it in {r.at(index): None for r in found.records} if it][:_SAMPLED]
        others = [it for it in values if usual.isdisjoint(_mentioned(it, options))]
        for key in (it for it in keys if it not in found.headers):
            if example := _contradicting(key, header, values, others, found, options):
                text = f"{quoted(example)} in the column {quoted(header)} may be the {key}; "
                text += f"if not, add ignore = {inline([header])}; if so"
                column = index + 1 if header == f"column {index + 1}" else header
                raise OptionNeeded(text, column=index + 1, columns={key: column})


def _contradicting(
    key: str, header: str, values: list[str], others: list[str], found: Table, options: Reading
) -> str:
    """A cell value which shows that an unread column holds the field ``key``; "" if none does. The
    header, or half of the ``values``, must suggest that field."""
    directory, has_unit = options.directory, "amount" in options.units
    related = found.headers.keys() & ({"isin", "currency"} if key == "asset" else {"asset"})
    if key == "unit":
        scales = (it for it in values if SCALES.keys() & words(it).split())
        like = [it for it in scales if len(it) > 3 and is_unit(it) and not has_unit]
    elif _hinted(header, names.ASSET_COLUMNS) == key and not related:
        is_confirmed = len(values) == 1 and (has_unit or _default(options))
        return others[0] if others and not is_confirmed else ""
    elif key == "asset":
        like = [it for it in others if "isin" not in related and names.series_in(it, directory)]
    else:
        codes = (it for it in others if len(it) != 3 or it.isupper())  # "Top" is no currency
        like = [it for it in codes if names.currency_code(it, directory)]
    return like[0] if like and 2 * len(like) >= len(values) else ""


def _default(options: Reading) -> str:
    return options.defaults.get("currency") or options.defaults.get("asset", "")


def _mentioned(cell: str, options: Reading) -> set[str]:
    """The assets that a cell may name: as a whole, or by one word, as in "Pakistan Rupee"."""
    name, directory = options.names.get(cell, cell), options.directory
    own = names.currency_code(name, directory) or directory.security(name)
    units = (unit_of(it) for it in words(cell).split() if is_unit(it))
    return {*filter(None, [own]), *(code for it in units for code in it.currency[:1])}
