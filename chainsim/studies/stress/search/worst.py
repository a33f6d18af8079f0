"""Narrows down the starts from which each target's outage may do most harm, in one market.

A *target* is what a stress test takes down, such as a bank or a city. Each candidate start is
*sketched*: tried in a rough run of the payment queue alone. The best are the *finalists*, which
``added`` then *screens* by running the whole ledger without consensus. The winners become *rows*,
the runs that the test reports. A sketch is *reliable* if it models all of the market's business.

A try takes longer as the plan has more *steps* (transactions), so the budgets below are numbers of
starts times steps. An *order* is an authority's order, such as a freeze.
"""

from __future__ import annotations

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
    KEY_SHARE,
    REFINING_ROUNDS,
    Start,
    Timing,
    beside_worst,
    deadline_starts,
    first_choice,
    instructions_of,
    own_starts,
    spread,
)
from chainsim.studies.stress.search.sketch import Harm, Measure, Sketch
from scenarios.faults import Fault
from scenarios.values.units import MINUTE_US

BUDGET_STEPS: Final = 400_000
"""Where the sketch is not reliable, all of a target's starts are screened if their number times the
plan's length is at most this."""
MIN_SKETCHES: Final = 50
"""The number of starts that are sketched for each target, however long the plan is."""
SKETCHED_STEPS: Final = 300_000
"""A target's starts are sketched until their number times the plan's length reaches this."""
MAX_FINALISTS: Final = 16
SCREENED_STEPS: Final = 12_000
"""Budget for a target's finalists by the ranked measure: their number times the plan's length."""
SIDE_SHARE: Final = 3
"""Other kinds of finalist, such as those by failed value, get one place for every this many
finalists by the ranked measure."""
QUOTED: Final[tuple[Measure, ...]] = ("held up", "late", "finish")
"""The measures by which the test's findings name only the single worst target."""
TOP_TARGETS: Final = 2
"""A sketch may err, so by each ``QUOTED`` measure, this many institutions get finalists, and as
many wider targets, such as cities."""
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
    """The starts that become rows without screening: those that keep an order from arriving, and
    those that the sketch alone has chosen, because screening is too slow or impossible."""
    tried: int
    """The number of starts that were considered."""
    beyond_budget: list[Target]
    """The targets with starts that neither screening nor a reliable sketch gets to try."""
    unsketched: int
    """The number of targets whose starts are all to be screened."""
    rivals: Mapping[Target, int] = {}
    """The number of worst starts that become rows, for targets whose estimates are bounds."""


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
        """The starts with most harm by one measure in one unit, if they have any."""
        harmful = [start_us for start_us, harm in self.harms.items() if harm.get(key)]
        return sorted(harmful, key=lambda start_us: -self.harms[start_us][key])[:count]


def finalist_count(screening: Screening) -> int:
    """The number of finalists for each target and measure. A single one needs no screening."""
    if screening.obstacle:
        return 1
    return max(1, min(MAX_FINALISTS, SCREENED_STEPS // max(1, len(screening.setup.plan))))


def finalists(
    screening: Screening,
    faults: Mapping[Target, Fault],
    figure: str,
    latest_us: int,
    jobs: int,
    report: Callable[[], None],
    on_target: Callable[[], None],
) -> Finalists:
    """Sketch the outages of all targets, and choose the starts that go on.

    ``faults`` has an outage of each target, whose start is varied up to ``latest_us``. ``figure``
    ranks the test. ``report`` is called regularly, and ``on_target`` after each target, except one
    whose starts are all left to screening.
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
    # Add the starts that only a full run can judge: those before an order, and those of a halt that
    # waits for a doubled time-out, whose length depends on the next leader.
    rivals = {}
    for target, fault in faults.items():
        chosen += ((target, us) for us in search.before_orders(_unserved(screening, fault)))
        schedule = screening.probe.schedule([fault])
        if schedule.doubled:
            leaders = screening.setup.context.committee.leaders
            count = rivals[target] = STARTS_PER_LEADER * len(leaders)
            steps_us = screening.probe.steps_us(schedule)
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
    """When each party is unserved during an outage, counted from its start.

    Times are rounded to minutes. So parties that return together are one group, and a change of
    the leader, which keeps all waiting for seconds, makes none absent.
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
    """The starts for those of a target's parties that are away for at least ``length_us``."""

    length_us: int
    own: list[Start]
    """The starts just before the parties' own transactions."""
    before_deadlines: list[Start]
    """The starts from which the outage ends just before a deadline."""


class _Search:
    """The sketch of a market, and the rules by which its starts are chosen."""

    def __init__(self, screening: Screening, ranked: Measure, latest_us: int) -> None:
        setup = screening.setup
        valuation = Valuation(setup.scenario, setup.genesis)
        self._ranked: Final = ranked
        self._timing: Final = Timing(setup.scenario, latest_us)
        self._instructions: Final = instructions_of(setup.plan, valuation)
        self._orders: Final = screening.races.due
        rule = HoldUpRule(setup.scenario.calendar, screening.baseline.table.tolerance_us)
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
            # While cash suffices, a payment that just meets its deadline makes no other one fail.
            ending_us = {us for us in ending_us if self._sketch.lacks_cash(unserved, us)}
        # If a sketch can't be trusted but the budget allows it, leave all starts to screening.
        every_us = own_us | ending_us
        if not self._sketch.is_reliable and 0 < len(every_us) <= self._affordable:
            return _Tried({}, sorted(every_us), screens_all=True)

        harms: dict[int, Harm] = {}
        unsure_us = []

        def sketch(starts_us: Iterable[int]) -> None:
            for start_us in starts_us:
                if start_us not in harms:
                    harms[start_us] = self._sketch.harm(unserved, start_us)

        # Sketch starts that are spread over the value, then refine around the worst so far.
        for length_us, starts, before_deadlines in absences:
            sketch(first_choice(starts, self._sketches, self._timing.closes_us, length_us))
            has_room = len(starts) <= self._sketches and self._sketch.is_reliable
            count = self._sketches if has_room else self._sketches // KEY_SHARE
            sketch(spread(before_deadlines, count))
            for _ in range(REFINING_ROUNDS if starts else 0):
                for key in _keys(harms.values(), [self._ranked]):
                    sizes = {start_us: harm.get(key, 0) for start_us, harm in harms.items()}
                    sketch(beside_worst(starts, sizes))
            unsure_us += self._unsure_us(starts)
        trusted_us = harms.keys() if self._sketch.is_reliable else set()
        return _Tried(harms, unsure_us, is_beyond_budget=bool(every_us - trusted_us))

    def _absences(self, unserved: Mapping[str, Spans]) -> Iterator[_Absence]:
        """Yield the candidate starts for each length of time that some parties are unserved."""
        # Parties that are away for longer get a share of the starts, however small they are.
        back_us = {party: max(spans)[1] for party, spans in unserved.items()}
        for length_us in sorted(set(back_us.values())):
            parties = {party for party in unserved if back_us[party] >= length_us}
            own = own_starts(self._instructions, parties, self._timing, length_us)
            ending = deadline_starts(self._instructions, own, self._timing, length_us)
            yield _Absence(length_us, own, ending)

    def _unsure_us(self, starts: Sequence[Start]) -> list[int]:
        """The starts that go on whatever their sketches say: all if they are few, or else some
        before trades and some before steps without a value, such as bids and operators' steps."""
        if len(starts) <= self._finalists:
            return [start.at_us for start in starts]
        trades = [start for start in starts if not start.is_payment and start.weight]
        others = [start for start in starts if not start.weight]
        return [*spread(trades, self._side_finalists), *spread(others, self._side_finalists)]

    def before_orders(self, unserved: Mapping[str, Spans]) -> Iterator[int]:
        """Yield the last start before each order whose party the outage leaves unserved. The order
        then arrives as late as it can, and only a full run shows what escapes in the meantime."""
        for party, due_us in self._orders:
            if party in unserved:
                start_us = self._timing.before(due_us, max(unserved[party])[1])
                if start_us is not None:
                    yield start_us

    def worst_starts(self, tried: _Tried, count: int) -> Iterator[int]:
        """Yield a target's ``count`` worst starts by the ranked measure, and by failed value."""
        for key in _keys(tried.harms.values(), [self._ranked, "failed"]):
            yield from tried.best(key, count)

    def early_starts(self, steps_us: Sequence[int], slack_us: int) -> list[int]:
        """The starts of the longest halts, the longest first.

        Validators start their timers only when the first step (``steps_us``) waits. So the lull
        before that step adds to a halt, by up to ``slack_us``.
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
    """The (measure, unit) pairs of these ``measures`` that occur in any of the harms."""
    return sorted({key for harm in harms for key in harm if key[0] in measures})


def _top_targets(results: Mapping[Target, _Tried], key: tuple[Measure, str]) -> list[Target]:
    """The most harmful wider targets and institutions, by one measure in one unit."""

    def largest(target: Target) -> int:
        return max((harm.get(key, 0) for harm in results[target].harms.values()), default=0)

    order = sorted(results, key=largest, reverse=True)
    institutions = [target for target in order if PlannedOutage(target=target[:1]).is_institution]
    wider = [target for target in order if target not in institutions]
    return wider[:TOP_TARGETS] + institutions[:TOP_TARGETS]
