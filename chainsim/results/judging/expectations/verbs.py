"""Compares the outcome of each verb with what its scenario expects, and words any failure.

A *verb* is an action such as ``pay`` or ``issue``, which sends all the transactions (*steps*) that
it needs. It must succeed, unless it has an ``expect_code``. Each verb gets one ``ExpectationLine``
in the run's report: met, not met, or *unjudged* if the run ended too early to tell.

A *move* is the verb that takes an investor's holdings to another custodian. What stays in the old
accounts is a ``Leftover``, and what is paid into them afterwards a ``LateCredit``.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.judging.expectations.facts import NOT_DUE, Facts, line, unjudged
from chainsim.results.tables.requests.overtakes import LateCredit
from chainsim.results.tables.requests.queued_verbs import QueuedVerbs
from chainsim.results.tables.requests.verbs import Verbs, plans_of
from chainsim.results.values.checks import RootCause, StepResult
from chainsim.results.values.summary import IGNORED, ExpectationLine
from chainsim.results.wording.branches import scope
from chainsim.results.wording.changes import lack_of_funds_clause, move_name
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.moments import Clock, clock_of
from chainsim.support.text.receipts import Refusals
from chainsim.support.text.refusals import limit_in, refusal
from chainsim.support.text.remarks import Remark
from chainsim.support.text.verbs import (
    shortfall,
    stop_reason,
    unfinished_change,
    unsettled_reason,
    verb_remarks,
    with_unit,
)
from nodes.client import KEY_REPLACED
from nodes.ledger.compliance.limits import limit_lapses
from nodes.ledger.conventions.currencies import Units
from nodes.ledger.values.codes import E_DEADLINE, OK
from nodes.ledger.values.receipts import EPOCH_CHANGES
from scenarios.derived_facts import ends_before_plan
from scenarios.schema import Scenario
from scenarios.verbs.outcome import VerbOutcome
from scenarios.verbs.spec import ANY_CODE, Leftover, PlannedVerb


def outcomes(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields the verdict on each verb, as an ``ExpectationLine``."""
    if facts.requests is None or not (verbs := Verbs(facts.requests)).steps:
        return
    receipts = {(receipt.client, receipt.number): receipt for receipt in facts.results()}
    details = Refusals(scenario, (step for step, _ in facts.submissions if step.verb))
    units, clock = scenario_units(scenario), clock_of(scenario)
    has_queued = any(verb.spec.queue for verb in verbs.steps)
    queued = QueuedVerbs(facts.results() if has_queued else ())
    late_credits = defaultdict[PlannedVerb | None, list[LateCredit]](list)
    for credit in facts.roots.overtakes.credits:
        late_credits[credit.row.plan.verb if credit.row.plan else None].append(credit)
    for verb, rows in verbs.steps.items():
        # A verb that repeats an earlier one (same idempotency key) shares that one's outcome.
        judged = verb.first if verb.first and not verb.is_conflict else verb
        outcome = queued.completed(judged, verbs.outcome(judged, receipts))
        outcome = replace(outcome, leftovers=tuple(_remaining_leftovers(outcome.leftovers, facts)))
        wanted = _expected_code(verb, outcome)
        row = verbs.steps[judged][outcome.position]
        code, why = _code_and_reason(outcome, judged, row, details, units, clock)
        # The root cause of a failure may be an earlier move, or a party's absence.
        root = facts.roots.of(row)
        if root.move and not outcome.ok:
            why = lack_of_funds_clause(root.move, clock.at(root.move.at_us))
        notes = [*verb_remarks(outcome, judged, units), *_warnings(late_credits[verb], units)]
        covered = "; ".join(note.text for note in notes)
        if not outcome.ok:
            why, covered = "; ".join(filter(None, (why, covered))), ""
        if not (outcome.code or outcome.receipt) and verb.spec.admit in facts.requests.candidates:
            why = f"{verb.spec.admit} was still a candidate, whose seat had not been voted"
        got = _got_text(code, why, outcome, verb, root, facts)
        text, place = with_unit(verb.spec, units), verb.spec.origin or plans_of(rows)[0].path
        result = line(f"{text} ({place})", wanted in (outcome.code, IGNORED), wanted, got, covered)
        result = replace(result, remarks=tuple(notes) or UNSET)
        result = _unjudged_if_too_early(result, verb, outcome, row, rows[0].due_us, scenario, facts)
        if not result.ok:
            ending = StepResult(text, place, code, _outcome_phrase(outcome, wanted), why)
            clause = f"{scope(facts.fork)}, {_clause(ending)}" if facts.fork else _clause(ending)
            cause = result.root_cause if outcome.ok else root
            result = replace(result, clause=clause, step=ending, root_cause=cause)
        elif result.asked and wanted != OK:
            # The expected refusal occurred, but it may hide another failure within the same move.
            other = verbs.other_ending(judged, receipts, wanted)
            if other is not None:
                result = _with_other_ending(result, *other, text, place, facts)
        yield result


def _expected_code(verb: PlannedVerb, outcome: VerbOutcome) -> str:
    wanted = verb.spec.expect_code or OK
    if wanted == ANY_CODE:
        return OK if outcome.ok else IGNORED
    return outcome.code if wanted == E_DEADLINE and outcome.is_given_up else wanted


def _got_text(
    code: str, why: str, outcome: VerbOutcome, verb: PlannedVerb, root: RootCause, facts: Facts
) -> str:
    # After a fork, the step may have executed on another branch, so name the judged branch.
    got = f"{code} {scope(facts.fork)}" if facts.fork and not outcome.code else code
    got += f" ({why})" if why else ""
    if not outcome.ok and root.kind == "absent":
        got += f", after {root.party} had become absent"
    if outcome.code not in ("", OK) and verb.spec.expect_code is None:
        got += f'; if that is intended, add expect_code = "{outcome.code}"'
    return got


def _unjudged_if_too_early(
    result: ExpectationLine,
    verb: PlannedVerb,
    outcome: VerbOutcome,
    row: RequestRow,
    due_us: int,
    scenario: Scenario,
    facts: Facts,
) -> ExpectationLine:
    """Returns the line as unjudged if the deciding step, ``row``, had no time for its result."""
    assert facts.requests is not None
    step, now_us = plans_of([row])[0], facts.requests.end_us
    is_open = not outcome.code and outcome.receipt is None
    # A change of the validator set has its last receipt before it takes effect.
    is_unfinished = is_open or (not outcome.code and verb.is_governance)
    # A scenario that was saved from a run in progress ends before its plan does
    # (`ends_before_plan`). A missing result is then excused if the step lies after the end, or if a
    # user has changed the run by hand (`changed_by_hand`).
    may_be_open = step.at_us > scenario.duration or scenario.expect.changed_by_hand
    # A user may also quit, or rewind the run, before a verb typed into it has a result.
    is_abandoned = facts.interrupted and _expected_code(verb, outcome) == IGNORED
    if is_open and (is_abandoned or (ends_before_plan(scenario) and may_be_open)):
        return unjudged(result, "the run ends before its result")
    if is_unfinished and not result.ok and facts.is_under_way(row):
        return unjudged(result, NOT_DUE if row.offered_us is None else "under way")
    if due_us > now_us or (is_open and step.at_us > now_us):
        return facts.unless_early(result)
    return result


def _warnings(credits_: Iterable[LateCredit], units: Units) -> Iterator[Remark]:
    """Yields a remark for each amount that was paid into an old account after a move."""
    for credit in credits_:
        amount, move = units.text(credit.amount, credit.asset), credit.move
        text = f"{amount} went to the old account {move.account}, after {move_name(move)}"
        yield Remark("old-account", text)


def _remaining_leftovers(leftovers: Iterable[Leftover], facts: Facts) -> Iterator[Leftover]:
    """Yields what a move left behind and is still there. An amount that was reserved for a trade
    is gone once that trade has settled."""
    for left in leftovers:
        if left.kind != "reserved":
            yield left
            continue
        holding = left.account, left.asset
        amount = sum(facts.balance(*holding, part) for part in ("free", "reserved", "frozen"))
        for credit in facts.roots.overtakes.credits:
            if (credit.move.account, credit.asset) == holding:
                amount -= credit.amount
        if amount > 0:
            yield replace(left, amount=min(left.amount, amount))


def _with_other_ending(
    result: ExpectationLine, row: RequestRow, code: str, text: str, place: str, facts: Facts
) -> ExpectationLine:
    """Returns the line, as unmet, for a move that was refused as expected, but whose request
    ``row`` also failed with another ``code``."""
    assert row.plan
    assert row.plan.lane
    if not code and facts.is_under_way(row):
        return unjudged(result, "under way")
    why = refusal(code) if code else f"a request of {row.plan.party} was not executed"
    predicate = f"also failed for {row.plan.lane.customer}"
    ending = StepResult(text, place, code or "no result", predicate, why)
    got = f"{result.got}; it {predicate} ({ending.code})"
    return replace(result, ok=False, got=got, clause=_clause(ending), step=ending)


def _clause(ending: StepResult) -> str:
    return f'the step "{ending.text}" {ending.fate()} ({ending.code}; {ending.source})'


def _outcome_phrase(outcome: VerbOutcome, wanted: str) -> str:
    """Words an unexpected outcome as the rest of a sentence: "(the step) did not finish"."""
    words = "succeeded" if outcome.ok else "failed" if outcome.code else "did not finish"
    if wanted != OK:
        words = f"was meant to fail with {wanted}, but {words}"
        if outcome.code and not outcome.ok:
            words += " differently"
    return words


def _code_and_reason(
    outcome: VerbOutcome,
    verb: PlannedVerb,
    row: RequestRow,
    details: Refusals,
    units: Units,
    clock: Clock,
) -> tuple[str, str]:
    """Returns the outcome's code as it is shown, and the reason if the verb failed."""
    code, reason, step = outcome.code, "", row.plan
    assert step is not None
    if outcome.ok:
        return OK, ""
    if outcome.fate:
        code, reason = code or "no result", unsettled_reason(outcome.fate)
    elif outcome.receipt is None and row.reason == KEY_REPLACED:
        code, reason = KEY_REPLACED, f"the key of {step.party} had been replaced"
    elif outcome.receipt is None and code:
        reason = stop_reason(outcome, verb, step)
    elif outcome.receipt is None and step.type in EPOCH_CHANGES:
        code, reason = "no result", _last_progress(row, clock)
    elif outcome.receipt is None:
        code, reason = "no result", f"a request of {step.party} was not executed"
    elif not code and verb.is_governance:
        code, reason = "no result", unfinished_change(verb)
    elif not code:
        code = "no delivery"
    elif outcome.delivered is not None:
        reason = shortfall(outcome, verb, units)
    elif outcome.receipt.code == OK:
        # The ledger accepted the last transaction, but the order lapsed, as at a limit on holders.
        lapses = limit_lapses(outcome.receipt.data).values()
        detail = next((lapse.detail for lapse in lapses if lapse.code == code), "")
        why = refusal(code, details.readable(detail, step) if detail else "", limit_in(detail))
        reason = f"nothing was delivered, since {why}"
    else:
        reason = refusal(code, details.readable(outcome.detail, step), limit_in(outcome.detail))
    return code, reason


def _last_progress(row: RequestRow, clock: Clock) -> str:
    """Says how far a request without a result got. It doesn't guess why it got no further."""
    if row.batch and row.batch.executed_us is not None:
        return f"it was executed at {clock.time(row.batch.executed_us)}, but not confirmed"
    if row.sent_us is not None:
        return f"it was sent at {clock.time(row.sent_us)}, but no block with it was executed"
    if row.offered_us is not None:
        return f"{row.client} had it from {clock.time(row.offered_us)}, but never sent it"
    return "it was never sent"
