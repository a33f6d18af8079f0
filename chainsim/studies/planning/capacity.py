"""Finds the highest value of a setting at which a limit holds and the load is sustainable.

Bisection uses short runs, lengthened only while their backlog grows. Its result is then confirmed
in a long run (``SteadyLoad.long_us``), and lowered until that run passes too. The search yields
each run that it needs, so that its caller can run it anywhere and still see the bounds so far.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from decimal import Decimal
from itertools import chain, takewhile
from typing import Final, TypeAlias, TypeVar

import msgspec

from chainsim.results.values.steady_load import Bottleneck
from chainsim.runs.joint_load import SteadyLoad, as_pure_load, steady_load
from chainsim.studies.planning.variation import Limit, Point, RunRow, Search
from scenarios.schema import Scenario

LENGTH_SETTINGS: Final = ("duration", "start", "stop")
"""The settings that give the load's length; a search over one of them never lengthens the load."""
MAX_EXCESS: Final = Decimal("0.1")
"""The most that overload lowers a result. A larger loss of throughput is a collapse, such as a
series of view changes, whose depth says nothing about lower rates."""

T = TypeVar("T")
Steps: TypeAlias = Generator[tuple[Scenario, Point, SteadyLoad | None], RunRow, T]
"""A search as a generator: it yields the arguments of ``measure`` and receives its result."""


class Trial(msgspec.Struct, frozen=True, kw_only=True):
    """Whether one value of the searched setting passed, with the run that decided it."""

    value: str
    failure: str
    """Why the value failed: ``limit`` or ``backlog``; empty if it passed."""
    row: RunRow
    written_us: int | None
    """The scenario's own duration of the steady load; None if the backlog isn't judged."""
    past_faults: bool = True
    """Whether the run went on for long enough after its faults to show the lasting bottleneck."""


class Capacity(msgspec.Struct, frozen=True, kw_only=True):
    """The highest sustainable value of a setting for one seed, and the trials that found it."""

    seed: int
    passed: Trial | None
    """The trial of the highest value that passed; None if the low end of the range failed."""
    failed: Trial | None
    """The trial of the lowest value that failed; None if the high end of the range passed."""
    trials: tuple[Trial, ...]
    has_margin: bool = False
    """Whether ``passed`` includes a safety margin of 2 % below the saturation point."""
    overloaded: str | None = None
    """A cautious estimate of the throughput under overload: a failed rate minus the growth of its
    backlog. It is set only if it is below a rate that passed, and then caps the result."""
    overload: RunRow | None = None
    """The run from which ``overloaded`` is estimated."""
    is_finished: bool = True
    """If False, ``passed`` is only the best value so far, which a longer run may overrule."""

    @property
    def bottleneck(self) -> Bottleneck:
        """The bottleneck of the trial just above the capacity, unless a fault dominates it."""
        failed = self.failed
        trial = failed if failed and failed.past_faults else self.passed or failed
        assert trial is not None
        return trial.row.bottleneck


class CapacitySearch:
    """Finds the highest value of setting ``path`` that meets ``limit`` with no growing backlog."""

    def __init__(
        self, load: Callable[[Point], Scenario], path: str, limit: Limit, *, burst: bool = False
    ) -> None:
        """With ``burst``, runs are not lengthened and their backlog may grow."""
        self._load_as_written: Final = load
        self._path: Final = path
        self._limit: Final = limit
        self._burst: Final = burst or path.rpartition(".")[2] in LENGTH_SETTINGS
        self._trials: Final[dict[str, Trial]] = {}
        self._overload: RunRow | None = None

    def _load(self, point: Point) -> Scenario:
        scenario = self._load_as_written(point)
        # A search for the longest tolerable outage concerns the market, and so keeps its order.
        return scenario if self._path.startswith("faults[") else as_pure_load(scenario)

    def so_far(self, search: Search, seed: int) -> Capacity:
        """The bounds of an unfinished search: the lowest failing value, and the best below it."""
        trials = self._sorted(search)
        passed = list(takewhile(lambda trial: not trial.failure, trials))
        failed = [trial for trial in trials if trial.failure]
        return Capacity(
            seed=seed,
            passed=passed[-1] if passed else None,
            failed=failed[0] if failed else None,
            trials=(*passed, *failed),
            is_finished=False,
        )

    def steps(self, search: Search) -> Steps[Capacity]:
        """Bisects for the highest value that passes a long run; yields each run that it needs."""
        low, high = search.answer
        best = edge = result = low
        if (yield from self._passes(low)):
            if (yield from self._passes(high)):
                search.record(high, True)
            for value in search.open():
                search.record(value, (yield from self._passes(value)))
            best, edge, result = yield from self._confirmed(search, low)
        trials, passed = self._sorted(search), self._trials[result]
        # Higher values may have passed a run, which a failure below them overrules.
        highest = search.number(best)
        return Capacity(
            seed=passed.row.seed,
            passed=None if passed.failure else passed,
            failed=next((trial for trial in trials if trial.failure), None),
            trials=tuple(t for t in trials if t.failure or search.number(t.value) <= highest),
            has_margin=search.number(result) < search.number(edge),
            overloaded=None if edge == best else edge,
            overload=None if edge == best else self._overload,
        )

    def _confirmed(self, search: Search, low: str) -> Steps[tuple[str, str, str]]:
        """Confirms a capacity in long runs. Returns the highest passing value, the saturation
        point, and the value to report, with a safety margin. All three are ``low`` if ``low``
        fails."""
        while True:
            for value in chain(search.descend(low), search.open()):
                search.record(value, (yield from self._passes(value, confirm=True)))
            best, above = (self._trials[value] for value in search.answer)
            if best.failure or not (above.failure and above.written_us and above.row.is_growing):
                return best.value, best.value, best.value
            # Near saturation, a network may run well for minutes and then fall behind. It only
            # catches up if the rate is below its throughput with a backlog, which can be lower.
            excess = yield from self._excess(above)
            carried = search.below(above.value, excess) if excess else best.value
            edge = min(best.value, carried, key=search.number)
            safer = max(search.below(edge), low, key=search.number)
            if (yield from self._passes(safer, confirm=True)):
                return best.value, edge, safer
            search.reopen(safer)

    def _excess(self, trial: Trial) -> Steps[Decimal]:
        """The unserved fraction of a trial's request rate; 0 if the setting isn't a rate."""
        row = trial.row
        load = steady_load(self._load(row.point), self._path)
        if load is None or not load.varied_per_hour:
            return Decimal(0)
        if (row.load_us or 0) < load.long_us:
            longer = load.lasting(load.long_us)
            row = yield longer.scenario, row.point, longer
        self._overload = row
        growth = row.backlog.growth_per_hour if row.backlog and row.is_growing else 0
        return min(MAX_EXCESS, Decimal(max(0, growth)) / load.varied_per_hour)

    def _sorted(self, search: Search) -> list[Trial]:
        return sorted(self._trials.values(), key=lambda trial: search.number(trial.value))

    def _passes(self, value: str, *, confirm: bool = False) -> Steps[bool]:
        point = (f"{self._path}={value}",)
        scenario = self._load(point)
        load = steady_load(scenario, self._path)
        trial = self._trials.get(value)
        if trial is None:
            row = yield scenario, point, load
            failure = "" if self._limit.holds(row) else "limit"
            trial = Trial(value=value, failure=failure, row=row, written_us=None)
        if load is not None and not self._burst:
            trial = yield from self._sustained(trial, load, confirm=confirm)
        self._trials[value] = trial
        return not trial.failure

    def _sustained(self, trial: Trial, load: SteadyLoad, *, confirm: bool) -> Steps[Trial]:
        """Rerun a trial with ever longer loads, to decide whether its backlog keeps growing."""
        row, failure = trial.row, trial.failure
        length_us = row.load_us or load.length_us
        least_us = load.long_us if confirm else load.short_us
        while not failure and length_us < (load.longest_us if row.is_growing else least_us):
            length_us = min(max(2 * length_us, least_us), load.longest_us)
            longer, shorter = load.lasting(length_us), row
            row = yield longer.scenario, row.point, longer
            if not (row.works if self._limit.is_cumulative else self._limit.holds(row)):
                failure = "limit"
            elif _is_overloaded(load, shorter, row):
                break
        return Trial(
            value=trial.value,
            failure=failure or ("backlog" if row.is_growing else ""),
            row=row,
            written_us=load.length_us,
            past_faults=length_us >= load.past_faults_us,
        )


def _is_overloaded(load: SteadyLoad, shorter: RunRow, longer: RunRow) -> bool:
    """Whether the backlog grows in both runs, and about as fast in the longer one, which rules out
    warm-up, transients and noise. Unless the longer run has the full confirmation length, its load
    must also outlast the faults and be much longer than a request's latency."""
    if shorter.backlog is None or longer.backlog is None or longer.load_us is None:
        return False
    slows = 4 * longer.backlog.growth_per_hour < 3 * shorter.backlog.growth_per_hour
    if slows or not (shorter.is_growing and longer.is_growing):
        return False
    needed_us = max(load.past_faults_us, 8 * longer.metrics.get("finality_max", load.long_us))
    return longer.load_us >= min(load.long_us, needed_us)
