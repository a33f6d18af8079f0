"""Builds a scenario for each combination of varied settings, and chooses the ranking figure.

``run --vary`` and ``stress`` both use this. A combination is a ``Point``: a tuple of settings, such
as ``faults[0].node=v1`` and ``faults[0].at=10:00``. A *range*, such as ``every:party``, is one
value that stands for many, and makes the variation a stress test. The *market* of a combination is
its scenario without faults. A *figure* is a measured result, such as the value that failed. An
outage takes down one *target*, such as a bank, at a *start* time.
"""

import re
from collections import ChainMap
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from itertools import product, starmap
from typing import Final

from chainsim.runs.follow_ups.needs import for_figures
from chainsim.studies.planning.variation import (
    Point,
    RunRow,
    require_small_grid,
    setting_combinations,
)
from chainsim.studies.stress.outages.planned import CITY, PlannedOutage
from chainsim.studies.stress.outages.ranges import expanded, is_range
from chainsim.studies.stress.outages.untried import Gap, untried_starts
from chainsim.studies.stress.ranking import BY_MONEY, BY_WAIT
from chainsim.studies.stress.screening.refusals import screening_obstacle
from chainsim.support.change_options import as_options
from chainsim.support.exit_codes import Refused
from chainsim.support.text.quantities import long_duration, plural
from chainsim.users_protocols.external.commands import exec_flag
from scenarios.faults.base import Fault
from scenarios.loading.converting.moved_outages import with_moved_outages
from scenarios.market.genesis import has_assets
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.syntax.changes import Changes
from scenarios.syntax.overrides import quote_override, setting_of
from scenarios.tables.metric_text import figure_named
from scenarios.tables.metrics import MONEY_FIGURES
from scenarios.values.units import MINUTE_US

Varied = Sequence[tuple[str, Sequence[str]]]
"""The path and the values of each varied setting."""

LONG_MINUTES: Final = 5
"""The estimated duration from which ``long_run_warning`` warns."""
TRANSACTION_US: Final = 600
"""Estimated CPU time of one transaction on one validator, from the manual's benchmarks."""

_NOT_OF_THE_MARKET: Final = re.compile(r"(faults|expect)\b.*", re.DOTALL)
"""Matches the settings of faults and expectations, which don't change the run without faults."""
WITH_BASELINE: Final = setting_of("expect.beside", "undisturbed")
"""The setting that compares a run with the same run without faults."""
WITHOUT_FAULTS: Final = (setting_of("faults", "[]"), setting_of("expect", "{}"))
"""The overrides for loading a scenario only to expand its ranges. Its faults must be left out,
since they are incomplete until the ranges supply their target and start."""
_LONG_CRASH: Final = 'faults=[{kind="crash",for="2h"}]'
NEEDS_FAULT: Final = (
    "A stress test moves a fault that has `for`, and no `until` or `when`. To replace the "
    f"scenario's faults with one, add --set {quote_override(_LONG_CRASH)}, and vary both "
    'faults[0].node and faults[0].at. The kind "isolate" cuts the target off the network.'
)


class Variants:
    """The validated scenario of each combination of settings."""

    def __init__(
        self,
        load: Callable[[Point], Scenario],
        varied: Varied,
        rank: str | None = None,
        *,
        outages: Sequence[PlannedOutage] = (),
        reloads: bool = True,
        on_size: Callable[[Variants], None] = lambda _variants: None,
        progress: Callable[[int, int], None] = lambda _done, _total: None,
    ) -> None:
        """Load and validate all scenarios. Raises ``Refused``.

        :param load: applies overrides to the user's scenario.

        :param outages: the outages of ``chainsim stress``, which take the place of ``varied``.

        :param reloads: if False, a variant that only moves an outage is copied from a loaded one.

        :param on_size: called as soon as the number of points is known, since loading all their
            scenarios may take minutes.

        :param progress: called with the numbers of loaded and of all scenarios.
        """
        self._has_ranges: Final = any(
            is_range(path, text) for path, texts in varied for text in texts
        )
        self.is_grid: Final = bool(outages)
        self.is_stress_test: Final = bool(outages) or self._has_ranges
        self._load: Final = load
        self._reloads: Final = reloads
        self.outages: Final = {outage.point(): outage for outage in outages}
        """The outage of each combination, if they were given as such."""
        points = list(
            self.outages
            or (_points(load, varied) if self._has_ranges else setting_combinations(varied))
        )
        first = self._load_first(load, (*points[0], *self._sites(points[0])))
        if rank is not None:
            rank = require_figure("--rank", rank, first)
        default = BY_MONEY if has_assets(first) else BY_WAIT
        self.figure: Final = rank or (default if self.is_stress_test else None)
        """The figure by which the runs are ranked; None if they keep their order."""
        compares = self.is_stress_test or "baseline" in for_figures([rank or ""])
        self._implied: Final = (WITH_BASELINE,) if compares and not first.expect.beside else ()
        if self._implied:
            first = load((*points[0], *self._sites(points[0]), *self._implied))
        self.scenarios: Final = {points[0]: first}
        self.points: Final = points
        """The combinations in the user's order, in which one may occur twice."""
        on_size(self)
        self._loaded: Final = {(_loading_key(points[0]), self._sites(points[0])): first}
        for point in points[1:]:
            progress(len(self.scenarios), len(points))
            self._build(point)

    def add(self, outage: PlannedOutage) -> Point:
        """Build the scenario of a further outage, and return its overrides."""
        point = outage.point()
        if point not in self.scenarios:
            self.outages[point] = outage
            self._build(point)
        return point

    def _build(self, point: Point) -> None:
        """Build and store a point's scenario. Loading is slow, so unless ``reloads`` is set, copy a
        loaded scenario of the same market and only move its outage."""
        settings = market_settings(point)
        sites = self._sites(point)
        key = _loading_key(point), sites
        similar = None if self._reloads else self._loaded.get(key)
        moved = similar and with_moved_outages(
            similar, [override for override in point if override not in settings]
        )
        self.scenarios[point] = moved or self._load((*point, *sites, *self._implied))
        self._loaded.setdefault(key, self.scenarios[point])

    def _sites(self, point: Point) -> Point:
        """The extra override, if any, that takes the target's standby sites down with it.

        It is not part of the point, since all points must override the same settings.
        """
        return self.outages[point].sites if point in self.outages else ()

    def _load_first(self, load: Callable[[Point], Scenario], point: Point) -> Scenario:
        """Load the first scenario. If that fails with ranges, explain which fault they need."""
        try:
            return load(point)
        except Refused as error:
            raise Refused(f"{error}\n{NEEDS_FAULT}") if self._has_ranges else error from None

    @property
    def fixed_faults(self) -> int:
        """The number of faults that no setting varies, if another fault is varied."""
        paths = {setting.path.partition(".")[0] for setting in self.points[0]}
        count = len(self.scenarios[self.points[0]].faults)
        varied = sum(f"faults[{index}]" in paths for index in range(count))
        return count - varied if varied else 0

    @property
    def untried(self) -> dict[Gap, datetime]:
        """Suggests costly start times that the user's ranges leave out, such as that of an outage
        which ends just as the market closes. There is one for each kind of omission (``Gap``)."""
        if self.is_grid:  # ``chainsim stress`` chooses its own starts, which include these
            return {}
        markets: dict[Point, tuple[Scenario, list[Fault]]] = {}
        for point, scenario in self.scenarios.items():
            paths = {setting.path for setting in point}
            _, outages = markets.setdefault(market_settings(point), (scenario, []))
            outages += (
                fault
                for index, fault in enumerate(scenario.faults)
                if f"faults[{index}].at" in paths
            )
        # If several markets have the same kind of gap, the first market's start is reported.
        return dict(ChainMap(*starmap(untried_starts, markets.values())))

    def long_run_warning(self, seeds: int, jobs: int, *, may_screen: bool = True) -> str:
        """A warning if the transactions of a stress test take long to run in full; else empty."""
        first, runs = self.scenarios[self.points[0]], len(self.points) * seeds
        count = len(plan_of(first)) if self.is_stress_test else 0
        minutes = runs * count * len(first.validators) * TRANSACTION_US // jobs // MINUTE_US
        if minutes < LONG_MINUTES:
            return ""
        text = (
            f"{plural(runs, 'full run')} of {count:,} transactions may take "
            f"{long_duration(minutes * MINUTE_US)} or more"
        )
        if not may_screen or self.figure not in MONEY_FIGURES or screening_obstacle(first):
            return text
        return f"{text}; --screen (screen=True in Python) runs only the worst in full"

    def command(
        self, start: str, changes_for: Callable[[Point], Changes], row: RunRow, *, seeded: bool
    ) -> str:
        """The command line that repeats one run. ``start`` ends with the scenario's name, and
        ``changes_for`` gives all the changes of a combination's run."""
        implied = (*self._sites(row.settings), *self._implied)
        changes = changes_for(row.settings).with_settings(implied)
        words = " ".join((start, *as_options(changes), *([f"--seed {row.seed}"] if seeded else [])))
        return words + exec_flag(self.scenarios[row.settings].consensus.protocol)


def business_of(market: Scenario) -> list[tuple[int, bytes]]:
    """The time and the encoded transaction of each planned step, except the routine that opens a
    day and fixes its exchange rates."""
    routine = ("DAY_OPEN", "FX_FIX")
    return [(step.at_us, step.operation) for step in plan_of(market) if step.type not in routine]


def market_settings(point: Point) -> Point:
    """The overrides of a combination that also change the run without faults."""
    return tuple(setting for setting in point if not _NOT_OF_THE_MARKET.fullmatch(setting.path))


def _loading_key(point: Point) -> tuple[Point, bool]:
    """A key that is equal for the combinations that can share one loaded scenario.

    The first combination that selects a city is loaded separately, since only loading gives the
    warnings about cities.
    """
    return market_settings(point), any(CITY in setting.value for setting in point)


def require_figure(option: str, text: str, scenario: Scenario) -> str:
    """The name of the figure ``text``. Raises ``Refused`` unless it can rank a scenario's runs."""
    try:
        name = figure_named(text)
    except ValueError as error:
        raise Refused(f"{option}: {error}") from None
    if name in MONEY_FIGURES and not has_assets(scenario):
        raise Refused(f"{option}: {scenario.name} has no assets; try {option} {BY_WAIT}")
    return name


def _points(load: Callable[[Point], Scenario], varied: Varied) -> Iterator[Point]:
    """Yield all combinations, with their ranges expanded.

    A setting of the market, such as the number of validators, may change what a range stands for.
    So the ranges are expanded again for each combination of those settings.
    """
    others = [(path, values) for path, values in varied if not _NOT_OF_THE_MARKET.fullmatch(path)]
    require_small_grid(len(values) for _, values in others)
    count = 0
    for chosen in product(*(values for _, values in others)):
        fixed = dict(zip((path for path, _ in others), chosen, strict=True))
        base = load((*starmap(setting_of, fixed.items()), *WITHOUT_FAULTS))
        points = setting_combinations(
            [
                (path, [fixed[path]] if path in fixed else expanded(path, values, base))
                for path, values in varied
            ]
        )
        require_small_grid([count := count + len(points)])
        yield from points
