"""The lines of the charts of a load with stages, which the report and ``--chart`` both draw."""

from math import nan
from typing import NamedTuple

from chainsim.results.values.steady_load import ServedLoad
from scenarios.values.units import HOUR_US, SECOND_US


class Panel(NamedTuple):
    """One chart over time: the label of its vertical axis, and its lines by their names."""

    label: str
    lines: dict[str, list[float]]


def times_s(load: ServedLoad) -> list[float]:
    """The middle of each interval of the load's curve, in seconds since the run began."""
    half_us = (load.curve[0].until_us - load.stages[0].from_us) / 2
    return [(point.until_us - half_us) / SECOND_US for point in load.curve]


def stage_ends_s(load: ServedLoad) -> list[float]:
    """The end of each stage, on the same scale as ``times_s``."""
    return [stage.until_us / SECOND_US for stage in load.stages]


def panels(load: ServedLoad) -> tuple[Panel, Panel]:
    """The offered and the served rate, and the latency of the arrivals that were due then."""
    things = "trades" if load.transactions_each > 1 else "requests"
    is_slow = max(point.offered_per_hour for point in load.curve) < HOUR_US // SECOND_US
    unit, per_hour = ("an hour", 1) if is_slow else ("a second", HOUR_US // SECOND_US)
    rates = {
        "offered": [point.offered_per_hour / per_hour for point in load.curve],
        "served": [point.served_per_hour / per_hour for point in load.curve],
    }
    latencies = {
        "p99": [_seconds(point.p99_us) for point in load.curve],
        "p50": [_seconds(point.p50_us) for point in load.curve],
    }
    return Panel(f"{things} {unit}", rates), Panel("seconds until final", latencies)


def _seconds(us: int | None) -> float:
    """A time in seconds. An interval without arrivals has none, which leaves a gap in its line."""
    return nan if us is None else us / SECOND_US
