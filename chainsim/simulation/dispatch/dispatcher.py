"""Decides when each planned transaction (*step*) is handed to its client.

If every step were sent at its planned time, an outage would let a payment overtake the one that
funds it, and the ledger would refuse it for a reason that real banks would avoid. So a step that is
due is *held* until the earlier steps that it depends on have results (``states``). The steps of an
*absent* client are *deferred*, which lets later steps go on without them (``absences``).

A step's ``place`` says what it waits for; an *unordered* step has none. A *verb* is a scenario's
action of several steps, such as a sale. A *move* is the verb that takes investors to a new
custodian. A *close* ends an auction. Before it, a *probe* (an empty transaction) tests whether the
network works, so that an outage doesn't shut out delayed bids.

The dispatcher does no I/O: ``handle`` takes an event and returns effects, so that simulated and
real runs share it. README.md has the rules.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec import UNSET

from chainsim.simulation.dispatch.absences import Absences
from chainsim.simulation.dispatch.arrears import Arrears
from chainsim.simulation.dispatch.attempts import Attempts
from chainsim.simulation.dispatch.auctions import Auctions
from chainsim.simulation.dispatch.closing import Closing
from chainsim.simulation.dispatch.day_end import DayEnd
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.interface import (
    Alarm,
    Answer,
    Appended,
    Due,
    Effect,
    EpochEntered,
    Event,
    Followed,
    Netted,
    Submit,
)
from chainsim.simulation.dispatch.lockouts import Lockouts
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.newcomers import Newcomers
from chainsim.simulation.dispatch.patience import Patience
from chainsim.simulation.dispatch.permissions import Permissions
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep, ProbeStep, Queues, Sender
from chainsim.simulation.dispatch.stock_counts import StockCounts
from chainsim.simulation.dispatch.verbs import Verbs
from chainsim.simulation.dispatch.waiting import Waiting
from chainsim.simulation.settings import WorldSettings
from chainsim.trace import records
from chainsim.trace.records import Held, Offered, Submitted
from consensus.types import NodeId
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.codes import OK
from scenarios.plan.order import ALL_ORDERS, Holding, opens_day
from scenarios.verbs.register import Register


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
        *,
        permissions: Permissions | None = None,
    ) -> None:
        """``senders`` are the clients that have ordered steps, and ``honest`` all honest clients.
        ``link_us`` is the delay of the slowest link without faults, and ``reconnect_us`` the time
        that links may need after a fault. A plan without ordered steps needs only ``settings``,
        ``genesis`` and ``permissions``."""
        self._times: Final = ResponseTimes(settings)
        self._link_us: Final = link_us
        self._patience: Final = Patience(self._times, honest, reconnect_us)
        self._senders: Final = {client: Sender(settings.client_queue) for client in senders}
        self._tickets: Final[Counter[NodeId]] = Counter()
        """The number of submissions that each client has been handed, which numbers the next."""
        self._queues: Final = Queues()
        self._funds: Final = Funds(genesis.balances if genesis else ())
        self._day_end: Final = DayEnd()
        self._permissions: Final = permissions or Permissions(Register((), genesis))
        self._moves: Final = Moves(self._funds, self._permissions.register)
        self._counts: Final = StockCounts(self._permissions.register)
        self._newcomers: Final = Newcomers(self._permissions.register)
        self._auctions: Final = (
            Auctions(genesis, self._times) if genesis and self._senders else None
        )
        self._arrears: Final = (
            Arrears(genesis)
            if self._senders and genesis and genesis.rules.intraday_credit
            else None
        )
        self._congested_until_us = 0
        """Until when a full block may still be delaying requests, which clients must send again."""
        self._will_examine = False
        """Whether an alarm is already set for ``_examine_next``."""
        self._effects: Final[list[Effect]] = []
        """The effects of the current event. The helper objects share the list, to keep the
        order."""
        resending = Resending()
        self._waiting: Final = Waiting(self._senders, resending, self._effects)
        self._absences: Final = Absences(
            self._senders, self._patience, self._waiting, self._effects
        )
        self._verbs: Final = Verbs(
            self._senders,
            self._waiting,
            resending,
            self._funds,
            self._effects,
            moves=self._moves,
            permissions=self._permissions,
            times=self._times,
        )
        self._lockouts: Final = Lockouts(genesis, self._verbs.clients, self._times, self._effects)
        self._attempts: Final = Attempts(
            senders=self._senders,
            waiting=self._waiting,
            resending=resending,
            funds=self._funds,
            moves=self._moves,
            purchases=self._verbs.purchases,
            counts=self._counts,
            auctions=self._auctions,
            arrears=self._arrears,
            times=self._times,
            effects=self._effects,
            on_done=self._verbs.on_done,
        )

    @property
    def held(self) -> int:
        """The number of steps that are due, and wait to be sent or to take effect."""
        return self._waiting.held + len(self._verbs.held) + len(self._verbs.seats.pending)

    def handle(self, event: Event) -> list[Effect]:
        """Apply an event, and return the effects in the order in which to carry them out."""
        now_us = event.at_us
        if isinstance(event, Due):
            self._on_due(now_us, event.step)
        elif isinstance(event, Alarm):
            self._on_alarm(now_us, event)
        elif isinstance(event, Answer):
            self._verbs.on_answer(event)
            if self._lockouts.parties and isinstance(event, Submitted):
                self._lockouts.on_signed(now_us, event.node, event.number)
            if self._senders:
                self._on_answer(now_us, event)
        elif isinstance(event, EpochEntered):
            self._verbs.seats.on_epoch(event.node, event.height)
            self._verbs.seats.review(now_us)  # No held step waits for a node's epoch.
        elif isinstance(event, Followed):
            if self._verbs.candidates.on_followed(now_us, event.node, event.height):
                self._verbs.review_seats(now_us)
        elif isinstance(event, (Appended, Netted)):
            self._on_block(now_us, event)
        elif not self._senders:  # The event is ``Conditions``, which only ordered steps need.
            return []
        else:
            self._waiting.is_disturbed |= bool(now_us and (event.offline or event.impaired))
            self._attempts.doubts_receipts = event.doubts_receipts
            self._verbs.purchases.offline = event.offline if event.can_serve else ()
            for client in self._patience.on_conditions(event):
                self._absences.on_return(now_us, client)
                self._lockouts.review(now_us, client)
        # Any event may end the wait of these steps, and no alarm would wake them.
        if self._attempts.unfunded:
            self._attempts.decide_unfunded(now_us, self._queues)
        if self._day_end.waiting:
            self._waiting.unexamined.extend(self._day_end.released(now_us))
        if self._waiting.held:
            self._set_alarms(now_us)
        effects = self._effects.copy()
        self._effects.clear()
        return effects

    def is_clear_for(self, now_us: int, client: NodeId) -> bool:
        """Whether no step is under way, and a client's next payment would be sent at once."""
        sender = self._senders.get(client)
        is_absent = sender is not None and sender.is_absent
        return not (is_absent or self._queues.first()) and self._patience.is_served(now_us, client)

    def set_balances(self, free: Mapping[Holding, int]) -> None:
        """Adopt the free balances of a run that settles its payments without making blocks."""
        self._funds.set_balances(free)

    def _on_block(self, now_us: int, event: Appended | Netted) -> None:
        if event.is_full:
            self._congested_until_us = now_us + self._times.patience_us
        if isinstance(event, Netted):
            self._attempts.on_netted(now_us, event)
            return
        # Balances come first, because ``attempts`` reads them to decide on refused steps.
        self._funds.on_block(event.block)
        self._moves.on_block(event.block)
        self._counts.on_block(event.block)
        if self._senders:
            self._attempts.on_block(now_us, event.block)
        self._lockouts.on_block(now_us, event.block)
        self._verbs.candidates.on_block(now_us, event.block.header.height)
        if self._permissions.on_block(now_us, event.block):
            self._times.follow(self._permissions.settings)
            self._waiting.unexamined.extend(self._newcomers.released())
            self._verbs.review_seats(now_us)

    def _set_alarms(self, now_us: int) -> None:
        """Ask for the events without which the held steps could wait for ever."""
        # An event sends at most one step, so each further step needs an event of its own.
        if self._waiting.unexamined and not self._will_examine:
            self._will_examine = True
            self._effects.append(Alarm(now_us, "examine"))
        self._absences.set_alarm(now_us)

    def _on_alarm(self, now_us: int, alarm: Alarm) -> None:
        if alarm.timer == "examine":
            self._will_examine = False
            self._examine_next(now_us)
        elif alarm.timer == "patience":
            self._absences.mark_absent_clients(now_us)
        elif alarm.timer == "extension":
            self._waiting.review_closings()
        elif alarm.timer == "resume":
            self._absences.review_withheld()
        elif alarm.timer == "grace" and alarm.step is not None and alarm.step.place:
            self._waiting.unexamined.append(alarm.step)
        elif alarm.timer in ("verb", "grace") and alarm.step is not None:
            self._review_unordered(now_us, alarm.step)
        elif alarm.timer == "deadline":
            self._verbs.deadlines.on_alarm(now_us)
        elif alarm.timer == "probe" and alarm.step is not None:
            self._send(now_us, ProbeStep(now_us, alarm.step))
        elif alarm.timer == "lockout" and alarm.step is not None:
            self._lockouts.on_alarm(alarm.step)
        elif alarm.timer == "catch-up":
            self._verbs.review_seats(now_us)
        elif alarm.step is not None:  # "reply": a block shows a success whose reply never came
            self._attempts.on_result(now_us, alarm.step, OK)

    # Sending

    def _on_due(self, now_us: int, step: DispatchStep) -> None:
        """Send a step whose planned time has come, or hold it if it must wait."""
        if self._arrears:
            self._arrears.on_due(step)
        self._counts.on_due(step)
        self._verbs.on_due(now_us, step)
        if step.place is None:
            if step.client in self._senders:
                self._day_end.unordered[step] = None
            if step.plan.verb is None:
                self._send(now_us, step)
                return
            self._review_unordered(now_us, step)
            if step in self._verbs.held and step.index >= 0:
                self._effects.append(Held(now_us, step.client, step.index, step.waited_for))
            return
        if ALL_ORDERS in step.place.order_groups and step.plan.type == "FORCED_TRANSFER":
            self._waiting.is_disturbed = True  # a seizure can upset the plan, as a fault does
        # Join the queues even if the step can go at once: later steps must wait for its result.
        self._queues.enter(step)
        self._funds.on_due(step)
        self._senders[step.client].steps[step] = None
        if self._auctions:
            self._auctions.on_due(step)
        self._waiting.hold(step)
        self._examine_next(now_us)
        if step.state == "held":
            self._effects.append(Held(now_us, step.client, step.index, step.waited_for))

    def _review_unordered(self, now_us: int, step: DispatchStep) -> None:
        """Send or drop an unordered step of a verb, unless it must still wait."""
        if step not in self._verbs.held:
            return
        if self._verbs.wait(now_us, step):
            return
        if self._moves.wait_for_rival(step):
            return
        if self._verbs.is_unwanted(step):
            self._verbs.held.remove(step)
            self._verbs.drop(now_us, step)
            self._day_end.unordered.pop(step, None)
            self._verbs.finish_unordered(now_us, step)
        elif not (self._moves.wait_for_move(step) or self._verbs.purchases.wait(now_us, step)):
            self._verbs.held.remove(step)
            self._send(now_us, step)

    def _examine_next(self, now_us: int) -> None:
        """Send the first step that no longer has to wait; a client takes one step per event."""
        sendable = None
        while self._waiting.unexamined and sendable is None:
            step = self._waiting.unexamined.popleft()
            sender = self._senders[step.client]
            if step.state == "held":
                sendable = self._examine(now_us, step, sender)
            if sendable:
                if sendable is step:  # a close stays held while its probe is sent
                    self._waiting.release(step)
                self._send(now_us, sendable)
                self._waiting.review_closings()
            if sender.backlog:
                self._waiting.unexamined.extend(sender.next_of_backlog())

    def _examine(self, now_us: int, step: DispatchStep, sender: Sender) -> DispatchStep | None:
        """Return what to send for a held step: itself, the probe that must precede it, or None.

        Each ``wait`` call that blocks the step also arranges for it to be examined again.

        ``absent`` names the absent client that holds the step up, or is empty. ``defer`` records it
        on the step. A step that waits for a deferred step is deferred too; otherwise the steps
        behind it would wait for the absent client after all.
        """
        absent = step.client if sender.is_absent else self._newcomers.awaited.get(step, "")
        if absent in self._patience.censored and opens_day(step.plan):
            # The market can't go on without a new business day, so try despite the censorship.
            absent = ""
        # A move's forced transfer must not race with a freeze, or it could take frozen holdings.
        if rival := self._moves.wait_for_rival(step):
            self._waiting.defer(now_us, step, rival.absent or absent)
            return None
        if step.plan.verb:
            if awaited := self._verbs.wait(now_us, step):
                self._waiting.defer(now_us, step, awaited.absent or absent)
                return None
            if self._verbs.is_unwanted(step):
                self._verbs.drop(now_us, step)
                self._finish_unsent(now_us, step)
                return None
        elif code := step.refusal_of_proposal():
            # The trade's proposal was refused for good, so this step could only be refused too.
            self._effects.append(records.Dropped(now_us, step.client, step.index, code))
            self._finish_unsent(now_us, step)
            return None
        # The steps of one trade never overtake each other: nobody can accept before the proposal.
        earlier = self._moves.wait_for_move(step) or step.wait_in_deal()
        self._waiting.defer(now_us, step, (earlier and earlier.absent) or absent)
        if earlier or absent:
            return None
        # ``is_free`` says that no earlier step in the queues holds this one up. Don't return yet if
        # one does: a blocked close may need a probe, which is decided below.
        is_free = not step.wait_in_queues(may_overlap=self._may_overlap(step))
        # Validators ignore an unregistered signer, which would look like a stall of the network.
        if is_free and (newcomer := self._newcomers.wait(step)):
            self._waiting.defer(now_us, step, newcomer)
            return None
        # Some steps get only one attempt, so they must not be sent before their money has come.
        if is_free and (provider := self._verbs.waits.wait_for_provider(step)):
            self._waiting.defer(now_us, step, provider.absent)
            return None
        # A purchase fixes its cash account when it is sent, so it waits to see which one can pay.
        if is_free and (provider := self._verbs.purchases.wait(now_us, step)):
            self._waiting.defer(now_us, step, provider.absent)
            return None
        # This step was refused for lack of funds. Without new funds, it would be refused again.
        if step in self._attempts.unfunded:
            if not (is_free and self._attempts.is_funded(step)):
                return None
            self._attempts.unfunded.remove(step)
        # Repaying the day's credit too early would take away the cash that late payments need.
        if is_free and self._day_end.must_wait(now_us, step):
            if not self._day_end.waiting:
                self._effects.append(Alarm(step.plan.cut_off_us, "cut-off"))
            self._day_end.waiting[step] = None
            return None
        if is_free and self._absences.wait_for_return(now_us, step):
            return None
        # Closing a sale at once would shut out the bids that a fault has delayed.
        if closing := self._waiting.closings.get(step):
            if self._wait_for_full_blocks(now_us, closing):
                return None
            move = closing.next_move(now_us, is_free=is_free)
            if move == "probe" and not sender.wait_for_room(step):
                closing.probe = ProbeStep(now_us, step)
                return closing.probe
            is_free = move == "close"
        # A client whose queue is full would reject the step, so the step waits here instead.
        return step if is_free and not sender.wait_for_room(step) else None

    def _finish_unsent(self, now_us: int, step: DispatchStep) -> None:
        self._attempts.unfunded.discard(step)
        self._waiting.release(step)
        self._attempts.finish(now_us, step)

    def _may_overlap(self, step: DispatchStep) -> bool:
        """Whether a step may be sent while recent steps on its accounts are still under way. That
        is safe unless it needs the money that they bring."""
        if step in self._attempts.unfunded:
            return False
        return not (step.place and step.place.needs_funds) or self._funds.covers(step)

    def _wait_for_full_blocks(self, now_us: int, closing: Closing) -> bool:
        """Make a close wait while full blocks may keep bids out; return whether it waits."""
        if now_us >= self._congested_until_us or not closing.has_queued(self._patience.impaired):
            return False
        if closing.review_us <= now_us:
            closing.review_us = self._congested_until_us
            self._effects.append(Alarm(closing.review_us, "extension"))
        return True

    def _send(self, now_us: int, step: DispatchStep) -> None:
        """Hand a step to its client, and start timing the wait for its result."""
        client, plan = step.client, step.plan
        ticket = self._tickets[client] = self._tickets[client] + 1
        self._attempts.begin(now_us, step)
        self._verbs.on_offered(ticket, step)
        self._moves.on_offered(step)
        if sender := self._senders.get(client):
            sender.offered(ticket, step)
            for closing in self._waiting.closings.values():
                closing.on_activity(client)
            # The wait is timed so that a client that never gets a result is found to be absent.
            if not sender.is_absent:
                self._patience.expect(now_us, client)
        planned_us = plan.at_us if plan.at_us < now_us else UNSET
        index = UNSET if step.index < 0 else step.index
        is_probe = isinstance(step, ProbeStep) or UNSET
        offered = Offered(now_us, client, ticket, index, planned_us, step.waited_for, is_probe)
        if isinstance(step, CleanUp):
            offered = Offered(now_us, client, ticket, cleans_up=index)
        cosigners = self._permissions.cosigners(step)
        self._effects.extend((offered, Submit(client, step.operation, cosigners, plan.via)))

    # Answers of clients

    def _on_answer(self, now_us: int, answer: Answer) -> None:
        client = answer.node
        self._patience.on_answer(answer)
        if (sender := self._senders.get(client)) is None:
            return
        if isinstance(answer, Submitted):
            # A block names a request by its digest, which is known only once it is signed.
            if step := sender.on_signed(answer.number):
                self._attempts.on_signed(answer.digest, step)
        else:
            self._absences.note_if_overdue(now_us, client)
            step = sender.on_result(answer)
            code = answer.code if isinstance(answer, records.Final) else ""
            # Any result shows that the client is alive, so the time for its other steps restarts.
            self._patience.forget(client)
            if sender.is_waiting:
                self._patience.expect(now_us, client)
            elif client in self._patience.offline:  # a late reply; the client is still away
                self._absences.review_withheld()
            if isinstance(step, ProbeStep):
                self._on_probed(now_us, step, code)
            elif step is not None and step.place is None:
                self._day_end.unordered.pop(step, None)
            elif step is not None and not self._attempts.is_early(step, code):
                self._attempts.on_result(now_us, step, code)
            if sender.is_absent:
                self._absences.set_absent(now_us, client, is_absent=False)
        if sender.backlog:
            self._waiting.unexamined.extend(sender.next_of_backlog())

    def _on_probed(self, now_us: int, probe: DispatchStep, code: str) -> None:
        """Act on the result of a probe. If the network works, close the sale without the dealers
        whose bids are missing. If not, extend the sale, so that clients can send their bids
        again."""
        closings = self._waiting.closings.values()
        closing = next((closing for closing in closings if closing.probe is probe), None)
        if closing is None:  # all bids arrived first
            return
        if self._wait_for_full_blocks(now_us, closing):
            closing.probe = None
        elif code and self._patience.has_served(probe.sent_us, now_us):
            for client in closing.on_served(now_us, self._link_us):
                self._absences.set_absent(now_us, client, is_absent=True)
        else:
            closing.extend(until_us := now_us + self._times.patience_us)
            self._effects.append(Alarm(until_us, "extension"))
        self._waiting.review_closings()
