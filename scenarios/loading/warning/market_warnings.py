"""Warns if a holder's coupons go to an account from which it never pays."""

from collections import defaultdict
from collections.abc import Iterator

from nodes.ledger import transactions as tx
from scenarios.loading.checking.phase import Valid
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.market.cash_accounts import paying_accounts, usual_cash_accounts
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.values.derived_ids import account_id
from scenarios.workload.base import Context
from scenarios.workload.dvp import Dvp
from scenarios.workload.script import Script


def market_warnings(valid: Valid) -> Iterator[str]:
    """Yield the warnings about income for a scenario without errors."""
    if not merged_genesis(valid.scenario).series and not any(
        isinstance(load, Script) for load in valid.scenario.workload
    ):
        return
    yield from _stranded_income_warnings(valid.scenario, valid.context)


def _stranded_income_warnings(scenario: Scenario, context: Context) -> Iterator[str]:
    """Warn if income reaches another account than the one from which its holder pays."""
    accounts = merged_genesis(scenario).accounts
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
            f"{first}"
        )


def _accounts_with_income(context: Context) -> set[str]:
    """The accounts that hold a security, or plan to acquire it, before it pays a coupon or is
    repaid during the run."""
    holders = defaultdict[str, set[str]](set)  # asset -> accounts
    for balance in context.genesis.balances:
        holders[balance.asset].add(balance.account)
    for load in (load for load in context.workloads if isinstance(load, Dvp)):
        holders[load.series].update(account_id(party, load.securities) for party in load.between)
    earners, sold = set[str](), dict[str, str]()
    acquiring = ("AUCTION_OPEN", "BID", "OFFER_OPEN", "SUBSCRIBE", "DVP_PROPOSE", *tx.TRANSFERS)
    for _, body in outline(context, (*acquiring, "COUPON_PAY", "REDEEM")):
        match body:
            case tx.AuctionOpen(series=series) | tx.OfferOpen(amount=tx.Money(asset=series)):
                sold[body.id] = series
            case tx.Bid(auction=sale) | tx.Subscribe(offer=sale):
                holders[sold.get(sale, "")].add(body.securities_account)
            case tx.DvpPropose():
                holders[body.delivery.amount.asset].add(body.delivery.target)
            case _ if tx.deal_kind(body) == "transfer":
                for leg in body.legs():
                    holders[leg.amount.asset].add(leg.target)
            case tx.CouponPay() | tx.Redeem():
                earners |= holders[body.series]
    return earners
