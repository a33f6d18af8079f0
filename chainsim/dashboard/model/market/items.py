"""Builds the *items* of the dashboard's market view: the entries of its lists.

The run's table of settlements has a row (``Movement``) for each planned or owed transfer of value.
An item stands for one such row, or for the many rows of one coupon payment or one sale of debt. It
may also stand for a *step* (a planned transaction) that moves no value, such as a bid.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.acts import RULINGS
from chainsim.results.values.money.obligations import FAILURES
from chainsim.results.values.money.totals import COLUMN_OF, Sum
from chainsim.results.values.money.valuation import Valuation
from nodes.ledger.transactions import RESTRAINTS
from nodes.ledger.values.codes import OK
from scenarios.plan.censoring import ROUTINE
from scenarios.verbs.spec import ANY_CODE

COLLECTIVE: Final = ("allotment", "buy-back", "refund", "coupon", "redemption")
"""The kinds of rows that are merged into one item if they share their series and result."""
ORDERS: Final = RESTRAINTS.keys() | (RULINGS.keys() & {r.lifted_by for r in RESTRAINTS.values()})
"""The types of an authority's orders: those that stop business, such as a freeze, or lift one."""


class Item(NamedTuple):
    """A payment, a trade, the settlement of a sale or coupon, or a step such as a bid."""

    rows: Sequence[Movement]
    """Empty for a step that moves no value."""
    step: RequestRow | None
    planned_us: int | None
    ended_us: int | None
    asset: str = ""
    value: Sum = Sum()
    worth: int = 0
    """The value in the chain's main currency, if there is an exchange rate; used for sorting."""
    is_under_way: bool = False
    """Whether the item is due, but has so far waited no longer than settling normally takes."""
    overdue_order: str = ""
    """The step's type, if it is an authority's order that has waited longer than is normal. An
    order has no later deadline, because money can pass it from its planned time on."""

    @property
    def is_overdue(self) -> bool:
        """Whether the item's deadline has passed, but it has not ended."""
        if self.overdue_order:
            return True
        return self.ended_us is None and any(row.outcome in FAILURES for row in self.rows)

    @property
    def is_queued(self) -> bool:
        """Whether the item is a payment that the ledger holds until its payer has the cash."""
        if self.step is None or not self.step.succeeded or self.ended_us is not None:
            return False
        return bool(self.rows) and self.rows[0].kind == "payment"

    @property
    def prepares_trade(self) -> bool:
        """Whether the item is an unrefused step towards a trade, which has an item of its own."""
        step = self.step
        if self.rows or step is None or step.type not in ("DVP_PROPOSE", "DVP_ACCEPT"):
            return False
        return step.succeeded or self.ended_us is None

    @property
    def is_routine(self) -> bool:
        """Whether the item is routine, so that the dashboard lists it only while it is delayed."""
        step = self.step
        if step and step.plan and step.plan.is_move and not step.code:
            # An investor's change of custodian plans more transfers than it needs. Most find
            # nothing to transfer, and are never sent.
            return True
        if step and step.is_idle_payment and not self.rows:
            return True
        return step is not None and step.type in ROUTINE and (step.succeeded or not step.code)


def items_of_rows(
    rows: Iterable[Movement], steps: Mapping[int, RequestRow], valuation: Valuation
) -> Iterator[Item]:
    """Yields the items for the rows that are due or were, and for the planned ones and the
    contracts' debts that will be. ``steps`` has the request of each step, by its position in the
    plan."""
    groups: dict[object, list[Movement]] = defaultdict(list)
    for number, row in enumerate(rows):
        # ``COLUMN_OF`` contains the outcomes that count as settlements, such as on time or failed.
        # An attacker's payment is no settlement, but it did move money.
        is_listed = row.outcome in COLUMN_OF or row.outcome == "unplanned"
        is_listed_ahead = row.plan.step is not None or row.kind == "debt"
        if is_listed or (is_listed_ahead and _is_ahead(row)):
            subject = row.kind, row.series, row.reference, row.outcome, row.ending
            groups[subject if row.kind in COLLECTIVE else number].append(row)
    for group in groups.values():
        first = group[0]
        step = None if first.plan.step is None else steps.get(first.plan.step)
        planned_us = step.due_us if step and first.plan.at_us is None else first.plan.at_us
        ended_us = first.ended_us
        # If the row has ended but records no time for that, use the time of its step.
        if ended_us is None and first.ending and not _is_ahead(first):
            ended_us = (step.executed_us if step else None) or planned_us or 0
        value = Sum.of([row.value(account) for row in group for account in row.amounts])
        worth = int(valuation.worth(value.value, first.asset))
        yield Item(group, step, planned_us, ended_us, first.asset, value, worth)


def items_of_steps(
    steps: Mapping[int, RequestRow], listed: Iterable[Item], overdue_before_us: int
) -> Iterator[Item]:
    """Yields an item for each step that no item in ``listed`` stands for. An order is overdue if it
    has not ended, and its wait began before ``overdue_before_us``."""
    known = {item.step.step for item in listed if item.step}
    for position, step in steps.items():
        if position not in known:
            ended_us = step.executed_us or step.refused_us
            is_overdue = ended_us is None and _is_order(step) and step.start_us < overdue_before_us
            yield Item(
                (), step, step.due_us, ended_us, overdue_order=step.type if is_overdue else ""
            )


def _is_order(step: RequestRow) -> bool:
    """Whether a step is an authority's order that is meant to take effect."""
    # An investor's change of custodian uses the same transaction as a seizure.
    if step.type not in ORDERS or step.plan is None or step.plan.is_move:
        return False
    return step.plan.expect_code in ("", OK, ANY_CODE)


def by_asset(items: Iterable[Item]) -> dict[str, Sum]:
    """The value of some items in each asset. A currency exchange counts in both currencies."""
    sums: dict[str, Sum] = defaultdict(Sum)
    for item in items:
        sums[item.asset] += item.value
        for row in item.rows:
            # In a currency exchange the goods are cash, which is measured in its own currency.
            if row.kind == "trade" and row.goods.unit == row.series:
                sums[row.series] += Sum.of(list(row.goods.quantities.values()))
    return sums


def _is_ahead(row: Movement) -> bool:
    """Whether the settlement is not due yet."""
    return row.ending is not None and row.ending.kind == "not-due"
