"""Follows each sent step (planned transaction) to its result, and finishes it or keeps it to send
again.

A result arrives twice: in a block, which shows what money has moved, and in the client's answer.

A refusal may be due only to a fault that has delayed an earlier step. The refused step is then
*held* for another attempt, or *parked* until that earlier step, its *remedy*, has succeeded (see
``resending``). A step is *displaced* if later steps overtook it and spent its funds.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from chainsim.simulation.dispatch.arrears import Arrears
from chainsim.simulation.dispatch.auctions import BIDS, Auctions
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.interface import Alarm, Effect, Netted
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.purchases import Purchases
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep, Queues, Sender
from chainsim.simulation.dispatch.stock_counts import StockCounts
from chainsim.simulation.dispatch.waiting import Waiting
from consensus.types import Digest, NodeId
from nodes.block import Block
from nodes.ledger.values.codes import OK
from scenarios.plan.refusal_causes import may_be_repeated


class Attempts:
    """The steps that have been sent, and the refused ones that wait for funds."""

    def __init__(
        self,
        *,
        senders: Mapping[NodeId, Sender],
        waiting: Waiting,
        resending: Resending,
        funds: Funds,
        moves: Moves,
        purchases: Purchases,
        counts: StockCounts,
        auctions: Auctions | None,
        arrears: Arrears | None,
        answer_us: int,
        effects: list[Effect],
        on_done: Callable[[int, DispatchStep], None],
    ) -> None:
        """``answer_us`` is the time that a reply may take. Alarms are appended to ``effects``.
        ``on_done`` gets the time and each finished step, before later steps stop waiting for it."""
        self._on_done: Final = on_done
        self._senders: Final = senders
        self._waiting: Final = waiting
        self._resending: Final = resending
        self._funds: Final = funds
        self._moves: Final = moves
        self._purchases: Final = purchases
        self._counts: Final = counts
        self._auctions: Final = auctions
        self._arrears: Final = arrears
        self._answer_us: Final = answer_us
        self._effects: Final = effects
        self._unexecuted: Final[dict[Digest, DispatchStep]] = {}
        """The requests that ``senders`` have signed, and that no block contains yet."""
        self.unfunded: Final[set[DispatchStep]] = set()
        """The held steps that were refused for lack of funds, and don't have them yet."""
        self.doubts_receipts = False
        """Whether clients may get false results, so that a bid counts only once a block shows
        it."""

    def begin(self, now_us: int, step: DispatchStep) -> None:
        """Mark a step as sent, with the operation that fits the ledger now."""
        step.operation = self._operation(step)
        step.state = "sent"
        step.sent_us = now_us
        if step.code:  # an earlier attempt was refused
            self._resending.unwatch(step)
            step.answer = step.receipt = None

    def on_signed(self, digest: Digest, step: DispatchStep) -> None:
        """Note the digest by which a block will name a step's request."""
        self._unexecuted[digest] = step

    def _operation(self, step: DispatchStep) -> bytes:
        """A step's encoded transaction, adapted to the present state of the ledger."""
        if step.plan.is_move:
            return self._moves.operation(step)
        if step in self._counts:
            return self._counts.operation(step)
        if step.plan.verb:  # Its close follows its bid, so only a cash account may change.
            return self._purchases.operation(step)
        if self._arrears and (operation := self._arrears.operation(step)):
            return operation
        return self._auctions.operation(step) if self._auctions else step.plan.operation

    def on_block(self, now_us: int, block: Block) -> None:
        """Follow the results, bids and money of a new block, which ``funds`` has seen."""
        if self._arrears:
            self._arrears.on_block(block)
        positions = {}
        for number, request in enumerate(block.batch.requests[: len(block.receipts)]):
            receipt = block.receipts[number]
            if receipt.code == OK and self._auctions:
                self._auctions.books.enter(receipt.client, receipt.type, request.operation)
            if step := self._unexecuted.pop(request.digest, None):
                self._on_executed(now_us, step, receipt.code)
                if step.place is not None:
                    positions[number] = step.index
                    step.receipt = receipt if step.plan.verb else None
        if self._waiting.is_disturbed:
            self._funds.timeline.enter(block, positions)
            self._release_credited(now_us)

    def on_netted(self, now_us: int, netted: Netted) -> None:
        """Follow the payments of a screened run, a fast estimate that makes no blocks."""
        for digest, code in netted.codes.items():
            if step := self._unexecuted.pop(digest, None):
                self._on_executed(now_us, step, code)
        if self._waiting.is_disturbed and (netted.positions or netted.settled):
            self._funds.timeline.enter_payments(netted.positions, netted.settled)
            self._release_credited(now_us)

    def _on_executed(self, now_us: int, step: DispatchStep, code: str) -> None:
        step.executed_us = self._senders[step.client].served_us = now_us
        if step.place is not None and self._waiting.is_disturbed and step.state == "sent":
            self._resending.watch(step, code)
        if code == OK:
            self._funds.on_ended(step)
            if self._arrears:
                self._arrears.on_success(step)
            if self._resending.was_deferred(step):  # its client may never get the reply
                self._effects.append(Alarm(now_us + self._answer_us, "reply", step))

    def _release_credited(self, now_us: int) -> None:
        """Review the refused steps to which the latest block has brought money."""
        if not self._resending.awaits_credit:
            return
        for account, position in self._funds.timeline.credits():
            for parked in self._resending.on_credit(account, position):
                self._hold_unfunded(now_us, parked)
            self._release_displaced(now_us, account)

    def is_early(self, step: DispatchStep, code: str) -> bool:
        """Whether a client reports a deferred step's success before its block has been seen.

        Only real processes do that. Refused steps need the block, so the result is taken from
        there.
        """
        return code == OK and step.executed_us < step.sent_us and self._resending.was_deferred(step)

    def on_result(self, now_us: int, answered: DispatchStep, code: str) -> None:
        """Mark a step as done, or keep it for resending if its refusal may not last."""
        if answered.state != "sent":  # the ledger showed its result before its client got it
            return
        answered.code, plan = code, answered.plan
        is_believed = code == OK and not (self.doubts_receipts and plan.type in BIDS)
        if is_believed and self._auctions:  # of real processes, a client may report first
            self._auctions.books.enter(plan.party, plan.type, answered.operation)
        if code == OK or not self._keep_refused(now_us, answered):
            self.finish(now_us, answered)
        self._waiting.review_closings()

    def finish(self, now_us: int, ended: DispatchStep) -> None:
        """Mark a step as done, and also the parked steps that have nothing left to wait for."""
        undecided = [ended]
        for step in undecided:
            if step is not ended and self._keep_refused(now_us, step):
                continue
            step.state, step.ended_us = "done", now_us
            self._on_done(now_us, step)
            self._funds.on_ended(step)
            del self._senders[step.client].steps[step]
            self._waiting.unexamined.extend(step.leave_queues())
            undecided += self._resending.on_done(step)
            for (account, _), _ in step.debits if step.last_absent else ():
                self._release_displaced(now_us, account)

    def _keep_refused(self, now_us: int, step: DispatchStep) -> bool:
        """Hold or park a refused step for another attempt; return False if it gets none."""
        if isinstance(step, CleanUp):  # its verb decides what follows
            return False
        is_stale = step.operation != self._operation(step) and may_be_repeated(step.plan, step.code)
        if not is_stale:
            awaits_funds = self._waiting.is_disturbed and self._resending.watch(step, step.code)
            remedy = None if awaits_funds and step.debits else self._resending.remedy(step)
            if remedy is None:
                if awaits_funds:
                    self._hold_unfunded(now_us, step)
                return awaits_funds
            if remedy.state != "done":
                self._waiting.park(now_us, step, remedy)
                return True
            step.waited_for = remedy.index
        self._waiting.hold(step)
        self._waiting.defer(now_us, step, "")
        return True

    def _hold_unfunded(self, now_us: int, step: DispatchStep) -> None:
        self.unfunded.add(step)
        self._waiting.hold(step)
        self._waiting.defer(now_us, step, "")

    def is_funded(self, step: DispatchStep) -> bool:
        """Whether the funds that a step lacked have arrived, from steps planned before it."""
        funds, is_credited = self._funds, step in self._resending.credited
        return is_credited and funds.can_pay(step) and funds.covers_as_planned(step)

    def _is_displaced(self, step: DispatchStep) -> bool:
        """Whether steps that overtook a step have spent the funds that it has by the plan."""
        funds = self._funds
        return bool(step.last_absent) and not funds.can_pay(step) and funds.covers_as_planned(step)

    def _release_displaced(self, now_us: int, account: str) -> None:
        for step in self._resending.release_displaced(account, self._funds.can_pay):
            self._hold_unfunded(now_us, step)

    def decide_unfunded(self, now_us: int, queues: Queues) -> None:
        """Release, park or give up a step that lacked funds, once no earlier one is under way."""
        while (step := queues.first()) and step in self.unfunded:
            self.unfunded.remove(step)
            if self.is_funded(step):
                self._waiting.unexamined.append(step)
                return
            self._waiting.release(step)
            if self._is_displaced(step):
                self._resending.park_displaced(step)
                self._waiting.park(now_us, step, None)
            elif remedy := self._resending.park_unfunded(step):
                self._waiting.park(now_us, step, remedy)
            else:
                self.finish(now_us, step)
            self._waiting.review_closings()
