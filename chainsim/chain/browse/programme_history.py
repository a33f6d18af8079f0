"""Derives the daily history of the *programme*, which is all issued tokens, from a stored chain.

The history is not stored, but computed when a page, a chart or a table asks for it. A token is also
called a *series*. The *cap* is the limit in USD on all tokens together, and its *use* is the total
that counts towards that limit. The ledger notes this total in the receipt of each issue and
redemption. The *market value* counts the tokens at their current prices instead. A day's *peak* of
either is the highest at the day's start or after any of its blocks. For the market value, blocks
whose fixings belong together count as one *change*, as ``MarketValues`` defines it.

Amounts are in minor units, and "ppm" is parts per million.
"""

from __future__ import annotations

import datetime
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from functools import cached_property
from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from chainsim.chain import lookup
from chainsim.chain.browse.gains import Gain, TokenPosting, gains_of
from chainsim.chain.browse.reserves import stock_changes
from chainsim.chain.browse.token_values import dollars, price_of, yield_of
from chainsim.chain.browse.values import Amount
from chainsim.chain.database import Database
from chainsim.chain.state import LedgerState
from chainsim.chain.token_days import TokenDay
from chainsim.results.tables.settlements.cap_use import share_ppm_up
from chainsim.results.tables.settlements.market_value import MarketValues, Total, ValuedBlock
from chainsim.results.values.reserves import backing_of
from chainsim.support.text.amounts import unit_of
from nodes.ledger.compliance.programme import changes_of_use
from nodes.ledger.outcomes.current_prices import FOLLOWED_TYPES, CurrentPrices
from nodes.ledger.store import kinds
from nodes.ledger.store.state import opening_values
from nodes.ledger.succession import first_state
from nodes.ledger.values.cap_parts import cents_by_series, whole_cents
from nodes.ledger.values.records import UNKNOWN_COUNTRY, Series
from scenarios.values.units import PPM

if TYPE_CHECKING:
    from chainsim.chain.browse.source import Source


class CapPeak(msgspec.Struct, frozen=True, kw_only=True):
    """The highest use of the cap after any block, however briefly it lasted."""

    used: Amount
    """The amount in USD."""
    date: datetime.date
    """The day on which it was first reached."""
    height: int
    """The block that reached it; 0 for the opening holdings."""
    first_date: datetime.date
    """The chain's first day."""
    daily_ppm: tuple[int, ...]
    """The highest share of the cap on each calendar day from ``first_date`` on, in millionths."""


class ValuePeak(msgspec.Struct, frozen=True, kw_only=True):
    """The highest market value of all tokens together after any change."""

    value: Amount
    """The amount in USD. It leaves out the tokens that had no price or exchange rate then."""
    date: datetime.date
    """The day on which it was first reached."""
    height: int
    """The block that reached it; 0 for the opening holdings."""


class ValueHistory(NamedTuple):
    """The market value of all tokens together over the days of a chain."""

    peak: ValuePeak | None
    """None if no outstanding token ever had a known value."""
    daily_cents: Sequence[int]
    """The peak of each day, in US cents."""
    prices: CurrentPrices
    """The prices after the last block."""


class CapUse(NamedTuple):
    """The use of the cap on each of some consecutive calendar days."""

    cap_cents: int
    peak: CapPeak
    changes: Sequence[Counter[str]]
    """For each day, the US cents by which each token's use changed. The first day includes the
    opening holdings."""
    series: Mapping[str, Series]
    """The terms of each token."""


def _changes_in_cents(parts_by_day: Sequence[Counter[str]]) -> Iterator[Counter[str]]:
    """Convert each day's changes in the tokens' use of the cap from parts of a cent to cents. The
    uses are rounded, and not the changes, so that no error builds up."""
    parts, before = Counter[str](), Counter[str]()
    for changes in parts_by_day:
        parts.update(changes)
        after = Counter(cents_by_series(parts)) if changes else before
        yield Counter({id_: after[id_] - before[id_] for id_ in after if after[id_] != before[id_]})
        before = after


class ProgrammeHistory:
    """Computes the daily history of a chain that lacks no block, while its database is open.

    ``state`` is the ledger's state after the last block, and ``end_us`` is the time at which the
    history ends. ``date_at`` converts a block time to a date, or to None if the chain has no dates.
    ``stated`` has the prices that the scenario gives its series; None if they are unknown.
    """

    def __init__(
        self,
        database: Database,
        state: LedgerState,
        date_at: Callable[[int], datetime.date | None],
        end_us: int,
        stated: Mapping[str, Decimal] | None,
    ) -> None:
        self._database: Final = database
        self._state: Final = state
        self._stated: Final = stated
        self._series: Final = {series.id: series for series in state.entries(kinds.SERIES).values()}
        genesis = state.genesis
        start_us = genesis.predecessor.time_us if genesis.predecessor else 0
        self._first: Final = date_at(start_us) or genesis.first_business_day
        self._day_of: Final = [0]
        """For each height, the number of its day, counted from ``_first``."""
        times_us = (int(time_us) for (time_us,) in database.rows("blocks", ("time_us",)))
        for time_us in (*times_us, end_us):
            day = ((date_at(time_us) or self._first) - self._first).days
            self._day_of.append(max(day, self._day_of[-1]))
        self._days: Final = range(self._day_of.pop() + 1)

    def _date(self, day: int) -> datetime.date:
        return self._first + datetime.timedelta(day)

    @cached_property
    def _opening(self) -> LedgerState:
        """The ledger's state before the first block."""
        genesis = self._state.genesis
        # ``first_state`` also hashes all entries, which takes long in a large market.
        values = first_state(genesis).values if genesis.predecessor else opening_values(genesis)
        return LedgerState(
            genesis, 0, lambda kind: {key: value for key, value in values.items() if key[0] == kind}
        )

    @cached_property
    def cap_use(self) -> CapUse | None:
        """The use of the cap by day; None without a cap."""
        cap_cents = self._state.genesis.policies.programme_cap_cents
        if not cap_cents:
            return None
        parts_by_day = [Counter[str]() for _ in self._days]
        for (_, _, asset), balance in self._opening.entries(kinds.BALANCE).items():
            if balance.cap_parts:
                parts_by_day[0][asset] += balance.cap_parts
        parts = parts_by_day[0].total()
        after_block = {0: whole_cents(parts)}
        for height, minted, data in lookup.minting_receipts(self._database):
            if series := next((asset for asset, _ in minted if asset in self._series), None):
                changed = changes_of_use(msgspec.json.decode(data), series, parts)
                parts_by_day[self._day_of[height]].update(changed)
                parts += changed.total()
                after_block[height] = whole_cents(parts)
        changes = list(_changes_in_cents(parts_by_day))
        peaks, cents = [], 0
        for day in self._days:  # A day begins with the total at which the day before ended.
            peaks.append(cents)
            cents += changes[day].total()
        for height, cents in after_block.items():
            peaks[self._day_of[height]] = max(peaks[self._day_of[height]], cents)
        height, cents = max(after_block.items(), key=lambda item: item[1])
        peak = CapPeak(
            used=dollars(cents),
            date=self._date(self._day_of[height]),
            height=height,
            first_date=self._first,
            daily_ppm=tuple(share_ppm_up(cents, cap_cents) for cents in peaks),
        )
        return CapUse(cap_cents, peak, changes, self._series)

    @cached_property
    def market_value(self) -> ValueHistory | None:
        """The market value by day; None if the prices are unknown."""
        if self._stated is None:
            return None
        values = self._opening_values(self._stated)
        for blocks in self._valued_blocks_by_day:
            for block in blocks:
                values.apply(block)
        days = self._daily_peaks(values.totals())
        cents, height = max(days, key=attrgetter("cents"))
        peak = None
        if cents or not values.lacks_a_token:
            date = self._date(self._day_of[height])
            peak = ValuePeak(value=dollars(cents), date=date, height=height)
        return ValueHistory(peak, [cents for cents, _ in days], values.prices)

    def _opening_values(self, stated: Mapping[str, Decimal]) -> MarketValues:
        supply = Counter[str]()
        for (_, _, asset), balance in self._opening.entries(kinds.BALANCE).items():
            supply[asset] += balance.total
        return MarketValues(self._state.genesis, stated, supply)

    def gains(self) -> tuple[Gain, ...]:
        """The holders' gains and losses up to the last block; empty if the prices are unknown."""
        if self._stated is None:
            return ()
        prices = CurrentPrices(self._state.genesis, self._stated)
        opening, postings = self._opening_holdings(), self._token_postings()
        return gains_of(prices, opening, self._pricing_receipts, postings)

    @cached_property
    def _pricing_receipts(self) -> list[lookup.ReceiptRow]:
        """The successful transactions that bear on prices, in order."""
        return lookup.accepted(self._database, FOLLOWED_TYPES)

    @cached_property
    def _valued_blocks_by_day(self) -> list[list[ValuedBlock]]:
        """For each day, the blocks that bear on the tokens' values, in order."""
        blocks: dict[int, ValuedBlock] = {}
        for receipt in self._pricing_receipts:
            if receipt.body:
                empty = ValuedBlock(receipt.height, receipt.time_us, [], [])
                block = blocks.setdefault(receipt.height, empty)
                block.priced.append((receipt.body, receipt.data.items()))
        for height, minted, _ in lookup.minting_receipts(self._database):
            block = blocks.setdefault(height, ValuedBlock(height, 0, [], []))
            block.minted.extend(minted)
        days: list[list[ValuedBlock]] = [[] for _ in self._days]
        for height in sorted(blocks):
            days[self._day_of[height]].append(blocks[height])
        return days

    def _daily_peaks(self, totals: Sequence[Total]) -> list[Total]:
        """The highest of each day's ``totals``, and of the one with which the day began."""
        by_day = defaultdict(list)
        for total in totals:
            by_day[self._day_of[total.height]].append(total)
        peaks, latest = [], totals[0]
        for day in self._days:
            candidates = [latest, *by_day[day]]
            peaks.append(max(candidates, key=attrgetter("cents")))
            latest = candidates[-1]
        return peaks

    def rows(self) -> list[TokenDay]:
        """The table of the history, by date and then by token."""
        if self._stated is None:
            return [row for day in self._rows_by_day() for row in day]
        values, days = self._opening_values(self._stated), []
        are_known = []
        for rows, blocks in zip(self._rows_by_day(), self._valued_blocks_by_day, strict=True):
            for block in blocks:
                values.apply(block)
            days.append([_with_value(row, values.prices) for row in rows])
            are_known.append(values.unvalued_tokens().isdisjoint(row.series for row in rows))
        peaks = self._daily_peaks(values.totals())
        return [
            row._replace(peak_market_value=peak.cents if is_known else None)
            for rows, peak, is_known in zip(days, peaks, are_known, strict=True)
            for row in rows
        ]

    def _rows_by_day(self) -> Iterator[list[TokenDay]]:
        """Yields the rows of each day, without prices and values."""
        moves, stocks, use = self._moves_by_day(), self._stocks_by_day(), self.cap_use
        held = defaultdict[str, Counter[str]](Counter)  # token -> country -> amount
        stock: dict[str, int] = {}
        cents = Counter[str]()
        # A token's row is computed when the token changes, and repeated on the days that follow.
        latest: dict[str, TokenDay] = {}
        for day in self._days:
            date, peak_ppm = self._date(day), use.peak.daily_ppm[day] if use else None
            stock |= stocks[day]
            cap_changes = use.changes[day] if use else Counter[str]()
            cents.update(cap_changes)
            for series, by_country in moves[day].items():
                held[series].update(by_country)
            for series in moves[day].keys() | ({*stocks[day], *cap_changes} & latest.keys()):
                latest[series] = self._row(series, held[series], cents[series], stock.get(series))
            yield [
                latest[id_]._replace(date=date, programme_peak_ppm=peak_ppm)
                for id_ in sorted(latest)
            ]
            latest = {series: row for series, row in latest.items() if row.outstanding}

    def _row(self, series: str, held: Counter[str], cents: int, stock: int | None) -> TokenDay:
        """A token's row, in which the caller must still set the date and the day's peak.

        ``held`` maps each country to the amount that its owners hold. ``cents`` is the token's use
        of the cap. ``stock`` is the quantity in the token's vault, or None if no vault has stated
        one.
        """
        terms, outstanding, use = self._series[series], held.total(), self.cap_use
        home, abroad_ppm = self._country(terms.issuer_account), None
        if outstanding and home != UNKNOWN_COUNTRY:
            abroad_ppm = PPM * (outstanding - held[home] - held[UNKNOWN_COUNTRY]) // outstanding
        return TokenDay(
            date=self._first,
            series=series,
            unit=unit_of(terms),
            outstanding=outstanding,
            cap_used=cents if use else None,
            cap_used_ppm=share_ppm_up(cents, use.cap_cents) if use else None,
            abroad_ppm=abroad_ppm,
            backed_ppm=None if stock is None else backing_of(stock, outstanding, int).backed_ppm,
            programme_peak_ppm=None,
        )

    def _country(self, account: str) -> str:
        """The country of an account's owner. The last state serves for all days, because an account
        keeps its owner, and an owner its country."""
        record = self._state.get(kinds.ACCOUNT, account)
        owner = self._state.get(kinds.PARTY, record.owner) if record else None
        return owner.country if owner else UNKNOWN_COUNTRY

    def _moves_by_day(self) -> list[dict[str, Counter[str]]]:
        """For each day: token -> country -> the change in the amount that its owners hold."""
        moves: list[dict[str, Counter[str]]] = [defaultdict(Counter) for _ in self._days]
        moves[0] = self._opening_holdings()
        for (height, _), series, country, change in self._token_postings():
            moves[self._day_of[height]][series][country] += change
        return moves

    def _opening_holdings(self) -> defaultdict[str, Counter[str]]:
        """Token -> country -> the amount that its owners held before the first block."""
        holdings = defaultdict[str, Counter[str]](Counter)
        for (_, account, asset), held in self._opening.entries(kinds.BALANCE).items():
            if held.total and asset in self._series:
                holdings[asset][self._country(account)] += held.total
        return holdings

    def _token_postings(self) -> Iterator[TokenPosting]:
        """Yields the postings of all tokens, in order."""
        columns = "height", "position", "account", "asset", "delta"
        for height, position, account, asset, delta in self._database.rows("postings", columns):
            if delta and asset in self._series:
                yield TokenPosting((height, position), asset, self._country(account), delta)

    def _stocks_by_day(self) -> list[dict[str, int]]:
        """For each day: commodity token -> its vault's closing stock, if that stock changed."""
        attestations = self._opening.entries(kinds.ATTESTATION).items()
        stock = {series: attestation.fine_units for (_, series), attestation in attestations}
        stocks = [dict(stock) if day == 0 else {} for day in self._days]
        for height, series, quantity in stock_changes(self._database, stock):
            stocks[self._day_of[height]][series] = quantity
        return stocks


def _with_value(row: TokenDay, prices: CurrentPrices) -> TokenDay:
    """A row with its token's price, yield and market value by the ``prices`` of its day's end."""
    if row.series not in prices.series:
        return row
    return row._replace(
        price=price_of(prices, row.series),
        yield_percent=yield_of(prices, row.series),
        market_value=prices.value_cents(row.series, row.outstanding),
    )


def history_in(source: Source) -> ProgrammeHistory | None:
    """The history of an open stored chain; None if its state or any block is missing."""
    if source.state is None or source.missing_blocks:
        return None
    return ProgrammeHistory(
        source.database, source.state, source.date, source.end_us, source.stated_prices
    )
