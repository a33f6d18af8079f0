"""Sums up what the faults cost: the value that failed or was late, and the extra liquidity needed.

``comparison/harm.py`` has compared each settlement (a *row*) with the same run without faults, to
find the part that is late or failed because of the faults. Here those parts are converted to one
currency and added up.

If a party misses a payment because it was down itself, the harm is its *own*. All other harm is *on
others*. Value has *escaped* if it settled although an authority's order, such as a freeze, blocks
it in the run without faults.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import date
from fractions import Fraction
from typing import Final

from msgspec import UNSET

from chainsim.results.figures.money.totals import escaped_rows, liquidity_usage
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.held_back import steps_held_for_orders
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.totals import Impact
from chainsim.results.values.money.valuation import Valuation, rate_in_e4
from chainsim.results.values.spans import NEVER_US, Spans
from nodes.ledger.conventions.currencies import USD
from scenarios.plan.attackers import client_parties
from scenarios.plan.newcomers import newcomers
from scenarios.plan.owners import owners
from scenarios.schema import Scenario
from scenarios.values.client_ids import client_id


class _Tally:
    """The exact sums of one ``Impact``."""

    def __init__(self) -> None:
        self.count = 0
        self.has_unknown = False
        self.is_unsettled = False
        self.escaped_at_least = False
        self.value = Fraction()
        self.late = Fraction()
        self.on_others = Fraction()
        self.escaped = Fraction()
        self.still_open = Fraction()
        self.liquidity: Final = defaultdict[date | None, Fraction](Fraction)
        self.assets: Final = set[str]()

    def add(self, row: Movement, worth: Fraction, *, is_own: bool) -> None:
        """Add ``worth``, the part of a row's value that the faults have harmed."""
        if row.outcome in ("open", "unpaid"):
            # It can still settle, and its payer will need the liquidity then.
            self.is_unsettled = True
        if row.outcome == "open":
            # It is not overdue yet, so it only makes the harm a lower bound.
            self.still_open += worth
            return
        self.count += 1
        self.value += worth
        if row.outcome == "late":
            self.late += worth
        if not is_own:
            self.on_others += worth

    def impact(self, unit: str, valuation: Valuation) -> Impact:
        converted = self.assets | {unit} if self.assets - {unit} else set()
        return Impact(
            asset=unit,
            count=self.count,
            value_failed_or_late=round(self.value),
            value_on_others=round(self.on_others),
            extra_liquidity=round(max(self.liquidity.values(), default=0)),
            still_open=round(self.still_open),
            at_least=self.has_unknown or bool(self.still_open),
            is_unsettled=self.is_unsettled,
            per_usd_e4={
                code: rate_in_e4(valuation.per_usd[code]) for code in sorted(converted - {USD})
            },
            value_failed=round(self.value) - round(self.late),
            value_late=round(self.late),
            value_escaped=round(self.escaped),
            escaped_at_least=self.escaped_at_least or UNSET,
        )


def impacts(
    table: SettlementTable, requests: Requests, scenario: Scenario, valuation: Valuation
) -> tuple[Impact, ...]:
    """One impact in the home currency, and one for each affected asset that can't be converted."""
    away = _absences(requests, scenario)
    # The home currency always has an impact, so that "no harm" differs from "not compared".
    tallies = defaultdict[str, _Tally](_Tally, {valuation.home: _Tally()})

    for row in table.rows:
        for account in row.comparisons:
            harm = _harmed_amount(row, account)
            if harm == 0:
                continue
            is_own = _is_senders_own_harm(table, row, account, requests.planned, away)
            for asset, minor in row.by_asset(account, harm, valuation):
                tally = tallies[valuation.unit_of(asset)]
                tally.assets.add(asset)
                tally.add(row, valuation.worth(minor or 0, asset), is_own=is_own)
                if minor is None:
                    # Neither run fixed the amount, as with a coupon whose rate is missing.
                    tally.has_unknown = True

    for row, account, _ in escaped_rows(table):
        for asset, minor in row.by_asset(account, row.value(account), valuation):
            tally = tallies[valuation.unit_of(asset)]
            tally.assets.add(asset)
            tally.escaped += valuation.worth(minor or 0, asset)

    # The simulator holds some steps back until a delayed order has arrived. Those had no chance to
    # escape, so the escaped value is only a lower bound.
    for _, _, row in steps_held_for_orders(requests, table):
        for account in row.blocked_by:
            for asset, _ in row.by_asset(account, row.value(account), valuation):
                tallies[valuation.unit_of(asset)].escaped_at_least = True

    # Liquidity is summed by day, because the same cash can serve again on the next one.
    for need in liquidity_usage(table):
        if need.extra:
            tally = tallies[valuation.unit_of(need.currency)]
            tally.assets.add(need.currency)
            tally.liquidity[need.date] += valuation.worth(need.extra, need.currency)

    return tuple(tallies[unit].impact(unit, valuation) for unit in valuation.ordered(tallies))


def _harmed_amount(row: Movement, account: str) -> int | None:
    """The amount of a row that the faults made fail, be late or stay open; None if unknown."""
    comparison = row.comparisons[account]
    if row.outcome == "open" and comparison.effect == "lost":
        return comparison.value
    return comparison.harm


def _absences(requests: Requests, scenario: Scenario) -> Mapping[str, Spans]:
    """When each party was away: its client or one of its validators was down or cut off."""
    validators = owners(scenario)
    away = defaultdict[str, Spans](Spans)
    for party in (*client_parties(scenario).values(), *newcomers(scenario).parties):
        client = client_id(party, (party,))
        for node in requests.away.keys() & {client, party, *validators.get(party, ())}:
            away[party] |= requests.away[node]
    return away


def _is_senders_own_harm(
    table: SettlementTable,
    row: Movement,
    account: str,
    steps: Sequence[RequestRow],
    away: Mapping[str, Spans],
) -> bool:
    """Whether the harm to a row is its sender's own: that party was away at some point between the
    planned time of sending and the deadline (or the row's end, if earlier).

    The sender is the payer, or in a trade either side. If the payer doesn't send the transaction,
    as with coupons and bonds that stay unsold, the harm is always on others.
    """
    step = row.plan.settling_request(steps)
    if step is None or step.plan is None:
        return False
    payer, payee = map(table.owner, row.sides(account))
    senders = {payer, payee} if row.kind == "trade" else {payer} & {step.plan.party}
    from_us = row.plan.at_us or step.due_us
    until_us = max(from_us + 1, min(row.due.at_us or NEVER_US, row.ended_us or NEVER_US))
    return any(away[party].within(from_us, until_us) for party in senders)
