"""Freezes, bars and licence restrictions are enforced, and frozen value stays frozen.

- An order freezes or seizes exactly what it names, and only the issuing authority lifts it.
- A frozen quantity falls only by UNFREEZE, forced transfer or redemption. Its coupons and
  redemption cash are frozen too. Only a forced transfer or redemption debits a frozen account.
- A barred party (PARTY_BAR) can still receive coupons and redemptions, and withdraw cash and metal,
  but can't send or receive anything else.
- If an exchange may not hold client assets, its clients' balances rise only by
  coupons and redemptions. A ledger policy may also let trades settle that were fully reserved
  before the exchange's suspension (ledger invariants 7 and 8).

The audit replays each transaction (``step``) on ``books``, its own copy of the ledger's state. Each
function in ``RULES`` does so for one transaction type. It yields *objections* (reasons why the
ledger should have refused it), and notes the expected postings (balance changes) in ``step``.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from chainsim.checks.base import Text, Words
from chainsim.checks.money import coupon_books, dvp, eligibility, holder_limits, holds, offers
from chainsim.checks.money.audit_step import (
    CONSENT,
    RESTRAINTS,
    AuditStep,
    MoneyProperty,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.entries import Orders, Security
from chainsim.checks.money.taxes import OWED_BY_ISSUERS
from nodes.ledger.transactions import (
    ForcedTransfer,
    FreezeOrder,
    PartyBar,
    PartyReadmit,
    PayDue,
    Redeem,
    UnfreezeOrder,
)
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, LICENSOR, MINISTRY, REGISTRAR

UNFREEZES: Final = ("UNFREEZE", "FORCED_TRANSFER", "PAY_DUE", "REDEEM")
"""Transaction types that may reduce a frozen quantity."""
MAY_DEBIT_FROZEN: Final = ("FORCED_TRANSFER", "PAY_DUE", "REDEEM")
"""Transaction types that may debit a frozen account."""
TRADES: Final = ("DVP_SETTLE", "CONTRACT_CALL")
"""The types in which a seller passes on a coupon whose tax was withheld earlier."""
OUTSIDE_THE_MARKET: Final = (*OWED_BY_ISSUERS, "FORCED_TRANSFER", "CASH_BURN", "COMMODITY_REDEEM")
"""Transaction types that may change the holdings of a barred party."""

_NO_REFERENCE: Final = "the order has no reference"


class Restraints(MoneyProperty):
    """Checks that frozen assets move only by order, and that unlicensed firms take no deposits."""

    name = RESTRAINTS
    phrase = "frozen or protected assets moved"

    def on_postings(self, step: AuditStep) -> Iterator[Words]:
        """Yield a violation for each balance change that a freeze, bar or licence forbids."""
        books, type_name = self.books, step.receipt.type
        redeemed = step.body.series if isinstance(step.body, Redeem | PayDue) else None
        is_escape = self._escapes_freeze(step)
        for posting in step.receipt.postings:
            account, asset = posting.account, posting.asset
            if posting.partition == "frozen" and posting.delta < 0:
                books.counts["unfrozen"] += 1
                if is_escape or type_name not in UNFREEZES or redeemed not in (None, asset):
                    what = "takes {} that is frozen in {}"
                    yield Text(what, books.shown(-posting.delta, asset), account)
        for (account, asset), change in self._net_changes(step).items():
            ordered = type_name in MAY_DEBIT_FROZEN and redeemed in (None, asset) and not is_escape
            if change < 0 and not ordered and books.is_frozen(account):
                frozen = books.describe_freeze(account)
                what = "takes {} out of {}, which is {}"
                yield Text(what, books.shown(-change, asset), account, frozen)
            registered = books.accounts.get(account)
            if registered is None or not change:
                continue
            if registered.owner in books.barred and type_name not in OUTSIDE_THE_MARKET:
                what = "moves {} in {}, whose owner is barred"
                yield Text(what, books.shown(change, asset), account)
            firm = books.parties.get(registered.custodian)
            if change > 0 and firm is not None and firm.role == EXCHANGE:
                books.counts["inflows"] += 1
                if not self._licence_allows_credit(firm.licence, type_name):
                    where = f"{account} at {firm.id}, which is {firm.licence}"
                    yield Text("brings {} to {}", books.shown(change, asset), where)

    def _escapes_freeze(self, step: AuditStep) -> bool:
        # A scenario's action `move` (an investor changes custodian) is sent as a forced transfer.
        # It is no seizure, so it must not let frozen assets escape to an unfrozen account.
        books, body = self.books, step.body
        if not isinstance(body, ForcedTransfer) or body.order != "move":
            return False
        source, target = books.accounts.get(body.source), books.accounts.get(body.target)
        has_one_owner = source and target and source.owner == target.owner
        return bool(has_one_owner) and not books.is_frozen(body.target)

    def _net_changes(self, step: AuditStep) -> dict[tuple[str, str], int]:
        """Sum the transaction's postings by account and asset."""
        changes: dict[tuple[str, str], int] = defaultdict(int)
        for posting in step.receipt.postings:
            changes[posting.account, posting.asset] += posting.delta
        # Tax that is withheld from a coupon is as exempt as the coupon, so leave it out.
        for income in step.income:
            series = self.books.securities[income.series].terms
            if series.tax and step.receipt.type not in TRADES and income.tax:
                changes[series.tax.account, series.currency] -= income.tax
        return changes

    def _licence_allows_credit(self, licence: str, type_name: str) -> bool:
        policies = self.books.policies
        if licence in policies.custody_states or type_name in OWED_BY_ISSUERS:
            return True
        settles = licence == "SUSPENDED" and policies.suspended_settlement == "settle"
        return settles and type_name in ("DVP_SETTLE", "OFFER_SETTLE")

    def empty(self) -> str:
        """Says why the run gave this check nothing to judge; empty if it had something."""
        counts = self.books.counts
        if counts["unfrozen"] or counts["inflows"] or counts["restrained"] or self.books.orders:
            return ""
        return "nothing was unfrozen, and no licensed firm received client assets"

    def held(self) -> str:
        """Says what was checked, for the report of a run without a violation."""
        counts = self.books.counts
        held = f"{counts['unfrozen']:,} amounts unfrozen by order, "
        held += f"{counts['inflows']:,} inflows to licensed exchanges"
        restrained = counts["restrained"]
        return held + (f", {restrained:,} full freezes or bans imposed" if restrained else "")


def _free_up(step: AuditStep, account: str, asset: str, amount: int, frozen: int = 0) -> Objections:
    """Make ``amount`` available for a freeze or seizure, as the ledger must: by cancelling the
    trades, subscriptions and holds that have reserved it. Yield an objection if the account still
    has too little. ``frozen`` is the frozen balance, if the order may take that too."""
    is_short = step.balance(account, asset) + frozen < amount
    trades = step.books.trades_from[account].values() if is_short else ()
    for trade in sorted(trades, key=lambda trade: (trade.deadline_us, trade.id), reverse=True):
        gives = any((leg.source, leg.amount.asset) == (account, asset) for leg in trade.legs)
        if trade.accepted and gives and step.balance(account, asset) + frozen < amount:
            dvp.release(step, trade)
    offers.cancel_orders_to_free(step, account, asset, amount - frozen)
    holds.end_holds(step, account, asset, amount - frozen)
    if step.balance(account, asset) + frozen < amount:
        yield Objection(RESTRAINTS, "{} doesn't have {}", account, step.books.shown(amount, asset))
    yield from eligibility.check_whole_units(step.books, asset, amount)


def _freeze(step: AuditStep, body: FreezeOrder) -> Objections:
    books, order = step.books, (step.sender, body.order)
    if not body.order:
        yield Objection(RESTRAINTS, _NO_REFERENCE)
    # Both look-ups raise Unknown if the order's target doesn't exist.
    if body.account:
        books.account(body.account)
    else:
        books.party(body.party)
    if body.amount is not None:
        asset, amount = body.amount.asset, body.amount.amount
        yield from _free_up(step, body.account, asset, amount)
        step.shift(body.account, asset, amount, "free", "frozen")
        if step.succeeded:
            books.freeze(body.account, asset, order, amount)
    elif order in books.full_freezes.get((body.account, body.party), ()):
        yield Objection(RESTRAINTS, "repeats an order that is in force")
    elif step.succeeded:
        books.full_freezes.setdefault((body.account, body.party), set()).add(order)
        books.counts["restrained"] += 1


def _unfreeze(step: AuditStep, body: UnfreezeOrder) -> Objections:
    if body.amount is None:
        yield from _lift(step, body)
        return
    books, order = step.books, (step.sender, body.order)
    account, asset, amount = body.account, body.amount.asset, body.amount.amount
    frozen = books.orders.get((account, asset), {}).get(order, 0)
    if amount > frozen:
        freed, ordered = books.shown(amount, asset), books.shown(frozen, asset)
        yield Objection(RESTRAINTS, "frees {}, but its order froze {}", freed, ordered)
    yield from eligibility.check_whole_units(books, asset, amount)
    principal = frozen - sum(earned.amount for earned in books.earned_under(account, asset, order))
    _thaw(step, account, asset, order, amount)
    if books.rules.lifting_frees_all and 0 < principal <= amount and step.succeeded:
        # The last of a holding takes its coupons along, whether they are paid or not.
        security = books.securities.get(asset)
        currency = security.terms.currency if security else asset
        for earned in books.earned_under(account, currency, order):
            if earned.asset == asset:
                coupons, earned.amount = earned.amount, 0
                _thaw(step, account, currency, order, coupons)
        for orders in _on_unpaid_coupons([security] if security else [], account):
            orders.pop(order, None)
        _lift_at_last_close([security] if security else [], account, order)


def _thaw(step: AuditStep, account: str, asset: str, order: tuple[str, str], amount: int) -> None:
    step.shift(account, asset, amount, "frozen", "free")
    if step.succeeded:
        step.books.freeze(account, asset, order, -amount)


def _lift(step: AuditStep, body: UnfreezeOrder) -> Objections:
    """An UNFREEZE without an amount. From rules version 13, it lifts all that the order froze of
    its account or party; before, only the full freeze of exactly that account or party."""
    books, order = step.books, (step.sender, body.order)
    accounts = set[str]()
    if books.rules.lifting_frees_all:
        owned = (id_ for id_, account in books.accounts.items() if account.owner == body.party)
        accounts.update([body.account] if body.account else owned)
    targets = {(body.account, body.party), *((account, "") for account in accounts)}
    full = [target for target in targets if order in books.full_freezes.get(target, ())]
    holdings = [key for key, held in books.orders.items() if key[0] in accounts and order in held]
    on_coupons = [
        orders
        for account in accounts
        for orders in _on_unpaid_coupons(books.securities.values(), account)
        if order in orders
    ]
    if not (full or holdings or on_coupons):
        yield Objection(RESTRAINTS, "lifts an order that was never given")
    for account, asset in holdings:
        _thaw(step, account, asset, order, books.orders[account, asset][order])
    if not step.succeeded:
        return
    for orders in on_coupons:
        del orders[order]
    for account in accounts:
        _lift_at_last_close(books.securities.values(), account, order)
    for target in full:
        books.full_freezes[target].remove(order)
        if not books.full_freezes[target]:
            del books.full_freezes[target]


def _on_unpaid_coupons(securities: Iterable[Security], account: str) -> Iterator[Orders]:
    """Yield the freeze orders on each recorded coupon that the account has yet to be paid."""
    for security in securities:
        for coupon in security.recorded():
            if not coupon.is_over and account > coupon.last and account in coupon.orders:
                yield coupon.orders[account]


def _lift_at_last_close(
    securities: Iterable[Security], account: str, order: tuple[str, str]
) -> None:
    """Keep a lifted order from freezing an income that a contract declares later today."""
    for security in securities:
        if security.last_close:
            security.last_close.orders.get(account, {}).pop(order, None)


def _force(step: AuditStep, body: ForcedTransfer) -> Objections:
    books, asset, amount = step.books, body.amount.asset, body.amount.amount
    source, target = books.account(body.source), books.account(body.target)
    if not body.order:
        yield Objection(CONSENT, _NO_REFERENCE)
    if source.id == target.id:
        yield Objection(RESTRAINTS, "source and target are one account")
    yield from eligibility.verified(books, target)
    yield from eligibility.may_receive(books, target)
    security = books.securities.get(asset)
    limited = "limits" not in books.policies.forced_transfer_exceeds
    if security and limited and source.owner != target.owner:
        yield from eligibility.may_hold(step, security.terms, target.owner, amount)
        yield from holder_limits.may_deliver(books, security, source.owner, target.owner, amount)
    if body.order == "move" and source.owner == target.owner and books.rules.moves_end_holds:
        holds.end_holds(step, source.id, asset, amount)  # before anything frozen, and any trade
    yield from _free_up(step, source.id, asset, amount, step.balance(source.id, asset, "frozen"))
    thawed = max(0, amount - step.balance(source.id, asset))
    if books.rules.seizures_execute_freezes:
        freezes = books.orders.get((source.id, asset), {})
        cited = sum(frozen for (_, order), frozen in freezes.items() if order == body.order)
        thawed = max(thawed, min(amount, cited))
    step.shift(source.id, asset, thawed, "frozen", "free")
    step.pay(source.id, target.id, asset, amount)
    orders = books.orders.get((source.id, asset), {}) if step.succeeded else {}
    # The frozen part is taken first from the freeze that has the same reference as this order.
    for order, frozen in sorted(orders.items(), key=lambda item: item[0][1] != body.order):
        books.freeze(source.id, asset, order, -min(frozen, thawed))
        thawed -= min(frozen, thawed)
    if security and body.with_coupons:
        yield from coupon_books.move_seized_coupons(step, security, body)


def _bar(step: AuditStep, body: PartyBar | PartyReadmit) -> Objections:
    books, bars = step.books, isinstance(body, PartyBar)
    # The ministry, the central bank and the two regulators can't be barred.
    if books.party(body.party).role in (MINISTRY, CENTRAL_BANK, LICENSOR, REGISTRAR):
        yield Objection(RESTRAINTS, "{} supervises the market", body.party)
    if not body.order:
        yield Objection(RESTRAINTS, _NO_REFERENCE)
    if (body.party in books.barred) == bars:
        yield Objection(RESTRAINTS, "{} is {} barred", body.party, "already" if bars else "not")
    if step.succeeded:
        if bars:
            books.barred.add(body.party)
        else:
            books.barred.discard(body.party)
        books.counts["restrained"] += bars


RULES: Final[dict[type, Rule]] = {
    FreezeOrder: _freeze,
    UnfreezeOrder: _unfreeze,
    ForcedTransfer: _force,
    PartyBar: _bar,
    PartyReadmit: _bar,
}
