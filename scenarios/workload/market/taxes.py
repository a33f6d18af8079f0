"""Generates the withholding tax of new series, and changes of single holders' rates.

This is a part of the ``market`` workload, a fuzzer for the ledger. ``cycle`` is a cursor in the
plan's rounds, and its ``send`` plans a transaction. ``mof`` is the ministry of finance, and ``sbp``
the central bank, which co-signs.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.terms import CountryRate, HolderRate, Tax
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import Series
from scenarios.workload.market.cycle import Cycle
from scenarios.workload.market.participants import Lot

RATES_E4: Final = (0, 100_000, 150_000, 333_333, 1_000_000)
"""The tax rates that are drawn, in ten-thousandths of a percent: from 0 % to 100 %."""


def draw(cycle: Cycle) -> Tax:
    """Generate tax terms, perhaps with rates for a country and for holders, and perhaps paid to an
    account that the ministry opens for them."""
    plan, mof = cycle.plan, cycle.plan.participants.mof
    account = plan.pick(plan.participants.treasury, plan.trader().cash)
    if plan.one_in(2) and plan.allows(RuleSet.ministry_accounts):
        account = plan.account_name(mof, "tax")
        cycle.send(mof, tx.AccountOpen(id=account, owner=mof))
    treaty = CountryRate(plan.pick("AE", "PK"), plan.pick(*RATES_E4))
    tax = Tax(account=account, rate_e4=plan.pick(*RATES_E4), countries=plan.pick((), (treaty,)))
    if plan.one_in(2) and plan.allows(RuleSet.holder_rates):
        holders = plan.stream.sample(plan.participants.traders, 2)
        return replace(
            tax, holders=tuple(HolderRate(holder.id, plan.pick(*RATES_E4)) for holder in holders)
        )
    return tax


def change_rates(cycle: Cycle, series: Series, lots: list[Lot]) -> None:
    """Plan new rates for up to two holders of a taxed series, at any time around its payment."""
    plan, participants = cycle.plan, cycle.plan.participants
    for _ in range(plan.pick(0, 1, 2) if series.tax and plan.allows(RuleSet.holder_rates) else 0):
        cycle.wait(plan.pick(0, plan.stream.below(12)))
        party = plan.trader(among=[lot.holder for lot in lots] + participants.holders(series)).id
        body = tx.TaxRateSet(series=series.id, party=party, rate_e4=plan.pick(*RATES_E4))
        cycle.send(participants.mof, body, participants.sbp)
