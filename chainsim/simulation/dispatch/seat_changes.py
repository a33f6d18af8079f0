"""Tracks changes of the validator set, or of its settings, until they take effect.

A scenario changes the set with the actions (*verbs*) ``admit``, ``expel`` and ``revoke`` (of a
licence), and the settings with ``configure``. A ``VerbRun`` is one such action in progress, and its
*steps* are its transactions. A *seat* is a place in the validator set, and the type ``Seat`` names
the outcome of a change.

A verb is not over when its last transaction succeeds. The ledger puts the change in force some
blocks later, and a newcomer can vote only once it has also fetched the state. If the next change
went ahead before that, the network would briefly tolerate one failure less. So the dispatcher,
which sends the scenario's transactions, holds the next change back until this one has an outcome.
"""

from collections.abc import Callable
from typing import Final

from chainsim.simulation.dispatch.interface import Alarm, Effect
from chainsim.simulation.dispatch.permissions import Permissions
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun
from consensus.types import NodeId, Sequence, quorum_size
from nodes.ledger.governance.validators import FEWEST
from scenarios.verbs.spec import CATCH_UP_US, Seat


class SeatChanges:
    """The verbs whose transactions have succeeded, but have not taken effect yet."""

    def __init__(
        self,
        permissions: Permissions,
        times: ResponseTimes,
        effects: list[Effect],
        on_decided: Callable[[int, VerbRun, Seat], None],
    ) -> None:
        """``permissions`` mirrors the ledger's list of validators. ``times`` says how long
        other actions wait for a newcomer's node. Requests to be woken (``Alarm``) are appended to
        ``effects``, and ``on_decided(now_us, run, outcome)`` is called when a verb ends."""
        self._permissions: Final = permissions
        self._times: Final = times
        self._effects: Final = effects
        self._on_decided: Final = on_decided
        self.pending: Final[dict[VerbRun, int | None]] = {}
        """The verbs that are taking effect. An admission whose seat is in force maps to the time at
        which it began to wait for the new node to catch up; all others map to None."""
        self.queued: Final[dict[DispatchStep, None]] = {}
        """An ordered set of the changes that are held back, for the dispatcher to retry."""
        self._probes: Final[set[tuple[NodeId, int]]] = set()
        """The (client, time of the last block) of each empty transaction, so that a client sends
        only one after each block."""
        self._entered: Final[dict[NodeId, Sequence]] = {}
        """For each node, the block with which it entered its latest epoch."""

    def begin(self, now_us: int, run: VerbRun) -> None:
        """Follow a verb whose last transaction has succeeded."""
        last = run.steps[-1]
        # A placeholder step that is never sent. Later steps wait for it until the verb has ended.
        run.taking_effect = DispatchStep(last.client, last.plan, last.index)
        self.pending[run] = None
        self.review(now_us)

    def on_epoch(self, node: NodeId, height: Sequence) -> None:
        self._entered[node] = height

    def review(self, now_us: int) -> None:
        """End the verbs that have taken effect, or that never will."""
        for run in list(self.pending):
            self._ask_for_block(now_us, run.steps[-1])
            if seat := self._outcome(now_us, run):
                self._report_outcome(now_us, run, seat)

    def queue(self, now_us: int, step: DispatchStep) -> None:
        """Hold a change back until the ledger can take another."""
        self.queued[step] = None
        self._ask_for_block(now_us, step)

    def _ask_for_block(self, now_us: int, step: DispatchStep) -> None:
        """Have an empty transaction sent if the ledger needs a block to remove a revoked firm.

        An idle network makes no block, so the firm would keep its seat indefinitely.
        """
        probe = step.client, self._permissions.ordered_us
        if self._permissions.awaits_block and probe not in self._probes:
            self._probes.add(probe)
            self._effects.append(Alarm(now_us, "probe", step))

    def hasten(self, now_us: int, remedy: VerbRun) -> None:
        """Prevent admissions that are stuck from holding up an ``expel`` or ``configure``.

        If it expels a newcomer whose node has not caught up, that admission ends now. If it waits
        for an admission, it is retried after ``patience_us``, when it may overtake that.
        """
        for run in list(self.pending):
            absent = run.taking_effect and run.taking_effect.absent
            if absent and absent == remedy.verb.spec.expel:
                self._report_outcome(now_us, run, "unused")
        step = remedy.steps[0]
        until_us = step.plan.at_us + self._times.patience_us
        is_behind_admission = any(other.verb.spec.admit for other in remedy.nearest_prerequisites())
        if is_behind_admission and step not in self.queued:
            self.queued[step] = None
            if now_us < until_us:
                self._effects.append(Alarm(until_us, "catch-up"))

    def may_pass_admissions(self, now_us: int, run: VerbRun) -> bool:
        """Whether ``run`` may overtake unfinished admissions. It must have waited long enough,
        and be a ``configure``, or an ``expel`` that leaves the validator set its minimum size."""
        if now_us < run.steps[0].plan.at_us + self._times.patience_us:
            return False
        if run.verb.spec.expel:
            return len(self._permissions.register.members) > FEWEST
        return run.verb.spec.configure is not None

    def _report_outcome(self, now_us: int, run: VerbRun, seat: Seat) -> None:
        del self.pending[run]
        self._on_decided(now_us, run, seat)

    def _outcome(self, now_us: int, run: VerbRun) -> Seat | None:
        """The outcome of a verb; None while it is still taking effect."""
        if run.verb.spec.configure:
            is_in_force = not self._permissions.is_retuning and self._has_taken_over()
            return "configured" if is_in_force else None
        return self._admission(now_us, run) if run.verb.spec.admit else self._removal(run)

    def _removal(self, run: VerbRun) -> Seat | None:
        """The outcome of an ``expel`` or ``revoke``; None while it is still taking effect."""
        node = run.verb.spec.subject
        register = self._permissions.register
        if node in register.members:
            # LAPSED: the firm lost only a no-objection certificate, which leaves its seat alone.
            has_lapsed = run.verb.spec.revoke and register.licence(node) == "LAPSED"
            return "untouched" if has_lapsed else "kept"
        if not run.had_seat:
            has_withdrawn = any(admission.seat == "withdrawn" for admission in run.withdrawn)
            return "withdrawn" if has_withdrawn else "none"
        return "lost" if node not in self._permissions.seated and self._has_taken_over() else None

    def _has_taken_over(self) -> bool:
        """Whether a quorum is in the latest epoch. Until then, the old validators may still have to
        sign their last checkpoint, so the one that leaves can't be switched off."""
        seated, height = self._permissions.seated, self._permissions.epoch_height
        entered = [node for node in seated if self._entered.get(node, 0) >= height]
        return len(entered) >= quorum_size(len(seated), self._permissions.fault_bound)

    def _admission(self, now_us: int, run: VerbRun) -> Seat | None:
        """The outcome of an ``admit``; None while it is still taking effect."""
        node, permissions = run.verb.spec.subject, self._permissions
        if node not in permissions.seated:
            return None if node in permissions.register.members else "lost"
        if self._entered.get(node, 0) >= permissions.seated[node]:
            return "taken"
        since_us = self.pending[run]
        if since_us is None:
            self.pending[run] = now_us
            for wait_us in (self._times.patience_us, CATCH_UP_US):
                self._effects.append(Alarm(now_us + wait_us, "catch-up"))
        elif now_us >= since_us + CATCH_UP_US:
            return "unused"
        elif now_us >= since_us + self._times.patience_us and run.taking_effect:
            # Marking the node as absent lets payments and trades go ahead. Only other changes of
            # the validator set keep waiting for it.
            run.taking_effect.absent = node
        return None
