"""A contract's payments and trades out of its *holds*, the amounts that it has reserved.

The ledger's own code judges them. A payment is a TRANSFER by the hold's owner, and a trade is a
sale that the two owners propose, accept and settle at once. Only the funds differ, which come out
of a hold and not out of the free balance. A refusal changes nothing, so that the contract can go
on. Amounts are in minor units.

The ministry (``mof``) may send no transfer, and may not trade its own debt. A hold of the ministry
can do both if the central bank (``sbp``) co-signed the call that reserved it.
"""

import datetime
from itertools import batched
from typing import Literal, NamedTuple

from nodes.ledger.compliance import conditions
from nodes.ledger.compliance.halts import check_not_halted
from nodes.ledger.context import TxContext
from nodes.ledger.contracts import holds
from nodes.ledger.contracts.holds import Hold
from nodes.ledger.request_checks import access
from nodes.ledger.settlement import dvp, payments
from nodes.ledger.settlement.entitlement import pass_late_claims
from nodes.ledger.values.codes import E_AMOUNT, E_FUNDS, E_ROLE, Refused
from nodes.ledger.values.contract_records import MOVEMENT, MovedLeg, Movement, note_of
from nodes.ledger.values.market_records import Lot
from nodes.ledger.values.records import CENTRAL_BANK, MINISTRY
from nodes.ledger.values.role_refusals import NoCosigner


class Blocked(Refused):
    """The ledger has refused a payment or a trade, and changed nothing. Unless the contract catches
    this, the whole call is refused with ``code``. Its ``party`` is the side that is in the way."""


class Payment(NamedTuple):
    """An amount that is to go from a hold to a party."""

    hold: Hold
    to: str
    amount: int


class Spending:
    """One payment, or the two legs of a trade with the goods first. ``settles`` is the number of
    the debt towards which one of them counts, or 0."""

    def __init__(
        self, ctx: TxContext, contract: str, legs: tuple[Payment, ...], settles: int
    ) -> None:
        self._ctx = ctx
        self._contract = contract
        self._legs = legs
        self._settles = settles

    def execute(self, due: datetime.date | None) -> None:
        """Move all legs or none. A trade that was ``due`` on an earlier business day passes the
        coupons since then on to the buyer. Raises ``Blocked``."""
        ctx = self._ctx
        try:
            if not ctx.rules.one_payment_path:
                self._spend_under_rules_13()
            elif len(self._legs) == 1:
                self._pay()
            elif due is None or due >= ctx.today_or_first():
                self._trade()
            else:
                with ctx.all_or_nothing():  # The seller may be unable to pay a claim.
                    self._pass_claims(self._trade(), due)
        except Refused as refusal:
            raise Blocked(refusal.code, refusal.detail, refusal.party) from None

    def _pay(self) -> None:
        (leg,) = self._legs
        _check_amount(leg)
        self._check_owner(leg.hold, "TRANSFER")
        lot = self._lot_of(leg)
        travels = self._has_travel_data(leg.hold)
        source, held = conditions.verified_account(self._ctx, lot.source), self._left(leg.hold)
        payments.check_transfer(self._ctx, source, lot, has_travel_data=travels, held=held)
        self._ctx.move(lot.asset, lot.amount, (lot.source, "reserved"), (lot.target, "free"))
        self._record((lot,))

    def _trade(self) -> tuple[Lot, Lot]:
        ctx, (goods, cash) = self._ctx, self._legs
        for leg in self._legs:
            _check_amount(leg)
            self._check_owner(leg.hold, "DVP_PROPOSE")
        lots = self._lot_of(goods), self._lot_of(cash)
        dvp.check_agreement(ctx, *lots, {goods.to, cash.to})
        for leg, lot in zip(self._legs, lots, strict=True):
            dvp.check_leg(ctx, lot, self._left(leg.hold))
        dvp.exchange(ctx, lots)
        self._record(lots)
        return lots

    def _check_owner(self, hold: Hold, type_name: str) -> None:
        """Refuse unless the owner of a hold could itself send this type, and deal in these assets.
        That owner need not be the call's sender."""
        ctx = self._ctx
        held = holds.entry_of(ctx, self._contract, hold)
        if held is None or held.is_cosigned:  # An ended hold is refused later, for its funds.
            return
        # A caller can make up a ``Hold``, so only its account tells who owns it.
        owner = ctx.owner_of(hold.account)
        try:
            access.check_could_send(ctx, owner, type_name)
            for leg in self._legs:
                dvp.check_may_trade(ctx, leg.hold.asset, owner)
        except Refused:
            if owner.role == MINISTRY:
                raise Refused(E_ROLE, NoCosigner(CENTRAL_BANK).detail, owner.id) from None
            raise

    def _left(self, hold: Hold) -> int:
        return holds.left(self._ctx, self._contract, hold)

    def _has_travel_data(self, hold: Hold) -> bool:
        held = holds.entry_of(self._ctx, self._contract, hold)
        return held is not None and held.has_travel_data

    def _lot_of(self, leg: Payment) -> Lot:
        ctx, hold, source = self._ctx, leg.hold, leg.hold.account
        if not self._left(hold):
            # This leg will be refused. The code is that of the account from which the owner would
            # pay now, which need not be the one that an empty hold names.
            source = holds.usual_account(ctx, hold.owner, hold.asset, leg.amount)
        return Lot(source, holds.usual_account(ctx, leg.to, hold.asset), hold.asset, leg.amount)

    def _record(self, lots: tuple[Lot, ...]) -> None:
        """Deduct the amounts that have moved from their holds, and note them in the receipt."""
        moved = []
        for leg, lot in zip(self._legs, lots, strict=True):
            holds.deduct(self._ctx, leg.hold, lot.amount)
            moved.append(MovedLeg(leg.hold.number, lot.source, lot.target, lot.asset, lot.amount))
        kind: Literal["pay", "trade"] = "pay" if len(lots) == 1 else "trade"
        movement = Movement(kind, self._contract, tuple(moved), self._settles)
        self._ctx.note(MOVEMENT, note_of(movement))

    def _pass_claims(self, lots: tuple[Lot, Lot], due: datetime.date) -> None:
        """Pass on the market claims of a late trade, and note those that the seller pays in cash.
        The securities may be either leg, since a debt may be one of delivery."""
        ctx, (first, second) = self._ctx, lots
        for leg, sale in zip(self._legs, ((first, second), (second, first)), strict=True):
            if (series := ctx.series(leg.hold.asset)) is None:
                continue
            start = len(ctx.postings)
            try:
                pass_late_claims(ctx, series, sale, due)
            except Refused as refusal:
                raise Refused(refusal.code, refusal.detail, leg.hold.owner) from None
            for debit, credit in batched(ctx.postings[start:], 2, strict=True):
                coupon = debit.account, credit.account, credit.asset, credit.delta
                claim = Movement("claim", self._contract, (MovedLeg(leg.hold.number, *coupon),))
                ctx.note(MOVEMENT, note_of(claim))

    def _spend_under_rules_13(self) -> None:
        """Version 13 of the ledger's rules has its own list of checks, which stored chains need."""
        ctx, lots = self._ctx, []
        for leg in self._legs:
            hold, asset, amount = leg.hold, leg.hold.asset, leg.amount
            _check_amount(leg)
            conditions.check_denomination(ctx, asset, amount)
            check_not_halted(ctx, asset)
            if self._left(hold) < amount:
                raise Refused(E_FUNDS, f"hold {hold.number} doesn't cover the amount", hold.owner)
            source = conditions.verified_account(ctx, hold.account)
            conditions.check_not_frozen(ctx, source)
            conditions.check_licensed(ctx, source.owner)
            lots.append(self._lot_of(leg))
            target = conditions.verified_account(ctx, lots[-1].target)
            conditions.check_inflow(ctx, target)
            if len(self._legs) > 1:
                dvp.check_may_trade(ctx, asset, ctx.party(leg.to))
            conditions.check_transfer_rules(ctx, asset, source, target, amount, consume=False)
            travels = self._has_travel_data(hold)
            conditions.check_travel_rule(
                ctx, source, target, asset, amount, has_travel_data=travels
            )
        for lot in lots:
            source = conditions.verified_account(ctx, lot.source)
            target = conditions.verified_account(ctx, lot.target)
            # This can't fail any more, but counts the amount towards the seller's limit.
            conditions.check_transfer_rules(ctx, lot.asset, source, target, lot.amount)
            ctx.move(lot.asset, lot.amount, (lot.source, "reserved"), (lot.target, "free"))
        self._record(tuple(lots))


def _check_amount(leg: Payment) -> None:
    if leg.amount <= 0:
        raise Refused(E_AMOUNT, "an amount must be above zero")
