"""The handles that a test gets when it sends a request for a simulated party, such as a bank.

A request takes simulated time, so its result is not known at once. The test keeps the handle, a
``Pending``, and later asks it whether the request is ``done``, and for its ``result``.

A request is either one transaction (``PendingTransaction``) or a *verb* (``PendingVerb``): an
action such as ``pay``, which sends all the transactions that it needs. A ``Stepper`` runs the
simulation for the test, and knows what has become of each request.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.processes.deployed.intents import Result
from chainsim.results.history.request_log import Ticket
from chainsim.support.text.hints import GivesHints
from chainsim.testing.false_passes.refusals import UnreadRefusals
from chainsim.testing.parties.results import (
    completed,
    intent_of,
    transaction_result,
    verb_result,
)
from chainsim.testing.stepping.stepper import Stepper
from chainsim.trace import records
from scenarios.values.client_ids import party_of
from scenarios.verbs.spec import CATCH_UP_US
from scenarios.workload import Submission


class Pending(GivesHints):
    """A handle on a transaction or verb that was sent. It is true once the request has succeeded.

    It stores no result, but looks it up on each access. So it stays valid if the test rewinds the
    simulation and runs it again.
    """

    def __init__(self, stepper: Stepper, text: str, due_us: int) -> None:
        self._stepper: Final = stepper
        self._text: Final = text
        self.due_us: Final = due_us
        """The earliest time at which the request's last transaction is sent."""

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
    """The handles of one call of ``Cluster.submit``; true only if all requests have succeeded. A
    plain tuple is true whenever it has items, so ``assert c.submit("a", "b")`` could never fail."""

    __slots__ = ()

    def __bool__(self) -> bool:
        return all(self)


class PendingTransaction(Pending):
    """The handle on one transaction.

    ``ticket`` is the serial number that the party's client gave the transaction. The encoded
    transaction (``operation``) could not identify it, since two equal payments have the same bytes.
    ``relative`` names its fields that were given as times from now, such as "+20s".
    """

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
        self._intent: Final = intent_of(stepper, operation, relative)

    @property
    def done(self) -> bool:
        was_given_up = bool(self._stepper.request(self._ticket).reason)
        return was_given_up or self._reply() is not None

    @property
    def result(self) -> Result:
        row = self._stepper.request(self._ticket)
        unanswered = Result(number=row.number or None, detail=row.reason)
        result = transaction_result(self._stepper, self._intent, self._reply() or unanswered)
        sent = Submission(0, party_of(row.client), result.type, self._intent.operation)
        return completed(self._stepper, result, sent)

    def _reply(self) -> records.Final | None:
        """The trace's record of the reply that the client accepted; None if there is none yet."""
        row = self._stepper.request(self._ticket)
        return self._stepper.history.answers.get((row.client, row.number))


class Unsent(Pending):
    """The handle on a transaction that was never sent, because an earlier transaction of the same
    batch got no result in time."""

    def __init__(self, stepper: Stepper, operation: bytes) -> None:
        super().__init__(stepper, "a transaction that was not sent", stepper.now_us)
        self._operation: Final = operation

    @property
    def done(self) -> bool:
        return True

    @property
    def result(self) -> Result:
        intent = intent_of(self._stepper, self._operation)
        return transaction_result(self._stepper, intent, Result())


class PendingVerb(Pending):
    """The handle on a verb. Create it right after sending the verb: it refers to the last one sent.

    ``refusals`` is told whether the test reads the result, because a refusal that the test never
    reads must fail the test.
    """

    def __init__(self, stepper: Stepper, refusals: UnreadRefusals) -> None:
        recording = stepper.recording
        sent = recording.sent[-1]
        due_us = sent.submissions[-1].at_us
        # The verb ``admit`` adds a validator, and gives it ``CATCH_UP_US`` to catch up, both before
        # and after the vote. The test must wait as long, or it would time out before the verb ends.
        if sent.verb.spec.admit:
            due_us += 2 * CATCH_UP_US
        super().__init__(stepper, str(recording.verbs[-1]), due_us)
        self._index: Final = len(recording.verbs) - 1
        """The verb's position among all verbs that the test has sent."""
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
        # The verb is still running. Describe it by its last transaction, without a code.
        number = self._stepper.request(self._ticket).number if self._ticket else None
        intent = intent_of(self._stepper, sent.original.submissions[-1].operation)
        result = transaction_result(self._stepper, intent, Result(number=number or None))
        return replace(result, reference=sent.verb.spec.reference or "")
