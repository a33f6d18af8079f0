"""Works out what each column of a list of participants holds, and asks the user about the rest.

Such a list has a row for each institution, and a column for each asset: a currency, or a *series*
(one issue of a security). Names, roles and cities are mainly recognised by their cells. A column of
figures is read without a question only if its whole header names cash or one series. A currency in
the header is not enough, as "Bonds (KES)" and "Credit limit (KES)" show.

To ask the user, the code raises ``OptionNeeded``, which names the option to add to the scenario.
The error carries example answers. The caller reads a sample of the file again with each of them (a
*trial*), so that it can report the later questions at the same time.
"""

from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from scenarios.errors import did_you_mean, quoted
from scenarios.files import names
from scenarios.files.column_questions import column_meanings_error
from scenarios.files.decoding.sheets import FileError, Remedy, Sheet, same, words
from scenarios.files.formats import normalise_sign, split_number
from scenarios.files.header import DEEPEST_HEADER, Header, cells_below, find, match
from scenarios.files.headerless import are_row_numbers, classify_cell, numbered_column_names
from scenarios.files.holdings import balances
from scenarios.files.holdings.balance_assets import CASH
from scenarios.files.holdings.holder_countries import country_column
from scenarios.files.locales.cldr import Codes, is_currency_sign
from scenarios.files.options import IGNORE, SECOND_ID, OptionNeeded, Reading, SkippedLines
from scenarios.files.quantities.money_words import MONEY, is_unit, unit_of, with_codes
from scenarios.files.records import HARMLESS, NIL, Column, are_links, is_placeholder
from scenarios.files.table import lines_of_other_groups
from scenarios.syntax.shorthands import city_key
from scenarios.tables.genesis_spec import PARTY_ROLES

AMOUNT: Final = next(column for column in balances.COLUMNS if column.key == "amount")
FIELDS: Final = (
    Column("name", ("name",)),
    Column("id", ("id",), required=False, meaning="a code that other files use"),
    Column(SECOND_ID, (), required=False),
    Column("city", ("city",), required=False),
    Column("country", (), required=False),
    Column("role", ("role",), required=False),
    Column("custodian", ("custodian",), required=False),
)
_KEYS: Final = tuple(column.key for column in FIELDS)
_MAX_ROLES: Final = 20
"""A column with more distinct values than this is never suggested as the column of roles."""


def assets_of(options: Reading) -> list[str]:
    """The currencies and series that a column can hold."""
    return [*options.directory.currencies, *options.directory.series]


def role_key(text: str) -> str:
    """A role as scenarios spell it: "Central Bank" is ``central-bank``."""
    return words(text).replace(" ", "-")


def unit_in(header: str, codes: Codes) -> str:
    """The words of a header that state a currency or a scale."""
    return " ".join(word for word in words(with_codes(header, codes)).split() if word in MONEY)


def without_series(header: str, options: Reading) -> str:
    """Remove series and ISINs from a header, so that the M of "BOND-10-M" isn't read as a scale."""
    if options.directory.security(header):
        return ""
    for series in names.series_in(header, options.directory):
        header = header.replace(series, "")
    return names.ISIN.sub("", header).replace("()", "").strip()


def is_participant_list(sheets: list[Sheet], options: Reading) -> bool:
    """Whether a file of opening balances is a list of participants, and not a *register*, which has
    a row for each holding."""
    if options.columns.keys() & {"name", *assets_of(options)}:
        return True
    if options.columns.keys() - {*_KEYS}:
        return False
    places = (Column(key, (), required=False) for key in ("city", "country"))
    try:
        find(sheets, (*balances.COLUMNS, *places), options)
    except FileError:
        return any(_has_list_headers(header, options) for header in _headers(sheets, options))
    return False


def _has_list_headers(header: Header, options: Reading) -> bool:
    """Whether a header looks like that of a list of participants: it has a role or several assets,
    and none of the columns that are typical of a register, such as "account"."""
    titles = header.names
    keys = {known[0].key for title in titles if (known := match(title, balances.COLUMNS))}
    if keys & {"account", "custodian", *names.ASSET_KEYS}:
        return False
    has_asset = any(_asset_in(title, options) for title in titles)
    count = sum(bool(_asset_in(title, options) or _currency_in(title, options)) for title in titles)
    return (has_asset and count > 1) or "role" in map(words, titles)


def _headers(sheets: list[Sheet], options: Reading) -> list[Header]:
    """Return the likely header row of each sheet, with the most convincing sheet first.

    A sheet's header is its first row that has at most one filled cell fewer than its widest row.
    """
    skipped = SkippedLines(options)
    ranked = []
    for sheet in sheets:
        widths = {
            index: sum(cell != "" for cell in row.cells)
            for index, row in enumerate(sheet.rows[:DEEPEST_HEADER])
            if row.line not in skipped
        }
        if not widths:
            continue
        widest = max(widths.values())
        index = next(n for n in widths if widths[n] >= min(widest, max(3, widest - 1)))
        is_text = all(classify_cell(cell) == "text" for cell in sheet.rows[index].cells)
        # A ";" or tab in the row suggests that the file was split at the wrong separator.
        is_split = not any(mark in sheet.rows[index].text for mark in ";\t")
        ranked.append(((is_split, is_text, widths[index]), Header(sheet, index, {})))
    return [header for _, header in sorted(ranked, key=lambda pair: pair[0], reverse=True)]


def find_columns(sheets: list[Sheet], options: Reading) -> tuple[Header, dict[str, int]]:
    """The list's header, and the index of each field's or asset's column. Raises ``FileError``."""
    header = _only_header(sheets, options)
    try:
        return header, _column_indexes(header, options)
    except OptionNeeded:
        # Try again without the rows that the user's filter `where` excludes. They may be the cause
        # of the question, if they repeat names or fill columns that are otherwise empty.
        if left_out := lines_of_other_groups(header, options):
            rows = tuple(row for row in header.sheet.rows if row.line not in left_out)
            selection = replace(header, sheet=replace(header.sheet, rows=rows))
            with suppress(FileError):
                return header, _column_indexes(selection, options)
        raise


def _column_indexes(header: Header, options: Reading) -> dict[str, int]:
    """Map each field or asset to the index of its column. Raises ``OptionNeeded`` for columns whose
    meaning is unknown."""
    titles = header.names
    places, unknown = _recognised_columns(header, options)
    if (
        "country" not in places
        and (country := _country_index(titles, unknown, places, options)) is not None
    ):
        places["country"] = country
        del unknown[country]
    distinct = [index for index, cells in unknown.items() if _are_names(cells, options)]
    if "name" not in places and len(distinct) == 1:
        places["name"] = distinct[0]
        del unknown[distinct[0]]
    # The id may stand in for a missing name below, but the question should still offer "name".
    recognised = dict(places)
    if "name" not in places and "id" in places and not distinct:
        places["name"] = places.pop("id")
    if "name" not in places and not unknown:
        raise FileError("no column has the participants' names; add one", remedy=Remedy.STATED)
    if "name" not in places or (unknown and not options.ignores_rest):
        columns = {
            titles[n]: cells_below(header.sheet, header.index, n, whole=True) for n in unknown
        }
        known = cells_below(header.sheet, header.index, places.get("name", 0), whole=True)
        names_repeat = "name" in places and len(set(known)) < len(known)
        question = _unknown_columns_error(columns, recognised, options, names_repeat=names_repeat)
        if "name" in recognised and "name" not in options.columns:
            # State the column of names in each example. A trial reads only a sample of the rows, in
            # which the names might repeat too often to be recognised as names.
            for example in question.examples:
                example["columns"] = {"name": recognised["name"] + 1}
        raise question
    return places


def _recognised_columns(
    header: Header, options: Reading
) -> tuple[dict[str, int], dict[int, list[str]]]:
    """Return the index of each field or asset whose column is stated or has a clear meaning, and by
    index the sampled cells of the columns that still need a meaning."""
    titles = header.names
    places = _stated_columns(titles, options)
    unknown = {}
    for index, title in enumerate(titles):
        cells = cells_below(header.sheet, header.index, index)
        is_unread = options.ignores(title) or HARMLESS.fullmatch(words(title))
        if cells and index not in places.values() and not (is_unread or are_links(cells)):
            unknown[index] = cells

    # A meaning that fits two columns is given to neither.
    likely = {index: _meaning(header, index, cells, options) for index, cells in unknown.items()}
    columns_per_key = Counter(likely.values())
    for index, key in likely.items():
        is_serial = titles[index] == f"column {index + 1}" and are_row_numbers(unknown[index])
        if key and columns_per_key[key] == 1 and key not in places:
            places[key] = index
            del unknown[index]
        elif is_serial or any(same(titles[index], name) for name in options.where):
            del unknown[index]
    return places, unknown


def _country_index(
    titles: list[str], unknown: dict[int, list[str]], places: dict[str, int], options: Reading
) -> int | None:
    """The index of the column of countries among the ``unknown`` columns; None if there is none."""
    headers = country_column(options).names
    indexes = [index for index in unknown if words(titles[index]) in headers]
    distinct = [index for index, cells in unknown.items() if _are_names(cells, options)]
    # In a list of states or central banks, the countries may be the only names.
    if "name" not in places and len(distinct) == 1 and distinct[0] in indexes:
        title = titles[distinct[0]]
        cause = f"no column but {quoted(title)} can hold the participants' names"
        question = "add a column of names or, if they are named after their countries"
        options.doubt(cause, question, meanings={title: "name"})
        return None
    return min(indexes, key=lambda index: headers.index(words(titles[index])), default=None)


def _only_header(sheets: list[Sheet], options: Reading) -> Header:
    headers = _headers(sheets, options)
    if not headers:
        raise FileError("is empty", remedy=Remedy.EXPORT)
    header = headers[0]
    if header.sheet.name and sum(len(other.title) > 1 for other in headers) > 1:
        raise OptionNeeded("several sheets have a table; for example", sheet=header.sheet.name)
    row = header.sheet.rows[header.index]
    if row is header.sheet.rows[-1]:
        raise FileError("the table has a header, but no rows", remedy=Remedy.EXPORT)
    if any(classify_cell(cell) == "number" for cell in row.cells):
        text = "has a number in place of a header; if the file has no header"
        raise OptionNeeded(text, row.line, header=numbered_column_names(row))
    return header


def _stated_columns(titles: list[str], options: Reading) -> dict[str, int]:
    """Return the indexes of the columns whose meaning the user has stated. Raises ``FileError``."""
    keys = [*_KEYS, *assets_of(options)]
    places = {}
    for meaning, name in options.columns.items():
        key = "name" if meaning == "owner" else meaning
        if key not in keys:
            text = f"{quoted(key)} is no field, and not in genesis.currencies or genesis.series"
            raise FileError(text + did_you_mean(key, keys), remedy=Remedy.OPTION)
        indexes = [n for n, title in enumerate(titles) if name == n + 1 or same(title, str(name))]
        if len(indexes) != 1:
            text = f'expected one column "{name}"{did_you_mean(str(name), titles)}'
            raise FileError(text, remedy=Remedy.OPTION)
        places[key] = indexes[0]
    return places


def _meaning(header: Header, index: int, cells: list[str], options: Reading) -> str:
    """Return the field or asset that a column evidently holds, or "" if that is uncertain."""
    title = str(header.title[index]) if index < len(header.title) else ""
    directory = options.directory
    if known := match(title, FIELDS):
        return known[0].key
    if _are_figures(cells, options):
        asset = _asset_in(title, options)
        # Below a title that names a series, amounts in a currency may be its face value, not cash.
        above = header.sheet.rows[: header.index]
        is_about_series = any(names.series_in(row.text, directory) for row in above)
        return "" if is_about_series and asset not in directory.series else asset
    if all(role_key(cell) in PARTY_ROLES for cell in cells):
        return "role"
    cities = set(map(city_key, directory.cities))
    if words(title) in country_column(options).names:
        # Without a column of cities, countries serve as cities if all are like "Singapore".
        has_cities = "city" in map(words, header.title)
        return "city" if not has_cities and cities.issuperset(map(city_key, cells)) else ""
    return "city" if _at_least_half(cells, lambda cell: city_key(cell) in cities) else ""


def _asset_in(title: str, options: Reading) -> str:
    """Return the asset that a header names, as in "Cash (KES)" or "BOND-10 face value". Return ""
    if the header has further words that could change its meaning, as in "Credit limit (KES)"."""
    series = names.series_in(title, options.directory)
    rest = [word for word in words(without_series(title, options)).split() if word not in MONEY]
    is_amount = " ".join(rest) in AMOUNT.names
    if series:
        is_known = len(series) == 1 and series[0] in options.directory.series
        return series[0] if is_known and (is_amount or not rest) else ""
    if title in options.directory.currencies:
        return title
    if not rest:
        return _currency_in(title, options)
    is_balance = is_amount and CASH.search(rest[-1]) and " ".join(rest) not in AMOUNT.doubtful
    if is_balance or all(map(CASH.fullmatch, rest)):
        return _currency_in(title, options) or options.currencies[""]
    return ""


def _currency_in(title: str, options: Reading) -> str:
    unit = unit_in(title, options.codes)
    codes = unit_of(unit, options.codes).currency if is_unit(unit) else ()
    return min(codes, key=lambda code: code not in options.currencies, default="")


def _at_least_half(cells: list[str], test: Callable[[str], bool]) -> bool:
    return 2 * sum(map(test, cells)) >= len(cells)


def _are_figures(cells: list[str], options: Reading) -> bool:
    def is_figure(cell: str) -> bool:
        number = split_number(normalise_sign(cell))
        if cell.rpartition(" ")[2] in options.directory.series and " " in cell:
            return cell[0].isdigit()  # scenario notation, like "100.00 USD BOND"
        if number is None:
            return cell in NIL
        return (
            not number.unit or is_unit(number.unit) or is_currency_sign(number.unit, options.codes)
        )

    # A placeholder such as "N/A" says nothing about the kind of its column.
    known = [cell for cell in cells if is_figure(cell) or not is_placeholder(cell)]
    return _at_least_half(known or cells, is_figure)


def _are_names(cells: list[str], options: Reading) -> bool:
    """Whether the cells can be names: they are texts, and at least three quarters are distinct."""
    return 4 * len(set(cells)) >= 3 * len(cells) and not _are_figures(cells, options)


def _unknown_columns_error(
    samples: dict[str, list[str]], places: dict[str, int], options: Reading, *, names_repeat: bool
) -> OptionNeeded:
    """Build the question about the unknown columns. ``samples`` maps their titles to their cells,
    and only the meanings that fit those cells are offered."""
    figures = [title for title, cells in samples.items() if _are_figures(cells, options)]
    texts = [title for title in samples if title not in figures]
    fields = [field for field in FIELDS if texts or field.key in ("name", "id")]
    if figures:
        fields[:0] = [Column(asset, ()) for asset in assets_of(options)]
    question = column_meanings_error(
        "say what these columns of the list of participants hold",
        samples,
        [field for field in fields if field.key not in (*places, SECOND_ID)],
    )
    if figures and not options.directory.series:
        question.details.append("a column of securities needs its series in genesis.series")
    # The first example answer ignores every unknown column, except one that supplies the names.
    example = dict.fromkeys(samples, IGNORE)
    if "name" not in places:
        example[max(texts or figures, key=lambda title: len(set(samples[title])))] = "name"
    question.examples = [{"meanings": example}]
    if names_repeat and "id" not in places:
        # Rows with the same name can only be told apart by an id, so use a column without repeats.
        for title, values in samples.items():
            if example[title] == IGNORE and len(set(values)) == len(values):
                example[title] = "id"
                break
    # Further examples read a column as an asset or as the roles. Their trials reveal the questions
    # that would follow from that answer, about the amounts or about unknown roles.
    for title in figures[:3]:
        currency = _currency_in(title, options) or options.currencies[""]
        for asset in assets_of(options):
            if asset not in places and options.currencies[asset] == currency:
                question.examples.append({"meanings": example | {title: asset}})
                break
    for title in texts[:3]:
        is_few = len(set(samples[title])) <= _MAX_ROLES and not _are_names(samples[title], options)
        if "role" not in places and is_few:
            question.examples.append({"meanings": example | {title: "role"}})
    return question
