"""Arranges ranked runs by the target and the start of their fault, and labels both."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from chainsim.planning import setting_labels
from chainsim.planning.ranges import START_PATH, TARGET_PATH
from chainsim.planning.ranking import Ranking
from chainsim.planning.variation import Point, Row
from chainsim.text.names import shown_node
from scenarios.syntax.overrides import parse_value
from scenarios.units import parse_duration, parse_moment

DATED: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2} ")
"""Matches the label of a start that begins with a date."""


def labels(points: Sequence[Point]) -> list[tuple[str, ...]]:
    """The labels of each combination's settings, with targets and starts as people write them."""
    return [
        tuple(map(_label, point, usual))
        for point, usual in zip(points, setting_labels.labels(points), strict=True)
    ]


def _label(setting: str, usual: str) -> str:
    path, _, text = setting.partition("=")
    value = parse_value(text)
    if TARGET_PATH.fullmatch(path):
        return " + ".join(
            shown_node(str(it)) for it in (value if isinstance(value, list) else [value])
        )
    if START_PATH.fullmatch(path) and (moment := parse_moment(value)):
        return moment.isoformat(" ").removesuffix(":00")
    return usual


def start_index(point: Point) -> int | None:
    """The position of the first setting that is a fault's start; None if there is none."""
    return next(
        (n for n, it in enumerate(point) if START_PATH.fullmatch(it.partition("=")[0])), None
    )


def is_outage(setting: str) -> bool:
    """Whether a setting is the target or the start of a fault."""
    path = setting.partition("=")[0]
    return bool(TARGET_PATH.fullmatch(path) or START_PATH.fullmatch(path))


def named_labels(points: Sequence[Point]) -> list[tuple[str, ...]]:
    """Like ``labels``, but other settings than targets and starts have a name: ``city=dubai``."""
    heads = zip(points[0], setting_labels.headings(points[0]), strict=True)
    names = ["" if is_outage(setting) else f"{head}=" for setting, head in heads]
    return [tuple(map(str.__add__, names, own)) for own in labels(points)]


def alternatives(ranking: Ranking, asset: str) -> dict[str, list[Row]]:
    """The runs, the worst first, for each value of the settings that vary besides a fault's target
    and start. Empty unless both kinds vary."""
    points = [row.point for row in ranking.rows]
    names = {
        point: ", ".join(
            it for setting, it in zip(point, own, strict=True) if not is_outage(setting)
        )
        for point, own in zip(points, named_labels(points), strict=True)
    }
    groups: dict[str, list[Row]] = {name: [] for name in names.values()}
    for row in ranking.worst_seeds(asset):
        groups[names[row.point]].append(row)
    return groups if len(groups) > 1 and any(map(is_outage, points[0])) else {}


class Axes:
    """Runs by target and start. All varied settings other than the start count as the target."""

    def __init__(self, rows: Sequence[Row]) -> None:
        """``rows`` has one run for each combination of settings, the worst first."""
        self.targets: Final[dict[str, dict[str, Row]]] = {}
        """The runs of each target by start; both are in the order of ``rows``."""
        index, times = start_index(rows[0].point), dict[str, tuple[str, int]]()
        for row, own in zip(rows, named_labels([it.point for it in rows]), strict=True):
            start = "" if index is None else own[index]
            target = ", ".join(it for place, it in enumerate(own) if place != index)
            self.targets.setdefault(target, {}).setdefault(start, row)
            times[start] = _time(row.point[index].partition("=")[2] if index is not None else "")
        self.starts: Final = sorted(times, key=times.__getitem__)
        """All starts, in order of time."""


def _time(text: str) -> tuple[str, int]:
    """A key that sorts starts by time; durations come before dates."""
    if moment := parse_moment(value := parse_value(text)):
        return moment.isoformat(), 0
    return "", parse_duration(value) if text else 0
