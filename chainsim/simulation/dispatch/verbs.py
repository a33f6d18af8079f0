"""Executes verbs: tells the dispatcher when a verb's step waits or is dropped, and cleans up.

A step is sent only after the previous step of its verb has succeeded. While a party is absent, its
verb waits, and the rest of the market goes on. After a refusal, the later steps are dropped, and
the verb releases what it has reserved or opened.

A verb waits for 24 hours from its planned time. It then stops waiting for other verbs. If it still
lacks a step of an absent party, and is not binding yet, it is given up with E_DEADLINE.

Steps with a place in the plan's order are held by ``waiting``, and ended by ``attempts``. The
others, of verbs with ``wait = false``, are held and ended here.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Mapping
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.simulation.dispatch.candidates import Candidates
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.governance_order import GovernanceOrder
from chainsim.simulation.dispatch.interface import Alarm, Answer, Effect
from chainsim.simulation.dispatch.permissions import Permissions, changes_seats
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.seat_changes import SeatChanges
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep, Sender
from chainsim.simulation.dispatch.sweeps import Sweeps
from chainsim.simulation.dispatch.verb_order import VerbOrder
from chainsim.simulation.dispatch.verb_run import VerbRun, lane_verb
from chainsim.simulation.dispatch.waiting import Waiting
from chainsim.simulation.settings import WorldSettings
from chainsim.trace import records
from consensus.types import NodeId
from nodes.ledger.request_checks.references import REPEAT
from nodes.ledger.transactions import type_of
from nodes.ledger.values.codes import (
    E_DEADLINE,
    E_DUP,
    E_FROZEN,
    E_PAUSED,
    E_STATE,
    E_UNVERIFIED,
    OK,
)
from scenarios.plan.order import body_of
from scenarios.plan.remedies import UNFUNDED, has_reference
from scenarios.verbs.governance import is_needless
from scenarios.verbs.register import REGISTERED_TYPES
from scenarios.verbs.spec import DEADLINE_US, NEEDLESS, Seat

_OPENING: Final = ("DAY_OPEN", "FX_FIX", "PRICE_FIX")
"""The steps of other workloads without which an issue may be refused."""
_AWAITED: Final = REGISTERED_TYPES | {"FREEZE"}
"""The steps of other workloads that a verb may wait for even if they have no order."""


class Verbs:
    """The verbs of a run. Alarms, records and reports are appended to ``effects``."""

    def __init__(
        self,
        senders: Mapping[NodeId, Sender],
        waiting: Waiting,
        resending: Resending,
        funds: Funds,
        effects: list[Effect],
        *,
        sweeps: Sweeps,
        permissions: Permissions,
        settings: WorldSettings,
    ) -> None:
        self._permissions: Final = permissions
        self.seats: Final = SeatChanges(
            permissions, settings.patience_us, effects, self._on_seat_decided
        )
        self.candidates: Final = Candidates(permissions, settings, effects)
        self._governance: Final = GovernanceOrder()
        self._senders: Final = senders
        self._waiting: Final = waiting
        self._resending: Final = resending
        self._funds: Final = funds
        self._sweeps: Final = sweeps
        self._effects: Final = effects
        self.held: Final[set[DispatchStep]] = set()
        """The due and unsent steps that have no place in the plan's order."""
        self._runs: Final[dict[str, VerbRun]] = {}
        """The verbs that have begun and are not over, by id."""
        self._concluded: Final[set[str]] = set()
        """The ids of the verbs with a reference that have their outcome."""
        self._repetitions: Final[dict[str, list[DispatchStep]]] = defaultdict(list)
        """By id of a verb that has no outcome yet, the repetitions that wait for it."""
        self._order: Final = VerbOrder()
        self._opening: Final[dict[DispatchStep, None]] = {}
        """The due and unfinished steps of a day's opening."""
        self._deadlines: Final[deque[tuple[int, str]]] = deque()
        """The deadline and the id of each verb, in order of time. The first has an alarm."""
        self._paused: Final[list[VerbRun]] = []
        self._unpaused_us = -1
        """When a client last learnt that it has ended a pause."""
        self._clients: Final[dict[NodeId, Sender]] = defaultdict(lambda: Sender(client_queue=0))

    def _run_of(self, step: DispatchStep) -> VerbRun:
        return self._runs[step.plan.run_id]

    def on_due(self, now_us: int, step: DispatchStep) -> None:
        """Enter a step into its verb, which begins with its first."""
        verb = step.plan.verb
        if verb is None:
            if step.place and step.plan.type in _OPENING:
                self._opening[step] = None
            self._governance.on_due(step)
            return
        if (run := self._runs.get(step.plan.run_id)) is None:
            if step.plan.is_move:
                verb = lane_verb(verb, step.plan)
            run = self._runs[verb.id] = VerbRun(verb)
            self._effects.append(run)
            self._governance.enter(run)
            if not self._deadlines:
                self._effects.append(Alarm(now_us + DEADLINE_US, "deadline"))
            self._deadlines.append((now_us + DEADLINE_US, verb.id))
        elif run.skipped and run.steps[-1].state == "done":
            # The verb has passed over its steps so far, and others have begun to wait for it since.
            step.followers = run.steps[-1].followers
        run.steps.append(step)
        run.earlier[step] = self._order.enter(run, step)
        if step.place:
            return
        self.held.add(step)
        if step.plan.is_move:  # Nothing tells an absence here, so its followers hold up no round.
            step.absent = step.client
        if verb.first and not verb.is_conflict and verb.first.id not in self._concluded:
            self._repetitions[verb.first.id].append(step)

    # Waiting

    def awaited(self, now_us: int, step: DispatchStep) -> DispatchStep | None:
        """A step for whose end a verb's held step must wait; a deferred one if there is any."""
        run = self._run_of(step)
        if run.is_overdue and self._lacks_absent_party(run):
            self._give_up(now_us, run)
        if run.failure:
            return None
        if run.verb.first:  # A repetition stands for its own wait, since the first may not be due.
            has_outcome = run.verb.is_conflict or run.verb.first.id in self._concluded
            return None if has_outcome else step
        awaited = list(self._unfinished_before(run, step))
        if step is run.steps[0] and not run.is_overdue:
            awaited += self._admissions_before(now_us, run)
            may_pass = bool(run.verb.spec.expel) and self.seats.hasten(now_us, run)
            awaited += self._governance.unfinished_before(run, may_pass=may_pass)
        for earlier in awaited:
            _follow(earlier, step)
        if not awaited:
            register = self._permissions.register
            if not all(map(register.has_party, run.verb.newcomers)):
                self._give_up(now_us, run, E_UNVERIFIED)  # It fails with the onboarding.
            elif self._sweeps.is_barred(step, register) and not _is_queued(step):
                self._give_up(now_us, run, E_FROZEN)
            elif changes_seats(step) and self._permissions.is_changing:
                self.seats.queue(now_us, step)
                return step
            elif changes_seats(step) and run.verb.spec.admit:
                return self._awaited_candidate(now_us, run, step)
            return None
        earlier = next((it for it in awaited if it.absent), awaited[0])
        if 0 <= earlier.index < step.index:
            step.waited_for = earlier.index
        is_operators = step.place and not step.place.subjects
        keeps_place = is_operators and not (run.verb.spec.admit or run.verb.spec.expel)
        if keeps_place and (vote := self._imminent_votes(now_us).get(earlier.absent)):
            # A suspension, for example, also decides the outcome of the customers' payments.
            # So it is not deferred, and keeps its place until the candidate is late.
            _follow(vote, step)
            return DispatchStep(earlier.client, earlier.plan, earlier.index)
        return earlier

    def _imminent_votes(self, now_us: int) -> dict[NodeId, DispatchStep]:
        """By candidate: the ordered vote, unless the node is late or the proposer is absent."""
        votes = self.candidates.not_late(now_us).items()
        return {node: vote for node, vote in votes if not self._senders[vote.client].is_absent}

    def _awaited_candidate(
        self, now_us: int, run: VerbRun, vote: DispatchStep
    ) -> DispatchStep | None:
        """Hold the vote on a seat until its node is current, and give up if that takes too long."""
        wait = self.candidates.awaited(now_us, run)
        if vote.absent or run.awaits_absent_node:
            self._review(now_us, vote.followers or ())
        if wait is None:
            return None
        if self.candidates.is_out_of_time(now_us, run):
            self._fail_candidate(now_us, run)
            return None
        self.seats.queued[vote] = None
        return wait

    def _admissions_before(self, now_us: int, run: VerbRun) -> Iterable[DispatchStep]:
        """Yield the votes on candidates that ``run`` must not pass, as the market does. A late
        candidate that it expels gets no seat."""
        step = run.steps[0]
        for node, vote in self._imminent_votes(now_us).items():
            is_related = node in run.verb.parties or run.verb.spec.revoke  # which counts the seats
            if is_related and step.place and vote.index < step.index:
                yield vote
        for admission in self.candidates.waiting_for(run.verb.spec.expel or ""):
            if admission.awaits_absent_node:
                self._fail_candidate(now_us, admission)
            else:
                yield admission.steps[-1]

    def _fail_candidate(self, now_us: int, run: VerbRun) -> None:
        self.candidates.failed.add(run.verb.spec.subject)
        self._note_seat(now_us, run, "none")
        self._give_up(now_us, run)

    def _unfinished_before(self, run: VerbRun, step: DispatchStep) -> Iterable[DispatchStep]:
        if step is not run.current:
            yield run.steps[run.steps.index(step) - 1]
        if step.place is None and run.verb.spec.issue and step.plan.type != "CASH_MINT":
            # An issue outside the plan's order still needs its business day.
            yield from (it for it in self._opening if it.plan.at_us <= step.plan.at_us)
        if not run.is_overdue:
            for other, earlier in run.earlier[step]:
                if other.cleaning:
                    yield other.cleaning
                elif earlier.state != "done" and not (other.failure or other.awaits_absent_node):
                    yield earlier

    def provider(self, step: DispatchStep) -> DispatchStep | None:
        """An earlier deferred step without which a verb's step would be refused for good.

        Other steps are simply sent again. But a reference keeps its first result, and an auction's
        allotment lapses if the cash is missing.
        """
        plan = step.plan
        if plan.verb is None or not self._resending.has_deferred or isinstance(step, CleanUp):
            return None
        is_single = plan.type == "AUCTION_SETTLE" or has_reference(plan)
        if not is_single or self._run_of(step).is_overdue:
            return None
        is_covered = self._funds.has(plan.need) if plan.need else self._funds.covers(step)
        if provider := self._resending.awaited_before(step, is_covered=is_covered):
            _follow(provider, step)
            step.waited_for = provider.index
        return provider

    def rival(self, step: DispatchStep) -> DispatchStep | None:
        """The order whose result a step must await, so that no move takes what is frozen."""
        if rival := self._sweeps.rival(step):
            _follow(rival, step)
        return rival

    def drops(self, now_us: int, step: DispatchStep) -> bool:
        """Whether a step that waits for no other must end unsent. If so, record that."""
        run = self._run_of(step)
        if run.verb.first:
            run.give_up(E_DUP if run.verb.is_conflict else REPEAT)
            self._note_dropped(now_us, step, run.failure, is_cause=True)
            self._conclude(now_us, run)
        elif not run.failure and self._is_needless(run, step):
            self._note_dropped(now_us, step, NEEDLESS)
            run.skipped.append(run.succeeded)
            run.succeeded += 1
            if run.succeeded == run.verb.length:
                self._on_succeeded(now_us, run)
        elif not run.failure or isinstance(step, CleanUp):
            return False
        elif step is not run.current:  # which was recorded when it was given up
            self._note_dropped(now_us, step, run.failure)
        step.state = "done"
        return True

    def _is_needless(self, run: VerbRun, step: DispatchStep) -> bool:
        is_registered = step.plan.type in REGISTERED_TYPES
        if not (is_registered or step.plan.is_move) or (body := body_of(step.plan)) is None:
            return False
        if _is_queued(step):
            return False  # Earlier steps may still change the register; it is examined again.
        if not is_registered:
            return not self._sweeps.operation(step)
        if (lane := step.plan.lane) and not (lane.is_home or self._sweeps.can_move(lane)):
            return True  # Without leftovers, nothing needs this account.
        register = self._permissions.register
        run.had_seat = run.verb.spec.subject in register.members
        if self._expels_failed_candidate(run, step):
            self.candidates.failed.remove(run.verb.spec.subject)
            return True
        is_last = run.succeeded == run.verb.length - 1
        is_begun = run.succeeded > len(run.skipped)
        return is_needless(register, body, is_last=is_last, is_begun=is_begun)

    def _expels_failed_candidate(self, run: VerbRun, step: DispatchStep) -> bool:
        """Whether a validator expels a node that never got its seat, which leaves nothing to do."""
        is_failed = run.verb.spec.expel in self.candidates.failed and not run.had_seat
        return is_failed and step.plan.party in self._permissions.seated

    def _note_dropped(
        self, now_us: int, step: DispatchStep, code: str, *, is_cause: bool = False
    ) -> None:
        index = step.index if step.index >= 0 else UNSET
        self._effects.append(records.Dropped(now_us, step.client, index, code, is_cause))

    def _review(self, now_us: int, steps: Iterable[DispatchStep]) -> None:
        """Have the dispatcher look at held steps again."""
        for step in steps:
            if step.place:
                self._waiting.unexamined.append(step)
            elif step in self.held:
                self._effects.append(Alarm(now_us, "verb", step))  # One event sends one step.

    # Results

    def on_offered(self, ticket: int, step: DispatchStep) -> None:
        """Follow a submission. Those of no verb count too, as answers are matched by position."""
        self._clients[step.client].offered(ticket, step)

    def on_answer(self, answer: Answer) -> None:
        """Note a client's answer, before ``attempts`` does."""
        client = self._clients[answer.node]
        if isinstance(answer, records.Submitted):
            client.on_signed(answer.number)
            return
        if (step := client.on_result(answer)) is None:
            return
        code = answer.code if isinstance(answer, records.Final) else ""
        if step.plan.type in REGISTERED_TYPES and code == OK:
            party = step.plan.party
            self._permissions.on_accepted(answer.at_us, party, answer.number, step.operation)
        if step.place is None and step.plan.verb is None and step.plan.type in _AWAITED:
            step.state = "done"
            self.on_done(answer.at_us, step)
        if step.plan.verb:
            step.answer = answer
            if self._was_overtaken(step, code):
                step.code = code
                self._hold(answer.at_us, step)
            elif step.place is None:
                step.code, step.state = code, "done"
                self.on_done(answer.at_us, step)
        elif self._runs and code == OK and type_of(step.operation) == "UNPAUSE":
            self._unpaused_us = answer.at_us
            for run in self._paused:
                self._clean_up(answer.at_us, run)
            self._paused.clear()

    def _was_overtaken(self, step: DispatchStep, code: str) -> bool:
        """Whether a refusal is due to a change of the seats, or of the balance that a move takes,
        while the step was under way."""
        if step.plan.is_move and step.place is None and code in UNFUNDED:
            return step.operation != self._sweeps.operation(step)
        is_outdated = changes_seats(step) and self._permissions.ordered_us > step.sent_us
        return code == E_STATE and is_outdated

    def _hold(self, now_us: int, step: DispatchStep) -> None:
        if step.place is None:
            self.held.add(step)
            self._review(now_us, [step])
        else:
            self._waiting.hold(step)

    def on_done(self, now_us: int, step: DispatchStep) -> None:
        """Go on after a step that has its last result, or was dropped."""
        if step.plan.verb is None:
            self._opening.pop(step, None)
            self._governance.on_done(step)
        elif isinstance(step, CleanUp):
            self._on_cleaned(now_us, self._run_of(step), step)
        else:
            self._on_step_done(now_us, self._run_of(step), step)
        if step.followers:
            self._review(now_us, step.followers)
            step.followers = None

    def _on_step_done(self, now_us: int, run: VerbRun, step: DispatchStep) -> None:
        run.unfinished -= 1
        if step is run.current and step.operation:  # only a step that was sent has one
            had_failed = bool(run.failure)
            run.on_result(step)
            if run.failure and not had_failed:
                self._on_failed(now_us, run)
            elif run.failure and run.undo and not run.clean_up:
                self._clean_up(now_us, run)
            elif run.succeeded == run.verb.length:
                self._on_succeeded(now_us, run)
            elif run.stop and not run.cleaning:
                self._conclude(now_us, run)
        self._forget_if_over(run)

    def _on_succeeded(self, now_us: int, run: VerbRun) -> None:
        spec = run.verb.spec
        if (spec.admit or spec.expel or spec.revoke) and self._permissions.has_nodes:
            self.seats.begin(now_us, run)
        else:
            self._conclude(now_us, run)

    def _on_failed(self, now_us: int, run: VerbRun) -> None:
        self._review(now_us, run.steps[run.succeeded :])
        self._clean_up(now_us, run)

    def _conclude(self, now_us: int, run: VerbRun) -> None:
        self.candidates.end(now_us, run)
        first = run.steps[0]
        if first.plan.lane:
            self._sweeps.on_ended(first.plan.lane, run)
            index = first.index if first.index >= 0 else UNSET
            self._effects.append(records.LaneEnded(now_us, first.client, index, run.leftovers))
        self._effects.append(run)
        if run.verb.spec.reference and run.has_outcome:
            self._concluded.add(run.verb.id)
            self._review(now_us, self._repetitions.pop(run.verb.id, ()))

    def _forget_if_over(self, run: VerbRun) -> None:
        if not (run.unfinished or run.undo or run.taking_effect):
            self._runs.pop(run.verb.id, None)
            self._governance.leave(run)
            self._order.leave(run)
            run.earlier.clear()  # or else each verb would keep all before it in memory

    # Seats

    def review_seats(self, now_us: int) -> None:
        """Go on after a change of the register, a candidate's progress, or a wait for a node."""
        self.seats.review(now_us)
        for run in self.seats.pending:
            if run.taking_effect and run.taking_effect.absent:
                self._review(now_us, run.taking_effect.followers or ())
        self._review(now_us, self.seats.queued)
        self.seats.queued.clear()

    def _on_seat_decided(self, now_us: int, run: VerbRun, seat: Seat) -> None:
        wait = run.taking_effect
        assert wait is not None
        run.taking_effect = None
        self._note_seat(now_us, run, seat)
        self._conclude(now_us, run)
        self._review(now_us, wait.followers or ())
        self._forget_if_over(run)

    def _note_seat(self, now_us: int, run: VerbRun, seat: Seat) -> None:
        run.seat = seat
        last = run.steps[-1]
        index = last.index if last.index >= 0 else UNSET
        self._effects.append(records.SeatDecided(now_us, last.client, index, seat))

    # Cleaning up

    def _clean_up(self, now_us: int, run: VerbRun) -> None:
        """Hold the next transaction of a clean-up, or conclude the verb if none is left."""
        failed = run.current
        if not run.undo or failed is None:
            self._conclude(now_us, run)
            return
        plan = replace(run.undo[0], at_us=now_us)
        step = run.cleaning = CleanUp(run.client_of(plan.party), plan, failed)
        run.clean_up.append(step)
        self._hold(now_us, step)
        if step.place:
            self._senders[step.client].steps[step] = None
            step.rejoin_queues()

    def _on_cleaned(self, now_us: int, run: VerbRun, step: DispatchStep) -> None:
        run.on_cleaned(step)
        # The reply to the end of the pause may have overtaken the reply to this refusal.
        if step.code == E_PAUSED and self._unpaused_us < step.sent_us:
            self._paused.append(run)
            self._conclude(now_us, run)
        else:
            self._clean_up(now_us, run)
        self._forget_if_over(run)

    # The deadline

    def on_deadline(self, now_us: int) -> None:
        """Let the verbs whose deadline has come stop waiting."""
        while self._deadlines:
            deadline_us, id_ = self._deadlines[0]
            if (run := self._runs.get(id_)) is not None:
                if deadline_us > now_us:
                    self._effects.append(Alarm(deadline_us, "deadline"))
                    return
                run.is_overdue = True
                if self._lacks_absent_party(run):
                    self._give_up(now_us, run)
                self._review(now_us, run.steps)
            self._deadlines.popleft()

    def _lacks_absent_party(self, run: VerbRun) -> bool:
        step = run.current
        if run.failure or step is None or run.succeeded >= run.verb.binding:
            return False
        if step.place is None:  # Nothing tells an absence from an outage here.
            return True
        if step.plan.type == "DVP_SETTLE":  # The trade expires now, whatever has delayed it.
            return True
        return step.state == "parked" or self._senders[step.client].is_absent

    def _give_up(self, now_us: int, run: VerbRun, code: str = E_DEADLINE) -> None:
        assert run.current is not None
        run.give_up(code)
        self._note_dropped(now_us, run.current, code, is_cause=True)
        self._on_failed(now_us, run)


def _is_queued(step: DispatchStep) -> bool:
    """Queue a step behind the earlier ones that concern it, and return whether there are any."""
    return bool(step.place and step.wait_in_queues(may_overlap=False))


def _follow(earlier: DispatchStep, step: DispatchStep) -> None:
    """Have ``step`` examined again when ``earlier`` ends, is deferred or comes back."""
    if earlier.followers is None:
        earlier.followers = {}
    earlier.followers[step] = None
