"""Handles for the requests that a test sends for a simulated party, such as a bank.

A request is one transaction, or a *verb*: an action such as ``pay``, which sends all the
transactions that it needs. Its handle looks the result up in the simulation (``Stepper``), and
gives it as the same ``Result`` that a party on a real network would get.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.checks.results import Outcome, outcome_of
from chainsim.processes.deployed import outcomes
from chainsim.processes.deployed.intents import Intent, Result, is_conflict
from chainsim.results.history.request_log import Ticket
from chainsim.runs.live_business.live_verbs import SentVerb
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.hints import GivesHints
from chainsim.support.text.receipts import Refusals
from chainsim.support.text.verbs import remark, shortfall, stop_reason
from chainsim.testing.false_passes.refusals import UnreadRefusals
from chainsim.testing.stepping.stepper import Stepper
from chainsim.trace import records
from nodes.ledger.store.kinds import REFERENCE
from nodes.ledger.transactions import decode
from nodes.ledger.values.receipts import Receipt
from scenarios.values.client_ids import party_of
from scenarios.verbs.spec import CATCH_UP_US
from scenarios.workload import Submission


def readable(stepper: Stepper, result: Result, sent: Submission) -> Result:
    """Rewords the detail of a refusal with formatted amounts and the scenario's parties and
    roles."""
    if result.ok or not result.code or not result.detail:
        return result
    added = (step for verb in stepper.recording.sent for step in verb.submissions)
    refusals = Refusals(stepper.simulation.scenario, (*stepper.simulation.plan, *added))
    return replace(result, detail=refusals.readable(result.detail, sent))


class Pending(GivesHints):
    """A handle on a transaction or verb that was sent. It looks its result up on each access, so it
    stays valid if the simulation is rewound and executed again."""

    def __init__(self, stepper: Stepper, text: str, due_us: int) -> None:
        self._stepper: Final = stepper
        self._text: Final = text
        self.due_us: Final = due_us
        """The earliest time at which its last transaction is sent."""

    def __str__(self) -> str:
        return self._text

    def __repr__(self) -> str:
        result = self.result
        return f"<{self}: {result.code or result.detail or 'no result yet'}>"

    def __bool__(self) -> bool:
        return self.result.ok

    @property
    def latency_us(self) -> int | None:
        """The time from sending the request to its result; None until then."""
        return self.result.latency_us

    @property
    def done(self) -> bool:
        """Whether the client has the result, or has given up."""
        raise NotImplementedError

    @property
    def result(self) -> Result:
        """The result so far; its ``code`` is None until it is final."""
        raise NotImplementedError


class SeveralPending(tuple[Pending, ...]):
    """The handles of one call of ``Cluster.submit``. A plain tuple would be true at once, so that
    ``assert c.submit("a", "b")`` could never fail."""

    __slots__ = ()

    def __bool__(self) -> bool:
        return all(self)


def _intent(stepper: Stepper, operation: bytes, relative: tuple[str, ...] = ()) -> Intent:
    """Builds an ``Intent``: the record that a party on a real network keeps of a request. The
    ``outcomes`` module, which is shared with real parties, needs one to build a ``Result``."""
    transaction = decode(operation)  # a test may submit a malformed ``Order`` on purpose
    reference = "" if transaction is None else transaction.reference or ""
    chain = stepper.simulation.genesis.hash.hex()
    return Intent(0, chain, operation, reference, on_ledger=True, relative=relative)


def _result(stepper: Stepper, intent: Intent, answer: records.Final | Result) -> Result:
    """Converts a client's answer to a ``Result`` with the transaction's type and reference."""
    result = answer if isinstance(answer, Result) else _result_from_record(stepper, intent, answer)
    return outcomes.named(replace(result, reference=intent.reference), decode(intent.operation))


def _result_from_record(stepper: Stepper, intent: Intent, final: records.Final) -> Result:
    """Converts the trace record of a reply that a client accepted to a ``Result``."""
    outcome = outcome_of(final.result)
    if outcome is None:  # only Byzantine validators send such a reply
        return Result(number=final.number, detail="the reply is unreadable")
    result = outcomes.final_result(intent, final.number, outcome)
    # A reference is an idempotency key. If it was used before, look up that earlier transaction.
    if is_conflict(result) and (validator := stepper.most_advanced()):
        party = stepper.simulation.clients[final.node]
        if first := validator.ledger.get(REFERENCE, party, intent.reference):
            earlier = stepper.history.transaction(party, first.number)
            result = outcomes.looked_up(intent, result, first, earlier)
    return replace(result, latency_us=final.latency_us)


class PendingTransaction(Pending):
    """One transaction. It is identified by the ticket that its client gave it, and not by its
    bytes, which two equal payments share."""

    def __init__(
        self,
        stepper: Stepper,
        text: str,
        ticket: Ticket,
        operation: bytes,
        relative: tuple[str, ...] = (),
    ) -> None:
        super().__init__(stepper, text, stepper.now_us)
        self._ticket: Final = ticket
        self._sent: Final = _intent(stepper, operation, relative)

    @property
    def done(self) -> bool:
        return self._answer() is not None or bool(self._stepper.request(self._ticket).reason)

    @property
    def result(self) -> Result:
        row = self._stepper.request(self._ticket)
        unanswered = Result(number=row.number or None, detail=row.reason)
        result = _result(self._stepper, self._sent, self._answer() or unanswered)
        sent = Submission(0, party_of(row.client), result.type, self._sent.operation)
        return readable(self._stepper, result, sent)

    def _answer(self) -> records.Final | None:
        row = self._stepper.request(self._ticket)
        return self._stepper.history.answers.get((row.client, row.number))


class Unsent(Pending):
    """A transaction of a batch that was not sent, because an earlier one got no result in time."""

    def __init__(self, stepper: Stepper, operation: bytes) -> None:
        super().__init__(stepper, "a transaction that was not sent", stepper.now_us)
        self._operation: Final = operation

    @property
    def done(self) -> bool:
        return True

    @property
    def result(self) -> Result:
        return _result(self._stepper, _intent(self._stepper, self._operation), Result())


class PendingVerb(Pending):
    """The verb that the test sent last. Its result is that of the transaction that decided it."""

    def __init__(self, stepper: Stepper, refusals: UnreadRefusals) -> None:
        recording = stepper.recording
        sent = recording.sent[-1]
        due_us = sent.submissions[-1].at_us
        # ``admit`` adds a validator, which gets ``CATCH_UP_US`` to catch up. Wait at least as long,
        # so that the test sees the verb's own failure and not a time-out.
        if sent.verb.spec.admit:
            due_us += 2 * CATCH_UP_US  # before the vote, and after it
        super().__init__(stepper, str(recording.verbs[-1]), due_us)
        self._index: Final = len(recording.verbs) - 1
        self._refusals: Final = refusals
        refusals.note_sent(self._index)
        self._ticket: Ticket | None = None
        # A verb of a single transaction can show its request number before it has a result.
        if len(sent.submissions) == 1 and sent.run and sent.run.steps[0].state == "sent":
            self._ticket = stepper.last_ticket(sent.submissions[0].party)

    @property
    def done(self) -> bool:
        return self._stepper.recording.sent[self._index].outcome is not None

    @property
    def result(self) -> Result:
        sent = self._stepper.recording.sent[self._index]
        if sent.outcome is not None:
            return self._refusals.watched(self._index, verb_result(self._stepper, sent))
        number = self._stepper.request(self._ticket).number if self._ticket else None
        intent = _intent(self._stepper, sent.original.submissions[-1].operation)
        result = _result(self._stepper, intent, Result(number=number or None))
        return replace(result, reference=sent.verb.spec.reference or "")


def verb_result(stepper: Stepper, sent: SentVerb) -> Result:
    """The result of a verb that has an outcome."""
    # A repeated verb is not executed again, so its outcome is that of the original.
    original = sent.original
    outcome, run = original.outcome, original.run
    assert outcome is not None
    assert run is not None
    step, units = run.steps[outcome.position], scenario_units(stepper.simulation.scenario)
    intent = _intent(stepper, step.operation or step.plan.operation)
    if (run.stop or run.seat) and not outcome.ok:
        # The verb gave up, or could not change the validator set.
        reason = stop_reason(outcome, run.verb, step.plan)
        result = Result(code=outcome.code, detail=reason)
        if not run.verb.first:
            result = _result(stepper, intent, result)
    elif outcome.position in run.skipped:  # The verb had nothing to send.
        result = _result(stepper, intent, Result(code=outcome.code))
    elif isinstance(step.answer, records.Refused):
        # The client gave the request up without a result from the ledger.
        lost = Result(number=step.answer.number or None, detail=step.answer.reason)
        result = _result(stepper, intent, lost)
    else:
        result = _result(stepper, intent, step.answer or _result_from_block(intent, step.receipt))
        if result.ok and not outcome.ok:
            # The transaction succeeded, but the verb did not achieve all that it asked for.
            detail = shortfall(outcome, run.verb, units) or "nothing was delivered"
            result = replace(result, code=outcome.code or None, detail=detail)
        else:
            result = readable(stepper, result, step.plan)
    return replace(
        result,
        detail="; ".join(filter(None, (result.detail, remark(outcome, run.verb, units)))),
        reference=sent.verb.spec.reference or "",
        repeated=result.repeated or sent is not original,
    )


def _result_from_block(intent: Intent, receipt: Receipt | None) -> Result:
    """The result of a transaction that is in a block, though its client has no reply yet."""
    assert receipt is not None
    reply = Outcome(receipt.code, receipt.height, receipt.index, receipt.detail)
    return outcomes.final_result(intent, receipt.number, reply)
