"""Finds the currency and the scale of an amount in a user's data file, such as a spreadsheet.

The *scale* is a multiplier such as "million", and a *unit* is a currency together with a scale. For
example, "12.5" under the header "Amount (USD m)" means 12,500,000 US dollars.

A file can state the unit in several places. The first of these that names a currency gives the
currency, and the first that names a scale gives the scale:

1. The cell itself, as in "12.5 m".
2. A separate column that holds each row's unit.
3. The option ``units``, which the user writes in the scenario: ``units = { amount = "USD ones" }``.
   The word "ones" means that the numbers are not scaled.
4. The column's header.
5. A title above the table, or a note.
6. The cell's number format in a workbook.

If the unit is ambiguous, the user is asked to set the option ``units``. ``OptionNeeded`` is an
error that asks so, and suggests a value. ``options.doubt`` raises that error or, under an old
schema, only warns.
"""

import re
from decimal import Decimal
from functools import lru_cache
from math import prod
from typing import Final

from scenarios.files.decoding.extent import DIVISION
from scenarios.files.decoding.sheets import MAX_TEXT, FileError, Remedy, words
from scenarios.files.formats import stray_symbol
from scenarios.files.locales.cldr import Codes, is_currency_sign
from scenarios.files.number_formats import are_alike, has_debits, text_in_format, unit_in_format
from scenarios.files.options import OPEN, OptionNeeded, Reading
from scenarios.files.quantities.local_scales import CHILEAN_THOUSANDS, local_scale_meaning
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
    check_one_letter_sign,
    currency_of_amount,
    foreign_currency,
    has_ambiguous_scale,
    header_currency,
    report_scale_or_sign,
)
from scenarios.files.quantities.title_units import check_currency_names, title_currency, title_scale
from scenarios.files.records import CellEntry, Record, Table
from scenarios.tables.meanings import Meanings
from scenarios.values.money import CURRENCIES

_NO_UNIT: Final = MoneyUnit()
_CELL, _UNIT_COLUMN, _OPTION = range(3)
"""Positions in the list ``sources``, which has the units from places 1 to 4 above. The header's
unit comes last. The option has an entry only if the user has set it for the column."""
_SCALE_NAMES: Final = {
    MINOR: "minor units", 1: "major units", 10**3: "thousands", 10**5: "lakhs", 10**6: "millions",
    10**7: "crores", 10**9: "billions", 10**12: "trillions",
}  # fmt: skip
PLURALS: Final = {"amount": "amounts", "quantity": "quantities"}
_NEUTRAL: Final = ("face", "value", "nominal", "par", "amount")
"""Words that say nothing about the unit when they are in a header, as in "Amount (face value)"."""


def asset_and_scale(
    table: Table, record: Record, options: Reading, key: str, label: str, asset: str, default: str
) -> tuple[str, int | None]:
    """Return the asset and the scale of the amount in a row's column ``key``, such as "amount".

    For the cell "12.5 m" under the header "Amount (USD)", the result is ("USD", 1_000_000). The
    scale is None if the file and the options state none.

    ``label`` is the text next to the number in the cell, here "m". ``asset`` is the currency or
    bond series that the row names in another column, or "". If given, it is the asset returned.
    ``default`` is the currency to assume if nothing names one; "" means the scenario's main
    currency.
    """
    # ``currencies`` maps each asset to its currency, and "" to the scenario's main currency.
    cell, currencies = record.cells[key], options.currencies
    # Plain numbers get the same result in every row, so ``table.settled`` caches that result.
    is_plain_number = not (label or cell.format or "unit" in record.cells)
    if is_plain_number and (cached := table.settled.get((key, asset, default))):
        return cached

    label = options.names.get(label, label)  # the user may explain a sign: { "$" = "USD" }
    # Collect the units that the cell, the unit column, the option and the header state.
    sources = [_cell_unit(table, cell, key, label, options), _row_unit(table, record)]
    sources += _column_units(table, key, options, is_divided=bool(DIVISION.search(cell.format)))
    if "cr" in words(label).split():
        sources[_CELL] = _credit_or_crore(cell, key, sources, options)

    # Find the currencies that the amount may be in. "USD" gives one candidate, "$" gives several.
    row_currency = currencies.get(asset, asset if asset in CURRENCIES else "") if asset else ""
    usual = default or currencies[""]
    stated = [source.currency for source in sources if source.currency]
    candidates = stated[0] if stated else ()
    # In a column of pesos whose other cells are plain numbers, "$ 5" probably means dollars.
    if not row_currency and (foreign := foreign_currency(table, key, label, sources, options)):
        candidates = (foreign,)
    # A later source may be more precise: the cell says "$", and the header says "CAD".
    candidates = next((codes for codes in stated if {*codes} < {*candidates}), candidates)
    if candidates and row_currency and row_currency not in candidates:
        raise FileError(
            f"the amount is in {candidates[0]}, but its row's currency is {row_currency}",
            cell.line,
            cell.column,
        )
    # Without a currency so far, try the titles. A user can switch off a misleading title's currency
    # and all number formats, by writing the word "units" in the option's value.
    ignores_titles = "units" in options.units.get(key, "").split()
    if not candidates and not ignores_titles:
        candidates = title_currency(table, key, row_currency, usual, asks=key not in options.units)

    # Take the scale from the first source that has one, or else from the titles.
    scale = next((source.scale for source in sources if source.scale is not None), None)
    scale = title_scale(table, key, options) if scale is None else scale
    # ``row_label`` is the text that gives this row its own scale; "" if the row has no such text.
    row_label = "" if sources[_UNIT_COLUMN].scale is None else record.cells["unit"].text
    row_label = row_label if sources[_CELL].scale is None else label

    # A workbook's number format may supply a missing currency. It may also change the scale, but a
    # scale in the user's option is final.
    if cell.format and not ignores_titles:
        expected = (row_currency,) if row_currency else candidates
        in_format = _format_unit(table, cell, key, expected, options)
        candidates = candidates or in_format.currency
        if key not in options.units or sources[_OPTION].scale is None:
            scale = _stored_scale(cell, key, scale, in_format.scale, options)
    # The header may still have a local currency sign that was not recognised above, such as "kr".
    if not stated:
        expected = (row_currency,) if row_currency else candidates
        candidates = header_currency(table, key, expected, asset, options)

    if not (candidates or row_currency or ignores_titles):
        check_currency_names(table, key, usual, options)

    # Choose the asset: the row's own, or else one of the candidates, or else the default currency.
    chosen = asset or usual
    if candidates and not asset:
        chosen = currency_of_amount(candidates, label, key, default, options)
    currency = row_currency or chosen
    # The header may end in a letter that is a currency sign, as in "Amount (K)".
    if not stated:
        check_one_letter_sign(table, key, "" if row_currency else currency, options)
    # The scale's abbreviation may mean something else in the currency's country.
    if scale:
        scale = _local_scale(table, key, row_label, currency, sources, options) or scale
    _note_unit(options, key, scale, row_label, "" if candidates or row_currency else chosen)
    if is_plain_number:
        table.settled[key, asset, default] = chosen, scale
    return chosen, scale


def _cell_unit(table: Table, cell: CellEntry, key: str, label: str, options: Reading) -> MoneyUnit:
    """Parse the ``label`` next to a cell's number, such as "USD m", as a unit.

    An unknown label, such as "Tk.", is normally an error. The user can overrule it by giving both
    currency and scale in the option ``units``. That works only if all cells of the column have the
    same label, because a label on just some cells might mark negative amounts.
    """
    # ``table.marks`` is the set of different labels in the column.
    can_overrule = bool(label) and _is_fully_stated(key, options) and len(table.marks(key)) == 1
    # "K" may mean thousands, or be the sign of Myanmar's kyat. ``table.codes`` are the scenario's
    # currencies, and only their signs count.
    is_sign_or_scale = label.lower() in SCALES and is_currency_sign(label, table.codes)
    if can_overrule and (is_sign_or_scale or not is_unit(label)):
        return _NO_UNIT
    if is_sign_or_scale:
        is_mixed = len(table.marks(key)) > 1
        report_scale_or_sign(label, "after an amount", key, options, is_mixed=is_mixed)
    try:
        return unit_of(with_codes(label, table.codes), table.codes)
    except ValueError as error:
        # The labels differ between cells, so setting the option would not help.
        if len(table.marks(key)) > 1:
            raise FileError(str(error), cell.line, cell.column) from None
        text = f"{error}; if it is neither a sign nor a scale, and the amounts are in this currency"
        remedy = {key: f"{options.currencies['']} ones"}
        raise OptionNeeded(text, cell.line, cell.column, units=remedy) from None


def _is_fully_stated(key: str, options: Reading) -> bool:
    """Whether the option ``units`` gives both the currency and the scale of a column."""
    text = options.units.get(key, "")
    return is_unit(text) and bool(unit_of(text).currency) and unit_of(text).scale is not None


def _stored_scale(
    cell: CellEntry, key: str, stated: int | None, in_format: int | None, options: Reading
) -> int | None:
    """Return the scale of the number that a workbook's cell stores, given its number format.

    A format can divide a number for display: the cell stores 5000000, but shows "5 m". A title "in
    millions" then describes what is shown. The stored number is complete, so the result is 1.

    ``stated`` is the scale that the file gives elsewhere, such as in that title. ``in_format`` is
    the scale that the format's own text names, such as its "m". Either is None if there is none.
    """
    # ``division[1]`` has the commas after the format's digits. Each comma divides by 1,000.
    division = DIVISION.search(cell.format)
    # The usual case: the cell shows what it stores. The format's text only fills in a missing
    # scale.
    if division is None:
        if stated is None and in_format and "cr" in words(cell.format).split():
            cause = 'the number format shows "Cr", which is taken for crores'
            options.doubt(
                cause,
                'for credits write "ones"; if so',
                since=Meanings.strict_files,
                units={key: "crore"},
            )
        return in_format if stated is None else stated
    # The file states no scale, or its scale just describes the division.
    if stated in (None, 1) or {stated, in_format or stated} == {1000 ** len(division[1])}:
        options.summary.note("amounts are the stored numbers, which their format shows divided")
        return 1
    # The scales disagree: say, the title says "in millions", but the format divides by 1,000.
    cause = "a number format divides the amounts, so the stated scale may not be that of the cells"
    question = f'if the stored {cell.value} has no scale (else name it, like "thousand")'
    options.doubt(cause, question, cell.line, since=Meanings.strict_files, units={key: "ones"})
    return stated


def _credit_or_crore(
    cell: CellEntry, key: str, sources: list[MoneyUnit], options: Reading
) -> MoneyUnit:
    """Return the unit of a cell such as "5 Cr", where "Cr" has two possible meanings.

    In South Asia it is a crore, the scale of ten million. On a bank statement it marks a credit.
    """
    # Another source gives the scale, so "Cr" means credit. Keep only the cell's currency.
    if any(source.scale is not None for source in sources[_UNIT_COLUMN:]):
        return MoneyUnit(None, sources[_CELL].currency)
    cause, question = '"cr" may mean crores or a credit', 'for crores write "crore"; for a credit'
    # Capitals or two decimals, as in "500.00 CR", look like a bank statement, so don't guess.
    if re.search(r"CR|[.,]\d\d(?!\d)", str(cell.value)):
        raise OptionNeeded(f"{cause}; {question}", cell.line, cell.column, units={key: "ones"})
    options.doubt(
        f"{cause}, and is taken for crores",
        "if so",
        cell.line,
        since=Meanings.strict_files,
        units={key: "crore"},
    )
    return sources[_CELL]


def _local_scale(
    table: Table, key: str, label: str, currency: str, sources: list[MoneyUnit], options: Reading
) -> int | None:
    """Return the local meaning of a scale's abbreviation, if the user has confirmed that meaning.

    For example, the "M" in the header "Amount (Rp M)" is a million in English, but a billion in
    Indonesia. If the option ``units`` says "billion", the result is 10**9. If the option names no
    scale, the user is told of the ambiguity. The result None means that the caller keeps its scale.

    ``label`` is the text that gives this row its own scale, or "".
    """
    # Find the text that the scale came from: the row, the header, or else the titles and notes.
    text = label or table.headers.get(key, "")
    if all(source.scale is None for source in sources):
        text = " ".join(row.text for row in table.remarks)
    local = local_scale_meaning(text, currency)
    if local is None:
        return None
    in_option = sources[_OPTION].scale if key in options.units else None
    if in_option == local.scale:
        return in_option
    if in_option is None:
        word = scale_word(local.scale)
        cause = (
            f'"{local.abbreviation}" is read as in English, but locally means a {word} {currency}'
        )
        question = 'name the scale, like "million"; for the local one'
        since = Meanings.strict_units if local == CHILEAN_THOUSANDS else Meanings.doubtless_files
        remedy = {key: f"{currency} {word}"}
        options.doubt(cause, question, table.records[0].line, since=since, units=remedy)
    return None


def _format_unit(
    table: Table, cell: CellEntry, key: str, stated: tuple[str, ...], options: Reading
) -> MoneyUnit:
    """Return the unit that a cell's number format shows: euros for ``[$€-407] #,##0``.

    ``stated`` are the currencies that the amount may be in according to the rest of the file; it is
    empty if the file names none. A format that shows a different currency, or text that is not
    understood, gives no unit. Depending on the risk, it also causes a warning or an error.
    """
    # A number format doesn't apply to a cell that holds text.
    if not isinstance(cell.value, Decimal):
        return _NO_UNIT
    formats = table.formats[cell.column]  # all number formats that occur in the column
    try:
        shown = unit_in_format(
            cell.format,
            cell.value,
            has_credits=has_debits(formats),  # if some cells show "Dr", "Cr" is no scale
            currencies=table.codes.intersection(stated or table.codes),
        )
    except ValueError as error:
        # The format shows unknown text. That text might mean a scale or a negative amount.
        cause, text = f"the number format has an {error}", text_in_format(cell.format, cell.value)
        # Harmless: "[$…]" declares the text to be a currency sign, and the currency is known.
        if stated and f"[${text}" in cell.format:
            return _NO_UNIT
        # Harmless: the user has given the unit, all cells show the same text, and the text has no
        # strange symbol that might be a minus.
        if _is_fully_stated(key, options) and are_alike(formats) and not stray_symbol(text):
            return _NO_UNIT
        # Otherwise suggest the word "units" for the option, which switches number formats off.
        question = "if it is neither a sign nor a scale, and the amounts are in this currency"
        remedy = {key: f"{stated[0] if stated else options.currencies['']} units"}
        if has_currency_column := "currency" in table.headers:
            question, remedy = "if it is neither a sign nor a scale", {key: "units"}
        # Text that differs between cells may mark the negative amounts. A currency column can
        # explain such differences, but not if the user expects negative amounts in the file.
        may_be_minus = not are_alike(formats) and (options.negative or not has_currency_column)
        # Refuse the file if the currency is unknown or a minus might be lost.
        if not stated or may_be_minus or stray_symbol(text):
            raise OptionNeeded(
                f"{cause}; {question}", cell.line, cell.column, units=remedy
            ) from None
        options.doubt(cause, question, cell.line, since=Meanings.strict_units, units=remedy)
        return _NO_UNIT
    # The format is understood. Accept it unless its currency contradicts the rest of the file.
    if not (stated and shown.currency) or {*stated} & {*shown.currency}:
        return shown
    cause = f"amounts in {stated[0]} are formatted as {shown.currency[0]}"
    options.doubt(
        cause,
        "if the format is wrong",
        cell.line,
        since=Meanings.strict_files,
        units={key: "units"},
    )
    return _NO_UNIT


def _note_unit(options: Reading, key: str, scale: int | None, row_label: str, assumed: str) -> None:
    """Tell the user how a column was read, in a note such as "amounts are in millions".

    ``assumed`` is the default currency if that had to be used, and otherwise "".
    """
    summary = options.summary
    column = f'{PLURALS[key]} marked "{row_label}"' if row_label else PLURALS[key]
    if scale is None:
        summary.note(f"default: {column} without a scale are in major units")
    elif key == "quantity" and options.units.get(key, "").isdecimal():
        summary.note(f"quantities count bonds of {scale:,}")
    else:
        summary.note(f"{column} are in {_SCALE_NAMES.get(scale) or f'units of {scale:,}'}")
    if assumed:
        summary.note(f"default: amounts without a currency are in {assumed}")


def _parse_unit(text: str, codes: Codes) -> MoneyUnit:
    """Parse a text such as "USD million". ``with_codes`` first replaces local currency signs by
    their ISO codes. Raises ``FileError`` if the text is no unit."""
    try:
        return unit_of(with_codes(text, codes), codes)
    except ValueError as error:
        raise FileError(str(error)) from None


def _row_unit(table: Table, record: Record) -> MoneyUnit:
    """Return the unit in a row's unit column, or no unit if the row has no such cell."""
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
    """Return the units that apply to a whole column: [option's unit, header's unit].

    For the header "Amount (USD)" and the option "million", the first unit has the scale and the
    second has the currency. If the user hasn't set the option for this column, the list has only
    the header's unit. ``is_divided`` says that the cell's number format divides it for display.

    Raises an error if the header is unclear and the option is missing, or if the two contradict
    each other.
    """
    # ``table.units`` has the unit's text from the header, or from a row of units below the header.
    header, unit = table.headers.get(key, ""), table.units.get(key, "")
    in_header, is_clear = _header_unit(with_codes(header, table.codes), table.codes)
    # "Cr" in a header without a currency may mean credits instead of crores.
    is_credit = "cr" in words(header).split() and not in_header.currency
    # The unknown word that makes a header unclear may be a currency sign, as in "Saldo (kr)". If
    # so, test the header again without the sign. A header that also has a scale gets this second
    # chance only if all currencies with that sign are in the scenario.
    if not is_clear and not in_header.currency:
        sign, sign_currencies = local_sign(header, table.codes)
        if in_header.scale is None or table.codes.issuperset(sign_currencies):
            _, is_clear = _header_unit(re.sub(rf"(?i)\b{sign}\b", "", header), table.codes)

    # Without the option, the header must be clear by itself.
    if key not in options.units:
        if is_credit:
            cause = f'"{header}" may mean crores or credits, and is taken for crores'
            options.doubt(
                cause,
                'for credits write "ones"; if so',
                since=Meanings.strict_files,
                units={key: "crore"},
            )
        if not is_clear:
            text = f'the unit in "{header}" is unclear; name the scale: "thousand", "million", '
            text += '"billion", or "ones" if there is none'
            scale = header_scale(header, table.codes)
            question = OptionNeeded(text, units={key: scale})
            # ``OPEN`` means that there is no scale to suggest. The loader rereads the file with a
            # sample answer, to report all missing options at once, so it still needs an example.
            if scale == OPEN:
                question.examples = [{"units": {key: "ones"}}]
            raise question
        return [_parse_unit(unit, table.codes)]

    # Parse the option. Names of tokens (the keys of ``decimals``) are the caller's business.
    parts = [word for word in options.units[key].split() if word not in options.decimals]
    # A number multiplies the scale: "5000" means that a cell counts bonds of 5,000 each.
    factors = [word for word in parts if re.fullmatch("[1-9][0-9]{0,12}", word)]
    stated = _parse_unit(" ".join(word for word in parts if word not in factors), table.codes)
    if factors:
        stated = MoneyUnit(prod(map(int, factors)) * (stated.scale or 1), stated.currency)

    # Refuse an option that contradicts the header, such as "thousand" for "Amount (USD m)".
    other_scale = None not in (stated.scale, in_header.scale) and stated.scale != in_header.scale
    other_currency = (
        stated.currency and in_header.currency and not {*stated.currency} & {*in_header.currency}
    )
    # The option may overrule a header that is unclear as written, before local signs are replaced.
    _, is_binding = _header_unit(header, table.codes)
    # It may also overrule a scale that has a second reading, such as "Cr" or "K".
    is_scale_open = is_credit or is_divided or has_ambiguous_scale(header, table.codes)
    if is_binding and ((other_scale and not is_scale_open) or other_currency):
        raise FileError(
            f'the header "{header}" contradicts units.{key} = "{options.units[key]}"',
            remedy=Remedy.OPTION,
        )
    # The option gives only a currency, but the header's unknown word may be a scale.
    if not is_clear and stated.currency and stated.scale is None and in_header.scale is None:
        cause = f'the unit in "{header}" is unclear, and units.{key} names no scale'
        choices = 'add "thousand", "million" or "billion" to it or, if there is no scale'
        options.doubt(cause, choices, units={key: f"{options.units[key]} ones"})
    return [stated, in_header]


@lru_cache(maxsize=32)
def _header_unit(header: str, codes: Codes) -> tuple[MoneyUnit, bool]:
    """Return the unit in a header, and whether the header is clear.

    "Amount (USD m)" is clear. A header is unclear if some other part of it may be a scale: an
    unknown word in brackets, as in "Amount (USD blocks)", or a power of ten, as in "Amount x 100".
    """
    bracketed = words(" ".join(re.findall(r"[(\[](.*?)[)\]]", header))).split()
    parts = [word for word in words(header).split() if word not in _NEUTRAL]
    # ``MONEY`` has all the words that can be part of a unit.
    doubts = (word in bracketed or re.fullmatch("10+", word) for word in parts if word not in MONEY)
    try:
        return unit_of(" ".join(word for word in parts if word in MONEY), codes), not any(doubts)
    except ValueError:
        # The words conflict, as in "Amount (USD m bn)". Keep the currency if that is unambiguous,
        # so that the user has to supply only the scale.
        rest = " ".join(word for word in parts if word in MONEY and word not in SCALES)
        return unit_of(rest, codes) if is_unit(rest, codes) else _NO_UNIT, False
