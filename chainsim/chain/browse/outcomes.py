"""Follows queued payments, trades, bids and orders through later receipts to their end.

The code OK only says that the ledger accepted a transaction: a bid, for example, is allotted and
settled in later blocks. This module reads receipts, and not a run's table of settlements, because
validators' folders and the first releases have no such table.

``step_of(type)`` gives the *kind* of business that a type of receipt belongs to, and its *effect*
on it, such as "opens" or "cancels". A *trade* is a delivery versus payment (DvP). An *order* is an
investor's subscription to an issuer's *offer*. A *ruling* is an authority's act, such as a freeze,
and can cancel trades and orders. The attribute ``receipt.order`` is unrelated: it is the receipt's
position in the sequence of execution.
"""

from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from itertools import pairwise
from typing import Final, NamedTuple

from chainsim.chain import lookup
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.values import Outcome
from chainsim.chain.lookup import PostingRow, ReceiptRow
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.limits import limit_lapses
from nodes.ledger.issuance.offer_settlement import lapse_codes
from nodes.ledger.outcomes import deals
from nodes.ledger.outcomes.deals import ENDINGS, step_of, types_of
from nodes.ledger.outcomes.settled_deals import SettledDeal, settled_deals
from nodes.ledger.request_checks.references import REPEAT
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Posting

_OVERRULING: Final = tx.types_with_trait("cancels trades")
"""The types of transaction that can cancel others' trades: rulings and redemptions."""


class Stage(NamedTuple):
    """The outcome of a transaction as of ``receipt``."""

    receipt: ReceiptRow
    outcome: Outcome
    amount: tuple[int, str] | None = None
    """(minor units, asset): the securities allotted to a bid, or what a bid or order paid."""
    code: str = ""
    """The reason why an allotment lapsed."""
    detail: str = ""
    """The ledger's details on ``code``, if the reason is a limit on holders."""


def deal_of(receipt: ReceiptRow) -> tuple[str, str]:
    """The kind and the id of the payment, trade, auction or offer that a receipt belongs to."""
    return deals.deal_of(receipt.type, receipt.data, receipt.body)


class Outcomes:
    """Finds what became of each transaction of a chain."""

    def __init__(self, source: Source) -> None:
        self._source: Final = source
        self._fills: Final[dict[tuple[int, int], dict[str, SettledDeal]]] = {}
        """A cache: (height, position) of an offer's settlement -> ordering account -> its sale."""

    @cached_property
    def _deals(self) -> dict[tuple[str, str], list[ReceiptRow]]:
        """The receipts that can decide the outcome of an earlier transaction, and the proposals of
        trades, grouped by ``deal_of``."""
        types = set(types_of("payment", "trade", "auction", "bid", "offer"))
        types -= set(types_of("payment", "bid", effect="opens"))
        steps = defaultdict(list)
        for receipt in lookup.accepted(self._source.database, types):
            steps[deal_of(receipt)].append(receipt)
        return steps

    @cached_property
    def _payments(self) -> dict[str, ReceiptRow]:
        """Payment id -> the receipt that queued it. These are many, so ``_deals`` omits them."""
        receipts = lookup.accepted(self._source.database, types_of("payment", effect="opens"))
        return {receipt.data["payment"]: receipt for receipt in receipts}

    @cached_property
    def _cancelling_receipts(self) -> list[ReceiptRow]:
        """The redemptions and rulings that cancelled a trade or an order."""
        receipts = lookup.accepted(self._source.database, _OVERRULING)
        return [receipt for receipt in receipts if {"dvp", "offer"} & receipt.data.keys()]

    def opener(self, receipt: ReceiptRow) -> ReceiptRow:
        """The first receipt of the queued payment or the trade to which ``receipt`` belongs. For
        any other business, it is ``receipt`` itself."""
        kind, id_ = deal_of(receipt)
        if receipt.code != OK or kind not in ("payment", "trade"):
            return receipt
        if kind == "trade":
            return self._deals[kind, id_][0]
        return self.payment(id_) or receipt  # a predecessor of the chain may have queued it

    def payment(self, id_: str) -> ReceiptRow | None:
        """The first receipt of the queued payment with this id."""
        return self._payments.get(id_)

    def stages(self, receipt: ReceiptRow) -> list[Stage]:
        """The transaction's own stage, then one for each later receipt that concerns it."""
        if receipt.code != OK:
            return [Stage(receipt, "repeated" if receipt.code == REPEAT else "refused")]
        kind, effect, _ = step_of(receipt.type)
        if kind == "bid":
            later = list(self._bid_stages(receipt))
        elif kind == "order":
            later = list(self._order_stages(receipt))
        elif kind in ("payment", "trade") and effect not in ENDINGS:
            later = list(self._payment_or_trade_stages(receipt))
        elif kind in ("transfer", "seizure", "netting", "payment", "trade") and effect != "cancels":
            return [Stage(receipt, ENDINGS[effect])]
        else:
            return [Stage(receipt, "accepted")]
        stages = [Stage(receipt, "waiting"), *later]
        if stages[-1].outcome == "waiting" and self._source.missing_blocks:
            stages[-1] = stages[-1]._replace(outcome="unknown")  # its end may be in the gap
        return stages

    def allotment(self, stages: list[Stage]) -> tuple[int, str] | None:
        """The minor units and the series that a bid was allotted, or for which an order settled."""
        first, end = stages[0].receipt, stages[-1].receipt
        if step_of(first.type).kind != "order" or stages[-1].outcome != "settled":
            allotting = (
                stage for stage in stages if step_of(stage.receipt.type).effect == "allots"
            )
            return next((stage.amount for stage in allotting), None)
        if (key := (end.height, end.position)) not in self._fills:
            rows = lookup.postings(self._source.database, height=end.height, position=end.position)
            sales = settled_deals(end.type, end.data, [Posting(*row[2:]) for row in rows])
            self._fills[key] = {sale.orderer: sale for sale in sales}
        sale = self._fills[key][deals.ordering_account(first.body)]
        return sale.quantity or 0, sale.asset

    def _later(self, receipt: ReceiptRow) -> list[ReceiptRow]:
        """The later receipts of the same payment, trade, auction or offer."""
        return [other for other in self._deals[deal_of(receipt)] if other.order > receipt.order]

    def _payment_or_trade_stages(self, receipt: ReceiptRow) -> Iterator[Stage]:
        """Yields the later stages of a queued payment or a trade."""
        last = receipt
        for last in self._later(receipt):
            yield Stage(last, ENDINGS.get(step_of(last.type).effect, "waiting"))
        if step_of(last.type).effect in ENDINGS or step_of(last.type).kind != "trade":
            return
        # No receipt of the trade has ended it, but a ruling may have cancelled it.
        for ruling in self._cancelling_receipts:
            if ruling.order > last.order and self._cancels_trade(ruling, last):
                yield Stage(ruling, "cancelled")
                return

    def _cancels_trade(self, ruling: ReceiptRow, step: ReceiptRow) -> bool:
        """Whether ``ruling``, which may also be a redemption, cancelled the trade whose latest
        receipt is ``step``. Its stored receipt names only the last trade that it cancelled, so the
        others are inferred."""
        named, trade = ruling.data.get("dvp"), self.opener(step).body
        if named == deal_of(step)[1]:
            return True
        if named is None or not isinstance(trade, tx.DvpPropose):
            return False
        # A trade's assets are reserved once it has been accepted.
        is_reserved = isinstance(step.body, tx.DvpAccept)
        if step_of(ruling.type).kind == "redemption":
            return not is_reserved and ruling.data["series"] == trade.delivery.amount.asset
        # A ruling cancels trades in descending order of deadline. So this trade was cancelled if it
        # sorts above the named one, and the ruling's postings release both of its legs.
        last = next((receipt.body for receipt in self._deals["trade", named]), None)
        if not is_reserved or not isinstance(last, tx.DvpPropose):
            return False
        return (trade.deadline_us, trade.id) > (last.deadline_us, last.id) and all(
            leg.amount.amount in _released(self._postings(ruling, leg.source, leg.amount.asset))
            for leg in (trade.delivery, trade.payment)
        )

    def _bid_stages(self, bid: ReceiptRow) -> Iterator[Stage]:
        """Yields the later stages of a bid in an auction."""
        from nodes.ledger.issuance.auction_report import bid_result

        number = int(bid.data.get("number", 0))  # a sealed bid gets one when it is revealed
        series = self._source.subjects.asset_of(bid.body)
        for later in self._later(bid):
            # The result is an amount, the code of a lapse, or None if the bid got nothing.
            result = bid_result(later.data, number)
            step = step_of(later.type)
            # A later step of the kind "bid" reveals a sealed bid, perhaps this one.
            if step.kind == "bid":
                if (later.sender, later.data["reference"]) == (bid.sender, bid.data["reference"]):
                    number = int(later.data["number"])
                    yield Stage(later, "waiting")
            elif step.effect == "advances":  # the close says nothing of single bids
                continue
            elif result is None:
                yield Stage(later, "unfilled")
                return
            elif isinstance(result, str):
                yield _lapsed_stage(later, result, str(number))
            elif step.effect == "allots":
                yield Stage(later, "waiting", (result, series))
            else:
                currency = self._source.subjects.units.series.get(series, "")
                yield Stage(later, "settled", (result, currency))

    def _order_stages(self, order: ReceiptRow) -> Iterator[Stage]:
        """Yields the last stage of an order in an offer, if it has ended. It ends with the receipt
        that takes or releases what it reserved."""
        account = deals.ordering_account(order.body)
        # The order's last posting adds to the reserved part of the account.
        *_, reserved = self._postings(order, account)
        unfilled: Outcome = "unfilled"
        candidates = [*self._later(order), *self._cancelling_receipts]
        for later in sorted(candidates, key=lambda receipt: receipt.order):
            postings = self._postings(later, account, reserved.asset)
            if isinstance(later.body, tx.OfferClose) and later.body.cancel:
                unfilled = "cancelled"
            elif step_of(later.type).kind != "offer":
                # A ruling or a redemption may have withdrawn this order. It goes through the offers
                # in ascending order of id, and its receipt names the last one that it reached.
                is_reached = later.data.get("offer", "") >= deal_of(order)[1]
                if (
                    later.order > order.order
                    and is_reached
                    and reserved.delta in _released(postings)
                ):
                    yield Stage(later, "cancelled")
                    return
            elif any(posting.partition == "reserved" for posting in postings):
                # The offer's settlement took whatever it did not release.
                given = reserved.delta - sum(_released(postings))
                if code := lapse_codes(later.data.items()).get(account):
                    yield _lapsed_stage(later, code, account)
                elif given:
                    yield Stage(later, "settled", (given, reserved.asset))
                else:
                    yield Stage(later, unfilled)
                return

    def _postings(self, receipt: ReceiptRow, account: str, asset: str = "") -> list[PostingRow]:
        place = {"height": receipt.height, "position": receipt.position}
        postings = lookup.postings(self._source.database, account=account, **place)
        return [posting for posting in postings if asset in ("", posting.asset)]


def _lapsed_stage(settlement: ReceiptRow, code: str, name: str) -> Stage:
    """The stage of an allotment that lapsed at its settlement. ``name`` is the bid's number or the
    order's account."""
    at_limit = limit_lapses(settlement.data.items()).get(name)
    return Stage(settlement, "lapsed", code=code, detail=at_limit.detail if at_limit else "")


def _released(postings: list[PostingRow]) -> Iterator[int]:
    """Yields each amount that one balance's postings move from reserved to free."""
    for debit, credit in pairwise(postings):
        if (debit.partition, credit.partition, -debit.delta) == ("reserved", "free", credit.delta):
            yield credit.delta
