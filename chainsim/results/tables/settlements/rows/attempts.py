"""Finds when the scenario planned to meet each obligation, and whether an attempt failed.

An *obligation* is a coupon, redemption, trade or sale that must be paid, and a *step* is a
transaction that the scenario plans. The table of settlements measures an obligation's delay from
the planned time of the step that paid it. If an earlier step tried first, but lacked funds or was
never executed, the delay counts from that step instead.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money.books import Books
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.rows import issuer
from chainsim.results.values.money.clock import BusinessClock
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import E_CAP, E_DUP, E_FUNDS, E_NOT_DUE
from scenarios.plan.openings import planned_timetable
from scenarios.plan.order import body_of
from scenarios.schema import Scenario

PAYING: Final = tx.types_with_trait("meets obligations")
QUEUEING: Final = tx.types_with_trait("queues")
_PAYOUTS: Final = ("coupon", "redemption")

Subject = tuple[str, ...]
"""The identity of an obligation, such as ("coupon", series, number) or ("trade", id)."""


class Attempts:
    """The planned steps that pay obligations, or that put them into the queue."""

    def __init__(self, steps: Iterable[RequestRow], sent: Iterable[RequestRow]) -> None:
        """``steps`` are the planned steps, sorted by time. ``sent`` has all requests, including
        refused ones whose step was then sent again."""
        self._paid: Final[dict[Digest, RequestRow]] = {}
        """A successful step's digest -> the step from which its delay counts."""
        self._unmet: Final[dict[Subject, RequestRow]] = {}
        """The first attempt at each obligation that lacked funds or was never executed."""
        self._failed: Final[dict[Subject, RequestRow]] = {}
        """The first failed attempt at each obligation, or one that a cap on issuance refused."""
        for step in steps:
            if step.succeeded and (step.type in PAYING or step.type in QUEUEING):
                first = self._unmet.pop(_subject_of_step(step), step) if self._unmet else step
                self._paid[step.digest] = first
            elif step.type in PAYING:
                self._failed.setdefault(subject := _subject_of_step(step), step)
                if step.code in ("", E_FUNDS):
                    self._unmet.setdefault(subject, step)
        self._failed.update((_subject_of_step(step), step) for step in sent if step.code == E_CAP)

    def planned(self, row: Movement) -> Movement:
        """Return the row with its ``plan`` filled in: the step from which its delay counts, and the
        first failed attempt to pay it."""
        subject, plan = _subject_of_row(row), row.plan
        if row.is_owed and (step := self._paid.get(row.paid_by) or self._unmet.get(subject)):
            plan = replace(plan, step=step.step, at_us=step.due_us)
        if attempt := self._failed.get(subject):
            plan = replace(plan, attempt=attempt)
        return row if plan is row.plan else replace(row, plan=plan)


def with_refusals_ahead(rows: Sequence[Movement], clock: BusinessClock) -> list[Movement]:
    """Return ``rows``, where a coupon or redemption that waited behind a refused payment of its
    series has the code and receipt of that refusal.

    The ledger pays a series in order, and answers E_NOT_DUE to whatever is out of turn. An issuer
    that can't pay the last coupon has thus defaulted on the principal too. If a retry pays it
    late, the delay counts from the refused attempt."""
    refused = defaultdict[str, list[Movement]](list)
    for row in rows:
        if _refused_payout(row):
            refused[row.series].append(row)
    return [
        _from_first_attempt(_behind(row, refused[row.series], clock), clock)
        if refused.get(row.series)
        else row
        for row in rows
    ]


def _refused_payout(row: Movement) -> RequestRow | None:
    """The attempt at a coupon or redemption that the ledger refused, unless it was out of turn."""
    attempt = row.plan.attempt if row.kind in _PAYOUTS else None
    if attempt and attempt.code.startswith("E_") and attempt.code not in (E_NOT_DUE, E_DUP):
        return attempt
    return None


def _from_first_attempt(row: Movement, clock: BusinessClock) -> Movement:
    """``row``, planned for its refused attempt if it is a payout that a retry made late."""
    attempt, day = _refused_payout(row), row.due.date
    if row.outcome != "late" or not (attempt and day):
        return row
    if not (clock.start_of(day) or 0) <= attempt.due_us < (row.plan.at_us or 0):
        return row
    plan = replace(row.plan, step=attempt.step, at_us=attempt.due_us, step_start_us=0)
    return replace(row, plan=plan)


def _behind(row: Movement, refused: Iterable[Movement], clock: BusinessClock) -> Movement:
    """``row``, with the refusal of a payment among ``refused`` that held it up, if one did."""
    attempt, day = row.plan.attempt, row.due.date
    if row.kind not in _PAYOUTS or not (attempt and day) or attempt.code != E_NOT_DUE:
        return row
    if attempt.due_us < (clock.start_of(day) or 0):  # It really was too early.
        return row
    tried_us = attempt.executed_us or attempt.due_us
    for ahead in refused:
        refusal, was_unpaid = ahead.plan.attempt, (ahead.settled_us or tried_us) >= tried_us
        if refusal and was_unpaid and refusal.due_us <= attempt.due_us:
            attempt = replace(attempt, code=refusal.code, receipt=refusal.receipt)
            return replace(row, plan=replace(row.plan, attempt=attempt))
    return row


def unopened_day_payouts(
    refused: Iterable[RequestRow],
    books: Books,
    scenario: Scenario,
    clock: BusinessClock,
    now_us: int,
) -> Iterator[Movement]:
    """Yield the coupons and redemptions that ``refused`` steps tried to pay on a business day that
    was never opened. The audit's ``books`` don't list these as due, since for the ledger that day
    never came."""
    times_us = {_subject_of_step(step): step.due_us for step in refused}
    if not times_us:
        return
    days, opened = planned_timetable(scenario), clock.today(now_us) or date.min
    for row in issuer.outstanding_payouts(books, days.date_at(max(times_us.values()))):
        day, tried_us = row.due.date, times_us.get(_subject_of_row(row))
        if row.amounts and day and tried_us is not None and opened < day <= days.date_at(tried_us):
            close_us = clock.cut_off(days.time_on(max(day, days.first)))
            yield replace(row, due=replace(row.due, at_us=close_us))


def planned_sale_times_us(steps: Iterable[RequestRow]) -> dict[str, int]:
    """The time of the first of ``steps`` that settles each auction or offer, by the sale's id."""
    times_us: dict[str, int] = {}
    for step in steps:
        if step.type in ("AUCTION_SETTLE", "OFFER_SETTLE") and (subject := _subject_of_step(step)):
            times_us.setdefault(subject[1], step.due_us)
    return times_us


def _subject_of_step(step: RequestRow) -> Subject:
    """Identifies the obligations that a planned transaction pays, or the sale that it opens."""
    match body_of(step.plan) if step.plan else None:
        case tx.CouponPay(series=series, number=number):
            return "coupon", series, str(number)
        case tx.Redeem(series=series):
            return "redemption", series, ""
        case tx.DvpSettle(id=id_):
            return "trade", id_
        case tx.AuctionSettle(auction=id_) | tx.OfferSettle(offer=id_) | tx.OfferOpen(id=id_):
            return "sale", id_
    return ()


def _subject_of_row(row: Movement) -> Subject:
    if row.kind in ("coupon", "redemption"):
        return row.kind, row.series, row.reference
    return row.kind if row.kind in ("trade", "payment") else "sale", row.reference
