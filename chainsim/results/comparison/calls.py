"""Gives the calls of contracts that were refused or never executed their rows of settlements.

A transfer states its amount, so it has a row whatever becomes of it. Only a contract's code knows
what a call will move. A *missed* call therefore takes its amounts from another table in which the
same call succeeded: normally that of the *baseline*, the same run without faults. Its deadline,
outcome and reason are those of a transfer in its place. All figures then treat both alike.

The same goes for the payments that a contract would have *declared*, in a missed call or in the
opening of a day that never came.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator

from msgspec.structs import replace

from chainsim.results.comparison.harm import business_key, step_key
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Due, Movement, Plan
from chainsim.results.tables.settlements.rows.contracts import MissedCall
from chainsim.results.tables.settlements.rows.intentions import refusal_of
from chainsim.results.tables.settlements.table import SettlementTable


def same_steps(table: SettlementTable, other: SettlementTable) -> dict[int | None, RequestRow]:
    """Map the position of each step in the plan of ``other`` to the same step of ``table``."""
    own_steps = dict(_keyed_steps(table.steps))
    return {
        step.step: own_steps[key] for key, step in _keyed_steps(other.steps) if key in own_steps
    }


def _keyed_steps(steps: Iterable[RequestRow]) -> Iterator[tuple[Hashable, RequestRow]]:
    """Yield each step with a key that is equal in both runs, even if a party sends it twice."""
    seen = Counter[Hashable]()
    for step in steps:
        key = step_key(step)
        seen[key] += 1
        yield (key, seen[key]), step


def with_missed_calls(table: SettlementTable, other: SettlementTable) -> SettlementTable:
    """Return ``table`` with rows for what its missed calls move in ``other``.

    The payment of a debt that ``table`` has too gets no further row. The debt's unpaid rest is
    linked to the call instead, so that it waits from the time of that call.
    """
    steps = same_steps(table, other)
    debts = {debt_key(row) for row in table.rows if row.kind == "debt" and not row.is_void}
    paid_parts = {
        _part_key(row, row.plan.step) for row in table.rows if row.kind == "debt" and row.settled_us
    }
    paying_steps: dict[Hashable, RequestRow] = {}
    moved = defaultdict[int | None, list[Movement]](list)
    for row in other.rows:
        step = steps.get(row.plan.step)
        if step is None or not row.is_of_contract:
            continue
        if row.kind == "debt" and debt_key(row) in debts:
            # The rest doesn't wait for a call that has paid the same part in both runs.
            if _part_key(row, step.step) not in paid_parts:
                paying_steps[debt_key(row)] = step
        else:
            moved[step.step].append(row)

    rows = [_linked_to_payment(row, paying_steps) for row in table.rows]
    unknown = []
    for call in table.missed_calls:
        if call.row.plan.step not in moved:
            unknown.append(call)
            continue
        for model in moved[call.row.plan.step]:
            origin = steps.get(model.plan.origin.step) if model.plan.origin else None
            rows.append(_unsettled(model, call, origin))
    return replace(table, rows=rows, missed_calls=unknown)


def missed_declarations(table: SettlementTable, other: SettlementTable) -> Iterator[Movement]:
    """Yield an unpaid and unjudged row for each payment that ``other`` declared in a step that has
    not succeeded in ``table``."""
    declared = [row for row in other.rows if row.is_declared and row.plan.origin]
    steps = same_steps(table, other) if declared else {}
    # A step may have executed although its sender has no result yet.
    executed = {row.opened_by for row in table.rows if row.is_declared and row.opened_by}
    for model in declared:
        origin = steps.get(model.plan.origin.step) if model.plan.origin else None
        if origin and not origin.succeeded and origin.digest not in executed:
            yield replace(
                model,
                is_binding=False,
                due=Due(model.due.date),
                ending=refusal_of(origin),
                opened_by=b"",
                paid_by=b"",
                plan=Plan(origin),
                blocked_by={},
                cause=None,
            )


def debt_key(row: Movement) -> Hashable:
    """Identifies the debt of a row in both runs."""
    return business_key(row, 0), row.debtor


def _part_key(row: Movement, step: int | None) -> Hashable:
    """Identifies the part of a debt that a step has paid."""
    return debt_key(row), step, tuple(row.amounts.values())


def _linked_to_payment(row: Movement, paying_steps: dict[Hashable, RequestRow]) -> Movement:
    is_unpaid_debt = row.kind == "debt" and row.settled_us is None
    if is_unpaid_debt and (step := paying_steps.get(debt_key(row))):
        return replace(row, plan=replace(row.plan, step=step.step, at_us=step.due_us))
    return row


def _unsettled(model: Movement, call: MissedCall, origin: RequestRow | None) -> Movement:
    """The row of a missed call, with the accounts and amounts of ``model``. ``origin`` is the call
    itself or, for a debt, the call that was to open it."""
    row = replace(
        call.row,
        kind=model.kind,
        series=model.series,
        reference=model.reference,
        debtor=model.debtor,
        amounts=model.amounts,
        currency=model.currency,
        goods=model.goods,
        is_owed=model.is_owed,
        plan=replace(call.row.plan, origin=origin),
    )
    order = call.order_against(row)
    return replace(row, blocked_by=dict.fromkeys(row.amounts, order) if order else {})
