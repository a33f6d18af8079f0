"""Finds the planned transactions that the ledger refused, although the scenario didn't expect it.

A refusal is expected if:

- the scenario names its code, in a step's ``expect_code`` or in ``[[expect.receipts]]``;
- the scenario sets a bound on ``transactions_failed``, and ``expect.refusals`` isn't "named"; or
- the transaction was one of several attempts at a *task*, and another attempt completed it.

All others are reported, and fail the run unless they are *tolerated*. A step with ``expect_code =
"any"`` always is. Unless ``expect.refusals`` is "named", so are the requests of a load, and a bid
or order that missed the close because of a fault: those are results of the run, and no mistakes in
the scenario. "report" also tolerates the refusals of a script.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.rows.daily_payments import stop_code
from chainsim.results.values.summary import IGNORED, ExpectationLine
from chainsim.support.text.receipts import Refusals
from chainsim.support.text.refusals import refusal
from nodes.ledger.outcomes.deals import types_of
from nodes.ledger.values.codes import E_DUP, E_UNVERIFIED, OK
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.refusal_causes import TOO_LATE
from scenarios.plan.submissions import workload_name
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.tables.expect_spec import Expect
from scenarios.workload import Submission
from scenarios.workload.log import Log

ATTEMPTS: Final = ("log", "transfers", "dvp", "trades")
"""Workloads whose requests may legitimately be refused, by a freeze, pause or deadline."""
_ORDERS: Final = types_of("bid", "order")


def refused_steps(
    scenario: Scenario,
    submissions: Sequence[tuple[Submission, int]],
    receipts: Iterable[Receipt],
    requests: Requests | None = None,
) -> Iterator[ExpectationLine]:
    """Yield a line for each group of unexpected refusals with the same workload, type and code.
    ``submissions`` has each planned transaction with its sender's request number."""
    expect = scenario.expect
    is_counted = any(metric.name == "transactions_failed" for metric in expect.metric)
    if expect.refusals == "ignore" or (is_counted and expect.refusals != "named"):
        return
    refused: dict[tuple[str, int], Receipt] = {}
    partial: set[tuple[str, int]] = set()
    was_barred = False
    for result in receipts:
        was_barred |= (result.type, result.code) == ("PARTY_BAR", OK)
        if result.number and result.code != OK:
            refused[result.client, result.number] = result
        elif code := stop_code(result):  # The issuer made only its earlier payments.
            refused[result.client, result.number] = replace(result, code=code)
        elif _is_partial(result):
            partial.add((result.client, result.number))
    groups = _unexpected_refusals(expect, submissions, refused, partial)
    details = Refusals(scenario, (s for s, _ in submissions if groups))
    missed = _requests_past_close(requests) if requests and groups else set()
    paying_declared = {s.workload for s, _ in submissions if groups and s.type == "PAY_DUE"}
    for (index, type_name, *_), (first, refusals) in groups.items():
        workload = scenario.workload[index]
        kind = workload.__struct_config__.tag
        if kind == "market":  # this fuzzer sends invalid transactions on purpose
            continue
        name = f"{type_name} of {_senders(refusals)}"
        # A governed series implies the workload that pays it, so the file may have no such entry.
        if not (kind == "coupons" and index in paying_declared):
            name = f"{workload_name(scenario.workload, index)} {name}"
        is_attempt = kind in ATTEMPTS or (kind == "script" and expect.refusals == "report")
        missed_close = all((item.client, item.number) in missed for item in refusals)
        ok = first.may_be_refused or (expect.refusals != "named" and (is_attempt or missed_close))
        reference = ""
        if isinstance(workload, Log) and first.row is not None:
            reference = workload.rows[first.row].reference
        detail = details.readable(refusals[0].detail, first)
        if was_barred and refusals[0].code == E_UNVERIFIED:
            detail = refusal(E_UNVERIFIED)  # the receipt calls a barred party "not verified"
        got = _reason(refusals, reference, detail)
        if not ok and kind == "script" and expect.refusals == "scripts":
            got += f'; if that is intended, add expect_code = "{refusals[0].code}"'
        yield ExpectationLine(name=name, ok=ok, wanted=IGNORED if ok else OK, got=got)


def _requests_past_close(requests: Requests) -> set[tuple[str, int]]:
    """(sender, request number) of the bids and orders that an absence or outage made too late."""
    return {
        (row.plan.party, row.number)
        for row in requests.planned
        if row.plan and row.type in _ORDERS and row.code in TOO_LATE
        if row.step in requests.deferred or requests.client_down_us(row) or requests.outage_us(row)
    }


def _unexpected_refusals(
    expect: Expect,
    submissions: Sequence[tuple[Submission, int]],
    refused: dict[tuple[str, int], Receipt],
    partial: set[tuple[str, int]],
) -> dict[tuple[int, str, str, bool], tuple[Submission, list[Receipt]]]:
    """Group the unexpected refusals by workload index, type, code and ``may_be_refused``, each
    group with its first submission. ``refused`` and ``partial`` identify requests by sender and
    number."""
    planned = [(s.workload, s, number) for s, number in submissions if s.workload is not None]
    accepted = {
        (submission.party, number): submission.task
        for _, submission, number in planned
        if submission.task and (submission.party, number) not in refused
    }
    begun = set(accepted.values())
    completed = {task for request, task in accepted.items() if request not in partial}
    groups: dict[tuple[int, str, str, bool], tuple[Submission, list[Receipt]]] = {}
    for index, submission, number in planned:
        receipt = refused.get((submission.party, number))
        if receipt is None or submission.expect_code or submission.verb:
            continue
        # A task that paid only some accounts is incomplete, but explains a refusal as a duplicate.
        if submission.task in (begun if receipt.code == E_DUP else completed):
            continue
        if not _is_expected_refusal(expect, receipt):
            key = index, receipt.type, receipt.code, submission.may_be_refused
            _, refusals = groups.setdefault(key, (submission, []))
            refusals.append(receipt)
    return groups


def _is_partial(receipt: Receipt) -> bool:
    """Whether a successful payout covered only some accounts, leaving the rest for later."""
    # The ledger notes "days_late" only in the receipt that completes a payout.
    return receipt.type in ("COUPON_PAY", "REDEEM") and "days_late" not in dict(receipt.data)


def _senders(refusals: Sequence[Receipt]) -> str:
    return join_capped(dict.fromkeys(receipt.client for receipt in refusals), 1)


def _reason(refusals: Sequence[Receipt], reference: str, detail: str) -> str:
    """The refusal code, its count, and the first one's reference and detail."""
    code, words = refusals[0].code, ": ".join(filter(None, (reference, detail)))
    if len(refusals) == 1:
        return f"{code} ({words})" if words else code
    return f"{code} {len(refusals):,} times" + (f" (first: {words})" if words else "")


def _is_expected_refusal(expect: Expect, receipt: Receipt) -> bool:
    """Whether a row of ``[[expect.receipts]]`` covers this refusal."""
    return any(
        (row.tx, row.code) == (receipt.type, receipt.code) and row.sender in (None, receipt.client)
        for row in expect.receipts
    )
