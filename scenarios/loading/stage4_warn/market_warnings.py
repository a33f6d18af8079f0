"""Warns where a scenario silently depends on defaults for Pakistan's bond market.

In file formats before ``schema = 3``, a genesis got Pakistan's rules even if it didn't ask for
them: a cap on the value of all issues, auction rules, and Pakistan as each party's country. This
module builds a second, *neutral* genesis with the defaults of schema 3, and warns wherever the
planned transactions would fare differently under the two.

It also warns if a holder's coupons go to an account from which the holder never pays, if the cap
omits a series (a security) for lack of a dollar rate, and of unequal coupons.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import USD, amount
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.metals import value_cents
from nodes.ledger.instruments.pricing import UNIT_E4, locked_value_cents
from nodes.ledger.issuance.allotment import non_competitive_ceiling
from nodes.ledger.values.codes import E_CAP
from nodes.ledger.versions import RULES_V5
from scenarios.loading.cross_field_rules.planned_issues import issues_in_plan, outline
from scenarios.loading.stage3_check.implied import series_without_usd_rate
from scenarios.loading.stage4_warn.unequal_coupons import unequal_coupon_warnings
from scenarios.market.cash_accounts import paying_accounts, usual_cash_accounts
from scenarios.market.genesis import (
    has_new_defaults,
    make_genesis,
    new_defaults_setting,
    under_rules,
)
from scenarios.market.genesis_merge import NOTHING, merged_genesis
from scenarios.plan.context import cheap_context
from scenarios.plan.submissions import workload_name
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.values.derived_ids import account_id
from scenarios.workload.base import Context
from scenarios.workload.dvp import Dvp
from scenarios.workload.script import Script


def market_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield all the warnings that the module's docstring lists, for a scenario without errors."""
    if not merged_genesis(scenario).series and not any(
        isinstance(load, Script) for load in scenario.workload
    ):
        return
    context = cheap_context(scenario)  # for reading the plan; its signing keys are only simulated
    if uncounted := series_without_usd_rate(scenario):
        yield (
            "genesis.policies.programme_cap doesn't count the opening holdings of "
            f"{join_capped(uncounted, 3)}; to count them, set schema = 3, or give each series "
            "per_usd"
        )
    yield from _stranded_income_warnings(scenario, context)
    yield from unequal_coupon_warnings(scenario, context)
    # Compare only if the genesis starts empty (``include = "none"``) and has the old defaults.
    if scenario.genesis.include == NOTHING and not has_new_defaults(scenario):
        # A genesis without Pakistan's defaults takes both schema 3 and version 5 of the rules.
        neutral = make_genesis(under_rules(replace(scenario, schema=3), RULES_V5), context.keys)
        for describe in (_cap_warnings, _auction_policy_warnings, _country_warnings):
            if text := next(describe(context, neutral), ""):
                yield f"{text}, or set {new_defaults_setting(scenario)}"


def _cap_warnings(context: Context, neutral: Genesis) -> Iterator[str]:
    """Describe the planned issues that exceed a cap which the scenario doesn't state."""
    genesis, known, cents = context.genesis, context.definitions(), Counter[str]()
    cap = genesis.policies.programme_cap_cents
    if cap is None or neutral.policies.has_cap:
        return
    for balance in (balance for balance in genesis.balances if balance.fx_rate_e4):
        scale = genesis.minor_per_unit(genesis.currency_of(balance.asset))
        cents[balance.asset] += locked_value_cents(balance.amount, balance.fx_rate_e4, scale)
    for issue in (issue for issue in issues_in_plan(context) if issue.series in known):
        series = known[issue.series].series
        # Value the issue in US cents, at the exchange rate or metal price fixed for it. ``fixings``
        # has the latest of each, in ten-thousandths; ``UNIT_E4`` is a rate of 1.
        values = {name: value for name, (_, value) in issue.fixings.items()} | {USD: UNIT_E4}
        rate_e4 = values.get(genesis.currency if series.metal else series.currency)
        if rate_e4 and series.metal:
            cents[series.id] += value_cents(issue.amount, values.get(series.metal, 0), rate_e4)
        elif rate_e4:
            scale = genesis.minor_per_unit(series.currency)
            cents[series.id] += locked_value_cents(issue.amount, rate_e4, scale)
        if (total := sum(value for id_, value in cents.items() if id_ not in issue.redeemed)) > cap:
            entry = workload_name(context.workloads, issue.workload)
            yield (
                f"{entry} issues {series.id} on {issue.day}, which leaves up to "
                f"{amount(total, USD)} outstanding. Above Pakistan's cap of {amount(cap, USD)} "
                f"the ledger answers {E_CAP}; state genesis.policies.programme_cap"
            )


def _auction_policy_warnings(context: Context, neutral: Genesis) -> Iterator[str]:
    """Describe the allotments and bids that Pakistan's auction rules change."""
    types, known = ("AUCTION_OPEN", "BID", "AUCTION_ALLOT"), context.definitions()
    # Auction id -> its ceiling for non-competitive bids, under the actual and the neutral genesis.
    ceilings: dict[str, list[int]] = {}
    # Compare the planned transactions of these types under the two geneses, pair by pair.
    neutral_plan = outline(replace(context, genesis=neutral), types)
    for (index, body), (_, other) in zip(outline(context, types), neutral_plan, strict=False):
        entry = workload_name(context.workloads, index)
        match body:
            case tx.AuctionOpen() if body.series in known:
                series, both = known[body.series].series, (context.genesis, neutral)
                ceilings[body.id] = [
                    non_competitive_ceiling(genesis, series).of(body.target) for genesis in both
                ]
            # A bid without price or rate is non-competitive, and its amount has a ceiling. Warn if
            # it is within the ceiling of one genesis, but not of the other.
            case tx.Bid(price_e4=None, rate_e4=None) if (
                len({body.amount <= ceiling for ceiling in ceilings.get(body.auction, ())}) > 1
            ):
                yield (
                    f"{entry}: Pakistan's ceiling decides on a non-competitive bid in "
                    f"{body.auction}; state genesis.policies.ncb_share, ncb_floor and ncb_limit"
                )
            # The *step* is the multiple to which pro-rata allotments are rounded.
            case tx.AuctionAllot() if body != other:
                yield (
                    f"{entry}: the allotments of {body.auction} are rounded to "
                    "Pakistan's step; state genesis.policies.pro_rata_step"
                )


def _country_warnings(context: Context, neutral: Genesis) -> Iterator[str]:
    """Describe the series that treat a party as Pakistani only because it states no country."""
    owners = {account.owner for account in neutral.accounts}
    pairs = zip(context.genesis.parties, neutral.parties, strict=True)
    unstated = [
        party
        for party, other in pairs
        if party != other and party.id in owners and party.role != "mof"
    ]
    if not unstated:
        return
    for series in (definition.series for definition in context.definitions().values()):
        taxed = (rate.country for rate in series.tax.countries) if series.tax else ()
        country = unstated[0].country
        if country in (*series.rules.countries, *taxed) or "max_abroad_e4" in series.rules.limits:
            yield (
                f"{series.id} treats {join_capped((party.id for party in unstated), 3)} as "
                f"resident in {country} by default; state the country of each party"
            )


def _stranded_income_warnings(scenario: Scenario, context: Context) -> Iterator[str]:
    """Warn if income reaches another account than the one from which its holder pays."""
    accounts, is_new = merged_genesis(scenario).accounts, has_new_defaults(scenario)
    # By securities account: the cash accounts that pay for its purchases, and that get its income.
    paying = {holding: [cash] for holding, cash in usual_cash_accounts(accounts).items()}
    paying |= paying_accounts(accounts, scenario.workload)
    credited = {
        account.id: account.cash_account or account.id for account in context.genesis.accounts
    }
    stranded = {
        account.id: cash
        for account in accounts
        for cash in paying.get(account.id, ())
        if account.cash_account is None and cash != credited[account.id]
    }
    if stranded and (holders := sorted(stranded.keys() & _accounts_with_income(context))):
        first, rest = holders[0], join_capped(holders[1:], 2)
        yield (
            f"coupons and redemptions go to {credited[first]}, but its owner pays from "
            f"{stranded[first]}{rest and f' (likewise for {rest})'}; state the cash_account of "
            f"{first}{'' if is_new else f', or set {new_defaults_setting(scenario)}'}"
        )


def _accounts_with_income(context: Context) -> set[str]:
    """The accounts that hold a security, or plan to acquire it, before it pays a coupon or is
    repaid during the run."""
    held = {(balance.account, balance.asset) for balance in context.genesis.balances}
    for load in (load for load in context.workloads if isinstance(load, Dvp)):
        held.update((account_id(party, load.securities), load.series) for party in load.between)
    earners, sold = set[str](), dict[str, str]()
    acquiring = ("AUCTION_OPEN", "BID", "OFFER_OPEN", "SUBSCRIBE", "DVP_PROPOSE", *tx.TRANSFERS)
    for _, body in outline(context, (*acquiring, "COUPON_PAY", "REDEEM")):
        match body:
            case tx.AuctionOpen(series=series) | tx.OfferOpen(amount=tx.Money(asset=series)):
                sold[body.id] = series
            case tx.Bid(auction=sale) | tx.Subscribe(offer=sale):
                held.add((body.securities_account, sold.get(sale, "")))
            case tx.DvpPropose():
                held.add((body.delivery.target, body.delivery.amount.asset))
            case _ if tx.deal_kind(body) == "transfer":
                held.update((leg.target, leg.amount.asset) for leg in body.legs())
            case tx.CouponPay() | tx.Redeem():
                earners.update(account for account, asset in held if asset == body.series)
    return earners
