"""Warns of limits on a security's holders that can affect no party of the scenario.

An example is a cap on foreign holdings when all parties are domestic. Limits are set in the
``rules`` of a series (a bond or commodity), or later by the action ``restrict``.
"""

from collections.abc import Iterator

from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import PartyRegister, SeriesRestrict
from nodes.ledger.values.records import LIMITS
from scenarios.loading.checking.phase import Valid
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.market.genesis import rules_version
from scenarios.tables.genesis_spec import HOLDER_ROLES
from scenarios.workload.base import Context
from scenarios.workload.market import Market


def idle_limit_warnings(valid: Valid) -> Iterator[str]:
    """Yield a warning for each limit on holders that applies to none of the scenario's parties."""
    # A `market` workload generates random parties, which aren't known here.
    draws_parties = any(isinstance(workload, Market) for workload in valid.scenario.workload)
    if draws_parties or not RuleSet(rules_version(valid.scenario)).holder_limits:
        return
    context = valid.context
    stated = list(dict.fromkeys(_stated_limits(context)))
    if not stated:
        return
    holders = _possible_holders(context)
    countries = {party.id: party.country for party in context.genesis.parties}
    homes = {account.id: countries[account.owner] for account in context.genesis.accounts}
    for place, id_, field in stated:
        limit, series = LIMITS[field], context.series(id_)
        problem = f"{limit.name} in {place} of {id_} binds no party"
        if limit.binds == "buyer-abroad":
            home = homes.get(series.issuer_account) if series else None
            if all(country == home for _, country in holders):
                yield f"{problem}: none is outside {home}; state each party's `country`"
        elif all(role != "investor" for role, _ in holders):
            yield f'{problem}: it applies to the role "investor", which no party has'


def _stated_limits(context: Context) -> Iterator[tuple[str, str, str]]:
    """Yield each limit as (where it is set, in the warning's words; the series; the limit's
    field)."""
    for id_, definition in context.definitions().items():
        for field in definition.series.rules.limits:
            yield "the rules", id_, field
    for _, body in outline(context, ("SERIES_RESTRICT",)):
        if isinstance(body, SeriesRestrict):
            for field, value in body.changes.items():
                if value is not None:
                    yield "a restrict", body.series, field


def _possible_holders(context: Context) -> set[tuple[str, str]]:
    """The (role, country) of the parties that may hold a series, now or after their onboarding."""
    parties: set[tuple[str, str]] = {
        (party.role, party.country) for party in context.genesis.parties
    }
    for _, body in outline(context, ("PARTY_REGISTER",)):
        if isinstance(body, PartyRegister):
            parties.add((body.role, body.country))
    return {(role, country) for role, country in parties if role in HOLDER_ROLES}
