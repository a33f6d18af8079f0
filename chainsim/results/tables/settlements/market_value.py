"""Measures the *market value* of all outstanding tokens, block by block, and finds its peak.

A token is worth its quantity times its current price, without accrued interest, at the latest
exchange rate. ``CurrentPrices`` knows those prices and rates. ``MarketValues`` adds them up, both
for a run's figure and for the pages of a stored chain. Values are in US cents. The total is
compared with the cap, so it leaves out the series of ``Genesis.outside_programme``.

A *fixing* sets a price, an exchange rate or a floating coupon's rate. Fixings that belong together
can't share a transaction, and the value between two of them depends on their accidental order. So
the total is taken only after each whole *change*, which is usually one block:

- A block with a fixing continues the change of a day's opening or a fixing just before it.
- A day's opening begins a new change.
- So does a second new value for the same thing, even within a block. A price that is fixed up and
  at once down again thus gives its peak.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from decimal import Decimal
from fractions import Fraction
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.checks.money.books import Books
from chainsim.checks.results import transaction_body_of
from chainsim.results.tables.settlements.cap_excess import CapExcess
from chainsim.results.values.above_cap import AboveCap
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.pricing import round_half_up
from nodes.ledger.outcomes.current_prices import (
    ANNOUNCING_BODIES,
    FIXING_BODIES,
    FOLLOWED_TYPES,
    CurrentPrices,
)
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt

MAX_FIXING_GAP_US: Final = 10_000_000
"""The longest time between two blocks of one change. It leaves room for slow blocks."""


class ValuedBlock(NamedTuple):
    """The contents of a block that bear on the tokens' values."""

    height: int
    time_us: int
    """The time in its header. Only blocks with a fixing or a day's opening need it."""
    priced: list[tuple[tx.Body, Iterable[tuple[str, str]]]]
    """The successful transactions of ``FOLLOWED_TYPES``, each with the data of its receipt."""
    minted: list[tuple[str, int]]
    """The changes of supply, as (asset, minor units)."""


class Total(NamedTuple):
    """The value of all tokens that have a price and an exchange rate, after a whole change."""

    cents: int
    height: int
    """The last block of the change; 0 for the opening holdings."""


def _may_change_value(body: tx.Body, data: Iterable[tuple[str, str]]) -> bool:
    if isinstance(body, tx.OfferSettle):  # An offer sets its price only if it delivers something.
        return ("settled", "0") not in data
    return not isinstance(body, ANNOUNCING_BODIES)


class MarketValues:
    """The tokens' values after the blocks that have been applied so far."""

    def __init__(
        self,
        genesis: Genesis,
        stated: Mapping[str, Decimal],
        opening: Mapping[str, int],
        on_change: Callable[[Mapping[str, int]], None] | None = None,
    ) -> None:
        """``stated`` has the prices that the scenario gives its series, and ``opening`` the supply
        of each asset before the first block. ``on_change`` gets the tokens' values at the end of
        each change."""
        self._on_change: Final = on_change
        self.prices: Final = CurrentPrices(genesis, stated)
        self._home: Final = genesis.currency
        self._outside: Final = genesis.outside_programme
        self._outstanding: Final = Counter[str]()
        self._cents: Final[dict[str, int | None]] = {}
        """The values that nothing has changed since they were computed. Pricing a bill is slow."""
        self._ever_outstanding: Final[set[str]] = set()
        self._ever_valued: Final[set[str]] = set()
        self._has_opened_day = False
        self._has_unknown_day = False
        """Whether a business day has ended while a token still had no value."""
        self._totals: Final[list[Total]] = []
        """The totals after all changes but the latest, which a further block may continue."""
        self._height = 0
        """The last block of the latest change."""
        self._fixed_us: int | None = None
        """The time of that block, if it has a fixing or a day's opening."""
        self._fixed: Final[set[tuple[str, str]]] = set()
        """The things to which the latest change has given a new value."""
        for asset, amount in opening.items():
            self._change_supply(asset, amount)

    def apply(self, block: ValuedBlock) -> None:
        """Takes account of the next block that has any such contents."""
        bodies = [body for body, data in block.priced if _may_change_value(body, data)]
        if bodies or any(asset in self.prices.series for asset, _ in block.minted):
            self._continue_or_begin_change(block, bodies)
        for body, data in block.priced:
            if thing := self._newly_fixed(body):
                if thing in self._fixed:
                    self._end_change()
                self._fixed.add(thing)
            self._note(body, data)
        for asset, change in block.minted:
            self._change_supply(asset, change)

    def totals(self) -> Sequence[Total]:
        """The totals at the start and after each change so far, in order."""
        return [*self._totals, Total(self._total_cents(), self._height)]

    def _continue_or_begin_change(self, block: ValuedBlock, bodies: Sequence[tx.Body]) -> None:
        opens_day = any(isinstance(body, tx.DayOpen) for body in bodies)
        has_fixing = any(isinstance(body, FIXING_BODIES) for body in bodies)
        is_soon = self._fixed_us is not None and block.time_us - self._fixed_us <= MAX_FIXING_GAP_US
        fixes_again = has_fixing and self._newly_fixed(bodies[0]) in self._fixed
        if opens_day or fixes_again or not (has_fixing and is_soon):
            self._end_change()
        if opens_day:
            # The opening holdings have until the end of the first day to get a value.
            if self._has_opened_day and self.unvalued_tokens():
                self._has_unknown_day = True
            self._has_opened_day = True
        self._height = block.height
        self._fixed_us = block.time_us if opens_day or has_fixing else None

    def _end_change(self) -> None:
        self._totals.append(Total(self._total_cents(), self._height))
        self._fixed.clear()
        if self._on_change:
            self._on_change(self.cents_by_token())

    def _newly_fixed(self, body: tx.Body) -> tuple[str, str] | None:
        """The kind and name of the thing to which a fixing gives a new value. Returns None for
        other transactions, and for the daily fixings that only repeat a rate or a price."""
        prices = self.prices
        match body:
            case tx.FxFixing():
                currency = body.currency or self._home
                return None if body.per_usd == prices.per_usd(currency) else ("rate", currency)
            case tx.PriceFixing(metal=str(metal)):
                tokens = (series.id for series in prices.series.values() if series.metal == metal)
                current = (round_half_up(Fraction(prices.price_e4(id_) or 0)) for id_ in tokens)
                is_repeat = all(price_e4 == body.price_e4 for price_e4 in current)
                return None if is_repeat else ("commodity", metal)
            case tx.PriceFixing(series=str(id_)):
                return "debt", id_
        return None

    def _note(self, body: tx.Body, data: Iterable[tuple[str, str]]) -> None:
        prices = self.prices
        if isinstance(body, tx.FxFixing) and not self._newly_fixed(body):
            return  # Most days repeat the rate of the day before.
        repriced = prices.note(body, data)
        if repriced in prices.series:
            self._cents.pop(repriced, None)
        else:
            self._cents.clear()

    def _change_supply(self, asset: str, change: int) -> None:
        """Takes account of an issue or a redemption. Cash is ignored."""
        if asset not in self.prices.series or asset in self._outside:
            return
        self._cents.pop(asset, None)
        self._outstanding[asset] += change
        if not self._outstanding[asset]:
            del self._outstanding[asset]

    def _total_cents(self) -> int:
        return sum(self.cents_by_token().values())

    def cents_by_token(self) -> dict[str, int]:
        """The present value of each token that has a price and an exchange rate."""
        for token in self._outstanding.keys() - self._cents.keys():
            self._cents[token] = self.prices.value_cents(token, self._outstanding[token])
            self._ever_outstanding.add(token)
            if self._cents[token] is not None:
                self._ever_valued.add(token)
        return {token: cents for token, cents in self._cents.items() if cents is not None}

    def unvalued_tokens(self) -> set[str]:
        """The tokens that all totals so far have left out, for want of a price or a rate."""
        self._total_cents()  # This values the tokens of the latest change.
        return self._ever_outstanding - self._ever_valued

    @property
    def lacks_a_token(self) -> bool:
        """Whether a token has had no value so far, or had none for a whole business day."""
        return self._has_unknown_day or bool(self.unvalued_tokens())


class PeakValue(NamedTuple):
    """The highest market value of a run."""

    cents: int
    is_lower_bound: bool
    """Whether it leaves out a token that had no price or exchange rate, ever or for a day."""
    above_cap: AboveCap | None


class ValueMeter:
    """Tracks the highest market value of a run, at the start or after any change."""

    def __init__(self, books: Books, stated: Mapping[str, Decimal]) -> None:
        """``books`` is the checks' own copy of the ledger's state, before the first block."""
        self._books: Final = books
        self._values: Final = MarketValues(books.genesis, stated, books.supply, self._on_values)
        self._excess: Final = CapExcess(books, self._values.prices)
        self._block: ValuedBlock | None = None
        """The block whose receipts are being collected."""
        self._supply_changes: Final[list[Receipt]] = []
        """Its receipts that issue or redeem anything."""
        self._executed_us: Final = {0: 0}
        """Height -> the time of execution, for the blocks that bear on values."""

    def on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        is_followed = receipt.type in FOLLOWED_TYPES and receipt.code == OK
        if not (is_followed or receipt.minted):
            return
        if self._block is None or self._block.height != record.sequence:
            self._apply_block()
            assert record.block is not None, "the checks read receipts from the record's block"
            self._block = ValuedBlock(record.sequence, record.block.header.time_us, [], [])
            self._executed_us[record.sequence] = record.at_us
        if is_followed and request and (body := transaction_body_of(request)):
            self._block.priced.append((body, receipt.data))
        if receipt.minted:
            self._block.minted.extend(receipt.minted)
            self._supply_changes.append(receipt)

    def _on_values(self, values: Mapping[str, int]) -> None:
        self._excess.on_values(values)

    def _apply_block(self) -> None:
        if self._block is not None:
            self._values.apply(self._block)
            self._block = None
        # The ledger's count follows only now, because ``apply`` may first end an earlier change.
        for receipt in self._supply_changes:
            self._excess.on_supply_change(receipt)
        self._supply_changes.clear()

    def current_prices(self) -> CurrentPrices:
        """The prices and exchange rates after the latest block."""
        self._apply_block()
        return self._values.prices

    def peak(self, blocks: int) -> PeakValue | None:
        """The peak in a chain of so many ``blocks``. Returns None if there is no token, if none of
        those outstanding could be valued, or if the checks have not seen all blocks."""
        books = self._books
        has_tokens = books.securities.keys() - books.genesis.outside_programme
        if not has_tokens or books.counts["blocks"] < blocks:
            return None
        self._apply_block()
        totals = self._values.totals()
        peak = max(totals, key=attrgetter("cents"))
        is_lower_bound = self._values.lacks_a_token
        if is_lower_bound and not peak.cents:
            return None
        above_cap, cap_cents = None, books.policies.programme_cap_cents
        if cap_cents is not None and peak.cents > cap_cents:
            above_cap = self._above_cap(totals, peak, cap_cents)
        return PeakValue(peak.cents, is_lower_bound, above_cap)

    def _above_cap(self, totals: Sequence[Total], peak: Total, cap_cents: int) -> AboveCap:
        """The course of ``totals`` whose ``peak`` exceeds the cap."""
        rises_us: list[int] = []
        fall_us: int | None = None
        for is_above, stretch in groupby(totals, lambda total: total.cents > cap_cents):
            from_us = self._executed_us[next(stretch).height]
            if is_above:
                rises_us.append(from_us)
            fall_us = None if is_above else from_us
        causes = self._excess.causes(self._values.cents_by_token())
        return AboveCap(
            cap_cents=cap_cents,
            from_us=rises_us[0],
            peak_cents=peak.cents,
            peak_us=self._executed_us[peak.height],
            breaches=len(rises_us),
            last_from_us=rises_us[-1],
            until_us=fall_us,
            final_cents=totals[-1].cents,
            causes=causes.excesses,
            currencies=causes.currencies,
        )
