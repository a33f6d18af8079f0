"""Converts amounts to the chain's main (*home*) currency, at the rates that a scenario states.

A run's totals, such as the value that failed, need this to add up several currencies. An asset
without a stated rate is not converted, and gets a total of its own.
"""

from collections.abc import Iterable, Mapping
from fractions import Fraction
from typing import Final

from chainsim.support.text.amounts import token_decimals
from nodes.ledger.genesis import Genesis
from scenarios.market.exchange_rates import stated_usd_rates
from scenarios.schema import Scenario
from scenarios.values.money import decimal_places_of


class Valuation:
    """One set of rates for a whole run, so that no fault can change what an amount is worth."""

    def __init__(self, scenario: Scenario, genesis: Genesis, currency: str = "") -> None:
        """If ``currency`` is given, it replaces the home currency, and no amount is converted."""
        self.home: Final = currency or genesis.currency
        self.currencies: Final = genesis.currencies
        self._decimals: Final = token_decimals(genesis)
        self.per_usd: Final = {} if currency else stated_usd_rates(scenario.workload, genesis)
        """The units of each convertible currency that a US dollar buys."""

    def unit_of(self, asset: str) -> str:
        """The asset in which amounts of ``asset`` count: the home currency, or else itself."""
        return self.home if asset in self.per_usd else asset

    def worth(self, minor: int, asset: str) -> Fraction:
        """The exact value of an amount, in minor units of ``unit_of(asset)``."""
        if asset not in self.per_usd:
            return Fraction(minor)
        return minor * self._minor_per_usd(self.home) / self._minor_per_usd(asset)

    def total(self, amounts: Mapping[str, int]) -> Fraction:
        """The exact value of amounts by asset, which all count in one unit."""
        return sum((self.worth(minor, asset) for asset, minor in amounts.items()), Fraction())

    def ordered(self, units: Iterable[str]) -> list[str]:
        """The home currency, then other currencies, and then series."""
        return sorted(
            units, key=lambda unit: (unit != self.home, unit not in self.currencies, unit)
        )

    def _minor_per_usd(self, currency: str) -> Fraction:
        """The minor units of a currency that a US dollar buys."""
        scale: int = 10 ** decimal_places_of(currency, self._decimals)
        return self.per_usd[currency] * scale


def rate_in_e4(per_usd: Fraction) -> int | float:
    """A rate times 10,000, as results store it in JSON. A float holds its nine digits exactly."""
    scaled = per_usd * 10_000
    return int(scaled) if scaled.is_integer() else float(scaled)
