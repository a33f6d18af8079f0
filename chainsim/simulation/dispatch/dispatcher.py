"""Sends the planned transactions (steps) in dependency order; see the package's docstring."""

from __future__ import annotations

from collections import deque
from typing import Final

from msgspec import UNSET

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.dispatch.patience import Patience
from chainsim.simulation.dispatch.steps import DeferredSteps, Queues, Sender, Step
from chainsim.trace import records
from chainsim.trace.records import Deferred, Held, Offered, Record, Refused, Submitted
from consensus.types import NodeId
from nodes.ledger.codes import OK


class Dispatcher:
    """Hands each planned transaction to its client once the steps that it waits for are done."""

    def __init__(self, world: Cluster) -> None:
        self._world: Final = world
        self._patience: Final = Patience(world.settings.patience_us, world.settings.answer_us)
        self._senders: Final[dict[NodeId, Sender]] = {}
        """The clients that send steps which take part in the plan's dependency order."""
        self._queues: Final = Queues()
        self._deferred: Final = DeferredSteps()
        self._unexamined: Final[deque[Step]] = deque()
        """The waiting steps whose prerequisites have changed, and that may now be sendable."""
        self._held = 0
        self._will_examine = self._will_look = False
        """Whether an event is already scheduled for ``_examine_next`` and for ``_look``."""

    @property
    def keeps_order(self) -> bool:
        """Whether any planned step may wait for another; if so, ``on_service`` must be called."""
        return bool(self._senders)

    def add(self, step: Step) -> None:
        """Schedule a planned transaction. Steps that may wait must be added in the plan's order."""
        world = self._world
        if step.place is not None and step.host.id not in self._senders:
            self._senders[step.host.id] = Sender(world.settings.client_queue)
        world.submissions_ahead += 1
        world.scheduler.push_far(step.plan.at_us, self._on_due, step)

    # Sending

    def _on_due(self, now_us: int, event_id: int, step: Step) -> None:
        self._world.scheduler.bring_near(event_id)
        if self._world.closed:
            return
        if step.place is None:
            self._send(now_us, event_id, step)
            return
        self._queues.enter(step)
        self._senders[step.host.id].steps[step] = None
        self._hold(step)
        self._examine_next(now_us, event_id)
        if step.state == "held":
            self._world.recorder.note(Held(now_us, step.host.id, step.index))

    def _hold(self, step: Step) -> None:
        step.state = "held"
        self._held += 1
        self._unexamined.append(step)

    def _on_change(self, now_us: int, event_id: int, _payload: None) -> None:
        self._world.scheduler.bring_near(event_id)
        self._will_examine = False
        if not self._world.closed:
            self._examine_next(now_us, event_id)

    def _examine_next(self, now_us: int, event_id: int) -> None:
        """Send the first step that no longer has to wait; a client takes one step per event."""
        while self._unexamined:
            step = self._unexamined.popleft()
            sender = self._senders[step.host.id]
            is_free = step.state == "held" and self._is_free(now_us, step, sender)
            if is_free:
                self._held -= 1
                self._send(now_us, event_id, step)
            if sender.backlog:
                self._unexamined.extend(sender.next_of_backlog())
            if is_free:
                break
        self._go_on(now_us)

    def _is_free(self, now_us: int, step: Step, sender: Sender) -> bool:
        """Whether a waiting step may be sent now. If not, queue it behind whatever blocks it."""
        absent = step.host.id if sender.is_absent else ""
        earlier = step.wait_in_deal()
        self._defer(now_us, step, (earlier and earlier.absent) or absent)
        return not (earlier or absent or step.wait_in_queues() or sender.wait_for_room(step))

    def _send(self, now_us: int, event_id: int, step: Step) -> None:
        host, plan = step.host, step.plan
        ticket = host.next_ticket
        self._world.submissions_ahead -= 1
        step.state, step.sent_us = "sent", now_us
        if sender := self._senders.get(host.id):
            sender.offered(ticket, step)
            if not sender.is_absent:
                self._patience.expect(now_us, host.id)
        planned_us = plan.at_us if plan.at_us < now_us else UNSET
        index = UNSET if step.index < 0 else step.index
        self._world.recorder.note(Offered(now_us, host.id, ticket, index, planned_us))
        operation = plan.revised(self._deferred.missing()) if plan.revised else plan.operation
        host.submit(now_us, event_id, (operation, plan.cosigners))

    def _go_on(self, now_us: int) -> None:
        """Schedule the events that re-examine waiting steps and detect unresponsive clients."""
        scheduler = self._world.scheduler
        if self._world.closed:
            return
        if self._unexamined and not self._will_examine:
            self._will_examine = True
            scheduler.push_far(now_us, self._on_change, None)
        if self._held and not self._will_look and (first := self._patience.first(now_us)):
            _, left_us = first
            if left_us <= 0 or self._patience.is_running:
                self._will_look = True
                scheduler.push_far(now_us + max(0, left_us), self._look, None)

    # Results

    def on_answer(self, record: Record) -> None:
        """Note that a client has signed a submission, has its result, or has given it up."""
        sender, now_us = self._senders.get(record.node), record.at_us
        if sender is None:
            return
        if isinstance(record, Submitted):
            sender.on_signed(record.number)
        elif isinstance(record, records.Final | Refused):
            step = sender.on_result(record)
            self._patience.forget(record.node)
            if sender.is_waiting:
                self._patience.expect(now_us, record.node)
            if step is not None and step.place is not None:
                step.code = record.code if isinstance(record, records.Final) else ""
                self._conclude(now_us, step)
            if sender.is_absent:
                self._set_absent(now_us, record.node, is_absent=False)
        if sender.backlog:
            self._unexamined.extend(sender.next_of_backlog())
        self._go_on(now_us)

    def _conclude(self, now_us: int, answered: Step) -> None:
        """Mark an answered step as done, unless a deferred step may explain its refusal; then keep
        it for resending. Repeat this for the refused steps that waited for it."""
        undecided = [answered]
        for step in undecided:
            missing = None if step.code == OK else self._deferred.missed_by(step)
            if missing is None:
                step.state, step.ended_us = "done", now_us
                del self._senders[step.host.id].steps[step]
                self._unexamined.extend(step.leave_queues())
                undecided += step.parked or ()
            elif missing.state == "done":
                self._world.submissions_ahead += 1
                self._hold(step)
                self._defer(now_us, step, "")
            else:
                step.state = "parked"
                missing.park(step)
                self._defer(now_us, step, missing.absent or missing.host.id)
                self._unexamined.extend(step.leave_queues())

    # Absence

    def on_service(self, at_us: int, is_ready: bool, has_result: bool) -> None:
        """Note whether the network is serving, so that no client is blamed for an outage."""
        self._patience.on_service(at_us, is_ready, has_result)
        if self._held:
            self._go_on(at_us)

    def _look(self, now_us: int, event_id: int, _payload: None) -> None:
        """Mark as absent the clients that have waited too long while the network served others."""
        self._world.scheduler.bring_near(event_id)
        self._will_look = False
        while not self._world.closed and (first := self._patience.first(now_us)) and first[1] <= 0:
            self._patience.forget(first[0])
            self._set_absent(now_us, first[0], is_absent=True)
        self._go_on(now_us)

    def _set_absent(self, now_us: int, client: NodeId, *, is_absent: bool) -> None:
        sender = self._senders[client]
        sender.is_absent = is_absent
        for step in sender.steps:
            if step.state != "parked":
                self._defer(now_us, step, client if is_absent else "")
            if step.state == "held":
                self._unexamined.append(step)

    def _defer(self, now_us: int, step: Step, absent: NodeId) -> None:
        """Let later steps proceed without ``step``, because the client ``absent`` is unresponsive.
        If ``absent`` is empty, make them wait for ``step`` again."""
        if bool(absent) == bool(step.absent) or step.plan.type == "DAY_OPEN":
            return
        step.absent = absent
        self._unexamined.extend(step.leave_queues() if absent else step.rejoin_queues())
        if absent and self._deferred.add(step):
            self._world.recorder.note(Deferred(now_us, absent, step.index))
