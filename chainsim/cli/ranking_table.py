"""The text of a ranked ``run --vary``: the worst runs, their commands, and each target's worst."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from typing import Final

from rich.console import RenderableType
from rich.table import Table
from rich.text import Text

from chainsim.cli.variation_table import Column, fitting, shortened, table_of, width_of
from chainsim.planning.money import Money
from chainsim.planning.ranking import Ranking
from chainsim.planning.setting_labels import headings
from chainsim.planning.stress_labels import DATED, Axes, labels
from chainsim.planning.variation import Row
from chainsim.results.measured import lower_is_worse
from chainsim.results.money.summary import wording
from chainsim.results.money.summary.values import IMPACT_FIGURES
from chainsim.text.names import fit_names
from chainsim.text.quantities import plural

SHOWN: Final = 10
"""The number of runs, and of targets, that are printed for each asset."""
MAX_ASSETS: Final = 4
MILLION: Final = 10**6


def ranking_view(
    ranking: Ranking, command: Callable[[Row], str], width: int
) -> Iterator[RenderableType]:
    """Yield the sections of the output; ``command`` gives the command line that repeats a run."""
    for asset in ranking.assets[:MAX_ASSETS]:
        rows = ranking.worst_seeds(asset)
        if asset != ranking.assets[0]:
            yield Text()
        if ranking.assets[1:]:
            rows = [row for row in rows if ranking.value(row, asset)]
        yield from _worst(ranking, asset, rows[:SHOWN], width)
        yield from _targets(ranking, asset, width)
        yield Text("\nTo repeat a row", "bold")
        for rank, row in enumerate(rows[:SHOWN], 1):
            yield Text(f"{rank:2} {command(row)}", no_wrap=True, overflow="ignore")
    if others := ranking.assets[MAX_ASSETS:]:
        yield Text(
            f"\nOnly --csv and --json rank the harm in {fit_names(others, width)}.", "yellow"
        )


def _worst(ranking: Ranking, asset: str, rows: Sequence[Row], width: int) -> tuple[Text, Table]:
    """The title and the table of the worst runs. Amounts are rounded only if they don't fit."""
    ranks = ("", *map(str, range(1, len(rows) + 1)))
    settings = list(zip(headings(rows[0].point), *labels([it.point for it in rows]), strict=True))
    names = {} if ranking.is_money else {ranking.figure: ranking.figure, "longest_wait": "wait"}
    names["time_down"] = "down"
    figures = [(name, *(_metric(row, it) for row in rows)) for it, name in names.items()]
    money, is_rounded = [], False
    if ranking.is_money:
        money = list(_money_columns(rows, asset, is_rounded=False))
        is_wide = fitting(columns := [ranks, *settings, *money, *figures], width) < len(columns)
        largest = max(row.money.impact(asset).figure(it) for row in rows for it in IMPACT_FIGURES)
        if is_rounded := is_wide and largest >= 10 * MILLION * 10 ** rows[0].money.places(asset):
            money = list(_money_columns(rows, asset, is_rounded=True))
    room = width - sum(width_of(column) + 1 for column in (ranks, *money, *figures))
    if fitting(settings, room) < len(settings):
        settings = list(map(_without_year, settings))
    columns = [ranks, *shortened(settings, max(room, width // 3)), *money, *figures]
    title = Text(_title(ranking, asset, is_rounded=is_rounded), "bold")
    return title, table_of(columns, left=range(1, len(settings) + 1))


def _metric(row: Row, name: str) -> str:
    return str(row.figure(name) or "-").replace("at least ", ">=")


def _without_year(column: Column) -> Column:
    """A column of dates without the year that they share; any other column unchanged."""
    heading, *cells = column
    if all(map(DATED.match, cells)) and len({it.partition("-")[0] for it in cells}) == 1:
        return (heading, *(it.partition("-")[2] for it in cells))
    return column


def _title(ranking: Ranking, asset: str, *, is_rounded: bool) -> str:
    order, figure = ranking.orders[asset], ranking.figure
    runs = plural(len(order), "run")
    if not ranking.is_money:
        return f"The {'lowest' if lower_is_worse(figure) else 'highest'} {figure} of {runs}"
    unit = order[0].money.units.get(asset)
    unit = "millions of " * is_rounded + (f"{unit} of {asset}" if unit else asset)
    is_certain = not any(ranking.is_lower_bound(row, asset) for row in order)
    if is_certain and not ranking.value(order[0], asset):
        where = f"all {runs}" if order[1:] else "the only run"
        return f"{figure} is zero in {where}; the worst by the other figures, in {unit}"
    return f"The worst of {runs} by {figure}, in {unit}"


def _money_columns(rows: Sequence[Row], asset: str, *, is_rounded: bool) -> Iterator[Column]:
    for name, heading in IMPACT_FIGURES.items():
        cells = (_number(row.money, asset, name, is_rounded=is_rounded) for row in rows)
        yield (heading.replace(" ", "\n", 1), *cells)


def _number(money: Money, asset: str, name: str, *, is_rounded: bool) -> str:
    """One of the ``IMPACT_FIGURES`` without its unit, which the title gives."""
    impact = money.impact(asset)
    mark, minor = ">=" * impact.is_lower_bound(name), impact.figure(name)
    if not minor:
        return f"{mark}0"
    if not is_rounded:
        return mark + wording.money(money.settlements, minor, asset).partition(" ")[0]
    tenths = round(Fraction(10 * minor, MILLION * 10 ** money.places(asset)))
    return f"{mark}{tenths // 10:,}.{tenths % 10}" if tenths else "<0.1"


def _targets(ranking: Ranking, asset: str, width: int) -> Iterator[RenderableType]:
    """The worst start for each target, if the runs differ in both."""
    axes = Axes(ranking.worst_seeds(asset))
    if len(axes.starts) < 2 or len(axes.targets) < 2:
        return
    lines, harmless = list[tuple[str, ...]](), []
    for target, runs in axes.targets.items():
        start, worst = next(iter(runs.items()))
        if not ranking.is_money:
            lines.append((target, start, str(worst.figure(ranking.figure) or "-")))
        elif count := sum(bool(ranking.value(it, asset)) for it in runs.values()):
            impact = worst.money.impact(asset)
            value = wording.impact_figure(worst.money.settlements, impact, ranking.figure)
            lines.append((target, start, value, f"{count} of {len(runs)}"))
        elif any(ranking.is_lower_bound(it, asset) for it in runs.values()):
            still_open = worst.money.impact(asset).still_open
            held = wording.money(worst.money.settlements, still_open, asset)
            lines.append(
                (target, start, f"{held} still open" if still_open else "unknown", "unknown")
            )
        else:
            harmless.append(target)
    if not lines:
        return
    yield Text("\nThe worst start for each target", "bold")
    heads: tuple[str, ...] = ("", "at", IMPACT_FIGURES.get(ranking.figure, ranking.figure))
    if not ranking.fixed_faults:  # their harm would make every start look harmful
        heads += ("harmful starts",)
    names, *figures = zip(heads, *lines[:SHOWN], strict=False)
    room = width - sum(width_of(column) + 1 for column in figures)
    yield table_of([*shortened([names], max(room, width // 4)), *figures], left=(0, 1))
    if rest := [line[0] for line in lines[SHOWN:]]:
        yield Text(f"Less harm: {fit_names(rest, 2 * width)}")
    if harmless:
        yield Text(f"Zero at every start: {fit_names(harmless, 2 * width)}")


def remarks(ranking: Ranking, command: Callable[[Row], str]) -> Iterator[Text]:
    """What a reader must know to trust the order: violations, unknown figures, rates."""
    rows = ranking.orders[ranking.assets[0]]
    for verdict, harm in (("UNSAFE", "safety"), ("STALLS", "liveness")):
        if broken := [row for row in rows if row.verdict == verdict]:
            yield Text(
                f"{verdict}: {harm} is violated in {plural(len(broken), 'run')}, as in", "red"
            )
            yield Text(f"   {command(broken[0])}", no_wrap=True, overflow="ignore")
    if unknown := sum(ranking.value(row, ranking.assets[0]) is None for row in rows):
        yield Text(
            f"{ranking.figure} is unknown in {plural(unknown, 'run')}, ranked last", "yellow"
        )
    if ranking.fixed_faults:
        others = plural(ranking.fixed_faults, "other fault")
        yield Text(f"the figures include the harm of the scenario's {others}", "yellow")
    if not ranking.is_money:
        return
    impacts = [it for row in rows for it in row.money.impacts]
    if bounded := sum(
        any(it.at_least or it.is_unsettled for it in row.money.impacts) for row in rows
    ):
        words = f"in {plural(bounded, 'run')}, money was still held up at the end, or unknown"
        yield Text(f">= and at least: {words}; a longer duration may rank them higher", "yellow")
    rates = {code: rate for it in impacts for code, rate in it.per_usd_e4.items()}
    if rates:
        yield Text(wording.conversion(rates), "dim")
    if ranking.assets[1:]:
        yield Text(
            "each asset has its own order, because the scenario states no rate for it", "dim"
        )
