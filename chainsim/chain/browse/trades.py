"""Collects the trades of a stored or a running chain, for ``show``, the report and the dashboard.

A *trade* here is a settled secondary one: it delivers a *series* (a bond, bill or commodity token)
between two parties, neither of which is its issuer. Trades are read from receipts, so it makes no
difference whether a verb, a contract or an attacker caused them. They never move the series'
official price, which ``token_values`` has.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Final, NamedTuple

import msgspec

from chainsim.chain import lookup
from chainsim.chain.browse.deal_prices import DATING_TYPES, DealPrices
from chainsim.chain.browse.statement_values import Amount
from chainsim.chain.database import Database
from chainsim.chain.state import LedgerState
from chainsim.checks.results import all_receipts
from chainsim.support.text.amounts import Units, unit_of
from chainsim.support.text.deals import to_major_units
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.deals import types_of
from nodes.ledger.outcomes.settled_deals import SettledDeal, settled_deals
from nodes.ledger.store import kinds
from nodes.ledger.values.codes import OK
from nodes.ledger.values.contract_records import data_by_name
from nodes.ledger.values.receipts import Posting, Receipt

TRADING_TYPES: Final = frozenset((*types_of("trade", effect="settles"), *types_of("call")))
"""The types of the receipts that can settle a trade."""
MAX_SAMPLES: Final = 40
"""Limit on the prices in ``TradedPrices.samples``."""


class SettledTrade(msgspec.Struct, frozen=True, kw_only=True):
    """A settled trade of a token between two parties other than its issuer."""

    height: int
    """The block that settled it."""
    time_us: int
    """That block's time."""
    seller: str
    """The party that delivered."""
    buyer: str
    """The party that paid."""
    quantity: Amount
    """The face value, or the quantity of a commodity."""
    cash: Amount
    """The payment."""
    price: Decimal
    """The payment for 100 of face value, less accrued interest, or for one unit."""
    contract: str = ""
    """The contract that made it, if any."""


class TradedPrices(msgspec.Struct, frozen=True, kw_only=True):
    """The prices of a token's trades in one currency. They never move its official price."""

    count: int
    """The number of those trades."""
    last: SettledTrade
    """The latest one."""
    low: Decimal
    """The lowest price."""
    high: Decimal
    """The highest price."""
    samples: tuple[Decimal, ...]
    """The prices in order. Of more than 40 trades, it has 40 at even intervals."""


class _Place(NamedTuple):
    """The place of a receipt in the chain, and the time of its block."""

    height: int
    position: int
    time_us: int


class _Market:
    """The trades of one series in one currency."""

    def __init__(self, first: SettledTrade) -> None:
        self.last = first
        self.low = self.high = first.price
        self.history: Final[list[tuple[int, Decimal]]] = []

    def add(self, trade: SettledTrade) -> None:
        self.last = trade
        self.low = min(self.low, trade.price)
        self.high = max(self.high, trade.price)
        self.history.append((trade.time_us, trade.price))

    def prices(self) -> TradedPrices:
        count = len(self.history)
        indices: Sequence[int] = range(count)
        if count > MAX_SAMPLES:
            indices = [(count - 1) * n // (MAX_SAMPLES - 1) for n in range(MAX_SAMPLES)]
        samples = tuple([self.history[index][1] for index in indices])
        return TradedPrices(
            count=count, last=self.last, low=self.low, high=self.high, samples=samples
        )


class TradeLog:
    """The trades of one chain. It keeps running totals, so no question costs more as it grows.

    Its methods take a ledger's ``state`` for the accounts' owners and the series' terms. These
    never change, so any state from the trade's block on will do.
    """

    def __init__(self, deal_prices: DealPrices) -> None:
        self.deal_prices: Final = deal_prices
        self.trades: Final[list[SettledTrade]] = []
        """All trades, in the order of their execution."""
        self.counts: Final = Counter[str]()
        """The number of trades of each series."""
        self.turnover: Final = defaultdict[str, Counter[str]](Counter)
        """Series -> currency -> the minor units paid in its trades."""
        self._markets: Final = defaultdict[str, dict[str, _Market]](dict)
        """By series and currency. The currency of a series' latest trade comes last."""

    def add_blocks(self, blocks: Sequence[Block], state: LedgerState) -> None:
        """Adds the trades in the next blocks of a running chain."""
        for block in blocks:
            for receipt in all_receipts(block):
                if receipt.type in DATING_TYPES and receipt.code == OK:
                    self._learn(receipt, block)
                if receipt.type in TRADING_TYPES and receipt.code == OK:
                    place = _Place(receipt.height, receipt.index, block.header.time_us)
                    data = data_by_name(receipt.data)
                    self.add_receipt(place, receipt.type, data, receipt.postings, state)

    def _learn(self, receipt: Receipt, block: Block) -> None:
        # The receipts of the ledger's own actions come after those of the requests.
        requests, body = block.batch.requests, None
        if receipt.index < len(requests):
            body = tx.decode_body(requests[receipt.index].operation)
        place = receipt.height, receipt.index
        self.deal_prices.learn(place, receipt.type, data_by_name(receipt.data), body)

    def add_receipt(
        self,
        place: _Place,
        type_name: str,
        data: Mapping[str, str],
        postings: Sequence[Posting],
        state: LedgerState,
    ) -> None:
        """Adds the trades of an accepted receipt."""
        for deal in settled_deals(type_name, data, postings):
            if deal.kind == "trade" and (trade := _trade_of(deal, place, state, self.deal_prices)):
                series, currency = deal.asset, deal.currency
                self.trades.append(trade)
                self.counts[series] += 1
                self.turnover[series][currency] += trade.cash.minor
                market = self._markets[series].pop(currency, None) or _Market(trade)
                market.add(trade)
                self._markets[series][currency] = market

    def count_unlisted(self, state: LedgerState) -> None:
        """Adds to ``counts`` and ``turnover`` the trades whose receipts are in missing blocks, or
        on an earlier chain. The state remembers all but those of contracts. Call this once, when
        the log has reached the block of that state."""
        for trade in self.trades:
            if not trade.contract:  # It is counted again below.
                self.counts[trade.quantity.asset] -= 1
                self.turnover[trade.quantity.asset][trade.cash.asset] -= trade.cash.minor
        for instruction in state.entries(kinds.DVP).values():
            goods, cash = instruction.delivery, instruction.payment
            # If its series was repaid first, a trade delivered only the proceeds.
            is_delivered = instruction.status == "SETTLED" and not instruction.redeemed
            if is_delivered and _secondary_parties(goods.asset, goods.source, goods.target, state):
                self.counts[goods.asset] += 1
                self.turnover[goods.asset][cash.asset] += cash.amount

    def prices(self, series: str) -> tuple[TradedPrices, ...]:
        """A series' traded prices in each currency, beginning with that of its latest trade."""
        if series not in self._markets:
            return ()
        return tuple(market.prices() for market in reversed(self._markets[series].values()))

    def history(self, series: str, currency: str) -> Sequence[tuple[int, Decimal]]:
        """The block time and the price of each trade that ``prices`` sums up."""
        return self._markets[series][currency].history


def stored_trades(database: Database, state: LedgerState) -> TradeLog:
    """The trades of a stored chain, up to the block that left this ``state``."""
    log = TradeLog(DealPrices.of_stored(database, state.genesis))
    receipts = lookup.accepted(database, TRADING_TYPES)
    heights = {receipt.height for receipt in receipts if receipt.height <= state.height}
    rows = lookup.postings_by_receipt(database, heights) if heights else {}
    for receipt in receipts:
        if receipt.height in heights:
            own_rows = rows.get((receipt.height, receipt.position), ())
            postings = [
                Posting(row.account, row.asset, row.partition, row.delta) for row in own_rows
            ]
            place = _Place(receipt.height, receipt.position, receipt.time_us)
            log.add_receipt(place, receipt.type, receipt.data, postings, state)
    if state.genesis.predecessor or len(lookup.headers(database)) < state.height:
        log.count_unlisted(state)
    return log


def _trade_of(
    deal: SettledDeal, place: _Place, state: LedgerState, prices: DealPrices
) -> SettledTrade | None:
    """The trade that a deal is; None if it is no secondary trade of a series."""
    parties = _secondary_parties(deal.asset, deal.giver, deal.taker, state)
    if parties is None:
        return None
    # A contract may take one series as the payment for another.
    terms = filter(None, (state.get(kinds.SERIES, id_) for id_ in (deal.asset, deal.currency)))
    units = Units({series.id: unit_of(series) for series in terms}, dict(state.genesis.decimals))
    traded = state.get(kinds.SERIES, deal.asset)
    price = prices.price(deal, (place.height, place.position), traded, units)
    if price is None or deal.quantity is None or deal.cash is None:
        return None
    return SettledTrade(
        height=place.height,
        time_us=place.time_us,
        seller=parties[0],
        buyer=parties[1],
        quantity=_amount(deal.quantity, deal.asset, units),
        cash=_amount(deal.cash, deal.currency, units),
        price=price,
        contract=deal.contract,
    )


def _secondary_parties(
    asset: str, source: str, target: str, state: LedgerState
) -> tuple[str, str] | None:
    """The seller and the buyer of a delivery between two accounts. Returns None if the asset is
    cash, if one party owns both accounts, or if either belongs to the issuer."""
    series = state.get(kinds.SERIES, asset)
    if series is None:
        return None
    accounts = state.entries(kinds.ACCOUNT)
    seller, buyer = accounts[kinds.ACCOUNT, source].owner, accounts[kinds.ACCOUNT, target].owner
    issuer = state.get(kinds.ACCOUNT, series.issuer_account)
    if seller == buyer or (issuer and issuer.owner in (seller, buyer)):
        return None
    return seller, buyer


def _amount(minor: int, asset: str, units: Units) -> Amount:
    return Amount(minor, to_major_units(minor, asset, units), asset)
