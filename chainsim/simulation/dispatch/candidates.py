"""Makes a scenario's ``admit`` action wait until the new validator has caught up with the chain.

Adding a validator raises the quorum at once, so a node that is down or far behind could stall the
network. The node therefore first becomes a *candidate* (in etcd, a learner): it gets *access* to
the blocks, but no vote. The transaction that adds it (the *vote*) is sent only once it is
*current*. For that, it must have received a block that was made after it got access, and be at most
a normal response time (``answer_us``) behind the chain.

A ``VerbRun`` is one action in progress, and each of its transactions is a ``DispatchStep``. After
``patience_us`` a candidate counts as late, and after ``CATCH_UP_US`` its time is up.
"""

from collections import deque
from typing import Final

from chainsim.simulation.dispatch.interface import Alarm, Effect
from chainsim.simulation.dispatch.permissions import Permissions
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun
from chainsim.trace.records import AccessChanged
from consensus.types import NodeId, Sequence
from scenarios.verbs.spec import CATCH_UP_US


class Candidacy:
    """The progress of one candidate's catching up."""

    def __init__(self, vote: DispatchStep, node: NodeId) -> None:
        self.wait: Final = DispatchStep(vote.client, vote.plan, vote.index)
        """A placeholder step that other steps can wait for; it is never sent."""
        self.wait.absent = node  # Unrelated business doesn't wait for a step with an absent node.
        self.since_us: int | None = None
        """When the first block after access was made. Time limits count from then, so that an
        outage of the network is not held against the node."""
        self.missing: Final[deque[tuple[Sequence, int]]] = deque()
        """The height and the time of each new block that the node lacks."""
        self.is_current = False

    def has_lasted(self, now_us: int, limit_us: int) -> bool:
        return self.since_us is not None and now_us >= self.since_us + limit_us


class Candidates:
    """Tracks all current candidates. It appends trace records and timers to ``effects``."""

    def __init__(
        self, permissions: Permissions, times: ResponseTimes, effects: list[Effect]
    ) -> None:
        self._permissions: Final = permissions
        self._times: Final = times
        self._effects: Final = effects
        self._candidacies: Final[dict[VerbRun, Candidacy]] = {}
        self.unseated: Final[set[NodeId]] = set()
        """The nodes whose admission failed, until they are expelled or proposed again."""

    def update(self, now_us: int, run: VerbRun) -> None:
        """Set ``run.candidacy`` to the step that the vote must wait for, or to None if it may be
        sent. The first call for an ``admit`` gives its node access."""
        node, vote = run.verb.spec.subject, run.steps[-1]
        if run.verb.spec.at_once or not self._permissions.needs_candidacy(node, vote.plan.party):
            run.candidacy = None
            return
        if run not in self._candidacies:
            self.unseated.discard(node)
            if not self._has_access(node):
                self._effects.append(AccessChanged(now_us, node, granted=True))
            self._candidacies[run] = Candidacy(vote, node)
            # An idle chain makes no blocks, so ask for an empty transaction (a probe) to cause one.
            self._effects.append(Alarm(now_us, "probe", vote))
        candidacy = self._candidacies[run]
        run.is_candidate_late = candidacy.has_lasted(now_us, self._times.patience_us)
        run.candidacy = None if candidacy.is_current else candidacy.wait

    def is_current(self, run: VerbRun) -> bool:
        """Whether the node of an ``admit`` is a candidate that has caught up."""
        return run in self._candidacies and self._candidacies[run].is_current

    def is_out_of_time(self, now_us: int, run: VerbRun) -> bool:
        return self._candidacies[run].has_lasted(now_us, CATCH_UP_US)

    def waiting_for(self, node: NodeId) -> list[VerbRun]:
        """The admissions whose vote waits for a node."""
        return [run for run in self._candidacies if run.candidacy and run.verb.spec.admit == node]

    def not_late(self, now_us: int) -> dict[NodeId, DispatchStep]:
        """Map each candidate that is still catching up, and is not late yet, to its vote. Only
        votes that have a ``place`` in the order of the scenario's transactions are included."""
        votes = {}
        for run, candidacy in self._candidacies.items():
            is_late = candidacy.has_lasted(now_us, self._times.patience_us)
            if run.candidacy and run.steps[-1].place and not is_late:
                votes[run.verb.spec.subject] = run.steps[-1]
        return votes

    def end(self, now_us: int, run: VerbRun) -> None:
        """Withdraw a candidate's access once its ``admit`` has ended. A validator needs none."""
        node, run.candidacy = run.verb.spec.subject, None
        if self._candidacies.pop(run, None) and not self._has_access(node):
            self._effects.append(AccessChanged(now_us, node, granted=False))

    def _has_access(self, node: NodeId) -> bool:
        return any(run.verb.spec.admit == node for run in self._candidacies)

    def on_block(self, now_us: int, height: Sequence) -> None:
        """Note a new block, which the candidates lack so far. The first starts their timers."""
        for candidacy in self._candidacies.values():
            if candidacy.is_current:
                continue
            candidacy.missing.append((height, now_us))
            if candidacy.since_us is None:
                candidacy.since_us = now_us
                for wait_us in (self._times.patience_us, CATCH_UP_US):
                    self._effects.append(Alarm(now_us + wait_us, "catch-up"))

    def on_followed(self, now_us: int, node: NodeId, height: Sequence) -> bool:
        """Note that a node has the block ``height``, and return whether that makes it current."""
        has_caught_up = False
        for run in self.waiting_for(node):
            candidacy = self._candidacies[run]
            missing = candidacy.missing
            if not missing or height < missing[0][0]:
                continue
            while missing and missing[0][0] <= height:
                missing.popleft()
            if not missing or now_us - missing[0][1] <= self._times.answer_us:
                candidacy.is_current = has_caught_up = True
        return has_caught_up
