"""Explains a peak of the market value above the *cap*, the limit on all tokens.

The ledger counts a token at the price and exchange rate of its issue, and keeps that count within
the cap. A token's *excess* is its market value minus that count, and is negative if it has fallen.
The excesses are taken at one moment, so they add up to the excess of the whole peak. A *part* is a
tiny fraction of a US cent.
"""

from collections import Counter
from collections.abc import Mapping
from fractions import Fraction
from typing import Final, NamedTuple

from chainsim.checks.money.books import Books
from chainsim.checks.money.rates import full_rate_e4
from nodes.ledger.compliance.programme import changes_of_use
from nodes.ledger.outcomes.current_prices import CurrentPrices
from nodes.ledger.values.cap_parts import PARTS_PER_CENT
from nodes.ledger.values.contract_records import data_by_name
from nodes.ledger.values.receipts import Receipt


class PeakCauses(NamedTuple):
    """The fields ``causes`` and ``currencies`` of an ``AboveCap``, and the peak in US cents."""

    peak_cents: int
    excesses: dict[str, int]
    currencies: dict[str, str]


class CapExcess:
    """Keeps the tokens' excesses at the highest market value above the cap."""

    def __init__(self, books: Books, prices: CurrentPrices) -> None:
        """``books`` is the checks' own copy of the ledger's state, before the first block. The
        caller keeps ``prices`` up to date."""
        self._books: Final = books
        self._prices: Final = prices
        self._cap_cents: Final = books.policies.programme_cap_cents
        self._parts: Final = Counter[str]()
        """Each token's use of the cap."""
        self._local_parts: Final = Counter[str]()
        """The same in the token's own currency, at the exchange rate of each issue."""
        rates_e4 = {
            (balance.account, balance.asset): full_rate_e4(rate_e4, balance.exact_fx_rate)
            for balance in books.genesis.balances
            if (rate_e4 := balance.fx_rate_e4)
        }
        for (account, series), cents in books.cents.items():
            per_usd = Fraction(rates_e4.get((account, series), 0)) / 10_000
            self._count(series, int(cents * PARTS_PER_CENT), per_usd)
        self._peak = PeakCauses(self._cap_cents or 0, {}, {})

    def on_supply_change(self, receipt: Receipt) -> None:
        """Follows the ledger's count through an issue or a redemption."""
        series = next((id_ for id_, _ in receipt.minted if id_ in self._books.securities), None)
        if series is not None:
            changes = changes_of_use(data_by_name(receipt.data), series, self._parts.total())
            for token, parts in changes.items():
                self._count(token, parts, self._prices.per_usd(self._currency(token)))

    def on_values(self, values: Mapping[str, int]) -> None:
        """Takes account of the tokens' market values after a whole change, in US cents."""
        self._peak = self.causes(values)

    def causes(self, latest_values: Mapping[str, int]) -> PeakCauses:
        """The causes of the peak so far. ``latest_values`` are not kept, because further fixings
        may belong to their change."""
        total = sum(latest_values.values())
        if self._cap_cents is None or total <= self._peak.peak_cents:
            return self._peak
        excesses, currencies = Counter[str](), {}
        for token, cents in sorted(latest_values.items()):
            # Rounding the count down leaves an excess even if the cap is exceeded by a single cent.
            if excess := cents - self._parts[token] // PARTS_PER_CENT:
                excesses[token] = excess
                if self._excess_from_rate(token) / excess > Fraction(1, 2):
                    currencies[token] = self._currency(token)
        return PeakCauses(total, dict(excesses.most_common()), currencies)

    def _count(self, token: str, parts: int, per_usd: Fraction | None) -> None:
        """Adds an issue at the rate ``per_usd`` to the counts. A redemption, with negative
        ``parts``, lowers both counts by the same share."""
        if parts > 0:
            self._local_parts[token] += round(parts * (per_usd or 0))
        elif counted := self._parts[token]:
            self._local_parts[token] += self._local_parts[token] * parts // counted
        self._parts[token] += parts

    def _currency(self, token: str) -> str:
        """A bond's own currency; the home currency for a commodity."""
        series = self._books.securities[token].terms
        return self._books.genesis.currency if series.metal else series.currency

    def _excess_from_rate(self, token: str) -> Fraction:
        """The excess in US cents that a token would have if only its exchange rate had moved."""
        quote, local_parts = self._prices.quote(token), self._local_parts[token]
        per_usd = self._prices.per_usd(self._currency(token))
        is_quoted_in_dollars = quote and quote.usd_price_e4
        if is_quoted_in_dollars or not per_usd or not local_parts:
            return Fraction(0)
        return (local_parts / per_usd - self._parts[token]) / PARTS_PER_CENT
