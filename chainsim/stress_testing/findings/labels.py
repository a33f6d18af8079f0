"""Arranges ranked runs by the target and the start of their fault, and labels both."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from typing import Final, NamedTuple

from chainsim.planning import setting_labels
from chainsim.planning.variation import Point, Row
from chainsim.results.story.names import city_name
from chainsim.results.story.settings import Settings, noun
from chainsim.stress_testing.outages.planned import DAY_PATH, path_of
from chainsim.stress_testing.outages.ranges import START_PATH, TARGET_PATH
from chainsim.stress_testing.ranking import Ranking
from scenarios.syntax.overrides import parse_value
from scenarios.units import parse_duration, parse_moment

DATED: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2} ")
"""Matches the label of a start that begins with a date."""


def labels(ranking: Ranking) -> dict[Point, tuple[str, ...]]:
    """The labels of each combination's values as people write them, unless two would look alike."""
    points = [row.point for row in ranking.rows]
    usual = setting_labels.labels(points)
    plain = [
        tuple(map(partial(_label, ranking), *pair)) for pair in zip(points, usual, strict=True)
    ]
    return dict(zip(points, plain if len(set(plain)) == len(set(usual)) else usual, strict=True))


def _label(ranking: Ranking, setting: str, usual: str) -> str:
    path, _, text = setting.partition("=")
    value = parse_value(text)
    if TARGET_PATH.fullmatch(path):
        return " + ".join(
            _target(ranking, str(it)) for it in (value if isinstance(value, list) else [value])
        )
    if isinstance(value, list) and value and all(isinstance(entry, dict) for entry in value):
        # A whole list of validators or parties would fill several lines of a sentence.
        ids = [str(entry["id"]) for entry in value if "id" in entry]
        return f"[{', '.join(ids)}]" if len(ids) == len(value) else usual
    if START_PATH.fullmatch(path) and not parse_moment(value):
        return usual
    return ranking.settings.value(path, value if isinstance(value, str) else usual)


def _target(ranking: Ranking, selector: str) -> str:
    city = selector.removeprefix("city:")
    return ranking.node_label(selector) if city == selector else city_name(city)


def other_settings(ranking: Ranking) -> dict[int, str]:
    """The names of the settings that vary besides target and start, by their place in a point."""
    paths = [setting.partition("=")[0] for setting in ranking.rows[0].point]

    def name(path: str) -> str:
        is_replaced = any(path.startswith(f"{array}[") for array in paths)
        return (Settings() if is_replaced else ranking.settings).name(path)

    return {place: name(path) for place, path in enumerate(paths) if not is_outage(path)}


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
    """All other settings: ``the calendar extension set to 3 h``."""
    name: str
    """A short label of everything but the start: ``bank-b with extension 3 h``."""
    remedy: str
    """The other settings that don't choose the day: ``the calendar extension to 3 h``."""
    remedy_value: str
    day: str
    """The values of those that do: ``monday.csv``."""


def cases(ranking: Ranking) -> dict[Point, Case]:
    """The labels of each combination, in the order of the user's values."""
    first, others = ranking.rows[0].point, other_settings(ranking)
    index = start_index(first)
    nouns = others if len(others) > 1 else {n: noun(first[n].partition("=")[0]) for n in others}

    days = [place for place in others if DAY_PATH.fullmatch(path_of(first[place]))]
    remedies = {place: name for place, name in others.items() if place not in days}

    def case(values: Sequence[str]) -> Case:
        target = " + ".join(value for n, value in enumerate(values) if n not in (index, *others))
        brief = " and ".join(f"{name} {values[n]}" for n, name in nouns.items())
        return Case(
            target=target,
            start="" if index is None else values[index],
            alternative=" and ".join(
                f"the {name} set to {values[n]}" for n, name in others.items()
            ),
            name=" with ".join(filter(None, (target, brief))),
            remedy=" and ".join(f"the {name} to {values[n]}" for n, name in remedies.items()),
            remedy_value=" and ".join(
                # Among several settings, a value alone would not show which it belongs to.
                f"{name} {values[n]}" if len(remedies) > 1 else values[n]
                for n, name in remedies.items()
            ),
            day=", ".join(values[place] for place in days),
        )

    return {point: case(values) for point, values in labels(ranking).items()}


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
