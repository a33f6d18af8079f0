"""Selects the runs that the report of a stress test quotes, such as the one in which most fails.

Most runs are only *screened*: estimated without simulating consensus. The interesting ones are then
*confirmed* by a full run. Both the confirmation and the report's *findings* choose their runs with
these functions, so every quoted run has been confirmed.

Each run takes down one *target*, such as a city or a bank. A *setting* or *remedy* is one choice of
the other varied values, such as a later close. A *hold-up* is the most value that waits at one
moment because of the outage, and a *halt* is a stop of the whole network.
"""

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
    """The largest hold-up among the outages of a single institution (not a city or a pair)."""


def group_by_setting(ranking: Ranking) -> list[list[RunRow]]:
    """Group the runs by setting, in the user's order. A test without money has a single group,
    because settings can be compared only by their effect on money."""
    has_money = any(row.money.totals for row in ranking.rows)
    groups: dict[Point, list[RunRow]] = {}
    for row in ranking.rows:
        groups.setdefault(ranking.outage(row).remedy if has_money else (), []).append(row)
    return list(groups.values())


def group_by_target(ranking: Ranking, rows: Sequence[RunRow]) -> list[list[RunRow]]:
    """The runs of each target."""
    groups: dict[Target, list[RunRow]] = {}
    for row in rows:
        groups.setdefault(ranking.outage(row).target, []).append(row)
    return list(groups.values())


def by_sample(ranking: Ranking, rows: Sequence[RunRow]) -> list[list[RunRow]]:
    """Group the runs by day and seed, or by day alone if all seeds replay the same transactions."""
    groups: dict[tuple[Point, int], list[RunRow]] = {}
    for row in rows:
        seed = 0 if ranking.background.has_equal_seeds else row.seed
        groups.setdefault((ranking.outage(row).day, seed), []).append(row)
    return list(groups.values())


def quoted(ranking: Ranking, rows: Sequence[RunRow], asset: str) -> Quoted:
    """The runs among ``rows`` that the findings quote."""
    # Single institutions are sorted first, so that they win ties: if losing a city costs no more
    # than losing one bank in it, that bank is the better explanation.
    rows = sorted(rows, key=lambda row: not ranking.outage(row).is_institution)
    institutions = [row for row in rows if ranking.outage(row).is_institution]
    by_hold_up = Ranking(HELD_UP, (), outages=ranking.outages)

    def hold_up(row: RunRow) -> tuple[int, ...]:
        return row.money.lasting_hold_up(asset), *by_hold_up.badness(row, asset)

    def failure(row: RunRow) -> tuple[int, ...]:
        # Ties go to the larger hold-up, so that both findings quote the same run if possible.
        return row.money.amount(asset, "value_failed") or 0, *hold_up(row)

    def overrun(row: RunRow) -> tuple[int, ...]:
        late = row.money.overrun(asset)
        return (late.value, round_to_minutes(late.late_us)) if late else (0,)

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
        # Lateness is rounded to minutes, so that value, not a few milliseconds, decides close
        # cases.
        overrun = row.money.overrun(asset)
        return (round_to_minutes(overrun.late_us), overrun.value) if overrun else (0,)

    return _largest(rows, finish)


def critical_institutions(ranking: Ranking) -> list[Target]:
    """The single institutions under the first setting, the most critical first."""
    first = {row.settings for row in group_by_setting(ranking)[0]}
    outages = (ranking.outage(row) for _, _, row in ranking.places() if row.settings in first)
    return list(dict.fromkeys(outage.target for outage in outages if outage.is_institution))


def round_to_minutes(us: int) -> int:
    """Round a length of time to minutes, in the same way as a run's own summary does."""
    return business_minutes(us, CLOCK_DAY_US)


def _largest(rows: Sequence[RunRow], harm: Callable[[RunRow], tuple[int, ...]]) -> RunRow | None:
    """Return the first run with the largest ``harm`` key, ignoring runs whose key begins with 0."""
    return max((row for row in rows if harm(row)[0]), key=harm, default=None)


def quoted_rows(ranking: Ranking) -> Iterator[RunRow]:
    """Yield the runs that the findings quote."""
    first, *others = group_by_setting(ranking)
    for asset in ranking.assets[:MAX_ASSETS]:
        quoted_runs = quoted(ranking, first, asset)
        # If no outage does harm, quote the first run, so that at least one is confirmed and
        # checked.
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
        yield from {market_settings(row.settings): row for row in reversed(order)}.values()


def longest_halts(ranking: Ranking) -> Iterator[RunRow]:
    """Yield two runs of each setting: the longest halt of the network, and the halt that delays the
    day's end most. Limits on recovery time are judged by these, even if they cost no money."""

    def length(row: RunRow) -> tuple[int, ...]:
        # Confirmed runs get a bonus, because a real halt differs a little from its estimate.
        # Otherwise a slightly shorter result would lose to the next estimate of the same halt, and
        # every start time would be confirmed in turn.
        margin_us = 0 if row.is_screened else MINUTE_US
        # For long halts the bonus is at most 4 %, so that it can't hide a halt that is really
        # longer.
        if row.halt_us > MINUTE_US:
            margin_us = min(margin_us, row.halt_us // 25)
        return row.halt_us + margin_us, *ranking.badness(row, ranking.assets[0])

    for rows in group_by_setting(ranking):
        longest = max(rows, key=length)
        if longest.halt_us:
            yield longest
        # A change of leader is a halt too, but too short to be why the day ended late.
        halts = [row for row in rows if row.halt_us > MINUTE_US]
        if latest := _latest_finish(halts, ranking.assets[0]):
            yield latest
