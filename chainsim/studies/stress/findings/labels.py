"""Labels the runs of a stress test for tables and sentences, and arranges them by target and start.

A run's ``Point`` is its tuple of settings; all runs have the same paths in the same order. A
setting may choose the outage's *target* (``faults[0].node=city:lahore``, labelled "Lahore"), its
*start*, or the day that is tested. Any other is a *remedy*, such as longer opening hours.
The ``Ranking`` holds all runs, the most harmful first.
"""

import re
from collections.abc import Sequence
from datetime import datetime
from typing import Final, NamedTuple

from chainsim.report.wording.names import city_name
from chainsim.report.wording.variants.setting_values import distinct_value_phrases
from chainsim.report.wording.variants.settings import Settings, noun
from chainsim.studies.planning import setting_labels
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.outages.ranges import chosen_by
from chainsim.studies.stress.ranking import Ranking
from scenarios.market.node_groups import ALL_VALIDATORS
from scenarios.syntax.overrides import Setting, parse_value
from scenarios.values.units import parse_start

DATED: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2} ")
"""Matches the label of a start that begins with a date."""


def labels(ranking: Ranking) -> dict[Point, tuple[str, ...]]:
    """Map each point to a readable label for each of its settings. Different values of a setting
    get different labels."""
    points = list(dict.fromkeys(row.settings for row in ranking.rows))
    label_of: dict[Setting, str] = {}
    for column in zip(*points, strict=True):
        settings = list(dict.fromkeys(column))
        label_of.update(zip(settings, _labels_of(ranking, settings), strict=True))
    return {point: tuple(label_of[setting] for setting in point) for point in points}


def _labels_of(ranking: Ranking, settings: Sequence[Setting]) -> list[str]:
    """The labels of the different values of one setting."""
    path = settings[0].path
    texts = [setting.value for setting in settings]
    if path == "faults":
        return [label for (label,) in setting_labels.labels([(setting,) for setting in settings])]
    if not is_outage_setting(path):
        return distinct_value_phrases(ranking.settings, path, list(map(parse_value, texts)))
    plain = [_outage_label(ranking, path, text) for text in texts]
    return plain if len(set(plain)) == len(texts) else texts


def _outage_label(ranking: Ranking, path: str, text: str) -> str:
    """The label of a target or a start, whose value is ``text``."""
    value = parse_value(text)
    if chosen_by(path) == "target":
        selectors = value if isinstance(value, list) else [value]
        return " + ".join(_target_label(ranking, str(selector)) for selector in selectors)
    if not parse_start(value):
        return text
    return ranking.settings.value(path, value if isinstance(value, str) else text)


def _target_label(ranking: Ranking, selector: str) -> str:
    if selector == ALL_VALIDATORS:
        # ``chainsim stress`` (which sets ``outages``) takes down the standby sites too, as a bug in
        # the software would. A user's own fault may not.
        return "the validators' software" if ranking.outages else "all validators"
    city = selector.removeprefix("city:")
    return ranking.node_label(selector) if city == selector else city_name(city)


def other_settings(ranking: Ranking) -> dict[int, str]:
    """Name the varied settings other than target and start; the keys are positions in a point."""
    paths = [setting.path for setting in ranking.rows[0].settings]

    def name(path: str) -> str:
        # A setting is normally named after the scenario's entry that it changes. That would mislead
        # if the entry's whole list, such as ``faults``, is varied too.
        is_replaced = any(path.startswith(f"{array}[") for array in paths)
        return (Settings() if is_replaced else ranking.settings).name(path)

    return {place: name(path) for place, path in enumerate(paths) if not is_outage_setting(path)}


def is_outage_setting(path: str) -> bool:
    """Whether a setting is the target or the start of a fault."""
    return chosen_by(path) in ("target", "start")


class CaseLabels(NamedTuple):
    """The labels of one combination of settings; each is empty if no such setting varies."""

    target: str
    start: str
    alternative: str
    """The settings besides target and start: ``the calendar extension set to 3 h``."""
    name: str
    """A short label of everything but the start: ``bank-b with extension 3 h``."""
    remedy: str
    """The same settings, except for the tested day: ``the calendar extension to 3 h``."""
    remedy_value: str
    """Only the values of ``remedy``: ``3 h``."""
    day: str
    """The values of the settings that choose the tested day: ``monday.csv``."""


def labels_by_point(ranking: Ranking) -> dict[Point, CaseLabels]:
    """The labels of each combination, in the order of the user's values."""
    first, others = ranking.rows[0].settings, other_settings(ranking)
    starts = (n for n, setting in enumerate(first) if chosen_by(setting.path) == "start")
    index = next(starts, None)
    # A single further setting is named by a bare noun, and several by their full names.
    nouns = others if len(others) > 1 else {n: noun(first[n].path) for n in others}

    days = [place for place in others if chosen_by(first[place].path) == "day"]
    remedies = {place: name for place, name in others.items() if place not in days}

    def case(values: Sequence[str]) -> CaseLabels:
        target = " + ".join(value for n, value in enumerate(values) if n not in (index, *others))
        brief = " and ".join(f"{name} {values[n]}" for n, name in nouns.items())
        return CaseLabels(
            target=target,
            start="" if index is None else values[index],
            alternative=" and ".join(
                f"the {name} set to {values[n]}" for n, name in others.items()
            ),
            name=" with ".join(filter(None, (target, brief))),
            remedy=" and ".join(f"the {name} to {values[n]}" for n, name in remedies.items()),
            remedy_value=" and ".join(
                # Among several settings, a value alone would not show which it belongs to.
                f"{name} ({values[n]})" if len(remedies) > 1 else values[n]
                for n, name in remedies.items()
            ),
            day=", ".join(values[place] for place in days),
        )

    return {point: case(values) for point, values in labels(ranking).items()}


class Axes:
    """Arranges the runs in a grid, with a row for each target and a column for each start. Targets
    under different remedies or days get separate rows."""

    def __init__(self, ranking: Ranking, asset: str) -> None:
        self.targets: Final[dict[str, dict[str, RunRow]]] = {}
        """Target -> start -> the run with the worst seed. The most harmful come first."""
        times: dict[str, tuple[bool, datetime | int]] = {}
        labelled = labels_by_point(ranking)
        for row in ranking.worst_seeds(asset):
            case = labelled[row.settings]
            self.targets.setdefault(case.name, {}).setdefault(case.start, row)
            start = next(iter(ranking.outage(row).starts), 0)
            times[case.start] = isinstance(start, datetime), start
        self.starts: Final = sorted(times, key=times.__getitem__)
        """All starts, in order of time; durations come before dates."""
