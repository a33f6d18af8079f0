"""Sets each holder's country from a file of opening balances or a list of participants.

A party that already has a country keeps it, so that a scenario can ask what would happen if a
holder in the file lived elsewhere.

A blank cell takes ``genesis.country``, if that is set. Otherwise, as with "N/A" or "#N/A", a new
holder's country is unknown. The option ``where`` compares spellings, not countries, so "Poland"
doesn't select "PL".

Releases up to 0.14.0 did not read countries. A file that they accepted must keep its result, so the
column is recognised by its header only where they refused the file (see ``country_column``). In all
other cases, the file's summary says how to have the column read.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection
from typing import Final

from nodes.ledger.values.records import UNKNOWN_COUNTRY
from scenarios.errors import quoted, typing_hint
from scenarios.files import names
from scenarios.files.decoding.sheets import FileError, Remedy, same, words
from scenarios.files.locales.country_names import (
    country_code,
    english_names,
    is_punctuated_code,
    possible_countries,
)
from scenarios.files.options import OPEN, OptionNeeded, Reading
from scenarios.files.records import ERRORS, CellEntry, Column, Table, is_placeholder
from scenarios.support.short_lists import listed

_HEADERS: Final = (
    "country of residence", "residence country", "country of domicile", "holder country",
    "investor country", "country code", "iso country code", "country", "country name", "domicile",
)  # fmt: skip
"""The headers of a column of countries, in order of preference. A nationality is no residence."""
_NAMIBIA: Final = "NA"
_EXPORTED_CODE: Final = re.compile("[A-Z]{2}")
_LONGEST_CODE: Final = 3
_MAX_COUNTRIES: Final = 50
"""The maximum number of countries that a summary or an error lists."""


def country_column(options: Reading) -> Column:
    """The description of the column of countries, with the headers by which it is recognised.

    It has none under schema 1, with the option ``meanings = { "*" = "ignore" }``, or if ``where``
    filters by it. The column is then read only with ``columns = { country = "Country" }``.
    """
    headers: tuple[str, ...] = ()
    if options.is_strict and not options.ignores_rest:
        headers = tuple(header for header in _HEADERS if not _selects_rows(header, options))
    return Column("country", headers, required=False, ranked=True)


def _selects_rows(header: str, options: Reading) -> bool:
    return any(same(header, name) for name in options.where)


def assign_countries(
    holders: list[str],
    created: Collection[str],
    table: Table,
    options: Reading,
    *,
    is_export: bool = False,
) -> None:
    """Give each record's holder the record's country. ``created`` has the parties that this file
    added, and ``is_export`` says that chainsim wrote it. Raises ``FileError`` for an unknown
    country, and for a holder to which the file gives two."""
    if "country" not in table.headers:
        _advise_on_unread(table, options)
    if not table.column("country"):
        return
    directory = options.directory
    codes = _codes(table, options, is_export=is_export)
    countries = _stated_countries(holders, table, codes, options, is_export=is_export)
    default = codes.get(options.defaults.get("country", ""), UNKNOWN_COUNTRY)
    first_lines: dict[str, int] = {}
    for holder, record in zip(holders, table.records, strict=True):
        first_lines.setdefault(holder, record.line)
        if holder in countries or holder not in directory.parties or directory.country_of(holder):
            continue
        # A blank cell leaves the choice to genesis.country. Without that setting, a built-in
        # market would count a new holder as domestic, which the file doesn't say.
        is_unknown = "country" in record.cells or not directory.genesis.has_country
        if default != UNKNOWN_COUNTRY or (is_unknown and holder in created):
            countries[holder] = default
    directory.assign("country", countries)
    _note_countries(first_lines, options)


def _stated_countries(
    holders: list[str], table: Table, codes: dict[str, str], options: Reading, *, is_export: bool
) -> dict[str, str]:
    """The countries that the cells give to parties without one. Raises ``FileError``."""
    directory = options.directory
    countries: dict[str, str] = {}
    lines: dict[str, int] = {}
    overruled: dict[str, str] = {}
    for holder, record in zip(holders, table.records, strict=True):
        cell = record.cells.get("country")
        if cell is None or not cell.line or codes[cell.text] == UNKNOWN_COUNTRY:
            continue
        code = codes[cell.text]
        if declared := directory.country_of(holder):
            if declared != code:
                overruled.setdefault(
                    holder, f"{holder} has {declared}, not {code} (line {cell.line})"
                )
            continue
        if is_export and holder not in directory.parties:
            # An export also lists the investors that `genesis.crowds` generates, with their
            # default country.
            continue
        earlier = countries.get(holder)
        if earlier == code:
            continue
        if earlier:
            text = f"{quoted(holder)} has the country {code}, but {earlier} on line {lines[holder]}"
            text += "; give each holder one country"
            raise FileError(text, cell.line, cell.column, Remedy.STATED)
        if holder not in directory.parties:
            text = f"{quoted(holder)} is not in genesis.parties; for the investors of a crowd, "
            text += "state the country in genesis.crowds"
            raise FileError(text, cell.line, cell.column, Remedy.STATED)
        countries[holder] = code
        lines[holder] = cell.line
    if overruled:
        conflicts = listed(overruled.values())
        options.summary.recommend(f"the scenario's countries override this file's: {conflicts}")
    return countries


def _codes(table: Table, options: Reading, *, is_export: bool) -> dict[str, str]:
    """Map the texts of the column and its default to codes. Raises ``OptionNeeded`` with all
    the texts that are neither a country nor a placeholder."""
    cells = table.column("country")
    if default := options.defaults.get("country"):
        cells.append(CellEntry(default, 0, 0))
    codes: dict[str, str] = {}
    unknown: dict[str, CellEntry] = {}
    guessed: list[CellEntry] = []
    for cell in cells:
        if cell.text in codes or cell.text in unknown:
            continue
        name = _country_text(cell, options)
        if is_export and _EXPORTED_CODE.fullmatch(name):
            # A ledger accepts any two capitals, and in its export "NA" is no "not available".
            codes[cell.text] = name
        elif name.upper() == _NAMIBIA:
            codes[cell.text] = _NAMIBIA
            if cell.line and cell.text not in options.names:
                cause = f"{quoted(name)} is read as Namibia"
                question = 'if it means "not available", write "unknown"; if it is Namibia'
                options.warn(cause, question, cell.line, names={name: "Namibia"})
        elif is_placeholder(name) or name in (UNKNOWN_COUNTRY, "#N/A"):
            codes[cell.text] = UNKNOWN_COUNTRY
        elif code := country_code(name):
            codes[cell.text] = code
            if is_punctuated_code(name):
                guessed.append(cell)
        else:
            unknown[cell.text] = cell
    if unknown:
        raise _unknown_countries(list(unknown.values()), options)
    if guessed:
        _advise_on_guesses(guessed, codes, options)
    return codes


def _advise_on_guesses(cells: list[CellEntry], codes: dict[str, str], options: Reading) -> None:
    """Say in one warning how cells such as "T.C." were read, which are codes only without their
    punctuation."""
    readings = []
    for cell in cells:
        code = codes[cell.text]
        country = f"{english_names()[code]} ({code})"
        place = f"line {cell.line}, column {cell.column}" if cell.line else "defaults.country"
        readings.append(f"{quoted(cell.text)} ({place}) is read as {country}")
    text = f"{listed(readings, _MAX_COUNTRIES)}; to confirm that, or to put in another code"
    setting = {"names": {cell.text: codes[cell.text] for cell in cells[:_MAX_COUNTRIES]}}
    options.summary.recommend(text + options.summary.advice.ending(text, setting))


def _country_text(cell: CellEntry, options: Reading) -> str:
    """A cell's text, translated by the option ``names``.

    Here ``names`` may also translate a spreadsheet's error such as #N/A, because the row's holding
    is valid and should not have to be skipped.
    """
    if cell.text in ERRORS:
        return options.names.get(cell.text, cell.text)
    return names.renamed(cell, options)


def _unknown_countries(cells: list[CellEntry], options: Reading) -> FileError:
    """The error for the first cell of each unknown country."""
    first, *others = cells
    text = _problem_of(_country_text(first, options))
    if not first.line:
        return FileError(f"defaults.country is the {text}", remedy=Remedy.OPTION)
    labels = dict.fromkeys((cell.text for cell in cells[:_MAX_COUNTRIES] if cell.line), OPEN)
    question = OptionNeeded(text, first.line, first.column, names=labels)
    if further := [f"{quoted(cell.text)} (line {cell.line})" for cell in others if cell.line]:
        question.details.append(f"also unknown: {listed(further, _MAX_COUNTRIES)}")
    question.details.append('a country is a name, an ISO 3166 code like "DE", or "unknown"')
    question.examples = [{"names": dict.fromkeys(labels, "unknown")}]
    return question


def _problem_of(name: str) -> str:
    """Say why a text gives no country."""
    known = english_names()
    if codes := possible_countries(name):
        meanings = " or ".join(f"{known[code]} ({code})" for code in codes)
        return f"ambiguous country {quoted(name)}, which may be {meanings}"
    # A mark such as "S/D" is too short to resemble a name other than by chance.
    is_short = sum(map(str.isalpha, name)) <= _LONGEST_CODE
    return f"unknown country {quoted(name)}{'' if is_short else typing_hint(name, known.values())}"


def _note_countries(first_lines: dict[str, int], options: Reading) -> None:
    """Count the holders in each country, and give the first line of each holder that has none."""
    directory = options.directory
    counts = Counter[str]()
    unknown, unstated = [], []
    for holder, line in first_lines.items():
        if country := directory.country_of(holder):
            counts[country] += 1
        elif "country" in directory.parties.get(holder, ()):
            unknown.append(f"{holder} (line {line})")
        else:
            unstated.append(f"{holder} (line {line})")
    if countries := [f"{country} ({count:,})" for country, count in counts.most_common()]:
        options.summary.note(f"holders by country: {listed(countries, _MAX_COUNTRIES)}")
    if unknown:
        options.summary.note(f"holders whose country is unknown: {listed(unknown)}")
    if unstated:
        options.summary.note(f"holders with the scenario's default country: {listed(unstated)}")


def _advise_on_unread(table: Table, options: Reading) -> None:
    """Say how to read a column of countries that was left out."""
    headers = [header for header in table.unread.values() if words(header) in _HEADERS]
    if not headers or "country" in options.defaults:
        return
    header = headers[0]
    text = f"the column {quoted(header)} is not read, so all new holders count as domestic "
    text += "if the genesis has a country; to read it"
    if _selects_rows(header, options):
        # The header's entry in `meanings` may be the one that selects the rows.
        setting = {"columns": {"country": header}}
    else:
        setting = {"meanings": {header: "country"}}
    if options.ignores(header):  # the user's own choice deserves no warning
        options.summary.note(text + options.summary.advice.ending(text, setting))
    else:
        options.summary.advise(text, setting)
