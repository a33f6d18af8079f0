"""Finds the highest value of a setting at which a limit holds and the network keeps up.

For example, it finds the highest rate of payments in "100/s..4000/s" with ``finality_p99 <= 1s``.
Values are strings such as "400/s". Each value is tried by simulating a steady load.

The *backlog* is the requests that are due but not yet final. If the rate is too high, the backlog
grows, and the *rate served* is what still gets through. An overload that serves far less than the
network could serve before is a *collapse*.

The search has two steps:

1. Find a candidate. In general, this is a bisection with short runs. A search for a rate under a
   limit on latency has a shortcut, which *predicts* the candidate from the rate served in an
   overload. It takes large steps, so the lowest rate that failed may be 35 % above the result.
2. Confirm the candidate in a longer run, and lower it until such a run passes. After a bisection,
   the load lasts ten times as long as the scenario's. After a prediction, it has at least 2,000
   requests and lasts at least eight times their latency.

The result is a safe value, not a measured maximum; ``_confirm_lower_bound`` explains its margins.

The search also reports the bottleneck, such as the CPU, at the lowest value that fails. If the
network fell behind there, further runs verify the bottleneck (``runs/follow_ups/loads/relief.py``).

The search runs no simulation itself. Its methods are generators, which yield each run as a function
and are sent its result. So the caller can make the runs in any process.
"""

from collections.abc import Callable, Generator
from decimal import Decimal
from functools import lru_cache, partial
from itertools import chain, takewhile
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from chainsim.results.values.steady_load import Bottleneck
from chainsim.runs.follow_ups.loads.joint_load import (
    SteadyLoad,
    as_pure_load,
    steady_load,
    without_totals,
)
from chainsim.runs.follow_ups.loads.longer_load import estimate_hourly_rate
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
MAX_BACKLOG_DEDUCTION: Final = Decimal("0.1")
"""The largest share by which a growing backlog lowers a result. A backlog that grows faster may be
a collapse, such as a series of view changes, and then says nothing about lower rates."""
COLLAPSE_LENGTHENING: Final = 5
"""Once a collapse has been seen, a confirming load lasts this many times as long. A rare burst can
start a collapse, and a short load may have no such burst."""
SATURATED_PPM: Final = 700_000
"""From this use of the busiest CPU or link on, such a burst may be enough for a collapse."""
SATURATED_LOAD_US: Final = 600_000_000
"""The length of the load that confirms the top of the range near saturation. No value has failed
then, so the search has no margin, and doesn't know whether the network can collapse."""

MILD_OVERLOAD: Final = Decimal("1.15")
DEEP_OVERLOAD: Final = Decimal("1.3")
"""If a run sends more than this multiple of the rate served, that rate is a poor measure of the
capacity. A prediction then repeats the run with a milder overload."""
MAX_OVERLOADS: Final = 4
PREDICTED_MARGIN: Final = Decimal("0.03")
"""A predicted candidate is this share below the rate served: the usual error in measuring it."""
SCREENING_TOLERANCE: Final = Decimal("0.05")
"""The precision of a bisection with short loads, which can't tell closer rates apart."""
STEP_DOWN: Final = MAX_BACKLOG_DEDUCTION + TOLERANCE
"""The share (12 %) by which to lower a predicted rate that failed. A smaller step is not worth its
long run: the safety margins may take 10 % and 2 % off a failed rate anyway."""
PREDICTED_TOLERANCE: Final = Decimal("0.15")
"""A predicted search stops once a passed and a failed rate are this close. It is ``STEP_DOWN``,
plus room for rounding."""
MEDIAN_OF: Final = {
    **dict.fromkeys(LOAD_PERCENTILES.values(), LOAD_PERCENTILES["p50"]),
    **dict.fromkeys(("finality_p50", "finality_p99"), "finality_p50"),
}
"""Latency percentile -> the median of the same requests. A capacity can be predicted only under a
limit on one of these percentiles, because they don't grow with the length of a run."""
LOWER_PERCENTILE_OF: Final = {"load_p99": "load_p95", "finality_p99": "finality_p50"}
"""A 99th percentile -> a lower percentile. In a short load, a few slow requests decide the 99th
percentile. So a short load rules out a rate only if the lower percentile misses the limit too."""

type Steps[T] = Generator[Callable[[], Any], Any, T]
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
    """Whether the run went on for long after its faults. If not, its backlog and bottleneck may be
    due to a fault rather than to the load."""
    is_behind: bool = False
    """Whether the network clearly fell behind. If even the longest run left that open, this is
    False, but ``failure`` is still ``backlog``."""


class Capacity(msgspec.Struct, frozen=True, kw_only=True):
    """The highest sustainable value of a setting for one seed, and the trials that found it."""

    seed: int
    passed: Trial | None
    """The trial of the highest value that passed; None if the low end of the range failed."""
    failed: Trial | None
    """The trial of the lowest value that failed; None if the high end of the range passed."""
    trials: tuple[Trial, ...]
    has_margin: bool = False
    """Whether ``passed`` includes a safety margin below the value at which overload begins."""
    overloaded: str | None = None
    """The safe ceiling from an overload, such as "950/s", if it is below a rate that passed."""
    overload: RunRow | None = None
    """The run whose growing backlog gave that ceiling; None if the ceiling is a rate served."""
    collapses_to: str | None = None
    """The lowest rate that an overload served, if it is below ``passed``. No margin makes
    ``passed`` safe then: once the network has fallen behind, it may never catch up."""
    is_finished: bool = True
    """If False, ``passed`` is only the best value so far, which a longer run may overrule."""

    @property
    def bottleneck(self) -> Bottleneck:
        """The bottleneck at the lowest value that failed. If none failed, or that run ended too
        soon after a fault, it is the bottleneck at the value that passed."""
        failed = self.failed
        trial = failed if failed and failed.past_faults else self.passed or failed
        assert trial is not None
        return trial.row.bottleneck


class CapacitySearch:
    """Finds the highest value of a setting at which ``limit`` holds and the network keeps up.

    ``steps`` is the entry point. Most methods take a ``Search``, which has the two bounds of the
    bisection. Its ``answer`` is (the highest value that passed, the lowest that failed), at first
    the ends of the range. ``record`` moves one bound, and ``open`` yields the next values to try.
    ``number`` and ``text`` convert between "400/s" and 400.
    """

    def __init__(
        self, load: Callable[[Point], Scenario], path: str, limit: Limit, *, burst: bool = False
    ) -> None:
        """``path`` names the setting, such as "workload[0].rate". ``load`` returns the scenario for
        a ``Point``, which is a tuple of overrides such as ``("workload[0].rate=400/s",)``.

        With ``burst``, only the limit counts: loads keep their length, and the backlog may grow.
        """
        self._scenario_as_written: Final = lru_cache(maxsize=1)(load)
        self._path: Final = path
        self._limit: Final = limit
        self._burst: Final = burst or path.rpartition(".")[2] in LENGTH_SETTINGS
        self._trials: Final[dict[str, Trial]] = {}
        """The latest trial of each value that has been tried."""
        self._ceiling_run: RunRow | None = None
        self._uses_prediction = False
        self._bottleneck_trial: Trial | None = None

    def _scenario(self, point: Point) -> Scenario:
        scenario = self._scenario_as_written(point)
        # A payment may wait for earlier payments, which would throttle the load. ``as_pure_load``
        # turns that off. A search over a fault, such as for the longest tolerable outage, needs the
        # payments in their planned order, and so keeps the waits.
        return scenario if self._path.startswith("faults[") else as_pure_load(scenario)

    def so_far(self, search: Search, seed: int) -> Capacity:
        """The bounds of an unfinished search: the lowest failing value, and the best below it."""
        trials = self._sorted_trials(search)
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
        """Runs the whole search, yielding each simulation that it needs, and returns the result."""
        low, high = search.answer
        best = ceiling = result = low
        self._uses_prediction = self._can_predict(high)
        predicted = None
        if self._uses_prediction:
            if not (yield from self._fails_at_lowest_rate(low)):
                predicted = yield from self._find_candidate(search)
                search.tolerance = PREDICTED_TOLERANCE
                best, ceiling, result = yield from self._confirm_lower_bound(search, low)
        elif (yield from self._try_value(low)):
            if (yield from self._try_value(high)):
                search.record(high, True)
            for value in search.open():
                search.record(value, (yield from self._try_value(value)))
            best, ceiling, result = yield from self._confirm_lower_bound(search, low)
        yield from self._test_bottleneck(search)
        trials, passed = self._sorted_trials(search), self._trials[result]
        # A value above ``best`` may have passed a short run before a lower value failed a long run.
        # Such passes are left out of the reported trials.
        highest = search.number(best)
        served = self._served_rate_below(search, result, trials)
        return Capacity(
            seed=passed.row.seed,
            passed=None if passed.failure else passed,
            failed=next((trial for trial in trials if trial.failure), None),
            trials=tuple(t for t in trials if t.failure or search.number(t.value) <= highest),
            has_margin=result == predicted or search.number(result) < search.number(ceiling),
            overloaded=None if ceiling == best else ceiling,
            overload=None if ceiling == best else self._ceiling_run,
            collapses_to=served if passed.written_us else None,
        )

    def _test_bottleneck(self, search: Search) -> Steps[None]:
        """Verifies by further runs what limits the network at the lowest value that failed, and
        stores that bottleneck in the value's trial."""
        failed = next((trial for trial in self._sorted_trials(search) if trial.failure), None)
        load = failed.row.load if failed else None
        # The test needs a run that may have fallen behind, and not just because of a recent fault.
        if failed is None or load is None or load.keeps_up or not failed.past_faults:
            return
        if failed is self._bottleneck_trial:
            return
        if tested := (yield partial(bottleneck_by_trial, self._scenario(failed.row.point), load)):
            failed = replace(failed, row=replace(failed.row, bottleneck=tested))
        self._bottleneck_trial = self._trials[failed.value] = failed

    def _served_rate_below(self, search: Search, value: str, trials: list[Trial]) -> str | None:
        """Returns the lowest rate that the network served in the failed ``trials``, if that rate is
        below ``value``. Otherwise, or if the setting is not a rate, returns None."""
        load = steady_load(self._scenario((f"{self._path}={value}",)), self._path)
        # ``varied_per_hour`` is the searched rate; it is 0 if the setting is not a rate.
        if load is None or not load.varied_per_hour:
            return None
        rates = [value]
        for trial in (trial for trial in trials if trial.failure and trial.past_faults):
            row, relief = trial.row, trial.row.bottleneck.relief
            # Only the workload whose rate is searched counts; ``main`` is its index.
            if not (row.load and row.load.workload == load.main):
                continue
            # A test of the bottleneck (``relief``) has measured the rate served too.
            served = [relief.before_per_hour] if relief else []
            # ``needs_us`` is set if the run was too short to tell whether the network keeps up.
            may_be_behind = row.load.keeps_up is False or row.load.needs_us
            if may_be_behind and row.load.served_per_hour is not None:
                served.append(row.load.served_per_hour)
            # Convert the rates per hour into the unit of the searched setting.
            unit = search.number(trial.value) / row.load.offered_per_hour
            rates += [search.text(unit * per_hour) for per_hour in served]
        lowest = min(rates, key=search.number)
        return None if lowest == value else lowest

    def _can_predict(self, value: str) -> bool:
        """Whether an overload can predict the capacity. The scenario must have no fault, since a
        fault's effect can take minutes to show. It must also expect no totals, since those are
        judged only at the load's stated length, which a prediction skips."""
        scenario = self._scenario((f"{self._path}={value}",))
        load = steady_load(scenario, self._path)
        is_rate = load is not None and load.varied_per_hour > 0
        is_calm = not (scenario.faults or self._burst)
        limits = (self._limit, *self._limit.others)
        is_latency = all(limit.metric in MEDIAN_OF and "<" in limit.sign for limit in limits)
        return (
            is_rate
            and is_calm
            and is_latency
            and without_totals(scenario.expect) == scenario.expect
        )

    def _fails_at_lowest_rate(self, low: str) -> Steps[bool]:
        """Tries the lowest rate, and returns whether it fails. If so, its trial is recorded."""
        point = (f"{self._path}={low}",)
        load = self._load_at(low)
        row = yield partial(measure, load.scenario, point, load)
        if self._limit.holds(row):
            return False
        median_us = row.value(MEDIAN_OF[self._limit.metric])
        if median_us is None or median_us <= self._limit.bound:
            # Only the slowest requests missed the limit, so check again before giving up.
            return not (yield from self._try_short_load(low))
        self._trials[low] = Trial(value=low, failure="limit", row=row, written_us=load.length_us)
        return True

    def _find_candidate(self, search: Search) -> Steps[str | None]:
        """Narrows ``search`` to one rate, which a long run has yet to confirm.

        There are three attempts, each made only if the previous one fails:

        1. Try the rate that an overload predicts, such as 970/s.
        2. Try 12 % below the lowest rate that failed, here 854/s.
        3. Bisect the rest of the range with short loads.

        Returns the rate from attempt 1 or 2, which already includes a safety margin. Otherwise
        returns None, and the rate to confirm is the lower bound of ``search``.
        """
        candidate = yield from self._narrow_by_overload(search)
        if candidate is not None:
            if (yield from self._try_value(candidate)):
                search.reopen(candidate)  # sets both bounds to the candidate
                return candidate
            search.record(candidate, False)
        best, failed = search.answer
        candidate = search.below(failed, STEP_DOWN)
        if search.number(candidate) <= search.number(best):
            return None
        if (yield from self._try_short_load(candidate)):
            search.reopen(candidate)
            return candidate
        search.record(candidate, False)
        search.tolerance = SCREENING_TOLERANCE
        for value in search.open():
            search.record(value, (yield from self._try_short_load(value)))
        return None

    def _try_short_load(self, value: str) -> Steps[bool]:
        """Records a rate's trial in a short load, and returns whether it passed provisionally."""
        load = self._load_at(value)
        short = load.lasting(load.short_us)
        row = yield partial(measure, short.scenario, (f"{self._path}={value}",), short)
        failure = "" if self._limit.holds(row) else "limit"
        # A short load can't decide these two cases, so they get a full trial.
        metric = self._limit.metric
        lenient = replace(self._limit, metric=LOWER_PERCENTILE_OF.get(metric, metric))
        if _is_behind(row, load) or (failure and lenient.holds(row)):
            return (yield from self._try_value(value))
        self._trials[value] = Trial(
            value=value, failure=failure, row=row, written_us=load.length_us
        )
        return not failure

    def _narrow_by_overload(self, search: Search) -> Steps[str | None]:
        """Overloads the network mildly, and returns a candidate just below the rate that it served.

        For example, a quick run at the top of the range serves about 1000/s. The next run sends
        15 % more, 1150/s, and serves 1020/s. The candidate is 3 % below that, 989/s.

        Returns None if the runs allow no prediction. Each trial narrows the bounds of ``search``.

        Searching upwards would need long runs, because a short run passes even with a CPU that is
        100 % busy. Under overload, the growth of latency gives the rate served at once.
        """
        lowest, highest = search.answer
        low, high = search.number(lowest), search.number(highest)
        load = self._load_at(highest)
        served_per_hour = yield partial(estimate_hourly_rate, load.lasting(load.overloading_us))
        estimate = high * served_per_hour / load.workloads[load.main].rate
        has_any_failed = False
        for _ in range(MAX_OVERLOADS):
            aimed = search.text(MILD_OVERLOAD * estimate)
            value = min(max(aimed, lowest, key=search.number), highest, key=search.number)
            rate = search.number(value)
            has_passed = yield from self._try_value(value, self._load_at(value).overloading_us)
            search.record(value, has_passed)
            # The top of the range passed, or the bottom failed: there is nothing left to predict.
            if rate == (high if has_passed else low):
                return None
            if has_passed:
                # The estimate came from a failed run, yet a rate above it passed. So the rate
                # served under overload is no guide to this network's capacity.
                if has_any_failed:
                    return None
                # The estimate was too low. Go halfway to the top of the range, geometrically.
                estimate = (rate * high).sqrt()
                continue
            has_any_failed = True
            served = self._trials[value].row.load
            if served is None or not served.served_per_hour:
                return None
            estimate = rate * served.served_per_hour / served.offered_per_hour
            best, _ = search.answer
            candidate = search.below(search.text(estimate), PREDICTED_MARGIN)
            # The run served all that was sent, and so was no overload. Or the candidate is no
            # higher than a rate that has passed already.
            if estimate == rate or search.number(candidate) <= search.number(best):
                return None
            if rate <= DEEP_OVERLOAD * estimate:
                return candidate
        # Every run passed, so perhaps the whole range does.
        if not has_any_failed:
            search.record(highest, (yield from self._try_value(highest)))
        return None

    def _load_at(self, value: str) -> SteadyLoad:
        load = steady_load(self._scenario((f"{self._path}={value}",)), self._path)
        assert load is not None, "the setting is a rate"
        return load

    def _confirm_lower_bound(self, search: Search, low: str) -> Steps[tuple[str, str, str]]:
        """Confirms the lower bound of ``search`` in long runs, and goes lower until a value passes.

        Returns (best, ceiling, result). For example, "980/s" is the highest rate that passed a long
        run. An overload shows that at most "950/s" is safe. With a margin, "931/s" is reported. All
        three are ``low``, the bottom of the range, if even ``low`` fails.
        """
        step = STEP_DOWN if self._uses_prediction else TOLERANCE
        while True:
            # Step down until a long run passes. Then bisect between that pass and the last failure.
            for value in chain(search.descend(low, step), search.open()):
                search.record(value, (yield from self._try_value(value, confirm=True)))
            best, above = (self._trials[value] for value in search.answer)
            # No margin applies if every value failed, or if the backlog isn't judged.
            if best.failure or not best.written_us:
                return best.value, best.value, best.value
            ceiling = yield from self._safe_ceiling(search, best, above)
            # A bisection may end just below a rate at which the backlog grows. That is too close to
            # overload, and needs a margin. A predicted rate has its margin already.
            is_near_overload = (
                bool(above.failure) and above.row.is_growing and not self._uses_prediction
            )
            if ceiling == best.value and not is_near_overload:
                return best.value, best.value, best.value
            # Take 2 % off. Only the ceiling may push the result below the searched range.
            safer = search.below(ceiling)
            if search.number(ceiling) >= search.number(low):
                safer = max(safer, low, key=search.number)
            if (yield from self._try_value(safer, confirm=True)):
                return best.value, ceiling, safer
            search.reopen(safer)

    def _safe_ceiling(self, search: Search, best: Trial, above: Trial) -> Steps[str]:
        """Returns the highest value that the overloads so far show to be safe, at most ``best``.

        ``best`` is the trial of the highest value that passed, and ``above`` the next trial up.

        A network may run well for minutes and then fall behind. It catches up only if it can serve
        the rate while it has a backlog. For example, 980/s passed, but at 1000/s the backlog grew
        by 50/s. With a backlog, the network thus serves only 950/s, and the result is "950/s".
        """
        ceiling = best.value
        for trial in self._sorted_trials(search):
            row = trial.row
            # A recent fault explains a backlog, so such a run is skipped unless it is ``above``.
            if not (trial.failure and row.is_growing and (trial is above or trial.past_faults)):
                continue
            load = steady_load(self._scenario(row.point), self._path)
            if load is None or not load.varied_per_hour:  # The setting isn't a rate.
                break
            # A bisection tried ``above`` only briefly. Measure its backlog again in a long load.
            if trial is above and (row.load_us or 0) < load.long_us and not self._uses_prediction:
                longer = load.lasting(load.long_us)
                row = yield partial(measure, longer.scenario, row.point, longer)
            growth = row.backlog.growth_per_hour if row.backlog and row.is_growing else 0
            excess = min(MAX_BACKLOG_DEDUCTION, Decimal(growth) / load.varied_per_hour)
            safe_value = search.below(trial.value, excess)
            if search.number(safe_value) < search.number(ceiling):
                ceiling, self._ceiling_run = safe_value, row
        # Also stay below the rate served at the lowest value that failed. If that rate is far
        # lower, the run was a collapse, which ``Capacity.collapses_to`` reports instead.
        yield from self._test_bottleneck(search)
        failed = [trial for trial in self._sorted_trials(search) if trial.failure]
        served = self._served_rate_below(search, ceiling, failed[:1])
        if served and search.number(ceiling) <= DEEP_OVERLOAD * search.number(served):
            ceiling, self._ceiling_run = served, None
        return ceiling

    def _may_collapse(self, load: SteadyLoad) -> bool:
        """Whether an earlier trial suggests that the network could collapse under ``load``.

        For example, the rate is 1000/s, and a trial at 1200/s served only 800/s. Once such a
        network is behind, it never catches up at 1000/s.
        """
        rate = load.workloads[load.main].rate
        for trial in self._trials.values():
            if not (trial.failure and trial.row.is_growing and trial.past_faults):
                continue
            for outcome in trial.row.loads:
                is_mild = outcome.offered_per_hour <= DEEP_OVERLOAD * rate
                is_collapse = (outcome.served_per_hour or 0) < (1 - MAX_BACKLOG_DEDUCTION) * rate
                if outcome.workload == load.main and is_mild and is_collapse:
                    return True
        return False

    def _sorted_trials(self, search: Search) -> list[Trial]:
        return sorted(self._trials.values(), key=lambda trial: search.number(trial.value))

    def _try_value(self, value: str, first_us: int = 0, *, confirm: bool = False) -> Steps[bool]:
        """Tries a value, records its trial, and returns whether the value passed.

        If the value has been tried before, its run is repeated only if a longer load is needed.

        ``confirm`` demands a long load. ``first_us`` is the length of the first load in a search by
        prediction; 0 means the shortest length that can confirm a rate.
        """
        point = (f"{self._path}={value}",)
        scenario = self._scenario(point)
        load = steady_load(scenario, self._path)
        trial = self._trials.get(value)
        if trial is None:
            # The first run checks only the limit. ``load`` is None if no workload has a rate.
            first = load
            if load is not None and self._uses_prediction:
                first = load.lasting(first_us or load.confirming_us)
            row = yield partial(measure, first.scenario if first else scenario, point, first)
            failure = "" if self._limit.holds(row) else "limit"
            trial = Trial(value=value, failure=failure, row=row, written_us=None)
        if load is not None and not self._burst:
            trial = yield from self._lengthen_trial(trial, load, confirm=confirm)
        self._trials[value] = trial
        return not trial.failure

    def _lengthen_trial(self, trial: Trial, load: SteadyLoad, *, confirm: bool) -> Steps[Trial]:
        """Repeats a trial with longer loads until it is clear whether the network keeps up.

        For example, a load of 10 s meets the limit, but is too short to show a trend in the
        backlog. Its run says that 40 s may suffice, so the trial is repeated with 40 s.
        """
        row, failure = trial.row, trial.failure
        length_us = row.load_us or load.length_us
        min_length_us = load.long_us if confirm else load.short_us
        if self._uses_prediction:
            min_length_us = load.confirming_us
        if confirm and load.varied_per_hour and self._may_collapse(load):
            min_length_us = max(min_length_us, COLLAPSE_LENGTHENING * load.confirming_us)
        if confirm and _is_saturated(row) and not any(t.failure for t in self._trials.values()):
            min_length_us = max(min_length_us, SATURATED_LOAD_US)
        while not failure and length_us < load.longest_us:
            if _is_behind(row, load):
                # A fault may have caused the backlog, which a longer run would then clear.
                wanted_us = load.past_faults_us
            else:
                wanted_us = max(min_length_us, _length_needed_us(row, load))
            if wanted_us <= length_us:
                break
            length_us = min(wanted_us, load.longest_us)
            longer = load.lasting(length_us)
            row = yield partial(measure, longer.scenario, row.point, longer)
            if not self._limit.holds(row, is_lengthened=True):
                failure = "limit"
        is_behind = _is_behind(row, load)
        if self._limit.metric in LOAD_PERCENTILES.values():  # Such a limit covers every load.
            is_behind = any(served.keeps_up is False for served in row.loads)
        if not failure and (is_behind or _length_needed_us(row, load)):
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
    # ``keeps_up`` is None if the run left that unclear.
    return any(
        served.keeps_up is False for served in row.loads if served.workload in load.workloads
    )


def _is_saturated(row: RunRow) -> bool:
    busiest = row.bottleneck.busiest
    return busiest is not None and busiest.busy_ppm >= SATURATED_PPM


def _length_needed_us(row: RunRow, load: SteadyLoad) -> int:
    """Returns a length that may show whether the network keeps up; 0 if the run has shown it."""
    wanted_us = (served.needs_us or 0 for served in row.loads if served.workload in load.workloads)
    return max(wanted_us, default=0)
