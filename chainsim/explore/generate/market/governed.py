"""Lets a contract govern series in some of the small markets on which the ledger runs alone.

The ``market`` workload then plans that contract's mints, burns, vetoes and declared payments
(``scenarios.workload.market.governed``). A governed series is one of the state's bonds or bills, a
bond that a bank issues, or a new *token*, such as a fund's share.
"""

from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import TOKEN_PREFIX
from nodes.ledger.rules import RuleSet
from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.market.genesis import cheap_keys, first_business_day, rules_version
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.genesis_spec import GenesisSpec, SeriesSpec, TaxSpec, TermsSpec
from scenarios.workload.market import Market
from scenarios.workload.market.governed import GOVERNOR

CONTRACT: Final = "governor"
FUND: Final = "FUND"
"""The ids of the added contract and of the added token."""
ODDS: Final = 3
"""One market in this many gets the contract."""


def with_governed_series(scenario: Scenario, base: Scenario) -> Scenario:
    """Sometimes let a contract govern series of a small market, unless that makes it invalid.

    A market is left alone if its origin ``base`` has contracts, or names its kinds of deal.
    """
    if base.contracts or any(isinstance(each, Market) and each.features for each in base.workload):
        return scenario
    stream, spec = Stream(scenario.seed, "explore/governed"), scenario.genesis
    is_supported = RuleSet(rules_version(scenario)).governed_series
    if not is_supported or not spec.accounts or stream.below(ODDS):
        return scenario
    spec = replace(spec, series=tuple(_governed(series, spec, stream) for series in spec.series))
    if not stream.below(3) or not any(series.contract for series in spec.series):
        spec = _with_token(scenario, spec, stream)
    changed = replace(scenario, genesis=spec, contracts={CONTRACT: {"code": GOVERNOR}})
    return changed if checked_genesis(changed, cheap_keys(changed))[0] else scenario


def _governed(series: SeriesSpec, spec: GenesisSpec, stream: Stream) -> SeriesSpec:
    """Let the contract govern a bond or bill. One in four gets a random issuer, and so is usually
    private and outside the cap."""
    if series.metal:
        return series
    series = replace(series, contract=CONTRACT)
    if stream.below(4):
        return series
    return replace(series, issuer_account=stream.pick(spec.accounts).id, per_usd=Decimal(0))


def _with_token(scenario: Scenario, spec: GenesisSpec, stream: Stream) -> GenesisSpec:
    """Add a governed token with a random issuer, perhaps taxed, which most accounts hold."""
    tax = TaxSpec(account=stream.pick(spec.accounts).id, rate=Decimal(15))
    token = SeriesSpec(
        id=FUND,
        instrument="token",
        metal=TOKEN_PREFIX + FUND,
        issue_date=first_business_day(scenario, spec),
        denomination=f"1 {FUND}",
        issuer_account=stream.pick(spec.accounts).id,
        terms=stream.pick((None, TermsSpec(tax=tax))),
        contract=CONTRACT,
    )
    accounts = []
    for account in spec.accounts:
        holding = (f"{stream.between(1, 9_999)} {FUND}",) if stream.below(4) else ()
        accounts.append(replace(account, balance=(*(account.balance or ()), *holding)))
    return replace(spec, series=(*spec.series, token), accounts=tuple(accounts))
