"""Arranges ranked runs by the target and the start of their fault, and labels both."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from chainsim.planning import setting_labels
from chainsim.planning.ranges import START_PATH, TARGET_PATH
from chainsim.planning.ranking import Ranking
from chainsim.planning.variation import Point, Row
from chainsim.results.story.names import city_name
from chainsim.text.names import shown_node
from scenarios.syntax.overrides import parse_value
from scenarios.units import parse_duration, parse_moment

DATED: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2} ")
"""Matches the label of a start that begins with a date."""


def labels(points: Sequence[Point]) -> list[tuple[str, ...]]:
    """The labels of each combination's settings, with targets and starts as people write them."""
    usual = setting_labels.labels(points)
    plain = [tuple(map(_label, *pair)) for pair in zip(points, usual, strict=True)]
    return plain if len(set(plain)) == len(set(usual)) else usual


def _label(setting: str, usual: str) -> str:
    path, _, text = setting.partition("=")
    value = parse_value(text)
    if TARGET_PATH.fullmatch(path):
        return " + ".join(
            _target(str(it)) for it in (value if isinstance(value, list) else [value])
        )
    if path.endswith(".city"):
        return city_name(str(value))
    if START_PATH.fullmatch(path) and (moment := parse_moment(value)):
        return moment.isoformat(" ").removesuffix(":00")
    return usual


def _target(selector: str) -> str:
    city = selector.removeprefix("city:")
    return shown_node(selector) if city == selector else city_name(city)


def start_index(point: Point) -> int | None:
    """The position of the first setting that is a fault's start; None if there is none."""
    return next(
        (n for n, it in enumerate(point) if START_PATH.fullmatch(it.partition("=")[0])), None
    )


def is_outage(setting: str) -> bool:
    """Whether a setting is the target or the start of a fault."""
    path = setting.partition("=")[0]
    return bool(TARGET_PATH.fullmatch(path) or START_PATH.fullmatch(path))


class Case(NamedTuple):
    """The labels of one combination of settings; each is empty if no such setting varies."""

    target: str
    start: str
    alternative: str
    """All other settings: ``bank-b in Dubai`` or ``calendar.extension = 3h``."""

    @property
    def name(self) -> str:
        """The label of everything but the start."""
        return " with ".join(filter(None, (self.target, self.alternative)))


def cases(ranking: Ranking) -> dict[Point, Case]:
    """The labels of each combination, in the order of the user's values."""
    points = [row.point for row in ranking.rows]
    index, paths = start_index(points[0]), [it.partition("=")[0] for it in points[0]]
    names = () if "validators" in paths else ranking.validators
    prefixes = {f"validators[{n}].city": f"{name} in " for n, name in enumerate(names)}

    def case(values: Sequence[str]) -> Case:
        rest = [pair for n, pair in enumerate(zip(paths, values, strict=True)) if n != index]
        others = (prefixes.get(path, f"{path} = ") + it for path, it in rest if not is_outage(path))
        target = " + ".join(it for path, it in rest if is_outage(path))
        return Case(target, "" if index is None else values[index], " and ".join(others))

    return dict(zip(points, map(case, labels(points)), strict=True))


class Axes:
    """Runs by target and start. All varied settings other than the start count as the target."""

    def __init__(self, ranking: Ranking, asset: str) -> None:
        self.targets: Final[dict[str, dict[str, Row]]] = {}
        """The worst seed of each target by start; both are in the order of the ranking."""
        index, times = start_index(ranking.rows[0].point), dict[str, tuple[str, int]]()
        labelled = cases(ranking)
        for row in ranking.worst_seeds(asset):
            case = labelled[row.point]
            self.targets.setdefault(case.name, {}).setdefault(case.start, row)
            times[case.start] = _time("" if index is None else row.point[index].partition("=")[2])
        self.starts: Final = sorted(times, key=times.__getitem__)
        """All starts, in order of time."""


def _time(text: str) -> tuple[str, int]:
    """A key that sorts starts by time; durations come before dates."""
    if moment := parse_moment(value := parse_value(text)):
        return moment.isoformat(), 0
    return "", parse_duration(value) if text else 0
