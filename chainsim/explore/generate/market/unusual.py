"""Adds rare features to randomly generated markets, so that the ledger's edge cases get tested.

``small_market`` generates small scenarios on which the ledger runs alone, without consensus. This
module changes some of them: it starts them at the end of a month, gives their series uncommon
terms, or relates their parties in uncommon ways. A *series* is a bond, a bill or a commodity token.
Its rules may list *topics*: attestations such as "accredited" that each holder needs from a trusted
firm.
"""

from datetime import date, timedelta
from decimal import Decimal
from typing import Final, get_args

from msgspec.structs import replace

from nodes.ledger.conventions import terms
from nodes.ledger.conventions.calendar import add_months
from nodes.ledger.genesis import CLAIM_TOPICS
from nodes.ledger.instruments.schedule import payment_day
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import EXCHANGE, LICENSOR, MINISTRY
from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.market.genesis import cheap_keys, closed_days, rules_version
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.genesis_spec import (
    PARTY_ROLES,
    AccountSpec,
    GenesisSpec,
    PartySpec,
    RulesSpec,
    SeriesSpec,
    TermsSpec,
)
from scenarios.values.money import Amount, parse_amount, show_amount

ODDS: Final = 3
"""One small market in this many gets each kind of change, independently of the others."""
RARE_ODDS: Final = 10
"""The lower odds of a second issuer, which makes the ledger refuse whole deals."""
LAST_MONTHS: Final = (1, 2, 7, 12)
"""The months at whose end a run may start: two long ones, February, and the end of the year."""
TINY_DENOMINATION: Final = 5
"""In minor units. The coupon of one such unit is less than a minor unit, so rounding decides."""
SECOND_ISSUER: Final = "second-issuer"


def at_end_of_month(scenario: Scenario) -> Scenario:
    """Sometimes move the start of a scenario without holidays to the last days of a month in the
    next year, and give it a holiday. The caller must give its series new dates."""
    stream, spec = Stream(scenario.seed, "explore/month-end"), merged_genesis(scenario)
    old = scenario.calendar.start
    if old is None or spec.calendar is not None or stream.below(ODDS):
        return scenario
    # Count back a few days from the first of the following month, and move to a business day.
    next_month = add_months(date(old.year + 1, 1, 1), stream.pick(LAST_MONTHS))
    start = payment_day(next_month - timedelta(stream.between(3, 7)), closed_days(spec))
    # A calendar that lists holidays covers only their years. So a run that starts in December also
    # tests that the ledger refuses to open days beyond its calendar.
    holiday = start + timedelta(stream.pick((-7, 1, 2)))
    # The exchange rates (``fx``) move with the start.
    fx = tuple(replace(fix, date=fix.date + (start - old)) for fix in scenario.genesis.fx)
    genesis = replace(scenario.genesis, calendar=(holiday,), fx=fx)
    return replace(scenario, calendar=replace(scenario.calendar, start=start), genesis=genesis)


def with_unusual_genesis(scenario: Scenario) -> Scenario:
    """Sometimes change the series or parties of a small market, unless that makes it invalid."""
    stream, spec = Stream(scenario.seed, "explore/unusual"), scenario.genesis
    rules = RuleSet(rules_version(scenario))
    if rules.custom_terms and not stream.below(ODDS):
        series = (_with_longer_rules(_with_other_terms(old, rules, stream)) for old in spec.series)
        spec = replace(spec, series=tuple(series))
    if spec.series and not stream.below(RARE_ODDS):
        spec = _with_second_issuer(spec)
    if not stream.below(ODDS):
        spec = _with_banks_as_clients(spec, stream)
    if not stream.below(ODDS):
        spec = _with_untrusted_role(spec, stream)
    if rules.exact_rates and not stream.below(ODDS):
        spec = replace(spec, series=tuple(_with_finer_rate(old, stream) for old in spec.series))
    if spec is scenario.genesis:
        return scenario
    changed = replace(scenario, genesis=spec)
    return changed if checked_genesis(changed, cheap_keys(changed))[0] else scenario


def _with_finer_rate(series: SeriesSpec, stream: Stream) -> SeriesSpec:
    """Give six decimals to the exchange rate at which a series' opening holdings count."""
    rate = series.per_usd or series.pkr_per_usd
    if not rate:
        return series
    return replace(series, per_usd=rate + Decimal(stream.between(1, 99)).scaleb(-6))


def _with_other_terms(series: SeriesSpec, rules: RuleSet, stream: Stream) -> SeriesSpec:
    """Draw the conventions of a series, and perhaps a tiny denomination."""
    if series.metal or not series.denomination:
        return series
    new_terms = replace(
        series.terms or TermsSpec(),
        # The first day count, ACT/ACT-ICMA, is left out because a bill can't have it.
        day_count=stream.pick(get_args(terms.DayCount)[1:]),
        business_day=stream.pick(get_args(terms.BusinessDay)),
        rounding=stream.pick(get_args(terms.Rounding)),
    )
    if stream.bits(1):
        tiny = Amount(TINY_DENOMINATION, parse_amount(series.denomination).asset)
        series = replace(series, denomination=show_amount(tiny))
    if not series.coupon or not series.maturity_date or not series.issue_date:
        return replace(series, terms=new_terms)
    # An early record date leaves more deals between it and the payment.
    new_terms = replace(new_terms, record_days=stream.between(1, 4), month_end=bool(stream.bits(1)))
    if rules.coupon_terms:
        new_terms = replace(
            new_terms, last_period_yield=stream.pick(get_args(terms.LastPeriodYield))
        )
    if stream.below(3):
        # A last period of a few days puts two record dates into one run.
        maturity = add_months(series.issue_date, 12) + timedelta(stream.between(1, 3))
        return replace(series, maturity_date=maturity, terms=replace(new_terms, stub="short-last"))
    # Otherwise, test a series that has holders although an auction has yet to set its coupon.
    new_terms = replace(new_terms, coupon_type="fixed", bids="coupon")
    return replace(series, coupon=Decimal(0), terms=new_terms)


def _with_longer_rules(series: SeriesSpec) -> SeriesSpec:
    """Put another entry first in a series' lists of countries and topics, if it has any. That
    catches code which looks only at a list's first entry."""
    rules = series.rules or RulesSpec()
    if rules.countries:
        rules = replace(rules, countries=tuple(dict.fromkeys(("AE", *rules.countries))))
    if rules.topics:
        rules = replace(rules, topics=tuple(dict.fromkeys(("identity", *rules.topics))))
    return replace(series, rules=rules)


def _with_second_issuer(spec: GenesisSpec) -> GenesisSpec:
    """Let another ministry be the issuer of the last series."""
    account = AccountSpec(id=f"{SECOND_ISSUER}/cash", owner=SECOND_ISSUER)
    return replace(
        spec,
        parties=(*spec.parties, PartySpec(id=SECOND_ISSUER, role=MINISTRY, country="PK")),
        accounts=(*spec.accounts, account),
        series=(*spec.series[:-1], replace(spec.series[-1], issuer_account=account.id)),
    )


def _with_banks_as_clients(spec: GenesisSpec, stream: Stream) -> GenesisSpec:
    """Make one bank the custodian of all banks' accounts, its own included."""
    banks = {party.id for party in spec.parties if PARTY_ROLES[party.role or ""] == "dealer"}
    owners = [account.owner for account in spec.accounts if account.owner in banks]
    if not owners:
        return spec
    custodian = stream.pick(owners)
    accounts = (
        replace(account, custodian=custodian) if account.owner in banks else account
        for account in spec.accounts
    )
    return replace(spec, accounts=tuple(accounts))


def _with_untrusted_role(spec: GenesisSpec, stream: Stream) -> GenesisSpec:
    """Stop trusting the claims of the licensor or of the exchanges, on any
    topic. Banks still make the claims that deals need."""
    untrusted = stream.pick((LICENSOR, EXCHANGE))
    topics = {
        entry.topic: tuple(role for role in entry.issuers if role != untrusted)
        for entry in CLAIM_TOPICS
    }
    policies = replace(spec.policies, claim_topics=spec.policies.claim_topics or topics)
    return replace(spec, policies=policies)
