"""Generates random withholding tax for new bond series, and random changes of holders' tax rates.

This is a part of the ``market`` workload, a fuzzer for the ledger. It builds a ``plan`` of
transactions in numbered rounds, and ``plan.pick`` and ``plan.one_in`` make its random choices. A
``Cycle`` adds one sequence of related transactions: ``send`` adds one, and ``wait`` skips rounds.
``mof`` is the ministry of finance, and ``sbp`` the central bank, which co-signs.
"""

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
    """Return random tax terms for a series. They may have special rates for one country and for two
    holders, and the tax may go to a new account that the ministry opens for it."""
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


def change_tax_rates(cycle: Cycle, series: Series, lots: list[Lot]) -> None:
    """Add up to two transactions that change a holder's tax rate, after random waits. The holder is
    the owner of one of ``lots`` (holdings of the series), or held the series at genesis."""
    plan, participants = cycle.plan, cycle.plan.participants
    for _ in range(plan.pick(0, 1, 2) if series.tax and plan.allows(RuleSet.holder_rates) else 0):
        cycle.wait(plan.pick(0, plan.stream.below(12)))
        party = plan.trader(among=[lot.holder for lot in lots] + participants.holders(series)).id
        body = tx.TaxRateSet(series=series.id, party=party, rate_e4=plan.pick(*RATES_E4))
        cycle.send(participants.mof, body, participants.sbp)
