"""Selects the runs that the outputs of a stress test quote, such as the one in which most fails.

Most runs are only *screened* (estimated without consensus). The stage that confirms runs in full
and the findings call the same functions here, so whatever is quoted has run in full.

A run takes one *target*, such as a city or a bank, down. A *remedy* is a combination of the other
varied settings. A *hold-up* is the most value that waits at one moment because of the outage, and a
*halt* is a stop of the whole network.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from chainsim.results.values.money.obligations import business_minutes
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.outages.planned import Target
from chainsim.studies.stress.outages.variants import market_settings
from chainsim.studies.stress.ranking import HELD_UP, MAX_ASSETS, Ranking
from scenarios.values.units import CLOCK_DAY_US, MINUTE_US

LEADING: Final = 3
"""The number of worst rows that ``run --vary --screen`` confirms."""


class Quoted(NamedTuple):
    """The runs behind the findings on one asset; None where no outage does that harm."""

    worst: RunRow | None
    """The worst run by the figure that ranks the test."""
    hold_up: RunRow | None
    """The largest hold-up in which anything waits for a minute or more."""
    failure: RunRow | None
    """The run in which most value fails to settle."""
    finish: RunRow | None
    """The run whose settlement ends latest after the market's close."""
    overrun: RunRow | None
    """The run in which most value settles after the close."""
    institution: RunRow | None
    """The largest hold-up of a single institution, unlike a city or a pair."""


def by_setting(ranking: Ranking) -> list[list[RunRow]]:
    """The runs of each remedy, in the user's order. The findings describe the first. Settings are
    compared by their money, so a test without money has one group."""
    has_money = any(row.money.totals for row in ranking.rows)
    groups: dict[Point, list[RunRow]] = {}
    for row in ranking.rows:
        groups.setdefault(ranking.outage(row).remedy if has_money else (), []).append(row)
    return list(groups.values())


def by_target(ranking: Ranking, rows: Sequence[RunRow]) -> list[list[RunRow]]:
    """The runs of each target."""
    groups: dict[Target, list[RunRow]] = {}
    for row in rows:
        groups.setdefault(ranking.outage(row).target, []).append(row)
    return list(groups.values())


def by_sample(ranking: Ranking, rows: Sequence[RunRow]) -> list[list[RunRow]]:
    """The runs of each day and seed. Seeds that replay the same business are one sample."""
    groups: dict[tuple[Point, int], list[RunRow]] = {}
    for row in rows:
        seed = 0 if ranking.background.has_equal_seeds else row.seed
        groups.setdefault((ranking.outage(row).day, seed), []).append(row)
    return list(groups.values())


def quoted(ranking: Ranking, rows: Sequence[RunRow], asset: str) -> Quoted:
    """The runs among ``rows`` that the findings quote."""
    # The first of equal runs is chosen. If a city or a pair costs no more than one bank in it,
    # that bank is the better explanation.
    rows = sorted(rows, key=lambda row: not ranking.outage(row).is_institution)
    institutions = [row for row in rows if ranking.outage(row).is_institution]
    by_hold_up = Ranking(HELD_UP, (), outages=ranking.outages)

    def hold_up(row: RunRow) -> tuple[int, ...]:
        return row.money.lasting_hold_up(asset), *by_hold_up.badness(row, asset)

    def failure(row: RunRow) -> tuple[int, ...]:
        # If the largest hold-up fails as much as any outage, both findings quote that one.
        return row.money.amount(asset, "value_failed") or 0, *hold_up(row)

    def overrun(row: RunRow) -> tuple[int, ...]:
        late = row.money.overrun(asset)
        return (late.value, whole_minutes(late.late_us)) if late else (0,)

    worst = max(rows, key=lambda row: list(ranking.badness(row, asset)))
    return Quoted(
        worst=worst if ranking.value(worst, asset) or not ranking.is_money else None,
        hold_up=_largest(rows, hold_up),
        failure=_largest(rows, failure),
        finish=_latest_finish(rows, asset),
        overrun=_largest(rows, overrun),
        institution=_largest(institutions, hold_up),
    )


def _latest_finish(rows: Sequence[RunRow], asset: str) -> RunRow | None:
    def finish(row: RunRow) -> tuple[int, ...]:
        # Outages that end together differ by milliseconds, so the value decides within a minute.
        overrun = row.money.overrun(asset)
        return (whole_minutes(overrun.late_us), overrun.value) if overrun else (0,)

    return _largest(rows, finish)


def critical_institutions(ranking: Ranking) -> list[Target]:
    """The single institutions under the first setting, the most critical first."""
    first = {row.point for row in by_setting(ranking)[0]}
    outages = (ranking.outage(row) for _, _, row in ranking.places() if row.point in first)
    return list(dict.fromkeys(outage.target for outage in outages if outage.is_institution))


def whole_minutes(us: int) -> int:
    """Round a length of time to minutes, in the same way as a run's own summary does."""
    return business_minutes(us, CLOCK_DAY_US)


def _largest(rows: Sequence[RunRow], harm: Callable[[RunRow], tuple[int, ...]]) -> RunRow | None:
    """The first run with the most harm; None if the harm's first part is zero in all of them."""
    return max((row for row in rows if harm(row)[0]), key=harm, default=None)


def quoted_rows(ranking: Ranking) -> Iterator[RunRow]:
    """Yield the runs that the findings quote."""
    first, *others = by_setting(ranking)
    for asset in ranking.assets[:MAX_ASSETS]:
        quoted_runs = quoted(ranking, first, asset)
        # Even a test that finds no harm shows one full run, so that the checks have judged one.
        yield from filter(None, quoted_runs) if any(quoted_runs) else first[:1]
        for rows in others:
            other = quoted(ranking, rows, asset)
            yield from filter(None, (other.hold_up, other.failure))


def leading_rows(ranking: Ranking) -> Iterator[RunRow]:
    """Yield the runs that the tables of ``run --vary`` lead with: in each asset, the worst ones,
    the one in which most fails, and the worst under each setting of the market."""
    for asset in ranking.assets:
        order = ranking.worst_seeds(asset)
        failed = [row.money.amount(asset, "value_failed") or 0 for row in order]
        yield from order[:LEADING]
        yield order[failed.index(max(failed))]
        # Going from best to worst leaves the worst row of each setting in the dict.
        yield from {market_settings(row.point): row for row in reversed(order)}.values()


def longest_halts(ranking: Ranking) -> Iterator[RunRow]:
    """Yield two runs of each setting: the longest halt of the network, and the halt that delays
    the day's end most. They decide the recovery objectives, however little money they cost."""

    def length(row: RunRow) -> tuple[int, ...]:
        # A full run's halt differs a little from its estimate. If a confirmed halt did not win
        # within a margin, the same halt would be confirmed again at each of its starts.
        margin_us = 0 if row.is_screened else MINUTE_US
        # A long halt gets at most 4 %, since a whole minute could hide a doubled time-out.
        if row.halt_us > MINUTE_US:
            margin_us = min(margin_us, row.halt_us // 25)
        return row.halt_us + margin_us, *ranking.badness(row, ranking.assets[0])

    for rows in by_setting(ranking):
        longest = max(rows, key=length)
        if longest.halt_us:
            yield longest
        # A change of leader is a halt too, but too short to be why the day ended late.
        halts = [row for row in rows if row.halt_us > MINUTE_US]
        if latest := _latest_finish(halts, ranking.assets[0]):
            yield latest
