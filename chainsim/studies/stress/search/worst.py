"""Shortlists the times of day at which an outage would do most harm, for a stress test.

A *target* is what the test takes down, such as a bank or a city, and a *start* is a time at which
its outage begins. Simulating every start would take too long, so the search has three stages:

1. This module *sketches* many starts: it estimates their harm from a rough model of the payment
   queue. The worst are the *finalists*. A sketch is *reliable* if it models all of the business.
2. The module ``added`` *screens* the finalists: it runs the real ledger, but without consensus.
3. The worst of those become *rows*, the runs that the test reports.

Harm has several *measures*, such as failed or late value; the *ranked* one orders the report. An
*order* is an authority's order, such as a freeze, which an outage may delay. The cost of trying a
start grows with the number of *steps* (planned transactions), so budgets are in starts times steps.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Final, NamedTuple

import msgspec

from chainsim.results.figures.harm.held_up import HoldUpRule
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.spans import Spans
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.stress.outages.planned import PlannedOutage, Target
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
QUOTED: Final[tuple[Measure, ...]] = ("held up", "late", "finish")
"""The measures for which the report names only the worst target, so that few need finalists."""
TOP_TARGETS: Final = 2
"""The number of institutions that get finalists for each ``QUOTED`` measure, and likewise of wider
targets, such as cities. It is more than one because a sketch may err."""
MEASURE_OF: Final[dict[str, Measure]] = {
    "value_failed": "failed",
    "value_unsettled": "failed",
    "urgent_unsettled": "failed",
    "value_late": "late",
    "value_failed_or_late": "failed or late",
    "value_on_others": "failed or late",
    "overnight_credit": "failed or late",
}
"""The measure of a sketch that is nearest to each ranking figure; any other gets "held up"."""

STARTS_PER_LEADER: Final = 4
"""If a halt's length depends on which validator leads next, its estimate is only a bound. A target
then keeps this many of its worst starts for each possible leader, so that full runs are likely to
meet the worst one."""
ROUND_MARGIN_US: Final = 10_000_000
"""A margin added to the earliest start of a long halt, so that a new consensus round has begun
before the quorum returns."""

Pick = tuple[Target, int]
"""A target and a start."""


class Finalists(NamedTuple):
    """The starts that may become rows."""

    to_screen: list[Pick]
    """The starts among which screening decides."""
    chosen: list[Pick]
    """The starts that become rows without screening. Either only a full run can judge them, or
    screening is too slow or impossible, so that the sketch alone has decided."""
    tried: int
    """The number of starts that were considered."""
    beyond_budget: list[Target]
    """The targets of which some starts were neither screened nor reliably sketched."""
    unsketched: int
    """The number of targets whose starts are all to be screened."""
    rivals: Mapping[Target, int] = {}
    """Target -> how many of its worst starts become rows; see ``STARTS_PER_LEADER``."""


class _Tried(msgspec.Struct, frozen=True):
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


def choose_finalists(
    screening: Screening,
    faults: Mapping[Target, Fault],
    figure: str,
    latest_us: int,
    jobs: int,
    report: Callable[[], None],
    on_target: Callable[[], None],
) -> Finalists:
    """Sketch the outages of all targets, and choose the finalists.

    ``faults`` has an outage of each target, whose start is varied up to ``latest_us``. ``figure``
    is the name of the figure that ranks the report. Two callbacks show progress: ``report`` is
    called regularly, and ``on_target`` whenever a target has been sketched.
    """
    search = _Search(screening, MEASURE_OF.get(figure, "held up"), latest_us)
    results: dict[Target, _Tried] = {}

    def keep(target: Target, tried: _Tried) -> None:
        results[target] = tried
        if not tried.screens_all:
            on_target()

    # Sketch the targets in parallel processes.
    with Forks[_Tried](jobs, report) as forks:
        for target, fault in faults.items():
            forks.start(partial(search.tried, _unserved(screening, fault)), partial(keep, target))
        forks.wait()
    ordered = {target: results[target] for target in faults}
    # A pick needs screening only if it has competitors.
    to_screen, chosen = [], []
    has_rivals = finalist_count(screening) > 1
    for target, start_us in dict.fromkeys(search.picks(ordered)):
        if has_rivals or results[target].screens_all:
            to_screen.append((target, start_us))
        else:
            chosen.append((target, start_us))
    # Add the starts that only a full run can judge: those just before an order, and those after
    # which the network waits for a backed-off time-out, whose length depends on the next leader.
    rivals = {}
    for target, fault in faults.items():
        chosen += ((target, us) for us in search.before_orders(_unserved(screening, fault)))
        schedule = screening.probe.schedule([fault])
        if schedule.doubled:
            leaders = screening.setup.context.committee.leaders
            count = rivals[target] = STARTS_PER_LEADER * len(leaders)
            steps_us = screening.probe.timer_starts_us(schedule)
            starts_us = search.early_starts(steps_us, schedule.doubled.slack_us)[:count]
            starts_us += search.worst_starts(results[target], count)
            chosen += ((target, start_us) for start_us in starts_us)
    return Finalists(
        to_screen,
        chosen,
        tried=sum(tried.count for tried in results.values()),
        beyond_budget=[target for target, tried in ordered.items() if tried.is_beyond_budget],
        unsketched=sum(tried.screens_all for tried in results.values()),
        rivals=rivals,
    )


def _unserved(screening: Screening, fault: Fault) -> dict[str, Spans]:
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


class _Search:
    """The sketch of a market, and the rules by which its starts are chosen."""

    def __init__(self, screening: Screening, ranked: Measure, latest_us: int) -> None:
        setup = screening.setup
        valuation = Valuation(setup.scenario, setup.genesis)
        self._ranked: Final = ranked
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
        self._finalists: Final = finalist_count(screening)
        self._side_finalists: Final = max(1, self._finalists // SIDE_SHARE)

    def tried(self, unserved: Mapping[str, Spans]) -> _Tried:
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
            return _Tried({}, sorted(every_us), screens_all=True)

        harms: dict[int, Harm] = {}
        unsure_us = []

        def sketch(starts_us: Iterable[int]) -> None:
            for start_us in starts_us:
                if start_us not in harms:
                    harms[start_us] = self._sketch.harm(unserved, start_us)

        # First sketch a sample of the starts, then the neighbours of the worst ones so far.
        for length_us, starts, before_deadlines, after_orders in absences:
            sketch(initial_starts(starts, self._sketches, self._timing.closes_us, length_us))
            has_room = len(starts) <= self._sketches and self._sketch.is_reliable
            count = self._sketches if has_room else self._sketches // KEY_SHARE
            sketch(spread(before_deadlines, count))
            for _ in range(REFINING_ROUNDS if starts else 0):
                for key in _keys(harms.values(), [self._ranked]):
                    sizes = {start_us: harm.get(key, 0) for start_us, harm in harms.items()}
                    sketch(starts_near_worst(starts, sizes))
            unsure_us += self._uncertain_starts_us(starts) + self._uncertain_starts_us(after_orders)
        trusted_us = harms.keys() if self._sketch.is_reliable else set()
        return _Tried(harms, unsure_us, is_beyond_budget=bool(every_us - trusted_us))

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
        if len(starts) <= self._finalists:
            return [start.at_us for start in starts]
        trades = [start for start in starts if not start.is_payment and start.weight]
        others = [start for start in starts if not start.weight]
        return [*spread(trades, self._side_finalists), *spread(others, self._side_finalists)]

    def before_orders(self, unserved: Mapping[str, Spans]) -> Iterator[int]:
        """Yield a start just before each order whose sender the outage cuts off. That delays the
        order most, and only a full run shows what settles that the order should have blocked."""
        for party, due_us in self._orders:
            if party in unserved:
                # An order may be due while the market is closed, and be delayed past its opening.
                start_us = self._timing.before_at_any_hour(due_us, max(unserved[party])[1])
                if start_us is not None:
                    yield start_us

    def worst_starts(self, tried: _Tried, count: int) -> Iterator[int]:
        """Yield a target's ``count`` worst starts by the ranked measure, and by failed value."""
        for key in _keys(tried.harms.values(), [self._ranked, "failed"]):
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

    def picks(self, results: Mapping[Target, _Tried]) -> Iterator[Pick]:
        """Yield the finalists: each target's unsure starts and its worst by the ranked measure and
        by failed value, and the top targets' worst by the ``QUOTED`` measures."""
        for target, tried in results.items():
            for start_us in tried.unsure_us:
                yield target, start_us
        harms = [harm for tried in results.values() for harm in tried.harms.values()]
        for key in _keys(harms, [self._ranked]):
            for target, tried in results.items():
                for start_us in tried.best(key, self._finalists):
                    yield target, start_us
        for key in _keys(harms, ["failed"]):
            for target, tried in results.items():
                for start_us in tried.best(key, self._side_finalists):
                    yield target, start_us
        for key in _keys(harms, QUOTED):
            for target in _top_targets(results, key):
                for start_us in results[target].best(key, self._side_finalists):
                    yield target, start_us


def _keys(harms: Iterable[Harm], measures: Sequence[Measure]) -> list[tuple[Measure, str]]:
    """The (measure, currency) pairs of these ``measures`` that occur in any of the harms."""
    return sorted({key for harm in harms for key in harm if key[0] in measures})


def _top_targets(results: Mapping[Target, _Tried], key: tuple[Measure, str]) -> list[Target]:
    """The most harmful wider targets and institutions by ``key``, which is (measure, currency)."""

    def largest(target: Target) -> int:
        return max((harm.get(key, 0) for harm in results[target].harms.values()), default=0)

    order = sorted(results, key=largest, reverse=True)
    institutions = [target for target in order if PlannedOutage(target=target[:1]).is_institution]
    wider = [target for target in order if target not in institutions]
    return wider[:TOP_TARGETS] + institutions[:TOP_TARGETS]
