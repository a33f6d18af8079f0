"""Measures a scenario under several settings (``run --vary``), and bisects a range of values.

    points = grid([("workload[0].rate", ("100/s", "200/s"))])
    row = measure(load("quick", points[0]), points[0])

Each run is that of ``chainsim run`` with the same ``--set``, and gives one ``RunRow``. Stress tests
use these rows too, some of them *screened*: estimated quickly from a run of the market without
consensus. A *steady load* is a workload with a rate, and a *capacity search* looks for the highest
rate that meets a limit. *Ledger nodes* are the validators and observers that keep the ledger.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from decimal import ROUND_HALF_EVEN, Context, Decimal
from itertools import product
from math import prod
from typing import Final, Literal

import msgspec

from chainsim.report.wording.outcome.complaints import complaints
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.steady_load import Backlog, Bottleneck, ServedLoad
from chainsim.results.values.summary import FaultLine
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import shared_baseline
from chainsim.runs.follow_ups.loads.bottleneck import (
    bottleneck_without_trial,
    by_trial,
    with_bottlenecks,
)
from chainsim.runs.follow_ups.loads.joint_load import SteadyLoad, steady_load
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.runs.follow_ups.needs import Needs, for_scenario
from chainsim.runs.schedule_run import ScheduledRun
from chainsim.runs.users_code.users_errors import attach_error_origin
from chainsim.studies.planning.money import Money, money_totals
from chainsim.studies.planning.usage import Meter
from chainsim.support.exit_codes import Refused
from chainsim.support.stopping import checkpoint, periodic_checkpoints
from chainsim.support.text.quantities import plural
from chainsim.trace.recorder import Recorder
from scenarios.loading.stage2_convert.limits import read_limit
from scenarios.schema import Scenario
from scenarios.syntax.overrides import parse_setting
from scenarios.tables.expect_spec import ExpectMetric
from scenarios.tables.metric_text import parse_limit_value, show_figure_value
from scenarios.tables.metrics import METRICS, MONEY_FIGURES

Point = tuple[str, ...]
"""One combination of overrides, such as ``("network.loss=0.05",)``."""

OF_TABLES: Final[Needs] = frozenset(("service", "overload"))
"""The follow-ups that a table of runs shows. A row finds its bottlenecks with its own meters."""
MAX_GRID: Final = 100_000
"""The maximum number of runs in a table of combinations and seeds."""
MAX_RUNS: Final = 16
"""Maximum number of values that a search tries, besides the two ends of the range."""
TOLERANCE: Final = Decimal("0.02")
"""A search ends when its interval is this small, relative to the upper bound."""
_QUANTITY: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*([^0-9.\s].*)?")
Verdict = Literal["holds", "not judged", "screened", "unmet", "STALLS", "UNSAFE"]
"""Outcome of a run's checks, expected or not, best first. ``unmet``: only an expectation fails.
``screened``: only the market ran, so nothing was checked."""


class RunRow(msgspec.Struct, frozen=True, kw_only=True):
    """The measurements of one run with one setting and seed. A screened run has only money."""

    point: Point
    """The varied settings, each as ``PATH=VALUE``."""
    seed: int
    """The run's seed."""
    exit_code: int | None = None
    """The run's exit code; 0 also for a failure that the scenario expects."""
    verdict: Verdict
    """``holds``, ``not judged``, ``screened``, ``unmet``, ``STALLS`` or ``UNSAFE``. It covers only
    checks and expectations, so read ``money`` too."""
    metrics: dict[str, int]
    """The figures by name; times are in microseconds, and rates per hour."""
    rising: frozenset[str]
    """Metrics that are only lower bounds, because requests were still pending at the end."""
    idle: tuple[str, ...]
    """Faults that had no effect, each with the reason."""
    offered_per_hour: int | None
    """The figure ``offered_rate``."""
    sent_per_hour: int | None
    """The figure ``sent_rate``."""
    final_per_hour: int | None
    """The figure ``final_rate``."""
    bytes_sent: int | None = None
    """Total traffic, including clients and observers."""
    agreement_messages: int | None = None
    """Messages between ledger nodes: proposals, votes, checkpoints, status and responses."""
    agreement_bytes: int | None = None
    """Total size of the messages between ledger nodes."""
    signatures: int | None = None
    """Signatures made by ledger nodes."""
    verifications: int | None = None
    """Signatures verified by ledger nodes."""
    load_us: int | None = None
    """The length of the steady load; None, like ``backlog``, if no workload has a rate."""
    backlog: Backlog | None = None
    """Whether the number of requests that are due but not final is ``growing``, and its
    ``growth_per_hour``."""
    bottleneck: Bottleneck = Bottleneck(resource="none", description="not measured")
    """The bottleneck of the steady load, if it fell behind. Otherwise the resources that were
    candidates for it in the second half of that load, or in the whole run if there is no load."""
    failures: tuple[str, ...] = ()
    """One line for each unexpected violation and each unmet expectation."""
    undecided: bool = False
    """Whether requests are open at the end, and liveness has no verdict."""
    at_most: dict[str, int] = {}
    """Upper bounds of the ``rising`` metrics, if the pending requests became final in the extra
    time for which the run went on after its end."""
    money: Money = Money()
    """What was due and what became of it. ``harms`` has any of ``failed``, ``late``, ``owed
    overnight``, ``changed``, ``open`` and ``after hours``, and ``text`` describes them. ``totals``
    has the count and the value of each asset's settlements by outcome. ``impacts`` and ``hold_ups``
    are what the faults cost, and ``total_harm`` is the harm from any cause. In an estimate,
    ``screening_path`` names the method: ``fast``, ``ordinary`` or ``fallback``."""
    estimate: Money | None = None
    """The result of the market alone, if this full run confirms a screened one."""
    halt_us: int = 0
    """The longest time for which the network served no one; an estimate in a screened run."""
    warnings: tuple[str, ...] = ()
    """Warnings that don't fail the run: a user's check has no verdict, an expectation is missed, or
    a replayed schedule names something that the protocol doesn't have."""
    loads: tuple[ServedLoad, ...] = ()
    """The outcome of each workload with a rate, including whether the network ``keeps_up``."""

    @property
    def load(self) -> ServedLoad | None:
        """The steady load that a varied setting belongs to, or else the first."""
        varied = {parse_setting(setting).path.partition(".")[0] for setting in self.point}
        varied_loads = [load for load in self.loads if f"workload[{load.workload}]" in varied]
        return next(iter(varied_loads or self.loads), None)

    @property
    def is_screened(self) -> bool:
        """Whether only the market ran, so that the row knows nothing of consensus and latencies."""
        return self.verdict == "screened"

    def figure(self, name: str, asset: str = "") -> Measured | None:
        """The figure with this name; None if it is unknown. A figure of money is that in ``asset``,
        by default the home currency."""
        if name in MONEY_FIGURES:
            return self.money.figure(name, asset)
        if name not in self.metrics:
            return None
        return Measured(name, self.metrics[name], name in self.rising, self.at_most.get(name))

    def value(self, name: str, asset: str = "") -> int | None:
        """The value of ``figure``; None if it is unknown."""
        figure = self.figure(name, asset)
        return None if figure is None else figure.value

    @property
    def title(self) -> str:
        """The run's settings and seed."""
        return ", ".join((*self.point, f"seed {self.seed}"))

    @property
    def varies_liquidity(self) -> bool:
        """Whether a varied setting changes the parties' cash or credit."""
        paths = (parse_setting(setting).path for setting in self.point)
        return any(path.endswith((".cash_scale", ".haircut")) for path in paths)

    @property
    def is_growing(self) -> bool:
        """Whether the backlog grew under the steady load."""
        return self.backlog is not None and self.backlog.growing

    @property
    def works(self) -> bool:
        """Whether the checks ran and found no safety or liveness violation, expected or not."""
        return self.verdict in ("holds", "unmet")


class Limit(msgspec.Struct, frozen=True):
    """A bound on a metric, which guides a search."""

    metric: str
    sign: str
    bound: int
    others: tuple[Limit, ...] = ()
    """Further limits that a run must meet too."""

    def __str__(self) -> str:
        own = f"{self.metric} {self.sign} {show_figure_value(self.metric, self.bound)}"
        return " and ".join((*map(str, self.others), own))

    @property
    def is_cumulative(self) -> bool:
        """Whether the limit bounds a running total, which any run exceeds if it is long enough."""
        is_count = METRICS[self.metric].unit == "count"
        return self.bound > 0 and (is_count or self.metric == "virtual_time")

    def first_missed(self, row: RunRow, *, is_lengthened: bool = False) -> Limit | None:
        """The limit that a run misses, or whose metric it lacks; None if there is none. Limits on
        running totals don't apply to a load that a search has lengthened."""
        for limit in (self, *self.others):
            figure = row.figure(limit.metric)
            is_met = figure is not None and figure.meets(limit.sign, limit.bound)
            if not (is_met or (is_lengthened and limit.is_cumulative)):
                return limit
        return None

    def holds(self, row: RunRow, *, is_lengthened: bool = False) -> bool:
        """Whether a run has no violation, fails no step or expectation, and misses no limit."""
        return (
            row.verdict == "holds" and self.first_missed(row, is_lengthened=is_lengthened) is None
        )


def parse_limit(text: str, *others: str) -> Limit:
    """Parses a limit such as ``finality_p99 <= 1s``, and any ``others`` that must hold with it.
    Raises ``ValueError``."""
    limit = ExpectMetric(**read_limit(text))
    metric, name = METRICS[limit.name], limit.name
    if metric.unit == "money":
        raise ValueError(f"{name} is an amount, which grows with the load; try mean_delay")
    bound = parse_limit_value(name, limit.value)
    if bound is None:
        raise ValueError(f'{name}: expected {metric.value}, got "{limit.value}"')
    return Limit(name, limit.op, bound, tuple(map(parse_limit, others)))


def require_small_grid(sizes: Iterable[int]) -> None:
    """Raise ``Refused`` if the product of ``sizes`` exceeds the maximum number of runs."""
    if (count := prod(sizes)) > MAX_GRID:
        raise Refused(f"--vary needs {count:,} runs, over the limit of {MAX_GRID:,}: vary less")


def setting_combinations(varied: Sequence[tuple[str, Sequence[str]]]) -> list[Point]:
    """Every combination of the settings' values as ``path=value``, the last varying fastest."""
    require_small_grid(len(values) for _, values in varied)
    named = [[f"{path}={value}" for value in values] for path, values in varied]
    return list(product(*named))


def measure(
    scenario: Scenario,
    point: Point,
    steady: SteadyLoad | None = None,
    progress: Callable[[object], None] = checkpoint,
    *,
    needs: Needs = OF_TABLES,
) -> RunRow:
    """Runs and measures a scenario to which the overrides in ``point`` are already applied.
    ``steady`` is the load of a capacity search, whose backlog and rates are measured. Without it,
    the backlog is that of the load that stops last, and rates cover the whole run. ``needs`` has
    the follow-ups beyond the scenario's own. Raises ``Abandoned`` after the deadline."""
    if scenario.schedule is not None:
        progress(None)
        return _row_of_schedule(scenario, point)
    with periodic_checkpoints(), attach_error_origin(scenario):
        run = MeteredRun(scenario, needs, steady)
        result = run.simulation.run(progress, baseline=shared_baseline)
    row = run.row(point, result)
    run.simulation.discard()
    return row


def bottleneck_by_trial(scenario: Scenario, load: ServedLoad) -> Bottleneck | None:
    """Finds a load's bottleneck by further test runs; None if it can't. Raises ``Abandoned``."""
    with periodic_checkpoints(), attach_error_origin(scenario):
        return by_trial(scenario, load, checkpoint)


def _row_of_schedule(scenario: Scenario, point: Point) -> RunRow:
    """Replays a scenario's schedule: a fixed list of deliveries and time-outs that runs without
    ledger and clients. So the row has no load, traffic or money."""
    run = ScheduledRun(scenario)
    if run.error is not None:
        raise run.error
    result = run.result(Recorder())
    steps, outcome = result.schedule, outcome_of(result)
    assert steps
    skipped = f"{steps.skipped:,} of {plural(steps.steps, 'step')} (skipped as impossible)"
    return RunRow(
        point=point,
        seed=scenario.seed,
        exit_code=int(result.exit_code),
        verdict=_verdict(outcome),
        metrics=result.metrics,
        rising=frozenset(),
        idle=(skipped,) if steps.skipped else (),
        offered_per_hour=None,
        sent_per_hour=None,
        final_per_hour=None,
        failures=tuple(complaints(result, scenario.expect)),
        warnings=result.warnings,
    )


class MeteredRun:
    """A simulation with the meters that its row needs. ``searched`` is the load under test, if the
    run is part of a capacity search."""

    def __init__(
        self, scenario: Scenario, needs: Needs, searched: SteadyLoad | None = None
    ) -> None:
        self._searched: Final = searched
        self._steady: Final = searched or steady_load(scenario)
        self._meter: Final = Meter(scenario)
        needs |= for_scenario(scenario)
        if searched is not None:  # A capacity search lengthens its loads itself.
            needs -= {"longer-load", "overload"}
        self.simulation: Final = build(scenario, self._meter.recorder, memoise=True, needs=needs)
        period = (0, scenario.duration) if self._steady is None else self._steady.second_half
        self._utilisation: Final = Utilisation(self.simulation, *period)

    def row(self, point: Point, result: RunResult) -> RunRow:
        """The row of the finished simulation."""
        scenario, meter, steady = self.simulation.scenario, self._meter, self._steady
        figures, outcome = result.measures.figures, outcome_of(result)
        metrics = result.metrics | (
            self._searched.rates(result.measures.tables) if self._searched else {}
        )
        ledger_links = list(product(meter.work, meter.work))
        halt = result.measures.tables.service.of_network.longest_outage()
        bottleneck = bottleneck_without_trial(self._utilisation)
        loads = result.measures.tables.loads
        # Pass on the bottleneck of the measured period, so that it isn't identified again.
        known = {(self._utilisation.since_us, self._utilisation.until_us): bottleneck}
        row = RunRow(
            point=point,
            seed=scenario.seed,
            exit_code=int(result.exit_code),
            verdict=_verdict(outcome),
            metrics=metrics,
            rising=frozenset(name for name, figure in figures.items() if figure.at_least),
            idle=tuple(_describe_idle_faults(result.measures.faults)),
            offered_per_hour=metrics.get("offered_rate"),
            sent_per_hour=metrics.get("sent_rate"),
            final_per_hour=metrics.get("final_rate"),
            bytes_sent=meter.bytes.total(),
            agreement_messages=sum(meter.messages[link] for link in ledger_links),
            agreement_bytes=sum(meter.bytes[link] for link in ledger_links),
            signatures=sum(work.signatures for work in meter.work.values()),
            verifications=sum(work.verifications for work in meter.work.values()),
            load_us=None if steady is None else steady.length_us,
            backlog=None if steady is None else steady.backlog(result.measures.tables.requests),
            bottleneck=bottleneck,
            failures=tuple(complaints(result, scenario.expect)),
            undecided=outcome.undecided,
            at_most={
                name: figure.at_most
                for name, figure in figures.items()
                if figure.at_most is not None
            },
            money=money_totals(result, Valuation(scenario, self.simulation.genesis)),
            halt_us=halt.length_us if halt else 0,
            loads=with_bottlenecks(scenario, loads, known, checkpoint, may_try=not self._searched),
        )
        # If an extra, longer run judged the load, report the bottleneck of that run too.
        if row.load and row.load.bottleneck:
            return msgspec.structs.replace(row, bottleneck=row.load.bottleneck)
        return row


def screened_row(point: Point, seed: int, money: Money, halt_us: int = 0) -> RunRow:
    """The row of a run of the market alone."""
    return RunRow(
        point=point,
        seed=seed,
        verdict="screened",
        metrics={},
        rising=frozenset(),
        idle=(),
        offered_per_hour=None,
        sent_per_hour=None,
        final_per_hour=None,
        money=money,
        halt_us=halt_us,
    )


def _verdict(outcome: Outcome) -> Verdict:
    if outcome.violated:
        return "UNSAFE" if "safety" in outcome.violated else "STALLS"
    if outcome.tone == "bad":
        return "unmet"
    # "stuck": some honest validator never decided again, so a fork could have gone unnoticed.
    return "holds" if outcome.judged and "stuck" not in outcome.concerns else "not judged"


def _describe_idle_faults(faults: Iterable[FaultLine]) -> Iterator[str]:
    """Describes each fault that had no effect, with the reason."""
    for fault in faults:
        if fault.no_effect:
            yield f"{' '.join((fault.kind, *fault.nodes))} ({fault.no_effect})"


class Search:
    """Bisects a range for the highest value that meets a limit, assuming that lower values do.

    >>> search = Search("100/s", "1600/s")
    >>> next(search.open()), search.record("400/s", True)
    ('400/s', None)
    """

    def __init__(self, low: str, high: str) -> None:
        """Raises ``ValueError`` unless ``low`` < ``high`` and both have the same unit."""
        low_parts, high_parts = _QUANTITY.fullmatch(low), _QUANTITY.fullmatch(high)
        if low_parts is None or high_parts is None or low_parts[2] != high_parts[2]:
            raise ValueError(
                f'expected two numbers of one unit, like "100/s..4000/s", got "{low}..{high}"'
            )
        self._low, self._high = Decimal(low_parts[1]), Decimal(high_parts[1])
        if self._low >= self._high:
            raise ValueError(f'expected the lower value first, got "{low}..{high}"')
        self._unit = low_parts[2] or ""
        is_share = (low, high) == ("0", "1")
        is_time = self._unit in ("s", "m", "h", "d")
        # Try only whole numbers, unless the ends have decimals, or are times or the shares 0 and 1.
        self._integral = not (is_share or is_time or "." in low_parts[1] + high_parts[1])
        self.tolerance = TOLERANCE
        self._runs = 0
        self._held = False
        """Whether the limit held for the value that was recorded last."""

    def open(self) -> Iterator[str]:
        """Yields the values to try; call ``record`` with each result before taking the next."""
        while self._runs < MAX_RUNS and self._high - self._low > self.tolerance * self._high:
            middle = self._midpoint()
            if not self._low < middle < self._high:
                return
            self._runs += 1
            yield self._format_value(middle)

    def descend(self, lowest: str, step: Decimal = TOLERANCE) -> Iterator[str]:
        """Yields values to retest more strictly: the best so far, then lower ones in doubling steps
        down to ``lowest``, until one passes. ``open`` can then continue the bisection."""
        floor, self._runs = self.number(lowest), 0
        while True:
            value = self._low
            yield self._format_value(value)
            if self._held or value <= floor:
                return
            while self._low >= value:
                self._low = max(floor, self._round_value(value * (1 - step)))
                step *= 2

    def reopen(self, value: str) -> None:
        """Makes ``descend`` start again from ``value``, which failed although a higher value had
        passed."""
        self._low = self._high = self.number(value)

    def below(self, value: str, share: Decimal = TOLERANCE) -> str:
        """``value`` reduced by the fraction ``share``, and rounded."""
        return self._format_value(self._round_value(self.number(value) * (1 - share)))

    def record(self, value: str, holds: bool) -> None:
        """Narrows the range, given whether the limit holds at ``value``."""
        number, self._held = self.number(value), holds
        if holds:
            self._low = number
        else:
            self._high = number

    def number(self, value: str) -> Decimal:
        """The numeric part of ``value``, without its unit."""
        match = _QUANTITY.fullmatch(value)
        assert match is not None
        return Decimal(match[1])

    @property
    def answer(self) -> tuple[str, str]:
        """The highest value that met the limit, and the lowest that didn't."""
        return self._format_value(self._low), self._format_value(self._high)

    def text(self, number: Decimal) -> str:
        """The value with this numeric part, rounded like those that the search tries."""
        return self._format_value(self._round_value(number))

    def _format_value(self, number: Decimal) -> str:
        return f"{number.normalize():f}{self._unit}"

    def _midpoint(self) -> Decimal:
        """The range's midpoint to three significant digits; geometric if the range is wide."""
        is_wide = self._low > 0 and self._high > 4 * self._low
        middle = (self._low * self._high).sqrt() if is_wide else (self._low + self._high) / 2
        return self._round_value(middle)

    def _round_value(self, number: Decimal) -> Decimal:
        number = Context(prec=3, rounding=ROUND_HALF_EVEN).plus(number)
        if self._unit == "/s" and number < 1 / TOLERANCE:  # whole numbers would be too coarse
            return round(number, 2)
        return number.to_integral_value() if self._integral else number
