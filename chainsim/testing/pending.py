"""A request of a simulated party, and its result in the form that a deployed party reports."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.checks.results import outcome_of
from chainsim.processes.deployed import outcomes
from chainsim.processes.deployed.intents import Intent, Result, is_conflict
from chainsim.results.transactions.request_log import Ticket
from chainsim.testing.stepper import Stepper
from chainsim.text.receipts import Refusals
from chainsim.trace import records
from nodes.ledger.kinds import REFERENCE
from nodes.ledger.transactions import decode
from scenarios.workload import Submission


def readable(stepper: Stepper, result: Result, sent: Submission) -> Result:
    """A result whose detail has real amounts, and the scenario's own parties and roles."""
    if result.ok or not result.code or not result.detail:
        return result
    added = (step for verb in stepper.recording.sent for step in verb.submissions)
    refusals = Refusals(stepper.simulation.scenario, (*stepper.simulation.plan, *added))
    return replace(result, detail=refusals.readable(result.detail, sent))


class Pending:
    """A transaction or a verb that was sent. It stays valid when the run is executed again."""

    def __init__(self, stepper: Stepper, text: str, due_us: int) -> None:
        self._stepper: Final = stepper
        self._text: Final = text
        self.due_us: Final = due_us
        """The earliest time at which its last transaction is sent."""

    def __str__(self) -> str:
        return self._text

    @property
    def done(self) -> bool:
        """Whether the client has the result, or has given up."""
        raise NotImplementedError

    @property
    def result(self) -> Result:
        """The result so far; its ``code`` is None until it is final."""
        raise NotImplementedError

    def _intent(self, operation: bytes, relative: tuple[str, ...] = ()) -> Intent:
        transaction = decode(operation)
        assert transaction is not None
        chain, reference = self._stepper.simulation.genesis.hash.hex(), transaction.reference or ""
        return Intent(0, chain, operation, reference, on_ledger=True, relative=relative)

    def _result(self, intent: Intent, answer: records.Final | Result) -> Result:
        result = answer if isinstance(answer, Result) else self._final(intent, answer)
        return outcomes.named(replace(result, reference=intent.reference), decode(intent.operation))

    def _final(self, intent: Intent, final: records.Final) -> Result:
        outcome = outcome_of(final.result)
        if outcome is None:  # only Byzantine validators send such a reply
            return Result(number=final.number, detail="the reply is unreadable")
        result = outcomes.final_result(intent, final.number, outcome)
        if is_conflict(result) and (validator := self._stepper.most_advanced()):
            party = self._stepper.simulation.clients[final.node]
            if first := validator.ledger.get(REFERENCE, party, intent.reference):
                earlier = self._stepper.history.transaction(party, first.number)
                result = outcomes.looked_up(intent, result, first, earlier)
        return replace(result, latency_us=final.latency_us)


class PendingTransaction(Pending):
    """One transaction. Its ticket identifies it, because equal payments have equal bytes."""

    def __init__(
        self,
        stepper: Stepper,
        text: str,
        ticket: Ticket,
        operation: bytes,
        relative: tuple[str, ...],
    ) -> None:
        super().__init__(stepper, text, stepper.now_us)
        self._ticket: Final = ticket
        self._sent: Final = self._intent(operation, relative)

    @property
    def done(self) -> bool:
        return self._answer() is not None or bool(self._stepper.request(self._ticket).reason)

    @property
    def result(self) -> Result:
        row = self._stepper.request(self._ticket)
        unanswered = Result(number=row.number or None, detail=row.reason)
        result = self._result(self._sent, self._answer() or unanswered)
        sent = Submission(0, row.client.removesuffix(".desk"), result.type, self._sent.operation)
        return readable(self._stepper, result, sent)

    def _answer(self) -> records.Final | None:
        row = self._stepper.request(self._ticket)
        return self._stepper.history.answers.get((row.client, row.number))


class PendingVerb(Pending):
    """The verb that was added last. Its result is that of the transaction that decided it."""

    def __init__(self, stepper: Stepper) -> None:
        recording = stepper.recording
        sent = recording.sent[-1]
        super().__init__(stepper, str(recording.verbs[-1]), sent.submissions[-1].at_us)
        self._index: Final = len(recording.verbs) - 1
        self._ticket: Ticket | None = None
        if len(sent.submissions) == 1 and self.due_us == stepper.now_us:
            self._ticket = stepper.last_ticket(sent.submissions[0].party)

    @property
    def done(self) -> bool:
        return self._stepper.recording.sent[self._index].outcome is not None

    @property
    def result(self) -> Result:
        sent = self._stepper.recording.sent[self._index]
        if sent.outcome is None:
            number = self._stepper.request(self._ticket).number if self._ticket else None
            intent = self._intent(sent.submissions[-1].operation)
            return self._result(intent, Result(number=number or None))
        intent = self._intent(sent.submissions[sent.outcome.position].operation)
        answer = sent.answers[sent.outcome.position]
        assert answer is not None
        if isinstance(answer, records.Refused):
            return self._result(intent, Result(number=answer.number or None, detail=answer.reason))
        result = self._result(intent, answer)
        if result.ok and not sent.outcome.ok:
            return replace(result, code=sent.outcome.code or None, detail="nothing was delivered")
        return readable(self._stepper, result, sent.submissions[sent.outcome.position])
