"""Sums up what the faults cost, from the table of settlements joined with that without faults."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from fractions import Fraction
from typing import Final

from chainsim.results.money.movement import Movement
from chainsim.results.money.summary.totals import usage
from chainsim.results.money.summary.values import Impact
from chainsim.results.money.table import SettlementTable
from chainsim.results.money.valuation import Valuation
from chainsim.results.request_log import RequestRow
from chainsim.results.requests import Requests
from chainsim.results.spans import NEVER_US, Spans
from nodes.ledger.currencies import USD
from scenarios.plan.attackers import client_parties
from scenarios.plan.owners import owners
from scenarios.schema import Scenario


class _Tally:
    """The exact sums of one ``Impact``."""

    def __init__(self) -> None:
        self.count = self.unknown = 0
        self.is_unsettled = False
        self.value = self.late = self.on_others = self.still_open = Fraction()
        self.liquidity: Final = defaultdict[date | None, Fraction](Fraction)
        self.assets: Final = set[str]()

    def impact(self, unit: str, valuation: Valuation) -> Impact:
        converted = self.assets | {unit} if self.assets - {unit} else set()
        return Impact(
            asset=unit,
            count=self.count,
            value_failed_or_late=round(self.value),
            value_on_others=round(self.on_others),
            extra_liquidity=round(max(self.liquidity.values(), default=0)),
            still_open=round(self.still_open),
            at_least=bool(self.unknown or self.still_open),
            is_unsettled=self.is_unsettled,
            per_usd_e4={it: valuation.per_usd_e4[it] for it in sorted(converted - {USD})},
            value_failed=round(self.value) - round(self.late),
            value_late=round(self.late),
        )


def impacts(
    table: SettlementTable, requests: Requests, scenario: Scenario, valuation: Valuation
) -> tuple[Impact, ...]:
    """The impact in the home currency, and in each other affected asset that has no rate to it."""
    validators, away = owners(scenario), defaultdict[str, Spans](Spans)
    for client, party in client_parties(scenario).items():
        for node in requests.away.keys() & {client, party, *validators.get(party, ())}:
            away[party] |= requests.away[node]
    tallies = defaultdict[str, _Tally](_Tally, {valuation.home: _Tally()})
    for row in table.rows:
        for account in row.comparisons:
            is_own = _is_own(table, row, account, requests.planned, away)
            for asset, minor in _amounts(table, row, account, valuation):
                tally, worth = tallies[valuation.unit_of(asset)], valuation.worth(minor or 0, asset)
                tally.assets.add(asset)
                tally.unknown += minor is None
                tally.is_unsettled |= row.outcome in ("open", "unpaid")
                if row.outcome == "open":
                    tally.still_open += worth
                else:
                    tally.count += 1
                    tally.value += worth
                    tally.late += worth if row.outcome == "late" else 0
                    tally.on_others += 0 if is_own else worth
    for it in filter(lambda it: it.extra, usage(table)):
        tally = tallies[valuation.unit_of(it.currency)]
        tally.assets.add(it.currency)
        tally.liquidity[it.date] += valuation.worth(it.extra, it.currency)
    units = sorted(tallies, key=lambda it: (it != valuation.home, it in table.units, it))
    return tuple(tallies[unit].impact(unit, valuation) for unit in units)


def _is_own(
    table: SettlementTable,
    row: Movement,
    account: str,
    steps: Sequence[RequestRow],
    away: Mapping[str, Spans],
) -> bool:
    """Whether a row's payer had to send it, and was away between its planned time and its due time
    or earlier end. In a trade, either side counts."""
    step = row.plan.origin if row.plan.step is None else steps[row.plan.step]
    if step is None or step.plan is None:
        return False
    payer, payee = map(table.owner, row.sides(account))
    senders = {payer, payee} if row.kind == "trade" else {payer} & {step.plan.party}
    from_us = row.plan.at_us or step.due_us
    until_us = max(from_us + 1, min(row.due.at_us or NEVER_US, row.ended_us or NEVER_US))
    return any(away[party].within(from_us, until_us) for party in senders)


def _amounts(
    table: SettlementTable, row: Movement, account: str, valuation: Valuation
) -> Iterator[tuple[str, int | None]]:
    """Yield (asset, amount) of what the faults made fail, be late or stay open in a row. An
    exchange of two currencies counts in both only if no rate connects them."""
    other = row.comparisons[account]
    is_held_up = row.outcome == "open" and other.effect == "lost"
    if (minor := other.value if is_held_up else other.harm) == 0:
        return
    yield row.asset, minor
    if row.kind == "trade" and row.series in table.currencies:
        leg = row.goods.legs[account]
        if valuation.unit_of(leg.asset) != valuation.unit_of(row.asset):
            yield leg.asset, leg.amount
