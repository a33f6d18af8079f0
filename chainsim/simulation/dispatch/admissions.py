"""Makes the vote on a new validator wait until its node has caught up, and orders other verbs
around it.

``admit`` and ``expel`` are *verbs*, actions of a scenario that give and take a *seat* in the
validator set. The last step of an ``admit`` is its *vote*, the transaction that grants the seat.
``candidates`` tells whether the new node is *current* (caught up) or *late* (still behind after
``clients.patience``). This module decides what that means for the verbs.

An ``expel`` that becomes due before the vote *withdraws* the admission. The admission then ends
without a vote once its node is current. The node gets no seat, but a new party is still registered,
and both verbs succeed. If the node is late, the admission fails, as it would have anyway. An
``expel`` without ``at``, or with ``wait = true``, follows the admission instead.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from chainsim.simulation.dispatch.permissions import Permissions
from chainsim.simulation.dispatch.steps import DispatchStep, Sender
from chainsim.simulation.dispatch.verb_holds import VerbHolds
from chainsim.simulation.dispatch.verb_progress import VerbProgress
from chainsim.simulation.dispatch.verb_run import VerbRun
from consensus.types import NodeId
from nodes.ledger.values.codes import E_DEADLINE


class Admissions:
    """The ``admit`` verbs before their vote."""

    def __init__(
        self,
        senders: Mapping[NodeId, Sender],
        progress: VerbProgress,
        holds: VerbHolds,
        permissions: Permissions,
    ) -> None:
        self._senders: Final = senders
        self._progress: Final = progress
        self._holds: Final = holds
        self._candidates: Final = progress.candidates
        self._permissions: Final = permissions

    def withdraw(self, now_us: int, expulsion: VerbRun) -> None:
        """Keep the node that a verb expels from getting a seat that has not been voted yet."""
        if expulsion.verb.wait:  # It is meant for the time after the admission.
            return
        if expulsion.steps[0].plan.party not in self._permissions.seated:
            return  # Only a validator can expel.
        for run in self._progress.runs.values():
            spec = run.verb.spec
            if spec.admit == expulsion.verb.spec.expel and run.is_before_vote and not spec.at_once:
                run.is_withdrawn = True
                expulsion.withdrawn.append(run)
                last = run.steps[-1]
                if last.place is None:  # Nothing would defer the expulsion, which holds up a round.
                    last.absent = last.client
                self._holds.review(now_us, [last])  # Its node may be current already.

    def imminent_votes(self, now_us: int) -> dict[NodeId, DispatchStep]:
        """Candidate -> its pending vote in the plan's order, unless it is late or the proposer
        absent."""
        votes = self._candidates.not_late(now_us).items()
        return {node: vote for node, vote in votes if not self._senders[vote.client].is_absent}

    def votes_before(self, now_us: int, run: VerbRun) -> Iterator[DispatchStep]:
        """Yield the pending votes that ``run`` must wait for, although other steps pass them."""
        step = run.steps[0]
        for node, vote in self.imminent_votes(now_us).items():
            is_related = node in run.verb.parties or run.verb.spec.revoke  # which counts the seats
            if is_related and step.place and vote.index < step.index:
                yield vote
        for admission in self._candidates.waiting_for(run.verb.spec.expel or ""):
            yield admission.steps[-1]

    def wait_for_candidate(self, now_us: int, run: VerbRun) -> DispatchStep | None:
        """Hold the vote on a seat until its node is current, and give up if that takes too long.
        Returns the step that stands for the wait, if the vote must wait."""
        vote = run.steps[-1]
        self._candidates.update(now_us, run)
        if vote.absent or run.awaits_absent_node:
            self._holds.review(now_us, vote.followers or ())
        if run.candidacy is None:
            return None
        if self._candidates.is_out_of_time(now_us, run):
            self._fail(now_us, run)
            return None
        self._progress.seats.queued[vote] = None
        return run.candidacy

    def fail_late_candidate(self, now_us: int, node: NodeId) -> None:
        """End the admissions of a node that is to be expelled, if it is late."""
        for admission in self._candidates.waiting_for(node):
            if admission.awaits_absent_node:
                self._fail(now_us, admission)

    def _fail(self, now_us: int, run: VerbRun) -> None:
        self._candidates.unseated.add(run.verb.spec.subject)
        self._progress.note_seat(now_us, run, "none")
        self._progress.give_up(now_us, run, E_DEADLINE)
