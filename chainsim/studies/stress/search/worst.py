"""Shortlists the times of day at which an outage would do most harm, for a stress test.

A *target* is what the test takes down, such as a bank or a city, and a *start* is a time at which
its outage begins. Simulating every start would take too long, so the search has three stages:

1. The module ``chooser`` *sketches* many starts: it estimates their harm from a rough model of the
   payment queue. This module compares the targets, and keeps their worst starts as *finalists*.
2. ``added_outages`` *screens* the finalists: it runs the real ledger, but without consensus.
3. The worst of those become *rows*, the runs that the test reports.

Harm has several *measures*, such as failed or late value; the *ranked* one orders the report. An
*order* is an authority's order, such as a freeze, which an outage may delay.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Final, NamedTuple

from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.stress.outages.planned import PlannedOutage, Target
from chainsim.studies.stress.screening.rows import Screening
from chainsim.studies.stress.search.chooser import (
    StartChooser,
    Tried,
    finalist_count,
    keys_of,
    unserved_periods,
)
from chainsim.studies.stress.search.sketch import Measure
from scenarios.faults import Fault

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
    chooser = StartChooser(screening, MEASURE_OF.get(figure, "held up"), latest_us)
    results: dict[Target, Tried] = {}

    def keep(target: Target, tried: Tried) -> None:
        results[target] = tried
        if not tried.screens_all:
            on_target()

    # Sketch the targets in parallel processes.
    with Forks[Tried](jobs, report) as forks:
        for target, fault in faults.items():
            forks.start(
                partial(chooser.tried, unserved_periods(screening, fault)), partial(keep, target)
            )
        forks.wait()
    ordered = {target: results[target] for target in faults}
    # A pick needs screening only if it has competitors.
    to_screen, chosen = [], []
    has_rivals = finalist_count(screening) > 1
    for target, start_us in dict.fromkeys(_picks(ordered, chooser)):
        if has_rivals or results[target].screens_all:
            to_screen.append((target, start_us))
        else:
            chosen.append((target, start_us))
    # Add the starts that only a full run can judge: those just before an order, and those after
    # which the network waits for a backed-off time-out, whose length depends on the next leader.
    rivals = {}
    for target, fault in faults.items():
        chosen += ((target, us) for us in chooser.before_orders(unserved_periods(screening, fault)))
        schedule = screening.probe.schedule([fault])
        if schedule.doubled:
            leaders = screening.setup.context.committee.leaders
            count = rivals[target] = STARTS_PER_LEADER * len(leaders)
            steps_us = screening.probe.timer_starts_us(schedule)
            starts_us = chooser.early_starts(steps_us, schedule.doubled.slack_us)[:count]
            starts_us += chooser.worst_starts(results[target], count)
            chosen += ((target, start_us) for start_us in starts_us)
    return Finalists(
        to_screen,
        chosen,
        tried=sum(tried.count for tried in results.values()),
        beyond_budget=[target for target, tried in ordered.items() if tried.is_beyond_budget],
        unsketched=sum(tried.screens_all for tried in results.values()),
        rivals=rivals,
    )


def _picks(results: Mapping[Target, Tried], chooser: StartChooser) -> Iterator[Pick]:
    """Yield the finalists: each target's unsure starts and its worst by the ranked measure and
    by failed value, and the top targets' worst by the ``QUOTED`` measures."""
    for target, tried in results.items():
        for start_us in tried.unsure_us:
            yield target, start_us
    harms = [harm for tried in results.values() for harm in tried.harms.values()]
    for key in keys_of(harms, [chooser.ranked]):
        for target, tried in results.items():
            for start_us in tried.best(key, chooser.finalists):
                yield target, start_us
    for key in keys_of(harms, ["failed"]):
        for target, tried in results.items():
            for start_us in tried.best(key, chooser.side_finalists):
                yield target, start_us
    for key in keys_of(harms, QUOTED):
        for target in _top_targets(results, key):
            for start_us in results[target].best(key, chooser.side_finalists):
                yield target, start_us


def _top_targets(results: Mapping[Target, Tried], key: tuple[Measure, str]) -> list[Target]:
    """The most harmful wider targets and institutions by ``key``, which is (measure, currency)."""

    def largest(target: Target) -> int:
        return max((harm.get(key, 0) for harm in results[target].harms.values()), default=0)

    order = sorted(results, key=largest, reverse=True)
    institutions = [target for target in order if PlannedOutage(target=target[:1]).is_institution]
    wider = [target for target in order if target not in institutions]
    return wider[:TOP_TARGETS] + institutions[:TOP_TARGETS]
