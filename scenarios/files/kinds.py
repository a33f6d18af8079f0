"""The reader (``KINDS``) and the options (``OPTIONS``) of each kind of data file.

A reader converts a file's sheets to the value that the scenario could have stated inline. Most
readers have modules of their own; that of *steps*, a script with one transaction in each row, is
here. Amounts in files, including face values, are in major currency units such as rupees.
"""

import datetime
import re
from collections.abc import Callable
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from scenarios.files import matrix, names, table
from scenarios.files.bids import bids
from scenarios.files.calendars.holidays import Days, holidays
from scenarios.files.decoding.sheets import Sheet
from scenarios.files.header import Column, find
from scenarios.files.holdings.balances import balances
from scenarios.files.holdings.opening_metal import refuse_metal_holdings
from scenarios.files.holdings.participant_columns import is_participant_list
from scenarios.files.holdings.participants import read_participants
from scenarios.files.logs.log import log
from scenarios.files.options import OF_TABLES, Reading
from scenarios.files.prices.values import price_fields
from scenarios.files.quantities.amounts import money
from scenarios.files.quantities.money_words import MONEY
from scenarios.files.quantities.weights import Weights, weight_words
from scenarios.files.records import NIL, CellEntry, Record, Table
from scenarios.files.remedies import convert_records
from scenarios.files.unused import check_unused_columns
from scenarios.syntax.united_kingdom import rewrite_uk
from scenarios.workload.bodies import from_cells


class Place(msgspec.Struct, frozen=True, gc=False):
    """An item's position in a data file: its line, and each field's column (from 1)."""

    line: int
    columns: dict[str, int] = {}


class Content(msgspec.Struct, frozen=True):
    """The scenario value read from a data file, and the position of each item."""

    value: Any
    places: tuple[Place, ...] = ()


def _build_content(rows: list[dict[str, Any]], parsed: Table) -> Content:
    columns = (
        {key: cell.column for key, cell in record.cells.items()} for record in parsed.records
    )
    return Content(rows, tuple(map(Place, (record.line for record in parsed.records), columns)))


def _read_parties(sheets: list[Sheet], options: Reading) -> Content:
    with refuse_metal_holdings(sheets, options):
        return _build_content(*read_participants(sheets, options))


def _read_balances(sheets: list[Sheet], options: Reading) -> Content:
    if is_participant_list(sheets, options):
        return _read_parties(sheets, options)
    with refuse_metal_holdings(sheets, options):
        return _build_content(*balances(sheets, options))


def _read_prices(sheets: list[Sheet], options: Reading) -> Content:
    fields, lines = price_fields(sheets, options)
    return Content(fields, tuple(map(Place, lines)))


def _read_log(sheets: list[Sheet], options: Reading) -> Content:
    rows, parsed = log(sheets, options)
    columns = {key: cell.column for key, cell in parsed.records[0].cells.items()}
    return Content(rows, tuple(Place(record.line, columns) for record in parsed.records))


_TIMES: Final = frozenset(("us", "ms", "s", "sec", "seconds", "m", "min", "minutes", "h"))
_STEP_COLUMNS: Final = (
    Column("at", ("at", "time", "offset"), numeric=True, units=_TIMES),
    Column("from", ("from", "sender", "party")),
    Column("tx", ("tx", "type", "transaction", "transaction type")),
    Column("expect_code", ("expect code", "code", "expected code"), required=False),
    Column("cosigners", ("cosigners", "cosigner"), required=False),
    Column("via", ("via",), required=False),
    Column("amount", ("amount",), required=False, numeric=True, units=MONEY),
    Column("currency", ("currency", "ccy", "asset"), required=False),
)


def _read_steps(sheets: list[Sheet], options: Reading) -> Content:
    """Read a script of steps. Columns beyond ``_STEP_COLUMNS`` are fields of the transactions."""
    columns: tuple[Column, ...] = _STEP_COLUMNS
    if options.metals:
        columns = tuple(
            replace(column, units=MONEY | weight_words(options))
            if column.key == "amount"
            else column
            for column in columns
        )
    header = find(sheets, columns, options, rest=True)
    parsed = table.read(header, columns, options)
    unused: dict[str, None] = {}
    steps, kept = convert_records(
        parsed, lambda record: _row_to_step(parsed, record, options, unused), options
    )
    # Columns that name no field of their transaction count as unread, so the user hears of them.
    parsed.unread.update(
        {n: parsed.headers[k] for n, (k, _) in header.places.items() if k in unused}
    )
    check_unused_columns(parsed, (), options)
    return _build_content(steps, kept)


_SHORT: Final = {"sec": "s", "seconds": "s", "min": "m", "minutes": "m"}
_DATE_OR_SUM: Final = re.compile(r"\d{4}-\d\d-|[\d.]+ ?(ms|s|m|min|h|d|y) ?\d")
"""Matches the start of a date or of a duration with several units, like "1h30m"."""
_ID: Final = re.compile(r"\d+(/\D|$)")
"""Matches a number that may name a party or an account, like "123" or "123/cash"."""


def _row_to_step(
    parsed: Table, record: Record, options: Reading, unused: dict[str, None]
) -> dict[str, Any]:
    """Convert a row to a step. The keys of cells that match no field of its transaction are added
    to ``unused``, which serves as an ordered set."""
    cells = record.cells
    at = record.required("at")
    step: dict[str, Any] = {"at": at.value}
    if isinstance(at.value, datetime.date):  # a workbook's cell at midnight
        step["at"] = f"{at.value}T00:00:00"
    elif not _DATE_OR_SUM.match(str(at.value)):
        number, unit = parsed.number(at)
        unit = unit or parsed.units.get("at", "")
        step["at"] = f"{number:f}{_SHORT.get(unit, unit)}"
    step["from"] = names.renamed(record.required("from"), options)
    step["tx"] = _upper_snake_case(record.required("tx"))
    if "expect_code" in cells:
        step["expect_code"] = _upper_snake_case(cells["expect_code"])
    if "cosigners" in cells:
        step["cosigners"] = re.findall(r"[^\s,;|]+", str(cells["cosigners"].value))
    if "via" in cells:
        step["via"] = cells["via"].text
    plain = {key: cell.value for key, cell in cells.items() if key not in _OF_STEP}
    plain |= {
        key: names.renamed(cells[key], options) for key in plain if _ID.match(cells[key].text)
    }
    rewrite_uk(plain)
    if "amount" in cells:
        asset = str(cells["currency"].value) if "currency" in cells else ""
        is_metal = asset in options.metals and cells["amount"].value not in NIL
        if is_metal and (weighed := Weights(parsed, options, "amount").weighed(record, asset)):
            plain["amount"], _ = weighed
            plain.pop("unit", None)  # it belongs to the weight, and is no field of the body
        else:
            plain["amount"] = money(parsed, record, options, "amount", asset)
    step["body"], left = from_cells(step["tx"], plain)
    unused.update(dict.fromkeys(left))
    return step


def _upper_snake_case(cell: CellEntry) -> str:
    """Normalise a cell to upper snake case, such as E_FREE_BAL."""
    return "_".join(re.findall(r"[^\s_-]+", str(cell.value))).upper()


_OF_STEP: Final = ("at", "from", "tx", "expect_code", "cosigners", "via", "currency")
"""The columns that are not passed on as fields of the transaction's body."""


def holiday_content(days: Days, options: Reading) -> Content:
    """Wrap holiday dates as the ``Content`` of a data file. Raises ``FileError``."""
    for day, line in days:
        options.require_near(day, line)
    return Content([day for day, _ in days], tuple(Place(line) for _, line in days))


KINDS: Final[dict[str, Callable[[list[Sheet], Reading], Content]]] = {
    "bids": lambda sheets, options: _build_content(*bids(sheets, options)),
    "balances": _read_balances,
    "parties": _read_parties,
    "steps": _read_steps,
    "log": _read_log,
    "calendar": lambda sheets, options: holiday_content(holidays(sheets, options), options),
    "prices": _read_prices,
    "latency": lambda sheets, options: Content(matrix.latencies(sheets, options)),
}

_OF_AMOUNTS: Final = (*OF_TABLES, "decimal", "units", "rounding", "implied_decimals")
_OF_LOGS: Final = ("names", "dates", "timezone", "time_format", "negative", "weekends", "urgent")
OPTIONS: Final = {
    "bids": (*_OF_AMOUNTS, "names"),
    "balances": (*_OF_AMOUNTS, "names"),
    "parties": (*_OF_AMOUNTS, "names"),
    "steps": (*_OF_AMOUNTS, "names"),
    "log": (*_OF_AMOUNTS, *_OF_LOGS),
    "calendar": (*OF_TABLES, "dates", "ends"),
    "prices": (*(name for name in OF_TABLES if name != "defaults"), "decimal", "dates"),
    "latency": matrix.OPTIONS,
}
"""The options that have an effect on each kind of table."""
