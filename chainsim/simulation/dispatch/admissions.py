"""Delays the vote on a new validator until its node has caught up with the chain.

A scenario changes the validator set with the *verbs* (actions) ``admit`` and ``expel``. A verb
consists of *steps* (transactions), and a ``VerbRun`` tracks its progress. The last step of an
``admit`` is the *vote*, which grants the *seat*. ``candidates`` tells whether the new node has
caught up, or is *late*: still behind after ``clients.patience``. A step with a ``place`` is sent in
the planned order, so later steps wait for it unless it is marked ``absent``.

An ``expel`` that becomes due before the vote *withdraws* the admission. Once the node has caught
up, the admission then ends without a vote, and both verbs succeed. (A new party is still
registered.) If the node is late, the admission fails, as it would have anyway. An ``expel`` without
``at``, or with ``wait = true``, runs after the admission instead.
"""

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
        """Cancel the pending vote on the node that ``expulsion`` expels, if there is one."""
        if expulsion.verb.wait:  # This expulsion is to run after the admission.
            return
        if expulsion.steps[0].plan.party not in self._permissions.seated:
            return  # Only a validator can expel.
        for run in self._progress.runs.values():
            spec = run.verb.spec
            if spec.admit == expulsion.verb.spec.expel and run.is_before_vote and not spec.at_once:
                run.is_withdrawn = True
                expulsion.withdrawn.append(run)
                vote = run.steps[-1]
                # The expulsion waits for the vote, and later steps wait for the expulsion. An
                # unordered vote is never marked absent otherwise, so it would block them all.
                if vote.place is None:
                    vote.absent = vote.client
                self._holds.review(now_us, [vote])  # The node may have caught up already.

    def imminent_votes(self, now_us: int) -> dict[NodeId, DispatchStep]:
        """Return the votes that are expected soon, by the node that they admit. A vote is left out
        if its node is late, or if the client that must send it doesn't respond."""
        votes = self._candidates.not_late(now_us).items()
        return {node: vote for node, vote in votes if not self._senders[vote.client].is_absent}

    def votes_before(self, now_us: int, run: VerbRun) -> Iterator[DispatchStep]:
        """Yield the pending votes that ``run`` must wait for. Unrelated steps may overtake a
        vote."""
        step = run.steps[0]
        for node, vote in self.imminent_votes(now_us).items():
            # Revoking a licence may remove a seat, and that depends on the number of seats.
            is_related = node in run.verb.parties or run.verb.spec.revoke
            if is_related and step.place and vote.index < step.index:
                yield vote
        for admission in self._candidates.waiting_for(run.verb.spec.expel or ""):
            yield admission.steps[-1]

    def wait_for_candidate(self, now_us: int, run: VerbRun) -> DispatchStep | None:
        """Hold the vote of an ``admit`` until its node has caught up, or fail it after too long.
        Returns a placeholder step for the vote to wait on, or None if the wait is over."""
        vote = run.steps[-1]
        self._candidates.update(now_us, run)
        if vote.absent or run.awaits_absent_node:
            self._holds.review(now_us, vote.followers or ())
        if run.candidacy is None:
            return None
        if self._candidates.is_out_of_time(now_us, run):
            self._fail_admission(now_us, run)
            return None
        self._progress.seats.queued[vote] = None
        return run.candidacy

    def fail_late_candidate(self, now_us: int, node: NodeId) -> None:
        """Fail the pending admissions of ``node`` if it is late, so that its expulsion can go
        on."""
        for admission in self._candidates.waiting_for(node):
            if admission.awaits_absent_node:
                self._fail_admission(now_us, admission)

    def _fail_admission(self, now_us: int, run: VerbRun) -> None:
        self._candidates.unseated.add(run.verb.spec.subject)
        self._progress.note_seat(now_us, run, "none")
        self._progress.give_up(now_us, run, E_DEADLINE)
