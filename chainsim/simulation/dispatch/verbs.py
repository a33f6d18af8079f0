"""Executes *verbs*: a scenario's actions, such as a sale, whose transactions are called *steps*.

The *dispatcher* hands planned steps to their clients. It passes its events to this module, which
coordinates the ``verb_*`` modules. A ``VerbRun`` tracks one verb. A *seat* is a place in the
validator set. A *move* is a verb that takes customers to a new custodian, in one *lane* each.

A step that is due is *held* until it may be sent. The dispatcher first calls ``wait``. If the step
need not wait, it is dropped if it ``is_unwanted``, and is otherwise sent.

An *ordered* step has a ``place``: it is sent in the planned order, and the module ``attempts``
handles its result. If its client doesn't respond, it is marked ``absent`` (*deferred*), so that
later steps can pass it. Steps of verbs with ``wait = false`` are unordered, and are finished here.
"""

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from chainsim.simulation.dispatch.admissions import Admissions
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.interface import Answer, Effect
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.permissions import Permissions, ends_epoch
from chainsim.simulation.dispatch.purchases import Purchases
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep, Sender
from chainsim.simulation.dispatch.verb_deadlines import VerbDeadlines
from chainsim.simulation.dispatch.verb_holds import VerbHolds
from chainsim.simulation.dispatch.verb_progress import VerbProgress
from chainsim.simulation.dispatch.verb_run import VerbRun, lane_verb
from chainsim.simulation.dispatch.verb_waits import VerbWaits
from chainsim.simulation.dispatch.waiting import Waiting
from chainsim.trace import records
from consensus.types import NodeId
from nodes.ledger.transactions import PriceFixing, VaultReport, operation_type_name
from nodes.ledger.values.codes import E_STATE, OK
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import UNFUNDED
from scenarios.verbs.governance import is_needless
from scenarios.verbs.register import REGISTERED_TYPES

_AWAITED: Final = REGISTERED_TYPES | {"FREEZE"}
"""The types of steps outside verbs that a verb may wait for, even if they are unordered."""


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
        moves: Moves,
        permissions: Permissions,
        times: ResponseTimes,
    ) -> None:
        self._permissions: Final = permissions
        self._moves: Final = moves
        self._holds: Final = VerbHolds(waiting, effects)
        self._progress: Final = VerbProgress(
            senders, self._holds, effects, moves=moves, permissions=permissions, times=times
        )
        self._admissions: Final = Admissions(senders, self._progress, self._holds, permissions)
        self.waits: Final = VerbWaits(
            self._progress,
            self._admissions,
            resending=resending,
            funds=funds,
            moves=moves,
            permissions=permissions,
        )
        self.deadlines: Final = VerbDeadlines(senders, self._progress, self._holds, moves, effects)
        self.seats: Final = self._progress.seats
        self.candidates: Final = self._progress.candidates
        self.held: Final = self._holds.unordered
        """The unordered steps that are due and not yet sent."""
        self.clients: Final[dict[NodeId, Sender]] = defaultdict(lambda: Sender(client_queue=0))
        """The submissions of every client that has been handed a step, whether ordered or not."""
        self._reported: Final[set[tuple[NodeId, str]]] = set()
        """(vault, series) of each scripted report of a vault's stock that has been sent."""
        self._fixed_us: Final[dict[str, int]] = {}
        """Commodity -> the planned time of the latest ``fix`` of its price that has been sent."""
        self.purchases: Final = Purchases(self.clients, self._progress, resending, funds, effects)

    def on_due(self, now_us: int, step: DispatchStep) -> None:
        """Add a step that has become due to its verb's run; the first step starts the run."""
        verb = step.plan.verb
        if verb is None:
            self.waits.on_due(step)
            return
        if (run := self._progress.runs.get(step.plan.run_id)) is None:
            run = self._progress.begin(lane_verb(verb, step.plan) if step.plan.is_move else verb)
        # The deadline of a sale with `settle_at` counts from its last step.
        if len(run.steps) == (0 if verb.spec.settle_at is None else run.verb.length - 1):
            self.deadlines.begin(now_us, run)
        self._progress.add_step(run, step)
        if verb.spec.expel:
            self._admissions.withdraw(now_us, run)
        if step.place is None:
            self.held.add(step)
            if step.plan.is_move:
                # Nothing would notice if an unordered step's client failed. Mark it deferred from
                # the start, so that the steps which wait for it don't block all later ones.
                step.absent = step.client

    # Held steps

    def wait(self, now_us: int, step: DispatchStep) -> DispatchStep | None:
        """Return the step that a held step must wait for (a deferred one, if there are several), or
        None. A verb that is past its deadline fails here."""
        run = self._progress.run_of(step)
        self.deadlines.enforce(now_us, run)
        if run.failure:
            return None
        if run.verb.first:
            # This verb duplicates an earlier one, and awaits its result. That verb may have no due
            # step to wait for yet, so the step itself stands in.
            return step if self._progress.awaits_original(run.verb) else None
        if awaited := self.waits.wait(now_us, run, step):
            return awaited
        self._prepare_need_check(run, step)
        return None

    def _prepare_need_check(self, run: VerbRun, step: DispatchStep) -> None:
        """If the ledger's state may make a step unnecessary, queue it behind the earlier steps that
        could change that state. Also note whether the verb's node has a seat now."""
        if not run.failure and _may_be_unnecessary(step):
            step.wait_in_queues(may_overlap=False)
            run.had_seat = run.verb.spec.subject in self._permissions.register.members

    def is_unwanted(self, step: DispatchStep) -> bool:
        """Whether a step is to be dropped: its verb is a duplicate or has failed, or the step has
        nothing left to do. Call this only once the step need not ``wait``."""
        run = self._progress.run_of(step)
        if run.verb.first:
            return True
        if run.failure:
            return not isinstance(step, CleanUp)
        return self._is_unnecessary(run, step)

    def drop(self, now_us: int, step: DispatchStep) -> None:
        """Record why a step ``is_unwanted``. The caller then finishes it."""
        self._progress.drop(now_us, step)

    def _is_unnecessary(self, run: VerbRun, step: DispatchStep) -> bool:
        if step.plan.type == "VAULT_ATTEST":
            # A newer report of the stock came first, and this attestation could hide its shortfall.
            return (step.client, run.verb.series) in self._reported
        if step.plan.type == "PRICE_FIX" and run.verb.commodity:
            # A later `fix` has overtaken this issue, whose price must not replace the newer one.
            return self._fixed_us.get(run.verb.commodity, -1) > step.plan.at_us
        if not _may_be_unnecessary(step):
            return False
        if step.is_behind_others() or self._moves.delayed_move_before(step):
            return False  # It is examined again after those steps.
        if step.plan.type not in REGISTERED_TYPES:
            return not self._moves.operation(step)
        if (lane := step.plan.lane) and not (lane.is_home or self._moves.can_move(lane)):
            return True  # This lane only collects what an earlier move left, and there is nothing.
        if run.is_withdrawn and ends_epoch(step) and self.candidates.is_current(run):
            return True
        if self._expels_unseated_candidate(run, step):
            return True
        if (body := body_of(step.plan)) is None:
            return False
        is_last = run.succeeded == run.verb.length - 1
        is_begun = run.succeeded > len(run.skipped)
        return is_needless(self._permissions.register, body, is_last=is_last, is_begun=is_begun)

    def _expels_unseated_candidate(self, run: VerbRun, step: DispatchStep) -> bool:
        """Whether a validator expels a node that never got its seat, which leaves nothing to do."""
        is_unseated = run.verb.spec.expel in self.candidates.unseated and not run.had_seat
        return is_unseated and step.plan.party in self._permissions.seated

    def review_seats(self, now_us: int) -> None:
        """Re-examine the steps that wait for a change of seats, or for a new node to catch up."""
        self.seats.review(now_us)
        for run in self.seats.pending:
            if run.taking_effect and run.taking_effect.absent:
                self._holds.review(now_us, run.taking_effect.followers or ())
        self._holds.review(now_us, self.seats.queued)
        self.seats.queued.clear()

    # Results

    def on_offered(self, ticket: int, step: DispatchStep) -> None:
        """Note that a step was handed to its client. Steps outside verbs are noted too, because a
        client's answers are matched to its steps by their order."""
        self.clients[step.client].offered(ticket, step)
        self.purchases.on_offered(step)
        if step.plan.type == "VAULT_REPORT" and step.plan.is_scripted:
            report = body_of(step.plan)
            if isinstance(report, VaultReport) and step.plan.expect_code in ("", OK):
                self._reported.add((step.client, report.series))
        if step.plan.verb and step.plan.verb.spec.fix and step.plan.expect_code in ("", OK):
            fixing = body_of(step.plan)
            if isinstance(fixing, PriceFixing) and fixing.metal:
                self._fixed_us[fixing.metal] = step.plan.at_us

    def on_answer(self, answer: Answer) -> None:
        """Handle a client's answer. This must be called before ``attempts`` handles it."""
        client = self.clients[answer.node]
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
            self.finish_unordered(answer.at_us, step)
        if step.plan.verb:
            step.answer = answer
            if self._was_overtaken(step, code):
                step.code = code
                self._holds.hold(answer.at_us, step)
            elif step.place is None:
                step.code = code
                self.finish_unordered(answer.at_us, step)
        if self._progress.runs and code == OK and operation_type_name(step.operation) == "UNPAUSE":
            self._progress.on_unpaused(answer.at_us)

    def _was_overtaken(self, step: DispatchStep, code: str) -> bool:
        """Whether a step was refused only because the epoch, or the balance to move, changed while
        it was under way. Such a step is tried again."""
        if step.plan.is_move and step.place is None and code in UNFUNDED:
            return step.operation != self._moves.operation(step)
        is_outdated = ends_epoch(step) and self._permissions.ordered_us > step.sent_us
        return code == E_STATE and is_outdated

    def finish_unordered(self, now_us: int, step: DispatchStep) -> None:
        step.become("done")
        self.on_done(now_us, step)

    def on_done(self, now_us: int, step: DispatchStep) -> None:
        """Go on after a step that has its last result, or was dropped."""
        if step.plan.verb is None:
            self.waits.on_done(step)
        else:
            self._progress.on_done(now_us, step)
        if step.followers:
            self._holds.review(now_us, step.followers)
            step.followers = None


def _may_be_unnecessary(step: DispatchStep) -> bool:
    """Whether a step is planned only in case it is needed, such as a party's registration."""
    return step.plan.type in REGISTERED_TYPES or step.plan.is_move
