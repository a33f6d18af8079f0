"""Reads a scenario's genesis straight from its parsed TOML (the *document*), before validation.

The loader needs currencies, series and holidays early, in order to understand amounts, dates and
data files. Values that the document leaves out come from the shipped genesis that it includes.
"""

import tomllib
from contextlib import suppress
from datetime import date
from decimal import Decimal
from functools import cache
from typing import Final

from nodes.ledger.conventions.currencies import CURRENCIES, OUNCES, PKR, commodity_unit
from scenarios.support.data_files import data_names, data_text, shipped_calendars, shipped_holidays
from scenarios.syntax.minor_units import token_decimals
from scenarios.syntax.raw import Raw, named_tables, table_at, tables
from scenarios.tables.genesis_spec import GenesisSpec
from scenarios.values.commodity_units import unit_named
from scenarios.values.money import decimal_places_of


def raw_commodity_unit(series: Raw) -> str:
    """The unit of a commodity's table, in the plural; empty for any other series."""
    return commodity_unit(str(series.get("metal") or ""), unit_named(series.get("unit")))


@cache
def _included_genesis(name: str) -> Raw:
    if name not in data_names("genesis-", ".toml"):
        return {}
    return tomllib.loads(data_text(f"genesis-{name}.toml"), parse_float=Decimal)


class RawGenesis:
    """The ``genesis`` table of a document, laid over the genesis that it includes."""

    def __init__(self, document: Raw) -> None:
        self._document: Final = document
        self._own: Final = table_at(document, "genesis")
        self._base: Final = _included_genesis(str(self._own.get("include", GenesisSpec().include)))
        codes = self._own.get("currencies", self._base.get("currencies"))
        self.currencies: Final = [str(code) for code in codes] if isinstance(codes, list) else [PKR]
        self.home: Final = next(iter(self.currencies), PKR) if PKR not in self.currencies else PKR
        self.has_country: Final = "country" in self._own
        """Whether the scenario gives a country to the parties that state none."""

    @property
    def included_cities(self) -> list[str]:
        """The cities of the parties of the included genesis."""
        return [party["city"] for party in tables(self._base, "parties") if "city" in party]

    def holidays(self) -> frozenset[date]:
        """The valid dates of the calendar, once its files have been read."""
        calendar = self._own.get("calendar", self._base.get("calendar"))
        if isinstance(calendar, str) and calendar in shipped_calendars():
            return frozenset(shipped_holidays(calendar))
        days = set()
        if isinstance(calendar, list):
            for entry in calendar:
                with suppress(ValueError):  # reported by the validation
                    days.add(date.fromisoformat(str(entry)))
        return frozenset(days)

    def merged(self, field: str) -> dict[str, Raw]:
        """The tables of an array such as ``parties``, by id."""
        by_id: dict[str, Raw] = {}
        for item in (*named_tables(self._base, field), *named_tables(self._own, field)):
            by_id[item["id"]] = by_id.get(item["id"], {}) | item
        return by_id

    def currency_of(self, series: Raw, default: str = "") -> str:
        """The stated currency of a series, or else that of its denomination."""
        unit = str(series.get("denomination")).rpartition(" ")[2]
        is_currency = (unit in CURRENCIES or unit in self.currencies) and unit != series.get("id")
        return str(series.get("currency", unit if is_currency else default or self.home))

    def series_units(self) -> dict[str, str]:
        """The currency, or commodity's unit, of each series of the genesis or a script."""
        steps = (
            step for load in tables(self._document, "workload") for step in tables(load, "steps")
        )
        bodies = (step.get("body") for step in steps if step.get("tx") == "SERIES_DEFINE")
        series = [(body, PKR) for body in bodies if isinstance(body, dict)]
        series += [(table, self.home) for table in self.merged("series").values()]
        return {
            str(table.get("id")): raw_commodity_unit(table) or self.currency_of(table, default)
            for table, default in series
        }

    def precious_series(self) -> set[str]:
        """The series of the genesis that are a precious metal, in whatever unit."""
        metals = {id_: str(table.get("metal")) for id_, table in self.merged("series").items()}
        return {id_ for id_, metal in metals.items() if commodity_unit(metal, None) == OUNCES}

    def series_places(self) -> dict[str, int]:
        """The decimal places of each series: those of its currency, or of a commodity's unit."""
        tokens = token_decimals(self._own)
        return {
            id_: decimal_places_of(unit, tokens)
            for id_, unit in self.series_units().items()
            if id_ not in self.currencies
        }
