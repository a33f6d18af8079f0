"""Generates fixed-price sales and buy-backs, and the issuing of cash tokens.

The ``market`` workload is a fuzzer for the ledger: it plans random transactions, grouped in rounds.
``cycle`` is a cursor in that plan. ``send`` plans a transaction, with any co-signers last, and
``wrong`` sometimes plans invalid ones. ``misses()`` decides at random whether to make a deliberate
mistake. ``plan.pick`` draws one of its arguments, so repeating one makes it more likely.

A ``Lot`` is an amount of a series in a trader's account. ``mof`` is the ministry of finance,
``sbp`` the central bank, and a ``vasp`` an exchange. Prices with ``_e4`` are in ten-thousandths,
and 10**17 is the largest amount that the ledger takes.
"""

from datetime import timedelta
from typing import Final

import msgspec
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import EXCHANGE, Series
from scenarios.workload.market.cycle import ISSUER, Cycle, Feature
from scenarios.workload.market.near_misses import draw_restriction_pair
from scenarios.workload.market.participants import Lot
from scenarios.workload.market.plan import UNKNOWN
from scenarios.workload.market.rulings import freeze, seize
from scenarios.workload.market.servicing import next_payment, service
from scenarios.workload.market.terms import define_random_series

METAL_CASH: Final = 200_000
"""Cash, in minor units, that is enough for 0.001 ounce of metal at any generated price."""


def subscriptions(cycle: Cycle) -> None:
    """Plan a sale of a new or existing series to exchanges' clients, often oversubscribed."""
    plan = cycle.plan
    last_date = plan.date_of(plan.days)
    existing = [s for s in plan.genesis.series if s.maturity_date > last_date and not s.metal]
    due_soon = [s for s in existing if next_payment(plan, s)]
    existing = plan.pick(existing, due_soon or existing)
    if existing and plan.one_in(2):
        series = plan.stream.pick(existing)
    else:
        series = define_random_series(
            cycle, plan.pick("pib", "mtb", "sukuk", "sukuk", "bond", "bond", "bill")
        )
        if series.underlying and not series.coupon_e4 and not cycle.misses():
            # Only an auction can sell one without a rental rate.
            series = define_random_series(cycle, "sukuk")
    sell(cycle, series)
    service(cycle, series, [])  # plans its next coupon or redemption


def sell(cycle: Cycle, series: Series) -> list[Lot]:
    """Plan a sale of a series at a fixed price, often oversubscribed; return the orders."""
    plan = cycle.plan
    clients = [t for t in plan.participants.trading("investor") if t.exchange]
    bank = plan.trader(among=plan.participants.trading("dealer"))
    buyers = dict.fromkeys([*plan.stream.sample(clients, 3), bank, plan.trader()])
    lots = [Lot(buyer, series, series.denomination * plan.stream.between(1, 5)) for buyer in buyers]
    # Twice the face value covers any price of a bond or bill.
    for lot in lots:
        cycle.fund(
            lot.holder.cash, (METAL_CASH if series.metal else 2) * lot.amount, series.currency
        )
    _plan_offer(cycle, series, lots, buyback=False)
    return lots


def tenders(cycle: Cycle) -> None:
    """Plan a buy-back, which may span a coupon's record date or the series' maturity."""
    plan = cycle.plan
    if not plan.genesis.series:
        return
    series = plan.stream.pick(plan.genesis.series)
    lots = [lot for _ in range(3) if (lot := cycle.lot(series))]
    if lots:
        buy_back(cycle, series, lots)


def buy_back(cycle: Cycle, series: Series, lots: list[Lot]) -> None:
    """Plan a buy-back to which the holders of ``lots`` tender."""
    cash = (METAL_CASH if series.metal else 2) * sum(lot.amount for lot in lots)
    cycle.fund(series.issuer_account, min(10**17, cash), series.currency)
    _plan_offer(cycle, series, lots, buyback=True)


def _plan_offer(cycle: Cycle, series: Series, lots: list[Lot], *, buyback: bool) -> None:
    """Plan an offer's opening, an order for each lot, the close, and the settlement."""
    plan, mof, sbp = cycle.plan, cycle.plan.participants.mof, cycle.plan.participants.sbp
    cycle.keep_day()  # so that the business day doesn't change during the next few rounds
    day = cycle.day + plan.pick(1, 2, 2)
    due = plan.date_of(day) - timedelta(plan.pick(0, 0, 0, 1))  # perhaps a closed day
    if not cycle.misses():
        due = max(due, cycle.today + timedelta(1), series.issue_date)
    # A *direct* offer is a sale that can settle on the day on which it opens. If the ledger's rules
    # lack such offers, no random number is drawn, so that older scenarios keep their plans.
    is_direct = plan.genesis.rules.direct_offers and plan.one_in(2)
    is_direct = is_direct and (not buyback or cycle.misses())
    if is_direct:
        day = cycle.day
        due = cycle.today - timedelta(plan.pick(0, 0, 0, 1))
        if cycle.misses():
            due = plan.date_of(max(0, day + plan.pick(-2, -1, 1)))
    amounts, firms = [lot.amount for lot in lots], plan.participants.of_role(EXCHANGE, "dealer")
    opening = tx.OfferOpen(
        id=plan.name("offer"),
        amount=tx.Money(series.id, plan.pick(max(amounts), max(amounts), sum(amounts))),
        price_e4=plan.stream.between(900_000, 1_100_000) * (10_000 if series.metal else 1),
        settlement_date=due,
        buyback=buyback,
        exchanges=tuple(plan.stream.sample(firms, 3)) if plan.one_in(5) else (),
        direct=is_direct or msgspec.UNSET,
    )
    if plan.allows(RuleSet.order_sizes) and plan.one_in(3):
        unit = tx.Money(plan.pick(series.id, series.id, series.currency), series.denomination)
        sizes = (msgspec.UNSET, unit, replace(unit, amount=2 * unit.amount))
        opening = replace(opening, minimum=plan.pick(*sizes), increment=plan.pick(*sizes))
    cycle.send(mof, opening, sbp)
    other = replace(opening, id=plan.name("offer"))
    wrong_day = cycle.today + timedelta(7) if is_direct else cycle.today
    wrong = [replace(other, settlement_date=wrong_day), replace(other, exchanges=(sbp,))]
    cycle.wrong(mof, [opening, *wrong], sbp)
    closing, settling = tx.OfferClose(offer=opening.id), tx.OfferSettle(offer=opening.id)
    for lot in lots:
        if is_direct and plan.one_in(4):  # the other orders come on the last day, or too late
            cycle.wait_for_day(cycle.day + 1)
        _plan_order(cycle.branch(), opening, lot)
    cycle.wrong(sbp, [settling])
    cycle.wait(plan.pick(1, 2, 3))
    cycle.send(sbp, replace(closing, cancel=plan.one_in(10)))
    cycle.wrong(sbp, [closing, settling])
    cycle.wait_for_day(day + plan.pick(0, 0, 0, 2))
    # Settle a few orders one at a time, perhaps try to cancel, and then settle the rest.
    for _ in range(plan.pick(0, 1, 2)):
        cycle.send(sbp, replace(settling, limit=1))
    if plan.one_in(10):
        cycle.send(sbp, replace(closing, cancel=True))
    cycle.send(sbp, settling)
    cycle.wrong(sbp, [settling, replace(closing, cancel=True)])


def _plan_order(cycle: Cycle, offer: tx.OfferOpen, lot: Lot) -> None:
    """Plan a subscription or tender, then perhaps a restriction, freeze or seizure that hits it."""
    plan, holder = cycle.plan, lot.holder
    kind, opposite = (tx.Tender, tx.Subscribe) if offer.buyback else (tx.Subscribe, tx.Tender)
    order, reversed_ = (
        body(
            offer=offer.id,
            amount=tx.Money(lot.series.id, lot.amount),
            cash_account=holder.cash,
            securities_account=holder.securities,
        )
        for body in (kind, opposite)
    )
    sender = plan.pick(holder.id, holder.custodian or holder.id)
    too_much = replace(offer.amount, amount=offer.amount.amount + lot.series.denomination)
    wrong = [replace(order, amount=amount) for amount in (too_much, cycle.cash(lot.amount))]
    cycle.wrong(sender, [reversed_, *wrong, replace(order, cash_account=plan.trader().cash)])
    cycle.send(sender, order)
    cycle.wrong(sender, [order])
    cycle.wait(plan.pick(0, 0, 2))
    if plan.one_in(6):
        impose, lift = draw_restriction_pair(plan, holder)
        plan.add(cycle.round, impose)
        plan.add(cycle.round + 8, lift)
    elif plan.one_in(4):
        account = holder.securities if offer.buyback else holder.cash
        asset = lot.series.id if offer.buyback else lot.series.currency
        unspent = plan.participants.unspent.get((account, asset), 0)
        amount = tx.Money(asset, min(10**17, unspent + lot.amount * (1 if offer.buyback else 2)))
        if plan.one_in(2):
            freeze(cycle, account, amount)
        else:
            seize(cycle, account, amount, plan.name("order"))


def tokens(cycle: Cycle) -> None:
    """Plan that an exchange or dealer is authorised, mints and burns a token, and is revoked."""
    plan, participants = cycle.plan, cycle.plan.participants
    sbp, currency = participants.sbp, plan.stream.pick(plan.genesis.currencies)
    minter, holder = plan.trader(among=participants.trading("dealer", EXCHANGE)), plan.trader()
    amount = tx.Money(currency, plan.stream.between(1, 10**6))
    supply = sum(balance.amount for balance in plan.genesis.balances if balance.asset == currency)
    limit = replace(amount, amount=min(10**17, plan.pick(10**17, supply + amount.amount)))
    minting = tx.CashMint(account=holder.cash, amount=amount)
    burning = tx.CashBurn(account=holder.cash, amount=amount)
    grant = tx.MinterAuthorise(party=minter.id, limit=limit)
    cycle.wrong_first(minter.id, [minting])
    wrong = [replace(grant, party=sbp), replace(grant, limit=replace(limit, asset=UNKNOWN))]
    cycle.wrong(sbp, wrong)
    cycle.send(sbp, grant)
    cycle.send(minter.id, minting, affects=(minter, holder))
    others = [replace(amount, asset=asset) for asset in plan.genesis.currencies]
    cycle.wrong(minter.id, [burning, *(replace(minting, amount=other) for other in others)])
    # The holder co-signs the burn, unless it is the minter.
    cycle.send(minter.id, burning, *({holder.id} - {minter.id}))
    revocation = tx.MinterRevoke(party=minter.id, currency=currency)
    cycle.send(sbp, revocation)
    cycle.wrong(sbp, [revocation])
    cycle.wrong(minter.id, [minting])


FEATURES: Final = {
    "subscriptions": Feature(
        subscriptions,
        kinds="OFFER_OPEN SUBSCRIBE OFFER_CLOSE OFFER_SETTLE",
        rounds=20,
        needs=(*ISSUER, "a client of an exchange"),
        weight=3,
    ),
    "tenders": Feature(tenders, "TENDER", rounds=18, needs=ISSUER, weight=2),
    "tokens": Feature(tokens, "MINTER_AUTHORISE MINTER_REVOKE", rounds=8, needs=("a custodian",)),
}
