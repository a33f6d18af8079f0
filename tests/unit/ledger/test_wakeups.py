"""The ledger and the audit retry only what has changed, and miss nothing that could settle."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from datetime import timedelta
from itertools import count
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks.money import coupon_books, queues, wakeups
from chainsim.checks.money.audit_step import AuditStep
from chainsim.checks.money.books import Books, Unknown
from consensus.messages import Request
from nodes.ledger.context import BlockScope, TxContext
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.queues import payment_lines
from nodes.ledger.queues.netting import net_positions, resolve
from nodes.ledger.settlement import entitlement, matching, queue_cycle
from nodes.ledger.transactions import body_of
from nodes.ledger.values.codes import Refused
from nodes.ledger.values.market_records import Arrival, Lot, Payment
from nodes.ledger.values.records import Rules
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.ledger.queue_market import (
    BOND,
    FIRMS,
    RESTRAINTS,
    START,
    A,
    B,
    C,
    Market,
    restraint_steps,
)
from tests.unit.ledger.support import BILL, PIB, RECORD_DAY, money

pytestmark = pytest.mark.slow

LIMITED = replace(
    START,
    first_business_day=RECORD_DAY - timedelta(2),
    series=(
        replace(PIB, rules=Rules(max_balance=3 * BOND, window_days=1, window_limit=2 * BOND)),
        BILL,
    ),
    balances=(
        *START.balances,
        *(OpeningBalance(account=f"{it}/main", asset=PIB.id, amount=2 * BOND) for it in FIRMS),
    ),
)


@pytest.fixture(autouse=True)
def _without_full_audits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Ledger, "audit", lambda ledger: [])  # it would take most of the time


def random_requests(desk: Market, stream: Stream) -> Iterator[list[Request]]:
    """Groups of requests that block and unblock payments and trades in every way."""
    day, lifts = LIMITED.first_business_day, []

    def request(sender: str, name: str, *cosigners: str, **fields: Any) -> Request:
        return desk.request(sender, body_of(name, fields), cosigners)

    for step in count():
        one, other = stream.sample(FIRMS, 2)
        there = {"source": f"{one}/main", "target": f"{other}/main"}
        back = {"source": f"{other}/main", "target": f"{one}/main"}
        deadline_us = desk.time_us + stream.between(2, 40) * 1_000
        cash, bond = money(stream.between(1, 120)), money(BOND, PIB.id)
        match stream.below(16):
            case 0 | 1 | 2:
                dated = stream.pick([{}, {"settlement_date": day}])
                legs = {"delivery": there | {"amount": bond}, "payment": back | {"amount": cash}}
                terms = legs | dated | {"counterparty": other, "deadline_us": deadline_us}
                proposal = request(one, "DVP_PROPOSE", id=f"t{step}", **terms)
                yield [proposal, request(other, "DVP_MATCH", id=f"t{step}")]
            case 3:
                yield [request(one, "PAYMENT_CANCEL", id=f"p{step - stream.below(9)}")]
            case 4 | 5:
                lifts = lifts or restraint_steps(*stream.pick(RESTRAINTS))
                sender, name, cosigners, fields = lifts.pop(0)
                yield [request(sender, name, *cosigners, **fields)]
            case 6 | 7 | 8 | 9:
                yield [request(one, "TRANSFER", amount=stream.pick([cash, bond]), **there)]
            case 10 if not desk.ledger.get("paused"):
                today = desk.ledger.get("day")
                opens = next_business_day(today.date, ()) if today else day
                day = next_business_day(opens, ())
                yield [request("sbp", "DAY_OPEN", date=opens)]
            case _:
                terms = there | {
                    "amount": cash,
                    "deadline_us": deadline_us,
                    "urgent": step % 3 == 0,
                }
                yield [request(one, "PAYMENT_QUEUE", id=f"p{step}", **terms)]


def walk(seed: int, after_block: Callable[[Market], None] = lambda desk: None) -> Market:
    desk, stream = Market(LIMITED), Stream(seed, "wakeups")
    groups = random_requests(desk, stream)
    for _ in range(150):
        desk.block(*(it for _ in range(stream.between(1, 3)) for it in next(groups)))
        after_block(desk)
    return desk


def urgent_first(payments: Iterable[Payment]) -> list[Payment]:
    return sorted(payments, key=lambda payment: not payment.urgent)


def retry_everything(patch: pytest.MonkeyPatch) -> None:
    """Make the ledger try every waiting payment and trade in every pass."""

    def waiting(block: BlockScope, kind: str, status: str) -> list[Any]:
        found = (block.get(key) for key in {*block.values, *block.changes} if key[0] == kind)
        return sorted((it for it in found if it.status == status), key=lambda it: it.arrival)

    def retry(block: BlockScope, number: int) -> queue_cycle.Actions:
        for trade in waiting(block, "dvp", "MATCHED"):
            ctx = TxContext(block, None)
            with suppress(Refused):
                matching.settle(ctx, trade)
                ctx.note("pass", number)
                yield "DVP_SETTLE", ctx

    def cycle(block: BlockScope, agenda: Any) -> queue_cycle.Actions:
        agenda.payments.candidates = lambda: urgent_first(waiting(block, "payment", "QUEUED"))
        for payment in waiting(block, "payment", "QUEUED"):
            ctx = TxContext(block, None)
            if queue_cycle.queue.is_overdue(ctx, payment):
                queue_cycle.queue.finish_payment(ctx, payment, "EXPIRED")
                yield "PAYMENT_EXPIRE", ctx
        for number in () if block.get(("paused",)) else range(1, queue_cycle.MAX_PASSES + 1):
            yield from queue_cycle._settle_by_netting(block, agenda)
            yield from retry(block, number)

    patch.setattr(queue_cycle, "_run_cycle", cycle)


def reinstall(desk: Market) -> None:
    """Now and then, continue on a new ledger that has installed a snapshot."""
    if desk.ledger.height % 40 == 0:
        old, desk.ledger = desk.ledger, Ledger(LIMITED)
        desk.ledger.install(old.height, desk.time_us, *old.trees)


@pytest.mark.parametrize("seed", range(sized(2, 3)))
def test_selective_retries_settle_the_same_items_as_retrying_the_whole_queue(
    monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    desk = walk(seed, reinstall)
    retry_everything(monkeypatch)
    assert desk.system_receipts == walk(seed).system_receipts
    assert {"NETTING", "DVP_SETTLE", "PAYMENT_EXPIRE"} <= {it.type for it in desk.system_receipts}
    assert desk.violations() == {}


def could_settle(books: Books) -> list[str]:
    """What the audit's rules allow to settle, by trying everything."""
    in_turn = sorted(books.payments, key=lambda id_: not books.payments[id_].order.urgent)
    ready = [] if books.paused_since_us else queues._largest_settleable_set(books, in_turn)
    for id_ in books.matched:
        with suppress(Unknown):
            trial = AuditStep(books, queues._TRIAL, None)
            ready += [] if any(queues._settle_trade(trial, books.trades[id_])) else [id_]
    return ready


@pytest.mark.parametrize("seed", range(3))
def test_audit_reports_every_queued_item_that_could_have_settled_but_did_not(
    monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    run, omissions = queue_cycle.run, queues.Cycle.omissions
    monkeypatch.setattr(queue_cycle, "run", lambda block: () if block.height % 3 else run(block))
    found, right = [], []

    def compared(cycle: queues.Cycle) -> list[Any]:
        found.append([it.arguments[0] for it in omissions(cycle) if it.check == queues.REFUSALS])
        right.append(could_settle(cycle._books))
        return []

    monkeypatch.setattr(queues.Cycle, "omissions", compared)
    assert walk(seed).violations() == {}
    assert found == right
    assert sum(map(bool, right)) > 10


@pytest.fixture
def work(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """Counts the calls that try a trade, handle a payment or look at a series."""
    calls = Counter[str]()

    def counted(owner: Any, name: str) -> None:
        real = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args: calls.update([name]) or real(*args))

    counted(matching, "shortfall")
    counted(payment_lines._Line, "drop")
    counted(entitlement, "schedule")
    counted(queues, "_suspend_if_blocked")
    counted(wakeups._Trial, "_strike")
    counted(coupon_books, "record_due")
    return calls


def test_unrelated_blocks_and_day_openings_do_not_retry_queued_items(work: Counter[str]) -> None:
    totals = []
    for days in (2, 8):
        desk, day = Market(), START.first_business_day
        desk.open_day()
        desk.match("dated", A, B, 1, settlement_date=day + timedelta(30))
        desk.match("unfunded", A, B, 999)
        desk.pay(A, "dealer-2", 999)
        desk.ok("pvara", "FREEZE", party=C, order="o")
        desk.match("frozen", A, C, 1)
        for _ in range(days):
            desk.open_day(day := next_business_day(day, ()))
            desk.mint(B, 1)
            desk.mint(C, 1)
        assert desk.violations() == {}
        totals.append(dict(work))
        work.clear()
    assert totals[0] == totals[1]
    assert (totals[0]["shortfall"], totals[0]["_suspend_if_blocked"]) == (3, 3)


def test_work_per_new_payment_stays_bounded_in_a_gridlocked_queue(
    work: Counter[str],
) -> None:
    desk, stream, payments = Market(), Stream(1, "gridlock"), 400
    for _ in range(payments):
        desk.pay(*stream.sample(FIRMS, 2), stream.between(10**5, 10**6))
    assert desk.violations() == {}
    assert desk.ledger.get("queue").waiting == payments
    assert max(work["drop"], work["_strike"]) < 20 * payments


def test_netting_only_the_candidate_payments_equals_netting_the_whole_queue() -> None:
    stream, nettings = Stream(1, "lines"), 0
    for _ in range(40):
        free = {(account, "PKR"): stream.below(6) for account in "abcdefgh"[: stream.between(2, 8)]}
        ledger, audit, queued = payment_lines.PaymentLines(), wakeups.Lines(), {}
        for number in range(1, 100):
            payer, payee = stream.sample(list(free), 2)
            lot = Lot(payer[0], payee[0], "PKR", stream.between(1, 12))
            arrival, id_ = Arrival(number, 0), str(number)
            queued[id_] = Payment(id=id_, payer="", lot=lot, arrival=arrival, deadline_us=None)
            queued[id_] = replace(queued[id_], urgent=number % 4 == 0)
            ledger.add(queued[id_], free[payer])
            audit.join(payer, payee, queued[id_].turn, id_, lot.amount)
            ended = [stream.pick(list(queued))] if stream.below(4) == 0 else []
            change = Counter({stream.pick(list(free)): stream.between(-9, 6)})
            while ended or change:
                for payment in map(queued.pop, ended):
                    ledger.remove(payment)
                    audit.leave((payment.lot.source, "PKR"), payment.turn)
                for holding, delta in change.items():
                    free[holding] = max(0, free[holding] + delta)
                    ledger.fund(holding, free[holding])
                    audit.wake(holding, (0, 0) if delta > 0 else (1, number + 1))
                hopeful = audit.hopeful({(*it, "free"): free[it] for it in free})
                ended, *narrowed = (
                    [some[it].id for it in resolve([each.lot for each in some], free)]
                    for some in (
                        urgent_first(queued.values()),
                        ledger.candidates(),
                        [queued[it] for it in hopeful],
                    )
                )
                assert narrowed == [ended, ended]
                change = net_positions([queued[it].lot for it in ended])
                nettings += len(ended) > 1
                ledger.woken.clear()
                audit.changed.clear()
    assert nettings > 100


def test_payment_is_not_retried_once_the_payment_that_would_fund_it_is_cancelled() -> None:
    there, back = (
        Payment(id=lot.source, payer="", lot=lot, arrival=Arrival(number, 0), deadline_us=None)
        for number, lot in enumerate([Lot("a", "b", "PKR", 10), Lot("b", "a", "PKR", 10)])
    )
    lines = payment_lines.PaymentLines()
    lines.add(there, free=0)
    lines.add(back, free=0)
    assert lines.candidates() == [there, back]
    lines.remove(there)
    assert lines.candidates() == []
