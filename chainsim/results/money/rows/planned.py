"""Gives each planned payment and trade its one row, whether or not it reached the ledger."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from chainsim.checks.money.books import Books
from chainsim.results.money.movement import EXPIRED, Movement
from chainsim.results.money.rows.intentions import Intentions, refusal_of, void
from chainsim.results.money.rows.requested import REQUESTING, row_of
from chainsim.results.request_log import RequestRow
from consensus.types import Digest
from scenarios.plan.order import body_of
from scenarios.plan.remedies import TOO_LATE

NOT_AGREED: Final = "never agreed"

_AGREEING: Final = ("DVP_ACCEPT", "DVP_MATCH")
_SETTLING: Final = ("DVP_SETTLE", "DVP_MATCH")
_AFTER_PROPOSAL: Final = (*_AGREEING, *_SETTLING, "DVP_CANCEL")


def planned_rows(
    steps: Sequence[RequestRow],
    known: Mapping[Digest, Movement],
    books: Books,
    intentions: Intentions,
) -> Iterator[Movement]:
    """Link the ``known`` rows of the ledger to their steps, and yield rows for the other steps."""
    later: dict[str, list[RequestRow]] = defaultdict(list)
    for step in steps:
        if step.type in _AFTER_PROPOSAL and step.plan:
            later[getattr(body_of(step.plan), "id", "")].append(step)
    proposals: dict[str, list[Movement]] = defaultdict(list)
    for step in steps:
        if step.plan is None or step.plan.type not in REQUESTING:
            continue
        batch = known.get(step.digest) or _missing_row(step, books, intentions)
        if batch is None:
            continue
        batch.origin, batch.step, batch.planned_us = step, step.step, step.due_us
        if batch.kind == "trade":
            proposals[batch.reference].append(batch)
        else:
            batch.requested_us = step.due_us
        if step.digest not in known:
            yield batch
    for id_, rivals in proposals.items():  # the ledger accepts only one proposal for an id
        trade = min(rivals, key=lambda it: (not it.opened_by, it.is_void))
        _follow_trade(trade, later[id_], intentions)


def _missing_row(step: RequestRow, books: Books, intentions: Intentions) -> Movement | None:
    """The row of a step that was refused, or never executed."""
    batch = row_of(books, body_of(step.plan) if step.plan else None, step.due_us)
    if batch is None:
        return None
    if refusal := refusal_of(step):
        batch.reason, batch.ended_us = refusal, step.executed_us or step.refused_us
    if excuse := intentions.excuse(step):
        void(batch, excuse)
    elif batch.kind == "payment":  # with timely service it would have entered the queue
        batch.is_owed, batch.is_binding = not step.code or came_too_late(batch), False
    return batch


def came_too_late(batch: Movement) -> bool:
    """Whether a payment failed by a deadline that had not passed when it was requested."""
    had_time = batch.due_us is None or batch.due_us >= (batch.requested_us or 0)
    return batch.reason == EXPIRED or (batch.reason in TOO_LATE and had_time)


def _follow_trade(batch: Movement, steps: Sequence[RequestRow], intentions: Intentions) -> None:
    """Complete a trade's row from the ``steps`` that follow its proposal.

    A trade that both sides planned to agree is owed, even if a fault kept them from agreeing.
    """
    meant = [
        it for it in steps if not (intentions.expected_refusal(it) or _is_futile_cancel(batch, it))
    ]
    agreeing = next((it for it in meant if it.type in _AGREEING), None)
    ending = next((it for it in meant if it.type != "DVP_ACCEPT"), None)
    if ending and ending.type in _SETTLING:
        batch.planned_us, batch.step = ending.due_us, ending.step
    else:
        batch.planned_us = None
    if ending and ending.type == "DVP_CANCEL":
        void(batch, "planned to be cancelled")
    elif batch.is_owed or batch.is_void:
        return
    elif agreeing is None:
        void(batch, NOT_AGREED)
    else:
        batch.is_owed, batch.is_binding = True, False
        if batch.agreed_us is not None:
            batch.agreed_us = agreeing.due_us
        if batch.reason == EXPIRED:
            was_in_time = (agreeing.executed_us or 0) < (batch.ended_us or 0)
            refusal = refusal_of(agreeing) if was_in_time else ""
            batch.reason = "expired before it was agreed" + (f": {refusal}" if refusal else "")


def _is_futile_cancel(batch: Movement, step: RequestRow) -> bool:
    """Whether a step cancels a trade after its deadline, or without being one of its sides."""
    if step.type != "DVP_CANCEL" or step.plan is None:
        return False
    proposal = batch.origin.plan if batch.origin else None
    sides = (proposal.party, getattr(body_of(proposal), "counterparty", "")) if proposal else ()
    return step.plan.party not in sides or step.due_us > (batch.due_us or 0)
