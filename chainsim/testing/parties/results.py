"""Builds the ``Result`` of a simulated party's request from the simulation's records.

A test must get the same ``Result`` as a party on a real network. So this module puts the records
into the form that a real party's client keeps, and passes them to that client's code, ``outcomes``.

A request is one transaction, or a *verb*: an action such as ``pay``, whose transactions are its
*steps*. A *reference* is an idempotency key. A ``Stepper`` runs the simulation for the test.
"""

from msgspec.structs import replace

from chainsim.checks.results import Outcome, outcome_of
from chainsim.processes.deployed import outcomes
from chainsim.processes.deployed.intents import Intent, Result, is_conflict
from chainsim.runs.live_business.live_verbs import SentVerb
from chainsim.simulation.dispatch.verb_run import VerbRun
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.receipts import Refusals
from chainsim.support.text.verbs import remark, shortfall, stop_reason
from chainsim.testing.stepping.stepper import Stepper
from chainsim.trace import records
from nodes.ledger.conventions.currencies import Units
from nodes.ledger.store.kinds import REFERENCE
from nodes.ledger.transactions import decode
from nodes.ledger.values.receipts import Receipt
from scenarios.verbs.outcome import VerbOutcome
from scenarios.workload import Submission


def intent_of(stepper: Stepper, operation: bytes, relative: tuple[str, ...] = ()) -> Intent:
    """Builds the ``Intent`` of an encoded transaction: the record that a real party keeps of it.
    ``relative`` names the fields that were given as times from now."""
    transaction = decode(operation)  # None if the test sent malformed bytes on purpose
    reference = "" if transaction is None else transaction.reference or ""
    chain = stepper.simulation.genesis.hash.hex()
    return Intent(0, chain, operation, reference, on_ledger=True, relative=relative)


def transaction_result(stepper: Stepper, intent: Intent, answer: records.Final | Result) -> Result:
    """The complete result of a transaction, with its type and reference. ``answer`` is the reply
    that the client accepted or, if there is none, a ``Result`` with what is known so far."""
    result = answer if isinstance(answer, Result) else _result_from_reply(stepper, intent, answer)
    return outcomes.named(replace(result, reference=intent.reference), decode(intent.operation))


def _result_from_reply(stepper: Stepper, intent: Intent, reply: records.Final) -> Result:
    """Converts the trace's record of a reply that a client accepted."""
    outcome = outcome_of(reply.result)
    if outcome is None:  # only Byzantine validators send such a reply
        return Result(number=reply.number, detail="the reply is unreadable")
    result = outcomes.final_result(intent, reply.number, outcome)
    # If the reference was used before, a real client asks the validators for that transaction.
    # Here, the ledger of the validator with the longest chain gives the answer.
    if is_conflict(result) and (validator := stepper.most_advanced()):
        party = stepper.simulation.clients[reply.node]
        if first := validator.ledger.get(REFERENCE, party, intent.reference):
            earlier = stepper.history.transaction(party, first.number)
            result = outcomes.looked_up(intent, result, first, earlier)
    return replace(result, latency_us=reply.latency_us)


def _result_from_block(intent: Intent, receipt: Receipt | None) -> Result:
    """The result of a transaction that is in a block, though its client has no reply yet."""
    assert receipt is not None
    reply = Outcome(receipt.code, receipt.height, receipt.index, receipt.detail)
    return outcomes.final_result(intent, receipt.number, reply)


def completed(stepper: Stepper, result: Result, sent: Submission) -> Result:
    """Adds the value of a contract's call to the result of the transaction ``sent``. If the ledger
    refused that, rewords its reason for people: with formatted amounts, and the scenario's parties
    and roles."""
    if result.ok:
        return _with_value(stepper, result, sent.party)
    if not result.code or not result.detail:
        return result
    sent_by_test = (step for verb in stepper.recording.sent for step in verb.submissions)
    refusals = Refusals(stepper.simulation.scenario, (*stepper.simulation.plan, *sent_by_test))
    return replace(result, detail=refusals.readable(result.detail, sent))


def _with_value(stepper: Stepper, result: Result, party: str) -> Result:
    """A reply lacks the value that a contract returned, so this takes it from the receipt."""
    json = stepper.history.returned.get((party, result.number, result.height))
    if json is None:
        return result
    from chainsim.api.contract_view import program_named

    program = program_named(stepper.simulation.genesis, result.body["contract"])
    return replace(result, value=program.returned_value(result.body["method"], json))


def verb_result(stepper: Stepper, sent: SentVerb) -> Result:
    """The result of a verb that has ended: that of its deciding step, with the verb's own reference
    and any remark on how it went."""
    # A repeated verb is not executed again, so its outcome is that of the original.
    original = sent.original
    outcome, run = original.outcome, original.run
    assert outcome is not None
    assert run is not None
    units = scenario_units(stepper.simulation.scenario)
    result = _deciding_step_result(stepper, run, outcome, units)
    return replace(
        result,
        detail="; ".join(filter(None, (result.detail, remark(outcome, run.verb, units)))),
        reference=sent.verb.spec.reference or "",
        repeated=result.repeated or sent is not original,
    )


def _deciding_step_result(
    stepper: Stepper, run: VerbRun, outcome: VerbOutcome, units: Units
) -> Result:
    """The result of the step at which a verb succeeded or failed."""
    step = run.steps[outcome.position]
    intent = intent_of(stepper, step.operation or step.plan.operation)

    # The ledger refused nothing, but the verb was given up, or didn't change the validator set.
    if (run.stop or run.seat) and not outcome.ok:
        stopped = Result(code=outcome.code, detail=stop_reason(outcome, run.verb, step.plan))
        if run.verb.first:  # An earlier verb has its reference, so it has no transaction to name.
            return stopped
        return transaction_result(stepper, intent, stopped)

    # The step was needless, so nothing was sent.
    if outcome.position in run.skipped:
        return transaction_result(stepper, intent, Result(code=outcome.code))

    # The client gave the request up without a result from the ledger.
    if isinstance(step.answer, records.Refused):
        given_up = Result(number=step.answer.number or None, detail=step.answer.reason)
        return transaction_result(stepper, intent, given_up)

    answer = step.answer or _result_from_block(intent, step.receipt)
    result = transaction_result(stepper, intent, answer)
    # The transaction succeeded, but the verb did not achieve all that it asked for.
    if result.ok and not outcome.ok:
        detail = shortfall(outcome, run.verb, units) or "nothing was delivered"
        return replace(result, code=outcome.code or None, detail=detail)
    return completed(stepper, result, step.plan)
