"""The only ways in which a contract affects balances.

A *hold* is an amount that a call has reserved in its sender's own account. It still belongs to that
party, so coupons and limits on holders need no new rule. The contract may later release it, or pay
it out under the rules of a transfer. Each movement checks everything before it changes anything, so
that a contract can go on after a refusal. Amounts are in minor units.
"""

from typing import Final, Literal, NamedTuple

import msgspec

from nodes.ledger.compliance import conditions
from nodes.ledger.compliance.halts import check_not_halted
from nodes.ledger.context import TxContext
from nodes.ledger.settlement.dvp import check_may_trade
from nodes.ledger.store.kinds import ACCOUNT, HOLD, SERIAL, KeyOf
from nodes.ledger.values.codes import (
    E_AMOUNT,
    E_FREE_BAL,
    E_FUNDS,
    E_LOCKED,
    E_ROLE,
    E_UNVERIFIED,
    E_WINDOW,
    Refused,
)
from nodes.ledger.values.contract_records import (
    MOVEMENT,
    HeldAmount,
    MovedLeg,
    Movement,
    note_of,
    serial_key,
)
from nodes.ledger.values.records import Account

_SPENDERS: Final = ("investor", "vasp", "dealer", "sbp", "mof")
"""The roles that may transfer or trade: investors, exchanges, banks, central bank and ministry."""
_OF_THE_SELLER: Final = (E_LOCKED, E_WINDOW)
"""The codes of a series' rules that the seller causes, as it does a missing approval. The buyer
causes the others."""


class Hold(msgspec.Struct, frozen=True):
    """An amount that a contract has reserved. Keep it in a row to use it in a later call."""

    number: int
    """Unique on the ledger, and higher for a later hold."""
    owner: str
    account: str
    asset: str


class Blocked(Refused):
    """The ledger has refused a payment or a trade, and changed nothing. Unless the contract catches
    this, the whole call is refused with ``code``."""

    def __init__(self, code: str, detail: str, party: str) -> None:
        super().__init__(code, detail)
        self.party: Final = party
        """The side that is in the way; empty if neither is, as in a halt. It is the seller for a
        missing approval, a holding period or a limit per period."""


class Payment(NamedTuple):
    """An amount that is to go from a hold to a party."""

    hold: Hold
    to: str
    amount: int


def next_number(ctx: TxContext, of: Literal["holds", "debts"]) -> int:
    """Use up the next number of a hold or a debt."""
    number = (ctx.get((SERIAL, of)) or 0) + 1
    ctx.put((SERIAL, of), number)
    return number


def usual_account(ctx: TxContext, party: str, asset: str, needs: int = 0) -> str:
    """The account of a party in which it gets an asset, or from which it gives ``needs`` of it."""
    owner = ctx.party(party)
    accounts = [ctx.existing((ACCOUNT, id_)) for id_ in ctx.accounts_of(party)]
    if owner is None or not accounts:
        raise Refused(E_UNVERIFIED, f"{party} has no account")
    if len(accounts) == 1:
        return accounts[0].id
    usual_name = "/cash" if asset in ctx.genesis.currencies else "/bonds"

    def preference(account: Account) -> tuple[bool, ...]:
        held = ctx.balance(account.id, asset)
        return (
            held.free >= needs,
            # An investor that has changed its custodian leaves accounts behind at the old one.
            account.custodian == owner.custodian,
            account.id.endswith(usual_name),
            held.total > 0,
            account.id.endswith("/cash"),
        )

    return max(accounts, key=preference).id


def reserve(ctx: TxContext, contract: str, asset: str, amount: int, *, travels: bool) -> Hold:
    """Reserve a free amount of the sender. ``travels`` says that the call has travel data."""
    sender = ctx.sender
    if sender.role not in _SPENDERS:
        raise Refused(E_ROLE, f"the role of {sender.id} may not give assets")
    check_may_trade(ctx, asset)
    conditions.check_licensed(ctx, sender.id)
    if amount <= 0:
        raise Refused(E_AMOUNT, "a hold must be above zero")
    conditions.check_denomination(ctx, asset, amount)
    account = conditions.verified_account(ctx, usual_account(ctx, sender.id, asset, amount)).id
    conditions.check_spendable(ctx, account, asset, amount, E_FREE_BAL)
    hold = Hold(next_number(ctx, "holds"), sender.id, account, asset)
    ctx.move(asset, amount, (account, "free"), (account, "reserved"))
    ctx.put(_key(hold), HeldAmount(contract, amount, travels))
    leg = MovedLeg(hold.number, account, account, asset, amount)
    ctx.note(MOVEMENT, note_of(Movement("reserve", contract, (leg,))))
    return hold


def left(ctx: TxContext, contract: str, hold: Hold) -> int:
    """What is left of a hold. Another contract's hold counts as empty."""
    held = ctx.get(_key(hold))
    return held.amount if held is not None and held.contract == contract else 0


def release(ctx: TxContext, contract: str, hold: Hold) -> None:
    """Free what is left of a hold. The ledger never refuses this."""
    if amount := left(ctx, contract, hold):
        ctx.move(hold.asset, amount, (hold.account, "reserved"), (hold.account, "free"))
        ctx.put(_key(hold), None)
        leg = MovedLeg(hold.number, hold.account, hold.account, hold.asset, amount)
        ctx.note(MOVEMENT, note_of(Movement("release", contract, (leg,))))


def pay(ctx: TxContext, contract: str, *payments: Payment, settles: int) -> None:
    """Make all the payments, which are of different assets, or none. Raises ``Blocked``."""
    is_trade = len(payments) > 1
    legs = tuple(_allowed_leg(ctx, contract, payment, is_trade=is_trade) for payment in payments)
    for payment, leg in zip(payments, legs, strict=True):
        source, target = (conditions.verified_account(ctx, id_) for id_ in (leg.source, leg.target))
        # This can't fail any more, but counts the amount towards the seller's limit.
        conditions.check_transfer_rules(ctx, leg.asset, source, target, leg.amount)
        ctx.move(leg.asset, leg.amount, (leg.source, "reserved"), (leg.target, "free"))
        held = ctx.existing(_key(payment.hold))
        rest = HeldAmount(contract, held.amount - leg.amount, held.has_travel_data)
        ctx.put(_key(payment.hold), rest if rest.amount else None)
    kind: Literal["pay", "trade"] = "trade" if is_trade else "pay"
    ctx.note(MOVEMENT, note_of(Movement(kind, contract, legs, settles)))


def _allowed_leg(ctx: TxContext, contract: str, payment: Payment, *, is_trade: bool) -> MovedLeg:
    """Apply the rules of a transfer to a payment, and blame any refusal on one side."""
    hold, to, amount = payment
    asset, blamed = hold.asset, ""
    try:
        if amount <= 0:
            raise Refused(E_AMOUNT, "an amount must be above zero")
        conditions.check_denomination(ctx, asset, amount)
        check_not_halted(ctx, asset)

        blamed = hold.owner
        if left(ctx, contract, hold) < amount:
            raise Refused(E_FUNDS, f"hold {hold.number} doesn't cover the amount")
        source = conditions.verified_account(ctx, hold.account)
        conditions.check_not_frozen(ctx, source)
        conditions.check_licensed(ctx, source.owner)  # The payer may not be the call's sender.

        blamed = to
        target = conditions.verified_account(ctx, usual_account(ctx, to, asset))
        conditions.check_inflow(ctx, target)
        if is_trade:
            check_may_trade(ctx, asset, ctx.party(to))
        conditions.check_transfer_rules(ctx, asset, source, target, amount, consume=False)

        blamed = hold.owner
        if not ctx.existing(_key(hold)).has_travel_data:
            conditions.check_travel_rule(ctx, source, target, asset, amount, None)
    except Refused as refusal:
        if refusal.code in _OF_THE_SELLER or isinstance(refusal, conditions.Unapproved):
            blamed = hold.owner
        raise Blocked(refusal.code, refusal.detail, blamed) from None
    return MovedLeg(hold.number, source.id, target.id, asset, amount)


def _key(hold: Hold) -> KeyOf[HeldAmount, str, str, str]:
    return HOLD, hold.account, hold.asset, serial_key(hold.number)
