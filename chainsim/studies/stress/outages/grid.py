"""Plans the *grid* of outages that ``chainsim stress`` runs: every target at every start time.

A *target* is what goes down, such as a city or a bank. The user's ``--vary`` settings repeat the
grid. Some of them choose the *day* whose business is tested. The others are *remedies*, such as a
later close of business, which the test compares.

A *case* is one remedy on one day, and its *market* is its scenario without faults. A ``Point`` is a
tuple of ``PATH=VALUE`` overrides. After the grid, a search for the worst outage tries further
starts, through ``OutageGrid.moved``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import combinations, product
from typing import Final

from msgspec.structs import replace

from chainsim.results.values.window import has_real_days
from chainsim.runs.baseline import BESIDE
from chainsim.studies.planning.variation import MAX_GRID, Point, grid
from chainsim.studies.stress.outages.key_times import (
    auction_times,
    between_closes,
    clear_of_close,
    closes,
    with_covering_starts,
)
from chainsim.studies.stress.outages.planned import DAY_PATH, PlannedOutage, Target
from chainsim.studies.stress.outages.ranges import EVERY, open_periods, starts_us
from chainsim.studies.stress.outages.targets import (
    PAIRED,
    default_entry_nodes,
    is_pairs,
    selectors_of,
    sole_leaders,
    untested_halves,
)
from chainsim.studies.stress.outages.variants import WITHOUT_FAULTS, Varied, business_of
from chainsim.support.exit_codes import Refused
from chainsim.support.text.moments import clock_of
from chainsim.support.text.quantities import long_duration
from scenarios.market.genesis import has_assets
from scenarios.places.cities import stated_cities
from scenarios.schema import Scenario
from scenarios.syntax.overrides import for_shell
from scenarios.values.units import MINUTE_US, UnitError, show_duration

Load = Callable[[Point], Scenario]

RECOVERY_US: Final = 30 * MINUTE_US
"""The time for which a run must go on after an outage. What still waits at the end of a run counts
as failed, so a run that ends too early would invent failures."""
_SHORT_CRASH: Final = 'faults=[{kind="crash",for="5s"}]'
OTHER_TESTS: Final = (
    f"Use run --vary instead, as in: --set {for_shell(_SHORT_CRASH)} "
    f"--vary {for_shell('faults[0].node=every:validator')} "
    f"--vary {for_shell('faults[0].at=every:10s')}"
)
SEVERAL_DAYS: Final = (
    "To compare the logs of several dates, vary calendar.start with them, as in --vary "
    "calendar.start=2027-03-15,2027-03-16, and write the scenario's times as durations, "
    'like "20h".'
)
TOO_MANY: Final = (
    f"this test would have more outages than the limit of {MAX_GRID:,}; raise --every, or choose "
    "fewer --targets"
)


def latest_start_us(duration_us: int, length_us: int) -> int:
    """The last start that leaves a run the time to recover."""
    return duration_us - length_us - RECOVERY_US


class OutageGrid:
    """The runs of one test. Raises ``Refused`` if the scenario or an option doesn't allow any."""

    def __init__(
        self, load: Load, varied: Varied, targets: Sequence[str], length_us: int, step_us: int
    ) -> None:
        """``load`` applies overrides to the user's scenario. No ``targets`` means the default."""
        self.length_us: Final = length_us
        self.overrides: Point = (
            f'faults=[{{kind="crash",for="{show_duration(length_us)}"}}]',
            "expect.sometimes=[]",
            BESIDE,
        )
        """The overrides that all runs have."""
        self.notes: Final[list[str]] = []
        """Sentences on the choices that were made for the user."""
        self.gaps: Final[list[str]] = []
        """Sentences on outages that were left out, which a reader of the findings must know."""
        self.has_pairs = False
        markets = {case: _market(load, case) for case in _combinations(varied)}

        days: dict[Point, list[Scenario]] = {}
        for case, market in markets.items():
            days.setdefault(case.day, []).append(market)
        starts = {
            day: self._shared_starts_us(day_markets, step_us) for day, day_markets in days.items()
        }
        last_of_grid_us = max(map(max, starts.values()))
        last_us = {case: self._last_business_us(market) for case, market in markets.items()}
        # Lengthen the runs so that every start of the later search fits. If that would change the
        # business in them, fit only the grid's starts, or else leave the runs as they are.
        self._markets: Final = (
            self._lengthened(load, markets, max(last_of_grid_us, *last_us.values()))
            or self._lengthened(load, markets, last_of_grid_us)
            or markets
        )

        self.outages: Final[list[PlannedOutage]] = []
        for case, market in self._markets.items():
            selectors = self._selectors(market, targets)
            times_us = self._fitting(market, starts[case.day], last_us[case])
            if len(self.outages) + len(selectors) * len(times_us) > MAX_GRID:
                raise Refused(TOO_MANY)
            moments = list(filter(None, map(clock_of(market).moment, times_us)))
            for selector, moment in product(selectors, moments):
                self.outages.append(replace(case, target=(selector,), starts=(moment,)))

    def moved(self, outage: PlannedOutage, start_us: int) -> PlannedOutage | None:
        """The same outage with another start; None if that is too late for its case's run."""
        # An outage must not end exactly at the close of business. Remedies are compared over the
        # same starts, so the start must avoid the close of every remedy.
        same_day = [market for case, market in self._markets.items() if case.day == outage.day]
        for market in same_day if len(same_day) > 1 else ():
            start_us = clear_of_close(market, start_us, self.length_us)
        market = self._markets[PlannedOutage(day=outage.day, remedy=outage.remedy)]
        moment = clock_of(market).moment(start_us)
        if moment is None or start_us > latest_start_us(market.duration, self.length_us):
            return None
        return replace(outage, starts=(moment,))

    def pairs(self, institutions: Sequence[Target]) -> list[PlannedOutage]:
        """Outages of two institutions at once, for each pair among the first ``PAIRED`` of
        ``institutions``, which are sorted with the most critical first."""
        known = set(self.outages)
        outages = []
        for one, other in combinations(institutions[:PAIRED], 2):
            for outage in self.outages:
                # Under some settings, one of the two doesn't exist.
                if outage.target == one and replace(outage, target=other) in known:
                    outages.append(replace(outage, target=one + other))
        return outages

    def _starts_us(self, market: Scenario, step_us: int) -> list[int]:
        """One market's regular starts, plus any that are needed to hit its auctions and closes."""
        try:
            regular = starts_us(EVERY + show_duration(step_us), market)
        except UnitError:
            raise Refused(f"{market.name} ends before its market opens; raise duration") from None
        except Refused:
            raise Refused(TOO_MANY) from None
        times = [*auction_times(market), *closes(market)]
        return with_covering_starts(regular, self.length_us, times)

    def _shared_starts_us(self, markets: Sequence[Scenario], step_us: int) -> list[int]:
        """The starts of one day. Remedies share them, to be compared over the same outages."""
        length_us = self.length_us
        starts_us = [at_us for market in markets for at_us in self._starts_us(market, step_us)]
        # Remedies may close at different times. No outage may end exactly at a close, and some must
        # end between two remedies' closes, where the later close makes a difference.
        if len(markets) > 1:
            for market in markets:
                starts_us = [clear_of_close(market, at_us, length_us) for at_us in starts_us]
                times = between_closes(markets[0], market, length_us)
                starts_us = with_covering_starts(starts_us, length_us, times)
            for market in markets:  # an added outage may end at a third setting's close
                starts_us = [clear_of_close(market, at_us, length_us) for at_us in starts_us]
        return sorted(set(starts_us))

    def _last_business_us(self, market: Scenario) -> int:
        """The time of the last business, which is the latest start that the search may try. It is
        0 if the run is long enough for any start in opening hours."""
        *_, (_, open_until_us) = open_periods(market, 0, market.duration)
        if open_until_us <= latest_start_us(market.duration, self.length_us):
            return 0
        return min(open_until_us, max((at_us for at_us, _ in business_of(market)), default=0))

    def _lengthened(
        self, load: Load, markets: Mapping[PlannedOutage, Scenario], last_start_us: int
    ) -> Mapping[PlannedOutage, Scenario] | None:
        """The markets, lengthened if needed so that an outage from ``last_start_us`` can end. None
        if a longer run would contain more transactions, which would change the test."""
        needed_us = last_start_us + self.length_us + RECOVERY_US
        durations_us = {market.duration for market in markets.values()}
        if len(durations_us) > 1 or min(durations_us) >= needed_us:
            return markets
        override = f"duration={show_duration(needed_us)}"
        with suppress(Refused):
            longer = {case: _market(load, case, override) for case in markets}
            if all(business_of(longer[case]) == business_of(markets[case]) for case in markets):
                self.overrides += (override,)
                extra = long_duration(needed_us - min(durations_us))
                self.notes.append(
                    f"Each run lasts {extra} longer, so that the last outage can end."
                )
                return longer
        return None

    def _fitting(self, market: Scenario, times_us: Sequence[int], last_us: int) -> list[int]:
        """The starts whose outage ends in time. ``last_us`` is the last that the search needs."""
        clock = clock_of(market)
        latest_us = latest_start_us(market.duration, self.length_us)
        fitting = [at_us for at_us in times_us if at_us <= latest_us]
        if not fitting:
            raise Refused(
                f"an outage of {long_duration(self.length_us)} would not end "
                f"{long_duration(RECOVERY_US)} before the run does, at "
                f"{clock.at(market.duration)}; "
                "shorten --for, or raise the scenario's duration"
            )
        if max(last_us, *times_us) > latest_us:
            self.gaps.append(
                f"Outages that start after {clock.at(latest_us)} were not tested, because the "
                "scenario ends too soon after them."
            )
        return fitting

    def _selectors(self, market: Scenario, words: Sequence[str]) -> list[str]:
        """The targets that the user's ``words`` name. The default is each city, each party, the
        nodes that relay parties' requests, and any validator that is the only allowed leader."""
        if not words:
            kinds = ["city", "party"]
            if not stated_cities(market):
                self.notes.append("The scenario states no city, so no city is tested.")
                kinds = ["party"]
            entry_nodes = default_entry_nodes(market, self._markets.values())
            leaders = sole_leaders(market, self._markets.values())
            return list(dict.fromkeys((*selectors_of(market, kinds), *entry_nodes, *leaders)))
        selectors = selectors_of(market, words)
        if any(is_pairs(market, word) for word in words):
            self.has_pairs = True
            # Pairs are formed from the institutions whose single outages do the most harm. So if
            # the user lists fewer than two institutions, test every party singly too.
            if sum(PlannedOutage(target=(selector,)).is_institution for selector in selectors) < 2:
                selectors = selectors_of(market, [*words, "party"])
        self.gaps.extend(untested_halves(market, words, selectors))
        return selectors


def _combinations(varied: Varied) -> Iterator[PlannedOutage]:
    """Yield each case, as an outage without target and start. Remedies are combined in all ways.
    The settings of the day, such as its date and its log, advance together instead."""
    days = [(path, values) for path, values in varied if DAY_PATH.fullmatch(path)]
    remedies = [setting for setting in varied if setting not in days]
    if len({len(values) for _, values in days}) > 1:
        paths = " and ".join(path for path, _ in days)
        raise Refused(f"--vary: {paths} choose the day together; give each one value for each day")
    columns = [[f"{path}={value}" for value in values] for path, values in days]
    for remedy, day in product(grid(remedies), list(zip(*columns, strict=True)) or [()]):
        yield PlannedOutage(remedy=remedy, day=day)


def _market(load: Load, case: PlannedOutage, *overrides: str) -> Scenario:
    try:
        market = load((*overrides, *case.settings, *WITHOUT_FAULTS))
    except Refused as error:
        raise Refused(f"{error}\n{SEVERAL_DAYS}") if case.day else error from None
    if not has_assets(market):
        raise Refused(f"{market.name} has no assets that an outage could hold up. {OTHER_TESTS}")
    if not has_real_days(market):
        problem = f'stress needs real days (calendar.day = "24h"), which {market.name} lacks'
        raise Refused(f"{problem}. {OTHER_TESTS}")
    return market
