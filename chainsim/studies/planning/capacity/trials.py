"""Decides whether a value of the searched setting passes, by runs that are long enough to tell.

A value passes if its run meets the limit and the network *keeps up*: the *backlog* of requests that
are due but not final doesn't grow. A *collapse* is an overload in which the network serves far less
than it could before. A *prediction* derives a candidate rate from an overload. A *probe* is the
beginning of a long load; no value is confirmed without a run of the whole load.
"""

from collections.abc import Callable, Generator
from decimal import Decimal
from functools import lru_cache, partial
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from chainsim.runs.follow_ups.loads.joint_load import (
    SteadyLoad,
    as_pure_load,
    steady_load,
)
from chainsim.studies.planning.capacity.bisection import Bisection
from chainsim.studies.planning.capacity.limit import Limit
from chainsim.studies.planning.capacity.probe import is_uniform, probe_of
from chainsim.studies.planning.measuring import bottleneck_by_trial, measure
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.support.change_options import OPTIONS
from chainsim.support.exit_codes import Refused
from scenarios.loading.converting.load_change import MAX_IMPLIED_COUNT, too_long_problem
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario
from scenarios.syntax.overrides import setting_of
from scenarios.tables.metrics import LOAD_PERCENTILES
from scenarios.workload.steady import Steady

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

DEEP_OVERLOAD: Final = Decimal("1.3")
"""If a run sends more than this multiple of the rate served, that rate is a poor measure of the
capacity. A prediction then repeats the run with a milder overload."""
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


class Trials:
    """Makes and remembers the trials of one search. A method that yields is part of ``Steps``."""

    def __init__(
        self,
        load: Callable[[Point], Scenario],
        path: str,
        limit: Limit,
        *,
        burst: bool = False,
        has_size_limit: bool = False,
    ) -> None:
        """``path`` names the setting, such as "workload[0].rate". ``load`` returns the scenario for
        a ``Point``, which has that setting with one of its values.

        With ``burst``, only the limit counts: loads keep their length, and the backlog may grow.
        With ``has_size_limit``, a run of over ``MAX_IMPLIED_COUNT`` requests raises ``Refused``.
        """
        self._scenario_as_written: Final = lru_cache(maxsize=1)(load)
        self.path: Final = path
        self.limit: Final = limit
        self.is_burst: Final = burst or path.rpartition(".")[2] in LENGTH_SETTINGS
        self.latest: Final[dict[str, Trial]] = {}
        """The latest trial of each value that has been tried."""
        self.uses_prediction = False
        """Whether the search predicts its candidate, which needs loads of other lengths."""
        self._has_size_limit: Final = has_size_limit
        self._bottleneck_trial: Trial | None = None

    def point(self, value: str) -> Point:
        """The point at which the searched setting has this value."""
        return (setting_of(self.path, value),)

    def scenario(self, point: Point) -> Scenario:
        """The scenario that the search runs with these settings."""
        scenario = self._scenario_as_written(point)
        # A payment may wait for earlier payments, which would throttle the load. ``as_pure_load``
        # turns that off. A search over a fault, such as for the longest tolerable outage, needs the
        # payments in their planned order, and so keeps the waits.
        return scenario if self.path.startswith("faults[") else as_pure_load(scenario)

    def load_at(self, value: str) -> SteadyLoad:
        """The load with this rate, at its stated length."""
        load = steady_load(self.scenario(self.point(value)), self.path)
        assert load is not None, "the setting is a rate"
        return load

    def in_order(self, search: Bisection) -> list[Trial]:
        """The latest trials, from the lowest value to the highest."""
        return sorted(self.latest.values(), key=lambda trial: search.number(trial.value))

    def run_load(self, load: SteadyLoad, value: str) -> Steps[RunRow]:
        """Runs a load that has this value, without recording a trial."""
        self.require_size(load)
        row: RunRow = yield partial(measure, load.scenario, self.point(value), load)
        return row

    def require_size(self, load: SteadyLoad) -> None:
        """Raises ``Refused`` if the load is too large to run without the user's consent."""
        scenario = load.scenario
        main = scenario.workload[load.main]
        assert isinstance(main, Steady)
        count = main.steady_count(hours_of(scenario), real_weeks_of(scenario))
        if self._has_size_limit and count > MAX_IMPLIED_COUNT:
            problem = too_long_problem(main.rate, count, OPTIONS)
            raise Refused(f"the search can't go on: {problem}")

    def try_value(self, value: str, first_us: int = 0, *, confirm: bool = False) -> Steps[bool]:
        """Tries a value, records its trial, and returns whether the value passed.

        If the value has been tried before, its run is repeated only if a longer load is needed.

        ``confirm`` demands a long load. ``first_us`` is the length of the first load in a search by
        prediction; 0 means the shortest length that can confirm a rate.
        """
        point = self.point(value)
        scenario = self.scenario(point)
        load = steady_load(scenario, self.path)
        trial = self.latest.get(value)
        if (
            trial is None
            and load is not None
            and (overload := (yield from self._probe(value, load)))
        ):
            self.latest[value] = overload
            return False
        if trial is None:
            # The first run checks only the limit.
            if load is None:  # No workload has a rate.
                row = yield partial(measure, scenario, point, None)
            elif self.uses_prediction:
                row = yield from self.run_load(load.lasting(first_us or load.confirming_us), value)
            else:
                row = yield from self.run_load(load, value)
            failure = "" if self.limit.holds(row) else "limit"
            trial = Trial(value=value, failure=failure, row=row, written_us=None)
        if load is not None and not self.is_burst:
            trial = yield from self._lengthen_trial(trial, load, confirm=confirm)
            if confirm and not trial.failure:
                trial = yield from self._confirm_as_written(trial, load)
        self.latest[value] = trial
        return not trial.failure

    def _probe(self, value: str, load: SteadyLoad) -> Steps[Trial | None]:
        """Returns a failed trial if the beginning of a long load is enough to rule out a rate."""
        probe = probe_of(load) if load.varied_per_hour and not self.is_burst else None
        while probe is not None:
            row = yield from self.run_load(probe, value)
            # A lasting fault may also relieve the network a little, which a probe doesn't show.
            if _is_behind(row, probe) and (not load.scenario.faults or _is_deep_overload(row)):
                return Trial(
                    value=value,
                    failure="backlog",
                    row=row,
                    written_us=load.length_us,
                    is_behind=True,
                )
            needed_us = _length_needed_us(row, probe)
            probe = probe_of(load, needed_us) if needed_us > probe.length_us else None
        return None

    def _confirm_as_written(self, trial: Trial, load: SteadyLoad) -> Steps[Trial]:
        """Returns the passed ``trial``, or a failed one if the scenario's own load misses the
        limit. Only a prediction needs this run, since any other trial begins with it."""
        if not self.uses_prediction or trial.row.load_us == load.length_us or is_uniform(load):
            return trial
        row = yield from self.run_load(load, trial.value)
        return trial if self.limit.holds(row) else replace(trial, failure="limit", row=row)

    def try_short_load(self, value: str) -> Steps[bool]:
        """Records a rate's trial in a short load, and returns whether it passed provisionally."""
        load = self.load_at(value)
        short = probe_of(load) or load.lasting(load.short_us)
        row = yield from self.run_load(short, value)
        failure = "" if self.limit.holds(row) else "limit"
        # A short load can't decide these two cases, so they get a full trial.
        metric = self.limit.metric
        lenient = replace(self.limit, metric=LOWER_PERCENTILE_OF.get(metric, metric))
        if _is_behind(row, load) or (failure and lenient.holds(row)):
            return (yield from self.try_value(value))
        self.latest[value] = Trial(value=value, failure=failure, row=row, written_us=load.length_us)
        return not failure

    def _lengthen_trial(self, trial: Trial, load: SteadyLoad, *, confirm: bool) -> Steps[Trial]:
        """Repeats a trial with longer loads until it is clear whether the network keeps up.

        For example, a load of 10 s meets the limit, but is too short to show a trend in the
        backlog. Its run says that 40 s may suffice, so the trial is repeated with 40 s.
        """
        row, failure = trial.row, trial.failure
        length_us = row.load_us or load.length_us
        min_length_us = load.long_us if confirm else load.short_us
        if self.uses_prediction:
            min_length_us = load.confirming_us
        if confirm and load.varied_per_hour and self._may_collapse(load):
            min_length_us = max(min_length_us, COLLAPSE_LENGTHENING * load.confirming_us)
        if confirm and _is_saturated(row) and not any(t.failure for t in self.latest.values()):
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
            row = yield from self.run_load(longer, trial.value)
            if not self.limit.holds(row, is_lengthened=True):
                failure = "limit"
        is_behind = _is_behind(row, load)
        if self.limit.metric in LOAD_PERCENTILES.values():  # Such a limit covers every load.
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

    def _may_collapse(self, load: SteadyLoad) -> bool:
        """Whether an earlier trial suggests that the network could collapse under ``load``.

        For example, the rate is 1000/s, and a trial at 1200/s served only 800/s. Once such a
        network is behind, it never catches up at 1000/s.
        """
        rate = load.workloads[load.main].rate
        for trial in self.latest.values():
            if not (trial.failure and trial.row.is_growing and trial.past_faults):
                continue
            for outcome in trial.row.loads:
                is_mild = outcome.offered_per_hour <= DEEP_OVERLOAD * rate
                is_collapse = (outcome.served_per_hour or 0) < (1 - MAX_BACKLOG_DEDUCTION) * rate
                if outcome.workload == load.main and is_mild and is_collapse:
                    return True
        return False

    def test_bottleneck(self, search: Bisection) -> Steps[None]:
        """Verifies by further runs what limits the network at the lowest value that failed, and
        stores that bottleneck in the value's trial."""
        failed = next((trial for trial in self.in_order(search) if trial.failure), None)
        load = failed.row.load if failed else None
        # The test needs a run that may have fallen behind, and not just because of a recent fault.
        if failed is None or load is None or load.keeps_up or not failed.past_faults:
            return
        if failed is self._bottleneck_trial:
            return
        if tested := (yield partial(bottleneck_by_trial, self.scenario(failed.row.settings), load)):
            failed = replace(failed, row=replace(failed.row, bottleneck=tested))
        self._bottleneck_trial = self.latest[failed.value] = failed


def _is_behind(row: RunRow, load: SteadyLoad) -> bool:
    # ``keeps_up`` is None if the run left that unclear.
    return any(
        served.keeps_up is False for served in row.loads if served.workload in load.workloads
    )


def _is_deep_overload(row: RunRow) -> bool:
    load = row.load
    return load is not None and load.offered_per_hour > DEEP_OVERLOAD * (load.served_per_hour or 0)


def _is_saturated(row: RunRow) -> bool:
    busiest = row.bottleneck.busiest
    return busiest is not None and busiest.busy_ppm >= SATURATED_PPM


def _length_needed_us(row: RunRow, load: SteadyLoad) -> int:
    """Returns a length that may show whether the network keeps up; 0 if the run has shown it."""
    wanted_us = (served.needs_us or 0 for served in row.loads if served.workload in load.workloads)
    return max(wanted_us, default=0)
