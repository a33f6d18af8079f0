"""Warns of opening balances that break the rules of their series (a bond or commodity).

The ledger applies rules such as a maximum balance only to transactions, so it accepts such a
genesis. Also warns of parties that count as foreign holders only because they have no country.
"""

from collections import Counter
from collections.abc import Callable, Iterator

from nodes.ledger.conventions.currencies import amount, commodity_unit
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.tally import count_holders
from nodes.ledger.transactions import ClaimAdd, SeriesRestrict
from nodes.ledger.values.records import UNKNOWN_COUNTRY, Party, Series
from scenarios.loading.checking.phase import Valid
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.market.genesis import rules_version
from scenarios.market.genesis_merge import merged_genesis
from scenarios.support.short_lists import join_capped
from scenarios.tables.genesis_spec import HOLDER_ROLES
from scenarios.workload.base import Context


def holding_warnings(valid: Valid) -> Iterator[str]:
    """Yield a warning for each broken rule of each series."""
    if not any(series.rules for series in merged_genesis(valid.scenario).series):
        return  # A large genesis takes long to build.
    context = valid.context
    for series in context.genesis.series:
        for rule, breach in _breaches(series, context):
            yield f"the opening balances of {series.id} break its rules.{rule}: {breach}"


def unknown_country_warnings(valid: Valid) -> Iterator[str]:
    """Warn of the parties without a country that hold, or could buy, a series with max_abroad."""
    if not RuleSet(rules_version(valid.scenario)).holder_limits:
        return
    context = valid.context
    genesis = context.genesis
    owners = {account.owner for account in genesis.accounts}
    holders = (
        party for party in genesis.parties if party.id in owners and party.role in HOLDER_ROLES
    )
    unknown = [party.id for party in holders if party.country == UNKNOWN_COUNTRY]
    if not unknown:
        return
    known = (definition.series for definition in context.definitions().values())
    limited = [series.id for series in known if "max_abroad_e4" in series.rules.limits]
    for _, body in outline(context, ("SERIES_RESTRICT",)):
        if isinstance(body, SeriesRestrict) and isinstance(body.max_abroad_e4, int):
            limited.append(body.series)
    for series in dict.fromkeys(limited):
        yield (
            f"max_abroad of {series} counts holders without a country as abroad; "
            f"state the country of {join_capped(unknown, 3)}"
        )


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
        yield "max_balance", f"{above(rules.max_balance)} is held by {join_capped(large, 3)}"
    holders = (party for party in genesis.parties if party.id in held)
    foreign = [party.id for party in holders if party.country not in rules.countries]
    if rules.countries and foreign:
        yield "countries", f"the list lacks the country of {join_capped(foreign, 3)}"
    if rules.limits:
        parties = {party.id: party for party in genesis.parties}
        home = parties[owners[series.issuer_account]].country
        totals = {parties[id_]: total for id_, total in held.items()}
        yield from _exceeded_limits(series.rules.limits, home, totals, above)
    for topic in rules.topics:
        # Holders need a claim (a certificate, such as of a KYC check) on each topic. A genesis has
        # no claims, so those that later steps add count.
        claims = (
            body for _, body in outline(context, ("CLAIM_ADD",)) if isinstance(body, ClaimAdd)
        )
        subjects = {claim.subject for claim in claims if claim.topic == topic}
        if lacking := [party for party in held if party not in subjects]:
            yield "topics", f'no step gives the claim "{topic}" to {join_capped(lacking, 3)}'


def _exceeded_limits(
    limits: dict[str, int], home: str, totals: dict[Party, int], above: Callable[[int], str]
) -> Iterator[tuple[str, str]]:
    """Yield each exceeded limit on holders with a description. ``above`` formats "more than
    AMOUNT". Limits that end in ``_e4`` are percentages in ten-thousandths."""
    tally, outstanding = count_holders(home, totals), sum(totals.values())
    allowed = outstanding * limits.get("max_abroad_e4", PER_100_E4) // PER_100_E4
    if tally.abroad > allowed:
        yield "max_abroad", f"{above(allowed)} is held abroad"
    allowed = outstanding * limits.get("max_share_e4", PER_100_E4) // PER_100_E4
    investors = (party for party in totals if party.role == "investor")
    if large := [party.id for party in investors if totals[party] > allowed]:
        yield "max_share", f"{above(allowed)} is held by {join_capped(large, 3)}"
    if tally.investors > limits.get("max_investors", tally.investors):
        yield "max_investors", f"the number of investors is {tally.investors:,}"
