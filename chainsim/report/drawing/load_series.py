"""The lines of the charts of a load with stages, which the report and ``--chart`` both draw."""

from collections.abc import Iterable, Iterator
from itertools import pairwise
from math import nan
from typing import Final, Literal, NamedTuple

from chainsim.results.values.steady_load import ServedLoad
from scenarios.values.units import HOUR_US, SECOND_US

SECONDS_IN_HOUR: Final = HOUR_US // SECOND_US


class Line(NamedTuple):
    """The corners of a line, at seconds since the run began. NaN leaves a gap."""

    name: str
    dash: Literal["solid", "dashed"]
    times_s: list[float]
    values: list[float]


class Panel(NamedTuple):
    """One chart over time: the label of its vertical axis, and its lines."""

    label: str
    lines: list[Line]


def stage_ends_s(load: ServedLoad) -> list[float]:
    """The end of each stage, in seconds since the run began."""
    return [stage.until_us / SECOND_US for stage in load.stages]


def panels(load: ServedLoad) -> Iterator[Panel]:
    """Yields the offered and the served rate, the backlog, and the latency of the arrivals that
    were due at each time."""
    things = "trades" if load.transactions_each > 1 else "requests"
    ends_us, offered, served, p50s_us, p99s_us = zip(*load.curve, strict=True)
    edges_s = [at_us / SECOND_US for at_us in (load.stages[0].from_us, *ends_us)]
    is_slow = max(offered) < SECONDS_IN_HOUR
    unit, per_hour = ("an hour", 1) if is_slow else ("a second", SECONDS_IN_HOUR)
    rates = [
        Line("offered", "dashed", *_steps(edges_s, offered, per_hour)),
        Line("served", "solid", *_steps(edges_s, served, per_hour)),
    ]
    yield Panel(f"{things} {unit}", rates)
    if load.backlogs:  # Release 0.20.0 didn't record them.
        yield Panel(f"{things} waiting", [Line("backlog", "solid", edges_s, [0, *load.backlogs])])
    latencies = [
        Line("p99", "dashed", *_steps(edges_s, p99s_us, SECOND_US)),
        Line("p50", "solid", *_steps(edges_s, p50s_us, SECOND_US)),
    ]
    yield Panel("seconds until final", latencies)


def _steps(
    edges_s: list[float], values: Iterable[int | None], unit: int
) -> tuple[list[float], list[float]]:
    """The times and levels of a line that keeps each value, divided by ``unit``, for the whole of
    its interval. Slopes would move a part of the value into the next stage."""
    times_s: list[float] = []
    levels: list[float] = []
    for interval_s, value in zip(pairwise(edges_s), values, strict=True):
        level = nan if value is None else value / unit
        times_s += interval_s
        levels += (level, level)
    return times_s, levels
