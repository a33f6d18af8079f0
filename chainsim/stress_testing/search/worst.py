"""Searches one market for the worst start of each target, and for those that the findings quote."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

import msgspec

from chainsim.results.money.valuation import Valuation
from chainsim.results.spans import Spans
from chainsim.runs.forks import Forks
from chainsim.stress_testing.outages.planned import CITY, Target
from chainsim.stress_testing.outages.variants import MINUTE_US
from chainsim.stress_testing.screening.rows import Screening
from chainsim.stress_testing.search.own_starts import (
    ROUNDS_BESIDE,
    Start,
    Timing,
    beside_worst,
    first_choice,
    instructions_of,
    own_starts,
    spread,
)
from chainsim.stress_testing.search.sketch import Harm, Measure, Sketch
from scenarios.faults import Fault

MIN_SKETCHES: Final = 50
SKETCHED_STEPS: Final = 300_000
"""A target's starts are sketched until their number times the plan's length reaches this."""
MAX_FINALISTS: Final = 16
SCREENED_STEPS: Final = 12_000
"""The same limit for the best starts by the ranked measure, among which screening decides."""
SIDE_SHARE: Final = 3
"""Each other kind of start has one finalist for every so many of those."""
QUOTED: Final[tuple[Measure, ...]] = ("held up", "failed", "late", "finish")
LEADERS: Final = 2
"""The findings quote only the worst target by each measure. A sketch may err, so this many cities,
and as many other targets, get a row."""
MEASURE_OF: Final[dict[str, Measure]] = {
    "value_failed": "failed",
    "value_unsettled": "failed",
    "urgent_unsettled": "failed",
    "value_late": "late",
    "value_failed_or_late": "failed or late",
    "value_on_others": "failed or late",
    "overnight_credit": "failed or late",
}
"""The measure of a sketch that is nearest to a figure; for any other, it is the hold-up."""

Pick = tuple[Target, int]
"""A target and a start."""


class Finalists(NamedTuple):
    """The starts that are worth a screened run, and the number that were sketched to find them."""

    picks: list[Pick]
    sketched: int


class _Tried(msgspec.Struct, frozen=True):
    """The sketches of one target."""

    harms: dict[int, Harm]
    unsure_us: list[int]
    """Starts before bids, trades and operators' steps, whose harm a sketch may miss."""

    def best(self, key: tuple[Measure, str], count: int) -> list[int]:
        """The starts with most harm by one measure in one unit, if they have any."""
        harmful = [start_us for start_us, harm in self.harms.items() if harm.get(key)]
        return sorted(harmful, key=lambda start_us: -self.harms[start_us][key])[:count]


def finalist_count(screening: Screening) -> int:
    """The number of starts that go on for each target and measure. With one, it needs no run."""
    if screening.obstacle:
        return 1
    return max(1, min(MAX_FINALISTS, SCREENED_STEPS // max(1, len(screening.setup.plan))))


def finalists(
    screening: Screening,
    faults: Mapping[Target, Fault],
    figure: str,
    latest_us: int,
    jobs: int,
    report: Callable[[], None],
    on_target: Callable[[], None],
) -> Finalists:
    """Sketch the outages of targets, each given with one of its ``faults``. No start is later than
    ``latest_us``. ``report`` is called regularly, and ``on_target`` after each target."""
    search = _Search(screening, MEASURE_OF.get(figure, "held up"), latest_us)
    results: dict[Target, _Tried] = {}

    def keep(target: Target, tried: _Tried) -> None:
        results[target] = tried
        on_target()

    with Forks[_Tried](jobs, report) as forks:
        for target, fault in faults.items():
            forks.start(partial(search.tried, _unserved(screening, fault)), partial(keep, target))
        forks.wait()
    ordered = {target: results[target] for target in faults}
    picks = dict.fromkeys(search.picks(ordered))
    return Finalists(list(picks), sum(len(tried.harms) for tried in results.values()))


def _unserved(screening: Screening, fault: Fault) -> dict[str, Spans]:
    """When each party is unserved during an outage, counted from its start.

    Times are rounded to minutes. So parties that return together are one group, and a change of
    the leader, which keeps all waiting for seconds, makes none absent.
    """
    start_us, length_us = fault.at or 0, fault.for_ or 0
    unit_us = min(MINUTE_US, length_us)

    def rounded(at_us: int) -> int:
        if at_us >= start_us + length_us:
            return length_us
        return min(length_us, round(max(0, at_us - start_us) / unit_us) * unit_us)

    unserved = {}
    for client, spans in screening.probe.schedule([fault]).unserved.items():
        if own := Spans((rounded(from_us), rounded(until_us)) for from_us, until_us in spans):
            unserved[screening.setup.clients[client]] = own
    return unserved


class _Search:
    """The sketch of a market, and the rules by which its starts are chosen."""

    def __init__(self, screening: Screening, ranked: Measure, latest_us: int) -> None:
        setup = screening.setup
        valuation = Valuation(setup.scenario, setup.genesis)
        self._ranked: Final = ranked
        self._timing: Final = Timing(setup.scenario, latest_us)
        self._instructions: Final = instructions_of(setup.plan, valuation)
        self._sketch: Final = Sketch(
            screening.baseline, setup.genesis, valuation, self._timing.closes_us
        )
        self._sketches: Final = max(MIN_SKETCHES, SKETCHED_STEPS // max(1, len(setup.plan)))
        self._finalists: Final = finalist_count(screening)
        self._side_finalists: Final = max(1, self._finalists // SIDE_SHARE)

    def tried(self, unserved: Mapping[str, Spans]) -> _Tried:
        """Sketch the outages of one target."""
        harms: dict[int, Harm] = {}
        unsure_us = []

        def sketch(starts_us: Iterable[int]) -> None:
            for start_us in starts_us:
                if start_us not in harms:
                    harms[start_us] = self._sketch.harm(unserved, start_us)

        # Parties that are away for longer get a share of the starts, however small they are.
        back_us = {party: max(spans)[1] for party, spans in unserved.items()}
        for length_us in sorted(set(back_us.values())):
            parties = {party for party in unserved if back_us[party] >= length_us}
            starts = own_starts(self._instructions, parties, self._timing, length_us)
            sketch(first_choice(starts, self._sketches, self._timing.closes_us, length_us))
            for _ in range(ROUNDS_BESIDE if starts else 0):
                for key in _keys(harms.values(), [self._ranked]):
                    sizes = {start_us: harm.get(key, 0) for start_us, harm in harms.items()}
                    sketch(beside_worst(starts, sizes))
            unsure_us += self._unsure_us(starts)
        return _Tried(harms, unsure_us)

    def _unsure_us(self, starts: Sequence[Start]) -> list[int]:
        if len(starts) <= self._finalists:
            return [start.at_us for start in starts]
        trades = [start for start in starts if not start.is_payment and start.weight]
        others = [start for start in starts if not start.weight]
        return [*spread(trades, self._side_finalists), *spread(others, self._side_finalists)]

    def picks(self, results: Mapping[Target, _Tried]) -> Iterator[Pick]:
        """Yield each target's best starts by the ranked measure, and the leaders' by the others."""
        for target, tried in results.items():
            for start_us in tried.unsure_us:
                yield target, start_us
        harms = [harm for tried in results.values() for harm in tried.harms.values()]
        for key in _keys(harms, [self._ranked]):
            for target, tried in results.items():
                for start_us in tried.best(key, self._finalists):
                    yield target, start_us
        for key in _keys(harms, QUOTED):
            for target in _leaders(results, key):
                for start_us in results[target].best(key, self._side_finalists):
                    yield target, start_us


def _keys(harms: Iterable[Harm], measures: Sequence[Measure]) -> list[tuple[Measure, str]]:
    return sorted({key for harm in harms for key in harm if key[0] in measures})


def _leaders(results: Mapping[Target, _Tried], key: tuple[Measure, str]) -> list[Target]:
    def largest(target: Target) -> int:
        return max((harm.get(key, 0) for harm in results[target].harms.values()), default=0)

    order = sorted(results, key=largest, reverse=True)
    cities = [target for target in order if target[0].startswith(CITY)]
    others = [target for target in order if target not in cities]
    return cities[:LEADERS] + others[:LEADERS]
