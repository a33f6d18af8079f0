"""Finds the worst losses of a city in each of several designs, and runs them in all of them.

The designs must have the same business. A loss is *worst* if the most value fails in it, or if the
most value settles after the close. The search has four steps:

1. ``StartChooser.quick_starts`` picks a few starts for each city. They are kept clear of the close
   in every design, so that "late" never means by a second.
2. *Screening* estimates their cost, without consensus. Designs share these estimates if they have
   the same cash and hours, and the loss cuts off the same parties for as long.
3. The worst estimate runs in full. If it costs less there, the next one runs too.
4. So does one loss of each other city that *ties* with the worst, by costing as much. Another
   design may be immune to just that city's loss.

An estimate only decides what runs; every amount that a caller gets is from a full run.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property, partial
from typing import Final

from msgspec.structs import replace

from chainsim.results.values.spans import Spans
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.simulation.scheduler import gc_disabled
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.city_losses import FIGURES, CityLoss, CityLosses
from chainsim.studies.stress.outages.key_times import clear_of_ends, day_ends_us
from chainsim.studies.stress.search.chooser import StartChooser, unserved_periods
from chainsim.studies.stress.search.worst import MEASURE_OF

MARGIN_PERCENT: Final = 1
"""An estimate runs in full only if it exceeds the worst full run by more than this. Otherwise an
estimate that is a little too high would have every similar start run in turn."""

_Move = Callable[[int], int]
"""Moves a start clear of the close."""
_Estimates = dict[int, RunRow]
"""The screened rows of one city, by their start."""


class _DesignSearch:
    """The state of the search in one design."""

    def __init__(self, design: CityLosses, tie_percent: int) -> None:
        self.design: Final = design
        self._tie_percent: Final = tie_percent
        with gc_disabled():
            self.unserved: Final = {
                city: unserved_periods(design.screening, design.fault(city))
                for city in design.cities
            }
        """For each city, the periods in which its loss leaves each party without service."""
        self.candidates: Final[dict[CityLoss, RunRow | None]] = {}
        """The estimate of each loss that may be the worst; None if only a full run can tell."""

    @cached_property
    def _chooser(self) -> StartChooser:
        return StartChooser(self.design.screening, "failed or late", self.design.latest_us)

    def starts_us(self, city: str, move: _Move) -> list[int]:
        """The starts worth trying. There is always one, even if the loss harms no one."""
        probe, fault = self.design.screening.probe, self.design.fault(city)
        measures = [MEASURE_OF[figure] for figure in FIGURES]
        with gc_disabled():
            starts_us = self._chooser.quick_starts(self.unserved[city], measures, move)
            schedule = probe.schedule([fault])
        if schedule.doubled:  # the halt is longest if the validators' timers start late
            steps_us = probe.timer_starts_us(schedule)
            early_us = self._chooser.early_starts(steps_us, schedule.doubled.slack_us)
            starts_us += map(move, early_us[: self._chooser.finalists])
        return sorted(set(starts_us)) or [move(fault.at or 0)]

    def screen(self, city: str, move: _Move, forks: Forks[RunRow]) -> _Estimates:
        scenario, fault = self.design.screening.setup.scenario, self.design.fault(city)
        tasks = {
            start_us: (replace(scenario, faults=(replace(fault, at=start_us),)), ())
            for start_us in self.starts_us(city, move)
        }
        estimates: _Estimates = {}
        # An estimate near an order or a deadline is unreliable, but the best guide that there is.
        self.design.screening.screen(tasks, forks, estimates.__setitem__, estimates.__setitem__)
        self.design.estimates.extend(estimates.values())
        return estimates

    def causes_of_cost(self, city: str) -> object:
        """A value that is equal for two losses whose estimates can stand for each other."""
        setup = self.design.screening.setup
        scenario, genesis = setup.scenario, setup.genesis
        schedule = self.design.screening.probe.schedule([self.design.fault(city)])
        return (
            {party: list(spans) for party, spans in self.unserved[city].items()},
            schedule.doubled,
            (scenario.calendar, scenario.duration, scenario.clients),
            (genesis.accounts, genesis.balances, genesis.series, genesis.policies),
            setup.plan,
        )

    def estimate(self, loss: CityLoss, figure: str) -> int:
        row = self.candidates.get(loss)
        return (row.value(figure) or 0) if row else 0

    def unconfirmed(self) -> set[CityLoss]:
        """The losses that must run in full before the design's worst ones are known."""
        waiting = [loss for loss in self.candidates if loss not in self.design.rows]
        wanted = {loss for loss in waiting if self.candidates[loss] is None}
        for figure in FIGURES:
            worst = self.design.worst(figure)
            limit = self.design.cost(worst, figure) * (100 + MARGIN_PERCENT) // 100 if worst else 0
            ranked = [(self.estimate(loss, figure), loss.start_us, loss) for loss in waiting]
            if ranked and max(ranked)[0] > limit:
                wanted.add(max(ranked)[-1])
        return wanted

    def tied(self) -> set[CityLoss]:
        """For each figure, the worst loss, and one of each other city that ties with it."""
        losses = (self._tie_in(city, figure) for city in self.design.cities for figure in FIGURES)
        return set(filter(None, losses))

    def _tie_in(self, city: str, figure: str) -> CityLoss | None:
        """A loss of the city that ties with the design's worst: by a full run if there is such a
        run, or else by its estimate."""
        worst = self.design.worst(figure)
        if worst is None:
            return None
        least = self.design.cost(worst, figure) * 100 / (100 + self._tie_percent)
        known = self.design.worst(figure, city)
        if known and self.design.cost(known, figure) >= least:
            return known
        waiting = self.candidates.keys() - self.design.rows.keys()
        ranked = [(self.estimate(loss, figure), loss) for loss in waiting if loss.city == city]
        return max(ranked)[1] if ranked and max(ranked)[0] >= least else None


def run_worst_losses(
    designs: Sequence[CityLosses],
    forks: Forks[RunRow],
    on_row: Callable[[], None] = lambda: None,
    tie_percent: int = 0,
) -> list[CityLoss]:
    """Return the worst losses of all designs, and those that tie with them within ``tie_percent``,
    in order of time. Each of them is then in the ``rows`` of every design that can meet it.
    ``on_row`` is called after each full run."""
    # The first design lends its estimates to the others, so the caller's order must not matter.
    ordered = sorted(designs, key=lambda design: repr(design.scenario))
    searches = [_DesignSearch(design, tie_percent) for design in ordered]
    _find_candidates(searches, forks)
    earliest_us = min(loss.start_us for search in searches for loss in search.candidates)
    likely = {loss for search in searches for loss in search.unconfirmed()}
    for design in ordered:
        design.begin(forks, min(earliest_us, design.latest_us), sorted(likely))
    while True:
        shared = _by_time({loss for search in searches for loss in search.tied()})
        wanted = [search.unconfirmed() for search in searches]
        if not any(wanted):
            wanted = [search.tied() - search.design.rows.keys() for search in searches]
        # Other designs meet a loss only once it has proved to be a worst one.
        if not any(wanted):
            wanted = [set(filter(each.can_meet, shared)) - set(each.rows) for each in ordered]
        for design, losses in zip(ordered, wanted, strict=True):
            for loss in _by_time(losses):
                design.start(loss, forks, on_row)
        forks.wait()
        if not any(wanted):
            return shared


def _find_candidates(searches: Sequence[_DesignSearch], forks: Forks[RunRow]) -> None:
    """Fill the ``candidates`` of each search."""
    ends_us = {us for search in searches for us in day_ends_us(search.design.scenario)}
    known: list[tuple[object, _Estimates]] = []
    for search in searches:
        for city in search.design.cities:
            returns_us = _returns_us(other.unserved.get(city, {}) for other in searches)
            returns_us.add(search.design.fault(city).for_ or 0)
            move = partial(clear_of_ends, ends_us, returns_us)
            if search.design.obstacle:
                for start_us in search.starts_us(city, move):
                    search.candidates[CityLoss(city, start_us)] = None
                continue
            key = returns_us, search.causes_of_cost(city)
            estimates = next((rows for other, rows in known if other == key), None)
            if estimates is None:
                estimates = search.screen(city, move, forks)
                known.append((key, estimates))
            for start_us, row in estimates.items():
                search.candidates[CityLoss(city, start_us)] = row


def _returns_us(unserved: Iterable[Mapping[str, Spans]]) -> set[int]:
    """The times after a loss's start at which any party is served again."""
    all_spans = [spans for of_design in unserved for spans in of_design.values()]
    return {until_us for spans in all_spans for _, until_us in spans}


def _by_time(losses: Iterable[CityLoss]) -> list[CityLoss]:
    return sorted(losses, key=lambda loss: (loss.start_us, loss.city))
