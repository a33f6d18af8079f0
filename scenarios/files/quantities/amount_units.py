"""Finds the currency and the *scale* (a multiplier such as "million") of an amount in a data file.

For example, "12.5" under the header "Amount (USD m)" is 12,500,000 US dollars. Currency and scale
are each taken from the first source that states one: the cell, a unit column, the user's option
``units``, the header, a title or note, and a workbook's number format. If none does, an amount is
in major units of the default currency. Sources that contradict each other are refused.

A *sign* is a currency sign, such as "$" or "K". If a unit is ambiguous, ``options.doubt`` asks the
user to set ``units``: as an error if the scenario is strict, and else as a warning. In ``units``,
"ones" means no scale, and "units" also means that titles and number formats name no currency.

The list ``places`` has the units that these sources state: [0] the cell, [1] the unit column, [2]
the option ``units`` (only if it is set), and last the header.
"""

from __future__ import annotations

import re
from decimal import Decimal
from functools import lru_cache
from math import prod
from typing import Final

from scenarios.files.decoding.extent import DIVISION
from scenarios.files.decoding.sheets import MAX_TEXT, FileError, Remedy, words
from scenarios.files.formats import stray_symbol
from scenarios.files.locales.cldr import Codes, is_sign
from scenarios.files.number_formats import are_alike, format_text, format_unit, has_debits
from scenarios.files.options import OPEN, OptionNeeded, Reading
from scenarios.files.quantities.local_scales import CHILEAN_THOUSANDS, local_meaning
from scenarios.files.quantities.money_words import (
    MINOR,
    MONEY,
    SCALES,
    MoneyUnit,
    header_scale,
    is_unit,
    local_sign,
    scale_word,
    unit_of,
    with_codes,
)
from scenarios.files.quantities.shared_signs import (
    currency_of_amount,
    doubt_last_letter,
    doubt_scale_or_sign,
    foreign_currency,
    has_ambiguous_scale,
    header_currency,
)
from scenarios.files.quantities.title_units import title_currency, title_scale
from scenarios.files.records import CellEntry, Record, Table
from scenarios.values.money import CURRENCIES

_NO_UNIT: Final = MoneyUnit()
_SCALE_NAMES: Final = {
    MINOR: "minor units", 1: "major units", 10**3: "thousands", 10**5: "lakhs", 10**6: "millions",
    10**7: "crores", 10**9: "billions", 10**12: "trillions",
}  # fmt: skip
PLURALS: Final = {"amount": "amounts", "quantity": "quantities"}
_NEUTRAL: Final = ("face", "value", "nominal", "par", "amount")
"""Words that say nothing about the unit when they are in a header, as in "Amount (face value)"."""


def asset_and_scale(
    table: Table, record: Record, options: Reading, key: str, beside: str, asset: str, default: str
) -> tuple[str, int | None]:
    """Return the asset and the scale (None if unstated) of the amount in ``record.cells[key]``.

    ``beside`` is the text next to the number in its cell, such as "USD m". ``asset`` is the asset
    that the row names, if any. A non-empty ``default`` replaces the scenario's home currency.
    """
    cell, currencies = record.cells[key], options.currencies
    # A number with no unit of its own gets the same result in every row, so that is cached.
    is_bare = not (beside or cell.format or "unit" in record.cells)
    if is_bare and (cached := table.settled.get((key, asset, default))):
        return cached
    places = [_cell_unit(table, cell, key, beside, options), _row_unit(table, record)]
    places += _column_units(table, key, options, is_divided=bool(DIVISION.search(cell.format)))
    if "cr" in words(beside).split():
        places[0] = _credit_or_crore(cell, key, places, options)
    row_currency = currencies.get(asset, asset if asset in CURRENCIES else "") if asset else ""
    usual = default or currencies[""]
    named = next((place.currency for place in places if place.currency), ())
    if not row_currency and (foreign := foreign_currency(table, key, beside, places, options)):
        named = (foreign,)
    # Several currencies share a sign such as "$". A later source, like "CAD" in the header, can
    # say which one is meant.
    named = next(
        (place.currency for place in places if place.currency and {*place.currency} < {*named}),
        named,
    )
    if named and row_currency and row_currency not in named:
        raise FileError(
            f"the amount is in {named[0]}, but its row's currency is {row_currency}",
            cell.line,
            cell.column,
        )
    # The word "units" in the option turns off the currencies of titles and number formats.
    ignores_titles = "units" in options.units.get(key, "").split()
    if not named and not ignores_titles:
        named = title_currency(table, key, row_currency, usual, asks=key not in options.units)
    scale = next((place.scale for place in places if place.scale is not None), None)
    scale = title_scale(table, key, options) if scale is None else scale
    # The text that gave this row a scale of its own, if any: from its cell, or its unit column.
    mark = "" if places[1].scale is None else record.cells["unit"].text
    mark = mark if places[0].scale is None else beside
    if cell.format and not ignores_titles:
        shown = _format_unit(table, cell, key, (row_currency,) if row_currency else named, options)
        named = named or shown.currency
        if key not in options.units or places[2].scale is None:
            scale = _stored_scale(cell, key, scale, shown.scale, options)
    if not any(place.currency for place in places):
        named = header_currency(
            table, key, (row_currency,) if row_currency else named, asset, options
        )
    chosen = asset or usual
    if named and not asset:
        chosen = currency_of_amount(named, beside, key, default, options)
    if not any(place.currency for place in places):
        doubt_last_letter(table, key, row_currency or chosen, options)
    if scale:
        scale = _local_scale(table, key, mark, row_currency or chosen, places, options) or scale
    _note_unit(options, key, scale, mark, "" if named or row_currency else chosen)
    if is_bare:
        table.settled[key, asset, default] = chosen, scale
    return chosen, scale


def _cell_unit(table: Table, cell: CellEntry, key: str, beside: str, options: Reading) -> MoneyUnit:
    """Parse the text ``beside`` a number as its unit.

    Unknown text, such as "Tk.", is ignored only if the option ``units`` states the whole unit and
    every cell of the column has the same text. If only some cells had it, it might mean "minus".
    """
    is_stated = bool(beside) and _is_fully_stated(key, options) and len(table.marks(key)) == 1
    # "K" may mean thousands, or be the sign of Myanmar's kyat.
    is_sign_or_scale = beside.lower() in SCALES and is_sign(beside, table.codes)
    if is_stated and (is_sign_or_scale or not is_unit(beside)):
        return _NO_UNIT
    if is_sign_or_scale:
        doubt_scale_or_sign(beside, "after an amount", key, options)
    try:
        return unit_of(with_codes(beside, table.codes), table.codes)
    except ValueError as error:
        if len(table.marks(key)) > 1:
            raise FileError(str(error), cell.line, cell.column) from None
        text = f"{error}; if it is neither a sign nor a scale, and the amounts are in this currency"
        remedy = {key: f"{options.currencies['']} ones"}
        raise OptionNeeded(text, cell.line, cell.column, units=remedy) from None


def _is_fully_stated(key: str, options: Reading) -> bool:
    """Whether ``units`` gives both the currency and the scale of a column."""
    text = options.units.get(key, "")
    return is_unit(text) and bool(unit_of(text).currency) and unit_of(text).scale is not None


def _stored_scale(
    cell: CellEntry, key: str, stated: int | None, suffix: int | None, options: Reading
) -> int | None:
    """Return the scale of the number that a workbook's cell stores.

    A number format can divide for display, so that a stored 5000000 shows as "5 m". A title such as
    "in millions" then describes the display, and the stored number has no scale. ``stated`` is the
    scale that the file states elsewhere, and ``suffix`` the one in the number format.
    """
    division = DIVISION.search(cell.format)
    if division is None:
        if stated is None and suffix and "cr" in words(cell.format).split():
            cause = 'the number format shows "Cr", which is taken for crores'
            options.doubt(cause, 'for credits write "ones"; if so', units={key: "crore"})
        return suffix if stated is None else stated
    if stated in (None, 1) or {stated, suffix or stated} == {1000 ** len(division[1])}:
        options.summary.note("amounts are the stored numbers, which their format shows divided")
        return 1
    cause = "a number format divides the amounts, so the stated scale may not be that of the cells"
    question = f'if the stored {cell.value} has no scale (else name it, like "thousand")'
    options.doubt(cause, question, cell.line, units={key: "ones"})
    return stated


def _credit_or_crore(
    cell: CellEntry, key: str, places: list[MoneyUnit], options: Reading
) -> MoneyUnit:
    """The unit of a cell marked "CR", which may mean crores or, on a bank statement, a credit."""
    if any(place.scale is not None for place in places[1:]):
        return MoneyUnit(None, places[0].currency)
    cause, question = '"cr" may mean crores or a credit', 'for crores write "crore"; for a credit'
    if re.search(r"CR|[.,]\d\d(?!\d)", str(cell.value)):  # as in a statement
        raise OptionNeeded(f"{cause}; {question}", cell.line, cell.column, units={key: "ones"})
    options.doubt(f"{cause}, and is taken for crores", "if so", cell.line, units={key: "crore"})
    return places[0]


def _local_scale(
    table: Table, key: str, mark: str, currency: str, places: list[MoneyUnit], options: Reading
) -> int | None:
    """Check for a scale abbreviation that means something else in the currency's country.

    The abbreviation may be in the row's ``mark``, the header or a title. Return the local scale if
    the option ``units`` confirms it, and else None. If ``units`` names no scale, ask the user.
    """
    source = mark or table.headers.get(key, "")
    if all(place.scale is None for place in places):
        source = " ".join(row.text for row in table.remarks)
    local = local_meaning(source, currency)
    if local is None:
        return None
    stated = places[2].scale if key in options.units else None
    if stated == local.scale:
        return stated
    if stated is None:
        word = scale_word(local.scale)
        cause = (
            f'"{local.abbreviation}" is read as in English, but locally means a {word} {currency}'
        )
        # English files use the other abbreviations in their English sense, so only warn of those.
        report = options.doubt_unit if local == CHILEAN_THOUSANDS else options.warn
        question = "name the scale; for the local one"
        report(cause, question, table.records[0].line, units={key: f"{currency} {word}"})
    return None


def _format_unit(
    table: Table, cell: CellEntry, key: str, stated: tuple[str, ...], options: Reading
) -> MoneyUnit:
    """Return the unit in a cell's number format, or no unit if the format is not understood or
    contradicts the currencies that are ``stated`` elsewhere."""
    if not isinstance(cell.value, Decimal):
        return _NO_UNIT
    codes = table.formats[cell.column]
    try:
        shown = format_unit(
            cell.format,
            cell.value,
            has_credits=has_debits(codes),
            currencies=table.codes.intersection(stated or table.codes),
        )
    except ValueError as error:
        cause, text = f"the number format has an {error}", format_text(cell.format, cell.value)
        if stated and f"[${text}" in cell.format:  # the format declares it to be a currency
            return _NO_UNIT
        if _is_fully_stated(key, options) and are_alike(codes) and not stray_symbol(text):
            return _NO_UNIT
        question = "if it is neither a sign nor a scale, and the amounts are in this currency"
        remedy = {key: f"{stated[0] if stated else options.currencies['']} units"}
        if is_by_row := "currency" in table.headers:
            question, remedy = "if it is neither a sign nor a scale", {key: "units"}
        marks_rows = not are_alike(codes) and (options.negative or not is_by_row)
        if not stated or marks_rows or stray_symbol(text):
            raise OptionNeeded(
                f"{cause}; {question}", cell.line, cell.column, units=remedy
            ) from None
        options.doubt_unit(cause, question, cell.line, units=remedy)
        return _NO_UNIT
    if not (stated and shown.currency) or {*stated} & {*shown.currency}:
        return shown
    cause = f"amounts in {stated[0]} are formatted as {shown.currency[0]}"
    options.doubt(cause, "if the format is wrong", cell.line, units={key: "units"})
    return _NO_UNIT


def _note_unit(options: Reading, key: str, scale: int | None, mark: str, assumed: str) -> None:
    """Tell the user, in the file's summary, the scale and any ``assumed`` currency of a column."""
    summary = options.summary
    column = f'{PLURALS[key]} marked "{mark}"' if mark else PLURALS[key]
    if scale is None:
        summary.note(f"default: {column} without a scale are in major units")
    elif key == "quantity" and options.units.get(key, "").isdecimal():
        summary.note(f"quantities count bonds of {scale:,}")
    else:
        summary.note(f"{column} are in {_SCALE_NAMES.get(scale) or f'units of {scale:,}'}")
    if assumed:
        summary.note(f"default: amounts without a currency are in {assumed}")


def _parse_unit(text: str, codes: Codes) -> MoneyUnit:
    try:
        return unit_of(with_codes(text, codes), codes)
    except ValueError as error:
        raise FileError(str(error)) from None


def _row_unit(table: Table, record: Record) -> MoneyUnit:
    cell = record.cells.get("unit")
    try:
        return (
            unit_of(with_codes(cell.text[:MAX_TEXT], table.codes), table.codes)
            if cell
            else _NO_UNIT
        )
    except ValueError as error:
        assert cell is not None
        text = f"{error}; if this column isn't the unit of the amounts"
        ignore = [table.headers.get("unit", "unit")]
        raise OptionNeeded(text, cell.line, cell.column, ignore=ignore) from None


def _column_units(table: Table, key: str, options: Reading, *, is_divided: bool) -> list[MoneyUnit]:
    """The units stated for a column: first by the options, then by its header."""
    header, unit = table.headers.get(key, ""), table.units.get(key, "")
    in_header, is_clear = _header_unit(with_codes(header, table.codes), table.codes)
    # "Cr" in a header without a currency may mean credits instead of crores.
    is_credit = "cr" in words(header).split() and not in_header.currency
    # An unknown word may be a local currency sign. If so, judge the header again without it.
    if not is_clear and not in_header.currency:
        sign, users = local_sign(header, table.codes)
        if in_header.scale is None or table.codes.issuperset(users):
            _, is_clear = _header_unit(re.sub(rf"(?i)\b{sign}\b", "", header), table.codes)
    if key not in options.units:
        if is_credit:
            cause = f'"{header}" may mean crores or credits, and is taken for crores'
            options.doubt(cause, 'for credits write "ones"; if so', units={key: "crore"})
        if not is_clear:
            text = f'the unit in "{header}" is unclear; name the scale: "thousand", "million", '
            text += '"billion", or "ones" if there is none'
            scale = header_scale(header, table.codes)
            question = OptionNeeded(text, units={key: scale})
            # The loader retries with example answers to find further questions, so give it one.
            if scale == OPEN:
                question.examples = [{"units": {key: "ones"}}]
            raise question
        return [_parse_unit(unit, table.codes)]
    named = [word for word in options.units[key].split() if word not in options.decimals]
    # A number in the option is the face value of one bond, and multiplies the scale.
    factors = [word for word in named if re.fullmatch("[1-9][0-9]{0,12}", word)]
    stated = _parse_unit(" ".join(word for word in named if word not in factors), table.codes)
    if factors:
        stated = MoneyUnit(prod(map(int, factors)) * (stated.scale or 1), stated.currency)
    other_scale = None not in (stated.scale, in_header.scale) and stated.scale != in_header.scale
    other_currency = (
        stated.currency and in_header.currency and not {*stated.currency} & {*in_header.currency}
    )
    # The option must not contradict the header, unless the header relies on a local currency sign.
    _, is_binding = _header_unit(header, table.codes)
    is_scale_open = is_credit or is_divided or has_ambiguous_scale(header, table.codes)
    if is_binding and ((other_scale and not is_scale_open) or other_currency):
        raise FileError(
            f'the header "{header}" contradicts units.{key} = "{options.units[key]}"',
            remedy=Remedy.OPTION,
        )
    if not is_clear and stated.currency and stated.scale is None and in_header.scale is None:
        cause = f'the unit in "{header}" is unclear, and units.{key} names no scale'
        options.summary.warn(f'{cause}; add "thousand", "million", "billion" or "ones" to it')
    return [stated, in_header]


@lru_cache(maxsize=32)
def _header_unit(header: str, codes: Codes) -> tuple[MoneyUnit, bool]:
    """Parse the unit in a header; also return whether it is unambiguous."""
    inside = words(" ".join(re.findall(r"[(\[](.*?)[)\]]", header))).split()
    named = [word for word in words(header).split() if word not in _NEUTRAL]
    doubts = (word in inside or re.fullmatch("10+", word) for word in named if word not in MONEY)
    try:
        return unit_of(" ".join(word for word in named if word in MONEY), codes), not any(doubts)
    except ValueError:
        # If only the scales conflict, the currency still holds once ``units`` names the scale.
        rest = " ".join(word for word in named if word in MONEY and word not in SCALES)
        return unit_of(rest, codes) if is_unit(rest, codes) else _NO_UNIT, False
