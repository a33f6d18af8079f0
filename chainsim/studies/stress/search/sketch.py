"""Quickly estimates the harm of an outage, by simulating only the ledger's payment queue.

A stress test looks for the worst moment at which an outage could start. One estimate (a *try*)
takes milliseconds, so it can compare hundreds of moments. ``Sketch`` is this simplified market.

The market's transactions are its *steps*, and are taken from the *undisturbed* run, the one without
faults. Queued payments enter the queue at their planned times. Any other step is a ``Move``, which
just repeats the balance changes that it made in that run. A step is *withheld* while a party that
it needs is cut off by the outage, and a move also needs its payer to have the cash.

A ``Holding`` is an (account, asset), and a step's ``unit`` is the currency in which it is valued.
"""

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Final, Literal

import msgspec

from chainsim.results.figures.harm.held_up import HoldUpRule
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.studies.stress.screening.estimates import Undisturbed
from chainsim.studies.stress.search.queue_run import Move, QueueRun, SketchedPayment, SketchedStep
from nodes.ledger.genesis import Genesis
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.transactions import PaymentQueue, types_with_trait
from nodes.ledger.values.codes import E_CAP, OK
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.order import body_of

Measure = Literal["held up", "failed", "late", "failed or late", "finish"]
"""The kinds of harm. "held up" is the largest value that waits at one moment, "failed" the value
that never settles, and "late" the value that settles after the day's close. "finish" is the time
from the close to the last late settlement."""
Harm = dict[tuple[Measure, str], int]
"""The size of each harm above zero, by (measure, currency in which it is valued)."""

CHECKPOINTS: Final = 200
"""The number of states of the undisturbed run that are saved. A try resumes from the last one
before the outage."""
MAX_STEPS: Final = 4_000
"""The maximum number of steps that a try plays on, counted from the outage's start. A failed
payment can block others hours later, but following that in a large market would be too slow."""
MAX_BLOCKS: Final = 20_000
"""The maximum number of blocks. The queue is searched for payments that can settle at the end of
each block, which is slow. So in a market with more steps than this, a block holds several."""
_CREDIT: Final = ("CREDIT_DRAW", "CREDIT_REPAY")
"""The receipts that move cash, but settle no business."""
_MODELLED: Final = types_with_trait("routine") | {"PAYMENT_QUEUE"}
"""The transaction types that a sketch really simulates, or that move no money. For any other type
it can only repeat the balance changes of the undisturbed run."""


class Sketch:
    """The business of one market, on which any number of outages can be tried."""

    def __init__(
        self,
        baseline: Undisturbed,
        genesis: Genesis,
        valuation: Valuation,
        closes_us: Sequence[int],
        rule: HoldUpRule,
    ) -> None:
        self._rule: Final = rule
        self._closes_us: Final = closes_us
        steps: list[SketchedStep] = [*_payments(baseline, valuation), *_moves(baseline, valuation)]
        steps.sort(key=attrgetter("at_us"))
        self._steps: Final[list[SketchedStep]] = [
            msgspec.structs.replace(step, position=position) for position, step in enumerate(steps)
        ]
        is_modelled = all(step.type in _MODELLED for step in baseline.requests.planned)
        self.reaches_end: Final = len(steps) <= MAX_STEPS
        """Whether a try can go on until the last step."""
        self.is_reliable: Final = is_modelled and self.reaches_end
        """Whether every step is really simulated, up to the last one. Only then can a try tell
        which payments fail."""
        self._times_us: Final = [step.at_us for step in steps]
        self._stride: Final = len(steps) // CHECKPOINTS + 1
        self._checkpoints: Final[list[tuple[dict[Holding, int], list[SketchedPayment]]]] = []
        self._block_size: Final = len(steps) // MAX_BLOCKS + 1
        # Run once without an outage, to record the checkpoints and when each step settles.
        opening = {(line.account, line.asset): line.amount for line in genesis.balances}
        run = QueueRun(self._block_size, opening)
        # A market may have far more accounts than take part, and each try copies a checkpoint.
        used = {holding for step in steps for holding in _holdings(step)}
        for first in range(0, len(steps) + 1, self._stride):
            balances = {holding: run.queue.free[holding] for holding in used}
            self._checkpoints.append((balances, [order for order, _ in run.queue.waiting.values()]))
            run.play(self._steps[first : first + self._stride])
        self._undisturbed_us: Final = [
            run.settled_us.get(step.position, step.at_us) for step in self._steps
        ]
        """For each step, the time at which it settles without an outage."""

    def harm(self, unserved: Mapping[str, Spans], start_us: int) -> Harm:
        """Returns the harm of an outage that begins at ``start_us``. ``unserved`` maps each party
        to the periods, relative to that start, in which it can't send."""
        # The value held up is known when the outage ends. The backlog can still make later payments
        # fail, but playing on to find them is worthwhile only if the sketch is reliable.
        return self._harm_in(*self._simulate_outage(unserved, start_us, goes_on=self.is_reliable))

    def lacks_cash(self, unserved: Mapping[str, Spans], start_us: int) -> bool:
        """Whether any payer is short of cash during or after such an outage."""
        assert self.reaches_end
        run, _, _ = self._simulate_outage(unserved, start_us, goes_on=True)
        return run.lacked_cash

    def _simulate_outage(
        self, unserved: Mapping[str, Spans], start_us: int, *, goes_on: bool
    ) -> tuple[QueueRun, int, int]:
        """Simulates an outage. Returns the run, the outage's end, and the time up to which it ran.

        It stops at the outage's end, unless ``goes_on`` is set or the outage made a step fail.
        """
        # Restore the last checkpoint, and play on to the outage's start.
        first = last = bisect_left(self._times_us, start_us)
        checkpoint = first // self._stride
        run = QueueRun(self._block_size, *self._checkpoints[checkpoint])
        run.play(self._steps[checkpoint * self._stride : first])
        run.lacked_cash = bool(run.queue.waiting)
        # Split the outage wherever the set of absent parties changes. In each period, first retry
        # the steps that were withheld, and then play the new ones.
        edges_us = sorted(
            {0, *(us for spans in unserved.values() for span in spans for us in span)}
        )
        for since_us, next_us in pairwise(edges_us):
            absent = {party for party, spans in unserved.items() if since_us in spans}
            played, last = last, bisect_left(self._times_us, start_us + next_us)
            backlog, run.withheld = run.withheld, []
            run.play(backlog, absent, start_us + since_us)
            run.play(self._steps[played:last], absent)
        end_us = start_us + edges_us[-1]
        self._fail_overdue(run, end_us)
        until_us = end_us
        # Play on past the outage, up to ``MAX_STEPS``. ``has_lost`` is true if a step has failed
        # that would have settled without the outage.
        has_lost = any(self._undisturbed_us[position] != NEVER_US for position in run.failed)
        if goes_on or (has_lost and last < first + MAX_STEPS):
            backlog, run.withheld = run.withheld, []
            run.play(backlog, from_us=end_us)
            run.play(self._steps[last : first + MAX_STEPS])
            if first + MAX_STEPS < len(self._steps):
                until_us = self._times_us[first + MAX_STEPS]
            else:
                until_us = NEVER_US
        return run, end_us, until_us

    def _fail_overdue(self, run: QueueRun, now_us: int) -> None:
        """Mark as failed each withheld or queued payment whose deadline has passed."""
        for step in (*run.withheld, *(order for order, _ in run.queue.waiting.values())):
            if isinstance(step, SketchedPayment) and (step.deadline_us or NEVER_US) < now_us:
                run.failed.add(step.position)

    def _harm_in(self, run: QueueRun, end_us: int, until_us: int) -> Harm:
        """Returns the harm in a run that was played up to ``until_us``, compared with the
        undisturbed run. The outage ended at ``end_us``."""
        harm = Counter[tuple[Measure, str]]()
        # For each unit: (when a step settles without the outage, when it does with it, its value).
        waits = defaultdict[str, list[tuple[int, int, int]]](list)
        for position, settled_us in run.settled_us.items():
            step, expected_us = self._steps[position], self._undisturbed_us[position]
            if settled_us <= expected_us or not step.value:
                continue
            if expected_us < until_us:
                waits[step.unit].append((expected_us, settled_us, step.value))
            close_us, finish_us = self._next_close_us(step.at_us), min(settled_us, end_us)
            # A step that still waits at the very end of the plan has failed too.
            if position in run.failed or settled_us == until_us == NEVER_US:
                harm["failed", step.unit] += step.value
                harm["failed or late", step.unit] += step.value
            elif expected_us <= close_us <= finish_us:
                harm["late", step.unit] += step.value
                harm["failed or late", step.unit] += step.value
                harm["finish", step.unit] = max(harm["finish", step.unit], finish_us - close_us + 1)
        for unit, unit_waits in waits.items():
            held, _ = self._rule.peak(unit_waits)
            if held:
                harm["held up", unit] = held
        return dict(harm)

    def _next_close_us(self, at_us: int) -> int:
        place = bisect_right(self._closes_us, at_us)
        return self._closes_us[place] if place < len(self._closes_us) else NEVER_US


def _payments(baseline: Undisturbed, valuation: Valuation) -> Iterator[SketchedPayment]:
    """Yield the queued payments that the ledger permits without faults."""
    holdings: dict[Holding, Holding] = {}
    for number, step in enumerate(baseline.requests.planned):
        # A payment that was refused only because the queue was full (E_CAP) may get in this time.
        body = body_of(step.plan) if step.plan and step.code in (OK, E_CAP) else None
        if step.plan is None or not isinstance(body, PaymentQueue):
            continue
        asset, amount = body.amount.asset, body.amount.amount
        yield SketchedPayment(
            id=str(number),
            payer=step.plan.party,
            source=holdings.setdefault((body.source, asset), (body.source, asset)),
            target=holdings.setdefault((body.target, asset), (body.target, asset)),
            amount=amount,
            deadline_us=body.deadline_us,
            is_urgent=bool(body.urgent),
            position=0,  # ``Sketch`` numbers the steps once they are sorted
            at_us=step.due_us,
            unit=valuation.unit_of(asset),
            value=round(valuation.worth(amount, asset)),
        )


def _moves(baseline: Undisturbed, valuation: Valuation) -> Iterator[Move]:
    """Yield a ``Move`` for each change of balances in the undisturbed run, except queued payments.

    Their positions are 0 until ``Sketch`` numbers them.
    """
    for at_us, receipt in baseline.other_receipts:
        free = Counter[Holding]()
        for posting in receipt.postings:
            if posting.partition == "free":
                free[posting.account, posting.asset] += posting.delta
        parties = {receipt.client}
        if receipt.type in ("DVP_ACCEPT", "DVP_SETTLE"):  # a trade needs both of its sides
            parties.update(baseline.table.owner(posting.account) for posting in receipt.postings)
        elif receipt.type == "AUCTION_SETTLE":  # a bidder without cash loses only its own part
            # Each debit becomes a move of its own, and the credits follow as one without a value.
            for holding in [holding for holding, change in free.items() if change < 0]:
                asset, change = holding[1], free.pop(holding)
                value = round(valuation.worth(-change, asset))
                changes = ((holding, change),)
                yield Move(0, at_us, valuation.unit_of(asset), value, tuple(parties), changes)
            yield Move(0, at_us, "", 0, tuple(parties), tuple(free.items()))
            continue
        unit, value = _value(receipt, baseline.table.currencies, valuation)
        yield Move(0, at_us, unit, value, tuple(parties), tuple(free.items()))


def _value(receipt: Receipt, currencies: Container[str], valuation: Valuation) -> tuple[str, int]:
    """Returns the (unit, value) of what changes hands in a receipt: the cash if there is any, and
    otherwise another asset."""
    net = Counter[Holding]()
    for posting in receipt.postings:
        net[posting.account, posting.asset] += posting.delta
    received = Counter[str]()
    for (_, asset), change in net.items():
        if change > 0:
            received[asset] += change
    if not received or receipt.type in _CREDIT:
        return "", 0
    asset = max(received, key=lambda asset: asset in currencies)
    return valuation.unit_of(asset), round(valuation.worth(received[asset], asset))


def _holdings(step: SketchedStep) -> Iterable[Holding]:
    if isinstance(step, SketchedPayment):
        return step.source, step.target
    return (holding for holding, _ in step.changes)
