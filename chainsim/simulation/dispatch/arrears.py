"""Keeps a bank from pledging, for intraday credit, the securities that it still has to deliver.

A bank draws credit each morning by pledging its securities, except an amount to ``keep`` for that
day's deliveries. That amount is planned before the run, but the run may differ: an earlier delivery
may still be open (in *arrears*), as when its buyer lacks cash, and one of today's may have ended.

So the dispatcher, which sends the planned transactions (*steps*), has ``Arrears.operation`` correct
each draw just before it is sent. Likewise, a repayment is told which securities to release first.
"""

import datetime
from collections import Counter, defaultdict
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.schedule import payment_day
from nodes.ledger.settlement.credit import MAX_RELEASES
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import MAX_AMOUNT
from scenarios.plan.order import Holding, body_of

_TYPES: Final = (
    "DAY_OPEN",
    "HOLIDAYS_ADD",
    "DVP_PROPOSE",
    "DVP_ACCEPT",
    "DVP_MATCH",
    "CREDIT_DRAW",
    "CREDIT_REPAY",
)


class _Delivery(NamedTuple):
    """Securities that a step will take out of an account's free balance on ``day``."""

    step: DispatchStep
    holding: Holding
    face: int
    day: datetime.date

    @property
    def is_open(self) -> bool:
        """Whether the securities have yet to leave. A DVP_MATCH only agrees on a later delivery."""
        step = self.step
        return step.state != "done" or (step.code == OK and step.plan.type == "DVP_MATCH")


class Arrears:
    """Follows the open deliveries, and adapts draws and repayments of credit to them."""

    def __init__(self, genesis: Genesis) -> None:
        self._currencies: Final = genesis.currencies
        self._closed = genesis.closed
        self._today = self._yesterday = datetime.date.min
        self._proposals: Final[dict[str, tx.DvpPropose]] = {}
        self._open: Final[dict[DispatchStep | str, _Delivery]] = {}
        """The open deliveries. The key is the trade's id for a matched trade, else the step."""
        self._ended: Final[dict[Holding, Counter[datetime.date]]] = defaultdict(Counter)
        """The face value that was delivered or called off, by the day on which it was due."""
        self._draw_days: Final[dict[DispatchStep, datetime.date]] = {}
        self._pledged: Final[dict[str, set[Holding]]] = defaultdict(set)
        """The holdings against which each bank has drawn."""
        self._owed_until: Final[dict[DispatchStep, datetime.date]] = {}
        """For each draw and repayment: its plan assumes that all deliveries up to this day are
        done. Those that are still open are thus arrears."""

    def on_due(self, step: DispatchStep) -> None:
        """Note a step that has become due, if it affects deliveries, credit or the calendar."""
        plan = step.plan
        if plan.expect_code not in ("", OK):
            return
        if plan.type in tx.TRANSFERS:
            for holding, face in step.debits:
                self._enter(step, _Delivery(step, holding, face, self._today))
        match body_of(plan) if plan.type in _TYPES else None:
            case tx.DayOpen(date=date) if date > self._today:
                self._yesterday = self._today
                self._today = date
            case tx.HolidaysAdd(dates=dates):
                self._closed = self._closed.union(dates)
            case tx.DvpPropose() as trade:
                self._proposals.setdefault(trade.id, trade)
            case tx.DvpAccept() | tx.DvpMatch() as agreed if agreed.id in self._proposals:
                self._on_agreement(step, self._proposals.pop(agreed.id))
            case tx.CreditDraw() as draw if plan.ordering == "day-start":
                self._pledged[plan.party].add((draw.securities_account, draw.series))
                self._owed_until[step] = self._yesterday
                self._draw_days[step] = self._today
            case tx.CreditRepay() if plan.ordering == "day-end":
                self._owed_until[step] = self._today

    def _on_agreement(self, step: DispatchStep, trade: tx.DvpPropose) -> None:
        leg = trade.delivery
        delivery = _Delivery(step, (leg.source, leg.amount.asset), leg.amount.amount, self._today)
        if step.plan.type == "DVP_MATCH":
            day = max(self._today, trade.settlement_date or self._today)
            self._enter(trade.id, delivery._replace(day=day))
        elif step.place is not None:  # an ordered step; its acceptance reserves the securities
            self._enter(step, delivery)

    def _enter(self, key: DispatchStep | str, delivery: _Delivery) -> None:
        if delivery.holding[1] not in self._currencies:  # a holding is (account, asset)
            self._open[key] = delivery

    def _end(self, key: DispatchStep | str) -> None:
        delivery = self._open.pop(key, None)
        if delivery and delivery.day > datetime.date.min:  # no draw precedes the first day
            self._ended[delivery.holding][delivery.day] += delivery.face

    def on_success(self, step: DispatchStep) -> None:
        """Note that the ledger has executed a step."""
        self._end(step)

    def on_block(self, block: Block) -> None:
        """Forget the matched trades that have settled, expired or been cancelled."""
        if not self._open:
            return
        for receipt in (*block.system_receipts, *block.receipts):
            for name, value in receipt.data:
                if name == "dvp" and receipt.type != "DVP_MATCH":
                    self._end(value)

    def operation(self, step: DispatchStep) -> bytes | None:
        """Return a draw or repayment, encoded and corrected for arrears; None for other steps."""
        if step not in self._owed_until:
            return None
        owed = self._overdue_face_values(step)
        transaction = tx.decode(step.plan.operation)
        assert transaction is not None
        body = transaction.body
        if isinstance(body, tx.CreditDraw):
            holding = body.securities_account, body.series
            today = max(0, body.keep - self._ended_face_value(self._draw_days[step], holding))
            keep = today + owed.get(holding, 0)
            body = replace(body, keep=min(keep, MAX_AMOUNT))
        elif isinstance(body, tx.CreditRepay):
            first = [
                tx.Release(account, tx.Money(series, min(face, MAX_AMOUNT)))
                for (account, series), face in sorted(owed.items())
            ]
            body = replace(body, first=(*first, *body.first)[:MAX_RELEASES])
        return replace(transaction, body=body).encode()

    def _ended_face_value(self, day: datetime.date, holding: Holding) -> int:
        """The face value of the deliveries that were due on ``day`` but have already ended."""
        ended = self._ended[holding].items()
        return sum(face for due, face in ended if payment_day(due, self._closed) == day)

    def _overdue_face_values(self, step: DispatchStep) -> dict[Holding, int]:
        """The overdue face value of each holding that the step's bank pledges."""
        owed: dict[Holding, int] = defaultdict(int)
        pledged, last_day = self._pledged[step.plan.party], self._owed_until[step]
        for key, delivery in list(self._open.items()):
            if not delivery.is_open:
                self._end(key)
            elif delivery.holding in pledged and delivery.day <= last_day:
                owed[delivery.holding] += delivery.face
        return owed
