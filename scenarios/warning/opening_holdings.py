"""Warns of opening balances that break their series' rules, which the ledger applies only later."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from nodes.ledger.conventions.currencies import amount, commodity_unit
from nodes.ledger.transactions import ClaimAdd
from nodes.ledger.values.records import Series
from scenarios.errors import Advisory
from scenarios.market.genesis_merge import merged
from scenarios.plan.context import cheap_context
from scenarios.schema import Scenario
from scenarios.support.short_lists import listed
from scenarios.validation.planned_issues import outline
from scenarios.workload.base import Context


def holding_warnings(scenario: Scenario) -> Iterator[Advisory]:
    """Yield a warning for each broken rule of each series."""
    if not any(series.rules for series in merged(scenario).series):
        return  # A large genesis takes long to build.
    context = cheap_context(scenario)
    for series in context.genesis.series:
        for rule, breach in _breaches(series, context):
            yield Advisory(f"the opening balances of {series.id} break its rules.{rule}: {breach}")


def _breaches(series: Series, context: Context) -> Iterator[tuple[str, str]]:
    """Yield each broken rule with a description. The other rules restrict only transfers."""
    genesis, rules = context.genesis, series.rules
    unit = commodity_unit(series.metal, series.unit) or series.currency
    owners = {account.id: account.owner for account in genesis.accounts}
    held = Counter[str]()
    for balance in genesis.balances:
        if balance.asset == series.id and balance.amount:
            held[owners[balance.account]] += balance.amount

    def above(limit: int) -> str:
        return f"more than {amount(limit, unit, decimals=dict(genesis.decimals))}"

    if 0 < rules.supply_limit < held.total():
        yield "supply_limit", f"they add up to {above(rules.supply_limit)}"
    if large := [party for party, total in held.items() if 0 < rules.max_balance < total]:
        yield "max_balance", f"{above(rules.max_balance)} is held by {listed(large, 3)}"
    holders = (party for party in genesis.parties if party.id in held)
    foreign = [party.id for party in holders if party.country not in rules.countries]
    if rules.countries and foreign:
        yield "countries", f"the list lacks the country of {listed(foreign, 3)}"
    for topic in rules.topics:  # A genesis has no claims, so those of later steps must do.
        claims = (
            body for _, body in outline(context, ("CLAIM_ADD",)) if isinstance(body, ClaimAdd)
        )
        subjects = {claim.subject for claim in claims if claim.topic == topic}
        if lacking := [party for party in held if party not in subjects]:
            yield "topics", f'no CLAIM_ADD gives the claim "{topic}" to {listed(lacking, 3)}'
