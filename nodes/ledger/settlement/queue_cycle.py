"""Settles queued payments and matched trades at the end of a block.

First, overdue payments expire. Then, unless the ledger is paused, a *pass* nets the payments
(offsets them against each other) and tries each matched trade, oldest first. A settled trade may
fund other trades and payments, so another pass follows it.

The ``Agenda`` is a cache that saves futile attempts, and never changes the result: a blocked
payment or trade *sleeps* until one of the state entries that block it changes.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from nodes.ledger.context import BlockScope, ProbeContext, TxContext
from nodes.ledger.queues import netting
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.settlement import matching, queue
from nodes.ledger.store.agenda import Agenda
from nodes.ledger.store.kinds import DVP, PAUSED, PAYMENT, QUEUE
from nodes.ledger.values.codes import Refused
from nodes.ledger.values.market_records import Payment
from nodes.ledger.values.receipts import DVP_SETTLE, NETTING, PAYMENT_EXPIRE, PAYMENT_SETTLE

MAX_PASSES: Final = 8
"""The maximum number of settlement passes per block; the rest waits for the next block."""

type Actions = Iterator[tuple[str, TxContext]]
"""The steps that the ledger takes by itself, each as (receipt type, changes). The caller must
commit each step before it asks for the next."""


def run(block: BlockScope) -> Actions:
    """Expire overdue queued payments, then settle the payments and matched trades now funded."""
    count = block.get((QUEUE,))
    state = block.state
    if count is None or not count.waiting:
        state.agenda = None
        return
    if state.agenda is None:
        kinds = ((PAYMENT, "queued"), (DVP, "matched"))
        state.agenda = Agenda((kind, id_) for kind, name in kinds for id_ in state.group((name,)))
    agenda = state.agenda
    agenda.update(agenda.unseen.union(block.changes), block.get)
    agenda.begin_block()
    for type_name, ctx in _run_cycle(block, agenda):
        yield type_name, ctx
        agenda.update(ctx.keys, block.get)
    agenda.unseen.clear()
    # This block may be discarded. Its keys must then be read again, to correct the agenda.
    agenda.unseen.update(block.changes)


def _run_cycle(block: BlockScope, agenda: Agenda) -> Actions:
    # Deadlines may stand still while the ledger is paused, so leave that time out.
    clock_us = block.time_us - TxContext(block, None).stopped_us
    for payment in agenda.payments.overdue(clock_us):
        ctx = TxContext(block, None)
        queue.finish_payment(ctx, payment, "EXPIRED")
        yield PAYMENT_EXPIRE, ctx
    if block.get(PAUSED) is not None:
        return
    for number in range(1, MAX_PASSES + 1):
        if agenda.payments.woken:
            yield from _settle_by_netting(block, agenda)
            agenda.payments.woken.clear()  # the netting has settled every payment that it could
        waiting = len(agenda)
        yield from _retry_trades(block, agenda, number)
        if len(agenda) == waiting:
            return


def _settle_by_netting(block: BlockScope, agenda: Agenda) -> Actions:
    """Post the net positions of the payments that can settle, then give each one its receipt."""
    ctx = TxContext(block, None)
    settled = agenda.payments.settleable(
        lambda holding: ctx.balance(*holding).free, partial(_permitted, block, agenda)
    )
    if not settled:
        return
    for (account, asset), delta in netting.net_positions(
        [payment.lot for payment in settled]
    ).items():
        if delta:
            ctx.post(account, asset, "free", delta)
    ctx.note("payments", len(settled))
    yield NETTING, ctx
    for payment in settled:
        ctx = TxContext(block, None)
        queue.finish_payment(ctx, payment, "SETTLED")
        yield PAYMENT_SETTLE, ctx


def _permitted(block: BlockScope, agenda: Agenda, payments: list[Payment]) -> list[Payment]:
    """Each payer's payments up to the first one that compliance rules forbid."""
    blocked: set[Holding] = set()
    permitted = []
    for payment in payments:
        payer = (payment.lot.source, payment.lot.asset)
        if payer in blocked:
            continue
        # The probe notes which entries the check reads; a change to any wakes the payment.
        probe = ProbeContext(block)
        try:
            queue.check_payable(probe, payment.lot)
        except Refused:
            blocked.add(payer)
            agenda.sleep((PAYMENT, payment.id), dict.fromkeys(probe.read, 0))
        else:
            permitted.append(payment)
    return permitted


def _retry_trades(block: BlockScope, agenda: Agenda, number: int) -> Actions:
    """Try to settle each matched trade that isn't asleep, as a part of pass ``number``."""
    for trade in agenda.awake_trades():
        ctx = TxContext(block, None)
        if lacking := matching.shortfall(ctx, trade):
            agenda.sleep((DVP, trade.id), lacking)
            continue
        try:
            matching.settle(ctx, trade)
        except Refused:
            agenda.sleep((DVP, trade.id), matching.blockers(block, trade))
            continue
        ctx.note("pass", number)
        yield DVP_SETTLE, ctx
