"""The tables of a stress test, which the terminal and the HTML page share.

Each run takes one *target*, such as a city or a bank, down at some *start* time. A test may also
vary other settings, such as the number of validators. The ``Ranking`` sorts the runs by one
*figure*, a named measurement such as ``value_failed``; a run does *harm* if that is above zero.
The tables show the worst runs, the worst start for each target, and the worst case for each value
of the other settings. A *screened* run is a quick estimate instead of a full simulation. A row's
``point`` is its combination of settings.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from chainsim.report.wording.variants.settings import noun
from chainsim.studies.planning.money import FAILED_AND_LATE
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings.labels import Axes, labels, labels_by_point, other_settings
from chainsim.studies.stress.findings.preamble import losses_anyway
from chainsim.studies.stress.findings.remedies import compare_settings, mean_baseline_harm
from chainsim.studies.stress.findings.verdicts import baseline_loss_sentences, verdict_on
from chainsim.studies.stress.ranking import BY_MONEY, DELAY, HELD_UP, Ranking
from chainsim.studies.stress.selection import by_sample
from chainsim.support.text.names import fit_names
from chainsim.support.text.quantities import plural
from scenarios.tables.metrics import ESCAPED, METRICS, OVERNIGHT, URGENT_FIGURES

SHOWN: Final = 10
"""The number of runs, and of targets, that are shown for each asset."""
NAMES_WIDTH: Final = 160
MORE: Final = " and {} more"
"""A list of names is cut at ``NAMES_WIDTH`` characters, and then ends with this text."""
OPTIONAL: Final = (OVERNIGHT, HELD_UP, DELAY, *URGENT_FIGURES, "time_down", "extra_liquidity")
"""The figures that a narrow table may leave out, the most important first."""
STILL_OPEN: Final = "still_open"
"""The name of an extra column with the value that still waits at the end of a run. It explains why
failed and late value is only a lower bound."""

Column = tuple[str, ...]
"""A heading and its cells."""


class Grid(NamedTuple):
    """A table whose columns of ``labels`` stand before those of its ``figures``."""

    title: str
    rows: Sequence[RunRow]
    """The run that each line shows."""
    labels: list[Column]
    figures: list[Column]
    notes: Sequence[str] = ()
    optional: Sequence[Column] = ()
    """The figures that a narrow table may leave out, the least important first."""


class StressTables:
    """Builds the tables for one asset. They share one scale, such as millions, which their titles
    state."""

    def __init__(self, ranking: Ranking, asset: str) -> None:
        self._ranking: Final = ranking
        self._asset: Final = asset
        self._rows: Final = ranking.worst_seeds(asset)
        self._labels: Final = labels(ranking)
        names = [
            name for name in self._names() if name in METRICS and METRICS[name].unit == "money"
        ]
        amounts = (row.money.amount(asset, name) or 0 for row in self._rows for name in names)
        self._scale: Final = self._rows[0].money.scale(amounts, asset)
        self._unit: Final = f", in {self._scale.label}" if ranking.is_money else ""

    def worst(self) -> Grid:
        """The table of the worst runs. If there are several assets, it omits the runs that do no
        harm in this asset."""
        ranking = self._ranking
        rows = [row for row in self._rows if not ranking.assets[1:] or self._value(row)][:SHOWN]
        figures = self._figures(rows, self._names())
        minor = [name for name in OPTIONAL if name != ranking.figure]
        optional = [column for column in reversed(self._figures(rows, minor)) if column in figures]
        figures += self._method_columns(rows)
        return Grid(self._title(), rows, self._setting_columns(rows), figures, optional=optional)

    def _names(self) -> list[str]:
        """The figures in the table of the worst runs, beginning with the one that ranks them."""
        ranking = self._ranking
        names = [*FAILED_AND_LATE] if ranking.figure == BY_MONEY else [ranking.figure]
        if not ranking.is_money:
            names.append("longest_wait")
        elif any(row.money.impacts for row in self._rows):
            names += [*FAILED_AND_LATE, STILL_OPEN, HELD_UP, "extra_liquidity"]
        else:
            names.append("value_unsettled")
        if ranking.figure == HELD_UP or any(row.money.has_queue for row in self._rows):
            names.append(DELAY)
        for name in (ESCAPED, OVERNIGHT):
            if any(row.money.amount(self._asset, name) for row in self._rows):
                names.append(name)
        for name in URGENT_FIGURES:
            if any(row.figure(name, self._asset) for row in self._rows):
                names.append(name)
        return [*names, "time_down"]

    def targets(self) -> Grid | None:
        """The table of the worst start for each target. None unless there are several targets and
        several starts, and some run may do harm."""
        axes = Axes(self._ranking, self._asset)
        harmful = [
            target
            for target, runs in axes.targets.items()
            if any(map(self._may_harm, runs.values()))
        ]
        if len(axes.starts) < 2 or len(axes.targets) < 2 or not harmful:
            return None
        groups = [axes.targets[target] for target in harmful[:SHOWN]]
        others = {
            "Further targets with harm": harmful[SHOWN:],
            f"{self._ranking.metric.label.capitalize()} is zero for": [
                target for target in axes.targets if target not in harmful
            ],
        }
        return self._worst_per_group_table(
            "The worst start for each target",
            [list(runs.values()) for runs in groups],
            [("target", *harmful[:SHOWN]), ("start", *(next(iter(runs)) for runs in groups))],
            [
                f"{head}: {fit_names(names, NAMES_WIDTH, MORE)}"
                for head, names in others.items()
                if names
            ],
        )

    def alternatives(self) -> Grid | None:
        """The table of the worst outage for each value of the settings other than target and
        start. None if no such setting varies, or if neither target nor start does."""
        labelled = labels_by_point(self._ranking)
        groups: dict[str, list[RunRow]] = {case.alternative: [] for case in labelled.values()}
        for row in self._rows:
            groups[labelled[row.settings].alternative].append(row)
        rows = [runs[0] for runs in groups.values()]
        first = labelled[rows[0].settings]
        if len(groups) < 2 or not (first.target or first.start):
            return None
        columns: list[Column] = [
            (name, *(self._labels[row.settings][place] for row in rows))
            for place, name in other_settings(self._ranking).items()
        ]
        worst = [labelled[row.settings] if self._may_harm(row) else None for row in rows]
        if first.target:
            columns.append(("target", *(case.target if case else "-" for case in worst)))
        if first.start:
            columns.append(("start", *(case.start if case else "-" for case in worst)))
        title = "The worst case with each setting"
        notes = [*self._verdicts(), *self._mildest_setting_note(groups)]
        return self._worst_per_group_table(title, list(groups.values()), columns, notes)

    def _verdicts(self) -> Iterator[str]:
        """Yield sentences that compare the total harm under each setting with that under the first.
        They cover all assets at once, so only the table of the first asset shows them."""
        if self._asset != self._ranking.assets[0]:
            return
        settings = compare_settings(self._ranking)
        money = self._rows[0].money
        for setting in settings[1:]:
            yield " ".join(verdict_on(setting, settings[0], money))
        yield from baseline_loss_sentences(settings, money)

    def anyway(self) -> list[str]:
        """Return sentences on the value that fails or is late even without an outage. The list is
        empty if the notes of the table ``alternatives`` already say that."""
        ranking, money = self._ranking, self._rows[0].money
        if settings := compare_settings(ranking):
            return [] if self.alternatives() else list(baseline_loss_sentences(settings, money))
        is_mean = len(by_sample(ranking, ranking.rows)) > 1
        losses = losses_anyway(mean_baseline_harm(ranking, ranking.rows), money, is_mean=is_mean)
        return [losses] if losses else []

    def _mildest_setting_note(self, groups: dict[str, list[RunRow]]) -> Iterator[str]:
        """Yield a sentence that names the setting with the mildest worst case. This is only for
        rankings by a figure other than money, and only if all runs have exact results."""
        ranking = self._ranking
        if ranking.is_money or ranking.outage(ranking.rows[0]).day:
            return
        if not ranking.is_complete or not all(map(self._is_exact, ranking.rows)):
            return
        worst = {name: self._value(runs[0]) or 0 for name, runs in groups.items()}
        mildest = max(worst.values()) if ranking.metric.lower_is_worse else min(worst.values())
        best = [name for name in worst if worst[name] == mildest]
        if len(best) == len(worst):
            yield f"By {ranking.metric.label}, the worst case is the same with each setting."
        else:
            yield f"By {ranking.metric.label}, the worst case is mildest with {' or '.join(best)}."

    def _worst_per_group_table(
        self, title: str, groups: Sequence[list[RunRow]], names: list[Column], notes: list[str]
    ) -> Grid:
        """A table with the first, and so worst, run of each group."""
        ranking, rows = self._ranking, [runs[0] for runs in groups]
        shown = [*FAILED_AND_LATE] if ranking.figure == BY_MONEY else [ranking.figure]
        if ranking.is_money:
            shown.append(STILL_OPEN)
        figures = self._figures(rows, shown)
        # Count harmful runs only if the harm is due to the outage. Losses that the market has
        # anyway, or that a fault common to all runs causes, would make every run look harmful.
        if ranking.is_money and ranking.metric.needs_baseline and not ranking.fixed_faults:
            figures.append(("harmful runs", *map(self._harmful_count_cell, groups)))
        return Grid(title + self._unit, rows, names, [*figures, *self._method_columns(rows)], notes)

    def _harmful_count_cell(self, runs: Sequence[RunRow]) -> str:
        """A cell such as "3 of 8", with ">=" if further runs may be harmful."""
        count = sum(bool(self._value(row)) for row in runs)
        prefix = ">=" if count < sum(map(self._may_harm, runs)) else ""
        return f"{prefix}{count} of {len(runs)}"

    def _title(self) -> str:
        ranking = self._ranking
        runs, figure = plural(len(ranking.rows), "run"), ranking.figure
        if not ranking.is_money:
            return (
                f"The {'lowest' if ranking.metric.lower_is_worse else 'highest'} {figure} of {runs}"
            )
        if any(map(self._may_harm, ranking.rows)):
            return f"The worst of {runs} by {ranking.metric.label}{self._unit}"
        where = f"all {runs}" if len(ranking.rows) > 1 else "the only run"
        zero = f"{ranking.metric.label.capitalize()} is zero in {where}"
        return f"{zero}; the worst by the other figures{self._unit}"

    def _setting_columns(self, rows: Sequence[RunRow]) -> list[Column]:
        paths = [setting.path for setting in rows[0].settings]
        heads = list(map(noun, paths))
        if len(set(heads)) < len(heads):
            heads = list(map(self._ranking.settings.name, paths))
        return list(zip(heads, *(self._labels[row.settings] for row in rows), strict=True))

    def _figures(self, rows: Sequence[RunRow], names: Sequence[str]) -> list[Column]:
        columns: list[Column] = []
        for name in dict.fromkeys(names):
            if name == STILL_OPEN:
                amounts = [row.money.impact(self._asset).still_open for row in rows]
                if any(amounts):
                    columns.append(("still open", *map(self._format_amount, amounts)))
                continue
            columns.append((METRICS[name].label, *(self._cell(row, name) for row in rows)))
            if name == HELD_UP:
                # Also show how long the value was held up: a minute is not as bad as a day.
                lengths = (row.money.settled_within(self._asset) for row in rows)
                columns.append(("settled within", *lengths))
        return columns

    def _cell(self, row: RunRow, name: str) -> str:
        figure = row.figure(name, self._asset)
        if figure is None:
            return "-"
        if figure.metric.unit != "money":
            return figure.shown(">=")
        number = self._format_amount(figure.value)
        if figure.at_least:  # a tiny amount is formatted with "<", which can't follow ">="
            return f">={number}" if number[0].isdecimal() else ">0"
        return number

    def _format_amount(self, minor: int) -> str:
        return self._scale.number(minor) if minor else "0"

    def _method_columns(self, rows: Sequence[RunRow]) -> Iterator[Column]:
        """Yield a column that says whether each run was screened or full, if any was screened."""
        if self._ranking.is_screened:
            yield ("run", *("screened" if row.is_screened else "full" for row in rows))

    def _value(self, row: RunRow) -> int | None:
        return self._ranking.value(row, self._asset)

    def _is_exact(self, row: RunRow) -> bool:
        return self._value(row) is not None and not self._ranking.is_lower_bound(row, self._asset)

    def _may_harm(self, row: RunRow) -> bool:
        """Whether a run does harm, or may do so because its figure is unknown or a lower bound."""
        return not self._ranking.is_money or bool(self._value(row)) or not self._is_exact(row)
