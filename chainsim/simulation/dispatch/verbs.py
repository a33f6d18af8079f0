"""Executes *verbs*: a scenario's actions, such as a sale, whose transactions are called *steps*.

This is the dispatcher's entry to the ``verb_*`` modules. It passes events on to them, and says when
a step waits or is dropped. A *seat* is a place in the validator set, and a *move* takes customers
to a new custodian.

For a held step, the dispatcher first calls ``wait``. If the step need not wait, it is dropped if it
``is_unwanted``, and is otherwise sent in its turn. ``attempts`` ends the steps that have a place in
the plan's order. The others, of verbs with ``wait = false``, are ended here.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from chainsim.simulation.dispatch.admissions import Admissions
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.interface import Answer, Effect
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.permissions import Permissions, changes_seats
from chainsim.simulation.dispatch.purchases import Purchases
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep, Sender
from chainsim.simulation.dispatch.verb_deadlines import VerbDeadlines
from chainsim.simulation.dispatch.verb_holds import VerbHolds
from chainsim.simulation.dispatch.verb_progress import VerbProgress
from chainsim.simulation.dispatch.verb_run import VerbRun, lane_verb
from chainsim.simulation.dispatch.verb_waits import VerbWaits
from chainsim.simulation.dispatch.waiting import Waiting
from chainsim.simulation.settings import WorldSettings
from chainsim.trace import records
from consensus.types import NodeId
from nodes.ledger.transactions import VaultReport, type_of
from nodes.ledger.values.codes import E_STATE, OK
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import UNFUNDED
from scenarios.verbs.governance import is_needless
from scenarios.verbs.register import REGISTERED_TYPES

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
        moves: Moves,
        permissions: Permissions,
        settings: WorldSettings,
    ) -> None:
        self._permissions: Final = permissions
        self._moves: Final = moves
        self._holds: Final = VerbHolds(waiting, effects)
        self._progress: Final = VerbProgress(
            senders, self._holds, effects, moves=moves, permissions=permissions, settings=settings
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
        """The due and unsent steps that have no place in the plan's order."""
        self._clients: Final[dict[NodeId, Sender]] = defaultdict(lambda: Sender(client_queue=0))
        self._reported: Final[set[tuple[NodeId, str]]] = set()
        """The vault and the series of each report that a script has sent."""
        self.purchases: Final = Purchases(self._clients, self._progress, resending, funds, effects)

    def on_due(self, now_us: int, step: DispatchStep) -> None:
        """Enter a step into its verb, which begins with its first."""
        verb = step.plan.verb
        if verb is None:
            self.waits.on_due(step)
            return
        if (run := self._progress.runs.get(step.plan.run_id)) is None:
            run = self._progress.begin(lane_verb(verb, step.plan) if step.plan.is_move else verb)
            self.deadlines.begin(now_us, run)
        self._progress.add_step(run, step)
        if verb.spec.expel:
            self._admissions.withdraw(now_us, run)
        if step.place is None:
            self.held.add(step)
            if step.plan.is_move:
                # No absence is detected for an unordered step, so it counts as deferred from the
                # start. The steps that wait for it then hold up no others.
                step.absent = step.client

    # Held steps

    def wait(self, now_us: int, step: DispatchStep) -> DispatchStep | None:
        """Make a verb's held step wait if it must, or fail a verb that can wait no longer.
        Returns the step that it waits for; a deferred one if there is any."""
        run = self._progress.run_of(step)
        self.deadlines.enforce(now_us, run)
        if run.failure:
            return None
        if run.verb.first:
            # The verb repeats another, which may have no due step yet. So it returns its own.
            return step if self._progress.awaits_original(run.verb) else None
        if awaited := self.waits.wait(now_us, run, step):
            return awaited
        self._prepare_need_check(run, step)
        return None

    def _prepare_need_check(self, run: VerbRun, step: DispatchStep) -> None:
        """Queue a step that may be needless behind the earlier ones, which may still decide that,
        and note whether its subject has a seat."""
        if not run.failure and _may_be_needless(step):
            step.wait_in_queues(may_overlap=False)
            run.had_seat = run.verb.spec.subject in self._permissions.register.members

    def is_unwanted(self, step: DispatchStep) -> bool:
        """Whether a verb's step that need not ``wait`` must end unsent."""
        run = self._progress.run_of(step)
        if run.verb.first:
            return True
        if run.failure:
            return not isinstance(step, CleanUp)
        return self._is_needless(run, step)

    def drop(self, now_us: int, step: DispatchStep) -> None:
        """End a step that ``is_unwanted``, and record why."""
        self._progress.drop(now_us, step)

    def _is_needless(self, run: VerbRun, step: DispatchStep) -> bool:
        if step.plan.type == "VAULT_ATTEST":
            # A report has overtaken this issue, whose attestation would cover up a shortfall.
            return (step.client, run.verb.series) in self._reported
        if not _may_be_needless(step):
            return False
        if step.is_behind_others() or self._moves.delayed_move_before(step):
            return False  # It is examined again after those steps.
        if step.plan.type not in REGISTERED_TYPES:
            return not self._moves.operation(step)
        if (lane := step.plan.lane) and not (lane.is_home or self._moves.can_move(lane)):
            return True  # Without leftovers, nothing needs this account.
        if run.is_withdrawn and changes_seats(step) and self.candidates.is_current(run):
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
        """Go on after a change of the register, a candidate's progress, or a wait for a node."""
        self.seats.review(now_us)
        for run in self.seats.pending:
            if run.taking_effect and run.taking_effect.absent:
                self._holds.review(now_us, run.taking_effect.followers or ())
        self._holds.review(now_us, self.seats.queued)
        self.seats.queued.clear()

    # Results

    def on_offered(self, ticket: int, step: DispatchStep) -> None:
        """Follow a submission. Those of no verb count too, as answers are matched by position."""
        self._clients[step.client].offered(ticket, step)
        self.purchases.on_offered(step)
        if step.plan.type == "VAULT_REPORT" and step.plan.is_scripted:
            report = body_of(step.plan)
            if isinstance(report, VaultReport) and step.plan.expect_code in ("", OK):
                self._reported.add((step.client, report.series))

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
                self._holds.hold(answer.at_us, step)
            elif step.place is None:
                step.code, step.state = code, "done"
                self.on_done(answer.at_us, step)
        elif self._progress.runs and code == OK and type_of(step.operation) == "UNPAUSE":
            self._progress.on_unpaused(answer.at_us)

    def _was_overtaken(self, step: DispatchStep, code: str) -> bool:
        """Whether a refusal is due to a change of the seats, or of the balance that a move takes,
        while the step was under way."""
        if step.plan.is_move and step.place is None and code in UNFUNDED:
            return step.operation != self._moves.operation(step)
        is_outdated = changes_seats(step) and self._permissions.ordered_us > step.sent_us
        return code == E_STATE and is_outdated

    def on_done(self, now_us: int, step: DispatchStep) -> None:
        """Go on after a step that has its last result, or was dropped."""
        if step.plan.verb is None:
            self.waits.on_done(step)
        else:
            self._progress.on_done(now_us, step)
        if step.followers:
            self._holds.review(now_us, step.followers)
            step.followers = None


def _may_be_needless(step: DispatchStep) -> bool:
    """Whether the plan has a step only in case the ledger's state calls for it."""
    return step.plan.type in REGISTERED_TYPES or step.plan.is_move
