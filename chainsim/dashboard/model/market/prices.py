"""Follows the tokens' prices along a running chain, for the dashboard's market view.

Every price and value comes from ``CurrentPrices``, as on the pages of ``chainsim show``. Pricing a
bill is slow, so time is cut into *slots*, and the prices are sampled only at the end of a slot in
which one may have changed. The slots double as the run grows.
"""

from collections.abc import Iterable, Mapping, Sequence
from decimal import Decimal
from itertools import groupby
from typing import Final, NamedTuple

from chainsim.chain.browse.programme import Token
from chainsim.chain.browse.token_values import TokenValue, price_of, token_value
from chainsim.checks.results import all_receipts, transaction_body_of
from nodes.block import Block
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes.current_prices import FOLLOWED_TYPES, CurrentPrices
from nodes.ledger.values.codes import OK

MAX_SLOTS: Final = 128


class Listing(NamedTuple):
    """The price and value of all that is outstanding of a token."""

    token: TokenValue
    worth: tuple[str, int] | None
    """The value as the currency of the price, and its minor units; None without a price."""
    first_price: Decimal | None
    """The first price that the token had once it was issued."""


class PriceBoard:
    """The current prices after the blocks that have been read, and their history."""

    def __init__(
        self, genesis: Genesis, stated: Mapping[str, Decimal], held: Iterable[str]
    ) -> None:
        """``stated`` has the prices that the scenario gives its series, and ``held`` the assets of
        the opening holdings."""
        self._prices: Final = CurrentPrices(genesis, stated)
        self._home: Final = genesis.currency
        self.height = 0
        self.until_us = 0
        """The time of the block at ``height``, the last that was read."""
        self._slot_us = 1
        self._samples: list[tuple[int, dict[str, Decimal | None]]] = []
        self._first_prices: Final[dict[str, Decimal | None]] = {}
        self._listings: Final[dict[str, Listing]] = {}
        self._issued: Final = self._prices.series.keys() & held
        """The tokens that have been issued. Before that, a price such as par is only nominal."""
        self._note_first_prices()
        self._sample(0)

    def read(self, blocks: Sequence[Block]) -> None:
        """Takes account of the next blocks."""
        if not blocks:
            return
        self.height, self.until_us = self.height + len(blocks), blocks[-1].header.time_us
        while self.until_us > self._slot_us * MAX_SLOTS:
            self._slot_us *= 2
        for _, slot in groupby(blocks, lambda block: block.header.time_us // self._slot_us):
            if changes_us := [block.header.time_us for block in slot if self._note(block)]:
                self._sample(changes_us[-1])

    def _note(self, block: Block) -> bool:
        """Passes a block's transactions to the prices; returns whether any bears on them."""
        may_change = False
        for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
            is_followed = receipt.type in FOLLOWED_TYPES and receipt.code == OK
            if is_followed and (body := transaction_body_of(request)):
                may_change = True
                self._prices.note(body, receipt.data)
        for receipt in all_receipts(block):
            for asset, _ in receipt.minted:
                if asset in self._prices.series and asset not in self._issued:
                    may_change = True
                    self._issued.add(asset)
        if may_change:
            self._note_first_prices()
        return may_change

    def _note_first_prices(self) -> None:
        """Keeps each token's first price, which a later one in the same slot would hide."""
        for id_ in self._issued - self._first_prices.keys():
            if self._prices.quote(id_):
                self._first_prices[id_] = price_of(self._prices, id_)

    def _sample(self, at_us: int) -> None:
        self._listings.clear()
        prices = {id_: price_of(self._prices, id_) for id_ in self._issued}
        opening, *later = *self._samples, (at_us, prices)
        last_of_slots = {sample[0] // self._slot_us: sample for sample in later}
        self._samples = [opening, *last_of_slots.values()]

    def history(self, id_: str) -> list[tuple[int, Decimal | None]]:
        """The time of each sample, with a token's price then."""
        return [(at_us, prices.get(id_)) for at_us, prices in self._samples]

    def listing(self, token: Token) -> Listing:
        """A token's current price and value."""
        id_, quantity = token.id, token.outstanding
        known = self._listings.get(id_)
        if known is None or known.token.quantity != quantity:
            value = token_value(self._prices, quantity, self._home)
            assert value is not None, "the prices follow the definition of every series"
            worth = self._prices.value(id_, quantity.minor)
            known = self._listings[id_] = Listing(value, worth, self._first_prices.get(id_))
        return known
