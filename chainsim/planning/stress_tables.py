"""The tables of a stress test, which the terminal and the page share."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from chainsim.planning.money import AMOUNTS, HARM
from chainsim.planning.ranking import BY_MONEY, Ranking
from chainsim.planning.stress_labels import Axes, cases, labels, other_settings
from chainsim.planning.variation import Row
from chainsim.results.measured import lower_is_worse
from chainsim.results.story.settings import noun
from chainsim.text.names import fit_names
from chainsim.text.quantities import plural

SHOWN: Final = 10
"""The number of runs, and of targets, that are shown for each asset."""
MAX_ASSETS: Final = 4
NAMES_WIDTH: Final = 160
MORE: Final = " and {} more"
OPTIONAL: Final = ("time_down", "extra_liquidity", "value_on_others")
FIGURES: Final = {
    "value_failed_or_late": "failed and late value",
    "value_on_others": "the value on others",
    "extra_liquidity": "extra liquidity",
}

Column = tuple[str, ...]
"""A heading and its cells."""


class Grid(NamedTuple):
    """A table whose columns of ``labels`` stand before those of its ``figures``."""

    title: str
    rows: Sequence[Row]
    """The run that each line shows."""
    labels: list[Column]
    figures: list[Column]
    notes: Sequence[str] = ()
    optional: Sequence[Column] = ()
    """The figures that a narrow table may leave out, the least important first."""


class StressTables:
    """The tables of one asset of a ranking. All count in one scale, which their titles state."""

    def __init__(self, ranking: Ranking, asset: str) -> None:
        self._ranking: Final = ranking
        self._asset: Final = asset
        self._rows: Final = ranking.worst_seeds(asset)
        self._labels: Final = labels(ranking)
        amounts = (row.money.amount(asset, it) or 0 for row in self._rows for it in AMOUNTS)
        self._scale: Final = self._rows[0].money.scale(amounts, asset)
        self._unit: Final = f", in {self._scale.label}" if ranking.is_money else ""

    def worst(self, *, without: str = "") -> Grid:
        """The worst runs. Among several assets, only those that do harm in this one. The figure
        ``without`` is left out, unless it ranks the runs."""
        ranking = self._ranking
        rows = [it for it in self._rows if not ranking.assets[1:] or self._value(it)][:SHOWN]
        names = [*AMOUNTS] if ranking.is_money else [ranking.figure, "longest_wait"]
        names = [name for name in names if name != without or name == ranking.figure]
        figures = self._figures(rows, [*names, "time_down"])
        minor = [it for it in OPTIONAL if it != ranking.figure]
        optional = [it for it in self._figures(rows, minor) if it in figures]
        figures += self._methods(rows)
        return Grid(self._title(), rows, self._settings(rows), figures, optional=optional)

    def targets(self) -> Grid | None:
        """The worst start for each target, if the runs differ in both and any does harm."""
        axes = Axes(self._ranking, self._asset)
        harmful = [
            it for it, runs in axes.targets.items() if any(map(self._may_harm, runs.values()))
        ]
        if len(axes.starts) < 2 or len(axes.targets) < 2 or not harmful:
            return None
        groups = [axes.targets[it] for it in harmful[:SHOWN]]
        others = {
            "Further targets with harm": harmful[SHOWN:],
            "Zero for every outage of": [it for it in axes.targets if it not in harmful],
        }
        return self._worst_of_each(
            "The worst start for each target",
            [list(it.values()) for it in groups],
            [("target", *harmful[:SHOWN]), ("start", *(next(iter(it)) for it in groups))],
            [f"{head}: {fit_names(it, NAMES_WIDTH, MORE)}" for head, it in others.items() if it],
        )

    def alternatives(self) -> Grid | None:
        """The worst outage for each value of the settings that vary besides target and start."""
        labelled = cases(self._ranking)
        groups: dict[str, list[Row]] = {case.alternative: [] for case in labelled.values()}
        for row in self._rows:
            groups[labelled[row.point].alternative].append(row)
        rows = [runs[0] for runs in groups.values()]
        first = labelled[rows[0].point]
        if len(groups) < 2 or not (first.target or first.start):
            return None
        columns: list[Column] = [
            (name, *(self._labels[row.point][place] for row in rows))
            for place, name in other_settings(self._ranking).items()
        ]
        worst = [labelled[row.point] if self._may_harm(row) else None for row in rows]
        if first.target:
            columns.append(("target", *(case.target if case else "-" for case in worst)))
        if first.start:
            columns.append(("start", *(case.start if case else "-" for case in worst)))
        title = "The worst case with each setting"
        return self._worst_of_each(title, list(groups.values()), columns, list(self._best(groups)))

    def _best(self, groups: dict[str, list[Row]]) -> Iterator[str]:
        """Yield sentences on the settings with the mildest worst case, unless that is uncertain."""
        ranking = self._ranking
        if not ranking.is_complete or not all(map(self._is_exact, ranking.rows)):
            return
        sign = -1 if not ranking.is_money and lower_is_worse(ranking.figure) else 1

        def answer(value: Callable[[Row], int | None]) -> str:
            worst = {name: max(sign * (value(it) or 0) for it in groups[name]) for name in groups}
            best = [name for name in worst if worst[name] == min(worst.values())]
            if len(best) == len(worst):
                return "the same with each setting"
            return f"mildest with {' or '.join(best)}"

        def failed(row: Row) -> int | None:
            return row.money.amount(self._asset, "value_failed")

        if harmless := [name for name in groups if not any(map(self._may_harm, groups[name]))]:
            setting = " or ".join(harmless) if len(harmless) < len(groups) else "each setting"
            yield f"With {setting}, {FIGURES[ranking.figure]} is zero in every outage tested."
            return
        overall = answer(self._value)
        yield f"By {FIGURES.get(ranking.figure, ranking.figure)}, the worst case is {overall}."
        if (
            ranking.figure == BY_MONEY
            and any(map(failed, self._rows))
            and answer(failed) != overall
        ):
            yield f"By the largest failed value alone, it is {answer(failed)}."

    def _worst_of_each(
        self, title: str, groups: Sequence[list[Row]], names: list[Column], notes: list[str]
    ) -> Grid:
        ranking, rows = self._ranking, [runs[0] for runs in groups]
        shown = [*HARM] if ranking.figure == BY_MONEY else [ranking.figure]
        figures = self._figures(rows, [*shown, *["still_open"] * ranking.is_money])
        # The harm of a fixed fault would make every run look harmful.
        if ranking.is_money and not ranking.fixed_faults:
            figures.append(("harmful runs", *map(self._harmful, groups)))
        return Grid(title + self._unit, rows, names, [*figures, *self._methods(rows)], notes)

    def _harmful(self, runs: Sequence[Row]) -> str:
        count = sum(bool(self._value(it)) for it in runs)
        return f"{'>=' * (count < sum(map(self._may_harm, runs)))}{count} of {len(runs)}"

    def _title(self) -> str:
        ranking = self._ranking
        runs, figure = plural(len(ranking.rows), "run"), ranking.figure
        if not ranking.is_money:
            return f"The {'lowest' if lower_is_worse(figure) else 'highest'} {figure} of {runs}"
        if any(map(self._may_harm, ranking.rows)):
            return f"The worst of {runs} by {FIGURES[figure]}{self._unit}"
        where = f"all {runs}" if ranking.rows[1:] else "the only run"
        zero = f"{FIGURES[figure].capitalize()} is zero in {where}"
        return f"{zero}; the worst by the other figures{self._unit}"

    def _settings(self, rows: Sequence[Row]) -> list[Column]:
        paths = [setting.partition("=")[0] for setting in rows[0].point]
        heads = list(map(noun, paths))
        if len(set(heads)) < len(heads):
            heads = list(map(self._ranking.settings.name, paths))
        return list(zip(heads, *(self._labels[it.point] for it in rows), strict=True))

    def _figures(self, rows: Sequence[Row], names: Sequence[str]) -> list[Column]:
        heads = {"time_down": "network down", "longest_wait": "longest wait", **AMOUNTS}
        is_open = any(row.money.impact(self._asset).still_open for row in rows)
        return [
            (heads.get(name, name), *(self._cell(row, name) for row in rows))
            for name in dict.fromkeys(names)
            if is_open or name != "still_open"
        ]

    def _cell(self, row: Row, name: str) -> str:
        if name not in AMOUNTS:
            figure = row.figure(name)
            return figure.shown(">=") if figure else "-"
        if (minor := row.money.amount(self._asset, name)) is None:
            return "-"
        number = self._scale.number(minor) if minor else "0"
        if name != "still_open" and row.money.impact(self._asset).is_lower_bound(name):
            return f">={number}" if number[0].isdecimal() else ">0"
        return number

    def _methods(self, rows: Sequence[Row]) -> Iterator[Column]:
        if self._ranking.is_screened:
            yield ("run", *("screened" if it.is_screened else "full" for it in rows))

    def _value(self, row: Row) -> int | None:
        return self._ranking.value(row, self._asset)

    def _is_exact(self, row: Row) -> bool:
        return self._value(row) is not None and not self._ranking.is_lower_bound(row, self._asset)

    def _may_harm(self, row: Row) -> bool:
        return not self._ranking.is_money or bool(self._value(row)) or not self._is_exact(row)
