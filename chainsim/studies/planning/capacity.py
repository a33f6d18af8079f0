"""Finds the highest value of a setting at which a limit holds and the network keeps up.

For example, it finds the highest rate of payments with ``finality_p99 <= 1s``. Values are strings
such as "400/s". A *load* is a workload with a steady rate, and its *backlog* the requests that are
due but not final. Under *overload*, the backlog grows, and the *rate served* is what still gets
through. *Saturation* is where overload begins. A *collapse* is an overload that serves far less
than the network could before.

The search is a generator that yields each run that it needs, so that its caller can run it in any
process. ``Search`` keeps the bounds of the bisection. There are two steps:

1. Find a candidate. In general, this is a bisection with short runs. But if the setting is a rate
   and the limit is on latency, the candidate can be *predicted* with fewer runs:

   - Try the lowest rate, and give up if even that fails.
   - Overload the network, and take 97 % of the rate served.
   - If that fails, go 12 % lower. If that fails too, bisect the rest of the range with short loads.

2. Confirm the candidate in a longer run, and lower it until that run passes. For a prediction, the
   run has at least 2,000 requests and lasts at least eight times their latency; the lowest rate
   that failed may be 35 % above the result. Otherwise the load is ten times as long as the
   scenario's. A run that is too short for a verdict is lengthened.

The result is a safe value, not a measured maximum:

- A bisected result just below saturation is lowered by a margin of 2 %.
- If the backlog grew at some rate, the result stays below that rate by the backlog's growth, up to
  10 %. It may thus be below the searched range.
- The result stays below the rate served at the lowest rate that failed, unless that was a collapse.
  If any overload served less than the result, ``collapses_to`` says so.

The reported *bottleneck*, such as the CPU, is that of the lowest value that fails. If the network
fell behind there, further runs verify it (``chainsim/runs/load_tests/relief.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from decimal import Decimal
from functools import lru_cache, partial
from itertools import chain, takewhile
from typing import Any, Final, TypeAlias, TypeVar

import msgspec
from msgspec.structs import replace

from chainsim.results.values.steady_load import Bottleneck
from chainsim.runs.load_tests.joint_load import SteadyLoad, as_pure_load, steady_load
from chainsim.runs.load_tests.load_probe import rough_rate
from chainsim.studies.planning.variation import (
    TOLERANCE,
    Limit,
    Point,
    RunRow,
    Search,
    bottleneck_by_trial,
    measure,
)
from scenarios.schema import Scenario
from scenarios.tables.metrics import LOAD_PERCENTILES

LENGTH_SETTINGS: Final = ("duration", "start", "stop")
"""The settings that give the load's length; a search over one of them never lengthens the load."""
MAX_EXCESS: Final = Decimal("0.1")
"""The most by which a backlog's growth lowers a result, as a share of the rate. Faster growth may
be a collapse, such as a series of view changes, and then says nothing about lower rates."""
COLLAPSE_LENGTHENING: Final = 5
"""A rare burst can start a collapse, so after one a rate is confirmed this many times as long."""

MILD_OVERLOAD: Final = Decimal("1.15")
"""The factor by which a run exceeds the estimated capacity, so that its latency grows clearly."""
DEEP_OVERLOAD: Final = Decimal("1.3")
"""An overload beyond this factor distorts the rate served, and is repeated as a mild one."""
MAX_OVERLOADS: Final = 4
"""The maximum number of overloaded runs for one prediction."""
PREDICTED_MARGIN: Final = Decimal("0.03")
"""The share by which a candidate stays below the rate served; that measurement's usual error."""
SCREENING_TOLERANCE: Final = Decimal("0.05")
"""The precision of a bisection with short loads, which can't tell closer rates apart."""
STEP_DOWN: Final = MAX_EXCESS + TOLERANCE
"""The share by which to lower a prediction that failed. The safety margins might rule out any
closer rate anyway, and rates near saturation take the longest to confirm."""
PREDICTED_TOLERANCE: Final = Decimal("0.15")
"""A predicted search stops once a passed and a failed rate are this close. It is ``STEP_DOWN``,
plus room for rounding."""
MEDIANS: Final = {
    **dict.fromkeys(LOAD_PERCENTILES.values(), LOAD_PERCENTILES["p50"]),
    **dict.fromkeys(("finality_p50", "finality_p99"), "finality_p50"),
}
"""The latency percentiles under whose limits a capacity can be predicted, because they don't grow
with a run's length. Each maps to the median of the same requests."""
SCREENED: Final = {"load_p99": "load_p95", "finality_p99": "finality_p50"}
"""Percentile -> a lower one. In a short load, a few slow requests decide the 99th percentile. So a
short load rules out a rate only if the lower percentile misses the limit too."""

T = TypeVar("T")
Steps: TypeAlias = Generator[Callable[[], Any], Any, T]
"""A search as a generator: it yields a function to call in any process, and receives its result."""


class Trial(msgspec.Struct, frozen=True, kw_only=True):
    """Whether one value of the searched setting passed, with the run that decided it."""

    value: str
    failure: str
    """Why the value failed: ``limit`` or ``backlog``; empty if it passed."""
    row: RunRow
    written_us: int | None
    """The length of the load as the scenario states it; None if the backlog isn't judged."""
    past_faults: bool = True
    """Whether the run went on for long enough after its faults to show the lasting bottleneck."""
    is_behind: bool = False
    """Whether the network fell behind. ``failure`` is also ``backlog`` if that is unclear."""


class Capacity(msgspec.Struct, frozen=True, kw_only=True):
    """The highest sustainable value of a setting for one seed, and the trials that found it."""

    seed: int
    passed: Trial | None
    """The trial of the highest value that passed; None if the low end of the range failed."""
    failed: Trial | None
    """The trial of the lowest value that failed; None if the high end of the range passed."""
    trials: tuple[Trial, ...]
    has_margin: bool = False
    """Whether ``passed`` includes a safety margin below the saturation point."""
    overloaded: str | None = None
    """An estimate of the throughput under overload: a failed rate minus the growth of its backlog,
    or the rate served. It is set only if it is below a rate that passed, and then caps the
    result."""
    overload: RunRow | None = None
    """The run from whose backlog ``overloaded`` is estimated; None if it is a rate served."""
    collapses_to: str | None = None
    """The lowest rate that an overload served, if it is below ``passed``. No margin makes
    ``passed`` safe then, because the network may never catch up with it."""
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
    """Finds the highest value of setting ``path`` that meets ``limit`` and keeps up."""

    def __init__(
        self, load: Callable[[Point], Scenario], path: str, limit: Limit, *, burst: bool = False
    ) -> None:
        """With ``burst``, runs are not lengthened and may fall behind."""
        self._load_as_written: Final = lru_cache(maxsize=1)(load)
        self._path: Final = path
        self._limit: Final = limit
        self._burst: Final = burst or path.rpartition(".")[2] in LENGTH_SETTINGS
        self._trials: Final[dict[str, Trial]] = {}
        self._overload: RunRow | None = None
        """The run whose growing backlog last lowered the result."""
        self._is_predicted = False
        self._tested: Trial | None = None
        """The trial whose bottleneck has already been tested."""

    def _load(self, point: Point) -> Scenario:
        """The scenario with the overrides of ``point``, prepared for this search."""
        scenario = self._load_as_written(point)
        # A search over a fault, such as for the longest tolerable outage, needs the market's steps
        # in their planned order. Any other search treats the transactions as mere load.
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
        # ``best`` is the highest value that passed, ``edge`` the saturation point, and ``result``
        # the value to report.
        best = edge = result = low
        self._is_predicted = self._can_predict(high)
        predicted = None
        if self._is_predicted:
            if not (yield from self._is_hopeless(low)):
                predicted = yield from self._candidate(search)
                search.tolerance = PREDICTED_TOLERANCE
                best, edge, result = yield from self._confirmed(search, low)
        elif (yield from self._passes(low)):
            if (yield from self._passes(high)):
                search.record(high, True)
            for value in search.open():
                search.record(value, (yield from self._passes(value)))
            best, edge, result = yield from self._confirmed(search, low)
        yield from self._test_bottleneck(search)
        trials, passed = self._sorted(search), self._trials[result]
        # Higher values may have passed a run, which a failure below them overrules.
        highest = search.number(best)
        served = self._served_below(search, result, trials)
        return Capacity(
            seed=passed.row.seed,
            passed=None if passed.failure else passed,
            failed=next((trial for trial in trials if trial.failure), None),
            trials=tuple(t for t in trials if t.failure or search.number(t.value) <= highest),
            has_margin=result == predicted or search.number(result) < search.number(edge),
            overloaded=None if edge == best else edge,
            overload=None if edge == best else self._overload,
            collapses_to=served if passed.written_us else None,
        )

    def _test_bottleneck(self, search: Search) -> Steps[None]:
        """Tests the suspected bottlenecks of the lowest failing value, and updates its trial."""
        failed = next((trial for trial in self._sorted(search) if trial.failure), None)
        load = failed.row.load if failed else None
        if failed is None or load is None or load.keeps_up or not failed.past_faults:
            return
        if failed is self._tested:
            return
        if tested := (yield partial(bottleneck_by_trial, self._load(failed.row.point), load)):
            failed = replace(failed, row=replace(failed.row, bottleneck=tested))
        self._tested = self._trials[failed.value] = failed

    def _served_below(self, search: Search, value: str, trials: list[Trial]) -> str | None:
        """The lowest rate that the network served in the overloads of ``trials``, or in the test of
        their bottleneck. None unless it is below ``value``, and the setting is a rate."""
        load = steady_load(self._load((f"{self._path}={value}",)), self._path)
        if load is None or not load.varied_per_hour:
            return None
        rates = [value]
        for trial in (trial for trial in trials if trial.failure and trial.past_faults):
            row, relief = trial.row, trial.row.bottleneck.relief
            if not (row.load and row.load.workload == load.main):
                continue
            served = [relief.before_per_hour] if relief else []
            may_be_behind = row.load.keeps_up is False or row.load.needs_us
            if may_be_behind and row.load.served_per_hour is not None:
                served.append(row.load.served_per_hour)
            # Convert the rates per hour into the unit of the searched setting.
            unit = search.number(trial.value) / row.load.offered_per_hour
            rates += [search.text(unit * per_hour) for per_hour in served]
        lowest = min(rates, key=search.number)
        return None if lowest == value else lowest

    def _can_predict(self, value: str) -> bool:
        """Whether overload can predict the capacity: the setting is a rate, and the limit an upper
        bound on latency. There must be no fault, since its effect can take minutes to show."""
        scenario = self._load((f"{self._path}={value}",))
        load = steady_load(scenario, self._path)
        is_rate = load is not None and load.varied_per_hour > 0
        is_calm = not (scenario.faults or self._burst)
        return is_rate and is_calm and self._limit.metric in MEDIANS and "<" in self._limit.sign

    def _is_hopeless(self, low: str) -> Steps[bool]:
        """Whether the limit fails even at the lowest rate. If so, the failed trial is recorded."""
        point = (f"{self._path}={low}",)
        load = self._steady(low)
        row = yield partial(measure, load.scenario, point, load)
        if self._limit.holds(row):
            return False
        median_us = row.value(MEDIANS[self._limit.metric])
        if median_us is None or median_us <= self._limit.bound:
            # In a short load, one slow request is the 99th percentile. So a longer load decides.
            return not (yield from self._screen(low))
        self._trials[low] = Trial(value=low, failure="limit", row=row, written_us=load.length_us)
        return True

    def _candidate(self, search: Search) -> Steps[str | None]:
        """Narrows ``search`` to the rate to confirm. Returns that rate if it was predicted, and so
        includes a margin; None if it was found by bisection."""
        candidate = yield from self._narrow_by_overload(search)
        if candidate is not None:
            if (yield from self._passes(candidate)):
                search.reopen(candidate)
                return candidate
            search.record(candidate, False)
        best, failed = search.answer
        candidate = search.below(failed, STEP_DOWN)
        if search.number(candidate) <= search.number(best):
            return None
        if (yield from self._screen(candidate)):
            search.reopen(candidate)
            return candidate
        search.record(candidate, False)
        search.tolerance = SCREENING_TOLERANCE
        for value in search.open():
            search.record(value, (yield from self._screen(value)))
        return None

    def _screen(self, value: str) -> Steps[bool]:
        """Tries a rate in a short load. A pass counts only once a longer load has confirmed it."""
        load = self._steady(value)
        short = load.lasting(load.short_us)
        row = yield partial(measure, short.scenario, (f"{self._path}={value}",), short)
        failure = "" if self._limit.holds(row) else "limit"
        lower = replace(self._limit, metric=SCREENED.get(self._limit.metric, self._limit.metric))
        if _is_behind(row, load) or (failure and lower.holds(row)):
            return (yield from self._passes(value))
        self._trials[value] = Trial(
            value=value, failure=failure, row=row, written_us=load.length_us
        )
        return not failure

    def _narrow_by_overload(self, search: Search) -> Steps[str | None]:
        """Overloads the network mildly, and returns a candidate just below the rate that it served.
        Returns None if the runs allow no prediction. Each run is recorded in ``search``.

        Searching upwards would need long runs, because a short one passes even with a CPU that is
        100 % busy. Under overload, the growth of latency gives the rate at once.
        """
        lowest, highest = search.answer
        low, high = search.number(lowest), search.number(highest)
        load = self._steady(highest)
        served_per_hour = yield partial(rough_rate, load.lasting(load.overloading_us))
        estimate = high * served_per_hour / load.workloads[load.main].rate
        is_bounded = False  # whether any overload has failed yet
        for _ in range(MAX_OVERLOADS):
            # Aim a little above the estimated capacity, but stay within the range.
            aimed = search.text(MILD_OVERLOAD * estimate)
            _, value, _ = sorted((lowest, aimed, highest), key=search.number)
            rate = search.number(value)
            has_passed = yield from self._passes(value, self._steady(value).overloading_us)
            search.record(value, has_passed)
            if rate == (high if has_passed else low):
                return None
            # After a pass, the estimate was too low. Go halfway to the high end, geometrically.
            if has_passed:
                if is_bounded:
                    return None
                estimate = (rate * high).sqrt()
                continue
            is_bounded = True
            served = self._trials[value].row.load
            if served is None or not served.served_per_hour:
                return None
            estimate = rate * served.served_per_hour / served.offered_per_hour
            best, _ = search.answer
            candidate = search.below(search.text(estimate), PREDICTED_MARGIN)
            if estimate == rate or search.number(candidate) <= search.number(best):
                return None
            if rate <= DEEP_OVERLOAD * estimate:
                return candidate
        if not is_bounded:
            search.record(highest, (yield from self._passes(highest)))
        return None

    def _steady(self, value: str) -> SteadyLoad:
        load = steady_load(self._load((f"{self._path}={value}",)), self._path)
        assert load is not None, "the setting is a rate"
        return load

    def _confirmed(self, search: Search, low: str) -> Steps[tuple[str, str, str]]:
        """Confirms a capacity in long runs. Returns the highest passing value, the saturation
        point, and the value to report, with a safety margin. All three are ``low`` if ``low``
        fails."""
        step = STEP_DOWN if self._is_predicted else TOLERANCE
        while True:
            for value in chain(search.descend(low, step), search.open()):
                search.record(value, (yield from self._passes(value, confirm=True)))
            best, above = (self._trials[value] for value in search.answer)
            if best.failure or not best.written_us:
                return best.value, best.value, best.value
            edge = yield from self._edge(search, best, above)
            # A finished bisection may end just below saturation, and then needs a margin.
            is_close = bool(above.failure) and above.row.is_growing and not self._is_predicted
            if edge == best.value and not is_close:
                return best.value, best.value, best.value
            safer = search.below(edge)
            if search.number(edge) >= search.number(low):
                safer = max(safer, low, key=search.number)
            if (yield from self._passes(safer, confirm=True)):
                return best.value, edge, safer
            search.reopen(safer)

    def _edge(self, search: Search, best: Trial, above: Trial) -> Steps[str]:
        """Returns ``best``, or a lower value if an overload so far shows that ``best`` is unsafe.

        Near saturation, a network may run well for minutes and then fall behind. It only catches up
        if the rate is below its throughput with a backlog, which can be lower.
        """
        edge = best.value
        for trial in self._sorted(search):
            row = trial.row
            # Skip a load that ended soon after a fault, since the fault explains its backlog.
            if not (trial.failure and row.is_growing and (trial is above or trial.past_faults)):
                continue
            load = steady_load(self._load(row.point), self._path)
            if load is None or not load.varied_per_hour:  # The setting isn't a rate.
                break
            # Measure the growth of the nearest overload in a long load.
            if trial is above and (row.load_us or 0) < load.long_us and not self._is_predicted:
                longer = load.lasting(load.long_us)
                row = yield partial(measure, longer.scenario, row.point, longer)
            growth = row.backlog.growth_per_hour if row.backlog and row.is_growing else 0
            excess = min(MAX_EXCESS, Decimal(growth) / load.varied_per_hour)
            safe_value = search.below(trial.value, excess)
            if search.number(safe_value) < search.number(edge):
                edge, self._overload = safe_value, row
        # Also stay below the rate served at the lowest failure, unless that was a collapse.
        yield from self._test_bottleneck(search)
        failed = [trial for trial in self._sorted(search) if trial.failure]
        served = self._served_below(search, edge, failed[:1])
        if served and search.number(edge) <= DEEP_OVERLOAD * search.number(served):
            edge, self._overload = served, None
        return edge

    def _may_collapse(self, load: SteadyLoad) -> bool:
        """Whether a mild overload served less than the searched rate of ``load``, by more than the
        margin covers. Once behind, such a network never catches up with that rate."""
        rate = load.workloads[load.main].rate
        for trial in self._trials.values():
            if not (trial.failure and trial.row.is_growing and trial.past_faults):
                continue
            for outcome in trial.row.loads:
                is_mild = outcome.offered_per_hour <= DEEP_OVERLOAD * rate
                is_collapse = (outcome.served_per_hour or 0) < (1 - MAX_EXCESS) * rate
                if outcome.workload == load.main and is_mild and is_collapse:
                    return True
        return False

    def _sorted(self, search: Search) -> list[Trial]:
        return sorted(self._trials.values(), key=lambda trial: search.number(trial.value))

    def _passes(self, value: str, first_us: int = 0, *, confirm: bool = False) -> Steps[bool]:
        """Tries a value, and records its trial. ``confirm`` demands a long load. Under a
        prediction, ``first_us`` may set the length of the first load."""
        point = (f"{self._path}={value}",)
        scenario = self._load(point)
        load = steady_load(scenario, self._path)
        trial = self._trials.get(value)
        if trial is None:
            first = load
            if load is not None and self._is_predicted:
                first = load.lasting(first_us or load.confirming_us)
            row = yield partial(measure, first.scenario if first else scenario, point, first)
            failure = "" if self._limit.holds(row) else "limit"
            trial = Trial(value=value, failure=failure, row=row, written_us=None)
        if load is not None and not self._burst:
            trial = yield from self._sustained(trial, load, confirm=confirm)
        self._trials[value] = trial
        return not trial.failure

    def _sustained(self, trial: Trial, load: SteadyLoad, *, confirm: bool) -> Steps[Trial]:
        """Reruns a trial with ever longer loads, until one of them has a verdict that counts."""
        row, failure = trial.row, trial.failure
        length_us = row.load_us or load.length_us
        min_length_us = load.long_us if confirm else load.short_us
        if self._is_predicted:
            min_length_us = load.confirming_us
        if confirm and load.varied_per_hour and self._may_collapse(load):
            min_length_us = max(min_length_us, COLLAPSE_LENGTHENING * load.confirming_us)
        while not failure and length_us < load.longest_us:
            if _is_behind(row, load):
                wanted_us = load.past_faults_us  # The backlog of a fault may still clear.
            else:
                wanted_us = max(min_length_us, _needs_us(row, load))
            if wanted_us <= length_us:
                break
            length_us = min(wanted_us, load.longest_us)
            longer = load.lasting(length_us)
            row = yield partial(measure, longer.scenario, row.point, longer)
            if not (row.works if self._limit.is_cumulative else self._limit.holds(row)):
                failure = "limit"
        is_behind = _is_behind(row, load)
        if not failure and (is_behind or _needs_us(row, load)):
            failure = "backlog"
        return Trial(
            value=trial.value,
            failure=failure,
            row=row,
            written_us=load.length_us,
            past_faults=length_us >= load.past_faults_us,
            is_behind=is_behind,
        )


def _is_behind(row: RunRow, load: SteadyLoad) -> bool:
    """Whether the network fell behind with any workload of ``load``."""
    return any(
        served.keeps_up is False for served in row.loads if served.workload in load.workloads
    )


def _needs_us(row: RunRow, load: SteadyLoad) -> int:
    """How long ``load`` should be for a verdict, if the run ``row`` was too short; else 0."""
    wanted_us = (served.needs_us or 0 for served in row.loads if served.workload in load.workloads)
    return max(wanted_us, default=0)
