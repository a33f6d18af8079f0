"""Generates random limits on a series' holders for the ``market`` workload, a ledger fuzzer.

The ministry (``mof``) and the central bank (``sbp``) can limit who holds a *series* (a bond or
bill): the share held abroad, one holder's share, the number of investors, and how soon a buyer may
resell. This module plans such limits, and then transactions that are likely to be blocked by them.
Shares with ``_e4`` are in ten-thousandths of a percent.

The ``plan`` is the list of transactions being generated, grouped into rounds; it also makes the
random draws. A ``cycle`` is a cursor in it: ``add`` and ``send`` plan a transaction, ``wrong``
sometimes plans invalid ones, ``wait`` advances some rounds, and ``branch`` forks the cursor. A
``Lot`` is an amount of a series in a trader's account.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import LIMITS, MAX_HOLD_DAYS, Series
from scenarios.workload.market.cycle import ISSUER, Cycle, Feature
from scenarios.workload.market.offers import buy_back, sell
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.payments import trade
from scenarios.workload.market.plan import Plan
from scenarios.workload.market.queues import plan_matched_trade
from scenarios.workload.market.rulings import seize
from scenarios.workload.market.terms import define_random_series, draw_limits


def limits(cycle: Cycle) -> None:
    """Plan limits on a series, and then transfers, trades and sales that test them."""
    plan = cycle.plan
    last_date = plan.date_of(plan.days)
    lasting = [item for item in plan.genesis.series if item.maturity_date > last_date]
    lot = cycle.lot(plan.stream.pick(lasting)) if lasting else None
    lot = lot or cycle.lot()
    if lot is None:
        # Nobody holds a suitable series, so issue a new one with limits.
        series = define_random_series(cycle, "bond")
        _set_holder_limits(cycle, series)
        sell(cycle, series)
        return
    if plan.one_in(2):
        _exceed_share(cycle, lot)
    _set_holder_limits(cycle, lot.series)
    for _ in range(plan.pick(2, 3, 4)):
        _circulate(cycle.branch(), lot)
        plan.pick(trade, plan_matched_trade, plan_matched_trade, _reopen_series, _tender, _seize)(
            cycle.branch(), lot
        )
        cycle.wait(plan.pick(1, 2, 4))
        if plan.one_in(2):
            _set_holder_limits(cycle, lot.series)


def _set_holder_limits(cycle: Cycle, series: Series) -> None:
    """Set some limits, and perhaps lift others."""
    plan, participants = cycle.plan, cycle.plan.participants
    # A limit is lifted by setting it to None.
    lifted = dict.fromkeys(plan.stream.sample(tuple(LIMITS), plan.pick(0, 0, 1, len(LIMITS))))
    drawn = {} if len(lifted) == len(LIMITS) else draw_limits(plan)
    body = tx.SeriesRestrict(series=series.id, **(lifted | drawn))
    wrong = [
        replace(body, max_abroad_e4=plan.pick(-1, PER_100_E4 + 1)),
        replace(body, max_share_e4=plan.pick(-1, PER_100_E4 + 1)),
        replace(body, max_investors=-1),
        replace(body, hold_days=plan.pick(-1, 0, MAX_HOLD_DAYS + 1)),
    ]
    cycle.wrong(participants.mof, wrong, participants.sbp)
    cycle.send(participants.mof, body, participants.sbp)


def _draw_buyer(plan: Plan, seller: Trader) -> Trader:
    """Draws a buyer: mostly an investor, because three of the limits apply only to investors."""
    investors = () if plan.one_in(4) else plan.participants.trading("investor")
    return plan.trader(seller, among=investors)


def _exceed_share(cycle: Cycle, lot: Lot) -> None:
    """Set a percentage limit that lets a buyer receive about one more unit, then send it three."""
    plan, series, unit = cycle.plan, lot.series, lot.series.denomination
    buyer = _draw_buyer(plan, lot.holder)
    opening = [balance for balance in plan.genesis.balances if balance.asset == series.id]
    held = sum(balance.amount for balance in opening if balance.account == buyer.securities)
    supply = sum(balance.amount for balance in opening)
    # Rounded down, the percentage may just exclude that unit.
    share_e4 = min(PER_100_E4, (held + unit) * PER_100_E4 // supply + plan.pick(0, 1, 1))
    limit = {plan.pick("max_abroad_e4", "max_share_e4"): share_e4}
    restriction = tx.SeriesRestrict(series=series.id, **limit)
    cycle.send(plan.participants.mof, restriction, plan.participants.sbp)
    amount = tx.Money(series.id, unit)
    body = tx.Transfer(source=lot.holder.securities, target=buyer.securities, amount=amount)
    for _ in range(3):
        cycle.add(lot.holder.id, body)
    cycle.wait()


def _circulate(cycle: Cycle, lot: Lot) -> None:
    """Plan that a few units pass from hand to hand, at once or days later, and then return."""
    plan, holder, unit = cycle.plan, lot.holder, lot.series.denomination
    amount = tx.Money(lot.series.id, min(lot.amount, unit * plan.pick(1, 1, 2)))
    for is_last in (False, False, True):
        buyer = lot.holder if is_last else _draw_buyer(plan, holder)
        body = tx.Transfer(source=holder.securities, target=buyer.securities, amount=amount)
        cycle.send(holder.id, body)
        if plan.one_in(4):  # A transfer between one owner's accounts is exempt from all limits.
            account = plan.account_name(buyer.id, "second")
            cycle.send(buyer.custodian or buyer.id, tx.AccountOpen(id=account, owner=buyer.id))
            cycle.send(buyer.id, replace(body, source=buyer.securities, target=account))
            buyer = replace(buyer, securities=account)
        cycle.wait(plan.pick(0, 0, 3, 4))
        holder = buyer


def _reopen_series(cycle: Cycle, lot: Lot) -> None:
    """Plan that the issuer sells more of the series."""
    sell(cycle, lot.series)


def _tender(cycle: Cycle, lot: Lot) -> None:
    buy_back(cycle, lot.series, [lot])


def _seize(cycle: Cycle, lot: Lot) -> None:
    """Plan a forced transfer of one unit, from the holder or from a possible buyer."""
    source = cycle.plan.pick(lot.holder, _draw_buyer(cycle.plan, lot.holder)).securities
    unit = tx.Money(lot.series.id, lot.series.denomination)
    seize(cycle, source, unit, cycle.plan.name("order"))


FEATURES: Final = {
    "limits": Feature(
        limits,
        "SERIES_RESTRICT",
        rounds=16,
        needs=ISSUER,
        weight=4,
        since=RuleSet.holder_limits.since,
    )
}
