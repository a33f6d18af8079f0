"""Reads from the other workloads what banks know in advance: days, deliveries and purchases.

A workload that depends on the others' plans can look up here when each business day opens, from
when an account may hold an asset, and what it must deliver each day. A *holding* is an (account,
asset) pair, and a *step* is one planned transaction. Nothing is executed.
"""

import datetime
from collections import Counter, defaultdict
from itertools import chain
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.schedule import payment_day
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.values.codes import OK
from scenarios.workload.base import Context


class Outlook:
    """A summary of the plans of all workloads except the one at ``context.index``.

    A step that the ledger is expected to refuse appears in ``times_us``, but moves no assets.
    """

    def __init__(self, context: Context) -> None:
        self.openings_us: Final[dict[datetime.date, int]] = {}
        """The time of each business day's DAY_OPEN, in order."""
        self.times_us: Final[list[int]] = []
        """The times of all steps, in order."""
        self.held_after: Final[dict[Holding, datetime.date]] = {}
        """The day of the first step that may credit a holding; ``date.min`` for opening
        balances."""
        self.deliveries: Final[dict[datetime.date, Counter[Holding]]] = defaultdict(Counter)
        """The minor units that are to leave each free balance on each day."""
        self._closed: Final = context.closed()
        self._today = datetime.date.min
        self._trades: Final[dict[str, tx.DvpPropose]] = {}
        """The proposed trades that are not yet accepted, by id."""
        self._auctioned: Final[dict[str, str]] = {}
        """The series that each auction sells, by the auction's id."""

        for balance in context.genesis.balances:
            self._receive(balance.account, balance.asset)
        plans = [
            workload.submissions(replace(context, index=index))
            for index, workload in enumerate(context.workloads)
            if index != context.index
        ]
        steps = list(chain.from_iterable(plans))
        if context.genesis.rules.market_prices:
            # A price that a user types into a running network has the credit planned again. That
            # plan must repeat the run so far, in which no bank knew of the typed verbs.
            steps = [step for step in steps if not step.is_typed]
        # A day's opening goes before the other steps of the same instant.
        for step in sorted(steps, key=lambda step: (step.at_us, step.type != "DAY_OPEN")):
            self.times_us.append(step.at_us)
            if step.expect_code in ("", OK) and (transaction := tx.decode(step.operation)):
                self._enter(step.at_us, transaction.body)

    def _enter(self, at_us: int, body: tx.Body) -> None:
        """Records what a transaction will take out of accounts, and what it may put into them."""
        match body:
            case tx.DayOpen() if body.date > self._today:
                self._today = body.date
                self.openings_us[body.date] = at_us
            case _ if legs := tx.paid_legs(body):
                self._move(self._today, legs)
            case tx.DvpPropose():
                self._trades.setdefault(body.id, body)
            case tx.DvpAccept() | tx.DvpMatch() if body.id in self._trades:
                trade = self._trades.pop(body.id)
                day = self._today
                # DvpMatch takes the assets on the settlement date; DvpAccept reserves them at once.
                if isinstance(body, tx.DvpMatch) and trade.settlement_date:
                    day = max(day, payment_day(trade.settlement_date, self._closed))
                self._move(day, trade.legs())
            case tx.Tender():
                self._record_delivery(self._today, body.securities_account, body.amount)
            case tx.Subscribe():
                self._receive(body.securities_account, body.amount.asset)
            case tx.ForcedTransfer():
                self._receive(body.target, body.amount.asset)
            case tx.AuctionOpen():
                self._auctioned.setdefault(body.id, body.series)
            case tx.Bid() | tx.BidReveal() if body.auction in self._auctioned:
                self._receive(body.securities_account, self._auctioned[body.auction])

    def _move(self, day: datetime.date, legs: tuple[tx.Leg, ...]) -> None:
        for leg in legs:
            self._record_delivery(day, leg.source, leg.amount)
            self._receive(leg.target, leg.amount.asset)

    def _record_delivery(self, day: datetime.date, account: str, money: tx.Money) -> None:
        self.deliveries[day][account, money.asset] += money.amount

    def _receive(self, account: str, asset: str) -> None:
        self.held_after.setdefault((account, asset), self._today)
