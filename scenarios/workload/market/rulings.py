"""Generates the orders of authorities: freezes, forced transfers, bars and pauses.

The ``market`` workload is a fuzzer for the ledger. It plans random sequences of related
transactions, in numbered rounds, and this module supplies some of those sequences. The authorities
are the central bank (``sbp``), the ministry of finance (``mof``) and the licensor of exchanges
(``pvara``). A *bar* excludes one party from business, and a *pause* stops all business.

A ``Cycle`` is a cursor in the rounds. Its methods take a sender, a transaction and any co-signers:

- ``add`` plans the transaction in the current round, and ``put`` may add a corrupted copy;
- ``send`` is like ``put``, and then moves to the next round, as ``wait`` does;
- ``wrong`` plans a random subset of some invalid transactions, which the ledger should refuse;
- ``wrong_first`` also moves on, so that the invalid ones precede the valid one.

A ``Lot`` is an amount of one security (a *series*) in a trader's account.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, MINISTRY
from scenarios.workload.market.cycle import TRADERS, Cycle, Feature
from scenarios.workload.market.near_misses import draw_restriction_pair
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.payments import MAX_PAYMENT, TRAVEL_HASH, Trade, funded_account
from scenarios.workload.market.plan import ROUNDS_PER_DAY, UNKNOWN


def _odd(amount: tx.Money) -> tx.Money:
    """One minor unit of the same asset: affordable, but not a multiple of a bond's denomination."""
    return replace(amount, amount=1)


def freeze(cycle: Cycle, account: str, amount: tx.Money) -> tuple[str, tx.UnfreezeOrder]:
    """Freeze an amount; return the authority and the transaction with which it lifts the order."""
    plan = cycle.plan
    authority = plan.stream.pick(plan.participants.of_role(CENTRAL_BANK, LICENSOR))
    order = plan.name("order")
    freezing = tx.FreezeOrder(account=account, amount=amount, order=order)
    cycle.wrong(authority, [replace(freezing, amount=_odd(amount), order=plan.name("order"))])
    cycle.send(authority, freezing)
    return authority, tx.UnfreezeOrder(account=account, amount=amount, order=order)


def unfreeze(cycle: Cycle, authority: str, lifting: tx.UnfreezeOrder, unit: int = 1) -> None:
    """Plan the lifting of a freeze, after faulty attempts such as one by another authority."""
    assert lifting.amount is not None
    more = replace(lifting.amount, amount=lifting.amount.amount + unit)
    for other in cycle.plan.participants.of_role(CENTRAL_BANK, LICENSOR):
        if other != authority:
            cycle.wrong_first(other, [lifting])
    wrong = [replace(lifting, amount=more), replace(lifting, order=UNKNOWN)]
    cycle.wrong_first(authority, [*wrong, replace(lifting, amount=_odd(more))])
    if cycle.plan.genesis.rules.lifting_frees_all and cycle.round % 2:
        lifting = replace(lifting, amount=None)  # the whole order
    cycle.send(authority, lifting)


def seize(cycle: Cycle, source: str, amount: tx.Money, order: str) -> None:
    """Move an amount to a random trader by forced transfers, if genesis has a licensor."""
    plan, participants = cycle.plan, cycle.plan.participants
    if not participants.pvara:
        return
    receiver = plan.trader(*(t for t in participants.traders if source in (t.cash, t.securities)))
    body = tx.ForcedTransfer(source=source, target=receiver.securities, amount=amount, order=order)
    if plan.one_in(2):
        body = replace(body, with_coupons=True)
    wrong = [replace(body, target=source), replace(body, source=UNKNOWN), replace(body, order="")]
    cycle.wrong(participants.pvara, [*wrong, replace(body, amount=_odd(amount))], participants.sbp)
    if plan.one_in(3):  # by way of another account
        via = plan.pick(plan.trader(receiver).cash, participants.treasury or receiver.cash)
        cycle.send(participants.pvara, replace(body, target=via), participants.sbp)
        body = replace(body, source=via)
    cycle.send(participants.pvara, body, participants.sbp, affects=(receiver,))


def spend(cycle: Cycle, owner: Trader, account: str, amount: tx.Money) -> None:
    """Plan an owner's attempt to transfer an amount that may be frozen."""
    target = cycle.plan.trader(owner).securities
    body = tx.Transfer(source=account, target=target, amount=amount, travel_hash=TRAVEL_HASH)
    cycle.add(owner.id, body)
    cycle.wait()


def freezes(cycle: Cycle) -> None:
    """Plan a freeze of cash or securities, perhaps during a trade, then a release or seizure."""
    plan = cycle.plan
    lot = None if plan.one_in(3) else cycle.lot()
    if lot is None:
        _freeze_cash(cycle)
    else:
        freeze_lot(cycle, lot)


def _freeze_cash(cycle: Cycle) -> None:
    """Plan a freeze of part of a new account's cash, and attempts to spend some of that part."""
    plan = cycle.plan
    free, frozen = (plan.stream.between(1, MAX_PAYMENT) for _ in range(2))
    owner = funded_account(cycle, plan.trader(), free + frozen)
    authority, lifting = freeze(cycle, owner.cash, cycle.cash(frozen))
    burning = tx.CashBurn(account=owner.cash, amount=cycle.cash(free + 1))
    cycle.wrong(plan.participants.sbp, [burning], owner.id)
    spend(cycle, owner, owner.cash, cycle.cash(free + 1))
    if plan.one_in(2):
        seize(cycle, owner.cash, cycle.cash(free + plan.pick(1, frozen, frozen + 1)), lifting.order)
    unfreeze(cycle, authority, lifting)
    spend(cycle, owner, owner.cash, cycle.cash(free + frozen))


def freeze_lot(cycle: Cycle, lot: Lot) -> None:
    """Plan a freeze or seizure of a holder's securities, perhaps while a trade reserves some."""
    plan, account, unit = cycle.plan, lot.holder.securities, lot.series.denomination
    # Reserve the holder's whole balance, so that no other sequence plans to spend it.
    held = lot.amount + plan.participants.unspent.pop((account, lot.series.id), 0)
    deal = Trade(cycle, lot) if plan.one_in(2) else None
    if deal:
        deal.propose(cycle)
        deal.accept(cycle)
    amount = tx.Money(lot.series.id, plan.pick(lot.amount, held))
    if plan.one_in(4):
        seize(cycle, account, amount, plan.name("order"))
    else:
        authority, lifting = freeze(cycle, account, amount)
        # Try to spend one unit more than the freeze leaves.
        spend(cycle, lot.holder, account, tx.Money(lot.series.id, held - amount.amount + unit))
        if plan.one_in(2):
            seize(cycle, account, replace(amount, amount=held), plan.pick(lifting.order, "court"))
        unfreeze(cycle, authority, lifting, unit)
    if deal:
        deal.settle(cycle)


def sanctions(cycle: Cycle) -> None:
    """Plan a bar, freeze or suspension of a trader, its attempts to trade, and its release."""
    plan, participants = cycle.plan, cycle.plan.participants
    trader = plan.trader()
    impose, lift = draw_restriction_pair(plan, trader)
    if isinstance(impose.body, tx.PartyBar):
        cycle.wrong(impose.sender, [replace(impose.body, party=participants.sbp)])
    else:
        cycle.wrong(impose.sender, [tx.FreezeOrder(party=UNKNOWN, order=UNKNOWN)])
    cycle.send(impose.sender, impose.body)
    cycle.wrong(impose.sender, [impose.body])
    cycle.wrong(plan.pick(trader.id, *participants.of_role(CENTRAL_BANK, LICENSOR)), [lift.body])
    _plan_restricted_deals(cycle, trader)
    spend(cycle, trader, trader.cash, cycle.cash(1))
    if isinstance(lift.body, tx.PartyReadmit):
        cycle.wrong_first(lift.sender, [replace(lift.body, order="")])
    cycle.send(lift.sender, lift.body)
    cycle.wrong(lift.sender, [lift.body])
    spend(cycle, trader, trader.cash, cycle.cash(1))


def _plan_restricted_deals(cycle: Cycle, trader: Trader) -> None:
    """Plan a mint, transfer, forced transfer and trade with a restricted trader, in one round."""
    plan, sbp, other = cycle.plan, cycle.plan.participants.sbp, cycle.plan.trader(trader)
    cycle.add(sbp, tx.CashMint(account=trader.cash, amount=cycle.cash(1)))
    cycle.add(other.id, tx.Transfer(source=other.cash, target=trader.cash, amount=cycle.cash(1)))
    if pvara := plan.participants.pvara:
        order = plan.name("order")
        body = tx.ForcedTransfer(
            source=other.cash, target=trader.cash, amount=cycle.cash(1), order=order
        )
        cycle.add(pvara, body, sbp)
    for series in plan.genesis.series[:1]:
        seller, buyer = plan.stream.sample((trader, other), 2)
        unit = tx.Money(series.id, series.denomination)
        offer = tx.DvpPropose(
            id=plan.name("trade"),
            counterparty=trader.id,
            delivery=tx.Leg(seller.securities, buyer.securities, unit),
            payment=tx.Leg(buyer.cash, seller.cash, cycle.cash(1)),
            deadline_us=plan.context.duration_us,
        )
        cycle.add(other.id, offer)


def pauses(cycle: Cycle) -> None:
    """Plan a short pause of the ledger by two authorities, with transactions tried during it."""
    plan = cycle.plan
    authorities = [
        id_ for role in (CENTRAL_BANK, MINISTRY, LICENSOR) if (id_ := plan.participants.first(role))
    ]
    # A plan has at most one pause, which takes three rounds. ``claim`` succeeds only once.
    if len(authorities) < 2 or cycle.round + 3 > len(plan.rounds) or not plan.claim("pause"):
        return
    # If the plan is long enough, wait until the first day is over.
    cycle.wait(max(0, min(ROUNDS_PER_DAY, len(plan.rounds) - 3) - cycle.round))
    first = cycle.round
    sender, cosigner = plan.stream.sample(authorities, 2)
    cycle.put(sender, tx.Pause(), cosigner)
    cycle.wait()
    cycle.wrong(cosigner, [tx.Pause()], sender)
    cycle.wrong(sender, [tx.Unpause()])
    # Sometimes try a seizure, which the ledger's policy may allow during a pause. ``branch`` copies
    # the cursor, so that these attempts don't prolong the pause.
    if plan.participants.traders and cycle.misses():
        seize(cycle.branch(), plan.trader().cash, cycle.cash(1), plan.name("order"))
    if plan.participants.traders:
        trader = plan.trader()
        spend(cycle.branch(), trader, trader.cash, cycle.cash(1))
    cycle.wait()
    cycle.put(cosigner, tx.Unpause(), sender)
    cycle.wait()
    cycle.wrong(sender, [tx.Unpause()], cosigner)
    plan.paused.update(range(first, cycle.round))


FEATURES: Final = {
    "pauses": Feature(pauses, "PAUSE UNPAUSE", rounds=4),
    "freezes": Feature(
        freezes, "FREEZE UNFREEZE FORCED_TRANSFER", rounds=12, needs=TRADERS, weight=3
    ),
    "sanctions": Feature(sanctions, "PARTY_BAR PARTY_READMIT", rounds=6, needs=TRADERS, weight=2),
}
