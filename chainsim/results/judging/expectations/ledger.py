"""Judges the expectations about what the ledger did: obligations, receipts, steps and refusals.

A scenario states its expectations in the table ``[expect]``, and ``facts`` says what happened in
the run. Each function yields its verdicts as ``ExpectationLine``s. If a run is judged before its
end, ``facts.unless_early`` turns a failure into "not judged", because the rest might still meet it.

An *obligation* is a settlement that is owed, such as a coupon. A *step* is a planned transaction;
it is *held* while it waits for earlier ones.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

import msgspec

from chainsim.results.history.request_log import RequestRow
from chainsim.results.judging.expectations import coverage
from chainsim.results.judging.expectations.facts import Facts, line
from chainsim.results.judging.refusals import refused_steps
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.obligations import BREACHES
from chainsim.results.values.summary import ExpectationLine, Shown
from chainsim.results.wording import settlements as wording
from chainsim.support.text.moments import clock_of
from chainsim.support.text.quantities import plural
from chainsim.support.text.receipts import Refusals
from consensus.declaring.lookup import is_external
from nodes.client import KEY_REPLACED
from nodes.ledger.transactions import TYPES
from nodes.ledger.values.codes import E_CALENDAR, OK
from scenarios.errors import did_you_mean
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import ExpectReceipts
from scenarios.workload import Submission
from scenarios.workload.script import Script

_HELD: Final = "was held for earlier steps; wait = false sends it at its time"


def obligations(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Judges ``expect.obligations``. ``on-time`` also covers the settlements that are only
    requested, such as transfers."""
    if wanted := scenario.expect.obligations:
        owed = facts.obligations
        missed, got = owed.count("unpaid", "failed"), wording.counts(owed) or "none due"
        covered, others = coverage.of_obligations(scenario, facts), coverage.other_breaches(facts)
        if wanted == "on-time":
            missed += owed.count("late") + bool(others)
            covered = coverage.of_figure(coverage.ALL_SETTLEMENTS, scenario, facts)
            got = _describe_breaches(scenario, facts) or got
        else:
            if lost := owed.never_binding:  # planned, but never agreed on the ledger
                missed -= lost
                got += f"; {lost:,} never became binding, which only on-time forbids"
            if others:
                got += f"; {others}, which only on-time forbids"
        yield line("obligations", not missed, wanted, got, covered)


def _describe_breaches(scenario: Scenario, facts: Facts) -> str:
    """Counts the settlements that ``on-time`` forbids, and names the one that was due first.
    Returns "" if there are none."""
    rows = [row for row in facts.settlements if row.outcome in ("unpaid", "failed", "late")]
    if not rows:
        return ""
    counts = Counter[str]()
    for row in rows:
        counts[row.outcome] += len(row.amounts)
    missed = ", ".join(f"{counts[outcome]:,} {outcome}" for outcome in BREACHES if counts[outcome])
    first = min(rows, key=_due_us)
    account = min(first.amounts)
    value = first.value(account)
    what = "an unknown amount"
    if value is not None:
        what = wording.format_amount(facts.money, value, first.asset)
    payer, payee = first.sides(account)
    for word, side in (("from", payer), ("to", payee)):
        if side:  # A mint has no payer, and a burn no payee.
            what += f" {word} {side}"
    when = "planned for" if first.due.at_us is None else "due"
    time = clock_of(scenario).at(_due_us(first))
    return f"{missed}; first: {first.kind} of {what}, {when} {time}"


def _due_us(row: Movement) -> int:
    """When a settlement was due or, without a deadline, planned."""
    return row.due.at_us or row.plan.start_us or 0


def receipts(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Judges each ``[[expect.receipts]]``, a bound on the number of receipts with a type and code.

    An external protocol is allowed to decide a request twice, so only the first receipt counts.
    Other protocols should filter duplicates, so their receipts all count, and can be bounded.
    """
    if not scenario.expect.receipts:
        return
    may_repeat = is_external(scenario.consensus.protocol)
    decided = facts.results() if may_repeat else facts.receipts
    counts = Counter((receipt.type, receipt.client, receipt.code) for receipt in decided)
    senders = {sender for _, sender, _ in counts}
    senders.update(facts.parties, (step.party for step, _ in facts.submissions))
    for wanted in scenario.expect.receipts:
        by_code = Counter[str]()
        for (type_name, sender, code), count in counts.items():
            if type_name == wanted.tx and wanted.sender in (None, sender):
                by_code[code] += count
        count, why = by_code[wanted.code], ""
        ok = _is_within(wanted, count)
        held = () if ok else _held_steps(scenario, facts)
        if wanted.sender is not None and wanted.sender not in senders:
            hint = did_you_mean(wanted.sender, filter(None, senders))
            ok, why = False, f' (unknown sender "{wanted.sender}"{hint})'
        elif any(step.type == wanted.tx and wanted.sender in (None, step.party) for step in held):
            why = f" (such a step {_HELD})"
        of_sender = f" of {wanted.sender}" if wanted.sender is not None else ""
        verdict = line(
            f"receipts {wanted.tx} {wanted.code}{of_sender}",
            ok,
            expected_receipts_text(wanted, separator=""),
            f"{count}{why}",
            plural(by_code.total(), f"{wanted.tx} receipt") + of_sender,
            Shown(expected_receipts_text(wanted), f"{count:,}{why}"),
        )
        # ``ahead`` has the transaction types that are still planned. Any other name in it is that
        # of a fault, which may send transactions of any type.
        may_follow = any(name == wanted.tx or name not in TYPES.values() for name in facts.ahead)
        is_short = count < (wanted.count or wanted.min or 0)
        yield facts.unless_early(verdict) if is_short and may_follow else verdict


def _held_steps(scenario: Scenario, facts: Facts) -> Iterator[Submission]:
    """The steps of scripts that were due, but had to wait before their clients got them."""
    if not facts.requests:
        return
    for row in facts.requests.rows:
        if row.plan and _is_scripted(scenario, row) and row.offered_us != row.due_us:
            yield row.plan


def _is_within(wanted: ExpectReceipts, count: int) -> bool:
    if wanted.count is not None:
        return count == wanted.count
    return (wanted.min or 0) <= count and (wanted.max is None or count <= wanted.max)


def expected_receipts_text(wanted: ExpectReceipts, separator: str = ",") -> str:
    """The expected number of receipts, as text with a ``separator`` of thousands."""
    if wanted.count is not None:
        return f"{wanted.count:{separator}}"
    bounds = [("at least", wanted.min), ("at most", wanted.max)]
    return ", ".join(f"{words} {bound:{separator}}" for words, bound in bounds if bound is not None)


def steps(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a line for each step with an ``expect_code``, comparing that with its receipt."""
    asked = {
        (s.party, number): s for s, number in facts.submissions if s.expect_code and not s.verb
    }
    if not asked:
        return
    receipt_of = {
        key: receipt
        for receipt in facts.results()
        if (key := (receipt.client, receipt.number)) in asked
    }
    details = Refusals(scenario, ())
    held = {step.path for step in _held_steps(scenario, facts)}
    planned = facts.requests.planned if facts.requests else ()
    # Key each request by its number. One that was never sent has none, so use minus its ticket.
    rows = {(row.plan.party, row.number or -row.ticket): row for row in planned if row.plan}
    for key, submission in asked.items():
        receipt = receipt_of.get(key)
        got = receipt.code if receipt else "no receipt"
        if receipt and got == E_CALENDAR != submission.expect_code:
            got += f" ({receipt.detail})"  # the scenario is incomplete: say what to add
        elif receipt and receipt.detail and got != submission.expect_code:
            remedy = details.upgrade(receipt.detail, submission)
            if remedy := remedy or details.of_roles(receipt.detail, submission):
                got += f" ({remedy})"
        if got != submission.expect_code and submission.path in held:
            got += f" (the step {_HELD})"
        name = f"{submission.path} {submission.type} of {submission.party}"
        verdict = line(name, got == submission.expect_code, submission.expect_code, got, "")
        state = facts.requests.outcome(rows[key]) if key in rows and facts.requests else None
        is_open = state in ("open", "held") and receipt is None
        if state == "not-due" or (is_open and facts.is_under_way(rows[key])):
            verdict = facts.unless_early(verdict)
        elif key in rows and not verdict.ok and got != OK:
            verdict = msgspec.structs.replace(verdict, root_cause=facts.roots.of(rows[key]))
        yield verdict


def refusals(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a failing line for each group of unexpected refusals, and for a script that the ledger
    never finished. If there is none, and ``expect.refusals = "named"``, yields one passing line."""
    refused = facts.count("transactions_failed")
    unexpected: list[ExpectationLine] = []
    if refused or scenario.contracts:  # A PAY_DUE may succeed although a part of it is refused.
        unexpected += refused_steps(scenario, facts.submissions, facts.results(), facts.requests)
    if scenario.expect.refusals in ("named", "scripts"):
        unexpected += _unfinished_scripts(scenario, facts)
    yield from unexpected
    if scenario.expect.refusals == "named" and not unexpected:
        results = plural(facts.count("transactions_final"), "final transaction")
        covered = f"{results}, {refused:,} of them refused"
        yield line("refusals", True, "named", "no unexpected refusal", covered)


def _unfinished_scripts(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a line for the first step of each script that was due, but has no receipt. Nothing
    shows that the ledger would accept it, so it fails as an unfinished verb does."""
    if facts.requests is None:
        return
    reported: set[int | None] = set()
    for row in facts.requests.rows:
        if not (row.open or row.reason == KEY_REPLACED):
            continue
        step = row.plan
        if step is None or row.code or row.workload in reported or not _is_scripted(scenario, row):
            continue
        if step.verb or step.expect_code or step.may_be_refused or facts.is_under_way(row):
            continue
        reported.add(row.workload)
        got = "no receipt" if row.open else f"no receipt ({row.reason})"
        verdict = line(f"{step.path} {step.type} of {step.party}", False, OK, got, "")
        yield msgspec.structs.replace(verdict, root_cause=facts.roots.of(row))


def _is_scripted(scenario: Scenario, row: RequestRow) -> bool:
    return row.workload is not None and type(scenario.workload[row.workload]) is Script
