"""Remembers what the ids on a chain refer to, so that its transactions can be described in words.

A transaction names accounts, auctions and trades only by id. ``Subjects`` learns from earlier
transactions who owns each account, which asset each auction or trade is about, and the unit of each
*series* (one issue of a security or commodity).
"""

from collections.abc import Mapping
from typing import Final

from chainsim.support.text.amounts import Units, genesis_units, unit_of
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.codes import OK

DEFINING: Final = ("ACCOUNT_OPEN", "AUCTION_OPEN", "SERIES_DEFINE")
"""The transaction types that a ``Subjects`` must learn before it can describe later transactions.
DVP_PROPOSE (a proposed trade) is optional, and so not listed: without it, only the description of a
refused later step of that trade lacks the asset."""


class Subjects:
    """The meanings of a chain's ids. As on the ledger, the first definition of an id counts."""

    def __init__(
        self, units: Units, owners: Mapping[str, str] | None = None, home: str = "units"
    ) -> None:
        self.home: Final = home
        """The chain's home currency, or a general word if that is unknown."""
        self._series: Final = dict(units.series)
        self.units: Final = Units(self._series, units.decimals)
        self.owners: Final = dict(owners or {})
        """The owner of each known account."""
        self._auctioned: Final[dict[str, str]] = {}
        """Auction id -> the series on sale."""
        self._traded: Final[dict[str, str]] = {}
        """Trade id -> the asset to deliver."""

    @classmethod
    def of(cls, genesis: Genesis) -> Subjects:
        """The accounts and assets that exist when a chain begins."""
        owners = {account.id: account.owner for account in genesis.accounts}
        return cls(genesis_units(genesis), owners, genesis.currency)

    def learn(self, body: tx.Body | None) -> None:
        """Note what an accepted transaction defines, if anything."""
        if isinstance(body, tx.SeriesDefine):
            self._series.setdefault(body.id, unit_of(body))
        elif isinstance(body, tx.AccountOpen):
            self.owners.setdefault(body.id, body.owner)
        elif isinstance(body, tx.AuctionOpen):
            self._auctioned.setdefault(body.id, body.series)
        elif isinstance(body, tx.DvpPropose):
            self._traded.setdefault(body.id, body.delivery.amount.asset)

    def learn_block(self, block: Block) -> None:
        """Note what the accepted transactions of a block define."""
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if receipt.code == OK and (receipt.type in DEFINING or receipt.type == "DVP_PROPOSE"):
                self.learn(tx.decode_body(request.operation))

    def asset_of(self, body: tx.Body | None) -> str:
        """The asset that a transaction is about; empty if it has none, or if it is unknown."""
        if isinstance(body, tx.DvpPropose):
            return body.delivery.amount.asset
        if isinstance(body, tx.ClaimAdd):
            return body.scope
        money = getattr(body, "amount", None)
        if isinstance(money, tx.Money):
            return money.asset
        return (
            getattr(body, "series", "")
            or self._auctioned.get(getattr(body, "auction", ""))
            or self._traded.get(getattr(body, "id", ""), "")
        )
