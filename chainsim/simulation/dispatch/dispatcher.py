"""Sends the planned transactions (steps) in dependency order; see the package's docstring."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec import UNSET

from chainsim.simulation.dispatch.auctions import Auctions
from chainsim.simulation.dispatch.closing import CLOSES, Closing
from chainsim.simulation.dispatch.day_end import DayEnd
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.interface import (
    Alarm,
    Answer,
    Appended,
    Conditions,
    Due,
    Effect,
    Event,
    Netted,
    Submit,
    Withheld,
)
from chainsim.simulation.dispatch.patience import Patience
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.steps import Probe, Queues, Sender, Step
from chainsim.simulation.settings import WorldSettings
from chainsim.trace import records
from chainsim.trace.records import Awaited, Deferred, Held, Offered, Submitted
from consensus.types import Digest, NodeId
from nodes.block import Block
from nodes.ledger.codes import OK
from nodes.ledger.genesis import Genesis
from scenarios.plan.order import Holding, opens_day
from scenarios.plan.remedies import may_be_repeated


class Dispatcher:
    """Hands each planned transaction to its client once the steps that it waits for are done."""

    def __init__(
        self,
        settings: WorldSettings,
        genesis: Genesis | None = None,
        senders: Iterable[NodeId] = (),
        honest: Collection[NodeId] = (),
        link_us: int = 0,
        reconnect_us: int = 0,
    ) -> None:
        """``senders`` are the clients that have ordered steps, and ``honest`` all honest clients.
        ``link_us`` is the delay of the slowest link without faults, and ``reconnect_us`` the time
        that links may need after a fault. A plan without ordered steps needs only ``settings``."""
        self._settings: Final = settings
        self._link_us: Final = link_us
        self._patience: Final = Patience(
            settings.patience_us, settings.answer_us, honest, reconnect_us
        )
        self._senders: Final = {client: Sender(settings.client_queue) for client in senders}
        self._tickets: Final[Counter[NodeId]] = Counter()
        self._queues: Final = Queues()
        self._funds: Final = Funds(genesis.balances if genesis else ())
        self._resending: Final = Resending()
        self._day_end: Final = DayEnd()
        self._auctions: Final = Auctions(genesis, settings.answer_us) if genesis else None
        self._closings: Final[dict[Step, Closing]] = {}
        """The closes of auctions and offers that are held."""
        self._congested_until_us = 0
        """The time by which clients have sent again what the last full block left waiting."""
        self._unexecuted: Final[dict[Digest, Step]] = {}
        """The requests that ``senders`` have signed, and that no block contains yet."""
        self._unexamined: Final[deque[Step]] = deque()
        """The waiting steps whose prerequisites have changed, and that may now be sendable."""
        self._withheld: Final[list[Step]] = []
        """The steps that may not overtake a deferred step yet; see ``_waits_for_return``."""
        self._unfunded: Final[set[Step]] = set()
        """The held steps that were refused for lack of funds, and don't have them yet."""
        self._is_disturbed = False
        """Whether a fault may have delayed a step. Until then, a lack of funds is final."""
        self.held = 0
        """The number of steps that are due, and wait to be sent."""
        self._will_examine = self._will_look = False
        """Whether an alarm is already set for ``_examine_next`` and for ``_look``."""
        self._effects: list[Effect] = []

    def handle(self, event: Event) -> list[Effect]:
        """Apply an event, and return the effects in the order in which to carry them out."""
        now_us = event.at_us
        if isinstance(event, Due):
            self._on_due(now_us, event.step)
        elif not self._senders:
            return []
        elif isinstance(event, Alarm):
            self._on_alarm(now_us, event)
        elif isinstance(event, (Appended, Netted)):
            if event.is_full:
                self._congested_until_us = now_us + self._settings.patience_us
            if isinstance(event, Appended):
                self._on_block(now_us, event.block)
            else:
                self._on_netted(now_us, event)
        elif isinstance(event, Conditions):
            self._is_disturbed |= bool(now_us and (event.offline or event.impaired))
            for client in self._patience.on_conditions(event):
                self._on_return(now_us, client)
        else:
            self._on_answer(now_us, event)
        if self._unfunded:
            self._decide_unfunded(now_us)
        if self._day_end.waiting:
            self._unexamined.extend(self._day_end.released(now_us))
        if self.held:
            self._set_alarms(now_us)
        effects, self._effects = self._effects, []
        return effects

    def is_clear_for(self, now_us: int, client: NodeId) -> bool:
        """Whether no step is under way, and a client's next payment would be sent at once."""
        sender = self._senders.get(client)
        is_absent = sender is not None and sender.is_absent
        return not (is_absent or self._queues.first()) and self._patience.is_served(now_us, client)

    def set_balances(self, free: Mapping[Holding, int]) -> None:
        """Take over the free balances that plain payments have changed outside any block."""
        self._funds.set_balances(free)

    def _set_alarms(self, now_us: int) -> None:
        if self._unexamined and not self._will_examine:
            self._will_examine = True
            self._effects.append(Alarm(now_us, "examine"))
        if not self._will_look and (first := self._patience.first(now_us)):
            _, left_us = first
            if left_us <= 0 or self._patience.is_running:
                self._will_look = True
                self._effects.append(Alarm(now_us + max(0, left_us), "patience"))

    def _on_alarm(self, now_us: int, alarm: Alarm) -> None:
        if alarm.timer == "examine":
            self._will_examine = False
            self._examine_next(now_us)
        elif alarm.timer == "patience":
            self._look(now_us)
        elif alarm.timer == "extension":
            self._unexamined.extend(self._closings)
        elif alarm.timer == "resume":
            self._review_withheld()
        elif alarm.step is not None:
            self._on_result(now_us, alarm.step, OK)

    # Sending

    def _on_due(self, now_us: int, step: Step) -> None:
        if step.place is None:
            if step.client in self._senders:
                self._day_end.unordered[step] = None
            self._send(now_us, step)
            return
        self._queues.enter(step)
        self._funds.on_due(step)
        self._senders[step.client].steps[step] = None
        if self._auctions:
            self._auctions.on_due(step)
        self._hold(step)
        self._examine_next(now_us)
        if step.state == "held":
            self._effects.append(Held(now_us, step.client, step.index, step.waited_for))

    def _hold(self, step: Step) -> None:
        step.state = "held"
        self.held += 1
        self._unexamined.append(step)
        if step.plan.type in CLOSES:
            self._closings[step] = Closing(step, self._senders)

    def _examine_next(self, now_us: int) -> None:
        """Send the first step that no longer has to wait; a client takes one step per event."""
        sendable = None
        while self._unexamined and sendable is None:
            step = self._unexamined.popleft()
            sender = self._senders[step.client]
            if step.state == "held" and (sendable := self._sendable(now_us, step, sender)):
                self.held -= sendable is step
                self._closings.pop(sendable, None)
                self._send(now_us, sendable)
                self._unexamined.extend(self._closings)
            if sender.backlog:
                self._unexamined.extend(sender.next_of_backlog())

    def _sendable(self, now_us: int, step: Step, sender: Sender) -> Step | None:
        """Return a held step if it may be sent now, or the probe that must precede it. A step that
        must wait is queued behind whatever blocks it."""
        absent = step.client if sender.is_absent else ""
        earlier = step.wait_in_deal()
        self._defer(now_us, step, (earlier and earlier.absent) or absent)
        if earlier or absent:
            return None
        is_free = not step.wait_in_queues(may_overlap=self._may_overlap(step))
        if step in self._unfunded:
            if not (is_free and self._is_funded(step)):
                return None
            self._unfunded.remove(step)
        if is_free and self._day_end.must_wait(now_us, step):
            if not self._day_end.waiting:
                self._effects.append(Alarm(step.plan.cut_off_us, "cut-off"))
            self._day_end.waiting[step] = None
            return None
        if is_free and self._waits_for_return(now_us, step):
            return None
        if closing := self._closings.get(step):
            if self._waits_for_queue(now_us, closing):
                return None
            move = closing.next_move(now_us, is_free=is_free)
            if move == "probe" and not sender.wait_for_room(step):
                closing.probe = Probe(now_us, step)
                return closing.probe
            is_free = move == "close"
        return step if is_free and not sender.wait_for_room(step) else None

    def _may_overlap(self, step: Step) -> bool:
        """Whether a step can do without the money that recent steps may bring."""
        if step in self._unfunded:
            return False
        return not (step.place and step.place.needs_funds) or self._funds.covers(step)

    def _waits_for_return(self, now_us: int, step: Step) -> bool:
        """Whether a step must not overtake deferred steps yet. A client that is offline would send
        it on its return, in a race with those that return too; and one that has just come back
        gives them time. A step waits for only one such period, however often its client returns."""
        client, patience = step.client, self._patience
        is_offline, until_us = client in patience.offline, patience.grace_until_us(client)
        if not (is_offline or now_us < (step.resumes_us or until_us)) or not step.would_overtake():
            return False
        if is_offline:
            patience.expect(now_us, client)
            self._effects.append(Withheld(client))
        elif not step.resumes_us:
            step.resumes_us = until_us
            self._effects.append(Alarm(until_us, "resume"))
        self._withheld.append(step)
        return True

    def _review_withheld(self) -> None:
        self._unexamined.extend(self._withheld)
        self._withheld.clear()

    def _waits_for_queue(self, now_us: int, closing: Closing) -> bool:
        """Whether bids may be queued behind full blocks; if so, set an alarm to look again."""
        if now_us >= self._congested_until_us or not closing.has_queued(self._patience.impaired):
            return False
        if closing.review_us <= now_us:
            closing.review_us = self._congested_until_us
            self._effects.append(Alarm(closing.review_us, "extension"))
        return True

    def _send(self, now_us: int, step: Step) -> None:
        client, plan = step.client, step.plan
        ticket = self._tickets[client] = self._tickets[client] + 1
        step.state, step.sent_us, step.operation = "sent", now_us, self._operation(step)
        if step.code:
            self._resending.unwatch(step)
        if sender := self._senders.get(client):
            sender.offered(ticket, step)
            for closing in self._closings.values():
                closing.on_activity(client)
            if not sender.is_absent:
                self._patience.expect(now_us, client)
        planned_us = plan.at_us if plan.at_us < now_us else UNSET
        index, is_probe = UNSET if step.index < 0 else step.index, isinstance(step, Probe) or UNSET
        self._effects += (
            Offered(now_us, client, ticket, index, planned_us, step.waited_for, is_probe),
            Submit(client, step.operation, plan.cosigners),
        )

    def _operation(self, step: Step) -> bytes:
        return self._auctions.operation(step) if self._auctions else step.plan.operation

    # Results

    def _on_block(self, now_us: int, block: Block) -> None:
        self._funds.on_block(block)
        positions = {}
        for number, request in enumerate(block.batch.requests[: len(block.receipts)]):
            receipt = block.receipts[number]
            if receipt.code == OK and self._auctions:
                self._auctions.books.enter(receipt.client, receipt.type, request.operation)
            if step := self._unexecuted.pop(request.digest, None):
                self._on_executed(now_us, step, receipt.code)
                if step.place is not None:
                    positions[number] = step.index
        if self._is_disturbed:
            self._funds.timeline.enter(block, positions)
            self._release_credited(now_us)

    def _on_netted(self, now_us: int, netted: Netted) -> None:
        for digest, code in netted.codes.items():
            if step := self._unexecuted.pop(digest, None):
                self._on_executed(now_us, step, code)
        if self._is_disturbed and (netted.positions or netted.settled):
            self._funds.timeline.enter_payments(netted.positions, netted.settled)
            self._release_credited(now_us)

    def _on_executed(self, now_us: int, step: Step, code: str) -> None:
        step.executed_us = self._senders[step.client].served_us = now_us
        if step.place is not None and self._is_disturbed and step.state == "sent":
            self._resending.watch(step, code)
        if code == OK:
            self._funds.on_ended(step)
            if self._resending.was_deferred(step):  # its client may never get the reply
                self._effects.append(Alarm(now_us + self._settings.answer_us, "reply", step))

    def _release_credited(self, now_us: int) -> None:
        """Review the refused steps to which the latest block has brought money."""
        if not self._resending.awaits_credit:
            return
        for account, position in self._funds.timeline.credits():
            for parked in self._resending.on_credit(account, position):
                self._hold_unfunded(now_us, parked)
            self._release_displaced(now_us, account)

    def _on_answer(self, now_us: int, answer: Answer) -> None:
        client = answer.node
        self._patience.on_answer(answer)
        if (sender := self._senders.get(client)) is None:
            return
        if isinstance(answer, Submitted):
            if step := sender.on_signed(answer.number):
                self._unexecuted[answer.digest] = step
        else:
            self._note_if_overdue(now_us, client)
            step = sender.on_result(answer)
            code = answer.code if isinstance(answer, records.Final) else ""
            self._patience.forget(client)
            if sender.is_waiting:
                self._patience.expect(now_us, client)
            elif client in self._patience.offline:  # a late reply; its withheld steps wait on
                self._review_withheld()
            if isinstance(step, Probe):
                self._on_probed(now_us, step, code)
            elif step is not None and step.place is None:
                self._day_end.unordered.pop(step, None)
            elif step is not None and not self._is_early(step, code):
                self._on_result(now_us, step, code)
            if sender.is_absent:
                self._set_absent(now_us, client, is_absent=False)
        if sender.backlog:
            self._unexamined.extend(sender.next_of_backlog())

    def _is_early(self, step: Step, code: str) -> bool:
        """Whether a real client reports a deferred step's success before the block is seen. Refused
        steps depend on that block, so the result is taken from it."""
        return code == OK and step.executed_us < step.sent_us and self._resending.was_deferred(step)

    def _on_result(self, now_us: int, answered: Step, code: str) -> None:
        """Mark a step as done, or keep it for resending if its refusal may not last."""
        if answered.state != "sent":  # the ledger showed its result before its client got it
            return
        answered.code, plan = code, answered.plan
        if code == OK and self._auctions:  # of real processes, a client may report first
            self._auctions.books.enter(plan.party, plan.type, answered.operation)
        if code == OK or not self._keep_refused(now_us, answered):
            self._finish(now_us, answered)
        self._unexamined.extend(self._closings)

    def _finish(self, now_us: int, ended: Step) -> None:
        """Mark a step as done, and also the parked steps that have nothing left to wait for."""
        undecided = [ended]
        for step in undecided:
            if step is not ended and self._keep_refused(now_us, step):
                continue
            step.state, step.ended_us = "done", now_us
            self._funds.on_ended(step)
            del self._senders[step.client].steps[step]
            self._unexamined.extend(step.leave_queues())
            undecided += self._resending.on_done(step)
            for (account, _), _ in step.debits if step.last_absent else ():
                self._release_displaced(now_us, account)

    def _keep_refused(self, now_us: int, step: Step) -> bool:
        """Hold or park a refused step for another attempt; return False if it gets none."""
        is_stale = step.operation != self._operation(step) and may_be_repeated(step.plan, step.code)
        if not is_stale:
            awaits_funds = self._is_disturbed and self._resending.watch(step, step.code)
            remedy = None if awaits_funds and step.debits else self._resending.remedy(step)
            if remedy is None:
                if awaits_funds:
                    self._hold_unfunded(now_us, step)
                return awaits_funds
            if remedy.state != "done":
                self._park(now_us, step, remedy)
                return True
            step.waited_for = remedy.index
        self._hold(step)
        self._defer(now_us, step, "")
        return True

    def _park(self, now_us: int, step: Step, remedy: Step | None) -> None:
        step.state, absent = "parked", step.last_absent
        if remedy:
            step.waited_for, absent = remedy.index, remedy.absent or remedy.client
        self._defer(now_us, step, absent)
        self._unexamined.extend(step.leave_queues())

    def _hold_unfunded(self, now_us: int, step: Step) -> None:
        self._unfunded.add(step)
        self._hold(step)
        self._defer(now_us, step, "")

    def _is_funded(self, step: Step) -> bool:
        """Whether the funds that a step lacked have arrived, from steps planned before it."""
        funds, is_credited = self._funds, step in self._resending.credited
        return is_credited and funds.can_pay(step) and funds.covers_as_planned(step)

    def _is_displaced(self, step: Step) -> bool:
        """Whether steps that overtook a step have spent the funds that it has by the plan."""
        funds = self._funds
        return bool(step.last_absent) and not funds.can_pay(step) and funds.covers_as_planned(step)

    def _release_displaced(self, now_us: int, account: str) -> None:
        for step in self._resending.release_displaced(account, self._funds.can_pay):
            self._hold_unfunded(now_us, step)

    def _decide_unfunded(self, now_us: int) -> None:
        """Release, park or give up a step that lacked funds, once no earlier one is under way."""
        while (step := self._queues.first()) and step in self._unfunded:
            self._unfunded.remove(step)
            if self._is_funded(step):
                self._unexamined.append(step)
                return
            self.held -= 1
            self._closings.pop(step, None)
            if self._is_displaced(step):
                self._resending.park_displaced(step)
                self._park(now_us, step, None)
            elif remedy := self._resending.park_unfunded(step):
                self._park(now_us, step, remedy)
            else:
                self._finish(now_us, step)
            self._unexamined.extend(self._closings)

    def _on_probed(self, now_us: int, probe: Step, code: str) -> None:
        """If the network serves, go on without the dealers that it has passed over. If not, extend
        the sale by the time in which clients send their requests again."""
        closing = next((it for it in self._closings.values() if it.probe is probe), None)
        if closing is None:  # all bids arrived first
            return
        if self._waits_for_queue(now_us, closing):
            closing.probe = None
        elif code and self._patience.has_served(probe.sent_us, now_us):
            for client in closing.on_served(now_us, self._link_us):
                self._set_absent(now_us, client, is_absent=True)
        else:
            closing.extend(until_us := now_us + self._settings.patience_us)
            self._effects.append(Alarm(until_us, "extension"))
        self._unexamined.extend(self._closings)

    # Absence

    def _look(self, now_us: int) -> None:
        """Mark as absent the clients that have waited too long while the network served others."""
        self._will_look = False
        while (first := self._patience.first(now_us)) and first[1] <= 0:
            self._set_absent(now_us, first[0], is_absent=True)

    def _note_if_overdue(self, now_us: int, client: NodeId) -> None:
        """Record an absence that ends unnoticed, since no step was held."""
        if self._patience.is_overdue(now_us, client):
            steps = self._senders[client].steps
            self._effects += (Awaited(now_us, client, step.index) for step in steps)

    def _on_return(self, now_us: int, client: NodeId) -> None:
        """Make the others wait for a client that has come back, while it sends its steps again."""
        if (sender := self._senders.get(client)) is None:
            return
        self._note_if_overdue(now_us, client)
        if sender.is_waiting:
            self._patience.renew(now_us, client)
        else:
            self._patience.forget(client)
        if sender.is_absent:
            self._set_absent(now_us, client, is_absent=False)
        self._review_withheld()

    def _set_absent(self, now_us: int, client: NodeId, *, is_absent: bool) -> None:
        sender = self._senders[client]
        sender.is_absent = is_absent
        if is_absent:
            self._patience.forget(client)
        for step in sender.steps:
            if step.state != "parked":
                self._defer(now_us, step, client if is_absent else "")
            if step.state == "held":
                self._unexamined.append(step)
        if not is_absent:
            self._review_withheld()

    def _defer(self, now_us: int, step: Step, absent: NodeId) -> None:
        """Let later steps proceed without ``step``, because the client ``absent`` is unresponsive.
        If ``absent`` is empty, make them wait for ``step`` again."""
        if bool(absent) == bool(step.absent):
            return
        if opens_day(step.plan):
            self._effects.append(Awaited(now_us, absent, step.index))
            return
        step.absent, step.last_absent = absent, absent or step.last_absent
        self._is_disturbed = True
        for closing in () if absent else self._closings.values():
            closing.on_activity(step.client)
        self._unexamined.extend(step.step_aside() if absent else step.rejoin_queues())
        if absent and self._resending.on_deferred(step):
            self._effects.append(Deferred(now_us, absent, step.index))
