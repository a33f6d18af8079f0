"""Finds the highest load that a network sustains, for ``run --limit`` and ``chainsim.capacity``.

The search varies one setting, such as a rate, until a *limit*, such as a bound on latency, just
holds. A *trial* is a run with one value, and a ``Point`` holds its setting. Each seed is searched
separately; this module runs those searches, and words their conclusion.

A value passes only if the network also keeps up, so that no backlog grows. Unless a *burst* is
asked for, a trial's load may be made longer than the scenario says to find that out. Some networks
serve less once they are behind. The result is then lowered as a precaution, the *safety margin*.
"""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Executor, Future, wait
from decimal import Decimal
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.api.results import Variation
from chainsim.explore.sweep.executors import OnFallback, require_importable, workers
from chainsim.studies.planning.capacity.bisection import Bisection
from chainsim.studies.planning.capacity.limit import ContractLimit, Limit, parse_limit
from chainsim.studies.planning.capacity.search import Capacity as OneSeed
from chainsim.studies.planning.capacity.search import CapacitySearch
from chainsim.studies.planning.capacity.trials import Steps, Trial, Trials
from chainsim.studies.planning.variation import Point
from chainsim.studies.stress.runs import seeded
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.stopping import POLL_S, Abandoned, checkpoint, is_interrupted, time_limit
from chainsim.support.text.quantities import format_rate, long_duration, rounded_us, seconds
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.syntax.overrides import setting_of
from scenarios.tables.metric_text import show_figure_value
from scenarios.tables.metrics import METRICS


class SearchInterrupted(KeyboardInterrupt):
    """Ctrl-C interrupted a capacity search; ``so_far`` has the bounds that it had found."""

    def __init__(self, so_far: Capacity) -> None:
        super().__init__(so_far.verdict)
        self.so_far: Final = so_far


def search_capacity(
    load: Callable[[int | None, Point], Scenario],
    path: str,
    ends: tuple[str, str],
    limits: Sequence[str],
    *,
    seeds: int,
    jobs: int,
    burst: bool,
    has_size_limit: bool = False,
    limit_s: float | None = None,
    progress: Callable[[str], None] = lambda _line: None,
    on_fallback: OnFallback = None,
) -> Capacity:
    """Finds the highest value of the setting ``path``, between ``ends``, that meets ``limits``.

    ``load`` loads for ``Purpose.SEARCH``, with a seed (None: the scenario's own) and a point. After
    ``limit_s`` seconds, the result has only the bounds so far. The safety margin may put the result
    below the lower end. With ``has_size_limit``, it refuses to run a load of over a million
    requests. Raises ``Refused`` or ``SearchInterrupted``.
    """
    try:
        number = Bisection(*ends).number
    except ValueError as error:
        raise Refused(str(error)) from None
    first, _ = (load(None, (setting_of(path, end),)) for end in ends)  # validates both ends
    try:
        bound = parse_limit(limits[-1], *limits[:-1], scenario=first)
    except ValueError as error:
        raise Refused(str(error)) from None
    jobs = min(jobs, seeds)
    require_importable([first], jobs)

    def load_and_say(seed: int, point: Point) -> Scenario:
        progress(f"seed {seed}: {point[0].text}")
        return load(seed, point)

    searches: dict[int, CapacitySearch] = {}
    for scenario in seeded(first, seeds):
        load_seed = partial(load_and_say, scenario.seed)
        trials = Trials(load_seed, path, bound, burst=burst, has_size_limit=has_size_limit)
        searches[scenario.seed] = CapacitySearch(trials)
    capacity_from = partial(Capacity, path, bound, number=number, has_faults=bool(first.faults))
    finished: dict[int, OneSeed] = {}
    try:
        with time_limit(limit_s), workers(jobs, on_fallback=on_fallback) as (executor, _):
            for result in _run_seed_searches(
                executor, [seed_search.steps(Bisection(*ends)) for seed_search in searches.values()]
            ):
                finished[result.seed] = result
    except (KeyboardInterrupt, Abandoned) as error:
        # Ctrl-C or the time limit ended the search: report the bounds found so far.
        is_timed_out = isinstance(error, Abandoned) and not is_interrupted()
        so_far = [
            finished.get(seed) or seed_search.so_far(Bisection(*ends), seed)
            for seed, seed_search in searches.items()
        ]
        if not any(seed_result.trials for seed_result in so_far):
            if is_timed_out:
                raise Refused("the time was up before a value was decided; allow more") from None
            raise
        if is_timed_out:
            return capacity_from(so_far, is_timed_out=True)
        raise SearchInterrupted(capacity_from(so_far)) from None
    return capacity_from([finished[seed] for seed in searches])


def _run_seed_searches(executor: Executor, searches: Sequence[Steps[OneSeed]]) -> Iterator[OneSeed]:
    """Runs all seeds' searches on ``executor``, and yields the result of each.

    A search is a generator that yields a task to run, and is sent that task's result.
    """
    running: dict[Future[object], Steps[OneSeed]] = {}
    for steps in searches:
        running[executor.submit(next(steps))] = steps
    while running:
        while not wait(running, POLL_S, FIRST_COMPLETED).done:
            checkpoint()  # raises after Ctrl-C or the time limit
        future = next(candidate for candidate in running if candidate.done())
        steps = running.pop(future)
        try:
            task = steps.send(future.result())
        except StopIteration as end:
            yield end.value
        else:
            checkpoint()
            running[executor.submit(task)] = steps


class Capacity(Variation):
    """The result of a capacity search over several seeds; the lowest capacity is reported. As with
    ``run --limit``, it fails if no value passes, or after an unexpected violation of safety."""

    def __init__(
        self,
        path: str,
        limit: Limit,
        seeds: Sequence[OneSeed],
        number: Callable[[str], Decimal],
        *,
        has_faults: bool,
        is_timed_out: bool = False,
    ) -> None:
        """``number`` converts a value of the setting ``path`` for comparisons."""
        self.path: Final = path
        self.limit: Final = limit
        self.seeds: Final = seeds
        self._has_faults: Final = has_faults
        self._ranked: Final = sorted(
            seeds, key=lambda seed: number(seed.passed.value) if seed.passed else Decimal(-1)
        )
        self.lowest: Final = self._ranked[0]
        trials = (_with_limit(trial, limit) for seed in seeds for trial in seed.trials)
        self.trials: Final = sorted(trials, key=lambda trial: number(trial.value))
        self.is_finished: Final = all(seed.is_finished for seed in seeds)
        self.passed: Final = self.lowest.passed
        lowest_failure = next((trial for trial in self.trials if trial.failure), None)
        self.failed: Final = self.lowest.failed if self.is_finished else lowest_failure
        self.holds_up_to: Final = self.passed.value if self.passed and self.is_finished else None
        """The capacity, such as ``"152/s"``; None if the low end fails or the search was cut."""
        self.fails_at: Final = self.failed.value if self.failed else None
        """The lowest value that failed; None if none did."""
        rows = [trial.row for trial in self.trials]
        super().__init__(rows, {trial.row.settings[0]: trial.value for trial in self.trials})
        self.table["failure"] = [trial.failure for trial in self.trials]
        unsafe = [row for row in rows if row.exit_code == ExitCode.SAFETY]
        self.failures = tuple(f"{row.title}: {line}" for row in unsafe for line in row.failures)
        self.exit_code = ExitCode.OK
        if unsafe:
            self.exit_code = ExitCode.SAFETY
        elif self.passed is None:
            self.exit_code = ExitCode.EXPECTATION
            if self.failed is not None:
                self.failures = (f"{self.failed.row.title}: {self._reason(self.failed)}",)
        self.verdict = self._conclusion()
        if not self.is_finished:
            self.exit_code = self.exit_code if is_timed_out else ExitCode.INTERRUPTED
            cause = "the time is up" if is_timed_out else "interrupted"
            self.verdict = f"{cause}: {self._bounds()}"
        self.details: Final = tuple(self._detail_lines())
        """(label, text) lines on the evidence, the bottleneck and the spread between seeds."""

    def _conclusion(self) -> str:
        if self.passed is None:
            row = self.failed.row if self.failed else None
            if row and row.verdict == "unmet" and self.limit.first_missed(row) is None:
                return f"a step or an expectation fails even at {self.fails_at}"
            return f"{self.limit} doesn't hold even at {self.fails_at}"
        value = self.passed.value
        # ``written_us`` is set if the backlog was judged, over a load of the length ``load_us``.
        if self.passed.written_us and self.passed.row.load_us:
            value += f" (confirmed for {long_duration(self.passed.row.load_us)})"
        if self.failed is None:
            return f"{self.limit} still holds at {value}"
        holds = f"{self.limit} holds up to {self.path} = {value}"
        return f"{holds}, and no longer at {self.fails_at}"

    def _bounds(self) -> str:
        passed = f"{self.passed.value if self.passed else 'no value'} has passed"
        if len(self.seeds) > 1:
            passed += " with every seed"
        failed = f"{self.fails_at} has failed" if self.failed else "none has failed"
        return f"for {self.limit}, {passed} and {failed} so far"

    def _detail_lines(self) -> Iterator[tuple[str, str]]:
        """Yields the (label, text) lines of ``details``."""
        passed, failed = self.passed, self.failed
        if passed is not None:
            margin = "; includes a safety margin" if self.lowest.has_margin else ""
            if served := self.lowest.collapses_to:
                margin = f", but may never catch up once behind: an overload served about {served}"
            yield f"at {passed.value}", _passed_trial_text(passed) + margin
        if failed is not None:
            yield f"at {failed.value}", self._reason(failed)
        if not self.is_finished:
            yield "unconfirmed", "a value that has passed can still fail a longer run"
            return
        if overloaded := self.lowest.overloaded:
            measured = f"once behind, the network served about {overloaded}"
            if (row := self.lowest.overload) is not None and row.backlog is not None:
                run = f"{row.settings[0].value} for {long_duration(row.load_us or 0)}"
                growth = format_rate(row.backlog.growth_per_hour)
                measured = f"at {run}, the backlog grew by {growth}"
            caution = f"as a precaution the search counts only rates up to {overloaded}"
            why = "higher ones passed, but may not catch up once behind"
            yield "overload", f"{measured}, so {caution}; {why}"
        if passed is not None or (failed is not None and failed.row.works):
            # A network that failed outright has no bottleneck; its full queues are only a symptom.
            bottleneck = self.lowest.bottleneck
            yield "bottleneck" if bottleneck.relief else "measured", bottleneck.description
        if self._has_faults:
            yield (
                "faults",
                f"included; --set {shell.quote('faults=[]')} gives the result without them",
            )
        yield "seeds", self._spread()

    def _reason(self, trial: Trial) -> str:
        """Says why a trial failed."""
        row = trial.row
        is_lengthened = row.load_us != trial.written_us
        limit = self.limit.first_missed(row, is_lengthened=is_lengthened)
        if not row.works or (row.verdict == "unmet" and limit is None):
            return "; ".join((f"the verdict is {row.verdict}", *row.failures[:1]))
        limit = limit or self.limit.first_missed(row) or self.limit
        metric = limit.metric
        if trial.failure == "backlog":
            reason = "the network falls behind" if trial.is_behind else "latency has not settled"
        elif isinstance(limit, ContractLimit):
            reason = f"{metric}: {limit.compare(row)[1]}"
        elif metric not in row.metrics:
            reason = f"the run did not measure {metric}"
        else:
            value = row.metrics[metric]
            is_time = METRICS[metric].unit == "duration"
            # Round a duration only if it can still be told apart from the limit.
            is_clear = is_time and rounded_us(value) != rounded_us(limit.bound)
            text = seconds(value) if is_clear else show_figure_value(metric, value)
            reason = f"{metric} is {'over ' if metric in row.rising else ''}{text}"
        return reason + (f" in {long_duration(row.load_us)} of load" if row.load_us else "")

    def _spread(self) -> str:
        if len(self.seeds) == 1:
            return f"only seed {self.lowest.seed}; --seeds 5 shows the spread"
        low, *_, high = (seed.passed.value if seed.passed else "none" for seed in self._ranked)
        if low == high:
            return f"the same result with all {len(self.seeds)}"
        return f"{low} to {high} with {len(self.seeds)} seeds; the lowest counts"


def _with_limit(trial: Trial, limit: Limit) -> Trial:
    """The trial, whose row also names the figures of the search's limit."""
    limited = dict.fromkeys((*limit.figures, *trial.row.limited))
    return replace(trial, row=replace(trial.row, limited=tuple(limited)))


def _passed_trial_text(trial: Trial) -> str:
    """Says what a passed trial shows, to qualify the reported capacity."""
    written_us, load_us = trial.written_us, trial.row.load_us
    if load_us is None:
        return "run as written: no workload has a rate to sustain"
    if written_us is None:
        return f"a burst of {long_duration(load_us)}; the network may not sustain it"
    return "the network keeps up"
