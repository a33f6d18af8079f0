"""Turns units of a holding into cash, for the audit of REDEEM and of declared redemptions.

The redemption at maturity takes whole holdings at par. One that a contract has declared may take a
fraction, at another price and with interest. Units are taken in this order: free ones, those that
contracts hold, those reserved for accepted trades, pledged ones, and frozen ones. The cash keeps
the restriction of its units (nodes/ledger/README.md).

The functions note in an ``AuditStep`` the balance changes (*postings*) that a receipt must have.
"""

from collections import Counter
from fractions import Fraction
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.money import coupon_books, credit, dvp, holds, taxes, terms
from chainsim.checks.money.audit_step import SECURITIES, AuditStep, Objection, Objections
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Orders, Security, Trade
from nodes.ledger.transactions import Money, PayDue
from nodes.ledger.values.records import Series


class Repayment(NamedTuple):
    """The amount that a redemption pays for a minor unit of a series, in minor units of cash."""

    price: Fraction
    interest: Fraction
    number: int
    """The ``Income.number`` of its payments."""

    def gross(self, units: int) -> int:
        """The cash for ``units``, before tax."""
        return terms.half_up(units * self.price) + terms.half_up(units * self.interest)

    def taxable(self, units: int, discount: int) -> int:
        """The interest on ``units``, and as much of their ``discount`` as the price repays."""
        repaid = min(discount, terms.half_up(units * self.price))
        return repaid + terms.half_up(units * self.interest)


AT_PAR: Final = Repayment(Fraction(1), Fraction(0), 0)
"""The redemption at maturity."""


def check_no_buyback(books: Books, security: Security) -> Objections:
    """Yield an objection for each buy-back that a redemption must wait for."""
    for id_ in security.buybacks:
        if books.offers[id_].status != "SETTLED":
            yield Objection(SECURITIES, "buy-back {} is not over", id_)


def end_proposals(step: AuditStep, security: Security) -> None:
    """Expect the end of the trades that have reserved nothing, since no units remain for them."""
    for trade in [trade for trade in security.trades.values() if not trade.accepted]:
        dvp.release(step, trade)


def redeem_holding(
    step: AuditStep, security: Security, account: str, units: int, repayment: Repayment
) -> None:
    """Note the postings that turn ``units`` of a holding into cash, less tax. The issuer's own
    units are destroyed without payment. Call this only if the transaction succeeded."""
    books, series = step.books, security.terms
    held, is_issuers = step.held(account, series.id), books.is_issuers(security, account)
    gross = tax = 0
    if not is_issuers:
        gross = repayment.gross(units)
        discount = books.discounts[account, series.id] * units // held
        tax = taxes.owed(books, series, account, repayment.taxable(units, discount))

    def net_cash(part: int) -> int:
        return part * (gross - tax) // units

    holds.end_holds(step, account, series.id, units)
    missing = max(0, units - step.balance(account, series.id))
    traded = reserved = 0
    for trade in _accepted_sales(books, series, account):
        taken = min(missing, trade.delivery.amount.amount)
        missing -= taken
        if taken and _take_from_trade(step, series, trade, taken, net_cash(taken)):
            traded += taken
            reserved += net_cash(taken)
    step.post(account, series.id, -traded, "reserved")
    step.post(account, series.currency, reserved, "reserved")
    free = _burn(step, series, account, units - traded, "free")
    pledged = _burn(step, series, account, units - traded - free, "pledged")
    frozen = _burn(step, series, account, units - traded - free - pledged, "frozen")
    taxes.burn_discount(books, (account, series.id), held, (traded, free, frozen, pledged))
    orders = _lower_freezes(books, series, account, frozen)
    if is_issuers:
        return
    retained, number = reserved + net_cash(frozen), repayment.number
    taxes.credit_holder(
        step, series, account, number, gross=gross, tax=tax, retained=retained, units=units
    )
    if net_cash(frozen):
        _freeze_proceeds(step, series, account, net_cash(frozen), orders)
    if pledged:
        credit.redeem_pledge(step, series, account, net_cash(pledged))


def _burn(step: AuditStep, series: Series, account: str, wanted: int, partition: str) -> int:
    """Expect up to ``wanted`` units to leave one part of a balance, and return how many do."""
    units = min(wanted, step.balance(account, series.id, partition))
    step.post(account, series.id, -units, partition)
    return units


def _accepted_sales(books: Books, series: Series, account: str) -> list[Trade]:
    """The trades for which an account has reserved units of a series, in order of their ids."""
    return [
        trade
        for _, trade in sorted(books.trades_from.get(account, {}).items())
        if trade.accepted
        and (trade.delivery.source, trade.delivery.amount.asset) == (account, series.id)
    ]


def _take_from_trade(step: AuditStep, series: Series, trade: Trade, units: int, cash: int) -> bool:
    """Take ``units`` that are redeemed for ``cash`` out of a trade's delivery.

    Return True if the trade loses all its units, and delivers their cash instead. Otherwise the
    units are freed, and the buyer pays that much less; if that can't be, the trade is cancelled.
    """
    sold, price = trade.delivery.amount, trade.payment.amount
    if series.contract:
        trade.taken += ((step.books.day(), units),)
    if units == sold.amount and (cash or not step.books.rules.governed_series):
        trade.delivery = replace(trade.delivery, amount=Money(series.currency, cash))
        return True
    if price.asset == series.currency and 0 < cash < price.amount:
        trade.delivery = replace(trade.delivery, amount=Money(series.id, sold.amount - units))
        trade.payment = replace(trade.payment, amount=Money(price.asset, price.amount - cash))
        step.shift(trade.delivery.source, series.id, units, "reserved", "free")
        step.shift(trade.payment.source, price.asset, cash, "reserved", "free")
    else:
        dvp.release(step, trade)
    return False


def _lower_freezes(books: Books, series: Series, account: str, units: int) -> Orders:
    """Take ``units`` from a holding's freeze orders, oldest first, and return what each lost."""
    taken: Orders = {}
    for order, frozen in list(books.orders.get((account, series.id), {}).items()):
        if part := min(frozen, units):
            books.freeze(account, series.id, order, -part)
            taken[order] = part
            units -= part
    return taken


def _freeze_proceeds(
    step: AuditStep, series: Series, account: str, cash: int, orders: Orders
) -> None:
    """Expect the cash of frozen units to be frozen under their ``orders``. If an order has no units
    left, that cash stands for them, so that releasing it releases their coupons."""
    books = step.books
    shares = coupon_books.credit_frozen(step, account, series.currency, cash, orders)
    remaining = books.orders.get((account, series.id), {})
    for earned in books.earned.get((account, series.currency), ()):
        if earned.asset == series.id and shares.get(earned.order) and earned.order not in remaining:
            earned.asset = series.currency


def move_uncounted(step: AuditStep) -> None:
    """Follow the units that a running redemption has yet to count, as a receipt moves or burns
    them. So a transfer between two pages neither escapes the redemption nor suffers it twice."""
    if isinstance(step.body, PayDue):
        return
    for series, redeeming in step.books.redeeming.items():
        changes = Counter[str]()
        for posting in step.receipt.postings:
            if posting.asset == series:
                changes[posting.account] += posting.delta
        uncounted, carried = redeeming.uncounted, 0
        for account, given in (-changes).items():
            part = min(given, uncounted.get(account, 0))
            uncounted[account] = uncounted.get(account, 0) - part
            carried += part
        for account, received in (+changes).items():
            part = min(received, carried)
            uncounted[account] = uncounted.get(account, 0) + part
            carried -= part
