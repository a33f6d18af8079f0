"""Generates coupons and redemptions, with trades and freezes that straddle the record date.

This is part of the ``market`` workload, a fuzzer for the ledger that plans random transactions
before a run. The plan's time is counted in *rounds*, of which each business day has several. A
``Cycle`` plans one sequence of related transactions, and has a current round:

- ``send`` plans a transaction, and ``wait`` moves on to a later round.
- ``wrong`` and ``wrong_first`` sometimes plan some of the given transactions, which should fail.
- ``branch`` returns a second cycle that goes on in parallel.

A ``Lot`` is an amount of a series in a trader's account. ``sbp`` is the central bank, and ``mof``
the ministry of finance.
"""

from datetime import date, timedelta
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.schedule import redemption_day, schedule
from nodes.ledger.values.records import MAX_AMOUNT, Series
from scenarios.workload.market.credit import pledge_over_payment
from scenarios.workload.market.cycle import ISSUER, Cycle, Feature
from scenarios.workload.market.participants import Lot
from scenarios.workload.market.payments import Trade, transfer
from scenarios.workload.market.plan import ROUNDS_PER_DAY, Plan
from scenarios.workload.market.queues import plan_matched_trade
from scenarios.workload.market.rulings import freeze, seize, spend, unfreeze
from scenarios.workload.market.taxes import change_tax_rates


def next_payment(plan: Plan, series: Series) -> tuple[int, int, bool] | None:
    """Finds a series' first payment within the plan; None if there is none.

    Returns (index of the business day, coupon number or 0, whether the series matures then).
    """
    closed = plan.closed
    coupons: dict[date, int] = {c.payment_date: c.number for c in schedule(series, closed)}
    maturity = redemption_day(series, closed)
    for day in range(plan.days):
        today = plan.date_of(day)
        if today in coupons or today == maturity:
            return day, coupons.get(today, 0), today == maturity
    return None


def servicing(cycle: Cycle) -> None:
    """Plan the next coupon payment or redemption of a random genesis series."""
    plan = cycle.plan
    due = [s for s in plan.genesis.series if s.id not in plan.claimed and next_payment(plan, s)]
    if due:
        series = plan.stream.pick(due)
        lots = [lot for _ in range(plan.stream.between(1, 3)) if (lot := cycle.lot(series))]
        service(Cycle(plan, 1), series, lots)


def service(cycle: Cycle, series: Series, lots: list[Lot]) -> None:
    """Plan a series' next coupon or redemption, if any, amid trades and freezes of ``lots``."""
    plan, sbp = cycle.plan, cycle.plan.participants.sbp
    payment = next_payment(plan, series)
    if payment is None or not plan.claim(series.id):  # only one cycle may pay each series
        return
    day, number, matures = payment
    # First the events around the payment: new tax rates, a pledge, and a deal in each lot.
    change_tax_rates(cycle.branch(), series, lots)
    if plan.genesis.rules.intraday_credit and (series.tax or plan.one_in(2)):
        pledge_over_payment(cycle.branch(), series, lots, day)
    for lot in lots[:3]:
        plan_deal_around(cycle.branch(), lot, day)
    declaration = tx.CouponDeclare(series=series.id, number=max(1, number))
    paying = tx.CouponPay(series=series.id, number=max(1, number))
    redemption = tx.Redeem(series=series.id)
    if cycle.day < day:
        cycle.wrong(sbp, [declaration, paying, redemption])
    # Give the issuer twice the outstanding face value, so that it can pay.
    held = sum(balance.amount for balance in plan.genesis.balances if balance.asset == series.id)
    cycle.fund(
        series.issuer_account,
        min(MAX_AMOUNT, 2 * (held + sum(lot.amount for lot in lots))) or 1,
        series.currency,
    )
    cycle.wait()
    cycle.wait_for_day(day)
    if number:
        cycle.wrong_first(sbp, [paying, redemption, replace(declaration, number=number + 1)])
        cycle.send(sbp, declaration)
        cycle.wrong(sbp, [declaration])
        _pay_in_pages(cycle, series, paying)
    if matures:
        _pay_in_pages(cycle, series, redemption)


def plan_deal_around(cycle: Cycle, lot: Lot, day: int) -> None:
    """Plan a trade, freeze or transfer of ``lot`` around a payment on business day ``day``."""
    cycle.plan.pick(
        _plan_pending_trade,
        _plan_pending_trade,
        plan_matched_trade,
        _plan_resale_chain,
        _plan_record_date_freeze,
        _plan_record_date_freeze,
        _plan_payday_transfer,
    )(cycle, lot, day)


def _pay_in_pages(cycle: Cycle, series: Series, body: tx.CouponPay | tx.Redeem) -> None:
    """Plan a payment to all holders, perhaps after *pages*: partial payments with a ``limit``."""
    plan, sbp = cycle.plan, cycle.plan.participants.sbp
    if cycle.misses() and plan.one_in(3):  # the issuer can't pay at first
        account, order = series.issuer_account, plan.name("order")
        cycle.send(sbp, tx.FreezeOrder(account=account, order=order))
        cycle.send(sbp, body)
        cycle.send(sbp, tx.UnfreezeOrder(account=account, order=order))
    for _ in range(plan.pick(0, 1, 1, 2)):
        cycle.send(sbp, replace(body, limit=plan.pick(1, 2)))
    cycle.send(sbp, body)
    cycle.wrong(sbp, [body])


def _move_near_payment(cycle: Cycle, day: int) -> None:
    """Move to a round just before, during or after the payments of a business day."""
    cycle.wait(max(0, day * ROUNDS_PER_DAY + cycle.plan.stream.below(8) - cycle.round))


def _plan_pending_trade(cycle: Cycle, lot: Lot, day: int) -> None:
    """Plan a trade that is agreed before the record date and ends after it."""
    plan, deal = cycle.plan, Trade(cycle, lot)
    if plan.one_in(4):
        deal.terms = replace(deal.terms, settlement_date=plan.date_of(day))
    deal.propose(cycle)
    if plan.one_in(6):
        _move_near_payment(cycle, day + 1)
    deal.accept(cycle)
    _move_near_payment(cycle, day)
    if plan.one_in(5):
        deal.cancel(cycle)
    else:
        deal.settle(cycle)


def _plan_resale_chain(cycle: Cycle, lot: Lot, day: int) -> None:
    """Plan a chain of resales, all due the business day before ``day`` but settled late."""
    plan, deals = cycle.plan, list[Trade]()
    due = plan.date_of(day - 1) if day else plan.date_of(0) - timedelta(days=1)
    for _ in range(plan.pick(2, 2, 3)):
        deal = Trade(cycle.branch(), lot)
        deal.terms = replace(deal.terms, settlement_date=due)
        deal.propose(cycle.branch())
        deals.append(deal)
        lot = Lot(deal.sides[1], lot.series, lot.amount)
    # Leave time for the proposals.
    cycle.wait(3)
    for deal in deals:
        deal.accept(cycle)
        _move_near_payment(cycle, day)
        deal.settle(cycle)


def _plan_record_date_freeze(cycle: Cycle, lot: Lot, day: int) -> None:
    """Plan a freeze of securities over the record date, under one order or two."""
    plan, account, unit = cycle.plan, lot.holder.securities, lot.series.denomination
    amount = tx.Money(lot.series.id, lot.amount)
    if lot.amount > unit and plan.one_in(2):
        freeze(cycle.branch(), account, replace(amount, amount=unit))
        amount = replace(amount, amount=lot.amount - unit)
    authority, lifting = freeze(cycle, account, amount)
    _move_near_payment(cycle, day)
    match plan.pick("lifted", "seized", "kept", "kept"):
        case "lifted":
            unfreeze(cycle, authority, lifting, unit)
        case "seized":
            seize(cycle, account, amount, lifting.order)
        case _:
            # The freeze stays. Its holder tries to spend the proceeds, which are then unfrozen.
            cycle.wait_for_day(day + 1)
            proceeds = cycle.cash(plan.pick(1, amount.amount))
            spend(cycle, lot.holder, account, proceeds)
            unfreeze(cycle, authority, replace(lifting, amount=proceeds))


def _plan_payday_transfer(cycle: Cycle, lot: Lot, day: int) -> None:
    """Plan a voluntary or forced transfer of securities around a coupon's payment day."""
    _move_near_payment(cycle, day)
    if cycle.plan.one_in(2):
        transfer(cycle, lot)
    else:
        amount = tx.Money(lot.series.id, lot.amount)
        seize(cycle, lot.holder.securities, amount, cycle.plan.name("order"))


def buybacks(cycle: Cycle) -> None:
    """Plan a transfer of securities back to their issuer, which then cancels them."""
    plan, participants, lot = cycle.plan, cycle.plan.participants, cycle.lot()
    if lot is None:
        return
    account, amount = lot.series.issuer_account, tx.Money(lot.series.id, lot.amount)
    source = lot.holder.securities
    cycle.send(lot.holder.id, tx.Transfer(source=source, target=account, amount=amount))
    body = tx.SecuritiesCancel(account=account, amount=amount)
    wrong = [
        replace(body, account=plan.trader(lot.holder).securities),
        replace(body, amount=replace(amount, amount=lot.amount + lot.series.denomination)),
        replace(body, amount=cycle.cash(1)),
        replace(body, amount=replace(amount, amount=1)),
    ]
    cycle.wrong_first(participants.mof, wrong, participants.sbp)
    cycle.wait(plan.pick(0, 0, 2 * ROUNDS_PER_DAY))
    cycle.send(participants.mof, body, participants.sbp)


FEATURES: Final = {
    # For each generator: the transaction types that it covers, and the rounds and parties it needs.
    "servicing": Feature(
        servicing, "COUPON_DECLARE COUPON_PAY REDEEM", rounds=22, needs=ISSUER, weight=4
    ),
    "buybacks": Feature(buybacks, "SECURITIES_CANCEL", rounds=12, needs=ISSUER),
}
