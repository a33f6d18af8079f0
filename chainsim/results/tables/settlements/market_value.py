"""Measures the *market value* of all outstanding tokens, block by block, and finds its peak.

A token is worth its quantity times its current price, without accrued interest, at the latest
exchange rate. ``CurrentPrices`` knows those prices and rates. ``MarketValues`` adds them up, both
for a run's figure and for the pages of a stored chain. Values are in US cents.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from decimal import Decimal
from typing import Final, NamedTuple

from chainsim.checks.money.books import Books
from chainsim.checks.results import transaction_body_of
from chainsim.results.values.above_cap import AboveCap
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes.current_prices import FOLLOWED_TYPES, CurrentPrices
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt


class MarketValues:
    """The tokens' values after the transactions that have been noted so far."""

    def __init__(
        self, genesis: Genesis, stated: Mapping[str, Decimal], opening: Mapping[str, int]
    ) -> None:
        """``stated`` has the prices that the scenario gives its series, and ``opening`` the supply
        of each asset before the first block."""
        self.prices: Final = CurrentPrices(genesis, stated)
        self._home: Final = genesis.currency
        self._outstanding: Final = Counter[str]()
        self._cents: Final[dict[str, int | None]] = {}
        """The values that nothing has changed since they were computed. Pricing a bill is slow."""
        self._ever_outstanding: Final[set[str]] = set()
        self._ever_valued: Final[set[str]] = set()
        for asset, amount in opening.items():
            self.change_supply(asset, amount)

    def note(self, body: tx.Body, data: Iterable[tuple[str, str]]) -> None:
        """Takes account of a successful transaction, with the ``data`` of its receipt."""
        prices = self.prices
        if isinstance(body, tx.FxFixing):
            earlier_e4 = prices.per_usd_e4(body.currency or self._home)
            if body.rate_e4 == earlier_e4:  # Most days repeat the rate of the day before.
                return
        repriced = prices.note(body, data)
        if repriced in prices.series:
            self._cents.pop(repriced, None)
        else:
            self._cents.clear()

    def change_supply(self, asset: str, change: int) -> None:
        """Takes account of an issue or a redemption. Cash is ignored."""
        if asset not in self.prices.series:
            return
        self._cents.pop(asset, None)
        self._outstanding[asset] += change
        if not self._outstanding[asset]:
            del self._outstanding[asset]

    def total_cents(self) -> int:
        """The present value of all tokens that have a price and an exchange rate."""
        for token in self._outstanding.keys() - self._cents.keys():
            self._cents[token] = self.prices.value_cents(token, self._outstanding[token])
            self._ever_outstanding.add(token)
            if self._cents[token] is not None:
                self._ever_valued.add(token)
        return sum(filter(None, self._cents.values()))

    @property
    def lacks_a_token(self) -> bool:
        """Whether all totals so far have left out a token, for want of its price or rate."""
        return self._ever_outstanding != self._ever_valued


class PeakValue(NamedTuple):
    """The highest market value of a run."""

    cents: int
    is_lower_bound: bool
    """Whether it leaves out a token that never had a price or an exchange rate."""
    above_cap: AboveCap | None


class ValueMeter:
    """Tracks the highest market value of a run, at the start or after any block."""

    def __init__(self, books: Books, stated: Mapping[str, Decimal]) -> None:
        """``books`` is the checks' own copy of the ledger's state, before the first block."""
        self._books: Final = books
        self._values: Final = MarketValues(books.genesis, stated, books.supply)
        self._height = self._at_us = 0
        """The block that last changed a price or a supply, and when it was executed."""
        self._peak_cents = self._peak_us = 0
        self._above_cap_us: int | None = None

    def on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        is_followed = receipt.type in FOLLOWED_TYPES and receipt.code == OK
        if not (is_followed or receipt.minted):
            return
        # A block takes effect as a whole, so it is valued only once a later one changes something.
        if record.sequence != self._height:
            self._measure()
        self._height, self._at_us = record.sequence, record.at_us
        if is_followed and request and (body := transaction_body_of(request)):
            self._values.note(body, receipt.data)
        for asset, change in receipt.minted:
            self._values.change_supply(asset, change)

    def _measure(self) -> None:
        cents, cap_cents = self._values.total_cents(), self._books.policies.programme_cap_cents
        if cents > self._peak_cents:
            self._peak_cents, self._peak_us = cents, self._at_us
        if self._above_cap_us is None and cap_cents is not None and cents > cap_cents:
            self._above_cap_us = self._at_us

    def peak(self, blocks: int) -> PeakValue | None:
        """The peak in a chain of so many ``blocks``. Returns None if there is no token, if none of
        those outstanding could be valued, or if the checks have not seen all blocks."""
        books = self._books
        if not books.securities or books.counts["blocks"] < blocks:
            return None
        self._measure()
        is_lower_bound = self._values.lacks_a_token
        if is_lower_bound and not self._peak_cents:
            return None
        above_cap = None
        if self._above_cap_us is not None:
            above_cap = AboveCap(
                cap_cents=books.policies.programme_cap_cents or 0,
                from_us=self._above_cap_us,
                peak_cents=self._peak_cents,
                peak_us=self._peak_us,
            )
        return PeakValue(self._peak_cents, is_lower_bound, above_cap)
