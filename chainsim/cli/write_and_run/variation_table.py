"""The table of ``run --vary``: one row per setting.

The short output is one table of the main figures. With ``--verbose``, columns that don't fit go
into further tables, which repeat the setting columns.

Every figure of a contract, and every figure that a limit names, has a column. A column that is not
listed here shows the figure with that label.

- ``verdict``: ``holds``; ``UNSAFE`` or ``STALLS`` for a violation, even an expected one; ``unmet``
  for an expectation; what happened to the money, such as ``money late``; ``not judged``; or
  ``warning`` for any other concern.
- ``failed``, ``late``, ``open``: The value and, in brackets, the number of such settlements. With
  ``--seeds``, columns of money show the worst seed, and other figures the median.
- ``value held up``: With ``expect.beside``, the figure ``value_held_up``, and how long that value
  waited.
- ``served``, ``keeps up``: The rate served and the verdict of a steady load: that of a varied
  workload, or else the first. ``~`` marks an estimate.
- ``outage in``: The number of seeds that had an outage.
- ``result``: In a capacity search, whether the value ``passes``, ``misses`` the limit, or has a
  backlog that ``grows``. ``unsure`` means that the longest load was too short to tell.
- ``load for``: In a capacity search, the longest load with this value.
- ``MB sent``: The total of megabytes sent, including by clients.
- ``msgs``, ``kB``: The traffic per block among validators and observers, including checkpoints and
  status messages.
- ``signed``, ``checked``: The signatures per block that validators and observers made and verified,
  including those of replies and requests.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import chain, groupby
from typing import Final, Literal, NamedTuple, get_args

from rich.table import Table

from chainsim.cli.write_and_run.column_widths import (
    Column,
    fitting,
    shortened,
    table_of,
    two_lines,
    width_of,
)
from chainsim.report.wording.network.steady_load import keeps_up_cell, rate
from chainsim.studies.planning.capacity.trials import Trial
from chainsim.studies.planning.medians import (
    any_run_fell_behind,
    count_runs_with_outage,
    group_by_point,
    has_served_rate,
    in_business_currency,
    median,
    median_contract_figure,
    median_figure,
    median_served_rate,
)
from chainsim.studies.planning.money import Harm
from chainsim.studies.planning.setting_labels import headings, labels
from chainsim.studies.planning.variation import RunRow, contract_figure_names, limited_figures
from chainsim.studies.stress.ranking import DELAY, HELD_UP
from chainsim.support.text.quantities import long_duration
from scenarios.tables.metrics import (
    ESCAPED,
    LOAD_PERCENTILES,
    LOAD_THROUGHPUT,
    METRICS,
    OVERNIGHT,
    PROGRAMME_PEAKS,
    URGENT_FIGURES,
    WHOLE_RUN_RATES,
)

# ``--vary`` runs a scenario under several settings, and perhaps several seeds. In this module,
# ``rows`` are all runs, and ``groups`` holds one list of runs (one per seed) for each combination
# of settings, or ``point``. ``settings`` are the table's left columns, ``figures`` the rest, and
# ``extra`` any columns that the caller adds.

HARMS: Final = {harm: f"money {harm}" for harm in reversed(get_args(Harm))}
"""Kind of harm -> the verdict that replaces ``warning``, such as "money late"."""
VERDICTS: Final = ("holds", "warning", "not judged", *HARMS.values(), "unmet", "STALLS", "UNSAFE")
"""All verdicts, from best to worst."""
MONEY: Final[tuple[Literal["failed", "late", "open"], ...]] = ("failed", "late", "open")
"""The outcomes that get a column for each asset in which they occur."""

MAX_LABEL_SHARE: Final = 2
"""The settings' labels take at most 1 / ``MAX_LABEL_SHARE`` of the table's width."""


def _per_block(total: Callable[[RunRow], int | None]) -> Callable[[RunRow], int | None]:
    """Turns a run's total into a per-block figure, in integer tenths."""

    def figure(row: RunRow) -> int | None:
        blocks, count = row.metrics["height"], total(row)
        return (10 * count + blocks // 2) // blocks if blocks and count is not None else None

    return figure


def _format_tenths(count: int) -> str:
    """Formats a number of tenths, with one decimal below 100 and rounded from there on."""
    return f"{count // 10}.{count % 10}" if count < 1000 else f"{(count + 5) // 10:,}"


COSTS: Final[dict[str, Callable[[RunRow], int | None]]] = {
    "MB sent": lambda row: row.bytes_sent and row.bytes_sent // 100_000,
    "msgs": _per_block(lambda row: row.agreement_messages),
    "kB": _per_block(lambda row: row.agreement_bytes and row.agreement_bytes // 1000),
    "signed": _per_block(lambda row: row.signatures),
    "checked": _per_block(lambda row: row.verifications),
}
"""Column heading -> the function that gives a run's cost, in tenths of the column's unit."""
NOTE: Final = "msgs, kB, signed and checked are per block"
KEEPS_UP: Final = "keeps up"
"""The name of the column that says whether the network keeps up with the load, or what limits
it."""
VERDICT_COLUMNS: Final = ("verdict", "result", *MONEY)
"""The names of the columns that the brief table shows before all others."""
BRIEF: Final = (
    *(ESCAPED, OVERNIGHT, DELAY, HELD_UP, *URGENT_FIGURES),
    *("outage in", *PROGRAMME_PEAKS),
    *("finality_p99", "finality_p50", "final_rate", LOAD_THROUGHPUT),
    *(KEEPS_UP, "load for"),
    *("time_down", "longest_wait", "view_changes"),
    "MB sent",
)
"""The names of the brief table's other columns; the last are left out first if it is too wide."""


class ResultColumn(NamedTuple):
    """A column of results, with one cell per setting. Tables select columns by their names."""

    name: str
    """A key of ``METRICS``, or else the heading."""
    cells: Sequence[str]
    has_two_lines: bool = False
    """Whether the heading is broken into two lines."""
    is_left_aligned: bool = False

    @property
    def text(self) -> Column:
        """The heading and the cells."""
        heading = METRICS[self.name].label if self.name in METRICS else self.name
        return (two_lines(heading) if self.has_two_lines else heading, *self.cells)


def search_columns(trials: Iterable[Trial]) -> list[ResultColumn]:
    """Table columns for capacity searches: each value's worst result and longest load duration."""
    results, lengths = [], []
    for _, group in groupby(trials, key=lambda trial: trial.row.settings):
        alike = list(group)
        results.append(_trial_result_text(max(alike, key=lambda trial: trial.failure)))
        length_us = max(trial.row.load_us or 0 for trial in alike)
        lengths.append(long_duration(length_us) if length_us else "-")
    return [ResultColumn("result", results), ResultColumn("load for", lengths)]


def _trial_result_text(trial: Trial) -> str:
    if trial.failure == "backlog":
        return "grows" if trial.is_behind else "unsure"
    return "misses" if trial.failure else "passes"


def brief_tables(
    rows: Sequence[RunRow], width: int, extra: Iterable[ResultColumn] = ()
) -> Iterator[Table]:
    """One table that fits ``width``, with as many of the ``BRIEF`` columns as there is room for.
    Figures with a limit and those of contracts come first, and get further tables if even they
    don't fit."""
    settings, figures = _columns(rows, width, extra)
    limited = _required_figures(rows)
    names = dict.fromkeys((*VERDICT_COLUMNS, *limited, *BRIEF))
    ranked = [column for name in names for column in figures if column.name == name]
    shown = _figures_that_fit(settings, ranked, width)
    yield _table(settings, [column for column in figures if column in shown])
    left_over = [column for column in ranked[len(shown) :] if column.name in limited]
    yield from _split(settings, left_over, width)


def tables(
    rows: Sequence[RunRow], width: int, extra: Iterable[ResultColumn] = ()
) -> Iterator[Table]:
    """Splits the result columns into as many tables as are needed to fit ``width``."""
    return _split(*_columns(rows, width, extra), width)


def load_tables(
    rows: Sequence[RunRow], width: int, extra: Sequence[ResultColumn], *, is_brief: bool
) -> Iterator[Table]:
    """The tables of a load test (``--rate``): one with throughput and latency and, unless
    ``is_brief``, one with the other figures. Any ``extra`` columns replace "keeps up"."""
    groups = list(group_by_point(rows).values())
    settings, others = _columns(rows, width, ())
    varied = zip(rows[0].settings, settings, strict=True)
    # The column of a varied rate is replaced by the rate that was offered.
    settings = [column for setting, column in varied if not setting.path.endswith("].rate")]
    loads = [[run.load for run in runs if run.load] for runs in groups]
    offered = (rate(group[0].offered_per_hour) if group else "-" for group in loads)
    settings.append(("offered", *offered))
    main = [*extra, _throughput_column(groups)]
    for heading, name in LOAD_PERCENTILES.items():
        main.append(ResultColumn(heading, _median_cells(name, groups)))
    in_main = {LOAD_THROUGHPUT, *LOAD_PERCENTILES.values()}
    others = [column for column in others if column.name not in in_main]
    limited = _required_figures(rows)
    main += (column for column in others if column.name in limited)
    refused = [max((load.refused for load in group), default=0) for group in loads]
    if any(refused):
        main.append(ResultColumn("refused", [f"{count:,}" for count in refused]))
    if any(verdict_of(row) != VERDICTS[0] for row in rows):
        main.append(ResultColumn("verdict", [_worst_verdict_cell(runs) for runs in groups]))
    if not extra:
        main.append(_keeps_up_column(groups)._replace(is_left_aligned=True))
    yield from _split(settings, main, width)
    if not is_brief:
        shown = {"finality_p50", "finality_p99", *(column.name for column in main)}
        yield from _split(
            settings, [column for column in others if column.name not in shown], width
        )


def _required_figures(rows: Sequence[RunRow]) -> list[str]:
    """The figures that even a brief table shows."""
    return [*limited_figures(rows), *contract_figure_names(rows)]


def _split(settings: list[Column], figures: list[ResultColumn], width: int) -> Iterator[Table]:
    while figures:
        leading = _figures_that_fit(settings, figures, width)
        yield _table(settings, leading)
        figures = figures[len(leading) :]


def _figures_that_fit(
    settings: list[Column], figures: list[ResultColumn], width: int
) -> list[ResultColumn]:
    """The first figures that fit beside the settings; at least one."""
    count = fitting([*settings, *(column.text for column in figures)], width) - len(settings)
    return figures[: max(1, count)]


def _table(settings: list[Column], figures: list[ResultColumn]) -> Table:
    left = [place for place, column in enumerate(figures, len(settings)) if column.is_left_aligned]
    return table_of([*settings, *(column.text for column in figures)], left)


def _median_cells(name: str, groups: Iterable[Sequence[RunRow]]) -> list[str]:
    return [str(median_figure(name, runs) or "-") for runs in groups]


def _throughput_column(groups: Iterable[Sequence[RunRow]]) -> ResultColumn:
    cells = []
    for runs in groups:
        per_hour = median_served_rate(runs)
        is_exact = per_hour is None or all(run.load and run.load.keeps_up for run in runs)
        cells.append(("" if is_exact else "~") + rate(per_hour))
    return ResultColumn(LOAD_THROUGHPUT, cells)


def _keeps_up_column(groups: Iterable[Sequence[RunRow]]) -> ResultColumn:
    """The column "keeps up". Of each setting's runs with the worst result (behind, else undecided),
    it shows the most frequent text."""
    cells = []
    for runs in groups:
        loads = [run.load for run in runs if run.load]
        behind = [load for load in loads if load.keeps_up is False]
        undecided = [load for load in loads if load.keeps_up is None]
        answers = Counter(map(keeps_up_cell, behind or undecided or loads))
        text, count = answers.most_common(1)[0] if loads else ("-", len(runs))
        cells.append(text if count == len(runs) else f"{text} in {count} of {len(runs)}")
    return ResultColumn(KEEPS_UP, cells)


def _columns(
    rows: Sequence[RunRow], width: int, extra: Iterable[ResultColumn]
) -> tuple[list[Column], list[ResultColumn]]:
    """The setting columns, and the result columns: verdict, ``extra``, money and medians."""
    points = group_by_point(in_business_currency(rows))
    groups = points.values()
    settings = list(zip(headings(rows[0].settings), *labels(list(points)), strict=True))
    figures = [
        ResultColumn("verdict", [_worst_verdict_cell(runs) for runs in groups]),
        *extra,
        *_money_columns(groups),
    ]
    # Money that settled because a fault delayed a freeze or the like, and unpaid intraday credit.
    for name in (ESCAPED, OVERNIGHT):
        for asset in _assets_with_figure(name, groups):
            figures.append(ResultColumn(name, [_worst_seed(name, runs, asset) for runs in groups]))
    figures += [*_hold_up_columns(groups), *_delay_columns(groups), *_urgent(groups)]
    for name in contract_figure_names(rows):
        cells = [str(median_contract_figure(name, runs)) for runs in groups]
        figures.append(ResultColumn(name, cells))
    if len(rows) > len(points) and count_runs_with_outage(rows):
        counts = [f"{count_runs_with_outage(runs)} of {len(runs)}" for runs in groups]
        figures.append(ResultColumn("outage in", counts))
    for name in PROGRAMME_PEAKS:
        cells = _median_cells(name, groups)
        if len(set(cells)) > 1:  # Most settings don't affect the tokens.
            figures.append(ResultColumn(name, cells))
    has_served = has_served_rate(rows)
    if has_served:
        figures.append(_throughput_column(groups))
    if any_run_fell_behind(rows):
        figures.append(_keeps_up_column(groups))
    for name, metric in METRICS.items():
        if metric.has_column and not (has_served and name in WHOLE_RUN_RATES):
            figures.append(ResultColumn(name, _median_cells(name, groups)))
    shown = {column.name for column in figures}
    for name in limited_figures(rows):
        if name in METRICS and name not in shown:
            figures += _figure_columns(name, groups)
    for name, cost in COSTS.items():
        figures.append(ResultColumn(name, [_median_cost_cell(cost, runs) for runs in groups]))
    figures = [column._replace(has_two_lines=True) for column in figures]
    widest = max(width_of(column.text) for column in figures)
    return shortened(settings, min(width // MAX_LABEL_SHARE, width - widest - 1)), figures


def _figure_columns(name: str, groups: Collection[Sequence[RunRow]]) -> Iterator[ResultColumn]:
    """The column of any figure. One of money has a column for each asset in which it isn't 0."""
    if not METRICS[name].per_asset:
        yield ResultColumn(name, _median_cells(name, groups))
        return
    for asset in _assets_with_figure(name, groups) or [""]:
        yield ResultColumn(name, [_worst_seed(name, runs, asset) for runs in groups])


def _median_cost_cell(cost: Callable[[RunRow], int | None], runs: Iterable[RunRow]) -> str:
    tenths = median(map(cost, runs))
    return "-" if tenths is None else _format_tenths(tenths)


def _worst_verdict_cell(runs: Sequence[RunRow]) -> str:
    """The worst verdict among one setting's runs, as in "UNSAFE" or "UNSAFE in 2 of 5"."""
    verdicts = [verdict_of(row) for row in runs]
    count = verdicts.count(worst := max(verdicts, key=VERDICTS.index))
    return worst if count == len(runs) else f"{worst} in {count} of {len(runs)}"


def verdict_of(row: RunRow) -> str:
    """The verdict on one run: the worse of its checks' verdict and any harm to its money."""
    return max((row.verdict, *(HARMS[harm] for harm in row.money.harms)), key=VERDICTS.index)


def _money_columns(groups: Collection[Sequence[RunRow]]) -> Iterator[ResultColumn]:
    """The value and count of failed, late and open money. Each cell has its setting's worst seed,
    because a median would hide a rare loss."""
    for outcome in MONEY:
        harmed = (row.money for runs in groups for row in runs if outcome in row.money.harms)
        assets = (line.asset for money in harmed for line in money.totals if line.part(outcome))
        for asset in dict.fromkeys(assets):
            yield ResultColumn(outcome, [_worst(runs, outcome, asset) for runs in groups])


def _hold_up_columns(groups: Collection[Sequence[RunRow]]) -> Iterator[ResultColumn]:
    """For each asset, the most value that the faults kept waiting in any seed, and for how long."""
    for asset in _assets_with_figure(HELD_UP, groups):
        yield ResultColumn(HELD_UP, [_hold_up_cell(runs, asset) for runs in groups])


def hold_up_note(rows: Sequence[RunRow]) -> str:
    """A footnote that explains why the value held up can be less than the late value. It is empty
    unless money also fails or is late without the faults."""
    baselines = (harm for row in rows for harm in row.money.baseline_harm)
    is_harmed = any(harm.value_unsettled or harm.value_settled_late for harm in baselines)
    if is_harmed and _assets_with_figure(HELD_UP, [rows]):
        return "value held up is only what the faults add; some money fails or is late without them"
    return ""


def _hold_up_cell(runs: Sequence[RunRow], asset: str) -> str:
    money = max((row.money for row in runs), key=lambda money: money.amount(asset, HELD_UP) or 0)
    if not (minor := money.amount(asset, HELD_UP)):
        return "-" if minor is None else "0"
    return f"{money.spoken(minor, asset)} ({money.settled_within(asset)})"


def _delay_columns(groups: Collection[Sequence[RunRow]]) -> Iterator[ResultColumn]:
    """The mean delay of payments, if any queue for cash or the settings vary the banks' cash. The
    transaction that queues a payment is final at once, so no other column shows that wait."""
    if not any(row.money.has_queue or row.varies_liquidity for runs in groups for row in runs):
        return
    assets = _assets_with_figure(DELAY, groups)
    for asset in assets:
        suffix = f" ({asset})" if len(assets) > 1 else ""
        delays = (median_figure(DELAY, runs, asset) for runs in groups)
        yield ResultColumn(DELAY, [f"{delay}{suffix}" if delay else "-" for delay in delays])


def _urgent(groups: Collection[Sequence[RunRow]]) -> Iterator[ResultColumn]:
    """The figures of urgent payments with the worst seed, in each asset that has such payments."""
    for asset in _assets_with_figure("urgent_delay", groups):
        for name in URGENT_FIGURES:
            yield ResultColumn(name, [_worst_seed(name, runs, asset) for runs in groups])


def _worst_seed(name: str, runs: Sequence[RunRow], asset: str) -> str:
    figures = [figure for row in runs if (figure := row.figure(name, asset))]
    worst = min if METRICS[name].lower_is_worse else max
    return str(worst(figures, key=lambda figure: figure.value)) if figures else "-"


def _assets_with_figure(name: str, groups: Collection[Sequence[RunRow]]) -> list[str]:
    """The assets in which a figure of money is above zero in any run."""
    assets: list[str] = []
    for row in chain(*groups):
        assets += (asset for asset in row.money.assets if row.money.amount(asset, name))
    return list(dict.fromkeys(assets))


def _worst(runs: Sequence[RunRow], outcome: Literal["failed", "late", "open"], asset: str) -> str:
    parts = ((row.money.part(outcome, asset), row.money) for row in runs)
    part, money = max(parts, key=lambda pair: (pair[0].value, pair[0].count))
    return f"{money.value(outcome, asset)} ({part.count:,})" if part else "0"
