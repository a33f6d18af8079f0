"""Follows each sent *step* (planned transaction) to its result, and decides whether to retry it.

The simulator learns a result twice: from the block, which shows what money has moved, and from the
reply that the client gets.

A fault can change the order of steps. If Alice's client is down, her payment to Bob is *deferred*,
and Bob's later payment may be refused for lack of funds. Such a refusal should not be final. Bob's
step is *parked* until Alice's, its *remedy*, has succeeded, and is then *held*: queued to be sent
again. Alice's step is *displaced* if later steps have meanwhile spent her funds. All this matters
only once some step has been deferred (``waiting.is_disturbed``). ``resending`` finds the remedies.
"""

from collections.abc import Callable, Mapping
from typing import Final

from chainsim.simulation.dispatch.arrears import Arrears
from chainsim.simulation.dispatch.auctions import BIDS, Auctions
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.interface import Alarm, Effect, Netted
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.purchases import Purchases
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.response_times import ResponseTimes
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
        times: ResponseTimes,
        effects: list[Effect],
        on_done: Callable[[int, DispatchStep], None],
    ) -> None:
        """``times`` has the time that a reply may take. Timers to set are appended to
        ``effects``. ``on_done`` is called with the time and each finished step, before the steps
        that wait for it are released."""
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
        self._times: Final = times
        self._effects: Final = effects
        self._unexecuted: Final[dict[Digest, DispatchStep]] = {}
        """The requests that ``senders`` have signed, and that no block contains yet."""
        self.unfunded: Final[set[DispatchStep]] = set()
        """The held steps that were refused for lack of funds, and don't have them yet."""
        self.doubts_receipts = False
        """Whether a fault may give clients false results. A bid then counts only once it is in a
        block."""

    def begin(self, now_us: int, step: DispatchStep) -> None:
        """Mark a step as sent, and encode its transaction for the ledger's present state."""
        step.operation = self._operation(step)
        step.become("sent")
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
        if step.plan.verb:  # In an action such as ``buy``, only the cash account may have changed.
            return self._purchases.operation(step)
        if self._arrears and (operation := self._arrears.operation(step)):
            return operation
        return self._auctions.operation(step) if self._auctions else step.plan.operation

    def on_block(self, now_us: int, block: Block) -> None:
        """Process the results, bids and payments of a new block. ``funds`` must have seen it
        first."""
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
        """Like ``on_block``, for a *screened* run: a fast estimate that nets payments without
        blocks."""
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
            # Other steps may wait for this one, and its troubled client may never get the reply.
            if self._resending.was_deferred(step):
                self._effects.append(Alarm(now_us + self._times.answer_us, "reply", step))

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

        That happens only with real processes. The report is then ignored: the steps that wait for
        this one need the payments in its block.
        """
        return code == OK and step.executed_us < step.sent_us and self._resending.was_deferred(step)

    def on_result(self, now_us: int, answered: DispatchStep, code: str) -> None:
        """Handle a client's result: finish the step, or keep it if it was refused and may be
        retried."""
        if answered.state != "sent":  # Its block has already settled the matter.
            return
        answered.code, plan = code, answered.plan
        is_believed = code == OK and not (self.doubts_receipts and plan.type in BIDS)
        if is_believed and self._auctions:  # With real processes, a reply can precede its block.
            self._auctions.books.enter(plan.party, plan.type, answered.operation)
        if code == OK or not self._keep_for_retry(now_us, answered):
            self.finish(now_us, answered)
        self._waiting.review_closings()

    def finish(self, now_us: int, ended: DispatchStep) -> None:
        """Mark a step as done. Each step that was parked for it is then retried, or finished
        too."""
        undecided = [ended]
        for step in undecided:
            if step is not ended and self._keep_for_retry(now_us, step):
                continue
            step.become("done")
            step.ended_us = now_us
            self._on_done(now_us, step)
            self._funds.on_ended(step)
            del self._senders[step.client].steps[step]
            self._waiting.unexamined.extend(step.leave_queues())
            undecided += self._resending.on_done(step)
            if step.last_absent:
                for (account, _), _ in step.debits:
                    self._release_displaced(now_us, account)

    def _keep_for_retry(self, now_us: int, step: DispatchStep) -> bool:
        """Hold or park a refused step for another attempt; return False if it gets none."""
        if isinstance(step, CleanUp):  # It undoes a failed action, which has its own retry logic.
            return False
        # If the ledger's state now calls for a different transaction, retry at once with that.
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
        # Deferring for no client ("") cancels a deferral: later steps wait for this one again.
        self._waiting.defer(now_us, step, "")
        return True

    def _hold_unfunded(self, now_us: int, step: DispatchStep) -> None:
        """Queue a step that lacked funds; ``decide_unfunded`` examines it when its turn comes."""
        self.unfunded.add(step)
        self._waiting.hold(step)
        self._waiting.defer(now_us, step, "")

    def is_funded(self, step: DispatchStep) -> bool:
        """Whether the funds that a step lacked have arrived, from steps planned before it."""
        funds, is_credited = self._funds, step in self._resending.credited
        return is_credited and funds.can_pay(step) and funds.covers_as_planned(step)

    def _is_displaced(self, step: DispatchStep) -> bool:
        """Whether the step can't pay now, although it could have paid in the planned order."""
        funds = self._funds
        return bool(step.last_absent) and not funds.can_pay(step) and funds.covers_as_planned(step)

    def _release_displaced(self, now_us: int, account: str) -> None:
        for step in self._resending.release_displaced(account, self._funds.can_pay):
            self._hold_unfunded(now_us, step)

    def decide_unfunded(self, now_us: int, queues: Queues) -> None:
        """For each step at the head of ``queues`` that lacked funds: send it again if the funds
        have come, park it if they may still come, and otherwise give it up."""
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
