"""Delivery-versus-payment (DVP) trades that are agreed before they are funded, with DVP_MATCH.

    PROPOSED --match--> MATCHED --> SETTLED, CANCELLED or EXPIRED

Unlike an accepted trade (see ``dvp``), a matched trade reserves nothing. It waits in the queue, and
``queue_cycle`` settles it in the first block at whose end both DVP_ACCEPT and DVP_SETTLE would
succeed. So that it needn't be retried in every block, a waiting trade has ``Blockers``: a dict from
the state keys that it waits for to the value that each must reach, or to 0 if any change will do.
"""

from contextlib import suppress

from msgspec.structs import replace

from nodes.ledger.compliance.conditions import (
    check_inflow,
    check_licensed,
    check_transfer_rules,
    verified_account,
)
from nodes.ledger.compliance.halts import check_not_halted
from nodes.ledger.context import BlockScope, ProbeContext, TxContext
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement import dvp, queue
from nodes.ledger.store.agenda import Blockers, level
from nodes.ledger.store.kinds import BALANCE, DAY, DVP
from nodes.ledger.values.bodies import Body, DealStep, Name
from nodes.ledger.values.codes import E_ROLE, Refused
from nodes.ledger.values.market_records import Instruction

__all__ = ["DvpMatch"]


class DvpMatch(Body, frozen=True, kw_only=True, tag="DVP_MATCH"):
    """Agrees to a proposed trade without reserving funds; it settles once both sides have them."""

    DEAL = DealStep("trade", "advances", "id")
    LINE = "agree to trade {id}"
    TRAITS = ("queues", "neutral")
    NOUN = RESTRAINT = None
    SINCE = RuleSet.queues.since

    id: Name


def match(ctx: TxContext, body: DvpMatch) -> None:
    """DVP_MATCH: agree to a proposed trade without reserving its legs."""
    instruction = dvp.live(ctx, body.id, ("PROPOSED",))
    if ctx.sender.id != instruction.counterparty:
        raise Refused(E_ROLE, f"{instruction.counterparty} matches")
    dvp.check_may_trade(ctx, instruction.series)
    check_not_halted(ctx, instruction.series)
    for lot in instruction.legs:
        verified_account(ctx, lot.source)
        check_inflow(ctx, verified_account(ctx, lot.target))
    today = ctx.today() if ctx.get(DAY) else ctx.genesis.first_business_day
    matched = replace(instruction, status="MATCHED", arrival=queue.enter(ctx), matched_on=today)
    ctx.put((DVP, body.id), matched)
    ctx.note("dvp", body.id)


def shortfall(ctx: TxContext, instruction: Instruction) -> Blockers:
    """The settlement date or the balance that a matched trade still waits for; empty if neither."""
    due = instruction.settlement_date
    if due and level(ctx.get(DAY)) < due.toordinal():
        return {DAY: due.toordinal()}
    for lot in instruction.legs:
        if ctx.balance(lot.source, lot.asset).free < lot.amount:
            return {(BALANCE, lot.source, lot.asset): lot.amount}
    return {}


def blockers(block: BlockScope, instruction: Instruction) -> Blockers:
    """The state entries whose change could let a refused matched trade settle."""
    # Try to settle on a scratch context, which records each state entry that is read until the
    # refusal. The parties are checked first: their entries change less often than balances, so a
    # trade that they block is retried less often.
    probe = ProbeContext(block)
    with suppress(Refused):
        for lot in instruction.legs:
            source, target = queue.check_payable(probe, lot)
            check_transfer_rules(probe, lot.asset, source, target, lot.amount, consume=False)
        settle(probe, instruction)
    return dict.fromkeys(probe.read, 0)


def settle(ctx: TxContext, instruction: Instruction) -> None:
    """Settle a matched trade, or raise ``Refused``."""
    assert instruction.arrival, "the trade is matched"
    for party in instruction.parties:
        check_licensed(ctx, party)
    ctx.note("dvp", instruction.id)
    dvp.reserve(ctx, instruction)
    dvp.deliver(ctx, instruction)
    queue.leave_queue(ctx, instruction.counterparty, instruction.arrival)
