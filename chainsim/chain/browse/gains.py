"""Works out who bears the moves of prices: the gain or loss by token and by the holders' country.

The market value of a country's holdings changes in two ways. A *move* is a change of a price or an
exchange rate, including the daily drift of a price that follows from a yield. A *flow* is a change
of the quantity held, whether by an issue, a trade, a transfer or a redemption. A flow counts at the
market price of its moment, and not at the price that was paid. The *gain* is the sum of all moves.

While no quantity changes, the moves add up to the difference between the first and the last value.
So a token is valued only before and after its flows, however often its price is fixed.

Values are in US cents. A *series* is one token.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping
from itertools import accumulate, pairwise
from typing import Final, NamedTuple

import msgspec

from chainsim.chain.browse.statement_values import Amount
from chainsim.chain.browse.token_values import dollars
from chainsim.chain.lookup import ReceiptRow
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.current_prices import CurrentPrices
from nodes.ledger.values.records import UNKNOWN_COUNTRY


class Gain(msgspec.Struct, frozen=True, kw_only=True):
    """The market value of one token's holdings in one country, in USD. ``opening``, ``flows`` and
    ``gain`` add up to ``closing``."""

    series: str
    """The token."""
    country: str | None
    """The owners' country, if it is known."""
    opening: Amount
    """The value at the start, or when the token first had a price and a dollar rate."""
    flows: Amount
    """Purchases and other receipts, less sales and redemptions, each at the market price then."""
    gain: Amount
    """The change through prices and exchange rates, without coupons; negative for a loss."""
    closing: Amount
    """The value after the last block."""


class TokenPosting(NamedTuple):
    """A change in the quantity of a token that an owner in ``country`` holds."""

    place: tuple[int, int]
    """The height of its block, and the position of its receipt."""
    series: str
    country: str
    change: int


class _TokenHoldings:
    """The holdings of one token by country, and the causes of the changes in their values."""

    def __init__(self, series: str, prices: CurrentPrices) -> None:
        self._series: Final = series
        self._prices: Final = prices
        self._quantities: Final = Counter[str]()
        self._values: Final = Counter[str]()
        """The values at the latest valuation."""
        self._opening: Final = Counter[str]()
        self._flows: Final = Counter[str]()
        self._gains: Final = Counter[str]()
        self.awaits_value = False
        """Whether some of the token is held, but it has not yet had a price and a dollar rate."""

    def open(self, quantities: Mapping[str, int]) -> None:
        """Enters the holdings before the first block."""
        self._quantities.update(quantities)
        self._revalue(self._opening)

    def count_moves(self) -> None:
        """Counts the change in value since the latest valuation as a gain."""
        self._revalue(self._gains)

    def count_flows(self, changes: Mapping[str, int]) -> None:
        """Changes the quantities at the current price."""
        self.count_moves()
        self._quantities.update(changes)
        self._revalue(self._flows)

    def _revalue(self, cause: Counter[str]) -> None:
        """Values the holdings, and adds each country's change in value to ``cause``."""
        countries = sorted(country for country, held in self._quantities.items() if held)
        # Valuing the running totals makes the rounded values add up to the token's market value.
        totals = list(accumulate(self._quantities[country] for country in countries))
        cents = self._prices.values_cents(self._series, totals) if totals else []
        if cents is None:
            self.awaits_value = True
            return
        if self.awaits_value:  # A first price is no gain.
            cause, self.awaits_value = self._opening, False
        steps = (after - before for before, after in pairwise((0, *cents)))
        values = dict(zip(countries, steps, strict=True))
        for country in self._quantities:
            change = values.get(country, 0) - self._values[country]
            cause[country] += change
            self._values[country] += change

    def rows(self) -> Iterator[Gain]:
        """Yields a row for each country that has held the token, if any has gained or lost."""
        if not any(self._gains.values()):
            return
        for country in sorted(self._quantities):
            yield Gain(
                series=self._series,
                country=None if country == UNKNOWN_COUNTRY else country,
                opening=dollars(self._opening[country]),
                flows=dollars(self._flows[country]),
                gain=dollars(self._gains[country]),
                closing=dollars(self._values[country]),
            )


class GainCounter:
    """Counts the gains from a chain's prices and postings, given in the order of execution."""

    def __init__(self, prices: CurrentPrices, opening: Mapping[str, Mapping[str, int]]) -> None:
        """``prices`` are those before the first block, and ``opening`` has the quantities then, by
        token and country."""
        self._prices: Final = prices
        self._tokens: Final[dict[str, _TokenHoldings]] = {}
        self._changes: Final = defaultdict[str, Counter[str]](Counter)
        """The flows since prices could last move: token -> country -> quantity."""
        self._unvalued: set[str] = set()
        """The tokens that may be waiting for their first value."""
        for series, quantities in opening.items():
            self._holdings(series).open(quantities)

    def post(self, series: str, country: str, quantity: int) -> None:
        """Takes account of a change in the quantity that a country's owners hold."""
        self._changes[series][country] += quantity

    def note(self, body: tx.Body, data: Mapping[str, str]) -> None:
        """Takes account of a successful transaction that may move prices, before its postings. So
        the earlier holders bear the move to the price of a sale, and its buyers don't."""
        self._count_flows()
        self._prices.note(body, data.items())
        self._unvalued = {id_ for id_ in self._unvalued if self._tokens[id_].awaits_value}
        for series in self._unvalued:
            self._tokens[series].count_moves()

    def gains(self) -> tuple[Gain, ...]:
        """The gains so far, by token and then by country."""
        self._count_flows()
        rows: list[Gain] = []
        for _, holdings in sorted(self._tokens.items()):
            holdings.count_moves()
            rows += holdings.rows()
        return tuple(rows)

    def _count_flows(self) -> None:
        for series, changes in self._changes.items():
            # Trades within a country change nothing.
            if net := {country: change for country, change in changes.items() if change}:
                self._holdings(series).count_flows(net)
        self._changes.clear()

    def _holdings(self, series: str) -> _TokenHoldings:
        """The holdings of a token whose quantities are about to change."""
        if series not in self._tokens:
            self._tokens[series] = _TokenHoldings(series, self._prices)
        self._unvalued.add(series)
        return self._tokens[series]


def gains_of(
    prices: CurrentPrices,
    opening: Mapping[str, Mapping[str, int]],
    receipts: Iterable[ReceiptRow],
    postings: Iterable[TokenPosting],
) -> tuple[Gain, ...]:
    """The gains in a stored chain. ``prices`` and ``opening`` are as for ``GainCounter``, and
    ``receipts`` are those of the successful transactions that bear on prices."""
    counter, pending = GainCounter(prices, opening), deque(receipts)

    def note_next_receipt() -> None:
        receipt = pending.popleft()
        if receipt.body:
            counter.note(receipt.body, receipt.data)

    for posting in postings:
        while pending and (pending[0].height, pending[0].position) <= posting.place:
            note_next_receipt()
        counter.post(posting.series, posting.country, posting.change)
    while pending:
        note_next_receipt()
    return counter.gains()
