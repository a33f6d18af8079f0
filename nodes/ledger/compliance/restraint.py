"""Orders of authorities: FREEZE, UNFREEZE and FORCED_TRANSFER of holdings; PAUSE and UNPAUSE.

An order for an amount reaches everything that the account has: first what is free, last what a
trade has reserved, and then the trade is cancelled. An order that freezes a whole account or party
moves nothing and cancels nothing. Whatever the account has or receives stays there until the order
is lifted or another order takes it.
"""

from __future__ import annotations

from nodes.ledger.codes import E_AMOUNT, E_DUP, E_NO_ORDER, E_STATE, E_UNVERIFIED, Refused
from nodes.ledger.compliance.conditions import (
    check_denomination,
    check_holder,
    check_inflow,
    verified_account,
)
from nodes.ledger.context import Act
from nodes.ledger.records import Flag, Freeze, Order, Stopped
from nodes.ledger.servicing.entitlement import take_along
from nodes.ledger.settlement.dvp import release_for_order
from nodes.ledger.state import PAUSED, STOPPED, Key
from nodes.ledger.transactions import ForcedTransfer, FreezeOrder, Pause, UnfreezeOrder, Unpause


def freeze(act: Act, body: FreezeOrder) -> None:
    """FREEZE: freezes an amount, an account or a party, under an order of the sender."""
    if not body.order:
        raise Refused(E_NO_ORDER, "an order reference is needed")
    if body.amount is None:
        _freeze_blanket(act, body)
        return
    asset, amount = body.amount.asset, body.amount.amount
    free = act.balance(body.account, asset).free
    if free < amount:
        release_for_order(act, body.account, asset, amount - free)
    check_denomination(act, asset, amount)
    order_more(act, body.account, asset, Order(act.sender.id, body.order, amount))
    act.move(asset, amount, (body.account, "free"), (body.account, "frozen"))


def _freeze_blanket(act: Act, body: FreezeOrder) -> None:
    """Freeze an account or a party as a whole."""
    if (act.account(body.account) if body.account else act.party(body.party)) is None:
        raise Refused(E_UNVERIFIED, f"no account or party {body.account or body.party}")
    key = _blanket_key(body)
    orders = _orders(act, key)
    order = Order(act.sender.id, body.order, 0)
    if order in orders:
        raise Refused(E_DUP, "it is frozen under that order")
    act.put(key, Freeze((*orders, order)))


def unfreeze(act: Act, body: UnfreezeOrder) -> None:
    """UNFREEZE: lifts only what the sender froze under that order."""
    if body.amount is None:
        _lift(act, body)
        return
    asset, amount = body.amount.asset, body.amount.amount
    held = next(
        (
            order.amount
            for order in orders_on(act, body.account, asset)
            if (order.by, order.order) == (act.sender.id, body.order)
        ),
        0,
    )
    if not held:
        raise Refused(E_NO_ORDER, f"{act.sender.id} froze nothing there under that order")
    if held < amount:
        raise Refused(E_AMOUNT, f"only {held} is frozen under that order")
    check_denomination(act, asset, amount)
    order_more(act, body.account, asset, Order(act.sender.id, body.order, -amount))
    act.move(asset, amount, (body.account, "frozen"), (body.account, "free"))


def _lift(act: Act, body: UnfreezeOrder) -> None:
    """Lift one order on an account or a party; other orders stay."""
    key = _blanket_key(body)
    orders = _orders(act, key)
    left = tuple(order for order in orders if order != Order(act.sender.id, body.order, 0))
    if left == orders:
        raise Refused(E_NO_ORDER, f"{act.sender.id} didn't freeze it under that order")
    act.put(key, Freeze(left) if left else None)


def _blanket_key(body: FreezeOrder | UnfreezeOrder) -> Key:
    return ("frozen", "account", body.account) if body.account else ("frozen", "party", body.party)


def forced_transfer(act: Act, body: ForcedTransfer) -> None:
    """FORCED_TRANSFER: takes what is free first, then what is frozen, then what trades reserve. Of
    the frozen amount, it first takes what the same order froze, then what the oldest order did."""
    asset, amount = body.amount.asset, body.amount.amount
    if not body.order:
        raise Refused(E_NO_ORDER, "an order reference is needed")
    source = act.account(body.source)
    if source is None:
        raise Refused(E_UNVERIFIED, f"no account {body.source}")
    target = verified_account(act, body.target)
    check_inflow(act, target)
    check_denomination(act, asset, amount)
    series = act.series(asset)
    limited = "limits" not in act.genesis.policies.forced_transfer_exceeds
    if series is not None and limited and source.owner != target.owner:
        check_holder(act, series, target, amount)
    if source.id == target.id:
        raise Refused(E_AMOUNT, "source and target are one account")
    held = act.balance(source.id, asset)
    if held.free + held.frozen < amount:
        release_for_order(act, source.id, asset, amount - held.free - held.frozen)
        held = act.balance(source.id, asset)
    shortfall = max(0, amount - held.free)
    if amount > shortfall:
        act.move(asset, amount - shortfall, (source.id, "free"), (target.id, "free"))
    if shortfall:
        _take_frozen(act, body, shortfall)
        act.move(asset, shortfall, (source.id, "frozen"), (target.id, "free"))
    act.note("order", body.order)
    act.note("unfrozen", shortfall)
    if body.with_coupons:
        take_along(act, asset, amount, source.id, target.id)


def _take_frozen(act: Act, body: ForcedTransfer, left: int) -> None:
    """Reduce the orders on a frozen holding by ``left`` in total."""
    asset = body.amount.asset
    orders = orders_on(act, body.source, asset)
    for order in sorted(orders, key=lambda order: order.order != body.order):
        taken = min(order.amount, left)
        if taken:
            order_more(act, body.source, asset, Order(order.by, order.order, -taken))
            left -= taken
    assert not left, "orders keep frozen what is frozen"


def orders_on(act: Act, account: str, asset: str) -> tuple[Order, ...]:
    """The orders that freeze some of a holding, oldest first."""
    return _orders(act, ("freeze", account, asset))


def _orders(act: Act, key: Key) -> tuple[Order, ...]:
    freeze: Freeze | None = act.get(key)
    return () if freeze is None else freeze.orders


def order_more(act: Act, account: str, asset: str, change: Order) -> None:
    """Add ``change.amount``, which may be negative, to the amount that one order freezes."""
    act.note_holding(account, asset)
    orders = {(o.by, o.order): o.amount for o in orders_on(act, account, asset)}
    name = (change.by, change.order)
    orders[name] = orders.get(name, 0) + change.amount
    left = tuple(Order(by, order, amount) for (by, order), amount in orders.items() if amount)
    assert all(order.amount > 0 for order in left)
    act.put(("freeze", account, asset), Freeze(left) if left else None)


def pause(act: Act, body: Pause) -> None:
    """PAUSE: from the next transaction on, types that roles.csv marks "no" are refused."""
    if act.get(PAUSED) is not None:
        raise Refused(E_STATE, "paused already")
    act.put(PAUSED, Flag(by=(act.sender.id, *(party.id for party in act.cosigners))))
    if act.genesis.policies.deadlines_while_paused == "stop":
        act.put(STOPPED, Stopped(act.stopped_us, act.block.time_us))


def unpause(act: Act, body: Unpause) -> None:
    """UNPAUSE: ends the pause."""
    if act.get(PAUSED) is None:
        raise Refused(E_STATE, "not paused")
    act.put(PAUSED, None)
    if act.get(STOPPED) is not None:
        act.put(STOPPED, Stopped(act.stopped_us))
