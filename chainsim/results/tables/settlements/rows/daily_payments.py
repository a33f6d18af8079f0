"""Finds the planned transaction (*step*) that was to make each payment that a contract declared.

A coupon has steps of its own. But the plan can't know of a declared payment, and only has a PAY_DUE
for its series on each business day. The payment belongs to those that are planned for its due date
or later, and after its declaration. ``attempts`` does the same job for all other obligations.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable
from itertools import takewhile
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Movement, Plan
from chainsim.results.values.money.clock import BusinessClock
from consensus.types import Digest
from nodes.ledger.transactions import PayDue
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.order import body_of


def stop_code(receipt: Receipt | None) -> str:
    """The refusal that ended a PAY_DUE after it had made earlier payments; empty if none did."""
    if receipt is None or receipt.type != "PAY_DUE":
        return ""
    return dict(receipt.data).get("stopped", "")


class DailyPayments:
    """The PAY_DUE steps of each series."""

    def __init__(self, steps: Iterable[RequestRow], clock: BusinessClock) -> None:
        """``steps`` are the planned steps, sorted by time."""
        self._clock: Final = clock
        self._steps: Final = defaultdict[str, list[RequestRow]](list)
        self._executed: Final[dict[Digest, RequestRow]] = {}
        for step in steps:
            body = body_of(step.plan) if step.plan and step.type == "PAY_DUE" else None
            if not isinstance(body, PayDue):
                continue
            if step.digest:
                self._executed[step.digest] = step
            # For the payments that it left unmade, a step that stopped is a refused one.
            code = stop_code(step.receipt)
            attempt = replace(step, code=code, succeeded=False) if code else step
            self._steps[body.series].append(attempt)

    def planned(self, row: Movement, origin: RequestRow | None) -> Movement:
        """Return a declared payment's row with its ``plan``. ``origin`` is the call, or the opening
        of a day, that declared it."""
        assert row.due.date is not None
        plan, steps = Plan(origin), self._steps[row.series]
        paying, candidates = self._executed.get(row.paid_by), []
        if (day_us := self._clock.start_of(row.due.date)) is not None:
            from_us = max(day_us, origin.due_us if origin else 0)
            candidates = steps[bisect_left(steps, from_us, key=attrgetter("due_us")) :]
        earlier = list(
            takewhile(lambda step: not paying or step.due_us < paying.due_us, candidates)
        )
        failed = next((step for step in earlier if not step.succeeded), None)
        # A delay counts from the first attempt. The earlier pages of the same day are no attempts.
        first = earlier[0] if earlier else None
        if paying and (first is None or self._are_on_one_day(first, paying)):
            first = failed or paying
        if first:
            plan = replace(plan, step=first.step, at_us=first.due_us, attempt=failed)
        return replace(row, plan=plan)

    def _are_on_one_day(self, first: RequestRow, second: RequestRow) -> bool:
        return self._clock.day_number(first.due_us) == self._clock.day_number(second.due_us)
