"""Chooses the outages of ``chainsim stress``: every target at every start, under each setting."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import product
from typing import Final

from chainsim.exit_codes import Refused
from chainsim.planning.variation import Point, grid, require_small_grid
from chainsim.results.window import has_real_days
from chainsim.runs.baseline import BESIDE
from chainsim.stress_testing.outages.key_times import (
    auction_times,
    between_closes,
    clear_of_close,
    closes,
    with_covering_starts,
)
from chainsim.stress_testing.outages.points import DAY_PATH, roles_of
from chainsim.stress_testing.outages.ranges import EVERY, TARGETS, as_value, starts_us
from chainsim.stress_testing.outages.variants import MINUTE_US, WITHOUT_FAULTS, Varied
from chainsim.text.moments import clock_of
from chainsim.text.quantities import long_duration
from scenarios.cities import node_cities, party_cities, stated_cities
from scenarios.genesis import has_assets
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.units import UnitError, show_duration

Load = Callable[[Point], Scenario]

RECOVERY_US: Final = 30 * MINUTE_US
"""The time for which a run must go on after an outage. What still waits at the end of a run counts
as failed, so a run that ends too early would invent failures."""
OTHER_TESTS: Final = (
    'Use run --vary instead, as in: --set \'faults=[{kind="crash",for="5s"}]\' '
    "--vary 'faults[0].node=every:validator' --vary 'faults[0].at=every:10s'"
)
SEVERAL_DAYS: Final = (
    "To compare the logs of several dates, vary calendar.start with them, as in --vary "
    "calendar.start=2027-03-15,2027-03-16, and write the scenario's times as durations, "
    'like "20h".'
)


class OutageGrid:
    """The runs of one test. Raises ``Refused`` if the scenario or an option doesn't allow any."""

    def __init__(
        self, load: Load, varied: Varied, targets: Sequence[str], length_us: int, step_us: int
    ) -> None:
        """``load`` applies overrides to the user's scenario. No ``targets`` means the default."""
        self._length_us: Final = length_us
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
        markets = {point: _market(load, point) for point in _combinations(varied)}

        if step_us > length_us:
            self.gaps.append(
                "Times between the outages were not tested. "
                f"To cover them, use --every {show_duration(length_us)}."
            )

        days: dict[Point, list[Scenario]] = {}
        for point, market in markets.items():
            days.setdefault(roles_of(point).day, []).append(market)
        starts = {day: self._shared_starts_us(own, step_us) for day, own in days.items()}
        needed_us = max(map(max, starts.values())) + length_us + RECOVERY_US
        markets = self._lengthened(load, markets, needed_us)

        self.points: Final[list[Point]] = []
        for point, market in markets.items():
            nodes = self._targets(market, targets)
            times = self._fitting(market, starts[roles_of(point).day])
            outages = grid([("faults[0].node", nodes), ("faults[0].at", times)])
            self.points.extend(outage + point for outage in outages)
            require_small_grid([len(self.points)])

    def _starts_us(self, market: Scenario, step_us: int) -> list[int]:
        try:
            regular = starts_us(EVERY + show_duration(step_us), market)
        except UnitError:
            raise Refused(f"{market.name} ends before its market opens; raise duration") from None
        times = [*auction_times(market), *closes(market)]
        return with_covering_starts(regular, self._length_us, times)

    def _shared_starts_us(self, markets: Sequence[Scenario], step_us: int) -> list[int]:
        """The starts of one day. Remedies share them, to be compared over the same outages."""
        length_us = self._length_us
        starts_us = [at_us for market in markets for at_us in self._starts_us(market, step_us)]
        if len(markets) > 1:
            for market in markets:
                starts_us = [clear_of_close(market, at_us, length_us) for at_us in starts_us]
                times = between_closes(markets[0], market, length_us)
                starts_us = with_covering_starts(starts_us, length_us, times)
            for market in markets:  # an added outage may end at a third setting's close
                starts_us = [clear_of_close(market, at_us, length_us) for at_us in starts_us]
        return sorted(set(starts_us))

    def _lengthened(
        self, load: Load, markets: dict[Point, Scenario], needed_us: int
    ) -> dict[Point, Scenario]:
        """Let the runs outlast their last outage, unless that would add business."""
        durations_us = {market.duration for market in markets.values()}
        if len(durations_us) > 1 or min(durations_us) >= needed_us:
            return markets
        override = f"duration={show_duration(needed_us)}"
        with suppress(Refused):
            longer = {point: _market(load, (override, *point)) for point in markets}
            if all(_business(longer[point]) == _business(markets[point]) for point in markets):
                self.overrides += (override,)
                extra = long_duration(needed_us - min(durations_us))
                self.notes.append(
                    f"Each run lasts {extra} longer, so that the last outage can end."
                )
                return longer
        return markets

    def _fitting(self, market: Scenario, times_us: Sequence[int]) -> list[str]:
        """The starts whose outage ends in time, as a scenario writes them."""
        clock = clock_of(market)
        latest_us = market.duration - self._length_us - RECOVERY_US
        fitting = [at_us for at_us in times_us if at_us <= latest_us]
        if not fitting:
            raise Refused(
                f"an outage of {long_duration(self._length_us)} would not end "
                f"{long_duration(RECOVERY_US)} before the run does, at "
                f"{clock.at(market.duration)}; "
                "shorten --for, or raise the scenario's duration"
            )
        if left_out := times_us[len(fitting) :]:
            self.gaps.append(
                f"Outages from {clock.at(left_out[0])} on were not tested, because the scenario "
                "ends too soon after them."
            )
        return [moment.isoformat() for at_us in fitting if (moment := clock.moment(at_us))]

    def _targets(self, market: Scenario, words: Sequence[str]) -> list[str]:
        if not words and not stated_cities(market):
            self.notes.append("The scenario states no city, so only parties are tested.")
            words = ["party"]
        selectors = []
        for word in words or ("city", "party"):
            selectors += _selectors(market, word)
        return list(dict.fromkeys(map(as_value, selectors)))


def _combinations(varied: Varied) -> Iterator[Point]:
    """Yield every remedy on every day. A day may need several settings, such as its date and its
    log, so these change together."""
    days = [(path, values) for path, values in varied if DAY_PATH.fullmatch(path)]
    remedies = [setting for setting in varied if setting not in days]
    if len({len(values) for _, values in days}) > 1:
        paths = " and ".join(path for path, _ in days)
        raise Refused(f"--vary: {paths} choose the day together; give each one value for each day")
    columns = [[f"{path}={value}" for value in values] for path, values in days]
    for remedy, day in product(grid(remedies), list(zip(*columns, strict=True)) or [()]):
        yield remedy + day


def _market(load: Load, point: Point) -> Scenario:
    try:
        market = load((*point, *WITHOUT_FAULTS))
    except Refused as error:
        raise Refused(f"{error}\n{SEVERAL_DAYS}") if roles_of(point).day else error from None
    if not has_assets(market):
        raise Refused(f"{market.name} has no assets that an outage could hold up. {OTHER_TESTS}")
    if not has_real_days(market):
        problem = f'stress needs real days (calendar.day = "24h"), which {market.name} lacks'
        raise Refused(f"{problem}. {OTHER_TESTS}")
    return market


def _business(market: Scenario) -> list[tuple[int, bytes]]:
    """The planned steps, without the routine with which a further day begins."""
    routine = ("DAY_OPEN", "FX_FIX")
    return [(step.at_us, step.operation) for step in plan_of(market) if step.type not in routine]


def _selectors(market: Scenario, word: str) -> list[str]:
    """The targets of a kind, such as ``city``; any other word is one target."""
    kind = word.removeprefix(EVERY)
    if kind not in TARGETS:
        return [word]
    try:
        selectors = TARGETS[kind](market)
    except UnitError as error:
        raise Refused(f"can't test cities, because {error}. Or use --targets party") from None
    if kind == "city":
        # Before schema 4, a party without a city has a default one, which is not worth a test.
        placed = {*node_cities(market).values(), *party_cities(market).values()}
        selectors = [name for name in selectors if name.removeprefix("city:") in placed]
    if not selectors:
        raise Refused(f"--targets {word}: {market.name} has no {kind}")
    return selectors
