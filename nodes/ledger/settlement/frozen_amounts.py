"""Records which orders of authorities keep the frozen part of a holding frozen.

An order freezes an amount of a holding. The coupons that frozen securities earn are frozen under
the same order, so an order's cash has two sources: what FREEZE named or a redemption paid (the
*principal*), and coupons. From rules version 13 the ledger remembers which holding earned each
coupon, so that releasing the holding can release its coupons and nothing else.

When an order's cash is reduced, the principal goes first.
"""

from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import FREEZE, FROZEN_COUPONS
from nodes.ledger.values.records import Freeze, FrozenCoupon, FrozenCoupons, Order, Series


def orders_on(ctx: TxContext, account: str, asset: str) -> tuple[Order, ...]:
    """The freeze orders on amounts of one holding, oldest first."""
    freeze = ctx.get((FREEZE, account, asset))
    return () if freeze is None else freeze.orders


def frozen_under(ctx: TxContext, account: str, asset: str, order: Order) -> int:
    """The amount of a holding that is frozen under the authority and reference of ``order``."""
    return sum(other.amount for other in orders_on(ctx, account, asset) if other.key == order.key)


def principal_under(ctx: TxContext, account: str, asset: str, order: Order) -> int:
    """The part of ``frozen_under`` that doesn't come from coupons."""
    coupons = _coupons(ctx, account, asset)
    earned = sum(coupon.amount for coupon in coupons if coupon.key == order.key)
    return frozen_under(ctx, account, asset, order) - earned


def adjust_freeze(ctx: TxContext, account: str, asset: str, change: Order) -> None:
    """Add ``change.amount``, which may be negative, to the amount that one order freezes."""
    ctx.note_holding(account, asset)
    orders = orders_on(ctx, account, asset)
    keys = [order.key for order in orders]
    index = keys.index(change.key) if change.key in keys else len(orders)
    amount = change.amount + (orders[index].amount if index < len(orders) else 0)
    assert amount >= 0
    changed = (Order(change.by, change.order, amount),) if amount else ()
    updated = orders[:index] + changed + orders[index + 1 :]
    ctx.put((FREEZE, account, asset), Freeze(updated) if updated else None)
    _limit_coupons(ctx, account, asset, replace(change, amount=amount))


def freeze_coupon(ctx: TxContext, account: str, series: Series, share: Order) -> None:
    """Add to an order's cash its ``share`` of a coupon of ``series``."""
    adjust_freeze(ctx, account, series.currency, share)
    if not ctx.rules.lifting_frees_all:
        return
    coupons = list(_coupons(ctx, account, series.currency))
    for index, coupon in enumerate(coupons):
        if (coupon.key, coupon.earned_by) == (share.key, series.id):
            coupons[index] = replace(coupon, amount=coupon.amount + share.amount)
            break
    else:
        coupons.append(FrozenCoupon(share.by, share.order, share.amount, series.id))
    _put_coupons(ctx, account, series.currency, coupons)


def attach_coupons_to_proceeds(ctx: TxContext, account: str, series: Series, order: Order) -> None:
    """Let the cash for which an order's securities were redeemed stand for them, so that releasing
    that cash releases their coupons."""
    coupons = [
        replace(coupon, earned_by=series.currency)
        if (coupon.key, coupon.earned_by) == (order.key, series.id)
        else coupon
        for coupon in _coupons(ctx, account, series.currency)
    ]
    _put_coupons(ctx, account, series.currency, coupons)


def detach_coupons(ctx: TxContext, account: str, asset: str, order: Order) -> tuple[str, int]:
    """Forget the coupons that a holding earned under ``order``, and return their currency and sum.
    They stay frozen, as principal."""
    series = ctx.series(asset)
    currency = asset if series is None else series.currency
    total, kept = 0, []
    for coupon in _coupons(ctx, account, currency):
        if (coupon.key, coupon.earned_by) == (order.key, asset):
            total += coupon.amount
        else:
            kept.append(coupon)
    _put_coupons(ctx, account, currency, kept)
    return currency, total


def _limit_coupons(ctx: TxContext, account: str, currency: str, order: Order) -> None:
    """Cut an order's coupons, the newest first, down to the ``order.amount`` that it freezes."""
    left, kept = order.amount, []
    for coupon in _coupons(ctx, account, currency):
        if coupon.key != order.key:
            kept.append(coupon)
        elif amount := min(coupon.amount, left):
            kept.append(replace(coupon, amount=amount))
            left -= amount
    _put_coupons(ctx, account, currency, kept)


def _coupons(ctx: TxContext, account: str, currency: str) -> tuple[FrozenCoupon, ...]:
    entry = ctx.get((FROZEN_COUPONS, account, currency))
    return () if entry is None else entry.coupons


def _put_coupons(ctx: TxContext, account: str, currency: str, coupons: list[FrozenCoupon]) -> None:
    # Earlier rules have no such entry, and must not write its key.
    if tuple(coupons) != _coupons(ctx, account, currency):
        entry = FrozenCoupons(tuple(coupons)) if coupons else None
        ctx.put((FROZEN_COUPONS, account, currency), entry)
