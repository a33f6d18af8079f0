"""Applies the scale and the currency in a table's titles and notes to a column of amounts.

For example, the title "Payments, in millions of USD" scales all amounts below it. A title that
seems to name a scale in another language is doubted until the user sets the option ``units``. Any
other title, such as "Daily report", has no effect.

``key`` is the column, such as "amount".
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from nodes.ledger.rules import Rule
from scenarios.files.decoding.sheets import FileError, Remedy, SheetRow, words
from scenarios.files.locales.cldr import Codes, compact_scales, currency_nouns, is_currency_sign
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.quantities.local_scales import names_scale
from scenarios.files.quantities.money_words import (
    MONEY,
    SCALES,
    is_unit,
    scale_word,
    suggested_scale,
    titles,
)
from scenarios.files.quantities.shared_signs import report_scale_or_sign
from scenarios.files.records import Table
from scenarios.support.short_lists import join_capped
from scenarios.tables.meanings import Meanings

_OTHER_COLUMN: Final = {"amount": "quantity", "quantity": "amount"}


def title_scale(table: Table, key: str, options: Reading) -> int | None:
    """The scale that a table's titles state for the column ``key``; None if they state none."""
    in_titles = titles(table.remarks, table.codes)
    rows = list(in_titles.scales.values())
    if len(rows) > 1:
        text = f'both "{rows[0].text}" and "{rows[1].text}" may give the unit'
        remedy = {key: suggested_scale(rows[0].text, str(next(iter(in_titles.scales)) or "minor"))}
        raise OptionNeeded(f"{text}; for the first", rows[1].line, units=remedy)
    if row := in_titles.unclear or in_titles.multiple:
        cause = f'"{row.text[:80]}" may give the unit'
        question = 'name the scale with any factor in digits ("ones" for no scale)'
        remedy = {key: suggested_scale(row.text, _local_scale(row.text, table.codes))}
        if in_titles.unclear:
            raise OptionNeeded(f"{cause}; {question}", row.line, units=remedy)
        cause += ", but the word or number before its scale is not applied"
        options.doubt(cause, f"to {question}", row.line, units=remedy)
    # No scale was found (``rows`` is empty). Report the titles that might still state one.
    if (row := in_titles.unreadable) and not rows:
        _doubt_titles([row], key, options, since=Meanings.strict_units)
    elif not rows:
        scaled = [remark for remark in table.remarks if names_scale(remark.text, table.codes)]
        _doubt_titles(scaled, key, options, since=Meanings.doubtless_files)
    # A word such as "K" may be a currency sign instead of a scale.
    if rows and not in_titles.currencies:
        for word in re.findall(r"\w+", rows[0].text):
            if SCALES.get(word.lower()) in in_titles.scales and is_currency_sign(word, table.codes):
                report_scale_or_sign(word, f'in "{rows[0].text[:80]}"', key, options)
    header, other = (table.headers.get(field, "") for field in (key, _OTHER_COLUMN.get(key, "")))
    # A title such as "Face value in millions" may be meant for the other column alone.
    if rows and other and _refers_only_to(rows[0].text, other, header):
        cause = f'the scale in "{rows[0].text[:80]}" is also applied to "{header}"'
        question = 'name that column\'s scale, like "million"; if it has none'
        options.doubt(
            cause, question, rows[0].line, since=Meanings.strict_units, units={key: "ones"}
        )
    return next(iter(in_titles.scales), None)


def _local_scale(title: str, codes: Codes) -> str:
    """The scale to suggest for a title that names none in English. In Brazil, "mil" is 1,000."""
    local = compact_scales(codes)
    scales = {scale for word in words(title).split() for scale in local.get(word, ())}
    return scale_word(scales.pop()) if len(scales) == 1 else "million"


def _doubt_titles(rows: Sequence[SheetRow], key: str, options: Reading, *, since: Rule) -> None:
    """Doubt the titles ``rows``, if any, which may give a scale for the column ``key``."""
    if rows:
        texts = join_capped((f'"{row.text[:80]}"' for row in rows), 4)
        verb = "are" if len(rows) > 1 else "is"
        cause = f"{texts} {verb} not understood, and may give a scale for units.{key}"
        example = next(filter(is_unit, (suggested_scale(row.text, "") for row in rows)), "million")
        question = f'name the scale, like "{example}"; if there is none'
        remedy = {key: f"{options.units.get(key, '')} ones".strip()}
        options.doubt(cause, question, rows[0].line, since=since, units=remedy)


@lru_cache(maxsize=8)
def _refers_only_to(title: str, header: str, other_header: str) -> bool:
    """Whether a title refers to the column ``header`` alone: it has a word of that header which is
    no unit and doesn't occur in ``other_header``."""
    said, named, other = (set(words(text).split()) for text in (title, header, other_header))
    return bool(said & (named - other - MONEY))


def check_currency_names(table: Table, key: str, usual: str, options: Reading) -> None:
    """Doubt the default currency ``usual`` if a title spells out another, as in "Swiss francs"."""
    for row in table.remarks:
        for code in sorted(table.codes - {usual}):
            if (currency_nouns(code) - currency_nouns(usual)).intersection(words(row.text).split()):
                cause = f'"{row.text[:80]}" may give the currency, but the amounts are read as '
                unit = f"{options.units.get(key, '')} {code}".strip()
                question = f"name the currency; for {code}"
                options.doubt(cause + usual, question, row.line, units={key: unit})


def title_currency(table: Table, key: str, own: str, usual: str, *, asks: bool) -> tuple[str, ...]:
    """Return the currencies that a table's titles may mean for the column ``key``, if any.

    There can be several, since "$" has many. ``own`` is the currency of the row's asset, which
    takes precedence, and ``usual`` is the default. If ``asks`` is set, a title that contradicts
    these raises ``OptionNeeded``.
    """
    in_titles = titles(table.remarks, table.codes)
    if not asks:
        return (
            next(iter(in_titles.currencies)) if len(in_titles.currencies) == 1 and not own else ()
        )
    if own:
        if in_titles.currencies and not any(
            own in meant for meant in (*in_titles.currencies, *in_titles.mentioned)
        ):
            meant, title = next(iter(in_titles.currencies.items()))
            text = f"the title says {meant[0]}, and a row is in {own}; to read each row in its own"
            raise OptionNeeded(f"{text} currency", title.line, units={key: "units"})
        return ()
    named = next(iter(in_titles.currencies), ())
    if not named and in_titles.unknown is not None:
        text = f'"{in_titles.unknown.text[:80]}" names an unknown unit; give its currency code'
        raise FileError(
            f'{text}: units = {{ {key} = "CODE" }}', in_titles.unknown.line, remedy=Remedy.STATED
        )
    for meant, row in (in_titles.currencies | in_titles.mentioned).items():
        if not {*meant} & {*(named or (usual,))}:
            text = f'"{row.text[:80]}" may give the currency; if the amounts are in {meant[0]}'
            raise OptionNeeded(text, row.line, units={key: meant[0]})
    return named
