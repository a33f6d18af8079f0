"""Generates random halts of trading for the ``market`` workload, a fuzzer for the ledger.

Two authorities halt one series (a bond or a commodity) while deals in it are under way. A ``Lot``
is an amount of a series in a trader's account.

The workload plans its transactions in numbered rounds, and a ``Cycle`` is a cursor in them. Its
``send`` plans a transaction (sender, body, co-signer), and ``wrong`` sometimes plans invalid ones.
``wait`` skips rounds, and ``branch`` copies the cursor, for deals that run in parallel.
``FEATURES`` registers this generator with the workload.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, MINISTRY
from scenarios.workload.market.cycle import ISSUER, Cycle, Feature
from scenarios.workload.market.offers import buy_back, sell
from scenarios.workload.market.participants import Lot
from scenarios.workload.market.payments import trade, transfer
from scenarios.workload.market.queues import plan_matched_trade
from scenarios.workload.market.rulings import seize
from scenarios.workload.market.terms import define_random_series


def plan_trading_halt(cycle: Cycle) -> None:
    """Plan a halt of a series that a trader holds, or else of a new one that is on sale."""
    if lot := cycle.lot():
        halt_amid_deals(cycle, lot)
        return
    series = define_random_series(cycle, "bond")
    halt_amid_deals(cycle, sell(cycle.branch(), series)[0])


def halt_amid_deals(cycle: Cycle, lot: Lot) -> None:
    """Plan deals in ``lot``, a halt that interrupts them, more deals, and usually a resumption."""
    plan, series = cycle.plan, lot.series.id
    # The central bank, the ministry of finance and the licensor, as far as they exist.
    authorities = [
        id_ for id_ in map(plan.participants.first, (CENTRAL_BANK, MINISTRY, LICENSOR)) if id_
    ]
    sender, cosigner = plan.stream.sample(authorities, 2)
    halt, resumption = tx.SeriesHalt(series=series), tx.SeriesResume(series=series)
    may_stop_redemptions = plan.genesis.rules.redemption_stops and bool(lot.series.metal)
    if may_stop_redemptions and plan.one_in(2):
        halt = replace(halt, redemptions="stop")
    _begin_deals(cycle, lot)
    cycle.wrong(sender, [resumption], cosigner)
    cycle.wait(plan.pick(0, 1, 2, 3))
    cycle.send(sender, halt, cosigner)
    cycle.wrong(cosigner, [halt], sender)
    _begin_deals(cycle, lot)
    if may_stop_redemptions and plan.one_in(2):
        # A second halt tightens or loosens the first, or is refused because it changes nothing.
        change = plan.pick(replace(halt, redemptions="stop"), replace(halt, redemptions="allow"))
        cycle.send(cosigner, change, sender)
    elif plan.genesis.rules.redemption_stops and not lot.series.metal:
        cycle.wrong(cosigner, [replace(halt, redemptions="stop")], sender)
    cycle.wait(plan.pick(1, 2, 6))
    if not plan.one_in(5):
        cycle.send(cosigner, resumption, sender)


def _begin_deals(cycle: Cycle, lot: Lot) -> None:
    """Begin two random deals of one unit each. During a halt, only the seizure should succeed."""
    unit = Lot(lot.holder, lot.series, lot.series.denomination)
    for _ in range(2):
        branch = cycle.branch()
        match cycle.plan.pick("trade", "trade", "match", "transfer", "sale", "buy-back", "seizure"):
            case "trade":
                trade(branch, unit)
            case "match":
                plan_matched_trade(branch, unit)
            case "transfer":
                transfer(branch, unit)
            case "sale":
                sell(branch, lot.series)
            case "buy-back":
                buy_back(branch, lot.series, [unit])
            case _:
                amount = tx.Money(lot.series.id, unit.amount)
                seize(branch, lot.holder.securities, amount, cycle.plan.name("order"))


FEATURES: Final = {
    "halts": Feature(
        plan_trading_halt,
        "SERIES_HALT SERIES_RESUME",
        rounds=14,
        needs=ISSUER,
        weight=2,
        since=RuleSet.halts.since,
    )
}
