"""Builds the table of a load whose rate rises and falls, with a row for each of its stages."""

from collections.abc import Iterator
from typing import Final

from chainsim.report.wording.network.load_stages import rate_or_zero
from chainsim.report.wording.summary.table import Cell, Table, left_out
from chainsim.results.values.load_stages import ServedStage
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.quantities import long_duration, seconds

_COLUMNS: Final = (">for", ">offered", ">served", ">p50", ">p99", ">backlog")


def stage_tables(summary: RunSummary, limit: int | None = None) -> Iterator[Table]:
    """Yields a table for each load with stages. Of more than ``limit`` stages, it shows those with
    the highest latency."""
    loads = summary.load.steady
    for place, load in enumerate(loads):
        stages = list(enumerate(load.stages))
        slowest = sorted(stages, key=lambda numbered: numbered[1].p99_us or 0, reverse=True)
        rows = [
            _stage_row(index, stage, f"load.steady.{place}.stages.{index}")
            for index, stage in sorted(slowest[:limit])
        ]
        if rows:
            name = f"workload[{load.workload}]" if loads[1:] else "the load"
            # The short summary omits the title, so a heading names one of several loads too.
            columns = (f">{name} stage" if loads[1:] else ">stage", *_COLUMNS)
            note = left_out(len(stages) - len(rows), "--verbose prints all")
            yield Table(f"Stages of {name}", columns, rows, note)


def _stage_row(index: int, stage: ServedStage, path: str) -> list[Cell | str]:
    offered = rate_or_zero(stage.to_per_hour)
    if stage.from_per_hour != stage.to_per_hour:
        offered = f"{rate_or_zero(stage.from_per_hour)} to {offered}"
    row: list[Cell | str] = [
        str(index + 1),
        long_duration(stage.until_us - stage.from_us),
        offered,
        rate_or_zero(stage.served_per_hour),
    ]
    for name, latency_us in (("p50_us", stage.p50_us), ("p99_us", stage.p99_us)):
        if latency_us is None:
            row.append("-")
        else:
            text = f"{'>= ' if stage.open else ''}{seconds(latency_us)}"
            row.append(Cell(text, "", f"{path}.{name}", latency_us))
    return [*row, Cell(f"{stage.backlog:,}", "", f"{path}.backlog", stage.backlog)]
