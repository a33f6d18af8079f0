"""Reads a log of payments and trades, as an RTGS system or a securities depository exports it.

A workload of the kind ``log`` replays the rows. A row with only an amount is a payment. A row with
a quantity of a *series* (one issue of a bond or metal) is a trade if it also has an amount or
price, and otherwise a delivery free of payment. ``log_columns.py`` describes the columns.

``options`` holds the user's settings for the file, and collects notes in its ``summary``. If the
file is ambiguous, ``OptionNeeded`` tells the user which option to add; its message ends in a clause
such as "if it is clean", which the suggested option completes. ``options.doubt`` raises that error
or, under an old schema, only warns. The ``question_…`` functions may raise it too.
"""

import datetime
from collections import Counter
from decimal import Decimal
from typing import Any, Final

from msgspec.structs import replace

from nodes.ledger.conventions.calendar import is_business_day, next_business_day
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.values.records import MAX_AMOUNT
from scenarios.files import names
from scenarios.files.decoding.sheets import FileError, Remedy, Sheet, words
from scenarios.files.follow_ups import PRICES
from scenarios.files.logs.clock_times import ClockTimes
from scenarios.files.logs.log_columns import COLUMNS, SIDES, read_table
from scenarios.files.logs.log_deadlines import deadline_of, hint_at_deadlines, refuse_bad_deadlines
from scenarios.files.logs.log_parties import Sides, resolve_parties
from scenarios.files.logs.log_priorities import priority_of, urgent_values
from scenarios.files.logs.repeated_rows import check_repeats
from scenarios.files.logs.statements import check_signs
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.quantities.amounts import money
from scenarios.files.quantities.quotes import PERCENT, quote_to_percent_factor, unknown_word
from scenarios.files.quantities.weights import Weights, for_cash, for_securities, without_weights
from scenarios.files.records import CellEntry, Record, Table
from scenarios.files.remedies import convert_records
from scenarios.files.row_totals.totals import refuse_rows_without_time
from scenarios.files.unused import check_unused_columns, refuse_contradictions
from scenarios.support.short_lists import join_capped
from scenarios.tables.meanings import Meanings
from scenarios.values.money import parse_amount


def log(sheets: list[Sheet], options: Reading) -> tuple[list[dict[str, Any]], Table]:
    """Read the ``rows`` of a ``log`` workload. Raises ``FileError``."""
    table = read_table(sheets, options)
    reader = _Reader(table, options)
    refuse_rows_without_time(table, options)
    rows, table = convert_records(table, reader.row, options)
    refuse_bad_deadlines(reader.deadline_errors, table)
    if options.rounding:
        rows, table = _without_zeros(rows, table, options)
    reader.summarise(rows)
    check_repeats(rows, table, options)
    hint_at_deadlines(table, options)
    ids = resolve_parties([row[side] for row in rows for side in SIDES], options)
    if ids:
        for row in rows:
            row.update({side: ids[row[side]] for side in SIDES if row[side] in ids})
    return rows, table


def _without_zeros(
    rows: list[dict[str, Any]], table: Table, options: Reading
) -> tuple[list[dict[str, Any]], Table]:
    """Leave out the payments that are zero after rounding, which the ledger would refuse."""
    pairs = list(zip(rows, table.records, strict=True))
    zeros = {
        record.line
        for row, record in pairs
        if "quantity" not in row and not parse_amount(row["amount"], options.decimals).minor
    }
    if len(zeros) == len(rows):
        text = "all amounts round to zero; give their scale with units, or name a token with more "
        raise FileError(
            f'{text}decimals in defaults = {{ currency = "CODE" }}', remedy=Remedy.STATED
        )
    if not zeros:
        return rows, table
    summary = options.summary
    summary.rows = len(rows) - len(zeros)
    summary.totals = {asset: total for asset, total in summary.totals.items() if total}
    summary.note(f"skipped as zero after rounding: line {join_capped(sorted(zeros))}")
    kept = tuple(record for record in table.records if record.line not in zeros)
    return [row for row, record in pairs if record.line not in zeros], replace(table, records=kept)


class _Reader:
    """Converts the records of one log."""

    def __init__(self, table: Table, options: Reading) -> None:
        self._weights: Final = Weights(table, options)
        table, options = without_weights(table, options)
        self._closed = ClosedDays(weekend=options.weekend)
        if options.weekends == "next-business-day":
            self._closed = ClosedDays(options.directory.genesis.holidays(), options.weekend)
        self._table: Final = table
        self._options: Final = options
        self._directory: Final = options.directory
        self._times: Final = ClockTimes(table, options)
        self._assets: Final[dict[tuple[object, ...], tuple[str, str]]] = {}
        self._earlier: Final[dict[str, list[int]]] = {}
        """Date column -> the lines on which that date is before the day when the row is sent."""
        self.deadline_errors: Final[dict[str, FileError]] = {}
        """Text of an unreadable deadline -> the first error that it caused."""
        self._sides: Final = Sides(table, options)
        refuse_contradictions(table, options, options.currencies[""], "currency", "asset", "unit")
        # If the column "side" (the direction of a row) turned out to be unusable, mark it as
        # unread. ``check_unused_columns`` then asks the user about it, like about any other unread
        # column.
        if (
            "side" in table.headers
            and not self._sides.has_sides
            and (sides := table.column("side"))
        ):
            table.unread[sides[0].column - 1] = table.headers["side"]
        check_unused_columns(table, COLUMNS, options)
        names.refuse_unknown_assets(table, options)
        check_signs(table, options)
        self._urgent: Final = urgent_values(table, options)
        word = unknown_word(table.units.get("price", ""), {*PERCENT, "clean", "dirty"})
        self._price_doubt: Final = f'unknown unit "{word}" of the price' if word else ""
        """The problem with the unit in the price column's header; empty if there is none."""
        # In a scenario with metals, the advice depends on the row's asset, so it is given later.
        if not options.metals:
            self._report_unclear_price()

    def _report_unclear_price(self) -> None:
        if self._price_doubt:
            units = self._weights.for_securities("price", "clean per 100")
            self._options.doubt(
                self._price_doubt,
                f"{PRICES}; for example",
                since=Meanings.strict_files,
                units=units,
            )

    def row(self, record: Record) -> dict[str, Any]:
        """Convert a record to a row of the workload. Raises ``FileError``."""
        row = self._time_fields(record) | self._amount_fields(record)
        reference = record.cells.get("reference")
        row["reference"] = reference.text if reference else f"line {record.line}"
        row["from"], row["to"] = self._sides.parties(
            record, has_securities="quantity" in row, is_trade=_kind(row) == "trades"
        )
        if priority_of(record) in self._urgent:
            if _kind(row) == "payments":
                row["urgent"] = True
            else:
                self._options.summary.note("the priority of trades and deliveries has no effect")
        if cell := deadline_of(record, self._options):
            if _kind(row) == "payments":
                row |= self._deadline(cell, record, row)
            else:
                self._options.summary.warn("the deadline of trades and deliveries has no effect")
        return row

    def _deadline(self, cell: CellEntry, record: Record, row: dict[str, Any]) -> dict[str, Any]:
        """The fields for the deadline of a payment, whose other fields are in ``row``."""
        sent = row.get("settlement_date") or row.get("date") or self._options.first_day
        try:
            day, clock = self._times.deadline(cell, sent, record.cells.get("zone"))
        except FileError as error:
            if error.remedy is Remedy.STATED or self._options.unreadable:
                raise
            self.deadline_errors.setdefault(record.cells["deadline"].text, error)
            return {}
        if day is None:
            return {"deadline": _clock_text(clock)}
        self._options.require_near(day, record.line)
        return {"deadline": _clock_text(clock), "deadline_date": self._roll_to_business_day(day)}

    def _time_fields(self, record: Record) -> dict[str, Any]:
        """Returns a row's fields ``time`` and, if the log has them, ``date`` and
        ``settlement_date``."""
        # ``stated`` is from the date column, ``due`` from the settlement date column, and ``day``
        # is the day on which the row is sent.
        cells, times = record.cells, self._times
        stated, due = (
            times.day(cells[key]) if key in cells else None for key in ("date", "settlement_date")
        )
        day, clock = times.moment(record.required("time"), stated or due, cells.get("zone"))
        for date in filter(None, (day, stated, due)):
            self._options.require_near(date, record.line)
        if day and min(stated or day, due or day) < day:
            key = "settlement_date" if due and due < day else "date"
            self._earlier.setdefault(key, []).append(record.line)
        if day and (moved := self._roll_to_business_day(day)) != day:
            kind = "weekends" if day.weekday() in self._closed.weekend else "holidays"
            day = moved
            clock = datetime.time()
            self._options.summary.note(f"rows on {kind} are sent as the next {day:%A} begins")
        when: dict[str, Any] = {"time": _clock_text(clock)}
        if day is not None:
            when["date"] = day
            # A row that is sent in the evening may state the next business day as its date.
            due = due or (stated if times.had_date else None)
            if due and due > day:
                when["settlement_date"] = self._roll_to_business_day(due)
                if when["settlement_date"] != due:
                    self._options.summary.note("settlement dates on closed days are moved forward")
        return when

    def _roll_to_business_day(self, day: datetime.date) -> datetime.date:
        """Moves a closed day to the next business day, if the option ``weekends`` asks for that."""
        if not self._options.weekends or is_business_day(day, self._closed):
            return day
        return next_business_day(day, self._closed)

    def _amount_fields(self, record: Record) -> dict[str, Any]:
        """Returns a row's fields for its amount, quantity and price, as far as it has them."""
        table, options, cells = self._table, self._options, record.cells
        series, code = self._asset(record)
        if "quantity" not in cells:
            if series and "quantity" not in table.headers:
                text = (
                    f"the row names {series}, but no column has its quantity; if the amount is that"
                )
                remedy: dict[str, Any] = {"defaults": {"amount": "0"}}
                remedy = {} if "price" in table.headers else remedy
                header = table.headers.get("amount", "Nominal")
                raise OptionNeeded(text, record.line, columns={"quantity": header}, **remedy)
            paid = money(table, record, options, "amount", code)
            if not options.rounding:
                _check_positive(paid, cells["amount"], options)
            return {"amount": paid}
        if not series:
            first = self._weights.likely_series(record)
            text = f"no column `asset` names the security of this quantity; if it is {first}"
            raise OptionNeeded(text, record.line, defaults={"asset": first})
        if series in options.metals:
            return self._metal_fields(record, series, code)
        self._weights.check_security(record)
        record = for_securities(record)
        what: dict[str, Any] = {"quantity": money(table, record, options, "quantity", series)}
        _check_positive(what["quantity"], cells["quantity"], options)
        series_currency = options.currencies.get(series, "")
        if "amount" in cells:
            cash = money(table, record, options, "amount", code, series_currency)
            if parse_amount(cash, options.decimals).minor:
                what["amount"] = cash
                self._check_quantity(what, series_currency, record)
        elif "price" in cells:
            if code not in ("", series_currency):
                raise FileError(
                    f"the row is in {code}, but {series} is in {series_currency}", record.line
                )
            what |= self._price(cells["price"], series)
        return what

    def _metal_fields(self, record: Record, series: str, code: str) -> dict[str, Any]:
        """The quantity of a row of metal, and its cash unless it is free of payment."""
        options = self._options
        quantity, ounces = self._weights.quantity(record, series)
        _check_positive(quantity, record.cells["quantity"], options)
        what = {"quantity": quantity}
        if "amount" in record.cells:
            series_currency = options.currencies[series]
            cash = money(
                self._table, for_cash(record, options), options, "amount", code, series_currency
            )
            if parse_amount(cash, options.decimals).minor:
                what["amount"] = cash
        elif "price" in record.cells:
            if self._price_doubt:
                self._weights.doubt_price(self._price_doubt)
            what["amount"] = self._weights.cost(record, ounces, series, code)
        return what

    def _asset(self, record: Record) -> tuple[str, str]:
        """A row's series and currency; each is empty if the row doesn't name it."""
        cells = {field: record.cells[field] for field in names.ASSET_KEYS if field in record.cells}
        key = tuple(cell.value for cell in cells.values())
        if key not in self._assets:
            self._assets[key] = names.series_and_currency(cells, record.line, self._options)
        return self._assets[key]

    def _check_quantity(self, what: dict[str, Any], currency: str, record: Record) -> None:
        """Refuse a trade whose cost suggests that its quantity counts bonds, not face value."""
        cash = parse_amount(what["amount"], self._options.decimals)
        face = parse_amount(what["quantity"], self._options.decimals)
        if cash.asset != currency or "quantity" in self._options.units:
            return
        if cash.minor > 5 * face.minor > 0:  # no bond costs five times its face value
            # Suggest the power of ten that is nearest to the ratio of cost to quantity.
            scale = 10 ** (Decimal(3 * cash.minor) / face.minor).adjusted()
            text = (
                f"the trade costs {cash.minor // face.minor:,} times its quantity, which is read "
            )
            text += 'as face value; to keep it, as for shares, write "ones"; '
            text += f"if it counts bonds of {scale:,}"
            units = self._weights.for_securities("quantity", str(scale))
            raise OptionNeeded(text, record.line, units=units)

    def _price(self, cell: CellEntry, series: str) -> dict[str, Decimal]:
        """A row's clean or dirty price, converted to a price per 100 of face value."""
        table, options = self._table, self._options
        self._report_unclear_price()
        unit, header = table.units.get("price", ""), words(table.headers.get("price", ""))
        counted = options.units.get("quantity", "")
        factor = quote_to_percent_factor(unit, counted) or quote_to_percent_factor(header, counted)
        kinds = [kind for kind in ("clean", "dirty") if kind in f"{unit} {header}"]
        if not kinds and factor and self._directory.series[series].get("instrument") == "bill":
            kinds = ["dirty"]  # no interest accrues
        if len(kinds) != 1:
            text = f"{PRICES}; if it is clean, and per 100"
            units = self._weights.for_securities("price", "clean per 100")
            raise OptionNeeded(text, cell.line, cell.column, units=units)
        price, beside = table.figure(cell)
        if not PERCENT.issuperset(words(beside).split()):
            cause = f'the unit "{beside}" beside a price is not understood'
            question = "remove it and state units.price or, to leave the row out"
            options.doubt(cause, question, cell.line, since=Meanings.strict_units, skip=[cell.line])
        if price <= 0:
            raise FileError("expected a price above zero", cell.line, cell.column)
        if factor is None:
            options.summary.note("default: prices are per 100 of face value")
            if not 2 <= price <= 300:
                cause = "a price is far from 100, but is taken to be per 100 of face value"
                question = f"{PRICES}; if it is per unit"
                units = self._weights.for_securities("price", f"{kinds[0]} per unit")
                options.doubt(cause, question, cell.line, since=Meanings.strict_files, units=units)
        return {f"{kinds[0]}_price": price * (factor or 1)}

    def summarise(self, rows: list[dict[str, Any]]) -> None:
        """Add the notes and warnings about the whole log to the file's summary."""
        summary, headers = self._options.summary, self._table.headers
        if self._times.has_dates_only:
            summary.note(f'"{headers["time"]}" has no times, so rows are sent as their day begins')
        for key, lines in self._earlier.items():
            text = f'"{headers.get(key, key)}" is before the day on which the row is sent'
            # Rows sent at night often carry the previous business date, which deserves only a note.
            # But a settlement date in the past can't be met, so that gets a warning.
            report = summary.warn if key == "settlement_date" else summary.note
            report(f"{text}, and has no effect, on line {join_capped(lines)}")
        kinds = Counter(map(_kind, rows))
        summary.note(", ".join(f"{kind}: {count:,}" for kind, count in kinds.items()))
        if self._options.urgent:
            summary.note(f"urgent payments: {sum('urgent' in row for row in rows):,}")
        if "deadline" in headers:
            summary.note(f"payments with a deadline: {sum('deadline' in row for row in rows):,}")
        if self._sides.direction:
            summary.note(self._sides.direction)
        first, last = (
            pick((str(row.get("date", "")), row["time"]) for row in rows) for pick in (min, max)
        )
        summary.note(f"from {' '.join(first).strip()} to {' '.join(last).strip()}")
        self._times.check_shifts()
        self._times.report_assumed_zones(has_dates=all("date" in row for row in rows))
        if self._times.remark:
            summary.note(self._times.remark)
        is_priced = any("clean_price" in row or "dirty_price" in row for row in rows)
        if "price" in headers and not (is_priced or self._weights.has_read_prices):
            summary.ignored.append(headers["price"])
        if is_priced:
            trades = "securities" if self._weights.has_read_prices else "trades"
            summary.note(f"the cash of {trades} with a price is computed, and is not in the total")


def _clock_text(clock: datetime.time) -> str:
    return clock.isoformat().rstrip("0") if clock.microsecond else clock.isoformat()


def _kind(row: dict[str, Any]) -> str:
    if "quantity" not in row:
        return "payments"
    is_paid = row.keys() & {"amount", "clean_price", "dirty_price"}
    return "trades" if is_paid else "deliveries free of payment"


def _check_positive(amount: str, cell: CellEntry, options: Reading) -> None:
    if not 0 < parse_amount(amount, options.decimals).minor <= MAX_AMOUNT:
        text = "expected an amount above zero, of at most 10^17 minor units"
        raise FileError(text, cell.line, cell.column)
