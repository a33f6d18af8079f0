"""Cuts a market down to a few traders and series, so that its deals compete and overlap.

A *market* is a workload that plans random *life cycles*, such as an auction from its announcement
to its settlement. Its ``features`` name the kinds of life cycle, and its *near misses* are
transactions that are almost valid. A *series* is a bond, a bill or a commodity token.

``sweep.ledger_run`` executes the reduced scenarios on a ledger without a network. All choices come
from named random streams of the scenario's seed. ``stream.below(n)`` is zero once in n draws, and a
value that ``stream.pick`` is given twice is twice as likely.
"""

from datetime import date, timedelta
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.market.market_rules import with_latest_rules, without_cap
from chainsim.explore.generate.market.unusual import at_end_of_month, with_unusual_genesis
from nodes.ledger.conventions.calendar import add_months
from nodes.ledger.transactions import SeriesDefine
from nodes.ledger.values.records import EXCHANGE, Rules
from nodes.ledger.versions import RULES_V1, RULES_V3, RULES_V4, RULES_V5
from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.market.genesis import cheap_keys, first_business_day, rules_version, under_rules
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
"""The kinds of life cycle that need a recent version of the ledger's rules."""
_FEATURES: Final = [
    name
    for name, feature in FEATURES.items()
    if name not in _LATER_FEATURES
    for _ in range(min(feature.rounds, 12) ** 2 // 12)
]
"""The other kinds of life cycle, each repeated to weight a random choice. Long life cycles overlap
more with others, so they are favoured: the weight is 1 at four rounds, and grows with the square of
the length up to 12."""
_DEALS: Final = (
    *("exchanges", "queues", "servicing", "tenders", "tokens", "trades", "transfers"),
    *("auctions", "fails") * 2,
    *("commodities", "subscriptions") * 3,
)
"""The life cycles that move value. Those with the most conditions are listed more often."""
WIDE_CAP: Final = "1000000.00 USD"
"""A raised cap on the value of all issues together."""
APPLICANT: Final = "applicant"
"""The id of an added exchange that has applied for a licence."""


def small_market(scenario: Scenario) -> Scenario:
    """Reduce a scenario to its first market workload, with only a few kinds of deal. The genesis is
    reduced too, unless that makes it invalid."""
    stream = Stream(scenario.seed, "explore/small-market")
    market = next(workload for workload in scenario.workload if isinstance(workload, Market))
    has_random_features = not market.features
    market = replace(
        market,
        # "servicing" pays coupons and redemptions, which the reduced series owe within a week.
        features=market.features or (*stream.sample(_FEATURES, stream.pick((2, 4))), "servicing"),
        cycles=stream.pick((10, 16)),
        near_misses=stream.pick((0, 0, market.near_misses)),
        stop=_extended_stop_us(market, scenario),
    )
    scenario = _with_earlier_rules(replace(scenario, workload=(market,)))
    redated = at_end_of_month(scenario)
    small = _with_genesis_if_valid(redated, _small_genesis(redated, stream), stream) or scenario
    return _with_later_features(small) if has_random_features else small


def few_deals(scenario: Scenario) -> Scenario:
    """Reduce a scenario to a few valid deals, in a market that runs long enough for even a delayed
    deal to settle."""
    stream = Stream(scenario.seed, "explore/few-deals")
    market = next(workload for workload in scenario.workload if isinstance(workload, Market))
    market = replace(
        market,
        features=market.features or tuple(stream.sample(_DEALS, 4)),
        cycles=8,
        near_misses=0,
        stop=_extended_stop_us(market, scenario),
    )
    scenario = replace(scenario, workload=(market,))
    redated = at_end_of_month(scenario)
    genesis = _with_other_custody(_small_genesis(redated, stream), stream)
    # The cap on all issues together would refuse a deal before the other limits are tested, so
    # three seeds in four raise it.
    if stream.below(4) and genesis.policies.programme_cap:
        genesis = replace(genesis, policies=replace(genesis.policies, programme_cap=WIDE_CAP))
    return _with_genesis_if_valid(redated, genesis, stream) or scenario


def with_compliance_rules(draft: Draft, plan: Plan) -> Draft:
    """Give random compliance rules to the series that ``draft``, a planned transaction, defines.
    Other transactions are returned as they are."""
    if not isinstance(body := draft.body, SeriesDefine):
        return draft
    # The planned deals stay below this limit. The module ``obstruction`` adds deals that reach it.
    limit = body.denomination * (10_000 if body.metal else 10**9 // body.denomination)
    rules = plan.pick(Rules(max_balance=limit), Rules(supply_limit=limit), Rules())
    if body.underlying:
        rules = Rules()  # the value of the underlying asset limits the issue already
    rules = replace(rules, topics=plan.pick((), ("accredited",)), countries=body.rules.countries)
    return replace(draft, body=replace(body, rules=rules))


def _extended_stop_us(market: Market, scenario: Scenario) -> int:
    """The time at which the market stops if it lasts a third longer, but no longer than the run."""
    return min(scenario.duration, market.stop + (market.stop - market.start) // 3)


def _with_later_features(scenario: Scenario) -> Scenario:
    """Add each of ``_LATER_FEATURES`` to one market in three, if the ledger's rules support it."""
    [market] = scenario.workload
    assert isinstance(market, Market)
    for name in _LATER_FEATURES:
        is_supported = rules_version(scenario) >= FEATURES[name].since
        # Each feature has its own stream, so adding one doesn't change any other draw.
        if is_supported and not Stream(scenario.seed, f"explore/{name}").below(3):
            market = replace(market, features=(*market.features, name))
    return replace(scenario, workload=(market,))


def _with_earlier_rules(scenario: Scenario) -> Scenario:
    """Start one chain in four under an earlier version of the rules, as deployments still do."""
    stream = Stream(scenario.seed, "explore/earlier-rules")
    if scenario.genesis.rules_version or stream.below(4):
        return scenario
    earlier = under_rules(scenario, stream.between(RULES_V1, RULES_V4))
    return earlier if _has_valid_genesis(earlier) else scenario


def _with_genesis_if_valid(
    scenario: Scenario, genesis: GenesisSpec, stream: Stream
) -> Scenario | None:
    """Give a scenario ``genesis``, with random variations. None if the result is invalid."""
    small = with_latest_rules(replace(scenario, genesis=genesis))
    # Only from version 5 of the rules on may a genesis lack the cap on all issues together.
    if rules_version(small) >= RULES_V5 and not stream.below(5):
        small = without_cap(small)
    return with_unusual_genesis(small) if _has_valid_genesis(small) else None


def _has_valid_genesis(scenario: Scenario) -> bool:
    return bool(checked_genesis(scenario, cheap_keys(scenario))[0])


def _with_other_custody(spec: GenesisSpec, stream: Stream) -> GenesisSpec:
    """Give some clients a separate account for cash, and move some accounts to other custodians,
    one of which has no licence yet. This exposes a ledger that checks the wrong account or firm."""
    # This exchange has only a no-objection certificate (NOC), and one in three is registered for
    # anti-money-laundering reports (goAML).
    applicant = PartySpec(
        id=APPLICANT, role=EXCHANGE, licence="NOC_GRANTED", goaml=not stream.below(3)
    )
    parties, accounts = (*spec.parties, applicant), []
    exchanges = [party.id for party in parties if _role(party) == EXCHANGE]
    firms = exchanges + [party.id for party in parties if _role(party) == "dealer"]
    for account in spec.accounts:
        parts = [account]
        if account.custodian and stream.bits(1):
            parts = _split_off_cash(account, spec)
        if account.custodian in exchanges and not stream.below(3):
            # The last firm is a bank (a "dealer"), if there is one.
            parts = [replace(part, custodian=firms[-1]) for part in parts]
        for part in parts:
            changes_custodian = (part.custodian or part.owner in firms) and not stream.below(5)
            firm = stream.pick(stream.pick((firms, exchanges)))
            accounts.append(replace(part, custodian=firm) if changes_custodian else part)
    return replace(spec, parties=parties, accounts=tuple(accounts))


def _split_off_cash(account: AccountSpec, spec: GenesisSpec) -> list[AccountSpec]:
    """Split an account into one with its securities and one with its cash."""
    cash = _cash_of(account, spec)
    securities = tuple(amount for amount in account.balance or () if amount not in cash)
    return [
        replace(account, balance=securities),
        replace(account, id=f"{account.id}-cash", balance=cash),
    ]


def _cash_of(account: AccountSpec, spec: GenesisSpec) -> tuple[str, ...]:
    """The opening balances of an account that are in a currency, such as "100.00 PKR"."""
    currencies = spec.currencies or ()
    return tuple(amount for amount in account.balance or () if amount.split()[-1] in currencies)


def _small_genesis(scenario: Scenario, stream: Stream) -> GenesisSpec:
    """Keep the accounts of a few traders with their cash, and let them hold one or two series."""
    spec = merged_genesis(scenario)  # the genesis with everything that it includes
    accounts = _accounts_of_few_traders(spec, stream)
    if not accounts:
        return spec
    balances = {account.id: list(_cash_of(account, spec)) for account in accounts}
    all_series, asset_values = [], {}
    for series in stream.sample(spec.series, stream.pick((1, 2, 2))):
        # Three accounts in four hold the series; none begins with a commodity token.
        units = {id_: stream.between(1, MAX_UNITS) for id_ in balances if stream.below(4)}
        if not series.metal:
            for id_, count in units.items():
                balances[id_].append(_amount_text(series, count))
        # Only a few more units can be issued, so that deals reach the limit.
        max_units = sum(units.values()) + stream.between(2, 12)
        rules = stream.pick((series.rules, _draw_tight_rules(series, max_units, stream)))
        changed = replace(series, rules=rules)
        if not series.metal:
            changed = _with_early_payment(changed, first_business_day(scenario, spec), stream)
            if rules_version(scenario) >= RULES_V3:
                tax_account = stream.pick(accounts).id
                changed = replace(changed, terms=_draw_terms(changed, tax_account, stream))
        all_series.append(changed)
        if series.underlying:
            # A sukuk (an Islamic bond) can be issued up to the value of the asset that backs it.
            face = parse_amount(series.denomination)
            value = Amount(face.minor * max_units, face.asset)
            asset_values[series.underlying] = show_amount(value)
    assets = (replace(old, value=asset_values.get(old.id, old.value)) for old in spec.assets)
    funded = tuple(replace(account, balance=tuple(balances[account.id])) for account in accounts)
    return replace(
        spec,
        accounts=funded,
        series=tuple(all_series),
        assets=tuple(assets),
        crowds=(),
        balances=(),
    )


def _accounts_of_few_traders(spec: GenesisSpec, stream: Stream) -> list[AccountSpec]:
    """The accounts that remain if only one or two traders of each role keep theirs."""
    owner_ids = {account.owner for account in spec.accounts}
    owners = [party for party in spec.parties if party.id in owner_ids]
    trading_roles = {_role(party) for party in owners} & set(TRADING_ROLES)
    dropped = set[str | None]()
    for role in TRADING_ROLES:
        ids = [party.id for party in owners if _role(party) == role]
        # A deal needs two traders, so two are kept if all traders have the same role.
        keep_count = stream.pick((1, 1, 2)) if len(trading_roles) > 1 else 2
        dropped.update(stream.sample(ids, max(0, len(ids) - keep_count)))
    return [account for account in spec.accounts if account.owner not in dropped]


def _draw_tight_rules(series: SeriesSpec, max_units: int, stream: Stream) -> RulesSpec:
    """Pick holding and transfer limits for a series that are low enough for a few deals to hit."""
    rules = RulesSpec(
        # Just above two of the largest opening holdings.
        max_balance=stream.pick((None, _amount_text(series, 2 * MAX_UNITS + 1))),
        supply_limit=stream.pick((None, _amount_text(series, max_units))),
        topics=stream.pick(((), (), ("accredited",))),  # the claims that a holder needs
        countries=stream.pick(((), (), (), ("PK",))),
        approval=not stream.below(3),
    )
    # Half of the series also let an owner send only six units within one or two days.
    with_window = replace(
        rules, window_days=stream.pick((1, 2)), window_limit=_amount_text(series, 6)
    )
    return stream.pick((rules, with_window))


def _with_early_payment(series: SeriesSpec, start: date, stream: Stream) -> SeriesSpec:
    """Change a series so that it pays a coupon or matures in the week after ``start``."""
    payday = start + timedelta(stream.between(3, 7))
    if not series.coupon:  # a bill, which pays only at maturity
        return replace(series, issue_date=payday - timedelta(weeks=12), maturity_date=payday)
    # The bond is a year old on the payday, and one in three also matures then.
    maturity = add_months(payday, stream.pick((0, 12, 12)))
    return replace(series, issue_date=add_months(payday, -12), maturity_date=maturity)


def _draw_terms(series: SeriesSpec, tax_account: str, stream: Stream) -> TermsSpec | None:
    """Randomly give a series a tax, an earlier record date or a floating coupon. None stands for
    the default terms."""
    # The tax is 15 %, but half of that for holders from one country. The issue price is below
    # par, so that there is a discount to tax.
    tax = TaxSpec(
        account=tax_account,
        rate=Decimal(15),
        countries={"AE": Decimal("7.5")},
        issue_price=Decimal("96.5"),
    )
    terms = replace(series.terms or TermsSpec(), tax=stream.pick((None, tax)))
    if series.coupon:
        coupon_type = stream.pick((terms.coupon_type, "floating"))
        terms = replace(terms, record_days=stream.pick((None, 2)), coupon_type=coupon_type)
    return None if terms == TermsSpec() else terms


def _role(party: PartySpec) -> str:
    """The ledger's name for a party's role, for which scenarios may also use other words."""
    return PARTY_ROLES[party.role or ""]


def _amount_text(series: SeriesSpec, units: int) -> str:
    """An amount of ``units`` times the series' denomination, as a scenario file states it."""
    return f"{parse_amount(series.denomination or f'1 {series.id}').minor * units} {series.id}"
