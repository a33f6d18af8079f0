"""The results of ``chainsim.vary`` and ``chainsim.sweep``, which each make many runs.

A *variation* runs each combination of some settings; a ``Point`` is one combination, and a
``RunRow`` has the figures of one run. A *screened* row was only estimated, without a full run, and
has no exit code. A *sweep* runs one scenario many times under random faults.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from chainsim.api.run_outcome import Outcome, Run
from chainsim.api.table import Table
from chainsim.api.varying import contract_cells, csv_lines, rank_cells
from chainsim.explore.calls import terminal as calls
from chainsim.explore.sweep.call_report import CallFind
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.outcome import BROKEN
from chainsim.explore.sweep.report import SweepReport
from chainsim.explore.sweep.terminal import caveats, headline
from chainsim.report.terminal.layout import UNICODE
from chainsim.studies.planning.medians import (
    count_runs_with_outage,
    group_by_point,
    median_contract_figure,
    median_figure,
)
from chainsim.studies.planning.money import HARM_PHRASES
from chainsim.studies.planning.variation import (
    Point,
    RunRow,
    contract_figure_names,
    limited_figures,
)
from chainsim.studies.stress.ranking import Ranking
from chainsim.support.exit_codes import ExitCode, decisive_exit_code
from scenarios.syntax.overrides import Setting
from scenarios.tables.metrics import METRICS

__all__ = ["Outcome", "Run", "Sweep", "Variation", "VariationInterrupted"]


class Variation(Outcome):
    """The runs of ``vary``; its exit code is that of ``run --vary``."""

    def __init__(
        self,
        rows: Sequence[RunRow],
        values: Mapping[Setting, object],
        ranking: Ranking | None = None,
        command: Callable[[RunRow], str | None] = lambda _row: None,
    ) -> None:
        """``values`` maps each setting of a row to the Python value that the caller gave for it.
        With ``ranking``, the worst runs come first, each with the ``command`` that repeats it."""

        # Every row gets a column for each varied setting, which is None where its run lacks it.
        paths = {setting.path: None for row in rows for setting in row.settings}

        def settings(point: Point) -> dict[str, object]:
            return paths | {setting.path: values.get(setting, setting.value) for setting in point}

        rows, ranking_cells = rank_cells(ranking, command) if ranking else (rows, [{}] * len(rows))
        self.rows: Final = tuple(rows)
        self.ranked_by: Final = ranking and ranking.figure
        """The figure by which the runs are ranked; None if they are not ranked."""
        lines = []
        for row, usual, cells in zip(rows, csv_lines(rows), ranking_cells, strict=True):
            given, line = settings(row.settings), usual | cells
            lines.append({_with_unit(name): given.get(name, value) for name, value in line.items()})
        self.table: Final = Table.of(tuple(lines[0]), (tuple(line.values()) for line in lines))
        """One row per run: the varied settings, then the figures of ``run --vary --csv``."""
        points, limited = group_by_point(rows), limited_figures(rows)
        of_contracts = contract_figure_names(rows)
        medians = [
            settings(point)
            | _medians(runs, limited)
            | contract_cells({name: median_contract_figure(name, runs) for name in of_contracts})
            for point, runs in points.items()
        ]
        self.medians: Final = Table.of(
            tuple(medians[0]), (tuple(line.values()) for line in medians)
        )
        """One row per combination of settings: the medians that ``run --vary`` prints and plots."""
        codes = [ExitCode(row.exit_code) for row in rows if row.exit_code is not None]
        self.exit_code = decisive_exit_code(codes) if codes else ExitCode.INTERRUPTED
        self.verdict = f"{sum(map(bool, codes))} of {len(codes)} runs fail"
        if screened := len(rows) - len(codes):
            self.verdict += f"; {screened} more are only screened"
        # Count the runs with each harm to payments, as in "money settled late in 3".
        harms = Counter(harm for row in rows for harm in row.money.harms)
        self.verdict += "".join(
            f"; {HARM_PHRASES[harm]} in {count}" for harm, count in harms.items()
        )
        if ranking:
            self.verdict += f"; the worst by {ranking.figure} is {rows[0].title}"
        self.failures = tuple(f"{row.title}: {line}" for row in rows for line in row.failures)

    def _mark(self) -> str:
        is_harmed = self.ok and any(row.money.harms for row in self.rows)
        return UNICODE.of("warning") if is_harmed else super()._mark()

    def _details(self) -> Table:
        return self.table


class VariationInterrupted(KeyboardInterrupt):
    """Ctrl-C interrupted ``vary``; ``so_far`` has the runs that were finished."""

    def __init__(self, so_far: Variation) -> None:
        super().__init__(so_far.verdict)
        self.so_far: Final = so_far


def _medians(runs: Sequence[RunRow], limited: Sequence[str]) -> dict[str, object]:
    """The median of each listed or ``limited`` figure over ``runs``. The column ``rising`` names
    the figures whose true median may be higher, because only a lower bound is known."""
    names = (name for name, metric in METRICS.items() if metric.is_listed or name in limited)
    figures = {name: median_figure(name, runs) for name in names}
    rising = " ".join(
        sorted(name for name, figure in figures.items() if figure and figure.at_least)
    )
    medians = {_with_unit(name): figure and figure.value for name, figure in figures.items()}
    return {**medians, "rising": rising, "seeds_with_outage": count_runs_with_outage(runs)}


def _with_unit(column: str) -> str:
    """A column's name with the suffix of its unit: ``_us``, or ``_minor`` for minor units of
    money."""
    unit = METRICS[column].unit if column in METRICS else ""
    return column + {"duration": "_us", "money": "_minor", "dollars": "_minor"}.get(unit, "")


def _row_of_group(group: Group) -> tuple[object, ...]:
    failure = group.check, group.kind, group.category
    first_run = group.seed, ", ".join(group.faults), group.detail, group.run_dir or None
    return *failure, group.count, *first_run, group.shrunk or None


def _row_of_find(find: CallFind) -> tuple[object, ...]:
    check, kind = (BROKEN, "error") if find.kind == "exception" else ("contracts", "safety")
    return check, kind, find.name, 1, None, "", find.detail, None, find.file


class Sweep(Outcome):
    """The result of ``sweep``."""

    def __init__(self, report: SweepReport) -> None:
        self.report: Final = report
        """The fields of ``explore --json``."""
        self.exit_code = ExitCode(report.exit_code)
        # ``lost`` says why the executor of the runs stopped, if it did.
        aborted = [f"aborted: {report.lost}"] if report.lost else []
        verdicts = [] if report.seeds_skipped else [headline(report), *aborted, *caveats(report)]
        failures = [f"seed {group.seed}: {group.check}: {group.detail}" for group in report.groups]
        if search := report.call_search:
            verdicts[:0] = calls.headline(report.title, search), *calls.remarks(search)
            failures[:0] = map(calls.find_text, search.finds)
        self.verdict = "; ".join(verdicts)
        self.failures = tuple(failures)
        self.table: Final = Table.of(
            ("check", "kind", "category", "runs", "seed", "faults", "detail", "run_dir", "shrunk"),
            (
                *map(_row_of_find, search.confirmed if search else ()),
                *map(_row_of_group, report.groups),
            ),
        )
        """One row per group of similar failures, with its first seed and that seed's run.
        ``shrunk`` is the file with the smallest scenario that fails in the same way. A confirmed
        find among the contracts' calls has a row without a seed."""
        self.attacks: Final = Table.of(
            ("figure", "attackers", "evidence", "view_changes", "description", "file"),
            (
                (
                    attack.effect.text,
                    ", ".join(attack.attackers),
                    attack.evidence,
                    attack.effect.view_changes,
                    " ".join(attack.description),
                    attack.file,
                )
                for attack in (report.worst.attacks if report.worst else ())
            ),
        )
        """One row per attack, worst first; empty unless ``sweep`` was called with ``worst``.
        ``report.worst`` has exact values."""

    def _details(self) -> Table:
        return self.attacks if self.report.worst and not self.failures else self.table
