"""Generates random deals in tokenised metal for the ``market`` workload, a fuzzer for the ledger.

A vault *attests* the bars that it holds. The ministry (``mof``) and the central bank (``sbp``) may
then mint tokens up to that weight, which holders trade or redeem for metal.

The *plan* is the list of transactions to send, in numbered rounds, and ``cycle`` is a cursor in it.
Its methods take the sender, the transaction, and then any co-signers:

- ``add`` plans a transaction in the current round. ``put`` sometimes adds a corrupted copy too.
- ``send`` also moves on to the next round, and sometimes sends early, twice or corrupted.
- ``wrong`` and ``wrong_first`` sometimes plan the given invalid transactions.
- ``misses()`` decides at random whether to make a mistake; ``branch()`` starts a parallel cursor.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import MINISTRY, Series
from scenarios.workload.market.cycle import ISSUER, Cycle, Feature
from scenarios.workload.market.halts import halt_amid_deals
from scenarios.workload.market.offers import buy_back, sell
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.payments import trade, transfer
from scenarios.workload.market.queues import plan_matched_trade
from scenarios.workload.market.rulings import freeze
from scenarios.workload.market.terms import define_random_series


def commodities(cycle: Cycle) -> None:
    """Plan minting metal up to the attested weight, then selling, freezing or redeeming it."""
    plan, participants = cycle.plan, cycle.plan.participants
    mof, sbp = participants.mof, participants.sbp
    series = _claim_commodity(cycle)
    vault, holder = plan.stream.pick(participants.of_role("vault")), plan.trader()
    sold, kept = (plan.stream.between(1, 3) * plan.pick(1, 1, 1_000) for _ in range(2))
    minting = tx.CommodityMint(series=series.id, account=holder.securities, amount=sold + kept)
    cycle.wrong_first(mof, [minting], sbp)
    attestation = _attest(cycle, series, vault, minting.amount)
    if plan.allows(RuleSet.metal_offers) and plan.one_in(2):
        _sell_metal(cycle, series, vault, attestation)
        return
    if cycle.misses():  # let the price and the attestation grow stale, and renew only one of them
        cycle.wait_for_day(cycle.day + plan.pick(1, 2, 2))
        if plan.one_in(2):
            cycle.send(vault, attestation)
        else:
            _fix_price(cycle, series)
            cycle.wait()
    cycle.wrong(mof, [replace(minting, amount=minting.amount + 1)], sbp)
    cycle.send(mof, minting, sbp, affects=(holder,))
    # Invalid attestations: too few bars, duplicate bars, another series, or another vault.
    bars = attestation.bars
    cycle.wrong(vault, [replace(attestation, bars=bars[1:]), replace(attestation, bars=bars * 2)])
    others = [s.id for s in plan.genesis.series if s.metal and s != series]
    cycle.wrong(vault, [replace(attestation, series=id_) for id_ in others[:1]])
    cycle.wrong(plan.stream.pick(participants.of_role("vault")), [attestation])
    if plan.one_in(3):
        freeze(cycle, holder.securities, tx.Money(series.id, sold))
    else:
        plan.pick(trade, transfer)(cycle.branch(), Lot(holder, series, sold))
    redemption = tx.CommodityRedeem(series=series.id, account=holder.securities, amount=kept)
    cycle.wrong_first(holder.id, [replace(redemption, amount=sold + kept + 1)], vault)
    cycle.wrong_first(holder.id, [redemption], plan.stream.pick(participants.of_role("vault")))
    cycle.send(holder.id, redemption, vault, affects=(holder,))
    cycle.wrong(mof, [replace(minting, amount=1)], sbp)


def plan_vault_shortfall(cycle: Cycle) -> None:
    """Plan that a vault reports too little metal, that a holder redeems tokens meanwhile, and often
    that the vault is topped up again."""
    plan, participants = cycle.plan, cycle.plan.participants
    mof, sbp = participants.mof, participants.sbp
    series = _claim_commodity(cycle)
    vault, holder = plan.stream.pick(participants.of_role("vault")), plan.trader()
    supply, redeemed_early = plan.stream.between(4, 9), plan.pick(0, 1, 2)
    _attest(cycle, series, vault, supply)
    minting = tx.CommodityMint(series=series.id, account=holder.securities, amount=supply)
    cycle.send(mof, minting, sbp)
    redemption = tx.CommodityRedeem(series=series.id, account=holder.securities, amount=1)
    if redeemed_early:
        cycle.send(holder.id, replace(redemption, amount=redeemed_early), vault)
    if plan.one_in(3):
        halt_amid_deals(cycle.branch(), Lot(holder, series, 1))
    # A loss, and then perhaps a top-up, which may itself be too small.
    totals = [plan.stream.between(redeemed_early, supply - 1), supply + plan.pick(-1, 0, 2)]
    for total in totals[: plan.pick(1, 2, 2)]:
        _report_count(cycle, series, vault, total, redeemed_early)
        for _ in range(2):  # The first redemption races with the report.
            cycle.add(holder.id, replace(redemption, amount=plan.stream.between(1, 4)), vault)
            cycle.wait()
        cycle.put(vault, tx.VaultReport(series=series.id))
        cycle.send(mof, replace(minting, amount=1), sbp)


def _report_count(cycle: Cycle, series: Series, vault: str, total: int, redeemed: int) -> None:
    """Plan a vault's report of its stock. ``total`` is that stock plus all metal redeemed so far.

    This uses ``add``, because the ledger might accept a corrupted copy with a false stock.
    """
    plan, counted_us = cycle.plan, cycle.plan.time_us(cycle.round)
    report = tx.VaultReport(series=series.id, amount=total, redeemed=0, counted_us=counted_us)
    # The earlier redemption may have been refused, so send one report for each of the two cases.
    cycle.add(vault, report)
    if redeemed:
        cycle.add(vault, replace(report, amount=total - redeemed, redeemed=redeemed))
    if cycle.misses():  # Repeat the report when redemptions or a later count have overtaken it.
        late = cycle.branch()
        late.wait(plan.pick(1, 2, 5))
        late.add(vault, report)
    cycle.wrong(plan.stream.pick(plan.participants.of_role("vault")), [report])


def _claim_commodity(cycle: Cycle) -> Series:
    """Reserve a commodity of the genesis that no other deal uses, or plan a new one."""
    plan = cycle.plan
    unused = [s for s in plan.genesis.series if s.metal and s.id not in plan.claimed]
    series = unused[0] if unused and plan.one_in(2) else define_random_series(cycle, "commodity")
    plan.claim(series.id)
    return series


def _sell_metal(cycle: Cycle, series: Series, vault: str, attestation: tx.VaultAttest) -> None:
    """Plan the ministry's sale of metal for cash, by offer or trade, and perhaps a buy-back."""
    plan, participants = cycle.plan, cycle.plan.participants
    bar = tx.Bar(plan.name("bar"), plan.pick(2, 100, 100))
    attestation = replace(attestation, bars=(*attestation.bars, bar))
    cycle.send(vault, attestation)
    for day in range(cycle.day + 1, cycle.day + 4):  # an issue needs a recent price and attestation
        daily = cycle.branch()
        daily.wait_for_day(day)
        if not daily.misses():
            daily.add(vault, attestation)
            _fix_price(daily, series)
    ministry = Trader(participants.mof, MINISTRY, participants.treasury, participants.treasury)
    if not plan.one_in(4):
        lots = sell(cycle, series)
        buy_back(cycle, series, [replace(lot, amount=1) for lot in lots])
    else:
        minting = tx.CommodityMint(series=series.id, account=ministry.securities, amount=2)
        cycle.send(ministry.id, minting, participants.sbp)
        plan.pick(trade, plan_matched_trade)(cycle, Lot(ministry, series, 2))


def _fix_price(cycle: Cycle, series: Series) -> None:
    """Plan the central bank's fixing of today's price of the metal, in ten-thousandths."""
    plan = cycle.plan
    cycle.keep_day()
    price_e4 = plan.stream.between(10**9, 10**10)
    fixing = tx.PriceFixing(date=cycle.today, metal=series.metal, price_e4=price_e4)
    cycle.put(plan.participants.sbp, fixing)
    cycle.wrong(plan.participants.sbp, [replace(fixing, price_e4=price_e4 + 1)])


def _attest(cycle: Cycle, series: Series, vault: str, units: int) -> tx.VaultAttest:
    """Plan a metal price fixing and a vault's attestation of ``units``, plus one pledged bar."""
    plan = cycle.plan
    _fix_price(cycle, series)
    bars = (tx.Bar(plan.name("bar"), units), tx.Bar(plan.name("bar"), units, encumbered=True))
    attestation = tx.VaultAttest(series=series.id, bars=bars)
    cycle.add(vault, attestation)
    cycle.wait()
    return attestation


# The generators that the workload picks from; ``kinds`` are the transaction types that each covers.
FEATURES: Final = {
    "commodities": Feature(
        commodities,
        kinds="PRICE_FIX VAULT_ATTEST COMMODITY_MINT COMMODITY_REDEEM",
        rounds=14,
        needs=(*ISSUER, "a vault"),
        weight=2,
    ),
    "shortfalls": Feature(
        plan_vault_shortfall,
        kinds="VAULT_REPORT",
        rounds=14,
        needs=(*ISSUER, "a vault"),
        weight=2,
        since=RuleSet.vault_reports.since,
    ),
}
