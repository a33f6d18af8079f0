"""Cuts a market down to a few traders and series, so that its deals compete and overlap."""

from __future__ import annotations

from datetime import date, timedelta
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.market.market_rules import with_latest_rules, without_cap
from chainsim.explore.generate.market.unusual import at_end_of_month, with_unusual_genesis
from nodes.ledger.conventions.calendar import add_months
from nodes.ledger.transactions import SeriesDefine
from nodes.ledger.values.records import Rules
from nodes.ledger.versions import RULES_V1, RULES_V3, RULES_V5
from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.market.genesis import cheap_keys, first_business_day, rules_version, under_rules
from scenarios.market.genesis_merge import merged
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.genesis_spec import (
    PARTY_ROLES,
    GenesisSpec,
    PartySpec,
    RulesSpec,
    SeriesSpec,
    TaxSpec,
    TermsSpec,
)
from scenarios.values.money import Amount, parse_amount, show_amount
from scenarios.workload.market import Market
from scenarios.workload.market.features import FEATURES
from scenarios.workload.market.participants import TRADING_ROLES
from scenarios.workload.market.plan import Draft, Plan

MAX_UNITS: Final = 9
"""The largest opening holding of a series, in units of its denomination."""
_LATER_FEATURES: Final = ("limits", "shortfalls", "halts")
"""The life cycles that need recent rules, which ``_with_later_features`` adds."""
_FEATURES: Final = [
    name
    for name, feature in FEATURES.items()
    if name not in _LATER_FEATURES
    for _ in range(min(feature.rounds, 12) ** 2 // 12)
]
"""The kinds of life cycle. Long ones, which leave deals open, are listed more often."""
_DEALS: Final = (
    *("exchanges", "queues", "servicing", "tenders", "tokens", "trades", "transfers"),
    *("auctions", "fails") * 2,
    *("commodities", "subscriptions") * 3,
)
"""The life cycles that move value. Those with the most conditions are listed more often."""
WIDE_CAP: Final = "1000000.00 USD"
APPLICANT: Final = "applicant"


def small_market(scenario: Scenario) -> Scenario:
    """Reduce a scenario to its first market workload, with only a few kinds of deal. The genesis is
    reduced too, unless that makes it invalid."""
    stream = Stream(scenario.seed, "explore/small-market")
    market = next(each for each in scenario.workload if isinstance(each, Market))
    is_drawn = not market.features
    market = replace(
        market,
        features=market.features or (*stream.sample(_FEATURES, stream.pick((2, 4))), "servicing"),
        cycles=stream.pick((10, 16)),
        near_misses=stream.pick((0, 0, market.near_misses)),
        stop=min(scenario.duration, market.stop + (market.stop - market.start) // 3),
    )
    scenario = _with_earlier_rules(replace(scenario, workload=(market,)))
    moved = at_end_of_month(scenario)
    small = _if_valid(moved, _small_genesis(moved, stream), stream) or scenario
    return _with_later_features(small) if is_drawn else small


def few_deals(scenario: Scenario) -> Scenario:
    """Reduce a scenario to a few deals without near misses, which have time to settle late."""
    stream = Stream(scenario.seed, "explore/few-deals")
    market = next(each for each in scenario.workload if isinstance(each, Market))
    market = replace(
        market,
        features=market.features or tuple(stream.sample(_DEALS, 4)),
        cycles=8,
        near_misses=0,
        stop=min(scenario.duration, market.stop + (market.stop - market.start) // 3),
    )
    scenario = replace(scenario, workload=(market,))
    moved = at_end_of_month(scenario)
    genesis = _with_other_custody(_small_genesis(moved, stream), stream)
    if stream.below(4) and genesis.policies.programme_cap:  # it would refuse before other limits
        genesis = replace(genesis, policies=replace(genesis.policies, programme_cap=WIDE_CAP))
    return _if_valid(moved, genesis, stream) or scenario


def with_rules(draft: Draft, plan: Plan) -> Draft:
    """Give a new series several rules at once, with limits that its planned deals don't reach."""
    if not isinstance(body := draft.body, SeriesDefine):
        return draft
    limit = body.denomination * (10_000 if body.metal else 10**9 // body.denomination)
    rules = plan.pick(Rules(max_balance=limit), Rules(supply_limit=limit), Rules())
    rules = Rules() if body.underlying else rules  # its asset is the limit
    rules = replace(rules, topics=plan.pick((), ("accredited",)), countries=body.rules.countries)
    return replace(draft, body=replace(body, rules=rules))


def _with_later_features(scenario: Scenario) -> Scenario:
    """Add each later life cycle to one in three small markets whose rules have it. A stream for
    each leaves the deals of all other markets as they are."""
    [market] = scenario.workload
    assert isinstance(market, Market)
    for name in _LATER_FEATURES:
        is_known = rules_version(scenario) >= FEATURES[name].since
        if is_known and not Stream(scenario.seed, f"explore/{name}").below(3):
            market = replace(market, features=(*market.features, name))
    return replace(scenario, workload=(market,))


def _with_earlier_rules(scenario: Scenario) -> Scenario:
    """Start one chain in four under an earlier version of the rules, as deployments still do."""
    stream = Stream(scenario.seed, "explore/earlier-rules")
    if scenario.genesis.rules_version or stream.below(4):
        return scenario
    earlier = under_rules(scenario, stream.between(RULES_V1, RULES_V3))
    return earlier if checked_genesis(earlier, cheap_keys(earlier))[0] else scenario


def _if_valid(scenario: Scenario, genesis: GenesisSpec, stream: Stream) -> Scenario | None:
    """Give a scenario ``genesis`` with random rules; None if that is invalid."""
    small = with_latest_rules(replace(scenario, genesis=genesis))
    if rules_version(small) >= RULES_V5 and not stream.below(5):
        small = without_cap(small)
    return with_unusual_genesis(small) if checked_genesis(small, cheap_keys(small))[0] else None


def _with_other_custody(spec: GenesisSpec, stream: Stream) -> GenesisSpec:
    """Give some clients a separate account for cash, and move some accounts to other firms, one of
    which has no licence yet. A guard that tests the wrong account or firm then answers wrongly."""
    applicant = PartySpec(
        id=APPLICANT, role="vasp", licence="NOC_GRANTED", goaml=not stream.below(3)
    )
    parties, accounts = (*spec.parties, applicant), []
    exchanges = [it.id for it in parties if PARTY_ROLES[it.role or ""] == "vasp"]
    firms = exchanges + [it.id for it in parties if PARTY_ROLES[it.role or ""] == "dealer"]
    for account in spec.accounts:
        parts, held = [account], account.balance or ()
        if account.custodian and stream.bits(1):
            cash = tuple(it for it in held if it.split()[-1] in (spec.currencies or ()))
            parts = [
                replace(account, balance=tuple(it for it in held if it not in cash)),
                replace(account, id=f"{account.id}-cash", balance=cash),
            ]
        if account.custodian in exchanges and not stream.below(3):
            parts = [replace(it, custodian=firms[-1]) for it in parts]  # a bank, if there is one
        for part in parts:
            moves = (part.custodian or part.owner in firms) and not stream.below(5)
            firm = stream.pick(stream.pick((firms, exchanges)))
            accounts.append(replace(part, custodian=firm) if moves else part)
    return replace(spec, parties=parties, accounts=tuple(accounts))


def _small_genesis(scenario: Scenario, stream: Stream) -> GenesisSpec:
    """Keep the accounts of one or two traders of each role, and give them one or two series.
    The asset that backs a sukuk is worth only a few more units than they hold."""
    spec, pick = merged(scenario), stream.pick
    owners, dropped = {account.owner for account in spec.accounts}, set[str | None]()
    roles = {PARTY_ROLES[it.role or ""] for it in spec.parties if it.id in owners}
    for role in TRADING_ROLES:
        ids = [
            it.id for it in spec.parties if it.id in owners and PARTY_ROLES[it.role or ""] == role
        ]
        kept = pick((1, 1, 2)) if len(roles & set(TRADING_ROLES)) > 1 else 2
        dropped.update(stream.sample(ids, max(0, len(ids) - kept)))
    accounts = [it for it in spec.accounts if it.owner not in dropped]
    if not accounts:
        return spec
    currencies, series, values = spec.currencies or (), [], {}
    held = {a.id: [it for it in a.balance or () if it.split()[-1] in currencies] for a in accounts}
    for old in stream.sample(spec.series, pick((1, 2, 2))):
        units = {id_: stream.between(1, MAX_UNITS) for id_ in held if stream.below(4)}
        for id_, count in units.items() if not old.metal else ():
            held[id_].append(_units(old, count))
        limit = sum(units.values()) + stream.between(2, 12)
        new = replace(old, rules=pick((old.rules, _rules(old, limit, stream))))
        if not old.metal:
            new = _paying_soon(new, first_business_day(scenario, spec), stream)
            if rules_version(scenario) >= RULES_V3:
                new = replace(new, terms=_terms(new, pick(accounts).id, stream))
        series.append(new)
        if old.underlying:
            face = parse_amount(old.denomination)
            values[old.underlying] = show_amount(Amount(face.minor * limit, face.asset))
    assets = tuple(replace(it, value=values.get(it.id, it.value)) for it in spec.assets)
    funded = tuple(replace(it, balance=tuple(held[it.id])) for it in accounts)
    return replace(
        spec, accounts=funded, series=tuple(series), assets=assets, crowds=(), balances=()
    )


def _rules(series: SeriesSpec, limit: int, stream: Stream) -> RulesSpec:
    """Pick holding and transfer limits for a series that are low enough for a few deals to hit."""
    rules = RulesSpec(
        max_balance=stream.pick((None, _units(series, 2 * MAX_UNITS + 1))),
        supply_limit=stream.pick((None, _units(series, limit))),
        topics=stream.pick(((), (), ("accredited",))),
        countries=stream.pick(((), (), (), ("PK",))),
        approval=not stream.below(3),
    )
    window = replace(rules, window_days=stream.pick((1, 2)), window_limit=_units(series, 6))
    return stream.pick((rules, window))


def _paying_soon(series: SeriesSpec, start: date, stream: Stream) -> SeriesSpec:
    """Change a series so that it pays a coupon or matures in the week after ``start``."""
    payday = start + timedelta(stream.between(3, 7))
    if not series.coupon:
        return replace(series, issue_date=payday - timedelta(weeks=12), maturity_date=payday)
    maturity = add_months(payday, stream.pick((0, 12, 12)))
    return replace(series, issue_date=add_months(payday, -12), maturity_date=maturity)


def _terms(series: SeriesSpec, account: str, stream: Stream) -> TermsSpec | None:
    """Randomly give a series a tax, an earlier record date or a floating coupon."""
    rates = {"AE": Decimal("7.5")}
    tax = TaxSpec(account=account, rate=Decimal(15), countries=rates, issue_price=Decimal("96.5"))
    terms = replace(series.terms or TermsSpec(), tax=stream.pick((None, tax)))
    if series.coupon:
        floating = stream.pick((terms.coupon_type, "floating"))
        terms = replace(terms, record_days=stream.pick((None, 2)), coupon_type=floating)
    return None if terms == TermsSpec() else terms


def _units(series: SeriesSpec, count: int) -> str:
    return f"{parse_amount(series.denomination or f'1 {series.id}').minor * count} {series.id}"
