"""Translates the cells of a data file that name parties and assets into a scenario's ids.

An asset is a currency or a *series*, such as one bond issue. A cell such as "Bank A Ltd" is first
looked up in the file's option ``names``, with which the user maps spellings to ids, and then in the
``Directory`` of the scenario's parties and assets. If that fails, ``OptionNeeded`` refuses the file
and tells the user which option to add.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Any, Final

from scenarios.errors import did_you_mean, quoted, typo_hint
from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.directory import Directory
from scenarios.files.header import Column
from scenarios.files.locales.cldr import Codes
from scenarios.files.options import MAX_ENTRIES, OptionNeeded, Reading
from scenarios.files.quantities.money_words import is_unit, unit_of
from scenarios.files.quantities.shared_signs import chosen_currency
from scenarios.files.records import ERRORS, CellEntry, Table
from scenarios.support.short_lists import join_capped
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.values.money import CURRENCIES

_MAX_UNKNOWN: Final = 100
"""The maximum number of unknown assets that one error lists."""

ISIN: Final = re.compile(r"\b[A-Z]{2}[A-Z0-9]{9}[0-9]\b")

ASSET_KEYS: Final[tuple[str, ...]] = ("isin", "asset", "currency")
ASSET_COLUMNS: Final = (
    Column("asset", ("asset", "series", "security", "instrument", "security id", "bond"),
           required=False, meaning="a currency or security",
           description="A currency, or a security by its id or name."),
    Column("isin", ("isin", "isin code", "isin no", "isin number", "security isin", "cusip"),
           required=False, description="A security, by its ISIN."),
    Column("currency", ("currency", "ccy", "currency code", "curr", "cur"), required=False,
           description="The currency of the amount."),
)  # fmt: skip


def renamed(cell: CellEntry, options: Reading) -> str:
    """Returns the id that the option ``names`` gives for a cell, or else the cell's text. Raises
    ``FileError`` if the cell holds a spreadsheet error, such as #N/A."""
    text = f"{cell.value:f}" if isinstance(cell.value, Decimal) else str(cell.value)
    if text in ERRORS:
        raise FileError(f"the cell has the error {text}", cell.line, cell.column)
    shown = cell.text
    given = options.names.get(shown) or options.names.get(text)
    if given and given != shown:
        return given
    # The directory must also see a name that is only confirmed. Otherwise, a later file's "123"
    # would mean "000123", even though "0123" is another party.
    spelling = options.directory.spelling(shown, text)
    return given or spelling


def currency_code(name: str, directory: Directory, *, local_signs: bool = True) -> str | None:
    """The code of the currency that a cell names by its code, symbol or name; None if it names no
    currency. Pass ``local_signs=False`` where "R" or "kr" may be something other than a symbol."""
    if name in directory.currencies:
        return name
    codes = frozenset(directory.currencies if local_signs else ()).intersection(CURRENCIES)
    candidates = _currencies_called(name, codes)
    return next(
        (code for code in candidates if code in directory.currencies),
        candidates[0] if candidates else None,
    )


def _currencies_called(name: str, codes: Codes) -> tuple[str, ...]:
    """The currencies that a code, symbol or name may mean."""
    if name.upper() in CURRENCIES:
        return (name.upper(),)
    if is_unit(name, codes) and unit_of(name, codes).scale is None:
        return unit_of(name, codes).currency
    return ()


def _check_ambiguous_sign(text: str, name: str, options: Reading) -> None:
    """Doubt a sign such as "$" that fits several of the scenario's currencies. ``text`` is
    the cell, and ``name`` its translation by the option ``names``."""
    if currencies := _currencies_called(name, options.codes):
        chosen_currency(quoted(text), currencies, options, lambda code: {"names": {text: code}})


def series_in(text: str, directory: Directory) -> list[str]:
    """The ids of the series that a title mentions. An unknown ISIN is returned as it is."""
    if exact := directory.security(text):
        return [exact]
    parts = [word for word in re.findall(r"\w[\w.-]*\w", text) if word in directory.series]
    return list(
        dict.fromkeys([*parts, *(directory.security(isin) or isin for isin in ISIN.findall(text))])
    )


def series_and_currency(
    cells: Mapping[str, CellEntry], line: int, options: Reading
) -> tuple[str, str]:
    """The series and the currency that a row's cells name; either may be empty."""
    directory, series, code, unknown = options.directory, "", "", []
    for key, cell in cells.items():
        name = renamed(cell, options)
        if asset := directory.security(name):
            series, earlier = asset, series
        elif asset := currency_code(name, directory):
            code, earlier = asset, code
        else:
            unknown.append((key, name, cell))
            continue
        if earlier not in ("", asset):
            raise FileError(f"the row is ambiguous: it names both {earlier} and {asset}", line)
    # Once the series is known, an unknown name is only its description. A second ISIN or an
    # unknown currency is still an error.
    for key, name, cell in unknown:
        is_second_isin = key == "isin" and "isin" in directory.series.get(series, ())
        if not series or is_second_isin or key == "currency":
            raise unknown_security(name, cell, directory)
    return series, code


def unknown_security(name: str, cell: CellEntry, directory: Directory) -> FileError:
    """The error for a security that the scenario lacks."""
    text = f'unknown asset "{name}"{did_you_mean(name, directory.series)}'
    text += "; add it to genesis.series" + (f' with isin = "{name}"' if ISIN.match(name) else "")
    if not directory.series:
        return FileError(text, cell.line, cell.column, Remedy.STATED)
    first = next(iter(directory.series))
    return OptionNeeded(
        f"{text}, or, if it is {first}", cell.line, cell.column, names={name: first}
    )


def refuse_unknown_assets(table: Table, options: Reading) -> None:
    """Raises ``FileError`` that lists all the currencies or securities that the scenario lacks."""
    directory, home = options.directory, options.currencies[""]
    securities = [key for key in ("isin", "asset") if key in table.headers]
    # The column of securities is checked only if there is exactly one. With both an ISIN and a
    # name, either may identify the security.
    for key in ("currency", *securities[: len(securities) == 1]):
        cells = [cell for cell in table.column(key) if cell.line and cell.value not in ERRORS]
        counts = Counter(str(cell.value) for cell in cells)
        by_text = {str(cell.value): cell for cell in reversed(cells)}
        names = {text: renamed(by_text[text], options) for text, _ in counts.most_common()}
        codes = {text: currency_code(name, directory) for text, name in names.items()}
        for text, name in names.items():
            if codes[text] and not directory.security(name):
                _check_ambiguous_sign(text, name, options)
        unknown = [
            text for text in names if not codes[text] and not directory.security(names[text])
        ]
        # These currencies are real, but the scenario doesn't declare them.
        lacking = sorted(
            {code for code in codes.values() if code and code not in directory.currencies}
        )
        is_cash = key == "currency" or ("time" in table.headers and "quantity" not in table.headers)
        # Refuse the file for one unknown currency, or for two unknown securities. A single
        # unknown security is left to the error of its row, which can suggest a spelling.
        if len(unknown) > (not is_cash):
            cell = by_text[unknown[0]]
            shown, example = unknown[:_MAX_UNKNOWN], next(iter(directory.series), home)
            if is_cash:
                text = f"unknown currency {quoted(unknown[0])} ({len(unknown):,} unknown in all); "
                text += f"add names = {to_inline_toml(dict.fromkeys(shown, 'ISO CODE'))}"
                example = home
            else:
                text = (
                    f"unknown assets ({len(unknown):,}): {join_capped(shown, _MAX_UNKNOWN)}; add "
                )
                text += "each to genesis.series, with this id, name or isin"
            # Also offer to read only the rows of the most frequent asset, preferably a known one.
            usual = next((text for text in names if text not in unknown), unknown[0])
            remedy: dict[str, Any] = {"where": {table.headers[key]: usual}}
            text += f"; or, to read only the {counts[usual]:,} rows of {quoted(usual)}"
            if usual in unknown:
                text, remedy["names"] = f"{text} as {example}", {usual: example}
            raise OptionNeeded(text, cell.line, cell.column, **remedy)
        if len(lacking) > 1:
            text = f"amounts are in {', '.join(lacking)}, which the ledger lacks; set "
            raise FileError(
                f"{text}genesis.currencies = {to_inline_toml([*directory.currencies, *lacking])}",
                remedy=Remedy.STATED,
            )


def resolve_or_add_firm(cell: CellEntry, options: Reading, created: list[str]) -> str:
    """The id of a dealer or custodian. An unknown one is added as a dealer and listed in
    ``created``, unless its name looks like a misspelt id."""
    name, directory = renamed(cell, options), options.directory
    if party := directory.party(name):
        return party
    if str(cell.value) not in options.names and (near := directory.misspelt(name)):
        hint = typo_hint(name, [near]) or f'; the scenario has "{near}".'
        text = f'unknown party "{name}"{hint} To add it as a new dealer'
        raise OptionNeeded(text, cell.line, cell.column, names={name: name})
    created.append(directory.add_party(name, "dealer"))
    return created[-1]


def note_created_parties(
    what: str, ids: list[str], options: Reading, custodians: Sequence[str] = ()
) -> None:
    """Add a note to a file's summary that lists the parties created for it, and doubt those
    that may exist already. ``custodians`` are the custodians that the file has added."""
    directory = options.directory
    meant = directory.misspellings(ids, custodians) if ids else {}
    named = ((directory.key_in_file(id_), id_) for id_ in ids)
    others = ((name, directory.namesake(id_) or meant.get(id_)) for name, id_ in named)
    doubts = [(name, other) for name, other in others if other and name not in options.names]
    if doubts:
        pairs = join_capped(f"{quoted(name)} beside {other}" for name, other in doubts)
        question = "map a name to itself if its party is new; if they are the same"
        cause = f"a name would become a new party, but resembles another: {pairs}"
        options.doubt(cause, question, names=dict(doubts[:MAX_ENTRIES]))
    if ids:
        options.summary.note(f"{what}: {join_capped(map(directory.shown, ids))}")
