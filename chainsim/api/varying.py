"""Runs a scenario under each combination of settings, for ``run --vary`` and ``chainsim.vary``."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Executor, wait
from typing import Final

import msgspec

from chainsim.exit_codes import Refused
from chainsim.explore.sweep.pools import Here
from chainsim.planning.variation import Point, Row, measure, require_small_grid
from chainsim.results.settlements.values import COLUMNS
from chainsim.stopping import POLL_S
from scenarios.metrics import METRICS
from scenarios.schema import Scenario

MAX_SEED: Final = 2**63 - 1

FIGURES: Final = (
    *("seed", "offered_per_hour", "sent_per_hour", "final_per_hour"),
    *("finality_p50", "finality_p99", "view_changes", "availability_ppm"),
    *("bytes_sent", "exit_code", "finality_max", "height"),
    *("agreement_messages", "agreement_bytes", "signatures", "verifications", "verdict"),
)
"""The first columns of ``--csv``: fields of ``Row``, or its metrics. Other figures come last."""


def seeded(first: Scenario, count: int) -> list[Scenario]:
    """Copies of the scenario with ``count`` consecutive seeds. Raises ``Refused``."""
    if first.seed + count - 1 > MAX_SEED:
        raise Refused(f"--seeds: {count} seeds from {first.seed} exceed the maximum {MAX_SEED}")
    return [msgspec.structs.replace(first, seed=first.seed + n) for n in range(count)]


def measure_all(
    executor: Executor,
    scenarios: Sequence[tuple[Point, Scenario]],
    seeds: int,
    progress: Callable[[int, int], None] = lambda _done, _total: None,
) -> list[Row]:
    """Runs each combination's scenario with ``seeds`` seeds; ``progress`` gets (done, total)."""
    require_small_grid((len(scenarios), seeds))
    tasks = [(each, point) for point, first in scenarios for each in seeded(first, seeds)]
    rows: list[Row] = []
    if isinstance(executor, Here):  # it can't be polled, so each run reports
        for task in tasks:
            rows.append(measure(*task, progress=lambda _: progress(len(rows), len(tasks))))
        return rows
    for future in [executor.submit(measure, *task) for task in tasks]:
        while wait([future], POLL_S).not_done:
            progress(len(rows), len(tasks))
        rows.append(future.result())
    return rows


def csv_lines(rows: Sequence[Row]) -> list[dict[str, object]]:
    """The CSV cells of each run by heading. All runs have columns for the assets of any run."""
    assets = dict.fromkeys(it.asset for row in rows for it in row.money.totals)
    return [dict((*cells(row), *_money_cells(row, assets))) for row in rows]


def _money_cells(row: Row, assets: Iterable[str]) -> Iterator[tuple[str, object]]:
    yield "money_harms", " ".join(row.money.harms)
    for asset in assets:
        for column in COLUMNS:
            part = row.money.part(column, asset)
            yield f"{column}_{asset}_count", part.count
            yield f"{column}_{asset}_minor", None if part.unknown else part.value


def cells(row: Row) -> Iterator[tuple[str, object]]:
    """The heading and value of each setting and figure of one run."""
    for setting in row.point:
        path, _, value = setting.partition("=")
        if path != "seed":  # already one of FIGURES
            yield path, value
    for name in FIGURES:
        yield name, getattr(row, name, row.metrics.get(name))
    yield "rising", " ".join(sorted(row.rising))
    yield "did_nothing", "; ".join(row.idle)
    yield "load_us", row.load_us
    yield "backlog_growth_per_hour", row.backlog and row.backlog.growth_per_hour
    yield "bottleneck_resource", row.bottleneck.resource
    yield "bottleneck_node", row.bottleneck.node
    yield "bottleneck_work", row.bottleneck.work
    yield "bottleneck_settings", " ".join(row.bottleneck.settings)
    yield "bottleneck", row.bottleneck.description
    for name, metric in METRICS.items():
        if metric.label and name not in FIGURES:
            yield name, row.metrics.get(name)
