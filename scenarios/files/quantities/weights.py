"""Reads the weights and prices of metal from a data file: a log of trades, or a script of steps.

The ledger counts metal in thousandths of a fine troy ounce, so other units are converted. The unit
is taken from the row (the cell itself, or a unit column), or else from the column (the user's
option ``units``, or the header). If a row or a column states two units, they must agree. A *scale*
is a multiplier such as "thousand". If a unit is unclear, ``OptionNeeded`` tells the user what to
set.

Other commodities, such as oil in barrels, are read by the same code. For them, read "metal" as that
commodity, and "ounces" as its own unit. A *series* is one security or commodity on the ledger.

A *mixed* log has both securities and metal, and needs both units, separated by a comma:

    units = { quantity = "million, kg", price = "clean per 100, per g" }
"""

import re
from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from typing import Final

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import OUNCES, PLAIN_UNITS
from nodes.ledger.instruments.metals import UNITS_PER_OUNCE
from nodes.ledger.values.records import MAX_AMOUNT
from scenarios.errors import quoted
from scenarios.files.decoding.extent import DIVISION
from scenarios.files.decoding.sheets import FileError, Remedy, words
from scenarios.files.number_formats import text_in_format
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.quantities.amounts import FACE_VALUE, ROUNDINGS, money
from scenarios.files.quantities.money_words import MINOR, is_unit, titles
from scenarios.files.quantities.title_units import title_currency, title_scale
from scenarios.files.quantities.weight_units import (
    CHOICES,
    WEIGHT,
    WeightUnit,
    header_unit,
    is_weight,
    split_units_by_asset,
    weight_unit,
)
from scenarios.files.records import CellEntry, Record, Table
from scenarios.market.raw_genesis import raw_commodity_unit
from scenarios.tables.meanings import Meanings
from scenarios.values.commodity_units import UNIT_WORDS, replace_units_with_oz, size_in
from scenarios.values.money import Amount, decimal_places_of, parse_amount, show_amount

_EXAMPLES: Final = {"quantity": "oz", "amount": "oz", "price": "per oz"}
_MIXED: Final = {"quantity": "ones, g", "price": "clean per 100, per g"}
"""For the fields that securities and metal may share, an example of an option with both units."""


def weight_words(options: Reading) -> frozenset[str]:
    """The words that may give a commodity's unit in a header."""
    return WEIGHT | UNIT_WORDS if options.has_stated_units else WEIGHT


def names_unit(text: str, options: Reading) -> bool:
    """Whether a text is the unit of a commodity, and nothing else."""
    return is_weight(replace_units_with_oz(text)[0] if options.has_stated_units else text)


def _split_units_by_asset(text: str, options: Reading) -> tuple[str, str]:
    """Split a value of the option ``units`` into its parts for securities and for metal."""
    if not options.has_stated_units:
        return split_units_by_asset(text)
    return split_units_by_asset(text, lambda part: replace_units_with_oz(part)[0])


def without_weights(table: Table, options: Reading) -> tuple[Table, Reading]:
    """Return a log's table and options without units of weight, for reading its other rows."""
    if not options.metals:
        return table, options
    given = dict(options.units)
    units = dict(table.units)
    for key in _MIXED:
        if of_securities := _split_units_by_asset(given.pop(key, ""), options)[0]:
            given[key] = of_securities
            units[key] = words(of_securities)
        elif key in options.units and not weight_unit(table.own_units.get(key, "")).ounces:
            units[key] = table.own_units.get(key, "")
        elif key in options.units or weight_words(options) & set(units.get(key, "").split()):
            del units[key]
    return replace(table, units=units), replace(options, units=given)


def for_securities(record: Record) -> Record:
    """Return the row without its unit cell, if that only says "nominal" or the like. A mixed log
    marks its rows of securities that way."""
    if "unit" not in record.cells or words(record.cells["unit"].text) not in FACE_VALUE:
        return record
    return _without_unit(record)


def for_cash(record: Record, options: Reading) -> Record:
    """Return the row without its unit cell, if that is a weight and so doesn't apply to cash."""
    if "unit" not in record.cells or not names_unit(record.cells["unit"].text, options):
        return record
    return _without_unit(record)


def _without_unit(record: Record) -> Record:
    return replace(record, cells={key: cell for key, cell in record.cells.items() if key != "unit"})


class Weights:
    """Converts the rows of one table that deliver metal. Its methods raise ``FileError``."""

    def __init__(self, table: Table, options: Reading, key: str = "quantity") -> None:
        """``key`` is the field whose column has the weights."""
        self._key: Final = key
        self._table: Final = table
        self._options: Final = options
        self.has_read_prices = False
        self._has_doubted_scale = False
        self._series = ""
        self._series_unit = ""
        """The unit of the current row's commodity, such as "barrels"; empty for ounces."""

    def quantity(self, record: Record, series: str) -> tuple[str, Fraction]:
        """Return a row's quantity twice: as a scenario would write it, and in exact ounces."""
        if weighed := self.weighed(record, series):
            return weighed
        self._report_assumed_ounces(record.cells[self._key])
        text = money(self._table, record, self._options, self._key, series)
        return text, Fraction(parse_amount(text).minor, UNITS_PER_OUNCE)

    def weighed(self, record: Record, series: str) -> tuple[str, Fraction] | None:
        """Like ``quantity``, but return None unless the file or an option names a unit of
        weight."""
        cell = record.cells[self._key]
        options = self._options
        ledger_unit = raw_commodity_unit(options.directory.series[series])
        self._series = series
        self._series_unit = "" if ledger_unit in (OUNCES, PLAIN_UNITS) else ledger_unit
        # ``beside`` is the cell's text around the number, such as "kg".
        number, beside = self._table.figure(cell)
        unit = self._row_unit(record, beside) or self._quantity_unit(record, beside)
        if unit is None:
            return None
        assert unit.ounces
        if options.negative:
            number = abs(number)
        ounces = Fraction(number) * unit.multiple * unit.ounces / 10**options.implied_decimals
        if ledger_unit == OUNCES:
            options.summary.note(f"weights are in {_show_unit(unit)} of fine metal")
        elif ledger_unit == PLAIN_UNITS:
            basis = f"a unit of {series} is a troy ounce"
            options.summary.note(f"weights are in {_show_unit(unit)}; {basis}")
        minor = self._round_to_thousandths(ounces, cell, series, is_converted=unit.ounces != 1)
        options.summary.currencies[series] = ledger_unit
        return self._add_to_totals(Amount(minor, series)), ounces

    def cost(self, record: Record, ounces: Fraction, series: str, code: str) -> str:
        """The cash for ``ounces`` at a row's price; ``code`` is the row's currency, if any. Call it
        after ``quantity``."""
        cell = record.cells["price"]
        options = self._options
        price, beside = self._table.figure(_with_slash_as_per(cell))
        in_cell = self._parsed(beside or _text_in_format(cell))
        if not in_cell.is_clear:
            raise FileError(f"the unit of {quoted(cell.text)} is unknown", cell.line, cell.column)
        given, header = self._column_units("price", cell)
        unit = next((part for part in (in_cell, given, header) if part.ounces), None)
        if unit is None and self._table.units.get("price", "").endswith("per unit"):
            unit = self._row_unit(record, self._table.figure(record.cells[self._key])[1])
        if unit is None and self._series_unit and given.is_clear and header.is_clear:
            if self._may_convert(record):
                raise self._question("price", f"the price of {series} needs a unit", cell)
            unit = weight_unit("oz")
        if unit is None or not unit.is_clear:
            raise self._question("price", f"the price of {series} needs a unit of weight", cell)
        assert unit.ounces
        # In "EUR thousand per 10 kg", the scale multiplies the money, and the number the weight.
        scale = next((part.scale for part in (in_cell, given, header) if part.scale is not None), 1)
        currency = self._currency((in_cell, given, header), cell, code, options.currencies[series])
        cash = Fraction(price) * ounces / (unit.ounces * unit.factor)
        if scale != MINOR:
            cash *= scale * 10 ** decimal_places_of(currency, options.decimals)
        minor = round(cash)
        if not 0 < minor <= MAX_AMOUNT:
            text = "expected a price at which the trade costs from 1 to 10^17 minor units"
            raise FileError(text, cell.line, cell.column)
        self.has_read_prices = True
        basis = (
            _show_unit(replace(unit, scale=None))
            if not self._series_unit
            else self._shown_in_series_unit(unit)
        )
        options.summary.note(f"prices of {series} are per {basis}, and paid in {currency}")
        return self._add_to_totals(Amount(minor, currency))

    def likely_series(self, record: Record) -> str:
        """The series to suggest for a row that names none: a commodity that the units of its
        quantity and price fit, or else a security."""
        options = self._options
        texts = [self._table.own_units.get(self._key, "")]
        for key in (self._key, "price", "unit"):
            texts += (self._table.headers.get(key, ""), options.units.get(key, ""))
            if key in record.cells:
                texts.append(record.cells[key].text)
        _, named = replace_units_with_oz(" ".join(texts))

        # Lower is better: the named unit, a convertible unit, a security, any other commodity.
        def rank(series: str) -> int:
            if series not in options.metals:
                return 2
            counted = raw_commodity_unit(options.directory.series[series])
            series_unit = OUNCES if counted == PLAIN_UNITS else counted
            if series_unit in named:
                return 0
            return 1 if any(size_in(series_unit, unit) for unit in named) else 3

        return min(options.directory.series, key=rank, default="SERIES")

    def check_security(self, record: Record) -> None:
        """Raise if a row of securities has only a scaled unit for metal, such as "million g". It is
        unclear whether "million" is meant for the securities too."""
        rest, of_metal = self._stated_units(self._key)
        if not rest and weight_unit(of_metal).multiple != 1:
            cause = "the log has securities too, but units.quantity is only that of metal"
            raise self._question(self._key, cause, record.cells[self._key])

    def for_securities(self, key: str, unit: str) -> dict[str, str]:
        """Return a value for the option ``units`` that sets ``unit`` for securities, and keeps the
        user's unit for metal."""
        of_metal = self._stated_units(key)[1].strip()
        return {key: f"{unit}, {of_metal}" if of_metal else unit}

    def doubt_price(self, cause: str) -> None:
        """Ask the user to state the unit of the metal's prices, unless an option already does."""
        if not self._stated_units("price")[1]:
            question = f"for {self._series_unit or 'ounces'}"
            self._options.doubt(
                cause, question, since=Meanings.strict_files, units=self._for_metal("price")
            )

    def _for_metal(self, key: str) -> dict[str, str]:
        """Return the option ``units`` to suggest: the current commodity's own unit, after any unit
        that the user has stated for securities."""
        unit = _EXAMPLES[key].replace("oz", self._series_unit.removesuffix("s") or "oz")
        rest = self._stated_units(key)[0].strip()
        return {key: f"{rest}, {unit}" if rest and self._has_securities(key) else unit}

    def _has_securities(self, key: str) -> bool:
        """Whether a column may have the quantities or prices of securities too."""
        return key in _MIXED and bool(self._options.directory.series.keys() - self._options.metals)

    def _stated_units(self, key: str) -> tuple[str, str]:
        """Return (unit for securities, unit for metal) as the option ``units`` states them."""
        return _split_units_by_asset(self._options.units.get(key, ""), self._options)

    def _parsed(self, text: str, parse: Callable[[str], WeightUnit] = weight_unit) -> WeightUnit:
        """The unit in a text, as a multiple of the unit of the current row's series."""
        if not self._series_unit:
            return parse(text)
        in_ounces, named = replace_units_with_oz(text)
        unit = parse(in_ounces)
        if unit.ounces is None:
            return unit
        size = size_in(self._series_unit, min(named, default=OUNCES))  # a tola is parsed as ounces
        if size is None or len(named) > 1:
            raise FileError(f"expected {self._series} in {self._series_unit}, got {quoted(text)}")
        return replace(unit, ounces=unit.ounces * size)

    def _is_one_unit(self, text: str) -> bool:
        unit = self._parsed(text)
        return unit.is_clear and unit.ounces is not None

    def _may_convert(self, record: Record) -> bool:
        """Whether a row's quantity is not in its commodity's own unit. A price without a unit could
        then be per either of the two."""
        beside = self._table.figure(record.cells[self._key])[1]
        unit = self._row_unit(record, beside) or self._quantity_unit(record, beside)
        return unit is not None and unit.ounces != 1

    def _shown_in_series_unit(self, unit: WeightUnit) -> str:
        size = (unit.ounces or 1) * unit.factor
        if size == 1:
            return self._series_unit.removesuffix("s")
        return f"{Decimal(size.numerator) / size.denominator:,.6g} {self._series_unit}"

    def _currency(
        self, units: tuple[WeightUnit, ...], cell: CellEntry, code: str, usual: str
    ) -> str:
        """Return a price's currency: the row's ``code``, else one that ``units`` or the table's
        title name, else the ``usual`` one."""
        named = next((unit.currency for unit in units if unit.currency), ())
        if code and named and code not in named:
            text = f"the price is in {named[0]}, but its row's currency is {code}"
            raise FileError(text, cell.line, cell.column)
        if code:
            return code
        named = named or title_currency(self._table, "price", "", usual, asks=True) or (usual,)
        return next(
            (currency for currency in named if currency in self._options.currencies), named[0]
        )

    def _row_unit(self, record: Record, beside: str) -> WeightUnit | None:
        """The unit of weight that a row states for its own quantity."""
        cell = record.cells[self._key]
        text = beside or _text_in_format(cell)
        is_stated = False
        if "unit" in record.cells:
            stated = record.cells["unit"].text
            # The column may instead hold the unit of the cash.
            if is_stated := not is_unit(stated):
                text = f"{text} {stated}".strip()
        unit = self._parsed(text)
        if unit.ounces is None and not is_stated:
            return None
        if not self._is_one_unit(text):
            message = f"{quoted(text)} is not one unit of weight, such as {CHOICES}"
            raise FileError(message, cell.line, cell.column)
        if any(stated_unit.multiple != 1 for stated_unit in self._column_units(self._key, cell)):
            self._doubt_scale(cell)
        return unit

    def _doubt_scale(self, cell: CellEntry) -> None:
        """Doubt a weight with its own unit in a scaled column. The first stands for them all."""
        if not self._has_doubted_scale:
            self._has_doubted_scale = True
            cause = "weights with their own unit don't take the column's scale"
            self._options.doubt_reading(cause, "write such weights in full", [cell.line])

    def _column_units(self, key: str, cell: CellEntry) -> tuple[WeightUnit, WeightUnit]:
        """The units that the option and the header give the metal in a column."""
        name = self._table.headers.get(key, "")
        header = self._parsed(name, header_unit)
        if header.ounces is None and self._is_one_unit(below := self._table.own_units.get(key, "")):
            header = self._parsed(below)
        rest, of_metal = self._stated_units(key)
        if not of_metal:
            return self._parsed(rest), header
        given = self._parsed(of_metal)
        if not given.is_clear:
            raise self._question(key, f"{quoted(of_metal)} is not one unit of weight", cell)
        is_other = header.ounces != given.ounces or header.factor not in (1, given.factor)
        if header.ounces and header.is_clear and is_other:
            text = f"the header {quoted(name)} contradicts units.{key} = {quoted(of_metal)}"
            raise FileError(text, remedy=Remedy.OPTION)
        return given, header

    def _quantity_unit(self, record: Record, beside: str) -> WeightUnit | None:
        """The unit of a quantity whose row names no weight; None if the column doesn't either."""
        cell = record.cells[self._key]
        given, header = self._column_units(self._key, cell)
        if not given.ounces:
            if not header.ounces:
                return None
            if not (header.is_clear and given.is_clear) or MINOR in (header.scale, given.scale):
                if header.ounces == 1:
                    return None  # Ounces are the default; the caller reads the scale as for money.
                name = quoted(self._table.headers[self._key])
                raise self._question(self._key, f"the unit of {name} is unclear", cell)
        in_row = self._parsed(beside)
        if beside and not (in_row.is_clear and in_row.scale):
            message = f"{quoted(beside)} is not a unit of weight, such as {CHOICES}"
            raise FileError(message, cell.line, cell.column)
        if not beside and "unit" in record.cells:
            in_row = self._parsed(record.cells["unit"].text)
        scale = (None if in_row.currency else in_row.scale) or given.scale
        if scale is None and given.factor == 1:
            # A scale with a currency belongs to the securities of a mixed log.
            scale = None if header.currency else header.scale
            if scale is None and not given.ounces:
                scale = self._title_scale(cell)
            if (division := DIVISION.search(cell.format)) and scale == 1000 ** len(division[1]):
                scale = 1  # the scale describes the number as the workbook shows it
        return replace(given, ounces=given.ounces or header.ounces, scale=scale)

    def _title_scale(self, cell: CellEntry) -> int | None:
        """Return the scale that the titles above the table give to weights. If they also name a
        currency, the scale is meant for cash, and None is returned."""
        in_titles = titles(self._table.remarks)
        if in_titles.scales and in_titles.currencies:
            return None
        if in_titles.scales:
            self._doubt("the scale in the title is also applied to the weights", cell)
        return title_scale(self._table, self._key, self._options)

    def _report_assumed_ounces(self, cell: CellEntry) -> None:
        """Warn or raise because a weight has no unit, and would be taken for ounces. If a title
        mentions another unit, that is always an error."""
        for row in self._table.remarks:
            if self._parsed(row.text).ounces not in (None, 1):
                raise self._question(self._key, f"{quoted(row.text)} may give the unit", cell)
        if not self._series_unit:
            self._doubt("weights without a clear unit are taken for fine ounces", cell)
        elif not self._column_units(self._key, cell)[1].is_clear:
            raise self._question(self._key, "the unit in the header is unclear", cell)

    def _doubt(self, cause: str, cell: CellEntry) -> None:
        """Doubt the unit of the weights."""
        known = self._series_unit
        question = f"for {known}" if known else f"name it: {CHOICES}; for ounces"
        if not known and self._has_securities(self._key):
            question = f'write like "{_MIXED[self._key]}" for both securities and metal; {question}'
        self._options.doubt(
            cause,
            question,
            cell.line,
            since=Meanings.strict_weights,
            units=self._for_metal(self._key),
        )

    def _question(self, key: str, cause: str, cell: CellEntry) -> OptionNeeded:
        """Return the error that asks the user to set the option ``units`` for the field ``key``."""
        if self._series_unit:
            text = f"{cause}; for {self._series_unit}"
            return OptionNeeded(text, cell.line, cell.column, units=self._for_metal(key))
        text = f"{cause}; name it: {CHOICES}; for ounces"
        question = OptionNeeded(text, cell.line, cell.column, units=self._for_metal(key))
        if self._has_securities(key):
            question.details.append(f'for both securities and metal, write like "{_MIXED[key]}"')
        return question

    def _round_to_thousandths(
        self, ounces: Fraction, cell: CellEntry, series: str, *, is_converted: bool
    ) -> int:
        """A weight in thousandths of an ounce. Rounding needs the option ``rounding``, unless the
        weight ``is_converted`` from a unit such as grams, which hardly ever gives whole
        thousandths."""
        options = self._options
        exact = Decimal(ounces.numerator * UNITS_PER_OUNCE) / ounces.denominator
        minor = exact.to_integral_value(ROUNDINGS[options.rounding or "half-even"])
        if not 0 < minor <= MAX_AMOUNT:
            unit = self._series_unit or OUNCES
            text = f"expected a weight from 0.001 to 10^14 {unit}, got {quoted(cell.text)}"
            raise FileError(text, cell.line, cell.column)
        if minor != exact:
            if not (is_converted or options.rounding):
                unit = self._series_unit or "ounce"
                text = f"{quoted(cell.text)} is finer than 0.001 {unit}; to round each weight"
                raise OptionNeeded(text, cell.line, cell.column, rounding="half-even")
            count, change = options.summary.rounded.get(series, (0, Decimal(0)))
            change += round((minor - exact) / UNITS_PER_OUNCE, 9)
            options.summary.rounded[series] = count + 1, change
        return int(minor)

    def _add_to_totals(self, amount: Amount) -> str:
        """Add an amount to the file's totals, and write it in scenario notation."""
        totals = self._options.summary.totals
        totals[amount.asset] = totals.get(amount.asset, 0) + amount.minor
        return show_amount(amount, self._options.decimals)


def _with_slash_as_per(cell: CellEntry) -> CellEntry:
    """Spell out the slash of "82.00 EUR/g", which is no valid symbol beside other numbers."""
    if not isinstance(cell.value, str):
        return cell
    return replace(cell, value=re.sub(r"/(?= ?[A-Za-z])", " per ", cell.value))


def _text_in_format(cell: CellEntry) -> str:
    """The text that a workbook shows beside a stored number."""
    return text_in_format(cell.format, cell.value) if isinstance(cell.value, Decimal) else ""


def _show_unit(unit: WeightUnit) -> str:
    if unit.multiple == 1:
        return unit.symbol
    return f"{Decimal(unit.multiple.numerator) / unit.multiple.denominator:,f} {unit.symbol}"
