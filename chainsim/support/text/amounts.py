"""Finds the units of a chain's assets, with which the ledger's ``currencies`` formats them."""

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

__all__ = ["OUNCES", "Units", "amount", "genesis_units", "scenario_units", "tokens_of", "unit_of"]


def unit_of(series: Series | SeriesDefine) -> str:
    """The unit of a series' quantities: the currency of its face value, or a commodity's unit."""
    return commodity_unit(series.metal, series.unit) or series.currency


def tokens_of(genesis: Genesis) -> Decimals:
    """The decimal places of every token of a chain, including those in whole units."""
    return _tokens(genesis.currencies, dict(genesis.decimals))


def _tokens(currencies: Iterable[str], stated: Decimals) -> Decimals:
    return {code: stated.get(code, 0) for code in currencies if code not in CURRENCIES}


def genesis_units(genesis: Genesis) -> Units:
    """The units of the assets that exist when a chain begins."""
    return Units({it.id: unit_of(it) for it in genesis.series}, tokens_of(genesis))


def scenario_units(scenario: Scenario) -> Units:
    """The units of the assets of a scenario's genesis, and of the series that its workloads
    define. As on the ledger, the first definition of a series counts."""
    from scenarios.market.genesis import decimals_of, home_currency
    from scenarios.market.genesis_merge import merged
    from scenarios.market.genesis_series import series_currency
    from scenarios.values.commodity_units import unit_named

    spec, keys = merged(scenario), Keys(scenario.seed, "fast")
    home = home_currency(spec)
    series = {
        it.id: commodity_unit(it.metal or "", unit_named(it.unit)) or series_currency(it, home)
        for it in spec.series
    }
    defined = (it for workload in scenario.workload for it in workload.definitions(keys))
    for it in sorted(defined, key=lambda it: it.at_us):
        series.setdefault(it.series.id, unit_of(it.series))
    return Units(series, _tokens(spec.currencies or (), decimals_of(scenario)))
