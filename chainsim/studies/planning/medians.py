"""Summarises runs that differ only in their seeds, for the tables and charts of ``run --vary``.

A ``RunRow`` has the measurements (*figures*) of one run, and its ``point`` is its combination of
settings. A figure is only a lower bound (``at_least``) if requests were still open at the end.
"""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from chainsim.checks.contract_figure import ContractFigure
from chainsim.results.values.measured import Measured
from chainsim.results.values.percentiles import percentile
from chainsim.studies.planning.variation import Point, RunRow
from scenarios.tables.metrics import METRICS


def group_by_point(rows: Iterable[RunRow]) -> dict[Point, list[RunRow]]:
    """Groups runs by their settings, in order of first appearance."""
    groups: dict[Point, list[RunRow]] = {}
    for row in rows:
        groups.setdefault(row.settings, []).append(row)
    return groups


def in_business_currency(rows: Sequence[RunRow]) -> Sequence[RunRow]:
    """Restate the rows' money in the currency that was traded, instead of the chain's main one.

    The rows stay unchanged unless each run traded in exactly one currency, other than the main one.
    """
    shown = []
    for row in rows:
        if not (unconverted := row.money.unconverted):
            return rows
        money = replace(
            row.money,
            total_harm=unconverted.total_harm,
            baseline_harm=unconverted.baseline_harm,
            impacts=unconverted.impacts,
            hold_ups=unconverted.hold_ups,
        )
        shown.append(replace(row, money=money))
    return shown


def median(values: Iterable[int | None], *, upper: bool = False) -> int | None:
    """The median of the values other than None; None if there are no such values. Of an even
    number, it is the lower middle one, or the higher if ``upper`` is set, and never their mean."""
    known = sorted((value for value in values if value is not None), reverse=upper)
    return percentile(known, 50) if known else None


def median_figure(name: str, runs: Iterable[RunRow], asset: str = "") -> Measured | None:
    """The median of a figure over the runs that have it. It is marked as a lower bound if it
    depends on a run whose figure is only a lower bound."""
    known = [figure for run in runs if (figure := run.figure(name, asset))]
    # Always take the more favourable middle value, so that uptime and downtime are of the same run.
    upper = METRICS[name].lower_is_worse
    value = median((figure.value for figure in known), upper=upper)
    if value is None:
        return None
    # The true value behind a lower bound may be higher. Test whether the median would then move.
    risen = median(
        (value + 1 if figure.at_least else figure.value for figure in known), upper=upper
    )
    return known[0]._replace(value=value, at_least=risen != value, at_most=None)


def median_contract_figure(name: str, runs: Iterable[RunRow]) -> ContractFigure:
    """A contract's figure in the run with the lower middle value, of those that have a value."""
    figures = (run.contract_figures.get(name, ContractFigure()) for run in runs)
    known = [figure for figure in figures if figure.value is not None]
    known.sort(key=lambda figure: figure.value or 0)
    return known[(len(known) - 1) // 2] if known else ContractFigure()


def median_served_rate(runs: Iterable[RunRow]) -> int | None:
    """The median of the hourly rates that the network served; None if any run's rate is unknown.
    Such runs ended with open requests, so leaving them out would hide the worst ones."""
    rates = [run.load.served_per_hour if run.load else None for run in runs]
    return None if None in rates else median(rates, upper=True)


def any_run_fell_behind(runs: Iterable[RunRow]) -> bool:
    """Whether the network fell behind its steady load in any of the runs."""
    return any(run.load and run.load.keeps_up is False for run in runs)


def has_served_rate(rows: Iterable[RunRow]) -> bool:
    """Whether some run measured the rate served under a steady load. Tables and charts then show
    that rate instead of the average over the whole run."""
    return any(row.load and row.load.served_per_hour is not None for row in rows)


def count_runs_with_outage(runs: Iterable[RunRow]) -> int:
    """The number of runs with an outage. A median hides an outage that few seeds have."""
    return sum(bool(run.metrics.get("time_down")) for run in runs)
