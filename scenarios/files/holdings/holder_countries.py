"""Sets each holder's country from a file of opening balances or a list of participants.

A country that the scenario already states for a party overrides the file. A user can thus ask what
would happen if a holder lived elsewhere, without editing the data.

For a holder that the file introduces, a blank cell means ``genesis.country``. If that is not set,
or the cell is a placeholder such as "N/A", the holder's country is unknown.

Releases up to 0.14.0 ignored countries, and a file that they accepted must keep its result. So the
column is not always detected by its header (see ``country_column``). If it is left unread, the
user is asked whether to read it.
"""

import re
from collections import Counter
from collections.abc import Collection
from typing import Any, Final

from nodes.ledger.values.records import UNKNOWN_COUNTRY
from scenarios.errors import quoted, typo_hint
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
from scenarios.support.short_lists import join_capped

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
    """Describes the column of countries, including the headers by which it is detected.

    Detection is off wherever an older release would have accepted the file and ignored the column:
    in scenarios of file format 1, with the option ``meanings = { "*" = "ignore" }``, and for a
    header that the row filter ``where`` uses. ``columns = { country = "Country" }`` still selects
    it.
    """
    headers: tuple[str, ...] = ()
    if options.is_strict and not options.ignores_rest:
        headers = tuple(header for header in _HEADERS if not _is_filter_column(header, options))
    return Column("country", headers, required=False, ranked=True)


def _is_filter_column(header: str, options: Reading) -> bool:
    return any(same(header, name) for name in options.where)


def assign_countries(
    holders: list[str],
    created: Collection[str],
    table: Table,
    options: Reading,
    *,
    is_export: bool = False,
) -> None:
    """Write the countries in ``table`` into the genesis. ``holders`` has the party of each row.

    ``created`` has the parties that this file added, and ``is_export`` says that chainsim wrote the
    file. Raises ``FileError`` for an unknown country, or for a holder with two countries."""
    if "country" not in table.headers:
        _check_unread(table, options)
    if not table.column("country"):
        return
    directory = options.directory
    codes = _codes_by_text(table, options, is_export=is_export)
    countries = _stated_countries(holders, table, codes, options, is_export=is_export)
    default = codes.get(options.defaults.get("country", ""), UNKNOWN_COUNTRY)
    first_lines: dict[str, int] = {}
    for holder, record in zip(holders, table.records, strict=True):
        first_lines.setdefault(holder, record.line)
        if holder in countries or holder not in directory.parties or directory.country_of(holder):
            continue
        # The file gives this holder no country. Record "unknown" for a placeholder, and for a blank
        # cell without genesis.country. Otherwise the holder would be taken for a resident of the
        # built-in market's country.
        is_unknown = "country" in record.cells or not directory.genesis.has_country
        if default != UNKNOWN_COUNTRY or (is_unknown and holder in created):
            countries[holder] = default
    directory.assign("country", countries)
    _note_countries(first_lines, options)


def _stated_countries(
    holders: list[str], table: Table, codes: dict[str, str], options: Reading, *, is_export: bool
) -> dict[str, str]:
    """Holder -> its country in the file, for holders that have none yet. Raises ``FileError``."""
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
        conflicts = join_capped(overruled.values())
        options.summary.warn(f"the scenario's countries override this file's: {conflicts}")
    return countries


def _codes_by_text(table: Table, options: Reading, *, is_export: bool) -> dict[str, str]:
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
        if is_export and _EXPORTED_CODE.fullmatch(name) and name != "UK":
            # chainsim's own export has the ledger's codes, so "NA" can only mean Namibia.
            codes[cell.text] = name
        elif name.upper() == _NAMIBIA:
            codes[cell.text] = _NAMIBIA
            if cell.line and cell.text not in options.names and "NAD" not in options.codes:
                cause = f"{quoted(name)} is read as Namibia"
                question = 'if it means "not available", write "unknown"; if it is Namibia'
                options.doubt(cause, question, cell.line, names={cell.text: "Namibia"})
        elif is_placeholder(name) or name in (UNKNOWN_COUNTRY, "#N/A"):
            codes[cell.text] = UNKNOWN_COUNTRY
        elif code := country_code(name):
            codes[cell.text] = code
            if is_punctuated_code(name) and cell.text not in options.names:
                guessed.append(cell)
        else:
            unknown[cell.text] = cell
    if unknown:
        raise _unknown_countries_error(list(unknown.values()), options)
    if guessed:
        _doubt_guesses(guessed, codes, options)
    return codes


def _doubt_guesses(cells: list[CellEntry], codes: dict[str, str], options: Reading) -> None:
    """Doubt the ``cells`` that are codes only without their punctuation, as "T.C." is "TC"."""
    readings = []
    for cell in cells:
        code = codes[cell.text]
        country = f"{english_names()[code]} ({code})"
        place = f"line {cell.line}, column {cell.column}" if cell.line else "defaults.country"
        readings.append(f"{quoted(cell.text)} ({place}) is read as {country}")
    confirmed = {cell.text: codes[cell.text] for cell in cells[:_MAX_COUNTRIES]}
    question = "put in another code or, to confirm that"
    options.doubt(join_capped(readings, _MAX_COUNTRIES), question, names=confirmed)


def _country_text(cell: CellEntry, options: Reading) -> str:
    """A cell's text, translated by the option ``names``.

    Here ``names`` may also translate a spreadsheet's error such as #N/A, because the row's holding
    is valid and should not have to be skipped.
    """
    if cell.text in ERRORS:
        return options.names.get(cell.text, cell.text)
    return names.renamed(cell, options)


def _unknown_countries_error(cells: list[CellEntry], options: Reading) -> FileError:
    """Build one error that lists all unknown countries; ``cells`` has the first cell of each."""
    first, *others = cells
    text = _why_no_country(_country_text(first, options))
    if not first.line:
        return FileError(f"defaults.country is the {text}", remedy=Remedy.OPTION)
    labels = dict.fromkeys((cell.text for cell in cells[:_MAX_COUNTRIES] if cell.line), OPEN)
    question = OptionNeeded(text, first.line, first.column, names=labels)
    if also_unknown := [f"{quoted(cell.text)} (line {cell.line})" for cell in others if cell.line]:
        question.details.append(f"also unknown: {join_capped(also_unknown, _MAX_COUNTRIES)}")
    question.details.append('a country is a name, an ISO 3166 code like "DE", or "unknown"')
    question.examples = [{"names": dict.fromkeys(labels, "unknown")}]
    return question


def _why_no_country(name: str) -> str:
    """Say why a text gives no country."""
    known = english_names()
    if codes := possible_countries(name):
        meanings = " or ".join(f"{known[code]} ({code})" for code in codes)
        return f"ambiguous country {quoted(name)}, which may be {meanings}"
    # A text as short as "S/D" would resemble a country's name only by chance, so it gets no hint.
    is_short = sum(map(str.isalpha, name)) <= _LONGEST_CODE
    return f"unknown country {quoted(name)}{'' if is_short else typo_hint(name, known.values())}"


def _note_countries(first_lines: dict[str, int], options: Reading) -> None:
    """Add to the summary the number of holders in each country, and list the holders without one.
    ``first_lines`` maps each holder to the line on which it first appears."""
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
        options.summary.note(f"holders by country: {join_capped(countries, _MAX_COUNTRIES)}")
    if unknown:
        options.summary.note(f"holders whose country is unknown: {join_capped(unknown)}")
    if unstated:
        options.summary.note(
            f"holders with the scenario's default country: {join_capped(unstated)}"
        )


def _check_unread(table: Table, options: Reading) -> None:
    """Doubt a column of countries that was left out, unless the options name it as ignored."""
    headers = [header for header in table.unread.values() if words(header) in _HEADERS]
    if not headers or "country" in options.defaults:
        return
    header = headers[0]
    cause = f"the column {quoted(header)} is not read, so all new holders count as domestic "
    cause += "if the genesis has a country"
    setting: dict[str, Any]
    if _is_filter_column(header, options):
        # The row filter may refer to this header through `meanings`, so suggest another option.
        setting = {"columns": {"country": header}}
    else:
        setting = {"meanings": {header: "country"}}
    if options.ignores(header):  # the user's own choice deserves no warning
        options.summary.note(f"{cause}; to read it{options.summary.advice.ending(cause, setting)}")
    else:
        ignoring = options.summary.advice.ending(cause, {"ignore": [header]})
        options.doubt(cause, f"if that is right{ignoring}; to read it", **setting)
