"""Finds the coupons and redemptions that fall due in the time that ``--fault`` adds to a run.

That command-line option can make a run longer than its scenario. Transactions are still planned
only for the scenario's own duration, so that the fault doesn't change what parties do. These
payments are therefore never sent, and the summary lists them separately.
"""

from collections.abc import Iterator

from chainsim.checks.money.books import Books
from chainsim.results.values.highlights import UnplannedPayment
from chainsim.results.values.money.obligations import Obligations
from chainsim.results.values.service.periods import Service
from chainsim.support.text.moments import clock_of
from nodes.ledger import transactions as tx
from nodes.ledger.due import servicing
from scenarios.schema import Scenario


def unplanned_payments(
    scenario: Scenario, service: Service, books: Books, obligations: Obligations
) -> Iterator[UnplannedPayment]:
    """Yields the payments on outstanding bonds that fall due after the end of the plan, but before
    the end of the run."""
    if not (service.lengthened_from_us and scenario.plan_until):
        return
    clock = clock_of(scenario)
    if clock.first is None:
        return
    days = clock.timetable
    listed = {(total.series, total.due_date) for total in obligations.totals}
    outstanding = {key[1] for key, minor in books.balances.items() if minor}
    for id_ in outstanding & books.securities.keys():
        for day, body in servicing(books.securities[id_].terms, books.closed):
            if isinstance(body, tx.CouponDeclare) or day < days.first or (id_, day) in listed:
                continue
            due_us = days.time_on(day)
            if service.hours:
                due_us = service.hours.of_day_at(due_us)[0]
            if scenario.plan_until <= due_us < service.length_us:
                kind = "redemption" if isinstance(body, tx.Redeem) else "coupon"
                yield UnplannedPayment(day, id_, kind)
