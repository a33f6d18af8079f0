"""Draws the customs of a market that need the latest ledger rules."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from nodes.ledger.versions import LATEST_RULES
from scenarios.calendar.weekdays import WEEKDAYS, Weekday
from scenarios.market.genesis import first_business_day
from scenarios.market.genesis_merge import NOTHING, merged
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.genesis_spec import AccountSpec
from scenarios.tables.meanings import SCHEMAS

WEEKENDS: Final[tuple[tuple[Weekday, ...], ...]] = (
    ("saturday", "sunday"),
    ("friday", "saturday"),
    ("friday", "sunday"),
    ("friday",),
    ("monday", "saturday", "sunday"),
    (),
)


def with_latest_rules(scenario: Scenario) -> Scenario:
    """Mostly give a scenario the latest rules, a random weekend, and accounts whose income goes to
    others. A version, weekend or cash account that it states stays."""
    stream, genesis = Stream(scenario.seed, "explore/rules"), scenario.genesis
    if genesis.rules_version or not stream.below(4):
        return scenario
    spec = merged(scenario)
    if spec.weekend is None:
        first = WEEKDAYS[first_business_day(scenario, spec).weekday()]
        genesis = replace(genesis, weekend=stream.pick([it for it in WEEKENDS if first not in it]))
    siblings: dict[object, list[str]] = {}
    for it in spec.accounts:
        siblings.setdefault((it.owner, it.custodian), []).append(it.id)

    def paid(account: AccountSpec) -> AccountSpec:
        ids = siblings.get((account.owner, account.custodian), [])
        others = [it for it in ids if it != account.id]
        if account.cash_account or not others or not stream.below(3):
            return account
        return replace(account, cash_account=stream.pick(others))

    accounts = tuple(map(paid, genesis.accounts))
    return replace(
        scenario, genesis=replace(genesis, rules_version=LATEST_RULES, accounts=accounts)
    )


def without_cap(scenario: Scenario) -> Scenario:
    """Remove the programme cap of a scenario with the latest rules, and so its need for fixings.
    Only a genesis of schema 3 or later that includes nothing can lack one, so an older scenario
    gets the latest schema."""
    spec = merged(scenario)
    parties = tuple(replace(it, country=it.country or "PK") for it in spec.parties)
    policies = replace(spec.policies, programme_cap=None)
    genesis = replace(spec, include=NOTHING, parties=parties, policies=policies)
    schema = scenario.schema if scenario.meanings.market_defaults else SCHEMAS[-1]
    return replace(scenario, schema=schema, genesis=genesis)
