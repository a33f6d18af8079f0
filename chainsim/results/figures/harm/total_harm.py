"""Sums up a run's total harm: what stayed unsettled, what was late, and how long value waited.

These figures count all harm, whatever its cause, which makes them the right measure for comparing
configurations. If only the harm of an outage were counted, a configuration that already fails many
payments would look good, because it leaves fewer for the outage to spoil.

A *row* is one settlement. An authority's *order*, such as a freeze, may block rows. If a fault
delays the order, rows can settle that should have been blocked; their value has *escaped*. That
lowers the unsettled value, so it is reported too, lest it pass for a gain. It is the only figure
that needs a second run without faults.
"""

from collections import Counter, defaultdict
from datetime import date
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.comparison.harm import SALES
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.totals import COLUMN_OF, Column, TotalHarm
from chainsim.results.values.money.valuation import Valuation


class _Tally:
    """The sums of one ``TotalHarm``. They are kept by asset, and converted once at the end."""

    def __init__(self) -> None:
        self.values: Final = defaultdict[Column, Counter[str]](Counter)
        """Outcome ("due", "failed", "late" or "open") -> asset -> value in minor units."""
        self.timed: Final = Counter[str]()
        """The value of the rows with a known delay; the mean delay is ``waited`` over this."""
        self.waited: Final = Counter[str]()
        """The sum of value times delay."""
        self.debts: Final = defaultdict[date | None, Counter[str]](Counter)
        """The credit that stayed overnight after each day."""
        self.escaped: Final = Counter[str]()
        self.at_least = False
        """Whether the values are only lower bounds. The next two flags say the same of the mean
        delay and of the overnight credit."""
        self.delay_at_least = False
        self.credit_at_least = False
        self.urgent: _Tally | None = None
        """The sums of the urgent payments alone, once there is one."""

    def add(
        self, column: Column, asset: str, minor: int | None, delay_us: int | None, waits: bool
    ) -> None:
        if waits:
            # The row is still unsettled, and may yet fail or be late.
            self.at_least = True
        if minor is None:
            # An amount is unknown if it depends on a rate that the ledger never got.
            self.at_least = True
            minor = 0
        self.values[column][asset] += minor
        if delay_us is None:
            return
        self.timed[asset] += minor
        self.waited[asset] += minor * delay_us
        if column in ("failed", "open"):
            self.delay_at_least = True

    def harm(self, unit: str, valuation: Valuation) -> TotalHarm:
        timed = valuation.total(self.timed)
        return TotalHarm(
            asset=unit,
            value_due=round(valuation.total(self.values["due"])),
            value_unsettled=round(valuation.total(self.values["failed"])),
            value_settled_late=round(valuation.total(self.values["late"])),
            mean_delay_us=round(valuation.total(self.waited) / timed) if timed else None,
            overnight_credit=round(max(map(valuation.total, self.debts.values()), default=0)),
            value_escaped=round(valuation.total(self.escaped)) or UNSET,
            has_credit=True if self.debts else UNSET,
            credit_at_least=self.credit_at_least or UNSET,
            at_least=self.at_least,
            delay_at_least=self.delay_at_least,
            urgent=self.urgent.harm(unit, valuation) if self.urgent else UNSET,
        )


def total_harm(table: SettlementTable, valuation: Valuation) -> tuple[TotalHarm, ...]:
    """The total harm in the home currency, and in each other asset that has no rate to it.

    If an order blocked a row or one escaped, each result also gets ``unblocked``: the same figures,
    except that rows which an order was meant to stop count as no harm.
    """
    harms = _harms(table, valuation, heeds_orders=False)
    if not any(harm.value_escaped for harm in harms) and not any(
        row.blocked_by for row in table.rows
    ):
        return harms
    # If orders block every row, the mean delay is 0 rather than unknown, provided that the run has
    # planned times. A deployment of real nodes has none.
    no_delay_us = 0 if table.clock.timed else None
    return tuple(
        replace(harm, unblocked=replace(rest, mean_delay_us=rest.mean_delay_us or no_delay_us))
        for harm, rest in zip(harms, _harms(table, valuation, heeds_orders=True), strict=True)
    )


def _is_forbidden(row: Movement, account: str) -> bool:
    """Whether an authority's order was meant to stop a row: either the row escaped, or it was
    blocked and doesn't settle in the run without faults either."""
    comparison = row.comparisons.get(account)
    if account in row.blocked_by:
        return comparison is None or comparison.effect != "lost"
    return bool(comparison and comparison.escaped)


def _harms(
    table: SettlementTable, valuation: Valuation, *, heeds_orders: bool
) -> tuple[TotalHarm, ...]:
    """The harm in each unit. With ``heeds_orders``, rows that an order forbids count as due, but as
    no harm."""
    tallies = defaultdict[str, _Tally](_Tally, {valuation.home: _Tally()})
    for day in table.credit:
        tally = tallies[valuation.unit_of(day.currency)]
        tally.debts[day.date][day.currency] += day.overnight or 0
        # If a bank missed its planned draw, the debt is only a lower bound. Otherwise an outage
        # that begins before the draw (no debt) would look better than a shorter one that begins
        # just after it (all the debt).
        if day.missed_draw or day.overnight is None:
            tally.credit_at_least = True
    for row in table.rows:
        column = COLUMN_OF.get(row.outcome)
        if column is None:
            continue
        delay_us = waited_us(table, row)
        # An open row without a delay is not due yet. A deployment has no plan that could show that,
        # so there every open row counts as waiting.
        waits = column == "open" and (delay_us is not None or not table.clock.timed)
        for account in row.amounts:
            is_forbidden = heeds_orders and _is_forbidden(row, account)
            for asset, minor in row.by_asset(account, row.value(account), valuation):
                tally = tallies[valuation.unit_of(asset)]
                counting = [tally]
                if account in row.comparisons and row.comparisons[account].escaped:
                    tally.escaped[asset] += minor or 0
                if row.is_urgent:
                    tally.urgent = tally.urgent or _Tally()
                    counting.append(tally.urgent)
                for sums in counting:
                    if row.is_value_due:
                        sums.values["due"][asset] += minor or 0
                    if not is_forbidden:
                        sums.add(column, asset, minor, delay_us, waits)
    return tuple(tallies[unit].harm(unit, valuation) for unit in valuation.ordered(tallies))


def waited_us(table: SettlementTable, row: Movement) -> int | None:
    """The time from a row's start to its settlement, or else to the scenario's end.
    None if it was not to settle within the scenario."""
    start_us = row.plan.start_us or planned_settlement_us(table, row)
    if start_us is None or row.outcome not in COLUMN_OF:
        return None
    if (settled_us := row.settled_us) is not None:
        return max(0, settled_us - start_us)
    if row.outcome == "open" and row.due.date and table.clock.start_of(row.due.date) is None:
        # A trade was matched for a day that the scenario doesn't reach.
        return None
    # A failure counts until the end too. Otherwise refusing a payment would shorten the delay.
    return table.end_us - start_us if start_us <= table.end_us else None


def planned_settlement_us(table: SettlementTable, row: Movement) -> int | None:
    """When a row was to settle; None in a deployment, which has no plan."""
    if not table.clock.timed:
        return None
    if row.plan.at_us is not None:
        return row.plan.at_us
    if row.kind in SALES and row.reference in table.sales_us:
        # Unsold bonds have no payment of their own, so use the time at which the sale was to
        # settle.
        return table.sales_us[row.reference]
    if row.plan.attempt:
        return row.plan.attempt.due_us
    return row.due.at_us
