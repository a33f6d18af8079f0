"""Advances each *verb*, a scenario's action such as a sale, from its first *step* (transaction) to
its outcome. This is part of the dispatcher, which sends a scenario's planned transactions.

A ``VerbRun`` has the state of one verb; this module reacts to its changes, and records them in the
trace. After a refusal, the later steps are dropped, and a *clean-up* sends extra transactions that
release what the verb has reserved. A step is *held* while it waits for another; ``holds.review``
checks whether held steps may go now, and a step's ``followers`` are those that wait for it.

A *repetition* is a verb with the same reference (idempotency key) as an earlier one, its ``first``.
A *lane* is one customer's part of a move to a new custodian, and a *seat* is a place in the
validator set.
"""

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from chainsim.simulation.dispatch.candidates import Candidates
from chainsim.simulation.dispatch.governance_order import GovernanceOrder
from chainsim.simulation.dispatch.interface import Effect
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.permissions import Permissions
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.simulation.dispatch.seat_changes import SeatChanges
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep, Sender
from chainsim.simulation.dispatch.verb_holds import VerbHolds
from chainsim.simulation.dispatch.verb_order import VerbOrder
from chainsim.simulation.dispatch.verb_run import VerbRun
from chainsim.trace import records
from consensus.types import NodeId
from nodes.ledger.request_checks.references import REPEAT
from nodes.ledger.values.codes import E_DUP, E_PAUSED
from scenarios.verbs.spec import NEEDLESS, PlannedVerb, Seat


class VerbProgress:
    """The verbs that have begun and are not over. Records and reports go to ``effects``."""

    def __init__(
        self,
        senders: Mapping[NodeId, Sender],
        holds: VerbHolds,
        effects: list[Effect],
        *,
        moves: Moves,
        permissions: Permissions,
        times: ResponseTimes,
    ) -> None:
        self._senders: Final = senders
        self._holds: Final = holds
        self._effects: Final = effects
        self._moves: Final = moves
        self._permissions: Final = permissions
        self.seats: Final = SeatChanges(permissions, times, effects, self._on_seat_decided)
        self.candidates: Final = Candidates(permissions, times, effects)
        self.governance: Final = GovernanceOrder()
        self._order: Final = VerbOrder()
        self.runs: Final[dict[str, VerbRun]] = {}
        """The verbs by id."""
        self._concluded: Final[set[str]] = set()
        """The ids of the finished verbs that have a reference, and so may be repeated."""
        self._repetitions: Final[dict[str, list[DispatchStep]]] = defaultdict(list)
        """By id of a verb that has no outcome yet, the repetitions that wait for it."""
        self._paused: Final[list[VerbRun]] = []
        """The verbs whose clean-up waits because the ledger is paused."""
        self._unpaused_us = -1
        """When the last transaction that ended a pause of the ledger was confirmed."""

    def run_of(self, step: DispatchStep) -> VerbRun:
        return self.runs[step.plan.run_id]

    def awaits_original(self, verb: PlannedVerb) -> bool:
        """Whether a verb repeats another that has no outcome yet."""
        if verb.first is None or verb.is_conflict:
            return False
        return verb.first.id not in self._concluded

    # Beginning

    def begin(self, verb: PlannedVerb) -> VerbRun:
        """Begin a verb whose first step is due."""
        run = self.runs[verb.id] = VerbRun(verb)
        self._effects.append(run)
        self.governance.enter(run)
        return run

    def add_step(self, run: VerbRun, step: DispatchStep) -> None:
        """Give a verb its next step, which is due."""
        if run.skipped and run.steps[-1].state == "done":
            # All steps so far were skipped, so the steps that wait for them must wait for this one.
            step.followers = run.steps[-1].followers
        if step.plan.lane and not run.steps:
            self._moves.on_begun(step.plan.lane, run)
        run.steps.append(step)
        self._order.enter(run, step)
        if run.verb.first and self.awaits_original(run.verb):
            self._repetitions[run.verb.first.id].append(step)

    # Going on

    def drop(self, now_us: int, step: DispatchStep) -> None:
        """Record why a step ends unsent: its verb is a repetition or has failed, or the step is
        not needed."""
        run = self.run_of(step)
        if run.verb.first:
            run.give_up(E_DUP if run.verb.is_conflict else REPEAT)
            self._note_dropped(now_us, step, run.failure, is_cause=True)
            self._conclude(now_us, run)
        elif not run.failure:
            self._skip(now_us, run, step)
        elif step is not run.current:  # `give_up` has already recorded the current step
            self._note_dropped(now_us, step, run.failure)

    def _skip(self, now_us: int, run: VerbRun, step: DispatchStep) -> None:
        """Count a step that is not needed as succeeded, and end the verb if it was the last."""
        self._note_dropped(now_us, step, NEEDLESS)
        run.skipped.append(run.succeeded)
        run.succeeded += 1
        if run.succeeded < run.verb.length:
            return
        spec = run.verb.spec
        if spec.admit:  # Its last step, the vote, is skipped only if the admission was withdrawn.
            self.candidates.unseated.add(spec.admit)
            self.note_seat(now_us, run, "withdrawn")
            self._conclude(now_us, run)
            return
        if spec.expel:
            self.candidates.unseated.discard(spec.expel)  # A second expulsion is refused.
        self._on_succeeded(now_us, run)

    def give_up(self, now_us: int, run: VerbRun, code: str) -> None:
        """Fail a verb at its current step for a reason of the dispatcher's, such as a deadline."""
        assert run.current is not None
        run.give_up(code)
        self._note_dropped(now_us, run.current, code, is_cause=True)
        self._on_failed(now_us, run)

    def on_done(self, now_us: int, step: DispatchStep) -> None:
        """Advance a verb after one of its steps has got its final result, or was dropped."""
        run = self.run_of(step)
        if isinstance(step, CleanUp):
            self._on_cleaned(now_us, run, step)
        else:
            run.unfinished -= 1
            if step is run.current and step.operation:  # an unsent step has no operation
                self._on_result(now_us, run, step)
        self._forget_if_over(run)

    def _on_result(self, now_us: int, run: VerbRun, step: DispatchStep) -> None:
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

    # Ending

    def _on_succeeded(self, now_us: int, run: VerbRun) -> None:
        spec = run.verb.spec
        if (spec.ends_epoch or spec.revoke) and self._permissions.has_nodes:
            self.seats.begin(now_us, run)
        else:
            self._conclude(now_us, run)

    def _on_failed(self, now_us: int, run: VerbRun) -> None:
        self._holds.review(now_us, run.steps[run.succeeded :])
        self._clean_up(now_us, run)

    def _on_seat_decided(self, now_us: int, run: VerbRun, seat: Seat) -> None:
        wait = run.taking_effect
        assert wait is not None
        run.taking_effect = None
        self.note_seat(now_us, run, seat)
        self._conclude(now_us, run)
        self._holds.review(now_us, wait.followers or ())
        self._forget_if_over(run)

    def _conclude(self, now_us: int, run: VerbRun) -> None:
        """Record a verb's outcome, and release the repetitions that wait for it."""
        self.candidates.end(now_us, run)
        first = run.steps[0]
        if first.plan.lane:
            self._moves.on_ended(first.plan.lane, run)
            ended = records.LaneEnded(now_us, first.client, _position(first), run.leftovers)
            self._effects.append(ended)
        self._effects.append(run)
        if run.verb.spec.reference and run.has_outcome:
            self._concluded.add(run.verb.id)
            self._holds.review(now_us, self._repetitions.pop(run.verb.id, ()))

    def _forget_if_over(self, run: VerbRun) -> None:
        if not (run.unfinished or run.undo or run.taking_effect):
            self.runs.pop(run.verb.id, None)
            self.governance.leave(run)
            self._order.leave(run)

    # Cleaning up

    def _clean_up(self, now_us: int, run: VerbRun) -> None:
        """Queue the next transaction of a clean-up, or conclude the verb if none is left."""
        failed = run.current
        if not run.undo or failed is None:
            self._conclude(now_us, run)
            return
        plan = replace(run.undo[0], at_us=now_us)
        step = run.cleaning = CleanUp(run.client_of(plan.party), plan, failed)
        run.clean_up.append(step)
        self._holds.hold(now_us, step)
        if step.place:
            self._senders[step.client].steps[step] = None
            step.rejoin_queues()

    def _on_cleaned(self, now_us: int, run: VerbRun, step: DispatchStep) -> None:
        run.on_cleaned(step)
        # If the ledger is paused, retry after the pause. But retry at once if the pause has ended
        # since the step was sent: the reply that said so may have overtaken this refusal.
        if step.code == E_PAUSED and self._unpaused_us < step.sent_us:
            self._paused.append(run)
            self._conclude(now_us, run)
        else:
            self._clean_up(now_us, run)

    def on_unpaused(self, now_us: int) -> None:
        """Go on with the clean-ups that a pause of the ledger has stopped."""
        self._unpaused_us = now_us
        for run in self._paused:
            self._clean_up(now_us, run)
        self._paused.clear()

    # Records

    def note_seat(self, now_us: int, run: VerbRun, seat: Seat) -> None:
        """Record how a verb has changed the membership of the validator that it is about."""
        run.seat = seat
        last = run.steps[-1]
        self._effects.append(records.SeatDecided(now_us, last.client, _position(last), seat))

    def _note_dropped(
        self, now_us: int, step: DispatchStep, code: str, *, is_cause: bool = False
    ) -> None:
        self._effects.append(records.Dropped(now_us, step.client, _position(step), code, is_cause))


def _position(step: DispatchStep) -> int | UnsetType:
    """A step's position in the plan, as records state it. A test's verbs are outside the plan."""
    return step.index if step.index >= 0 else UNSET
