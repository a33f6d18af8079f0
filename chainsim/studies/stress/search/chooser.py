"""Chooses the times at which one target's outage may do most harm, by sketching many.

A *target* is what goes down, such as a bank or a city, and a *start* is a time at which its outage
begins. A *sketch* estimates a start's harm from a rough model of the payment queue, and is
*reliable* if it models all of the business. The chosen starts, or *finalists*, are then *screened*:
run on the real ledger, but without consensus.

Harm has several *measures*, such as failed or late value; the *ranked* one matters most to the
caller. An *order* is an authority's order, such as a freeze, which an outage may delay. The cost of
a start grows with the number of *steps* (planned transactions), so budgets are in starts times
steps.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

import msgspec

from chainsim.results.figures.harm.held_up import HoldUpRule
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.spans import Spans
from chainsim.studies.stress.screening.rows import Screening
from chainsim.studies.stress.search.own_starts import (
    BEFORE_DEADLINE_US,
    KEY_SHARE,
    REFINING_ROUNDS,
    Start,
    Timing,
    initial_starts,
    instructions_of,
    spread,
    starts_before_instructions,
    starts_for_deadlines,
    starts_for_orders,
    starts_near_worst,
)
from chainsim.studies.stress.search.sketch import Harm, Measure, Sketch
from scenarios.faults import Fault
from scenarios.values.units import MINUTE_US

BUDGET_STEPS: Final = 400_000
"""The budget for screening all starts of one target, which is done if the sketch is unreliable."""
MIN_SKETCHES: Final = 50
"""The number of starts that are sketched for each target, however long the plan is."""
SKETCHED_STEPS: Final = 300_000
"""The budget for sketching the starts of one target."""
MAX_FINALISTS: Final = 16
SCREENED_STEPS: Final = 12_000
"""The budget for screening one target's finalists by the ranked measure."""
SIDE_SHARE: Final = 3
"""The ranked measure gets this many times as many finalists as each other criterion."""
QUICK_FINALISTS: Final = 2
"""The number of the worst sketches by each measure that ``quick_starts`` keeps."""
ROUND_MARGIN_US: Final = 10_000_000
"""A margin added to the earliest start of a long halt, so that a new consensus round has begun
before the quorum returns."""


class Tried(msgspec.Struct, frozen=True):
    """The result of sketching one target's starts."""

    harms: dict[int, Harm]
    """The harm from each sketched start; empty if all starts are to be screened instead."""
    unsure_us: list[int]
    """The starts whose harm a sketch may miss, and which are therefore finalists in any case."""
    screens_all: bool = False
    is_beyond_budget: bool = False

    @property
    def count(self) -> int:
        """The number of starts that were sketched or will be screened."""
        return len({*self.harms, *self.unsure_us})

    def best(self, key: tuple[Measure, str], count: int) -> list[int]:
        """The ``count`` most harmful starts by ``key``, which is (measure, currency)."""
        harmful = [start_us for start_us, harm in self.harms.items() if harm.get(key)]
        return sorted(harmful, key=lambda start_us: -self.harms[start_us][key])[:count]


def finalist_count(screening: Screening) -> int:
    """The number of finalists for each target and measure. A single one needs no screening."""
    if screening.obstacle:  # this market can't be screened
        return 1
    return max(1, min(MAX_FINALISTS, SCREENED_STEPS // max(1, len(screening.setup.plan))))


def unserved_periods(screening: Screening, fault: Fault) -> dict[str, Spans]:
    """Return the periods in which each party gets no service, counted from the outage's start.

    Times are rounded to minutes. Parties that return at about the same time then form one group,
    and the few seconds of a leader change don't count as an outage for everyone.
    """
    start_us, length_us = fault.at or 0, fault.for_ or 0
    unit_us = min(MINUTE_US, length_us)

    def rounded(at_us: int) -> int:
        if at_us >= start_us + length_us:
            return length_us
        return min(length_us, round(max(0, at_us - start_us) / unit_us) * unit_us)

    unserved = {}
    for client, spans in screening.probe.schedule([fault]).unserved.items():
        if periods := Spans((rounded(from_us), rounded(until_us)) for from_us, until_us in spans):
            unserved[screening.setup.clients[client]] = periods
    return unserved


class _Absence(NamedTuple):
    """The candidate starts for the group of parties that are away for at least ``length_us``."""

    length_us: int
    own: list[Start]
    """The starts just before the parties' own transactions."""
    before_deadlines: list[Start]
    """The starts from which the outage ends just before a deadline."""
    after_orders: list[Start]
    """The starts from which the outage ends just after an order."""

    def moved(self, move: Callable[[int], int]) -> _Absence:
        """The same candidates, with ``move`` applied to the time of each."""

        def moved(starts: Iterable[Start]) -> list[Start]:
            return [start._replace(at_us=move(start.at_us)) for start in starts]

        return _Absence(
            self.length_us, moved(self.own), moved(self.before_deadlines), moved(self.after_orders)
        )


class StartChooser:
    """The sketch of a market, and the rules by which its starts are chosen."""

    def __init__(self, screening: Screening, ranked: Measure, latest_us: int) -> None:
        setup = screening.setup
        valuation = Valuation(setup.scenario, setup.genesis)
        self.ranked: Final = ranked
        self._timing: Final = Timing(setup.scenario, latest_us)
        self._instructions: Final = instructions_of(setup.plan, screening.baseline.table, valuation)
        self._orders: Final = screening.races.due
        rule = HoldUpRule(setup.scenario.calendar, screening.baseline.table.normal_wait.longest_us)
        self._sketch: Final = Sketch(
            screening.baseline, setup.genesis, valuation, self._timing.closes_us, rule
        )
        self._affordable: Final = (
            0 if screening.obstacle else BUDGET_STEPS // max(1, len(setup.plan))
        )
        """The number of one target's starts that the budget allows to be screened."""
        self._sketches: Final = max(MIN_SKETCHES, SKETCHED_STEPS // max(1, len(setup.plan)))
        """The number of one target's starts that may be sketched."""
        self.finalists: Final = finalist_count(screening)
        self.side_finalists: Final = max(1, self.finalists // SIDE_SHARE)

    def tried(self, unserved: Mapping[str, Spans]) -> Tried:
        """Choose the way in which one target's starts are tried, and make its sketches."""
        absences = list(self._absences(unserved))
        own_us = {start.at_us for absence in absences for start in absence.own}
        ending_us = {start.at_us for absence in absences for start in absence.before_deadlines}
        if self._sketch.reaches_end and len(own_us) <= self._affordable:
            # An outage that ends just before a deadline does more harm than an own start only if
            # the payment then settles after the close, or if someone lacks cash.
            ending_us = {
                start.at_us
                for absence in absences
                for start in absence.before_deadlines
                if self._timing.covers_close(start.at_us, absence.length_us + BEFORE_DEADLINE_US)
                or self._sketch.lacks_cash(unserved, start.at_us)
            }
        # If a sketch can't be trusted but the budget allows it, leave all starts to screening.
        every_us = own_us | ending_us
        every_us |= {start.at_us for absence in absences for start in absence.after_orders}
        if not self._sketch.is_reliable and 0 < len(every_us) <= self._affordable:
            return Tried({}, sorted(every_us), screens_all=True)

        harms = self._sketched(unserved, absences, [self.ranked])
        unsure_us = []
        for absence in absences:
            unsure_us += self._uncertain_starts_us(absence.own)
            unsure_us += self._uncertain_starts_us(absence.after_orders)
        trusted_us = harms.keys() if self._sketch.is_reliable else set()
        return Tried(harms, unsure_us, is_beyond_budget=bool(every_us - trusted_us))

    def quick_starts(
        self, unserved: Mapping[str, Spans], measures: Sequence[Measure], move: Callable[[int], int]
    ) -> list[int]:
        """Return few starts among which one is likely to be the worst by each of the ``measures``.

        These are the worst by their sketches, and those that a sketch models poorly: before an
        order, before any other step that is more than a payment, and where cash runs short. Each
        start first goes through ``move``, which lets the caller avoid some times.
        """
        absences = [absence.moved(move) for absence in self._absences(unserved)]
        tried = Tried(self._sketched(unserved, absences, measures), [])
        starts_us = set(map(move, self.before_orders(unserved)))
        for key in keys_of(tried.harms.values(), measures):
            starts_us.update(tried.best(key, min(QUICK_FINALISTS, self.finalists)))
        for absence in absences:
            for starts in (absence.own, absence.after_orders):
                others = [start for start in starts if not start.is_payment]
                if len(others) <= self._affordable:
                    starts_us.update(start.at_us for start in others)
                else:
                    starts_us.update(self._uncertain_starts_us(others))
            starts_us.update(self._short_of_cash_us(unserved, absence))
        return sorted(starts_us)

    def _short_of_cash_us(self, unserved: Mapping[str, Spans], absence: _Absence) -> list[int]:
        """Return the starts after which a payer lacks cash, within the budget. Only a reliable
        sketch can tell which payments then fail, so it needs none of them."""
        if self._sketch.is_reliable or not (self._affordable and self._sketch.reaches_end):
            return []
        starts = sorted({*absence.own, *absence.before_deadlines})
        short = [start for start in starts if self._sketch.lacks_cash(unserved, start.at_us)]
        return spread(short, self._affordable)

    def _sketched(
        self,
        unserved: Mapping[str, Spans],
        absences: Iterable[_Absence],
        measures: Sequence[Measure],
    ) -> dict[int, Harm]:
        """Sketch a sample of the starts, and then the neighbours of the worst by each measure."""
        harms: dict[int, Harm] = {}

        def sketch(starts_us: Iterable[int]) -> None:
            for start_us in starts_us:
                if start_us not in harms:
                    harms[start_us] = self._sketch.harm(unserved, start_us)

        for length_us, starts, before_deadlines, _ in absences:
            sketch(initial_starts(starts, self._sketches, self._timing.closes_us, length_us))
            has_room = len(starts) <= self._sketches and self._sketch.is_reliable
            count = self._sketches if has_room else self._sketches // KEY_SHARE
            sketch(spread(before_deadlines, count))
            for _ in range(REFINING_ROUNDS if starts else 0):
                for key in keys_of(harms.values(), measures):
                    sizes = {start_us: harm.get(key, 0) for start_us, harm in harms.items()}
                    sketch(starts_near_worst(starts, sizes))
        return harms

    def _absences(self, unserved: Mapping[str, Spans]) -> Iterator[_Absence]:
        """Yield the candidate starts for each length of time that some parties are unserved."""
        # Group the parties, so that small ones that are away for long aren't crowded out by large
        # ones that are soon back.
        back_us = {party: max(spans)[1] for party, spans in unserved.items()}
        for length_us in sorted(set(back_us.values())):
            parties = {party for party in unserved if back_us[party] >= length_us}
            own = starts_before_instructions(self._instructions, parties, self._timing, length_us)
            ending = starts_for_deadlines(self._instructions, own, self._timing, length_us)
            after = starts_for_orders((us for _, us in self._orders), own, self._timing, length_us)
            yield _Absence(length_us, own, ending, list(after))

    def _uncertain_starts_us(self, starts: Sequence[Start]) -> list[int]:
        """Return the starts that become finalists whatever their sketches say.

        If there are few starts, these are all of them. Otherwise they are a sample of those that a
        sketch models poorly: before trades, and before steps without a value, such as bids.
        """
        if len(starts) <= self.finalists:
            return [start.at_us for start in starts]
        trades = [start for start in starts if not start.is_payment and start.weight]
        others = [start for start in starts if not start.weight]
        return [*spread(trades, self.side_finalists), *spread(others, self.side_finalists)]

    def before_orders(self, unserved: Mapping[str, Spans]) -> Iterator[int]:
        """Yield a start just before each order whose sender the outage cuts off. That delays the
        order most, and only a full run shows what settles that the order should have blocked."""
        for party, due_us in self._orders:
            if party in unserved:
                # An order may be due while the market is closed, and be delayed past its opening.
                start_us = self._timing.before_at_any_hour(due_us, max(unserved[party])[1])
                if start_us is not None:
                    yield start_us

    def worst_starts(self, tried: Tried, count: int) -> Iterator[int]:
        """Yield a target's ``count`` worst starts by the ranked measure, and by failed value."""
        for key in keys_of(tried.harms.values(), [self.ranked, "failed"]):
            yield from tried.best(key, count)

    def early_starts(self, steps_us: Sequence[int], slack_us: int) -> list[int]:
        """Return the starts that make the network stop for longest, the worst first.

        Validators start their timers only when a transaction waits (at one of ``steps_us``). An
        outage that starts in the lull before one is thus noticed late, by up to ``slack_us``.
        """
        lulls_us = {}
        for previous_us, step_us in pairwise((0, *steps_us)):
            earliest_us = max(previous_us, step_us - slack_us) + ROUND_MARGIN_US
            start_us = self._timing.before(min(earliest_us, step_us), MINUTE_US)
            if start_us is not None:
                lulls_us[start_us] = step_us - start_us
        return sorted(lulls_us, key=lambda start_us: -lulls_us[start_us])


def keys_of(harms: Iterable[Harm], measures: Sequence[Measure]) -> list[tuple[Measure, str]]:
    """The (measure, currency) pairs of these ``measures`` that occur in any of the harms."""
    return sorted({key for harm in harms for key in harm if key[0] in measures})
