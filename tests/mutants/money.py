"""Mutants of the ledger."""

from contextlib import AbstractContextManager
from typing import Any

from msgspec.structs import replace

from chainsim.simulation.patching import swapped
from consensus.effects import Effect
from nodes.ledger import request_execution
from nodes.ledger.context import TxContext
from nodes.ledger.settlement import dvp as settlement
from nodes.ledger.store.kinds import COUPON
from nodes.ledger.store.state import of_kind
from nodes.ledger.transactions import DvpAccept, DvpSettle
from nodes.ledger.values.market_records import Upcoming
from nodes.validator import Validator

Patch = AbstractContextManager[None]


def one_leg() -> Patch:
    """Accepting reserves the legs that are covered, settling moves the legs that are reserved."""

    def accept(act: TxContext, body: DvpAccept) -> None:
        instruction = settlement.live(act, body.id, ("PROPOSED",))
        for lot in (instruction.delivery, instruction.payment):
            if act.balance(lot.source, lot.asset).free >= lot.amount:
                act.move(lot.asset, lot.amount, (lot.source, "free"), (lot.source, "reserved"))
        act.put(("dvp", body.id), settlement.replace(instruction, status="ACCEPTED"))

    def settle(act: TxContext, body: DvpSettle) -> None:
        instruction = settlement.live(act, body.id, ("ACCEPTED",))
        for lot in (instruction.delivery, instruction.payment):
            if act.balance(lot.source, lot.asset).reserved >= lot.amount:
                act.move(lot.asset, lot.amount, (lot.source, "reserved"), (lot.target, "free"))
        act.put(("dvp", body.id), settlement.replace(instruction, status="SETTLED"))

    handlers = {**request_execution.HANDLERS, "DVP_ACCEPT": accept, "DVP_SETTLE": settle}
    return swapped((request_execution, "HANDLERS", handlers))


def paid_again() -> Patch:
    """Coupon progress is lost at a restart or state transfer, so all holders are paid again.

    The state then no longer matches its root, so the validator must not use the shared memo.
    """

    def forget(validator: Validator) -> None:
        state = validator.ledger._state
        for key, coupon in of_kind(state.values, COUPON):
            state.values[key] = replace(coupon, paid=0, last="", paid_on=None)
            state.values["upcoming", coupon.series] = Upcoming(coupon.number, coupon.record_date)
            object.__setattr__(validator.ledger, "_memo", None)

    def boot(self: Validator, event: Any) -> list[Effect]:
        effects = _boot(self, event)
        forget(self)
        return effects

    def take_over(self: Validator, *what: Any, **how: Any) -> Effect:
        effect = _adopt_snapshot(self, *what, **how)
        if not how:  # replayed: before the blocks that follow, and ``boot`` forgets after them
            forget(self)
        return effect

    _boot, _adopt_snapshot = Validator._boot, Validator._adopt_snapshot
    return swapped((Validator, "_boot", boot), (Validator, "_adopt_snapshot", take_over))
