"""Converts amounts to the home currency, at the exchange rates that a scenario states."""

from __future__ import annotations

from fractions import Fraction
from typing import Final

from chainsim.text.amounts import tokens_of
from nodes.ledger.currencies import USD
from nodes.ledger.genesis import Genesis
from scenarios.genesis_spec import rates_per_usd
from scenarios.schema import Scenario
from scenarios.units import places_of, ten_thousandths
from scenarios.workload.days import Days

PAR_E4: Final = 10_000


class Valuation:
    """One set of rates for a whole run, so that no fault can change what an amount is worth.

    They are the first rates of the ``days`` workload or, for other currencies, the last in genesis.
    """

    def __init__(self, scenario: Scenario, genesis: Genesis) -> None:
        self.home: Final = genesis.currency
        self._decimals: Final = tokens_of(genesis)
        fixings = sorted(genesis.fx_fixes, key=lambda it: it.date)
        rates = {it.currency or self.home: it.rate_e4 for it in fixings}
        for days in (it for it in scenario.workload if isinstance(it, Days)):
            stated = rates_per_usd(days.pkr_per_usd, days.per_usd)
            rates |= {code: ten_thousandths(rate) for code, rate in stated}
        self.per_usd_e4: Final = rates | {USD: PAR_E4} if self.home in (*rates, USD) else {}
        """The units of each convertible currency for a US dollar, in 10^-4."""

    def unit_of(self, asset: str) -> str:
        """The asset in which amounts of ``asset`` count: the home currency, or else itself."""
        return self.home if asset in self.per_usd_e4 else asset

    def worth(self, minor: int, asset: str) -> Fraction:
        """The exact value of an amount, in minor units of ``unit_of(asset)``."""
        if asset not in self.per_usd_e4:
            return Fraction(minor)
        return Fraction(minor * self._per_usd(self.home), self._per_usd(asset))

    def _per_usd(self, currency: str) -> int:
        scale: int = 10 ** places_of(currency, self._decimals)
        return self.per_usd_e4[currency] * scale
