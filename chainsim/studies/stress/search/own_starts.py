"""Chooses the start times that a stress test tries, in its search for the worst outage.

A *target* is what the test takes down, such as a bank. Only a few start times are worth a run:

- The *own starts* lie just before each of the target's *instructions* (planned transactions). An
  earlier start would miss the same first instruction, but end sooner, and so do less harm.
- The *deadline starts* let the outage end just before a payment's deadline.

If there are too many, ``initial_starts`` samples them by value, and ``starts_near_worst`` then
refines the search around the worst one. The module ``chooser`` runs them. A *close* is the end of a
business day.
"""

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from math import ceil
from typing import Final, NamedTuple

from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.valuation import Valuation
from chainsim.studies.stress.outages.key_times import closes
from chainsim.studies.stress.outages.ranges import open_periods
from chainsim.support.text.moments import clock_of
from nodes.ledger import transactions as tx
from scenarios.plan.order import body_of
from scenarios.schema import Scenario
from scenarios.workload.base import Submission

NEIGHBOURS: Final = 4
"""The number of untried starts next to the worst one that each round of refinement tries. The
worst outage may hinge on a payment that ``spread`` skipped because it is small."""
REFINING_ROUNDS: Final = 3
KEY_SHARE: Final = 10
"""``initial_starts`` adds one extra start for every this many that it samples. It does so for the
outages that miss a deadline, and again for those that last over each close."""
BEFORE_DEADLINE_US: Final = 10_000_000
"""The time by which an outage ends before a deadline, so that its backlog still meets it."""
AFTER_ORDER_US: Final = 10_000_000
"""The time by which an outage outlasts an authority's order, so that its backlog comes second."""


class Instruction(NamedTuple):
    """A planned transaction and its ``value``, in ``unit``; that is empty if it states no money."""

    party: str
    at_us: int
    unit: str = ""
    value: int = 0
    deadline_us: int | None = None
    is_payment: bool = False


class Start(NamedTuple):
    """A start time of an outage, with a summary of the instructions that follow right after it."""

    at_us: int
    weight: float
    """The instructions' share of the target's total value; the shares in several assets add up."""
    misses_deadline: bool
    """Whether the deadline of one of the instructions falls before the outage's end."""
    is_payment: bool
    """False if any of the instructions is a bid, a trade or otherwise more than a payment."""


def instructions_of(
    plan: Iterable[Submission], undisturbed: SettlementTable, valuation: Valuation
) -> list[Instruction]:
    """Summarise each planned transaction. Each step of a trade (delivery versus payment, ``Dvp``)
    gets the price and the deadline of the trade's proposal. A call of a contract states no amount,
    so each settlement that it makes in the ``undisturbed`` run adds an instruction."""
    trades: dict[str, tx.DvpPropose] = {}
    instructions = []
    for step in plan:
        body = body_of(step)
        money, deadline_us = None, None
        if isinstance(body, tx.DvpPropose):
            trades.setdefault(body.id, body)
        if isinstance(body, tx.DvpPropose | tx.DvpAccept | tx.DvpMatch | tx.DvpSettle):
            if trade := trades.get(body.id):
                money, deadline_us = trade.payment.amount, trade.deadline_us
        elif isinstance(body, tx.PaymentQueue):
            money, deadline_us = body.amount, body.deadline_us
        elif legs := tx.paid_legs(body):
            money = legs[0].amount
        if money is None:
            instructions.append(Instruction(step.party, step.at_us))
            continue
        unit = valuation.unit_of(money.asset)
        value = round(valuation.worth(money.amount, money.asset))
        is_payment = bool(tx.paid_legs(body))
        instructions.append(
            Instruction(step.party, step.at_us, unit, value, deadline_us, is_payment)
        )
    if undisturbed.steps:
        instructions.extend(_settlements_of_calls(undisturbed, valuation))
    return instructions


def _settlements_of_calls(table: SettlementTable, valuation: Valuation) -> Iterator[Instruction]:
    for row in table.rows:
        call = row.plan.settling_request(table.steps)
        if row.is_of_contract and row.settled_us is not None and call and call.plan:
            minor = sum(row.value(account) or 0 for account in row.amounts)
            unit, value = valuation.unit_of(row.asset), round(valuation.worth(minor, row.asset))
            deadline_us = row.due.at_us if row.due.deadline == "stated" else None
            yield Instruction(call.plan.party, call.plan.at_us, unit, value, deadline_us)


class Timing:
    """The times at which an outage may start: by ``latest_us``, and as a rule in opening hours."""

    def __init__(self, market: Scenario, latest_us: int) -> None:
        self._clock: Final = clock_of(market)
        self._latest_us: Final = latest_us
        self._periods: Final = list(open_periods(market, 0, latest_us + 1))
        self._openings_us: Final = [from_us for from_us, _ in self._periods]
        self.closes_us: Final = [close_us for _, close_us in closes(market)]

    def before(self, at_us: int, length_us: int) -> int | None:
        """The last whole second from which an outage covers ``at_us``; None if there is none."""
        begun = bisect_right(self._openings_us, at_us)
        if not begun:
            return None
        return self._before_within(self._periods[begun - 1], at_us, length_us)

    def before_at_any_hour(self, at_us: int, length_us: int) -> int | None:
        """Like ``before``, but the outage may also start while the market is closed."""
        return self._before_within((0, self._latest_us + 1), at_us, length_us)

    def _before_within(self, period: tuple[int, int], at_us: int, length_us: int) -> int | None:
        from_us, until_us = period
        # Prefer to start strictly before ``at_us``, which is easier to understand in a report. But
        # start exactly then if the outage only just reaches the close from there.
        last_us = at_us if at_us + length_us in self.closes_us else at_us - 1
        last_us = min(last_us, until_us - 1)
        start_us = max(from_us, self._floor_to_second_us(last_us))
        return start_us if at_us < start_us + length_us else None

    def ending_before(self, deadline_us: int, length_us: int) -> int | None:
        """The start of an outage that ends just before a deadline; None if none may start then."""
        start_us = deadline_us - BEFORE_DEADLINE_US - length_us
        begun = bisect_right(self._openings_us, start_us)
        if not begun:
            return None
        opening_us, until_us = self._periods[begun - 1]
        return max(opening_us, self._floor_to_second_us(start_us)) if start_us < until_us else None

    def ending_after(self, at_us: int, length_us: int) -> int | None:
        """The first start from which an outage lasts until ``at_us``; None if there is none."""
        start_us = self._floor_to_second_us(max(0, at_us - length_us))
        return next((max(us, start_us) for us, end_us in self._periods if start_us < end_us), None)

    def covers_close(self, start_us: int, length_us: int) -> bool:
        return any(0 < close_us - start_us <= length_us for close_us in self.closes_us)

    def _floor_to_second_us(self, at_us: int) -> int:
        moment = self._clock.moment(max(at_us, 0))
        assert moment is not None, "a stress test has real days"
        return at_us - moment.microsecond


def starts_before_instructions(
    instructions: Iterable[Instruction], parties: Collection[str], timing: Timing, length_us: int
) -> list[Start]:
    """The starts before the instructions of these parties, in order of time."""
    totals = Counter[str]()
    by_start = defaultdict[int, list[Instruction]](list)
    for instruction in instructions:
        if instruction.party in parties:
            start_us = timing.before(instruction.at_us, length_us)
            if start_us is not None:
                by_start[start_us].append(instruction)
                totals[instruction.unit] += instruction.value
    starts = []
    for start_us, missed in sorted(by_start.items()):
        deadlines_us = [
            instruction.deadline_us for instruction in missed if instruction.deadline_us is not None
        ]
        start = Start(
            at_us=start_us,
            weight=sum(
                instruction.value / totals[instruction.unit]
                for instruction in missed
                if instruction.value
            ),
            misses_deadline=any(at_us < start_us + length_us for at_us in deadlines_us),
            is_payment=all(instruction.is_payment for instruction in missed),
        )
        starts.append(start)
    return starts


def starts_for_deadlines(
    instructions: Iterable[Instruction], own: Sequence[Start], timing: Timing, length_us: int
) -> list[Start]:
    """The starts from which an outage ends just before a deadline, in order of time.

    Such an outage does harm because the payment with that deadline doesn't expire. It settles, and
    takes cash that a larger payment may need. It can be any party's payment, since it may be
    waiting for money from the target. Each start is weighted by that payment's value.
    """
    own_us = [start.at_us for start in own]
    totals = Counter[str]()
    by_start = defaultdict[int, list[Instruction]](list)
    for instruction in instructions:
        if instruction.deadline_us is None or not instruction.value:
            continue
        start_us = timing.ending_before(instruction.deadline_us, length_us)
        if start_us is None:
            continue
        # Keep the start only if the outage delays one of the target's own instructions.
        first = bisect_left(own_us, start_us)
        if first < len(own_us) and own_us[first] < start_us + length_us:
            by_start[start_us].append(instruction)
            totals[instruction.unit] += instruction.value
    starts = []
    for start_us, due in sorted(by_start.items()):
        weight = sum(payment.value / totals[payment.unit] for payment in due)
        starts.append(Start(start_us, weight, misses_deadline=False, is_payment=True))
    return starts


def starts_for_orders(
    orders_us: Iterable[int], own: Sequence[Start], timing: Timing, length_us: int
) -> Iterator[Start]:
    """Yield the starts from which an outage ends just after an authority's order.

    The order then stops the most instructions that were due before it. From an own start, the
    outage may instead last until the order is lifted. Each start has those instructions' weight.
    """
    for order_us in orders_us:
        start_us = timing.ending_after(order_us + AFTER_ORDER_US, length_us)
        if start_us is None:
            continue
        if weights := [start.weight for start in own if start_us <= start.at_us < order_us]:
            yield Start(start_us, sum(weights), misses_deadline=False, is_payment=False)


def spread(starts: Sequence[Start], count: int) -> list[int]:
    """Choose at most about ``count`` starts, spread evenly over the value of their instructions.

    The total weight is cut into ``count`` equal shares, and a start is chosen if the running sum
    enters a new share with it. If no instruction states a value, all starts weigh the same.
    """
    if len(starts) <= count:
        return [start.at_us for start in starts]
    has_value = any(start.weight for start in starts)
    weights = [Fraction(start.weight if has_value else 1) for start in starts]
    share = sum(weights, Fraction()) / count
    chosen_us = []
    passed = next_mark = Fraction()
    for start, weight in zip(starts, weights, strict=True):
        passed += weight
        if passed > next_mark:
            chosen_us.append(start.at_us)
            next_mark = ceil(passed / share) * share
    return chosen_us


def initial_starts(
    starts: Sequence[Start], count: int, closes_us: Iterable[int], length_us: int
) -> Iterator[int]:
    """Yield ``count`` starts by value, and further ones that cover a deadline or a close."""
    yield from spread(starts, count)
    key_count = count // KEY_SHARE
    yield from spread([start for start in starts if start.misses_deadline], key_count)
    for close_us in closes_us:
        if covering := [start for start in starts if 0 < close_us - start.at_us <= length_us]:
            yield from spread(covering, key_count)
            yield covering[-1].at_us  # this outage ends longest after the close


def starts_near_worst(starts: Sequence[Start], harms: Mapping[int, int]) -> list[int]:
    """Return the next starts to try: the heaviest untried ones between the worst start so far and
    its tried neighbours. ``harms`` maps each tried start time to the harm that it caused."""
    tried_us = sorted(harms)
    worst_us = max(tried_us, key=harms.__getitem__)
    place = tried_us.index(worst_us)
    low_us = tried_us[place - 1] if place else -1
    high_us = tried_us[place + 1] if place + 1 < len(tried_us) else starts[-1].at_us + 1
    near = [start for start in starts if low_us < start.at_us < high_us and start.at_us != worst_us]
    near.sort(key=lambda start: -start.weight)
    return [start.at_us for start in near[:NEIGHBOURS]]
