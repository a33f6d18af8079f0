"""Turns each run of ``run --vary`` or ``chainsim.vary`` into cells, for CSV, JSON and tables.

A cell is a heading with a value. A ``RunRow`` has one run's varied settings and figures. Amounts
are in minor units, such as cents. A *screened* row is a quick estimate, from a run of the market
without consensus. The manual is generated from the lists in the docstrings here.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from chainsim.checks.contract_figure import ContractFigure
from chainsim.results.values.money.totals import COLUMNS
from chainsim.studies.planning.money import FAILED_AND_LATE
from chainsim.studies.planning.variation import RunRow, contract_figure_names, limited_figures
from chainsim.studies.stress.ranking import Ranking
from scenarios.tables.metrics import METRICS, MONEY_FIGURES, URGENT_FIGURES

FIGURES: Final = (
    *("seed", "offered_per_hour", "sent_per_hour", "final_per_hour"),
    *("finality_p50", "finality_p99", "view_changes", "availability_ppm"),
    *("bytes_sent", "exit_code", "finality_max", "height"),
    *("agreement_messages", "agreement_bytes", "signatures", "verifications", "verdict"),
)
"""The first columns of ``--csv``: fields of ``RunRow``, or its metrics. Other figures come last."""


def csv_lines(rows: Sequence[RunRow]) -> list[dict[str, object]]:
    """The CSV cells of each run by heading. All runs have columns for the assets of any run."""
    assets = dict.fromkeys(total.asset for row in rows for total in row.money.totals)
    harmed_assets = dict.fromkeys(asset for row in rows for asset in row.money.assets)
    has_urgent = any(harm.urgent for row in rows for harm in row.money.total_harm)
    limited = limited_figures(rows)
    hidden = set() if has_urgent else set(URGENT_FIGURES).difference(limited)
    names = [name for name in MONEY_FIGURES if name not in hidden]
    # Runs may vary different settings, but every line of a CSV file needs the same columns.
    paths = {setting.path: None for row in rows for setting in row.settings}
    paths.pop("seed", None)
    built_in = (name for name in limited if name in METRICS)
    of_contracts = contract_figure_names(rows)
    unlisted = [name for name in built_in if not (METRICS[name].is_listed or name in MONEY_FIGURES)]
    return [
        paths
        | dict((*cells(row), *_money_cells(row, assets), *_figure_cells(row, names, harmed_assets)))
        | {name: row.value(name) for name in unlisted}
        | contract_cells({name: row.contract_figures.get(name) for name in of_contracts})
        for row in rows
    ]


def contract_cells(figures: Mapping[str, ContractFigure | None]) -> dict[str, object]:
    """The value and the unit of each of the contracts' figures."""
    by_heading: dict[str, object] = {}
    for name, figure in figures.items():
        by_heading[name] = figure.value if figure else None
        by_heading[f"{name}.unit"] = figure.full_unit if figure else ""
    return by_heading


def rank_cells(
    ranking: Ranking, command: Callable[[RunRow], str | None]
) -> tuple[list[RunRow], list[dict[str, object]]]:
    """The runs in their ranked order, and the cells that the ranking adds to each.

    - ``rank``: The run's place, from 1 for the worst. Each asset that can't be converted has its
      own ranking, and a run is listed once, at its worst rank.
    - ``rank_value``, ``rank_asset``: The ranked figure, and its asset if it is money.
    - ``rank_value_failed``, ``rank_value_late``: In a ranking by money, the failed and the late
      value in that asset.
    - ``command``: The command that repeats the run.
    - ``screening``: With screening, ``screened``, or ``confirmed`` after a full run. A screened run
      has no ``exit_code`` or latencies, and JUnit lists it as skipped.
    - ``screened_value``: The ranked figure as screening estimated it.
    """
    places = ranking.places()
    added_cells = []
    for rank, asset, row in places:
        cells_of_row: dict[str, object] = {
            "rank": rank,
            "rank_value": ranking.value(row, asset),
            "rank_asset": asset,
            "command": command(row),
        }
        added_cells.append(cells_of_row)
        if ranking.is_money:
            for name in FAILED_AND_LATE:
                cells_of_row[f"rank_{name}"] = row.money.amount(asset, name)
        if ranking.asks_screening:
            cells_of_row["screening"] = "screened" if row.is_screened else "confirmed"
            estimate = row.money if row.is_screened else row.estimate
            cells_of_row["screened_value"] = estimate and estimate.amount(asset, ranking.figure)
    return [place.row for place in places], added_cells


def _figure_cells(
    row: RunRow, names: Sequence[str], assets: Iterable[str]
) -> Iterator[tuple[str, object]]:
    """Yields the figures of money in each asset, and details of the value that faults held up."""
    money = row.money
    for asset in assets:
        for name in names:
            yield _heading(name, asset), money.amount(asset, name)
        yield f"still_open_{asset}_minor", money.impact(asset).still_open if money.impacts else None
        hold_up = money.settlements.hold_up(asset)
        yield f"held_up_duration_{asset}_us", hold_up and hold_up.duration_us
        yield f"held_up_mean_wait_{asset}_us", hold_up and hold_up.mean_wait_us
        yield f"held_up_never_settled_{asset}_minor", hold_up and hold_up.never_settled


def _heading(figure: str, asset: str) -> str:
    return f"{figure}_{asset}_{'minor' if METRICS[figure].unit == 'money' else 'us'}"


def _lower_bound_headings(row: RunRow) -> Iterator[str]:
    """The headings of the cells whose true value may be higher."""
    yield from row.rising.difference(MONEY_FIGURES)
    for asset in row.money.assets:
        for name in MONEY_FIGURES:
            if (figure := row.figure(name, asset)) and figure.at_least:
                yield _heading(name, asset)


def _money_cells(row: RunRow, assets: Iterable[str]) -> Iterator[tuple[str, object]]:
    """Yields the count and value of each asset's settlements, by outcome."""
    yield "money_harms", " ".join(row.money.harms)
    for asset in assets:
        for column in COLUMNS:
            part = row.money.part(column, asset)
            yield f"{column}_{asset}_count", part.count
            yield f"{column}_{asset}_minor", None if part.unknown else part.value


def cells(row: RunRow) -> Iterator[tuple[str, object]]:
    """The heading and value of each setting and figure of one run.

    - ``rising``: The figures that are only lower bounds, because requests were still pending at the
      end.
    - ``concerns``: The reasons for the verdict ``warning``.
    - ``did_nothing``: The faults that had no effect; ``idle`` in JSON.
    - ``load_us``, ``keeps_up``: The length of the steady load, and whether the network keeps up
      with it.
    - ``backlog_growth_per_hour``: The growth of the number of requests that are due but not final.
    - ``bottleneck``: The ``description`` of the bottleneck.
    - ``bottleneck_resource``, ``bottleneck_node``, ``bottleneck_work``, ``bottleneck_settings``,
      ``bottleneck_is_tested``: The bottleneck's other fields.

    ``csv_lines`` adds the columns of money:

    - ``money_harms``: ``money.harms`` of the JSON.
    - ``late_EUR_count``, ``late_EUR_minor``: For each asset, the count and the value of the
      ``due``, ``on_time``, ``late``, ``failed`` and ``open`` settlements. A value that is partly
      unknown is empty.
    - ``value_held_up_EUR_minor``, ``mean_delay_EUR_us``: Each figure of money in each asset.
    - ``CONTRACT.FIGURE``, ``CONTRACT.FIGURE.unit``: Each figure of a contract, and its unit. Its
      money is in major units.
    """
    for setting in row.settings:
        if setting.path != "seed":  # already one of FIGURES
            yield setting.path, setting.value
    for name in FIGURES:
        yield name, getattr(row, name, row.metrics.get(name))
    yield "rising", " ".join(sorted(_lower_bound_headings(row)))
    yield "did_nothing", "; ".join(row.idle)
    yield "load_us", row.load_us
    yield "backlog_growth_per_hour", row.backlog and row.backlog.growth_per_hour
    yield "bottleneck_resource", None if row.is_screened else row.bottleneck.resource
    yield "bottleneck_node", row.bottleneck.node
    yield "bottleneck_work", row.bottleneck.work
    yield "bottleneck_settings", " ".join(row.bottleneck.settings)
    yield "bottleneck", row.bottleneck.description
    for name, metric in METRICS.items():
        if metric.is_listed and not metric.per_asset and name not in FIGURES:
            yield name, row.metrics.get(name)
    yield "keeps_up", row.load and row.load.keeps_up
    yield "bottleneck_is_tested", row.bottleneck.is_tested
    yield "concerns", " ".join(row.concerns)
