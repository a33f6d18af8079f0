"""The dispatcher and a naive model send the same blocks to a ledger that has no network.

Each minute, some parties are down and one payment becomes due. A block takes a microsecond, and has
all open requests of the parties that are up.
"""

from operator import attrgetter
from typing import NamedTuple

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from chainsim.runs.assembly.settings import world_settings
from chainsim.simulation.dispatch.dispatcher import Dispatcher
from chainsim.simulation.dispatch.interface import Alarm, Appended, Conditions, Due, Submit
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.trace.records import Final, Offered, Submitted
from consensus.messages import Batch, Certificate, Request
from nodes.block import block_of
from nodes.ledger.execution import Ledger
from nodes.ledger.transactions import Money, Transfer
from scenarios.market.genesis import make_genesis
from scenarios.plan.order import places
from scenarios.support.keys import Keys
from scenarios.workload import Submission
from tests.simulation.markets.market_day import pay, scenario, script

pytestmark = pytest.mark.slow

MINUTE = 60_000_000
OPENING = {"a": 3, "b": 0, "c": 0, "d": 2}
PARTIES = sorted(OPENING)
ACCOUNTS = ", ".join(
    f'{{ id = "{it}/main", owner = "{it}", balance = {[f"0.0{cents} EUR"] if cents else []} }}'
    for it, cents in OPENING.items()
)
SCENARIO = scenario(
    script(pay("1h", "a", "b")),
    settings=[
        'genesis.parties[2]={ id = "d", role = "bank" }',
        f"genesis.accounts=[{ACCOUNTS}]",
        "genesis.series=[]",
    ],
)
KEYS = Keys(1, "fast")
GENESIS = make_genesis(SCENARIO, KEYS)


class Minute(NamedTuple):
    payer: str
    payee: str
    cents: int
    down: frozenset = frozenset()


class Naive:
    """The rules in the dispatcher's docstrings, by scanning all payments before each block."""

    def __init__(self, minutes):
        self.minutes, self.balances = minutes, dict(OPENING)
        self.states, self.absent, self.blocks = [], set(), []
        self.credited, self.overtaken, was_down = set(), set(), frozenset()
        for minute in minutes:
            self.states.append("held")
            self.returned, was_down = was_down - minute.down, minute.down
            self.absent -= self.returned
            while self._block(minute.down) or self._let_time_pass(minute.down):
                pass

    def _with(self, *states):
        return [(n, self.minutes[n]) for n, state in enumerate(self.states) if state in states]

    def _block(self, down):
        busy, deferred, self.withheld = set(), set(), set()
        for index, it in self._with("held", "sent", "unfunded"):
            accounts = {it.payer, it.payee}
            if it.payer in self.absent:
                deferred |= accounts
                self.overtaken.add(index)
                continue
            if self.states[index] == "unfunded":
                if busy.isdisjoint(accounts) and self._is_funded(index):
                    self.states[index] = "held"
                elif not busy:
                    self._park(index)
                    continue
            if busy.isdisjoint(accounts) and self.states[index] != "unfunded":
                if accounts & deferred and it.payer in down | self.returned:
                    self.withheld.add(it.payer)
                else:
                    self.states[index] = "sent"
            busy |= accounts
        block = [(n, self._execute(n, it)) for n, it in self._with("sent") if it.payer not in down]
        for later, it in self._with("refused", "unfunded"):
            if any(
                n < later and code == "OK" and self.minutes[n].payee == it.payer
                for n, code in block
            ):
                self.states[later] = "unfunded"
                self.credited.add(later)
        for payer in PARTIES:
            for index, _ in [it for it in self._with("displaced") if it[1].payer == payer][:1]:
                if self._can_pay(index):
                    self.states[index] = "unfunded"
                    self.credited.add(index)
        self.blocks += [block] if block else []
        return block

    def _can_pay(self, index):
        return self.balances[self.minutes[index].payer] >= self.minutes[index].cents

    def _is_funded(self, index):
        return index in self.credited and self._can_pay(index) and self._is_funded_by_plan(index)

    def _park(self, index):
        is_spent = self._is_funded_by_plan(index) and not self._can_pay(index)
        self.states[index] = "displaced" if is_spent and index in self.overtaken else "refused"
        self.overtaken.add(index)
        self.credited.discard(index)

    def _is_funded_by_plan(self, index):
        payer, cents = self.minutes[index].payer, self.minutes[index].cents
        paid = [it for n, it in self._with("paid") if n < index]
        net = sum(it.cents * ((it.payee == payer) - (it.payer == payer)) for it in paid)
        return OPENING[payer] + net >= cents

    def _execute(self, index, payment):
        self.absent.discard(payment.payer)
        if self.balances[payment.payer] < payment.cents:
            self.states[index] = "unfunded"
            self.credited.discard(index)
            return "E_FREE_BAL"
        self.balances[payment.payer] -= payment.cents
        self.balances[payment.payee] += payment.cents
        self.states[index] = "paid"
        return "OK"

    def _let_time_pass(self, down):
        """Those that have returned stop waiting for others, and silent parties become absent."""
        silent = {it.payer for _, it in self._with("sent")} | (self.withheld & down)
        has_changed = self.returned or silent - self.absent
        self.absent |= silent
        self.returned = frozenset()
        return has_changed


class Bench:
    """Drives the dispatcher, and executes what it sends."""

    def __init__(self, minutes):
        instant = replace(world_settings(SCENARIO), answer_us=0)
        self.dispatcher = Dispatcher(instant, GENESIS, PARTIES, PARTIES)
        self.ledger = Ledger(GENESIS)
        self.alarms, self.open, self.blocks, self.now_us = [], {}, [], 0
        plan = [_submission(n * MINUTE, it) for n, it in enumerate(minutes)]
        for index, place in enumerate(places(plan, 0)):
            minute, self.now_us = minutes[index], index * MINUTE
            self._handle(Conditions(self.now_us, True, minute.down, minute.down))
            self._handle(Due(self.now_us, DispatchStep(minute.payer, plan[index], index, place)))
            end_us = self.now_us + MINUTE - 1
            while self._ring(self.now_us) or self._block(minute.down) or self._ring(end_us):
                pass

    def _handle(self, event):
        for effect in self.dispatcher.handle(event):
            if isinstance(effect, Alarm):
                self.alarms.append(effect)
            elif isinstance(effect, Offered):
                step, number = effect.step, effect.ticket
            elif isinstance(effect, Submit):
                party, key = effect.client, KEYS.party(effect.client).public_key
                request = Request(GENESIS.hash, 0, party, number, effect.operation, key, b"")
                self.open[step] = request
                self._handle(Submitted(self.now_us, party, number, request.digest))

    def _ring(self, until_us):
        self.alarms.sort(key=attrgetter("at_us"))
        if not self.alarms or self.alarms[0].at_us > until_us:
            return False
        self.now_us = self.alarms[0].at_us
        self._handle(self.alarms.pop(0))
        return True

    def _block(self, down):
        steps = sorted(step for step, request in self.open.items() if request.sender not in down)
        if not steps:
            return False
        self.now_us += 1
        batch, height = Batch(self.now_us, tuple(map(self.open.pop, steps))), self.ledger.height + 1
        outcome = self.ledger.execute_block(height, 0, batch)
        block = block_of(height, b"", batch, outcome, Certificate(0, 0, height, batch.digest))
        self._handle(Appended(self.now_us, block))
        for it in block.receipts:
            self._handle(Final(self.now_us, it.client, it.number, it.code, 1, b""))
        self.blocks.append([(n, it.code) for n, it in zip(steps, block.receipts, strict=True)])
        return True


def _submission(at_us, it):
    amount = Money("EUR", it.cents)
    body = Transfer(source=f"{it.payer}/main", target=f"{it.payee}/main", amount=amount)
    return Submission.of(at_us, it.payer, body)


@st.composite
def days(draw):
    """Payments, and up to four periods in which a party is down."""
    payment = st.tuples(st.permutations(PARTIES), st.integers(1, 3))
    payments = draw(st.lists(payment, min_size=8, max_size=14))
    period = st.tuples(st.sampled_from(PARTIES), st.integers(0, 6), st.integers(2, 8))
    crashes = draw(st.lists(period, min_size=1, max_size=4))
    return [
        Minute(*pair[:2], cents, frozenset(it for it, at, span in crashes if at <= n < at + span))
        for n, (pair, cents) in enumerate(payments)
    ]


TWO_FUNDERS = [
    *(Minute(*pair, 1, frozenset("ad")) for pair in ("ab", "db", "bc")),
    Minute("c", "a", 3, frozenset("d")),
]


@given(days())
@example(TWO_FUNDERS)
@settings(max_examples=100, deadline=None)
def test_dispatcher_sends_the_same_blocks_as_the_naive_model(minutes):
    assert Bench(minutes).blocks == Naive(minutes).blocks
