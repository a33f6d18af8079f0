"""Writes one payment log as a spreadsheet saves it in a locale, and reads it as its user would."""

import csv
import io
import tomllib
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

from babel import Locale
from babel.dates import format_date, format_time
from babel.numbers import format_currency, get_decimal_symbol, get_territory_currencies

from scenarios.files.options import answered
from scenarios.loader import ScenarioErrors
from scenarios.schema import Scenario
from scenarios.syntax.toml_writer import to_inline_toml
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.registers import proposal

PAYMENTS = [
    (datetime.fromisoformat("2027-03-10 00:07"), "north", "south", Decimal(1500)),
    (datetime.fromisoformat("2027-03-10 09:30"), "south", "north", Decimal(20)),
    (datetime.fromisoformat("2027-03-10 12:15"), "north", "south", Decimal(1234567)),
    (datetime.fromisoformat("2027-03-11 14:05"), "south", "north", Decimal(999)),
    (datetime.fromisoformat("2027-04-01 21:45"), "north", "south", Decimal(25000)),
]


def market(folder: Path, currencies: list[str], rows: dict[str, Any], **workload: Any) -> Scenario:
    """A market of two banks with a log, whose file has the options ``rows``."""
    source = f"""
        schema = 6
        name = "local"
        duration = "600h"
        validators = 4
        calendar = {{ start = 2027-03-10, day = "24h" }}
        workload = [{to_inline_toml({"kind": "log", "queue": True, "rows": rows, **workload})}]
        genesis.include = "none"
        genesis.currencies = {to_inline_toml(currencies)}
        genesis.parties = [{{ id = "north", role = "bank" }}, {{ id = "south", role = "bank" }}]
        genesis.accounts = [
          {{ id = "north/cash", owner = "north" }}, {{ id = "south/cash", owner = "south" }},
        ]
    """
    return load_text(source, folder=folder)


def saved(locale: Locale, currency: str, style: str, *, has_one_column: bool) -> bytes:
    """The log as "CSV UTF-8": cells as displayed, and semicolons beside a decimal comma."""
    text = io.StringIO()
    writer = csv.writer(text, delimiter=";" if get_decimal_symbol(locale) == "," else ",")
    when = ["Timestamp"] if has_one_column else ["Date", "Time"]
    writer.writerow([*when, "Sender", "Receiver", "Amount"])
    for moment, payer, payee, amount in PAYMENTS:
        when = [format_date(moment, style, locale), format_time(moment, style, locale=locale)]
        if has_one_column:
            when = [" ".join(when)]
        writer.writerow([*when, payer, payee, format_currency(amount, currency, locale=locale)])
    return text.getvalue().encode("utf-8-sig")


def true_answers(locale: Locale, style: str) -> dict[str, str]:
    """The answers that a user in this locale knows."""
    first = next(it for it in locale.date_formats[style].pattern if it in "dMy")
    return {
        "dates": {"d": "day-first", "M": "month-first", "y": "year-first"}[first],
        "decimal": get_decimal_symbol(locale),
        "time_format": "%H.%M" if style == "short" else "%H.%M.%S",
    }


def read_back(folder: Path, name: str, style: str, *, has_one_column: bool) -> list[tuple]:
    """The payments of the saved log, after at most one round of questions."""
    locale = Locale.parse(name)
    currency = get_territory_currencies(locale.territory, PAYMENTS[0][0].date())[0]
    (folder / "log.csv").write_bytes(saved(locale, currency, style, has_one_column=has_one_column))
    try:
        scenario = market(folder, [currency], {"file": "log.csv"})
    except ScenarioErrors as refusal:
        if proposal(refusal) is None:
            raise
        asked = answered(tomllib.loads(f"it = {proposal(refusal)}")["it"], is_open=True)
        answers = {key: it for key, it in true_answers(locale, style).items() if key in asked}
        scenario = market(folder, [currency], {"file": "log.csv", **answers})
    assert not scenario.warnings
    return [
        (
            datetime.fromisoformat(f"{row.date} {row.time}"),
            row.from_,
            row.to,
            Decimal(row.amount.removesuffix(f" {currency}")),
        )
        for row in scenario.workload[0].rows
    ]
