"""Determines the asset of each row of a balances file, so that no security is read as cash.

An asset is a currency or a *series* (one issue of a bond or commodity). A row's own cells decide
first, then the heading above its group of rows or the table's title, then the option ``defaults``.
Otherwise the amount is cash, and the user is asked if anything in the file suggests otherwise.
"""

import re
from typing import Final

from scenarios.files import names
from scenarios.files.decoding.sheets import FileError, words
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.quantities.amounts import parse_scenario_notation
from scenarios.files.records import SECTION, CellEntry, Record, Table
from scenarios.tables.meanings import Meanings
from scenarios.values.money import CURRENCIES

_FACE_VALUE: Final = re.compile(r"\b(face|nominal\w*|par|nennwert|shares)\b")
CASH: Final = re.compile(
    r"\b(amount|amt|balance|value|cash|betrag|saldo|montant|solde|importe|importo|valor)\b"
)
"""Matches the headers of amounts that are taken for cash without a question."""
_OF_SECURITIES: Final = re.compile(r"maturity|coupon|tenor|isin|securit(y|ies) (name|desc)")


class Assets:
    """The assets of one table's rows, from their cells, headings and titles."""

    def __init__(self, table: Table, options: Reading) -> None:
        self._table, self._options = table, options
        self._directory = directory = options.directory
        self._has_column = bool(table.headers.keys() & {"asset", "isin"})
        self._is_face_value = bool(_FACE_VALUE.search(words(table.headers.get("amount", ""))))
        headings = {record.section for record in table.records}
        self._headed = {
            heading: series
            for heading in headings
            if (series := names.series_in(heading, directory))
        }
        """Heading -> the series that it names, for the headings that name any."""
        titles = (row.text for row in table.remarks if row.line < table.records[0].line)
        self._titled = [named for title in titles for named in names.series_in(title, directory)]
        """The series that the titles above the table name."""
        below = {row.text for row in table.remarks if row.line > table.records[0].line} & headings
        self.used = (
            [SECTION] if all(text in self._headed or text in CURRENCIES for text in below) else []
        )
        """The parts of the table that this class reads, for the check that nothing is overlooked.
        ``SECTION`` stands for the headings between the rows, and is listed if all name assets."""

    def of(self, record: Record) -> str:
        """Return a row's series or currency, or "" if the amount names it, as "100.00 EUR" does.
        Raises ``FileError``."""
        cells = [(key, record.cells[key]) for key in names.ASSET_KEYS if key in record.cells]
        # A cell without a line comes from the option ``defaults``.
        in_file = [(key, cell) for key, cell in cells if cell.line]
        if not in_file and parse_scenario_notation(record.required("amount"), self._options):
            return ""
        series, code = names.series_and_currency(dict(in_file), record.line, self._options)
        has_asset_cell = any(key != "currency" for key, _ in in_file)
        if not series and not has_asset_cell:
            series = self._series_from_titles(record)
        if not series and not has_asset_cell:
            defaults = {key: cell for key, cell in cells if not cell.line}
            series, default = names.series_and_currency(defaults, record.line, self._options)
            code = code or (record.section if record.section in CURRENCIES else default)
            if not series and "asset" not in self._options.defaults:
                self._check_is_cash(record, code)
        if series and code and code != (currency := self._options.currencies[series]):
            raise FileError(f"the row is in {code}, but {series} is in {currency}", record.line)
        return series or code

    def _series_from_titles(self, record: Record) -> str:
        """The series in a row's heading or, if no heading names one, in the table's titles."""
        named = self._headed.get(record.section, []) if self._headed else self._titled
        series = list(dict.fromkeys(self._options.names.get(name, name) for name in named))
        is_grouped = len(self._headed) > 1
        if not series or self._has_column or ("asset" in self._options.defaults and not is_grouped):
            return ""
        if series[0] not in self._directory.series:
            raise names.unknown_security(series[0], CellEntry("", record.line, 0), self._directory)
        # A title may only mention a series, so ask unless the amounts clearly are securities.
        if len(series) > 1 or not (self._is_face_value or is_grouped):
            text = f"the title names {' and '.join(series)}; if the amounts are {series[0]}"
            raise OptionNeeded(text, record.line, defaults={"asset": series[0]})
        return series[0]

    def _check_is_cash(self, record: Record, code: str) -> None:
        """Raises ``OptionNeeded``, a question to the user, if a row that names no series may still
        not be cash. ``code`` is the row's currency, if it has one."""
        if "account" in record.cells and str(record.cells["account"].value).endswith("/cash"):
            return
        options, unread = self._options, self._table.unread.values()
        relevant = (title for title in unread if options.is_strict or not options.ignores(title))
        column = next((title for title in relevant if _OF_SECURITIES.search(words(title))), "")
        has_unit = code or re.search(r"[^\d\s.,']", str(record.required("amount").value))
        # The assets to suggest: a series comes first, if there is one, and the currency last.
        suggestions = [*self._directory.series, code or self._options.currencies[""]]
        header = self._table.headers.get("amount", "")
        if self._is_face_value:
            cause = f'"{header}" is an amount of securities, but the row names none'
        elif column and not self._has_column:
            cause = f'the column "{column}" describes securities, but the row names none'
        elif (self._has_column or self._headed) and not has_unit:
            cause, suggestions = "the row names no asset", suggestions[-1:]
        else:
            is_cash = CASH.search(words(header)) or has_unit
            if "amount" in self._options.columns and not (is_cash or "amount" in self._table.units):
                cause = f'"{header}" names no asset, and is taken for {suggestions[-1]}'
                self._options.doubt(
                    cause, "if so", since=Meanings.strict_files, defaults={"asset": suggestions[-1]}
                )
            return
        text = f"{cause}; if such rows are {suggestions[0]}"
        raise OptionNeeded(text, record.line, defaults={"asset": suggestions[0]})
