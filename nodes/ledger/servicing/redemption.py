"""REDEEM at maturity, and SECURITIES_CANCEL of the issuer's own holdings.

The issuer pays the face value after the last coupon, on or after the maturity's payment day. Frozen
securities become cash frozen under the same orders. Reserved securities become reserved cash, which
the buyer receives when the trade settles. Unaccepted trades are cancelled. Each redeemed holding
releases its share of the programme cap.
"""

from __future__ import annotations

from itertools import islice

from nodes.ledger.codes import (
    E_DUP,
    E_FREE_BAL,
    E_FUNDS,
    E_NOT_DUE,
    E_NOT_MATURE,
    E_ROLE,
    E_STATE,
    Refused,
)
from nodes.ledger.compliance.conditions import check_covered, check_denomination
from nodes.ledger.compliance.restraint import order_more, orders_on
from nodes.ledger.context import Act
from nodes.ledger.instruments.schedule import payment_day
from nodes.ledger.issuance.programme import release
from nodes.ledger.records import Flag, Order, Series
from nodes.ledger.servicing.coupons import credit, days_late
from nodes.ledger.servicing.entitlement import is_issuers
from nodes.ledger.settlement.dvp import deliver_proceeds, end_proposals
from nodes.ledger.transactions import Redeem, SecuritiesCancel


def redeem(act: Act, body: Redeem) -> None:
    """REDEEM: pay face value to at most ``limit`` holders, in order of account id."""
    series = _mature(act, body.series)
    act.note("series", series.id)
    end_proposals(act, series.id)
    holders = act.group("holders", series.id)
    page = list(islice(holders, body.limit))
    is_over = next(holders, None) is None
    total = sum(_face(act, series, account) for account in page)
    check_covered(act, series.issuer_account, series.currency, total, E_FUNDS)
    if total:
        act.post(series.issuer_account, series.currency, "free", -total)
    cents = sum(_redeem_one(act, series, account) for account in page)
    act.note("paid", total)
    act.note("holders", len(page))
    release(act, cents)
    if is_over:
        act.put(("redeemed", series.id), Flag(by=(act.sender.id,)))
        pays = payment_day(series.maturity_date, act.genesis.closed)
        act.note("payment_date", pays)
        act.note("days_late", days_late(pays, act.today(), act.genesis.closed))


def cancel(act: Act, body: SecuritiesCancel) -> None:
    """SECURITIES_CANCEL: burn securities that the issuer holds, without payment."""
    asset, amount = body.amount.asset, body.amount.amount
    series = act.series(asset)
    if series is None:
        raise Refused(E_STATE, f"{asset} is no series")
    if not is_issuers(act, series, body.account):
        raise Refused(E_ROLE, f"{body.account} is not the issuer's")
    check_denomination(act, asset, amount)
    check_covered(act, body.account, asset, amount, E_FREE_BAL)
    cents = act.burn(body.account, asset, amount)
    release(act, cents)


def _mature(act: Act, id_: str) -> Series:
    series = act.series(id_)
    if series is None:
        raise Refused(E_NOT_MATURE, f"no series {id_}")
    if act.get(("redeemed", id_)) is not None:
        raise Refused(E_DUP, f"{id_} is redeemed")
    pays = payment_day(series.maturity_date, act.genesis.closed)
    if act.today() < pays:
        raise Refused(E_NOT_MATURE, f"{id_} is redeemed on {pays}")
    if act.get(("upcoming", id_)) is not None:
        raise Refused(E_NOT_DUE, "the last coupon is paid first")
    return series


def _face(act: Act, series: Series, account: str) -> int:
    """The redemption amount of a holding: its face value, or 0 for the issuer's own."""
    return 0 if is_issuers(act, series, account) else act.balance(account, series.id).total


def _redeem_one(act: Act, series: Series, account: str) -> int:
    """Pay out and burn one holding; return its share of the programme cap in US cents."""
    held = act.balance(account, series.id)
    assert not (held.reserved and is_issuers(act, series, account)), "the ministry trades nothing"
    rest = _face(act, series, account) - held.reserved
    if rest:
        credit(act, series, account, rest, held.frozen, orders_on(act, account, series.id))
    cents = 0
    if held.reserved:
        deliver_proceeds(act, account, series)
        act.post(account, series.currency, "reserved", held.reserved)
        cents += act.burn(account, series.id, held.reserved, "reserved")
    if held.free:
        cents += act.burn(account, series.id, held.free)
    if held.frozen:
        for order in orders_on(act, account, series.id):
            order_more(act, account, series.id, Order(order.by, order.order, -order.amount))
        cents += act.burn(account, series.id, held.frozen, "frozen")
    return cents
