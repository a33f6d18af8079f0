"""Plans the outages that ``chainsim stress`` simulates: every target at every start time.

A *target* is what goes down, such as a city or a bank. With three banks and a start at every hour
from 09:00 to 16:00, this grid has 24 outages. Each outage is simulated in a run of its own.

The option ``--vary`` repeats the grid with other settings. Some settings choose the day whose
business is tested, such as its date. The others form a *remedy*, such as a later close of business.
A *case* is one remedy on one day. The remedies of a day get the same start times, so that they can
be compared fairly.

After the grid has run, a search for the worst outage tries more starts, with ``OutageGrid.moved``.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import combinations, product
from typing import Final

from msgspec.structs import replace

from chainsim.results.figures.harm.held_up import BRIEF_US
from chainsim.results.values.window import has_real_days
from chainsim.studies.planning.variation import MAX_GRID, Point, setting_combinations
from chainsim.studies.stress.outages.key_times import (
    auction_times,
    clear_of_close,
    closes,
    times_between_closes,
    with_covering_starts,
)
from chainsim.studies.stress.outages.planned import PlannedOutage, Target
from chainsim.studies.stress.outages.ranges import EVERY, chosen_by, expand_starts_us, open_periods
from chainsim.studies.stress.outages.targets import (
    MAX_PAIRED_INSTITUTIONS,
    asks_for_pairs,
    default_entry_nodes,
    partly_tested_notes,
    sole_leaders,
    target_selectors,
)
from chainsim.studies.stress.outages.variants import (
    WITH_BASELINE,
    WITHOUT_FAULTS,
    Varied,
    business_of,
)
from chainsim.support.exit_codes import Refused
from chainsim.support.text.moments import clock_of
from chainsim.support.text.quantities import long_duration
from scenarios.market.genesis import has_assets
from scenarios.places.cities import stated_cities
from scenarios.schema import Scenario
from scenarios.syntax.overrides import Setting, quote_override, setting_of
from scenarios.values.units import MINUTE_US, UnitError, show_duration

Load = Callable[[Point], Scenario]
"""Loads the user's scenario with the further settings of a ``Point``."""

RECOVERY_US: Final = 30 * MINUTE_US
"""The time for which a run must go on after an outage. A payment that still waits at the end of a
run counts as failed, so a run that ends too early would invent failures."""
_SHORT_CRASH: Final = 'faults=[{kind="crash",for="5s"}]'
RUN_VARY_HINT: Final = (
    f"Use run --vary instead, as in: --set {quote_override(_SHORT_CRASH)} "
    f"--vary {quote_override('faults[0].node=every:validator')} "
    f"--vary {quote_override('faults[0].at=every:10s')}"
)
SEVERAL_DAYS_HINT: Final = (
    "To compare the logs of several dates, vary calendar.start with them, as in --vary "
    "calendar.start=2027-03-15,2027-03-16, and write the scenario's times as durations, "
    'like "20h".'
)
TOO_MANY_OUTAGES: Final = (
    f"this test would have more outages than the limit of {MAX_GRID:,}; raise --every, or choose "
    "fewer --targets"
)
_WITHOUT_SOMETIMES: Final = setting_of("expect.sometimes", "[]")


def latest_start_us(duration_us: int, length_us: int) -> int:
    """The latest time at which an outage can start, and still leave the run time to recover."""
    return duration_us - length_us - RECOVERY_US


class OutageGrid:
    """The planned outages of one stress test, in ``outages``.

    The constructor raises ``Refused`` if the scenario or the options make the test impossible.
    """

    def __init__(
        self, load: Load, varied: Varied, targets: Sequence[str], length_us: int, step_us: int
    ) -> None:
        """Plan outages that last ``length_us``, with a start every ``step_us`` of opening hours.

        ``varied`` has the path and the values of each ``--vary``. ``targets`` has the user's
        ``--targets``; if it is empty, default targets are chosen.
        """
        self.length_us: Final = length_us
        self.overrides: Point = (
            setting_of("faults", f'[{{kind="crash",for="{show_duration(length_us)}"}}]'),
            _WITHOUT_SOMETIMES,
            WITH_BASELINE,
        )
        """The overrides that all runs share. Each outage adds the crash's target and start."""
        self.notes: Final[list[str]] = []
        """Sentences on the choices that were made for the user."""
        self.gaps: Final[list[str]] = []
        """Sentences on outages that were left out, which a reader of the findings must know."""
        self.has_pairs = False
        """Whether the user also asked for outages of two institutions at once; see ``pairs``."""
        scenarios = {case: _load_case(load, case) for case in _cases(varied)}
        # Beside a long outage, the seconds of a leader change are no hold-up. They would make the
        # day's largest payment the peak, and screening doesn't model them. A varied value wins.
        is_stated = all(case.calendar.held_up_after is not None for case in scenarios.values())
        if length_us > BRIEF_US and not is_stated:
            self.overrides += (setting_of("calendar.held_up_after", show_duration(BRIEF_US)),)

        days: dict[Point, list[Scenario]] = {}
        for case, scenario in scenarios.items():
            days.setdefault(case.day, []).append(scenario)
        starts = {day: self._shared_starts_us(same_day, step_us) for day, same_day in days.items()}
        # A late outage may not be over when the scenario ends, so the runs may have to be longer.
        # Ideally, they leave room for an outage at the last transaction, which the search for the
        # worst outage may try. The second choice is room for the grid's last start only. If both
        # extensions would add transactions to the runs, the runs keep their length.
        last_of_grid_us = max(map(max, starts.values()))
        last_us = {case: self._last_business_us(scenario) for case, scenario in scenarios.items()}
        self._by_case: Final = (
            self._lengthen_scenarios(load, scenarios, max(last_of_grid_us, *last_us.values()))
            or self._lengthen_scenarios(load, scenarios, last_of_grid_us)
            or scenarios
        )

        self.outages: Final[list[PlannedOutage]] = []
        # A selector names a target, such as "city:nairobi". A moment is a date and a time of day.
        for case, scenario in self._by_case.items():
            selectors = self._selectors(scenario, targets)
            times_us = self._starts_that_fit(scenario, starts[case.day], last_us[case])
            if len(self.outages) + len(selectors) * len(times_us) > MAX_GRID:
                raise Refused(TOO_MANY_OUTAGES)
            moments = list(filter(None, map(clock_of(scenario).moment, times_us)))
            for selector, moment in product(selectors, moments):
                self.outages.append(replace(case, target=(selector,), starts=(moment,)))
        others = (override for override in self.overrides if override != _WITHOUT_SOMETIMES)
        if self.outages and load((*others, *self.outages[0].point())).expect.sometimes:
            self.notes.append("The test ignores expect.sometimes, which may need those faults.")

    def moved(self, outage: PlannedOutage, start_us: int) -> PlannedOutage | None:
        """Return ``outage`` with another start, or None if the run would end too soon after it."""
        # An outage that ends exactly at the close of business makes payments late by a second. Any
        # remedy would cure that, and look far better than it is. So where remedies are compared,
        # ``clear_of_close`` starts such an outage a minute earlier, for each remedy's close.
        same_day = [scenario for case, scenario in self._by_case.items() if case.day == outage.day]
        if len(same_day) > 1:
            for scenario in same_day:
                start_us = clear_of_close(scenario, start_us, self.length_us)
        scenario = self._by_case[PlannedOutage(day=outage.day, remedy=outage.remedy)]
        moment = clock_of(scenario).moment(start_us)
        if moment is None or start_us > latest_start_us(scenario.duration, self.length_us):
            return None
        return replace(outage, starts=(moment,))

    def pairs(self, institutions: Sequence[Target]) -> list[PlannedOutage]:
        """Return outages in which two institutions are down together.

        ``institutions`` is sorted with the most harmful first. If the grid has bank A down at
        10:00, and also bank B, the result has both down then.
        """
        known = set(self.outages)
        outages = []
        for first, second in combinations(institutions[:MAX_PAIRED_INSTITUTIONS], 2):
            for outage in self.outages:
                # A case may lack one of the two institutions, and then gets no such pair.
                if outage.target == first and replace(outage, target=second) in known:
                    outages.append(replace(outage, target=first + second))  # targets are tuples
        return outages

    def _starts_us(self, scenario: Scenario, step_us: int) -> list[int]:
        """Return one scenario's start times: one every ``step_us`` while the market is open.

        Short outages at these times could all miss an auction or the close of business. For each
        such event that they miss, a start is added whose outage hits the event.
        """
        try:
            regular = expand_starts_us(EVERY + show_duration(step_us), scenario)
        except UnitError:
            raise Refused(f"{scenario.name} ends before its market opens; raise duration") from None
        except Refused:
            raise Refused(TOO_MANY_OUTAGES) from None
        times = [*auction_times(scenario), *closes(scenario)]
        return with_covering_starts(regular, self.length_us, times)

    def _shared_starts_us(self, scenarios: Sequence[Scenario], step_us: int) -> list[int]:
        """Return the start times of one day. ``scenarios`` has that day under each remedy.

        Every remedy gets the starts of all the others. Suppose that one closes at 17:00 and another
        at 18:00. The later close helps if an outage ends between these times, so such an outage is
        added if it is missing. ``moved`` explains ``clear_of_close``.
        """
        length_us = self.length_us
        starts_us = [us for scenario in scenarios for us in self._starts_us(scenario, step_us)]
        if len(scenarios) > 1:
            for scenario in scenarios:
                starts_us = [clear_of_close(scenario, at_us, length_us) for at_us in starts_us]
                times = times_between_closes(scenarios[0], scenario, length_us)
                starts_us = with_covering_starts(starts_us, length_us, times)
            # An outage that was added for two remedies may end exactly at a third remedy's close.
            for scenario in scenarios:
                starts_us = [clear_of_close(scenario, at_us, length_us) for at_us in starts_us]
        return sorted(set(starts_us))

    def _last_business_us(self, scenario: Scenario) -> int:
        """Return the latest start for which the run may need to be extended.

        That is the time of the last planned transaction, or the market's last close if that is
        earlier. The result is 0 if the run already has room for any outage in opening hours.
        """
        *_, (_, open_until_us) = open_periods(scenario, 0, scenario.duration)
        if open_until_us <= latest_start_us(scenario.duration, self.length_us):
            return 0
        return min(open_until_us, max((at_us for at_us, _ in business_of(scenario)), default=0))

    def _lengthen_scenarios(
        self, load: Load, scenarios: Mapping[PlannedOutage, Scenario], last_start_us: int
    ) -> Mapping[PlannedOutage, Scenario] | None:
        """Return the scenarios, extended so that an outage at ``last_start_us`` fits into them.

        An outage of 2 h that starts at 16:00 needs a run until 18:30, recovery included. A shorter
        run is extended, which is recorded in ``overrides`` and ``notes``. Returns None if the
        longer scenario can't be loaded, or has other transactions and so would be another test.
        """
        needed_us = last_start_us + self.length_us + RECOVERY_US
        durations_us = {scenario.duration for scenario in scenarios.values()}
        # The cases differ in duration, which one override would undo, or they are long enough.
        if len(durations_us) > 1 or min(durations_us) >= needed_us:
            return scenarios
        override = setting_of("duration", show_duration(needed_us))
        with suppress(Refused):
            longer = {case: _load_case(load, case, override) for case in scenarios}
            if all(business_of(longer[case]) == business_of(scenarios[case]) for case in scenarios):
                self.overrides += (override,)
                extra = long_duration(needed_us - min(durations_us))
                self.notes.append(
                    f"Each run lasts {extra} longer, so that the last outage can end."
                )
                return longer
        return None

    def _starts_that_fit(
        self, scenario: Scenario, times_us: Sequence[int], last_business_us: int
    ) -> list[int]:
        """Return the starts that leave the run time to recover, and report others in ``gaps``."""
        clock = clock_of(scenario)
        latest_us = latest_start_us(scenario.duration, self.length_us)
        fitting = [at_us for at_us in times_us if at_us <= latest_us]
        if not fitting:
            raise Refused(
                f"an outage of {long_duration(self.length_us)} would not end "
                f"{long_duration(RECOVERY_US)} before the run does, at "
                f"{clock.at(scenario.duration)}; "
                "shorten --for, or raise the scenario's duration"
            )
        if max(last_business_us, *times_us) > latest_us:
            self.gaps.append(
                f"Outages that start after {clock.at(latest_us)} were not tested, because the "
                "scenario ends too soon after them."
            )
        return fitting

    def _selectors(self, scenario: Scenario, requested: Sequence[str]) -> list[str]:
        """Return the names of the targets to take down in one scenario.

        ``requested`` has the words of ``--targets``. A word is a single target, such as "bank-a",
        or a kind: "city" stands for every city. The word "pairs" asks for pairs of institutions.
        """
        if not requested:
            kinds = ["city", "party"]
            if not stated_cities(scenario):
                self.notes.append("The scenario states no city, so no city is tested.")
                kinds = ["party"]
            # Also test the nodes that relay parties' requests, and a validator that is the only one
            # allowed to lead. A node with such a role in any case is tested in all cases.
            entry_nodes = default_entry_nodes(scenario, self._by_case.values())
            leaders = sole_leaders(scenario, self._by_case.values())
            return list(dict.fromkeys((*target_selectors(scenario, kinds), *entry_nodes, *leaders)))
        selectors = target_selectors(scenario, requested)
        if any(asks_for_pairs(scenario, word) for word in requested):
            self.has_pairs = True
            # Pairs are formed from the institutions whose single outages do the most harm. So if
            # the user lists fewer than two institutions, test every party singly too.
            if sum(PlannedOutage(target=(selector,)).is_institution for selector in selectors) < 2:
                selectors = target_selectors(scenario, [*requested, "party"])
        self.gaps.extend(partly_tested_notes(scenario, requested, selectors))
        return selectors


def _cases(varied: Varied) -> Iterator[PlannedOutage]:
    """Yield each case, as a ``PlannedOutage`` that has no target or start yet.

    The settings that choose the day go together: the first date with the first log of payments, the
    second date with the second log. All other settings are combined in every way. So two dates, two
    logs and ``validators=4,5`` make two days and two remedies, or four cases.
    """
    day_settings = [(path, values) for path, values in varied if chosen_by(path) == "day"]
    remedies = [setting for setting in varied if setting not in day_settings]
    if len({len(values) for _, values in day_settings}) > 1:
        paths = " and ".join(path for path, _ in day_settings)
        raise Refused(f"--vary: {paths} choose the day together; give each one value for each day")
    columns = [[setting_of(path, value) for value in values] for path, values in day_settings]
    # If no setting chooses the day, there is a single day, which needs no overrides: ``()``.
    for remedy, day in product(
        setting_combinations(remedies), list(zip(*columns, strict=True)) or [()]
    ):
        yield PlannedOutage(remedy=remedy, day=day)


def _load_case(load: Load, case: PlannedOutage, *overrides: Setting) -> Scenario:
    try:
        scenario = load((*overrides, *case.settings, *WITHOUT_FAULTS))
    except Refused as error:
        raise Refused(f"{error}\n{SEVERAL_DAYS_HINT}") if case.day else error from None
    if not has_assets(scenario):
        raise Refused(
            f"{scenario.name} has no assets that an outage could hold up. {RUN_VARY_HINT}"
        )
    if scenario.schedule:
        raise Refused(f"stress needs a ledger, but in {scenario.name} the protocol ran alone")
    # A scenario may compress a business day into seconds. An outage of hours makes no sense there.
    if not has_real_days(scenario):
        problem = f'stress needs real days (calendar.day = "24h"), which {scenario.name} lacks'
        raise Refused(f"{problem}. {RUN_VARY_HINT}")
    return scenario
