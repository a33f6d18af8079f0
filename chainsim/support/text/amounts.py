"""Collects the ``Units`` of a chain's assets, which are needed to display amounts.

The ledger stores amounts as integers in minor units, such as cents. An asset is a real currency, a
*token* (a currency that the scenario makes up, with its own decimal places) or a *series* (one
issue of a bond, bill or commodity). ``Units`` has each series' unit and each token's decimal
places.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from nodes.ledger.conventions.currencies import CURRENCIES, OUNCES, Units, amount, commodity_unit
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import SeriesDefine
from nodes.ledger.values.records import Series
from scenarios.support.keys import Keys
from scenarios.values.money import Decimals

if TYPE_CHECKING:
    from scenarios.schema import Scenario

__all__ = [
    "OUNCES",
    "Units",
    "amount",
    "genesis_units",
    "scenario_units",
    "token_decimals",
    "unit_of",
]


def unit_of(series: Series | SeriesDefine) -> str:
    """The unit of a series' quantities: the currency of its face value, or a commodity's unit."""
    return commodity_unit(series.metal, series.unit) or series.currency


def token_decimals(genesis: Genesis) -> Decimals:
    """The decimal places of every token of a chain, including those in whole units."""
    return _decimals_by_token(genesis.currencies, dict(genesis.decimals))


def _decimals_by_token(currencies: Iterable[str], stated: Decimals) -> Decimals:
    return {code: stated.get(code, 0) for code in currencies if code not in CURRENCIES}


def genesis_units(genesis: Genesis) -> Units:
    """The units of the assets that exist when a chain begins."""
    return Units({series.id: unit_of(series) for series in genesis.series}, token_decimals(genesis))


def scenario_units(scenario: Scenario) -> Units:
    """The units of the assets of a scenario's genesis, and of the series that its workloads
    define. As on the ledger, the first definition of a series counts."""
    from scenarios.market.genesis import decimals_of, home_currency
    from scenarios.market.genesis_merge import merged_genesis
    from scenarios.market.genesis_series import series_currency
    from scenarios.values.commodity_units import unit_named

    spec, keys = merged_genesis(scenario), Keys(scenario.seed, "fast")
    home = home_currency(spec)
    series = {}
    for entry in spec.series:
        unit = commodity_unit(entry.metal or "", unit_named(entry.unit))
        series[entry.id] = unit or series_currency(entry, home)
    defined = (item for workload in scenario.workload for item in workload.definitions(keys))
    for definition in sorted(defined, key=lambda item: item.at_us):
        series.setdefault(definition.series.id, unit_of(definition.series))
    return Units(series, _decimals_by_token(spec.currencies or (), decimals_of(scenario)))
