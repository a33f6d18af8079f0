"""Gives each planned payment and trade its one row, whether or not it reached the ledger.

A payment that an outage swallowed is on no chain, but must still appear as failed in the table of
settlements. A *step* is a transaction that the scenario plans. A trade takes several: a proposal,
an acceptance or match, and a settlement or cancellation.

A row (``Movement``) is *owed* if it is an obligation, and *binding* if the ledger knows of that
obligation. An *excused* or *void* row was never meant to settle, so it doesn't count as a failure.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money.books import Books
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Due, Movement, Plan
from chainsim.results.tables.settlements.rows.intentions import Intentions, refusal_of
from chainsim.results.tables.settlements.rows.requested import REQUESTING, requested_movement
from chainsim.results.values.money.ending import Ending
from consensus.types import Digest
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import TOO_LATE

_AGREEING: Final = ("DVP_ACCEPT", "DVP_MATCH")
_SETTLING: Final = ("DVP_SETTLE", "DVP_MATCH")
_AFTER_PROPOSAL: Final = (*_AGREEING, *_SETTLING, "DVP_CANCEL")


def linked(row: Movement, origin: RequestRow | None) -> Movement:
    """Returns the row with a link to ``origin``, the request that created it. The row's wait then
    counts from the time at which that request was due."""
    if origin is None:
        return row
    settles = origin.plan is not None and row.kind not in ("allotment", "debt")
    plan = Plan(origin, origin.step, origin.due_us) if settles else Plan(origin)
    due = row.due if row.due.requested_us is None else replace(row.due, requested_us=origin.due_us)
    return replace(row, plan=plan, due=due)


def linked_to_calls(
    rows: Iterable[Movement], requests: Mapping[Digest, RequestRow]
) -> Iterator[Movement]:
    """Yields the rows of contracts, linked to the ``requests`` that made them. The wait for a debt
    counts from the step that paid it, and not from the one that opened it."""
    for row in rows:
        step = requests.get(row.paid_by) if row.kind == "debt" and row.settled_us else None
        made = linked(row, requests.get(row.opened_by))
        if step and step.plan:
            made = replace(made, plan=replace(made.plan, step=step.step, at_us=step.due_us))
        yield made


def missing_rows(
    steps: Iterable[RequestRow], books: Books, intentions: Intentions
) -> Iterator[Movement]:
    """Yields a row for each payment or trade proposal in ``steps``, which are the steps that left
    no row on the ledger. The transfers of a change of custodian (a *move*) are left out."""
    for step in steps:
        if step.plan and step.plan.is_move:
            continue
        body = body_of(step.plan) if step.plan and step.plan.type in REQUESTING else None
        if row := requested_movement(books, body, step.due_us):
            row = replace(linked(row, step), ending=refusal_of(step))
            if excuse := intentions.excuse(step):
                row = row.excused(excuse)
            elif row.kind == "payment":
                # It is owed if only the service kept it out of the payment queue: it got no result,
                # a false one, or arrived after its deadline.
                is_owed = not step.code or step.is_faked or came_too_late(row)
                row = replace(row, is_owed=is_owed, is_binding=False)
            yield row


def blank_rows_of_calls(steps: Iterable[RequestRow], intentions: Intentions) -> Iterator[Movement]:
    """Yields a row for each call in ``steps`` that has not succeeded. It is that of a transfer, but
    has no accounts or amount, since the plan can't tell what a contract will move."""
    for step in steps:
        if step.type == "CONTRACT_CALL" and not step.succeeded:
            row = Movement(
                kind="transfer",
                amounts={"": None},
                currency="",
                is_owed=False,
                is_binding=False,
                is_of_contract=True,
                due=Due(requested_us=step.due_us),
                ending=refusal_of(step),
            )
            yield linked(row, step).excused(intentions.excuse(step))


def came_too_late(row: Movement) -> bool:
    """Whether a payment missed its deadline although it was requested in time."""
    ending, due = row.ending, row.due
    if ending is None or ending.kind != "refused":
        return ending is not None and ending.kind == "expired"
    return ending.code in TOO_LATE and (due.at_us is None or due.at_us >= (due.requested_us or 0))


class Trades:
    """Completes the rows of trades from the steps that the plan has after each proposal."""

    def __init__(
        self, rows: Iterable[Movement], steps: Iterable[RequestRow], intentions: Intentions
    ) -> None:
        self._later: Final[dict[str, list[RequestRow]]] = defaultdict(list)
        for step in steps:
            if step.type in _AFTER_PROPOSAL and step.plan and not intentions.expected_refusal(step):
                self._later[getattr(body_of(step.plan), "id", "")].append(step)
        planned = [row for row in rows if row.kind == "trade" and row.plan.step is not None]
        planned.sort(key=lambda row: (not row.opened_by, row.is_void, row.plan.step))
        self._proposals: Final = {row.reference: row for row in reversed(planned)}
        """Trade id -> the row of its proposal. If several proposals share an id, the one that the
        ledger accepted is preferred."""

    def followed(self, row: Movement) -> Movement:
        """Returns a trade's row, completed from its later steps. Other rows are returned as is."""
        if row.kind != "trade":
            return row
        if self._proposals.get(row.reference) is row:
            later = self._later[row.reference]
            row = _complete_trade(row, [step for step in later if not _is_futile_cancel(row, step)])
        return row if row.is_owed else row.excused(Ending("never-agreed"))


def _complete_trade(row: Movement, steps: Sequence[RequestRow]) -> Movement:
    """Complete a trade's row from the ``steps`` after its proposal.

    A trade that both sides planned to agree is owed, even if a fault kept them from agreeing.
    """
    agreeing = next((step for step in steps if step.type in _AGREEING), None)
    last = next((step for step in steps if step.type != "DVP_ACCEPT"), None)
    if last and last.type in _SETTLING:
        row = replace(row, plan=replace(row.plan, step=last.step, at_us=last.due_us))
    else:
        row = replace(row, plan=replace(row.plan, at_us=None))
    if last and last.type == "DVP_CANCEL":
        return row.excused(Ending("planned-cancellation"))
    if row.is_owed or row.is_void or agreeing is None:
        return row
    # The plan has an agreement, but the ledger never accepted it. Make the row owed, and record
    # why.
    due, ending = row.due, row.ending
    if due.agreed_us is not None:
        due = replace(due, agreed_us=agreeing.due_us)
    if ending and ending.kind == "expired":
        was_in_time = (agreeing.executed_us or 0) < (ending.at_us or 0)
        refused = refusal_of(agreeing) if was_in_time else None
        ending = replace(ending, kind="expired-unagreed", code=refused.code if refused else "")
    plan = replace(row.plan, refused_agreement=agreeing if agreeing.code.startswith("E_") else None)
    return replace(row, is_owed=True, is_binding=False, due=due, ending=ending, plan=plan)


def _is_futile_cancel(row: Movement, step: RequestRow) -> bool:
    """Whether a step cancels a trade after its deadline, or without being one of its sides."""
    if step.type != "DVP_CANCEL" or step.plan is None:
        return False
    proposal = row.plan.origin.plan if row.plan.origin else None
    sides = (proposal.party, getattr(body_of(proposal), "counterparty", "")) if proposal else ()
    return step.plan.party not in sides or step.due_us > (row.due.at_us or 0)
