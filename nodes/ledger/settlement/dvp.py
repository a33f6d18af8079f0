"""Delivery versus payment (DvP): both legs settle in one transaction, or neither does.

PROPOSED --accept--> ACCEPTED --settle--> SETTLED; CANCELLED and EXPIRED follow either of the first
two. Acceptance reserves both legs. The first block whose time is past the deadline releases them
before any transaction, with a DVP_EXPIRE system receipt. An authority's order that needs a reserved
amount cancels the trade. If the series is redeemed first, the trade delivers the proceeds.
"""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from nodes.ledger.codes import (
    E_AMOUNT,
    E_DATE,
    E_DEADLINE,
    E_DUP,
    E_FREE_BAL,
    E_FUNDS,
    E_LICENCE,
    E_ROLE,
    E_STATE,
    Refused,
)
from nodes.ledger.compliance.conditions import (
    check_covered,
    check_denomination,
    check_inflow,
    check_not_frozen,
    check_rules,
    firm_of,
    verified_account,
)
from nodes.ledger.context import Act
from nodes.ledger.market_records import Instruction, Lot
from nodes.ledger.records import Series
from nodes.ledger.servicing.entitlement import drop_claims, pass_on
from nodes.ledger.state import LIVE
from nodes.ledger.transactions import DvpAccept, DvpCancel, DvpPropose, DvpSettle, Leg


def propose(act: Act, body: DvpPropose) -> None:
    """DVP_PROPOSE: record a trade of securities against cash with one counterparty."""
    if act.get(("dvp", body.id)) is not None:
        raise Refused(E_DUP, f"instruction {body.id} exists")
    if body.deadline_us < act.block.time_us:
        raise Refused(E_DEADLINE, "the deadline has passed")
    delivery, payment = _lot(body.delivery), _lot(body.payment)
    if act.series(delivery.asset) is None or payment.asset not in act.genesis.currencies:
        raise Refused(E_STATE, "the delivery is of a series, the payment of a currency")
    check_denomination(act, delivery.asset, delivery.amount)
    seller = verified_account(act, delivery.source).owner
    buyer = verified_account(act, payment.source).owner
    takes, gets_paid = (verified_account(act, lot.target) for lot in (delivery, payment))
    if (takes.owner, gets_paid.owner) != (buyer, seller) or seller == buyer:
        raise Refused(E_ROLE, "each leg goes from one side to the other")
    if {act.sender.id, body.counterparty} != {seller, buyer}:
        raise Refused(E_ROLE, "the sides are the sender and the counterparty")
    check_inflow(act, takes)
    check_inflow(act, gets_paid)
    act.put(
        ("dvp", body.id),
        Instruction(
            id=body.id,
            proposer=act.sender.id,
            counterparty=body.counterparty,
            delivery=delivery,
            payment=payment,
            deadline_us=body.deadline_us,
            settlement_date=body.settlement_date,
            stopped_us=act.stopped_us or msgspec.UNSET,
        ),
    )


def accept(act: Act, body: DvpAccept) -> None:
    """DVP_ACCEPT: reserve both legs; only the counterparty may send it."""
    instruction = _live(act, body.id, ("PROPOSED",))
    if act.sender.id != instruction.counterparty:
        raise Refused(E_ROLE, f"{instruction.counterparty} accepts")
    for lot, shortfall in (
        (instruction.delivery, E_FREE_BAL),
        (instruction.payment, E_FUNDS),
    ):
        target = verified_account(act, lot.target)
        check_inflow(act, target)
        source = verified_account(act, lot.source)
        check_rules(act, lot.asset, source, target, lot.amount, consume=False)
        check_covered(act, lot.source, lot.asset, lot.amount, shortfall)
        act.move(lot.asset, lot.amount, (lot.source, "free"), (lot.source, "reserved"))
    act.put(("dvp", body.id), replace(instruction, status="ACCEPTED"))


def settle(act: Act, body: DvpSettle) -> None:
    """DVP_SETTLE: move both legs. Firms must be licensed, or suspended if policy allows it."""
    instruction = _live(act, body.id, ("ACCEPTED",))
    _check_side(act, instruction)
    due = instruction.settlement_date
    if due and act.today() < due:
        raise Refused(E_DATE, f"{body.id} settles on {due}")
    allowed = ["LICENSED"]
    if act.genesis.policies.suspended_settlement == "settle":
        allowed.append("SUSPENDED")
    legs = instruction.legs
    for account in [id_ for lot in legs for id_ in (lot.source, lot.target)]:
        firm = firm_of(act, verified_account(act, account))
        if firm is not None and firm.licence not in allowed:
            raise Refused(E_LICENCE, f"licence of {firm.id} is {firm.licence}")
    for lot in legs:
        source, target = verified_account(act, lot.source), verified_account(act, lot.target)
        check_not_frozen(act, source)
        check_rules(act, lot.asset, source, target, lot.amount)
        act.move(lot.asset, lot.amount, (lot.source, "reserved"), (lot.target, "free"))
    pass_on(act, instruction)
    act.put(("dvp", body.id), replace(instruction, status="SETTLED"))


def cancel(act: Act, body: DvpCancel) -> None:
    """DVP_CANCEL: cancel an unsettled trade; either side may send it."""
    instruction = _live(act, body.id, LIVE)
    _check_side(act, instruction)
    _withdraw(act, instruction)


def expire(act: Act, id_: str) -> bool:
    """Expire a trade past its deadline and release its legs; False if it had already ended."""
    instruction: Instruction = act.get(("dvp", id_))
    if instruction.status not in LIVE:
        return False
    _release(act, instruction)
    act.put(("dvp", id_), replace(instruction, status="EXPIRED"))
    act.note("dvp", id_)
    return True


def end_proposals(act: Act, series: str) -> None:
    """Cancel the unaccepted trades in a series that is being redeemed."""
    for id_ in list(act.group("live", series)):
        instruction: Instruction = act.get(("dvp", id_))
        if instruction.status == "PROPOSED":
            _withdraw(act, instruction)
            act.note("dvp", id_)


def deliver_proceeds(act: Act, account: str, series: Series) -> None:
    """Convert an account's pending deliveries of a redeemed series into deliveries of cash.

    The caller reserves as much cash as there were securities reserved.
    """
    for id_ in list(act.group("gives", account)):
        instruction: Instruction = act.get(("dvp", id_))
        lot = instruction.delivery
        if instruction.status == "ACCEPTED" and (lot.source, lot.asset) == (account, series.id):
            proceeds = replace(lot, asset=series.currency)
            act.put(("dvp", id_), replace(instruction, delivery=proceeds, redeemed=series.id))
            act.note("transformed", id_)


def release_for_order(act: Act, account: str, asset: str, wanted: int) -> None:
    """Cancel an account's trades, latest deadline first, until ``wanted`` is free for an
    authority's order. Refuses with E_AMOUNT if the trades reserve less than that."""
    given = [act.get(("dvp", id_)) for id_ in act.group("gives", account)]
    for instruction in sorted(given, key=lambda it: (it.clock_us, it.id), reverse=True):
        lot = next(lot for lot in instruction.legs if lot.source == account)
        if wanted > 0 and instruction.status == "ACCEPTED" and lot.asset == asset:
            _withdraw(act, instruction)
            act.note("dvp", instruction.id)
            wanted -= lot.amount
    if wanted > 0:
        raise Refused(E_AMOUNT, f"{account} lacks {wanted} {asset}")


def _lot(leg: Leg) -> Lot:
    return Lot(leg.source, leg.target, leg.amount.asset, leg.amount.amount)


def _live(act: Act, id_: str, wanted: tuple[str, ...]) -> Instruction:
    instruction: Instruction | None = act.get(("dvp", id_))
    if instruction is None:
        raise Refused(E_STATE, f"no instruction {id_}")
    if instruction.status == "EXPIRED":
        raise Refused(E_DEADLINE, f"{id_} expired")
    if instruction.status not in wanted:
        raise Refused(E_STATE, f"{id_} is {instruction.status}")
    return instruction


def _check_side(act: Act, instruction: Instruction) -> None:
    if act.sender.id not in instruction.parties:
        raise Refused(E_ROLE, f"{act.sender.id} is not a side of {instruction.id}")


def _withdraw(act: Act, instruction: Instruction) -> None:
    _release(act, instruction)
    act.put(("dvp", instruction.id), replace(instruction, status="CANCELLED"))


def _release(act: Act, instruction: Instruction) -> None:
    drop_claims(act, instruction.id)
    if instruction.status == "ACCEPTED":
        for lot in instruction.legs:
            act.move(lot.asset, lot.amount, (lot.source, "reserved"), (lot.source, "free"))
