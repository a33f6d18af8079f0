"""Adds verbs to a running simulation, and reports their outcomes.

The dispatcher treats them like those of a file. So the scenario with a last workload
``Verbs(steps=...)`` of the added verbs, in the order of their times, has the same digest.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import msgspec

from chainsim.checks.results import outcome_of
from chainsim.runs.setup import Setup
from chainsim.simulation.dispatch.steps import Step
from chainsim.trace import records
from nodes.ledger.receipts import Receipt
from scenarios.plan.submissions import context_of
from scenarios.typed_verbs import amounts_of, plain_verb
from scenarios.verbs.outcome import MAY_LAPSE, VerbOutcome, judge
from scenarios.verbs.spec import PlannedVerb, Verb, VerbError
from scenarios.workload.base import Submission
from scenarios.workload.verbs import planner_after


class NeedsNewPlan(VerbError):
    """Only a new simulation that has the verb in its plan can run it."""


class SentVerb(msgspec.Struct):
    """A verb that was added to a simulation."""

    submissions: list[Submission]
    on_done: Callable[[VerbOutcome], None] | None
    receipts: list[Receipt | None] = []
    """The results that the clients have so far; None for a request that its client gave up."""
    answers: list[records.Final | records.Refused | None] = []
    """The clients' records of those results."""
    outcome: VerbOutcome | None = None
    """None until every transaction has ended."""


class LiveVerbs:
    """The verbs that are added to one simulation."""

    def __init__(self, simulation: Setup) -> None:
        self._simulation: Final = simulation
        context = context_of(simulation.scenario, simulation.genesis, simulation.keys)
        self._planner: Final = planner_after(context, len(context.workloads))
        self._amounts: Final = amounts_of(self._planner.names)
        self._pending: Final[dict[PlannedVerb | None, SentVerb]] = {}
        self._settlements: Final[dict[tuple[str, int, int], Receipt]] = {}
        """By sender, request number and height. A reply doesn't say what they delivered."""
        simulation.world.recorder.subscribe(records.Executed, self._on_executed)
        simulation.world.dispatch.on_verb_answer = self._on_answer

    def plain(self, verb: Verb) -> Verb:
        """A typed verb in the form to add and to save. Raises ``VerbError``."""
        return plain_verb(self._amounts, verb)

    def add(self, verb: Verb, on_done: Callable[[VerbOutcome], None] | None = None) -> SentVerb:
        """Schedule a ``plain`` verb whose ``at`` is in the future. Raises ``VerbError``."""
        assert verb.at is not None
        assert verb.wait is False, "the order of the plan is fixed before the run"
        world, client_of = self._simulation.world, self._simulation.nodes.client_of
        sent = SentVerb(self._planner.plan(verb), on_done)
        for submission in sent.submissions:
            if client_of(submission.party) not in world.network.hosts:
                raise NeedsNewPlan("", f'"{submission.party}" has no client in this run')
            if submission.type == "VAULT_ATTEST" and any(
                step.verb and step.type == submission.type and step.at_us >= verb.at
                for step in self._simulation.plan
            ):
                raise NeedsNewPlan("", "a later attestation must cover this metal too")
        for submission in sent.submissions:
            self._simulation.nodes.supply_keys(submission)
            world.dispatch.add(Step(client_of(submission.party), submission))
        self._pending[sent.submissions[0].verb] = sent
        return sent

    def follow(self, workload: int) -> list[SentVerb]:
        """Follow the verbs of a workload, in the order of their times. They must have
        ``wait = false``, and the run must not have begun."""
        verbs: dict[PlannedVerb | None, SentVerb] = {}
        for submission in self._simulation.plan:
            if submission.workload == workload:
                verbs.setdefault(submission.verb, SentVerb([], None)).submissions.append(submission)
        self._pending.update(verbs)
        return [
            verbs[verb] for verb in sorted(filter(None, verbs), key=lambda verb: verb.spec.at or 0)
        ]

    def _on_executed(self, record: records.Executed) -> None:
        if not self._pending or record.block is None:
            return
        for receipt in record.block.receipts:
            if receipt.type in MAY_LAPSE:
                key = receipt.client, receipt.number, receipt.height
                self._settlements.setdefault(key, receipt)

    def _on_answer(self, step: Step) -> None:
        sent = self._pending.get(step.plan.verb)
        if sent is None:  # a verb of the scenario itself
            return
        sent.answers.append(step.answer)
        sent.receipts.append(self._receipt(step))
        if len(sent.receipts) == len(sent.submissions):
            del self._pending[step.plan.verb]
            sent.outcome = judge(sent.receipts)
            if sent.on_done:
                sent.on_done(sent.outcome)

    def _receipt(self, step: Step) -> Receipt | None:
        answer, party = step.answer, step.plan.party
        if not isinstance(answer, records.Final) or (reply := outcome_of(answer.result)) is None:
            return None
        return self._settlements.get((party, answer.number, reply.height)) or Receipt(
            reply.height,
            reply.index,
            party,
            answer.number,
            step.plan.type,
            reply.code,
            reply.detail,
        )
